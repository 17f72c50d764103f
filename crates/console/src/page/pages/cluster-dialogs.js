// The dialogs that reassign partitions and elect leaders.

import { useForm } from "../lib/data.js";
import { count, NONE } from "../lib/format.js";
import { go } from "../lib/route.js";
import { html, useState } from "../lib/view.js";
import { Name } from "../parts/boxes.js";
import { actionColumn, Check, Field, Opens } from "../parts/dialog.js";
import { listOf, PlanDialog, rowOf } from "../parts/plan.js";

/** The buttons in the heading of the Cluster page. */
export function ClusterActions({ tab }) {
  return html`
    ${tab === "moves" && html`<${Opens} dialog="unthrottle">Remove throttles<//><${Opens} dialog="cancel">Cancel all<//>`}
    <${Opens} dialog="elect">Elect leaders<//>
    <${Opens} dialog="reassign" class="primary">Reassign<//>
  `;
}

export const CANCEL_COLUMN = actionColumn(({ topic, partition }) => [
  {
    dialog: "cancel",
    text: "Cancel",
    label: `Cancel ${topic}/${partition}`,
    item: JSON.stringify({ topic, partition }),
  },
]);

/** The dialog that the address names. On the page of a topic, `topic` is its name. */
export function ClusterDialog({ query, topic }) {
  const Open = new Map(
    Object.entries({ reassign: Reassign, elect: Elect, cancel: Cancel, unthrottle: Unthrottle }),
  ).get(query.dialog);
  return Open && html`<${Open} item=${query.item} topic=${topic} />`;
}

const PARTITION = { title: "Partition", cell: (row) => html`<${Name} text=${row.topic} />/${row.partition}` };
const brokers = (title, field, kind) => ({ title, kind, cell: (row) => row[field].join(", ") });

const GOALS = [
  ["balance", "Balance all brokers"],
  ["drain", "Drain a broker"],
  ["move", "Move a topic"],
  ["replicas", "Change the replication factor"],
];

const NUMBERS = "\\s*\\d+\\s*(,\\s*\\d+\\s*)*";

const MOVE_COLUMNS = [
  PARTITION,
  brokers("Replicas", "replicas", "muted"),
  brokers("New replicas", "new_replicas"),
  { title: "To copy", kind: "number", cell: (row) => row.to_copy ?? NONE },
];

function goalOf({ goal, topic, broker, partitions, to, factor }) {
  const numbers = (text) => listOf(text).map(Number);
  if (goal === "drain") return { drain: Number(broker) };
  if (goal === "move") return { move: { topic: topic.trim(), partitions: numbers(partitions), to: numbers(to) } };
  if (goal === "replicas") return { replicas: { topic: topic.trim(), count: Number(factor) } };
  return "balance";
}

function Reassign({ topic = "" }) {
  const goal = topic ? "move" : "balance";
  const [form, bind] = useForm({ goal, topic, broker: "", partitions: "", to: "", factor: "", throttle: "" });
  const topicField = html`<${Field} label="Topic" required ...${bind("topic")} />`;
  const fields = {
    drain: html`<${Field} label="Broker" type="number" min="0" required ...${bind("broker")} />`,
    move: html`${topicField}
      <${Field} label="Partitions" placeholder="All" pattern=${NUMBERS} ...${bind("partitions")} />
      <${Field} label="To brokers" placeholder="1, 2, 3" required pattern=${NUMBERS} ...${bind("to")} />`,
    replicas: html`${topicField}<${Field}
        label="Replication factor"
        type="number"
        min="1"
        required
        ...${bind("factor")}
      />`,
  }[form.goal];
  function done() {
    go(["cluster"], { tab: "moves" });
    return "Started the reassignments.";
  }
  return html`<${PlanDialog}
    title="Reassign partitions"
    action="Start"
    path="cluster/reassign"
    change=${{ goal: goalOf(form), throttle: form.throttle.trim() || undefined }}
    columns=${MOVE_COLUMNS}
    done=${done}
  >
    <div class="fields">
      <${Field} label="Goal" options=${GOALS} ...${bind("goal")} />
      <${Field}
        label="Throttle"
        placeholder="None"
        hint="Bytes per second for each broker, such as 50MB."
        ...${bind("throttle")}
      />
    </div>
    ${fields && html`<div class="fields" key=${form.goal}>${fields}</div>`}
    ${
      form.goal === "move" &&
      html`<p class="muted">
        If you name partitions, they get exactly these brokers, with the first as the preferred leader. Otherwise the
        topic is spread across the brokers and keeps its replication factor.
      </p>`
    }
  <//>`;
}

function Cancel({ item }) {
  const { topic, partition } = rowOf(item);
  return html`<${PlanDialog}
    title=${item ? "Cancel a reassignment" : "Cancel all reassignments"}
    action="Restore the old replicas"
    path="cluster/cancel"
    change=${{ only: item && [topic, partition] }}
    columns=${[PARTITION, brokers("Canceled target", "target", "muted"), brokers("Restored replicas", "new_replicas")]}
    done=${() => (item ? "Canceled the reassignment." : "Canceled the reassignments.")}
    isFixed
    isDestructive
  />`;
}

const THROTTLE_COLUMNS = [
  { title: "Of", cell: ({ topic, node }) => html`<${Name} text=${topic ?? `broker ${node}`} />` },
  { title: "Setting", cell: (row) => row.removed_setting },
  { title: "Value", cell: (row) => html`<${Name} text=${row.value} />` },
];

function Unthrottle() {
  return html`<${PlanDialog}
    title="Remove all replication throttles"
    action="Remove"
    path="cluster/unthrottle"
    change=${{}}
    columns=${THROTTLE_COLUMNS}
    done=${() => "Removed the throttles."}
    isFixed
  />`;
}

const ELECTIONS = [
  ["preferred", "Preferred leaders"],
  ["unclean", "Unclean, for offline partitions"],
];

const NEW_LEADER = { title: "New leader", cell: (row) => row.new_leader };
const PREFERRED_COLUMNS = [
  PARTITION,
  { title: "Leader", kind: "muted", cell: (row) => row.leader ?? NONE },
  NEW_LEADER,
];
const UNCLEAN_COLUMNS = [
  PARTITION,
  NEW_LEADER,
  { title: "End offset", kind: "number", cell: (row) => count(row.end_offset) },
  { title: "Lost", kind: "prose", cell: (row) => row.lost },
];

function Elect({ topic = "" }) {
  const [form, bind] = useForm({ type: "preferred", topic });
  const change = { topic: form.topic.trim() || undefined, unclean: form.type === "unclean" };
  // Accepting the loss in one topic says nothing about another one.
  const [accepted, setAccepted] = useState(null);
  const isAccepted = accepted === form.topic;
  const confirmation = html`<${Check} checked=${isAccepted} onChange=${(isOn) => setAccepted(isOn ? form.topic : null)}>
    I accept that acknowledged records may be lost
  <//>`;
  return html`<${PlanDialog}
    title="Elect leaders"
    action="Elect"
    path="cluster/elect"
    change=${change}
    columns=${change.unclean ? UNCLEAN_COLUMNS : PREFERRED_COLUMNS}
    done=${() => "Elected the leaders."}
    confirmation=${change.unclean && confirmation}
    isConfirmed=${!change.unclean || isAccepted}
    isDestructive=${change.unclean}
  >
    <div class="fields">
      <${Field} label="Election" options=${ELECTIONS} ...${bind("type")} />
      <${Field} label="Topic" placeholder="All topics" ...${bind("topic")} />
    </div>
  <//>`;
}
