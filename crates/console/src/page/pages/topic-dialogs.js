// The dialogs that create, grow and delete a topic.

import { send } from "../lib/api.js";
import { useForm } from "../lib/data.js";
import { count, plural } from "../lib/format.js";
import { go } from "../lib/route.js";
import { html, useState } from "../lib/view.js";
import { Facts, Name, totalOf } from "../parts/boxes.js";
import { Dialog, Field, optionalNumber } from "../parts/dialog.js";
import { Notice } from "../parts/states.js";
import { sizesOf } from "../parts/tiers.js";

const CLEANUPS = [
  ["", "Default"],
  ["delete", "Delete old records"],
  ["compact", "Compact by key"],
  ["compact,delete", "Both"],
];

export function CreateTopic() {
  const [form, bind] = useForm({ name: "", partitions: "", replicas: "", retention: "", cleanup: "" });
  async function create() {
    const settings = { retention: form.retention || undefined, "cleanup.policy": form.cleanup || undefined };
    const [partitions, replicas] = [form.partitions, form.replicas].map(optionalNumber);
    await send("topic/create", { name: form.name, partitions, replicas, settings });
    go(["topics", form.name]);
    return `Created the topic ${form.name}.`;
  }
  return html`<${Dialog} title="New topic" action="Create" submit=${create}>
    <${Field}
      label="Name"
      required
      maxlength="249"
      pattern="[A-Za-z0-9._\\-]+"
      hint="Letters, digits, dots, hyphens and underscores."
      ...${bind("name")}
    />
    <div class="fields">
      <${Field} label="Partitions" type="number" min="1" placeholder="Default" ...${bind("partitions")} />
      <${Field} label="Replicas" type="number" min="1" placeholder="Default" ...${bind("replicas")} />
    </div>
    <div class="fields">
      <${Field}
        label="Retention"
        placeholder="Default"
        hint="For example 12h or 3d, or -1 to keep records forever."
        ...${bind("retention")}
      />
      <${Field} label="Cleanup" options=${CLEANUPS} ...${bind("cleanup")} />
    </div>
  <//>`;
}

export function GrowTopic({ topic: { name, partitions } }) {
  const [form, bind] = useForm({ total: partitions + 1 });
  async function grow() {
    await send("topic/grow", { name, partitions: Number(form.total) });
    return `${name} has ${plural(Number(form.total), "partition")} now.`;
  }
  return html`<${Dialog} title="Add partitions to ${name}" action="Add partitions" submit=${grow}>
    <${Field}
      label="Total partitions"
      type="number"
      required
      min=${partitions + 1}
      hint="The topic currently has ${count(partitions)}."
      ...${bind("total")}
    />
    <${Notice} tone="warn">
      Partitions cannot be removed later. New records may go to a different partition than older records with the same
      key, so ordering by key is lost.
    <//>
  <//>`;
}

function groupsOf({ groups, group_count, has_all_groups }) {
  if (groups.length === 0) return has_all_groups ? "none" : "unknown";
  return html`
    ${groups.map((group) => html`<p><${Name} text=${group.name} /></p>`)}
    ${group_count > groups.length && html`<p>and ${count(group_count - groups.length)} more</p>`}
    ${!has_all_groups && html`<p>Other groups could not be checked.</p>`}
  `;
}

export function DeleteTopic({ topic }) {
  const { name } = topic;
  // A refresh must not turn the dialog into one that deletes a newer topic with the same name.
  const [id] = useState(topic.id);
  const [form, bind] = useForm({ name: "" });
  const plan = [
    ["Records", totalOf(topic, "records", count)],
    ...sizesOf(topic),
    ["Partitions", count(topic.partitions)],
    ["Group offsets", groupsOf(topic)],
  ];
  async function remove() {
    await send("topic/delete", { name, id });
    go(["topics"]);
    return `Deleted the topic ${name}.`;
  }
  return html`<${Dialog}
    title="Delete ${name}"
    action="Delete the topic"
    submit=${remove}
    isReady=${form.name === name}
    isDestructive
  >
    <p>The following data will be deleted, and cannot be recovered:</p>
    <${Facts} items=${plan} />
    <${Field} label="Type the name of the topic to confirm" ...${bind("name")} />
  <//>`;
}
