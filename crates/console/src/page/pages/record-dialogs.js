// The dialogs that write a record to a topic, and that delete all of its records.

import { send } from "../lib/api.js";
import { useData, useForm } from "../lib/data.js";
import { count } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Check, Dialog, Field, optionalNumber } from "../parts/dialog.js";
import { PlanDialog } from "../parts/plan.js";

export function Produce({ topic: { name, partitions } }) {
  const [form, bind, set] = useForm({ key: "", value: "", headers: "", partition: "", version: "", message: "" });
  const schemas = useData("schemas", { q: name, limit: 500 });
  const subjects = (schemas.data?.rows ?? []).filter((row) => !row.latest.deleted);
  const find = (wanted) => subjects.find(({ subject }) => subject === wanted);
  // Until the user chooses, the topic's own subjects apply, because its consumers expect them.
  const subjectOf = (part) => form[`${part}Subject`] ?? find(`${name}-${part}`)?.subject ?? "";
  const [keySubject, valueSubject] = ["key", "value"].map(subjectOf);
  const mayBeProtobuf = (find(valueSubject)?.latest.type ?? "PROTOBUF") === "PROTOBUF";
  async function produce() {
    const message = (mayBeProtobuf && form.message) || undefined;
    const { partition, offset } = await send("produce", {
      topic: name,
      partition: optionalNumber(form.partition),
      key: form.key || null,
      value: form.isTombstone ? null : form.value,
      key_schema: keySubject ? { subject: keySubject } : undefined,
      value_schema: valueSubject
        ? { subject: valueSubject, version: optionalNumber(form.version), message }
        : undefined,
      headers: form.headers
        .split("\n")
        .filter((line) => line.trim())
        .map(parseHeader),
    });
    return `Wrote the record to ${name}/${partition} at offset ${offset}.`;
  }
  const subjectField = (label, part) =>
    html`<${Field}
      label=${label}
      list="subjects"
      placeholder="None"
      ...${bind(`${part}Subject`)}
      value=${subjectOf(part)}
    />`;
  const hasSchemas = !!schemas.data?.source;
  const isReady = !!(schemas.data || schemas.error);
  return html`<${Dialog} title="Produce to ${name}" action="Produce" submit=${produce} isReady=${isReady}>
    <div class="fields">
      <${Field} label="Key" class="mono" placeholder="None" ...${bind("key")} />
      ${hasSchemas && subjectField("Key subject", "key")}
      <${Field}
        label="Partition"
        type="number"
        min="0"
        max=${partitions - 1}
        placeholder="Automatic"
        ...${bind("partition")}
      />
    </div>
    <${Field}
      label="Value"
      class="mono"
      rows="7"
      hint=${valueSubject ? "Write JSON. It is checked and encoded with the subject's schema." : null}
      disabled=${!!form.isTombstone}
      ...${bind("value")}
    />
    ${
      hasSchemas &&
      html`<div class="fields">
        ${subjectField("Value subject", "value")}
        ${valueSubject && html`<${Field} label="Version" type="number" min="1" placeholder="Latest" ...${bind("version")} />`}
        ${valueSubject && mayBeProtobuf && html`<${Field} label="Protobuf message" placeholder="The first" ...${bind("message")} />`}
        <datalist id="subjects">${subjects.map(({ subject }) => html`<option value=${subject} />`)}</datalist>
      </div>`
    }
    <${Check} checked=${!!form.isTombstone} onChange=${(isOn) => set("isTombstone", isOn)}>No value (a tombstone)<//>
    <${Field} label="Headers" class="mono" rows="2" hint="One header per line, as name=value." ...${bind("headers")} />
  <//>`;
}

function parseHeader(line) {
  const at = line.indexOf("=");
  if (at < 1) throw new Error(`The header "${line}" does not have the form name=value.`);
  return { name: line.slice(0, at), value: line.slice(at + 1) };
}

export const EMPTY_COLUMNS = [
  { title: "Partition", cell: (row) => row.partition },
  { title: "Start offset", kind: "number muted", cell: (row) => count(row.start) },
  { title: "New start offset", kind: "number", cell: (row) => count(row.new_start) },
  { title: "Deleted records", kind: "number", cell: (row) => count(row.deleted_records) },
];

export function EmptyTopic({ topic: { name }, onEmptied }) {
  const [form, bind] = useForm({ name: "" });
  function done() {
    onEmptied();
    return `Emptied the topic ${name}.`;
  }
  return html`<${PlanDialog}
    title="Empty ${name}"
    action="Delete the records"
    path="topic/empty"
    change=${{ name }}
    columns=${EMPTY_COLUMNS}
    done=${done}
    confirmation=${html`<${Field} label="Type the name of the topic to confirm" ...${bind("name")} />`}
    isConfirmed=${form.name === name}
    isFixed
    isDestructive
  />`;
}
