// One record in full, beside the list.

import { session } from "../lib/api.js";
import { useData } from "../lib/data.js";
import { timestamp, visible } from "../lib/format.js";
import { consumeCommand } from "../lib/records.js";
import { setQuery } from "../lib/route.js";
import { html, useEffect, useRef } from "../lib/view.js";
import { Facts, Name } from "../parts/boxes.js";
import { Copy } from "../parts/copy.js";
import { Icon } from "../parts/icons.js";
import { Payload } from "../parts/payload.js";
import { Empty, Loaded } from "../parts/states.js";

const VIEWS = [
  [undefined, "Decoded"],
  ["text", "Text"],
  ["hex", "Hex"],
];
const HEADERS_MAX = 200;

/** `place` is "partition:offset". */
export function Record({ topic, place, view }) {
  const [partition, offset] = place.split(":");
  const selection = { topic, partition, from: offset };
  const answer = useData("records", { ...selection, limit: 1, format: view });
  const panel = useRef();
  const opener = useRef();
  useEffect(() => {
    opener.current = document.activeElement;
    panel.current.focus();
  }, [place]);
  function close() {
    opener.current?.focus();
    setQuery({ record: null, view: null });
  }
  return html`<section
    class="card record"
    aria-label="Record"
    tabindex="-1"
    ref=${panel}
    onKeyDown=${(event) => event.key === "Escape" && close()}
  >
    <div class="bar">
      <h2>Record</h2>
      <div class="push">
        ${VIEWS.map(
          ([name, label]) =>
            html`<button class="quiet" aria-pressed=${name === view} onClick=${() => setQuery({ view: name })}>
              ${label}
            </button>`,
        )}
      </div>
      <button class="quiet" aria-label="Close the record" onClick=${close}><${Icon} name="close" /></button>
    </div>
    <${Loaded} from=${answer.isStale ? {} : answer}>
      ${({ records: [record] }) =>
        String(record?.offset) === offset
          ? html`<${Contents} ...${{ record, view }} />`
          : html`<${Empty} title="No record has this offset">Retention or compaction may have removed it.<//>`}
    <//>
    <div class="bar below">
      <${Copy} what="the command" text=${consumeCommand(session.kafka, { ...selection, count: 1 })}>Copy as command<//>
      <${Copy} what="the link" text=${location.href}>Copy link<//>
    </div>
  </section>`;
}

function Contents({ record: { partition, offset, time, key, value, headers }, view }) {
  const facts = [
    ["Offset", `${offset} in partition ${partition}`],
    ["Time", timestamp(time)],
  ];
  const shown = headers
    .slice(0, HEADERS_MAX)
    .map(({ name, value }) => [html`<${Name} text=${name} />`, html`<code>${visible(value?.text)}</code>`]);
  const more = headers.length > HEADERS_MAX ? [["…", `${headers.length - HEADERS_MAX} more headers`]] : [];
  return html`<div class="stack padded contents" tabindex="0" role="group" aria-label="Contents">
    <${Facts} items=${facts} />
    <${Payload} title="Key" data=${key} isRaw=${!!view} />
    <${Payload} title="Value" data=${value} isRaw=${!!view} />
    ${
      headers.length > 0 &&
      html`<div class="payload">
        <h3>Headers</h3>
        <${Facts} items=${[...shown, ...more]} />
      </div>`
    }
  </div>`;
}
