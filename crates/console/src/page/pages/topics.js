// All topics.

import { useData } from "../lib/data.js";
import { byteRate, bytes, count, duration, NONE, rough } from "../lib/format.js";
import { useRates } from "../lib/rates.js";
import { html } from "../lib/view.js";
import { Badge, Card, dimmed, Heading, Name, totalOf } from "../parts/boxes.js";
import { Opens } from "../parts/dialog.js";
import { Gaps } from "../parts/list.js";
import { Empty, Loaded } from "../parts/states.js";
import { Filter, Pager, Switch, Table, useListQuery } from "../parts/table.js";
import { remoteColumns } from "../parts/tiers.js";
import { CreateTopic } from "./topic-dialogs.js";

export function Topics({ query }) {
  const topics = useData("topics", { ...useListQuery(query), internal: query.internal }, 3000);
  const none = query.q
    ? html`<${Empty} title="No topic matches the filter" />`
    : html`<${Empty} title="No topics yet" command="ringlog topic create orders --partitions 6">
        Create the first topic here, or in a terminal:
      <//>`;
  return html`
    <${Heading} title="Topics" about="The topics in the cluster. Sizes count one replica of each partition.">
      <${Opens} dialog="create" icon="plus" class="primary">New topic<//>
    <//>
    <${Card}>
      <div class="bar"><${Filter} label="Filter topics" /><${Switch} label="Internal topics" name="internal" /></div>
      <${Gaps} gaps=${topics.data?.gaps} />
      <${Loaded} from=${topics}>${(data) => (data.total === 0 ? none : html`<${List} ...${data} />`)}<//>
    <//>
    ${query.dialog === "create" && html`<${CreateTopic} />`}
  `;
}

function List({ time, topics, total }) {
  const rate = useRates(time, topics);
  const traffic = (title, counter) => ({
    title,
    kind: "number rate minor",
    cell: (topic) => dimmed(rate(topic, counter), byteRate),
  });
  const columns = [
    {
      title: "Topic",
      sort: "name",
      cell: (topic) => html`<${Name} text=${topic.name} to=${["topics", topic.name]} /> <${Troubles} ...${topic} />`,
    },
    { title: "Partitions", sort: "partitions", kind: "number minor", cell: (topic) => count(topic.partitions) },
    { title: "Records", sort: "records", kind: "number", cell: (topic) => totalOf(topic, "records", rough) },
    { title: "Size", sort: "size", kind: "number", cell: (topic) => totalOf(topic, "size", bytes) },
    ...remoteColumns(topics).slice(0, 1),
    { title: "Records/s", kind: "number rate minor", cell: (topic) => dimmed(rate(topic, "written"), count) },
    ...(topics.some((topic) => topic.has_all_traffic) ? [traffic("In", "in_bytes"), traffic("Out", "out_bytes")] : []),
    { title: "Retention", kind: "minor", cell: keptFor },
    {
      title: "Groups and their lag",
      kind: "prose minor",
      cell: (topic) => html`<${Readers} ...${topic} />`,
    },
  ];
  return html`<${Table} label="Topics" columns=${columns} rows=${topics} rowKey=${(topic) => topic.name} /><${Pager}
      total=${total}
    />`;
}

export function Troubles({ offline, under_replicated }) {
  return html`
    ${offline > 0 && html`<${Badge} tone="bad">${count(offline)} offline<//>`}
    ${under_replicated > 0 && html`<${Badge} tone="warn">${count(under_replicated)} under-replicated<//>`}
  `;
}

export function keptFor({ retention_ms, cleanup }) {
  if (cleanup === "compact") return "compacted";
  const time = retention_ms < 0 ? "forever" : duration(retention_ms);
  return cleanup?.includes("compact") ? `${time}, compacted` : time;
}

function Readers({ groups, group_count, has_all_groups }) {
  if (groups.length === 0) return html`<span class="muted">${has_all_groups ? NONE : "unknown"}</span>`;
  const reader = ({ name, lag, is_partial }) => {
    const tone = is_partial ? "warn" : lag > 0 ? "blue" : "muted";
    const text = lag == null ? "unknown" : `${is_partial ? "at least " : ""}${rough(lag)}`;
    return html`<li><${Name} text=${name} to=${["groups", name]} /> <${Badge} tone=${tone}>${text}<//></li>`;
  };
  return html`<ul class="row readers">
    ${groups.map(reader)}
    ${group_count > groups.length && html`<li class="muted">and ${count(group_count - groups.length)} more</li>`}
  </ul>`;
}
