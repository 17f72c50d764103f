// One topic: its records, partitions, groups and settings.

import { useData } from "../lib/data.js";
import { byteRate, bytes, count, plural, rough } from "../lib/format.js";
import { useRates } from "../lib/rates.js";
import { link } from "../lib/route.js";
import { html, useState } from "../lib/view.js";
import { Badge, Card, currentTab, dimmed, Figures, Heading, Meter, Name, Tabs, totalOf } from "../parts/boxes.js";
import { Opens } from "../parts/dialog.js";
import { Gaps } from "../parts/list.js";
import { Empty, Loaded } from "../parts/states.js";
import { Pager, Table, useListQuery } from "../parts/table.js";
import { remoteColumns, sizesOf } from "../parts/tiers.js";
import { ClusterDialog } from "./cluster-dialogs.js";
import { lagOf } from "./groups.js";
import { CopyNotice, isCopy } from "./links.js";
import { Messages } from "./messages.js";
import { EmptyTopic, Produce } from "./record-dialogs.js";
import { Settings } from "./settings.js";
import { DeleteTopic, GrowTopic } from "./topic-dialogs.js";
import { keptFor, Troubles } from "./topics.js";

const TABS = { messages: "Messages", partitions: "Partitions", groups: "Groups", settings: "Settings" };

export function Topic({ name, query }) {
  const tab = currentTab(TABS, query);
  const { offset, limit } = useListQuery(tab === "partitions" ? query : {});
  const topic = useData("topic", { name, offset, limit }, 3000);
  // The live list only adds records, so it has to start again when they are deleted.
  const [emptiedAt, setEmptiedAt] = useState(0);
  const isWritable = !isCopy(topic.data?.link_state);
  return html`
    <${Heading} title=${name} parent=${["Topics", ["topics"]]}>
      ${
        topic.data &&
        html`
          <${Troubles} ...${topic.data} />
          ${tab === "partitions" && html`<${Opens} dialog="elect">Elect leaders<//><${Opens} dialog="reassign">Reassign<//>`}
          ${isWritable && html`<${Opens} dialog="grow">Add partitions<//><${Opens} dialog="empty">Empty<//>`}
          <${Opens} dialog="delete">Delete<//>
          ${isWritable && html`<${Opens} dialog="produce" icon="plus" class="primary">Produce<//>`}
        `
      }
    <//>
    <${Loaded} from=${topic}>
      ${(topic) => html`
        <${Gaps} gaps=${topic.gaps} />
        <${CopyNotice} ...${topic} />
        <${Summary} topic=${topic} />
        <${Tabs} path=${["topics", name]} tabs=${TABS} current=${tab} />
        ${tab === "messages" && html`<${Messages} key=${emptiedAt} topic=${topic} query=${query} />`}
        ${tab === "partitions" && html`<${Partitions} ...${topic} />`}
        ${tab === "groups" && html`<${Readers} ...${topic} />`}
        ${tab === "settings" && html`<${Settings} owner=${{ topic: name }} query=${query} />`}
        ${query.dialog === "produce" && html`<${Produce} topic=${topic} />`}
        ${query.dialog === "grow" && html`<${GrowTopic} topic=${topic} />`}
        ${query.dialog === "empty" && html`<${EmptyTopic} topic=${topic} onEmptied=${() => setEmptiedAt(Date.now())} />`}
        <${ClusterDialog} query=${query} topic=${name} />
        ${query.dialog === "delete" && html`<${DeleteTopic} topic=${topic} />`}
      `}
    <//>
  `;
}

function Summary({ topic }) {
  const rate = useRates(topic.time, [topic]);
  const traffic = (title, counter) => [title, byteRate(rate(topic, counter))];
  const figures = [
    ["Records", totalOf(topic, "records", rough)],
    ...sizesOf(topic),
    ["Records/s", count(rate(topic, "written"))],
    ...(topic.has_all_traffic ? [traffic("In", "in_bytes"), traffic("Out", "out_bytes")] : []),
    [
      "Partitions",
      html`${count(topic.partitions)} <small class="inline">× ${plural(topic.replicas, "replica")}</small>`,
    ],
    ["Retention", keptFor(topic)],
  ];
  return html`<${Card}><${Figures} items=${figures} /><//>`;
}

function Partitions({ name, rows, total }) {
  const largest = Math.max(...rows.map((row) => row.size));
  const inSync = ({ in_sync, replicas }) =>
    html`<span class=${in_sync.length < replicas.length ? "warn" : null}>${in_sync.join(", ")}</span>`;
  const columns = [
    {
      title: "Partition",
      cell: ({ partition }) =>
        html`<a href=${link(["topics", name], { partition })}><span class="clip">${name}</span>/${partition}</a>`,
    },
    { title: "Leader", cell: (row) => row.leader ?? html`<${Badge} tone="bad">offline<//>` },
    { title: "Replicas", kind: "minor", cell: (row) => row.replicas.join(", ") },
    { title: "In sync", kind: "minor", cell: inSync },
    { title: "Start offset", kind: "number minor", cell: (row) => dimmed(row.start, count) },
    { title: "End offset", kind: "number", cell: (row) => dimmed(row.end, count) },
    {
      title: "Size",
      kind: "number",
      cell: (row) => html`${dimmed(row.size, bytes)}<${Meter} share=${row.size / largest} />`,
    },
    ...remoteColumns(rows),
  ];
  return html`<${Card}>
    <${Table} label="Partitions" columns=${columns} rows=${rows} rowKey=${(row) => row.partition} /><${Pager}
      total=${total}
  /><//>`;
}

const READER_COLUMNS = [
  { title: "Group", cell: ({ name }) => html`<${Name} text=${name} to=${["groups", name]} />` },
  { title: "Lag on this topic", kind: "number", cell: lagOf },
];

function Readers({ groups, group_count, has_all_groups }) {
  const none = has_all_groups
    ? html`<${Empty} title="No group reads this topic">
        A group appears here when it has assigned partitions or has committed an offset.
      <//>`
    : html`<${Empty} title="The groups of this topic are unknown" />`;
  return html`<${Card}>
    ${
      groups.length > 0
        ? html`<${Table} label="Groups" columns=${READER_COLUMNS} rows=${groups} rowKey=${(group) => group.name} />`
        : none
    }
    ${
      group_count > groups.length &&
      html`<div class="bar below">
        <span>The ${count(groups.length)} groups with the largest lag are shown, of ${count(group_count)} in all.</span>
      </div>`
    }
  <//>`;
}
