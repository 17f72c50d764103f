// All groups, with their lag in records and in time.

import { useData } from "../lib/data.js";
import { count, duration } from "../lib/format.js";
import { extendTrail } from "../lib/trails.js";
import { html, useEffect } from "../lib/view.js";
import { Badge, Card, dimmed, Heading, Name } from "../parts/boxes.js";
import { Gaps } from "../parts/list.js";
import { Empty, Loaded } from "../parts/states.js";
import { Filter, Pager, Table, useListQuery } from "../parts/table.js";

const TOPICS_SHOWN = 3;

/** A group whose oldest unread record is older than this is marked. */
const LATE_MS = 60_000;

const COLUMNS = [
  { title: "Group", sort: "name", cell: ({ name }) => html`<${Name} text=${name} to=${["groups", name]} />` },
  { title: "State", sort: "state", kind: "minor", cell: ({ state }) => html`<${State} state=${state} />` },
  { title: "Kind", kind: "muted minor", cell: ({ kind }) => kind },
  { title: "Topics", kind: "prose minor", cell: ({ topics }) => html`<${TopicNames} topics=${topics} />` },
  { title: "Members", kind: "number minor", cell: ({ members }) => dimmed(members, count) },
  { title: "Lag", sort: "lag", kind: "number", cell: lagOf },
  { title: "Behind by", kind: "number", cell: behind },
];

export function Groups({ query }) {
  const groups = useData("groups", useListQuery(query), 3000);
  useEffect(() => {
    for (const group of groups.data?.groups ?? []) noteLag(group, groups.data.time);
  }, [groups.data]);
  const none = query.q
    ? html`<${Empty} title="No group matches the filter" />`
    : html`<${Empty} title="No groups yet">A group appears here when a consumer joins it or commits an offset.<//>`;
  return html`
    <${Heading}
      title="Groups"
      about="Lag is the number of unread records. “Behind by” is the age of the oldest unread record."
    />
    <${Card}>
      <div class="bar"><${Filter} label="Filter groups" /></div>
      <${Gaps} gaps=${groups.data?.gaps} />
      <${Loaded} from=${groups}>
        ${({ groups, total }) =>
          total === 0
            ? none
            : html`<${Table}
                  label="Groups"
                  columns=${COLUMNS}
                  rows=${groups}
                  rowKey=${(group) => group.name}
                /><${Pager} total=${total} />`}
      <//>
    <//>
  `;
}

export function State({ state }) {
  const tone = state === "stable" ? "good" : state === "empty" || state === "dead" ? "muted" : "warn";
  return html`<${Badge} tone=${tone}>${state}<//>`;
}

/** The lag is unknown in a partition without a leader, and in one that has records but no committed offset. */
export function lagOf({ lag, is_partial }) {
  if (lag == null) return html`<span class="warn">unknown</span>`;
  return is_partial ? html`<span class="warn">at least ${count(lag)}</span>` : dimmed(lag, count);
}

/** Returns the lags that this tab has seen of a group. */
export function noteLag({ name, lag, is_partial }, time) {
  return extendTrail(`group ${name}`, time, is_partial ? null : lag);
}

export function behind({ lag_ms, is_partial }) {
  if (is_partial && lag_ms > 0) return html`<span class="warn">at least ${duration(lag_ms)}</span>`;
  return lag_ms > LATE_MS ? html`<span class="warn">${duration(lag_ms)}</span>` : dimmed(lag_ms || null, duration);
}

function TopicNames({ topics }) {
  return html`<ul class="row readers">
    ${topics.slice(0, TOPICS_SHOWN).map((topic) => html`<li><${Name} text=${topic} to=${["topics", topic]} /></li>`)}
    ${topics.length > TOPICS_SHOWN && html`<li class="muted">and ${count(topics.length - TOPICS_SHOWN)} more</li>`}
  </ul>`;
}
