// The records of a topic: the newest as they arrive, or a page from any offset or time.

import { session } from "../lib/api.js";
import { useSettled } from "../lib/data.js";
import { bytes, dateTime, moment, plural, sentence } from "../lib/format.js";
import { consumeCommand, useRecords } from "../lib/records.js";
import { link, setQuery } from "../lib/route.js";
import { html } from "../lib/view.js";
import { Card } from "../parts/boxes.js";
import { Copy } from "../parts/copy.js";
import { Icon } from "../parts/icons.js";
import { Preview } from "../parts/payload.js";
import { Empty, Loaded, Notice } from "../parts/states.js";
import { Filter, Table } from "../parts/table.js";
import { Record } from "./record.js";

const NO_CURSOR = { before: null, after: null };
const NO_POSITION = { from: null, time: null, paused: null, ...NO_CURSOR };

export function Messages({ topic, query }) {
  if (session.may_read_records) return html`<${Reader} topic=${topic} query=${query} />`;
  return html`<${Card}><${Empty} title="Records are not shown here">${sentence(session.why_not_read_records)}<//><//>`;
}

function Reader({ topic, query }) {
  const { partition, from, time, before, after } = query;
  const [key, text, field] = [useSettled(query.key), useSettled(query.q), useSettled(query.field)];
  const selection = { topic: topic.name, partition, key, text, field };
  const position = before ? { before } : after ? { after } : time ? { time } : { from };
  const isAtEnd = !(from || time || before || after);
  const isLive = isAtEnd && !query.paused;
  const records = useRecords({ ...selection, ...position }, isLive);
  const toggle = () => setQuery(isLive ? { paused: "true" } : NO_POSITION);
  return html`<div class="reader">
    <${Card}>
      <div class="bar">
        <button class="live" onClick=${toggle}>
          ${isLive ? html`<span class="pulse" />Pause` : html`<${Icon} name="play" />Follow`}
        </button>
        <${Filter} label="Find text" /><${Filter} label="Find key" name="key" />
        <${Filter} label="Find field" name="field" placeholder="field=value" />
        <${PartitionChoice} partitions=${topic.partitions} chosen=${partition} />
        <${Jump} key="${from} ${time}" text=${time ? dateTime(Number(time)) : from} />
      </div>
      <${Loaded} from=${records}>
        ${(data) => html`
          <${Remarks} ...${data} />
          <${List} ...${data} name=${topic.name} query=${query} isLive=${isLive} />
          <div class="bar below">
            ${
              hasCommand(selection, data.records) &&
              html`<${Copy} what="the command" text=${consumeCommand(session.kafka, { ...selection, from, time })}>
                Copy as command
              <//>`
            }
            <span class="push minor">${from || time ? "Oldest" : "Newest"} first</span>
            <button disabled=${data.older == null} onClick=${() => setQuery({ ...NO_CURSOR, before: data.older })}>
              Older
            </button>
            <button
              disabled=${isAtEnd || (data.at_end && !before)}
              onClick=${() => setQuery({ ...NO_CURSOR, after: data.newer })}
            >
              Newer
            </button>
          </div>
        `}
      <//>
    <//>
    ${query.record && html`<${Record} topic=${topic.name} place=${query.record} view=${query.view} />`}
  </div>`;
}

function PartitionChoice({ partitions, chosen }) {
  const choose = (event) => setQuery({ partition: event.target.value, ...NO_CURSOR });
  return html`<input
    class="partition"
    type="number"
    min="0"
    max=${partitions - 1}
    aria-label="Partition"
    placeholder="Partition"
    key=${chosen}
    defaultValue=${chosen}
    onChange=${choose}
  />`;
}

/** The address has a date as milliseconds, so that it means the same in every time zone. */
function Jump({ text }) {
  function jump(event) {
    event.preventDefault();
    const wanted = event.target.elements.position.value.trim();
    const isDate = /^\d{4}-\d\d-\d\d/.test(wanted);
    const time = isDate && Date.parse(wanted.length === 10 ? `${wanted}T00:00` : wanted.replace(" ", "T"));
    setQuery({ ...NO_POSITION, ...(time ? { time } : { from: wanted }) });
  }
  return html`<form class="jump" onSubmit=${jump} autocomplete="off">
    <input
      name="position"
      aria-label="Jump to an offset or a time"
      placeholder="Jump to 1200, 2h-ago, a date"
      list="positions"
      defaultValue=${text}
    />
    <datalist id="positions">
      ${["earliest", "5m-ago", "1h-ago", "1d-ago", dateTime(Date.now()).slice(0, 10)].map(
        (value) => html`<option value=${value} />`,
      )}
    </datalist>
    <button>Go</button>
  </form>`;
}

/** `ringlog consume --where` compares only the stored bytes, so it would not find the same records in decoded values. */
function hasCommand({ key, text, field }, records) {
  const isDecoded = (record) => record.key?.schema != null || record.value?.schema != null;
  return !field && !((key || text) && records.some(isDecoded));
}

function Remarks({ stopped, scanned, undecoded, unread_partitions }) {
  return html`
    ${
      stopped &&
      html`<${Notice}>The search stopped after ${plural(scanned, "record")}. Select Older or Newer to continue.<//>`
    }
    ${
      undecoded > 0 &&
      html`<${Notice} tone="warn">
        The search could not decode ${plural(undecoded, "record")}, so it may have missed matches. Their schemas may be
        unknown or hidden from you.
      <//>`
    }
    ${
      unread_partitions > 0 &&
      html`<${Notice} tone="warn">
        The list omits ${plural(unread_partitions, "partition")}. A partition is omitted if it is offline, or if the
        topic has more partitions than one search covers. Select a partition to read only that partition.
      <//>`
    }
  `;
}

function List({ name, records, query, isLive }) {
  if (records.length === 0) {
    const title = query.q || query.key || query.field ? "No record matches the filter" : "No records here";
    return html`<${Empty} title=${title}>${isLive && "New records appear as they arrive."}<//>`;
  }
  const placeOf = ({ partition, offset }) => `${partition}:${offset}`;
  // Opening a record pauses the list, so that the row stays where it is.
  const address = (record) => link(["topics", name], { ...query, record: placeOf(record), paused: "true" });
  const offset = (record) =>
    html`<a class="opens" href=${address(record)} aria-current=${placeOf(record) === query.record}>
      ${record.offset}
    </a>`;
  const columns = [
    { title: "Time", kind: "time muted minor", cell: (record) => moment(record.time) },
    { title: "Partition", kind: "number minor", cell: (record) => record.partition },
    { title: "Offset", kind: "number", cell: offset },
    { title: "Key", kind: "key", cell: (record) => html`<${Preview} data=${record.key} />` },
    { title: "Value", kind: "value", cell: (record) => html`<${Preview} data=${record.value} />` },
    { title: "Size", kind: "number size muted minor", cell: (record) => bytes(record.value?.size) },
  ];
  const rows = query.from || query.time ? records : records.toReversed();
  return html`<${Table} label="Records" columns=${columns} rows=${rows} rowKey=${placeOf} />`;
}
