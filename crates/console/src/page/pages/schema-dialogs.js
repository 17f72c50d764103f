// The dialogs that register a schema, change the settings of a subject, and delete versions.

import { useForm } from "../lib/data.js";
import { visible } from "../lib/format.js";
import { go } from "../lib/route.js";
import { html, useState } from "../lib/view.js";
import { choices, Field } from "../parts/dialog.js";
import { PlanDialog } from "../parts/plan.js";

export const SCHEMA_TYPES = new Map([
  ["AVRO", "Avro"],
  ["PROTOBUF", "Protobuf"],
  ["JSON", "JSON Schema"],
]);

const LEVELS = ["BACKWARD", "FORWARD", "FULL"].flatMap((level) => [level, `${level}_TRANSITIVE`]).concat("NONE");
const VALIDATIONS = ["NONE", "ID", "STRICT"];

const REFERENCE = /^(.+?)=(.+):(\d+)$/;

/** Without `subject`, the dialog asks for one. `base` is the version from which the new schema starts. */
export function RegisterSchema({ subject, base }) {
  const [form, bind] = useForm({
    subject: subject ?? "",
    type: base?.shown.type ?? "AVRO",
    schema: base && !base.cut ? base.text : "",
    references: (base?.references ?? []).map((it) => `${it.name}=${it.subject}:${it.version}`).join("\n"),
  });
  const lines = form.references.split("\n").filter((line) => line.trim());
  const parsed = lines.map((line) => line.trim().match(REFERENCE));
  const references = parsed
    .filter(Boolean)
    .map(([, name, subject, version]) => ({ name, subject, version: Number(version) }));
  const problem = parsed.includes(null) ? "Write each reference as NAME=SUBJECT:VERSION." : "";
  const change = { subject: subject ?? form.subject.trim(), type: form.type, schema: form.schema, references };
  function done() {
    go(["schemas", change.subject]);
    return `Registered the schema in ${change.subject}.`;
  }
  return html`<${PlanDialog}
    title=${subject ? `New version of ${visible(subject)}` : "New subject"}
    action="Register"
    path="schema/register"
    ...${{ change, done, problem }}
  >
    <div class="fields">
      ${!subject && html`<${Field} label="Subject" required placeholder="orders-value" ...${bind("subject")} />`}
      <${Field} label="Type" options=${[...SCHEMA_TYPES]} ...${bind("type")} />
    </div>
    <${Field} label="Schema" class="mono" rows="9" required ...${bind("schema")} />
    <${Field}
      label="References"
      class="mono"
      rows="2"
      hint="One per line, as NAME=SUBJECT:VERSION."
      ...${bind("references")}
    />
  <//>`;
}

const SETTING_COLUMNS = [
  { title: "Setting", cell: (row) => row.setting },
  { title: "Before", kind: "muted", cell: (row) => row.before },
  { title: "After", cell: (row) => row.after },
];

export function SubjectSettings({ subject, summary, topic }) {
  const [initial] = useState({ compatibility: summary.compatibility, validation: summary.validation ?? "NONE" });
  const [form, bind] = useForm(initial);
  // A level that is not sent stays inherited.
  const changed = Object.entries(form).filter(([name, value]) => value !== initial[name]);
  return html`<${PlanDialog}
    title="Settings of ${visible(subject)}"
    action="Save"
    path="schema/settings"
    change=${{ subject, ...Object.fromEntries(changed) }}
    columns=${SETTING_COLUMNS}
    done=${() => `Changed the settings of ${subject}.`}
  >
    <div class="fields">
      <${Field} label="Compatibility" options=${choices(LEVELS)} ...${bind("compatibility")} />
      ${
        topic &&
        html`<${Field}
          label="Validation"
          options=${choices(VALIDATIONS)}
          hint="ID checks the schema ID of each produced record. STRICT also checks its content."
          ...${bind("validation")}
        />`
      }
    </div>
  <//>`;
}

const VERSION_COLUMNS = [
  { title: "Version", cell: (row) => row.version },
  { title: "Id", kind: "number", cell: (row) => row.id },
];

/** A version or a subject is first soft-deleted. Deleting it again is permanent. */
export function DeleteSchema({ subject, ...data }) {
  // A refresh must not turn the dialog into one that deletes another version, or deletes permanently.
  const [{ shown, summary, total }] = useState(data);
  const [form, bind] = useForm({ scope: "version" });
  const isVersion = form.scope === "version";
  const permanent = isVersion ? shown.deleted : summary.latest.deleted;
  function done() {
    if (permanent) go(isVersion && total > 1 ? ["schemas", subject] : ["schemas"]);
    return `Deleted ${isVersion ? `version ${shown.version} of ` : ""}${subject}.`;
  }
  const scopes = [
    ["version", `Version ${shown.version}`],
    ["subject", "All versions"],
  ];
  return html`<${PlanDialog}
    title="Delete from ${visible(subject)}"
    action=${permanent ? "Delete permanently" : "Delete"}
    path="schema/delete"
    change=${{ subject, version: isVersion ? shown.version : undefined, permanent }}
    columns=${VERSION_COLUMNS}
    done=${done}
    isFixed
    isDestructive
  >
    <${Field} label="Versions to delete" options=${scopes} ...${bind("scope")} />
  <//>`;
}
