// All subjects of the schema registry.

import { useData } from "../lib/data.js";
import { count, NONE, visible } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Badge, Card, dimmed, Heading, Name } from "../parts/boxes.js";
import { Opens } from "../parts/dialog.js";
import { Gaps } from "../parts/list.js";
import { Empty, Loaded } from "../parts/states.js";
import { Filter, Pager, Table, useListQuery } from "../parts/table.js";
import { RegisterSchema, SCHEMA_TYPES } from "./schema-dialogs.js";

export const typeName = (type) => SCHEMA_TYPES.get(type) ?? visible(type);

/** Another registry has its default level in its own settings, which the console cannot see. */
export const level = ({ compatibility }) => compatibility ?? html`<span class="muted">the registry's default</span>`;

export function Deleted({ deleted }) {
  return deleted && html`<${Badge} tone="warn">deleted<//>`;
}

const COLUMNS = [
  {
    title: "Subject",
    sort: "subject",
    cell: ({ subject, latest }) =>
      html`<${Name} text=${subject} to=${["schemas", subject]} /> <${Deleted} ...${latest} />`,
  },
  { title: "Type", cell: ({ latest }) => typeName(latest.type) },
  { title: "Latest", kind: "number", cell: ({ latest }) => latest.version },
  { title: "Id", kind: "number minor", cell: ({ latest }) => latest.id },
  { title: "Versions", kind: "number minor", cell: ({ versions }) => dimmed(versions, count) },
  { title: "Compatibility", kind: "minor", cell: level },
  { title: "Validation", kind: "minor", cell: (row) => row.validation ?? html`<span class="muted">${NONE}</span>` },
];

export function Schemas({ query }) {
  const list = useData("schemas", useListQuery(query), 5000);
  const about =
    list.data?.source === "topic"
      ? `The subjects in the topic ${list.data.topic}, where a schema registry stores them. To change them, use the ringlog schema command.`
      : "The subjects of the schema registry.";
  return html`
    <${Heading} title="Schemas" about=${about}>
      ${list.data?.source === "registry" && html`<${Opens} dialog="register" icon="plus" class="primary">New subject<//>`}
    <//>
    ${query.dialog === "register" && html`<${RegisterSchema} />`}
    <${Card}>
      <div class="bar"><${Filter} label="Filter subjects" /></div>
      <${Gaps} gaps=${list.data?.gaps} />
      <${Loaded} from=${list}>
        ${(data) =>
          data.total === 0
            ? html`<${Nothing} ...${data} isFiltered=${!!query.q} />`
            : html`<${Table} label="Subjects" columns=${COLUMNS} rows=${data.rows} rowKey=${(row) => row.subject} />
                <${Pager} total=${data.total} />`}
      <//>
    <//>
  `;
}

function Nothing({ source, topic, is_on, gaps, isFiltered }) {
  if (source && isFiltered) return html`<${Empty} title="No subject matches the filter" />`;
  if (gaps.length > 0) return html`<${Empty} title="No schemas to show" />`;
  if (source || is_on)
    return html`<${Empty}
      title="No subjects are visible to you"
      command="ringlog schema register orders-value order.avsc"
    >
      A producer registers its schema with its first record. You can also register a schema in a terminal:
    <//>`;
  return html`<${Empty} title="No schema registry" command="ringlog.registry.listeners=http://127.0.0.1:8081">
    The cluster has no topic ${topic}. To enable Ringlog's registry, start the broker with this setting:
  <//>`;
}
