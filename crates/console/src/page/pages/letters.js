// Dead-letter topics, and the letters in one of them.

import { useData, useSettled } from "../lib/data.js";
import { count, moment, plural, visible } from "../lib/format.js";
import { link, setQuery } from "../lib/route.js";
import { html } from "../lib/view.js";
import { Card, Heading, Name, totalOf } from "../parts/boxes.js";
import { Opens } from "../parts/dialog.js";
import { Preview } from "../parts/payload.js";
import { Empty, Loaded } from "../parts/states.js";
import { Filter, Table } from "../parts/table.js";
import { Purge, Redrive } from "./letter-dialogs.js";

const LETTERS_SHOWN = 100;

const TOPIC_COLUMNS = [
  { title: "Topic", cell: ({ name }) => html`<${Name} text=${name} to=${["letters", name]} />` },
  { title: "Records", kind: "number", cell: (topic) => totalOf(topic, "letters", count) },
];

export function LetterTopics() {
  const none = html`<${Empty}
    title="No dead-letter topics"
    command="ringlog topic create dlq.jobs errors.deadletterqueue.group.enable=true"
  >
    Create a dead-letter topic, and assign it with the group setting errors.deadletterqueue.topic.name.
  <//>`;
  return html`
    <${Heading}
      title="Dead letters"
      about="Records that a group rejected, failed to process, or did not process in time."
    />
    <${Card}>
      <${Loaded} from=${useData("letters", {}, 5000)}>
        ${({ topics }) =>
          topics.length === 0
            ? none
            : html`<${Table}
                label="Dead-letter topics"
                columns=${TOPIC_COLUMNS}
                rows=${topics}
                rowKey=${(topic) => topic.name}
              />`}
      <//>
    <//>
  `;
}

const LETTER_COLUMNS = [
  { title: "Time", kind: "time muted minor", cell: (letter) => moment(letter.time) },
  { title: "Record", cell: origin },
  { title: "Group", kind: "minor", cell: ({ group }) => html`<${Name} text=${group} to=${["groups", group]} />` },
  { title: "Deliveries", kind: "number minor", cell: (letter) => count(letter.deliveries) },
  { title: "Cause", cell: (letter) => html`<${Name} text=${letter.cause} />` },
  { title: "Value", kind: "value minor", cell: (letter) => html`<${Preview} data=${letter.value} />` },
];

function origin({ topic, partition, offset }) {
  const address = link(["topics", topic], { partition, from: offset, record: `${partition}:${offset}` });
  return html`<a href=${address}>
    <span class="clip">${visible(topic)}</span>/${partition} <span class="muted">at</span> ${offset}
  </a>`;
}

export function Letters({ name, query }) {
  const selection = { topic: name, group: useSettled(query.group), origin: useSettled(query.origin) };
  const answer = useData("letters/show", { ...selection, from: query.page, limit: LETTERS_SHOWN }, 10_000);
  return html`
    <${Heading} title=${name} parent=${["Dead letters", ["letters"]]}>
      <${Opens} dialog="purge">Purge<//><${Opens} dialog="redrive" class="primary">Redrive<//>
    <//>
    <${Card}>
      <div class="bar">
        <${Filter} label="Group (exact name)" name="group" /><${Filter}
          label="Original topic (exact name)"
          name="origin"
        />
        <a class="push accent" href=${link(["topics", name])}>Open as a topic</a>
      </div>
      <${Loaded} from=${answer}>${(page) => html`<${LetterPage} ...${page} query=${query} />`}<//>
    <//>
    ${query.dialog === "redrive" && html`<${Redrive} selection=${selection} />`}
    ${query.dialog === "purge" && html`<${Purge} topic=${name} />`}
  `;
}

/** One request reads a limited part of the topic, so even an empty page may have a next one. */
function LetterPage({ letters, next, unread_partitions: offline, query }) {
  const isAll = !next && !query.page && offline === 0;
  if (isAll && letters.length === 0)
    return html`<${Empty}
      title=${query.group || query.origin ? "No record matches the filter" : "No dead-letter records"}
    />`;
  return html`${letters.length > 0 && html`<${Table} label="Dead-letter records" columns=${LETTER_COLUMNS} rows=${letters} />`}
    <div class="bar below">
      <span>
        ${plural(letters.length, "dead-letter record")}${isAll ? "" : " in this part of the topic"}
        ${offline > 0 && ` (${plural(offline, "partition")} offline)`}
      </span>
      ${
        !isAll &&
        html`<button class="push" disabled=${!query.page} onClick=${() => setQuery({ page: null })}>First</button>
          <button disabled=${!next} onClick=${() => setQuery({ page: next })}>Next</button>`
      }
    </div>`;
}
