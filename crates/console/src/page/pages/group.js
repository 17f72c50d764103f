// One group: its members, and its position in each partition.

import { useData } from "../lib/data.js";
import { clock, count } from "../lib/format.js";
import { link } from "../lib/route.js";
import { html } from "../lib/view.js";
import { Card, dimmed, Figures, Heading, Meter, Name } from "../parts/boxes.js";
import { Chart } from "../parts/chart.js";
import { Opens } from "../parts/dialog.js";
import { Empty, Loaded } from "../parts/states.js";
import { Pager, Table, useListQuery } from "../parts/table.js";
import { DeleteGroup, ResetGroup } from "./group-dialogs.js";
import { behind, lagOf, noteLag } from "./groups.js";

const MEMBER_COLUMNS = [
  {
    title: "Client",
    cell: (member) => html`<${Name} text=${member.client_id} to=${["clients"]} query=${{ q: member.client_id }} />`,
  },
  { title: "Member", kind: "muted minor", cell: (member) => html`<${Name} text=${member.id} />` },
  { title: "Host", kind: "minor", cell: (member) => html`<${Name} text=${member.host} />` },
  { title: "Partitions", kind: "number", cell: (member) => dimmed(member.partitions, count) },
  { title: "Lag", kind: "number", cell: lagOf },
];

export function Group({ name, query }) {
  const group = useData("group", { name, ...useListQuery(query) }, 3000);
  return html`
    <${Heading} title=${name} parent=${["Groups", ["groups"]]}>
      ${
        group.data &&
        html`<${Opens} dialog="delete">Delete<//><${Opens} dialog="reset" class="primary">Reset offsets<//>`
      }
    <//>
    <${Loaded} from=${group}>
      ${(group) => html`
        <${Card}><${Figures} items=${figuresOf(group)} /><//>
        <${Chart}
          title="Lag over time"
          tone="blue"
          points=${lagsOf(group)}
          value=${group.is_partial ? null : group.lag}
          format=${count}
          formatX=${clock}
        />
        ${
          group.members.length > 0 &&
          html`<${Card} title="Members">
            <${Table} label="Members" columns=${MEMBER_COLUMNS} rows=${group.members} rowKey=${(member) => member.id}
          /><//>`
        }
        <${Card} title="Partitions"><${Partitions} ...${group} /><//>
        ${query.dialog === "reset" && html`<${ResetGroup} group=${group} />`}
        ${query.dialog === "delete" && html`<${DeleteGroup} group=${group} />`}
      `}
    <//>
  `;
}

/** Only its coordinator has the history of a group. What this tab has seen continues it, or stands in for it. */
function lagsOf({ time, history, ...group }) {
  const seen = noteLag(group, time);
  const known = history.findLastIndex(([, lag]) => lag != null);
  const end = history[known]?.[0] ?? 0;
  return [...history.slice(0, known + 1), ...seen.filter(([time]) => time > end)];
}

function figuresOf(group) {
  return [
    ["Lag", lagOf(group)],
    ["Behind by", behind(group)],
    ["State", group.state],
    ["Members", count(group.members.length)],
    ["Kind", group.kind],
    ["Coordinator", `node ${group.coordinator}`],
  ];
}

function Partitions({ rows, total, members }) {
  if (total === 0)
    return html`<${Empty} title="No offsets">The group has no assigned partitions and no committed offsets.<//>`;
  const clients = new Map(members.map((member) => [member.id, member.client_id]));
  const largest = Math.max(...rows.map((row) => row.lag));
  const unread = ({ topic, partition, offset }) => link(["topics", topic], { partition, from: offset });
  const columns = [
    {
      title: "Partition",
      sort: "partition",
      cell: (row) =>
        html`<a title="Show the unread records" href=${unread(row)}
          ><span class="clip">${row.topic}</span>/${row.partition}</a
        >`,
    },
    { title: "Client", kind: "minor", cell: (row) => html`<${Name} text=${clients.get(row.member) ?? row.member} />` },
    { title: "Offset", kind: "number minor", cell: (row) => count(row.offset) },
    { title: "End offset", kind: "number minor", cell: (row) => count(row.end) },
    {
      title: "Lag",
      sort: "lag",
      kind: "number",
      cell: (row) => html`${lagOf(row)}<${Meter} share=${row.lag / largest} />`,
    },
    { title: "Behind by", kind: "number", cell: behind },
  ];
  return html`<${Table}
      label="Partitions"
      columns=${columns}
      rows=${rows}
      rowKey=${(row) => `${row.topic}/${row.partition}`}
    /><${Pager} total=${total} />`;
}
