// The brokers, the quorum of controllers, and the partitions that move between brokers.

import { session } from "../lib/api.js";
import { useData } from "../lib/data.js";
import { bytes, count, duration, NONE, sentence, visible } from "../lib/format.js";
import { link } from "../lib/route.js";
import { html } from "../lib/view.js";
import { Badge, Card, currentTab, dimmed, Heading, Meter, Name, Tabs } from "../parts/boxes.js";
import { List } from "../parts/list.js";
import { Empty, Loaded, Notice } from "../parts/states.js";
import { Table } from "../parts/table.js";
import { CANCEL_COLUMN, ClusterActions, ClusterDialog } from "./cluster-dialogs.js";

const TABS = { nodes: "Nodes", moves: "Reassignments" };
const TONES = { up: "good", cordoned: "warn" };

export function Cluster({ query }) {
  const tab = currentTab(TABS, query);
  return html`
    <${Heading} title="Cluster" about="All brokers and controllers, including nodes that are down."
      ><${ClusterActions} tab=${tab}
    /><//>
    <${ClusterDialog} query=${query} />
    <${Tabs} path=${["cluster"]} tabs=${TABS} current=${tab} />
    ${tab === "moves" ? html`<${Moves} query=${query} />` : html`<${Nodes} />`}
  `;
}

const NODE_COLUMNS = [
  { title: "Node", cell: ({ node }) => html`${node} ${node === session.node && html`<${Badge}>this one<//>`}` },
  { title: "State", cell: ({ state }) => html`<${Badge} tone=${TONES[state] ?? "bad"}>${state}<//>` },
  { title: "Roles", kind: "minor", cell: ({ roles }) => roles.replace(",", ", ") },
  { title: "Address", kind: "minor", cell: ({ address }) => html`<${Name} text=${address} />` },
  { title: "Rack", kind: "minor", cell: ({ rack }) => html`<${Name} text=${rack} />` },
  { title: "Software", kind: "minor", cell: (node) => html`<${Name} text=${softwareOf(node)} />` },
  { title: "Leaders", kind: "number", cell: ({ leaders }) => dimmed(leaders, count) },
  { title: "Replicas", kind: "number minor", cell: ({ replicas }) => dimmed(replicas, count) },
  { title: "Size", kind: "number", cell: ({ size }) => dimmed(size, bytes) },
  { title: "Free", kind: "number minor", cell: ({ free }) => dimmed(free, bytes) },
];

/** Kafka does not tell its version, but the newest release whose metadata it reads is the same. */
function softwareOf({ software, version, protocol }) {
  return software && `${software} ${(software === "Kafka" ? protocol : version) ?? ""}`.trim();
}

const since = (ms) => (ms == null ? NONE : ms < 1000 ? "now" : `${duration(Math.round(ms / 1000) * 1000)} ago`);

const VOTER_COLUMNS = [
  { title: "Node", cell: ({ node }) => node },
  {
    title: "Part",
    cell: ({ is_active, is_silent }) =>
      is_silent
        ? html`<${Badge} tone="bad">silent<//>`
        : html`<${Badge} tone=${is_active ? "good" : "muted"}>${is_active ? "active" : "voter"}<//>`,
  },
  { title: "Address", kind: "minor", cell: ({ address }) => html`<${Name} text=${address} />` },
  { title: "Records behind", kind: "number", cell: ({ lag }) => dimmed(lag, count) },
  { title: "Last heard", kind: "number", cell: ({ heard_ms }) => since(heard_ms) },
  { title: "Last caught up", kind: "number minor", cell: ({ caught_up_ms }) => since(caught_up_ms) },
];

function Nodes() {
  const said = (texts) => texts.map((text) => sentence(visible(text))).join(" ");
  return html`<${Loaded} from=${useData("cluster", {}, 3000)}>
    ${({ nodes, voters, failures, warnings }) => html`
      ${failures.length > 0 && html`<${Notice} tone="bad"><strong>${said(failures)}</strong><//>`}
      ${warnings.length > 0 && html`<${Notice} tone="warn">${said(warnings)}<//>`}
      <${Card} title="Nodes">
        <${Table} label="Nodes" columns=${NODE_COLUMNS} rows=${nodes} rowKey=${({ node }) => node} />
      <//>
      <${Card} title="Quorum" aside=${voters && majority(voters)}>
        ${
          voters
            ? html`<${Table} label="Voters" columns=${VOTER_COLUMNS} rows=${voters} rowKey=${({ node }) => node} />`
            : html`<${Empty} title="The voters are unknown">Only an active controller can list them.<//>`
        }
      <//>
    `}
  <//>`;
}

function majority(voters) {
  const heard = voters.filter((voter) => !voter.is_silent).length;
  return `${heard} of ${voters.length} up, ${Math.floor(voters.length / 2) + 1} needed`;
}

const MOVE_COLUMNS = [
  {
    title: "Partition",
    cell: ({ topic, partition }) =>
      html`<a href=${link(["topics", topic], { tab: "partitions" })}
        ><span class="clip">${topic}</span>/${partition}</a
      >`,
  },
  { title: "From", kind: "minor", cell: (move) => move.replicas.join(", ") },
  {
    title: "To",
    cell: ({ new_replicas, waits_for }) =>
      html`${new_replicas.join(", ")}
      ${waits_for.length > 0 && html`<${Badge} tone="bad">waits for broker ${waits_for.join(", ")}<//>`}`,
  },
  { title: "To copy", kind: "number minor", cell: (move) => dimmed(move.to_copy, bytes) },
  {
    title: "Copied",
    kind: "number",
    // Rounding down keeps an incomplete copy below 100%.
    cell: ({ copied, to_copy }) =>
      to_copy && copied != null
        ? html`${Math.floor((100 * copied) / to_copy)}%<${Meter} share=${copied / to_copy} />`
        : NONE,
  },
];

function Moves({ query }) {
  const none = () =>
    html`<${Empty} title="No reassignments in progress">
      Select Reassign to balance the brokers, drain a broker, or move a topic.
    <//>`;
  return html`<${List}
    path="cluster/moves"
    noun="reassignments"
    everyMs=${3000}
    rowKey=${({ topic, partition }) => `${topic}/${partition}`}
    ...${{ query, none, columns: [...MOVE_COLUMNS, CANCEL_COLUMN] }}
  />`;
}
