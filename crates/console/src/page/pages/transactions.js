// The transactional ids of all coordinators, and the transactions that none of them will end.

import { count, duration, NONE } from "../lib/format.js";
import { link } from "../lib/route.js";
import { html } from "../lib/view.js";
import { Badge, currentTab, dimmed, Heading, Name, Tabs } from "../parts/boxes.js";
import { commandColumn, List } from "../parts/list.js";
import { Empty } from "../parts/states.js";

const TABS = { all: "All", hanging: "Hanging" };
const PARTITIONS_SHOWN = 3;

const ALL = {
  path: "transactions",
  noun: "transactions",
  rowKey: ({ transaction }) => transaction,
  none: () => html`<${Empty} title="No transactions">A producer appears here when it sets a transactional.id.<//>`,
  columns: [
    { title: "Id", cell: ({ transaction }) => html`<strong><${Name} text=${transaction} /></strong>` },
    {
      title: "State",
      cell: ({ state, open_for }) =>
        html`<${Badge} tone=${open_for == null ? "muted" : "blue"}><${Name} text=${state} /><//>`,
    },
    { title: "Partitions", kind: "prose minor", cell: ({ partitions }) => partitionsOf(partitions) },
    { title: "Producer", kind: "number minor", cell: ({ producer }) => producer },
    { title: "Epoch", kind: "number minor", cell: ({ epoch }) => epoch },
    { title: "Coordinator", kind: "number minor", cell: ({ coordinator }) => coordinator },
    {
      title: "Open for",
      kind: "number",
      cell: ({ open_for, timeout }) =>
        open_for > timeout ? html`<span class="warn">${duration(open_for)}</span>` : dimmed(open_for, duration),
    },
    { title: "Timeout", kind: "number minor", cell: ({ timeout }) => duration(timeout) },
    commandColumn("abort", ({ state, transaction }) => {
      // Otherwise the command would take such an id for an option.
      const id = transaction.startsWith("-") ? ["--", transaction] : [transaction];
      return state === "Ongoing" ? ["txn", "abort", ...id] : null;
    }),
  ],
};

function partitionsOf(text) {
  if (!text) return html`<span class="muted">${NONE}</span>`;
  const all = text.split(" ");
  return html`<ul class="row readers">
    ${all.slice(0, PARTITIONS_SHOWN).map((name) => {
      const [, topic, partition] = name.match(/^(.*)-(\d+)$/s);
      return html`<li><${Partition} topic=${topic} partition=${partition} /></li>`;
    })}
    ${all.length > PARTITIONS_SHOWN && html`<li class="muted">and ${count(all.length - PARTITIONS_SHOWN)} more</li>`}
  </ul>`;
}

function Partition({ topic, partition, offset }) {
  const address = link(["topics", topic], { partition, from: offset });
  return html`<a href=${address}><span class="clip">${topic}</span>/${partition}</a>`;
}

const HANGING = {
  path: "transactions/hanging",
  noun: "hanging transactions",
  // The search asks about every partition.
  everyMs: 30_000,
  rowKey: ({ topic, partition, offset }) => `${topic}/${partition}/${offset}`,
  none: () =>
    html`<${Empty} title="No hanging transactions">
      A transaction is hanging if no coordinator knows about it, and its last record is older than
      transaction.max.timeout.ms.
    <//>`,
  columns: [
    { title: "Partition", cell: (row) => html`<${Partition} ...${row} />` },
    { title: "First offset", kind: "number minor", cell: ({ offset }) => count(offset) },
    { title: "Producer", kind: "number minor", cell: ({ producer }) => producer },
    { title: "Idle for", kind: "number", cell: ({ idle_for }) => duration(idle_for) },
    { title: "Records held back", kind: "number", cell: ({ held_back }) => count(held_back) },
    commandColumn("abort", ({ topic, partition, offset }) => [
      "txn",
      "abort",
      `--topic=${topic}`,
      "-p",
      partition,
      "--offset",
      offset,
    ]),
  ],
};

export function Transactions({ query }) {
  const tab = currentTab(TABS, query);
  return html`
    <${Heading}
      title="Transactions"
      about="Consumers with read_committed cannot read past the first record of an open transaction."
    />
    <${Tabs} path=${["transactions"]} tabs=${TABS} current=${tab} />
    <${List} key=${tab} query=${query} ...${tab === "hanging" ? HANGING : ALL} />
  `;
}
