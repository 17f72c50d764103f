// The dialogs that set and remove a quota.

import { useForm } from "../lib/data.js";
import { byteRate, visible } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Badge, Name } from "../parts/boxes.js";
import { choices, Field } from "../parts/dialog.js";
import { PlanDialog } from "../parts/plan.js";

const perSecond = (limit) => `${limit.toLocaleString("en-US")}/s`;
const BYTES = { format: byteRate, hint: "Bytes per second, such as 10MB." };

const QUOTAS = new Map([
  ["produce", BYTES],
  ["consume", BYTES],
  ["requests", { format: (limit) => `${limit}% of a core`, hint: "Percent of a core." }],
  ["mutations", { format: perSecond, hint: "Partitions created or deleted per second." }],
  ["connections", { format: perSecond, hint: "New connections per second from an IP address." }],
]);

const whom = (title, field) => ({
  title,
  cell: (row) => (row[field] === "<default>" ? html`<${Badge}>default<//>` : html`<${Name} text=${row[field]} />`),
});

export const QUOTA_COLUMNS = [
  whom("User", "user"),
  whom("Client", "client"),
  whom("Address", "ip"),
  { title: "Quota", cell: ({ quota }) => visible(quota) },
];

export const limitColumn = (title, field) => ({
  title,
  kind: "number",
  cell: (row) => (row[field] == null ? "none" : (QUOTAS.get(row.quota)?.format ?? String)(row[field])),
});

const PLAN_COLUMNS = [...QUOTA_COLUMNS, limitColumn("Before", "before"), limitColumn("After", "after")];

/** `row` is the quota to edit, or is empty for a new quota. */
export function SetQuota({ row }) {
  const [form, bind] = useForm({ user: "", client: "", ip: "", quota: "produce", limit: "", ...row });
  // An existing quota may be for the empty client ID.
  const name = (field) => (form[field] === row[field] ? row[field] : String(form[field]).trim() || undefined);
  const change = {
    user: name("user"),
    client: name("client"),
    ip: name("ip"),
    quota: form.quota,
    limit: String(form.limit),
  };
  return html`<${PlanDialog}
    title="Set a quota"
    action="Save"
    path="quota"
    change=${change}
    columns=${PLAN_COLUMNS}
    done=${() => "Set the quota."}
  >
    <div class="fields">
      <${Field} label="User" list="quota-default" ...${bind("user")} />
      <${Field} label="Client ID" list="quota-default" ...${bind("client")} />
      <${Field} label="IP address" list="quota-default" ...${bind("ip")} />
      <datalist id="quota-default"><option value=${"<default>"} /></datalist>
    </div>
    <p class="muted">Name a user, a client ID, both, or an IP address. Write ${"<default>"} to set a default.</p>
    <div class="fields">
      <${Field} label="Quota" options=${choices([...QUOTAS.keys()])} ...${bind("quota")} />
      <${Field} label="Limit" required hint=${QUOTAS.get(form.quota)?.hint} ...${bind("limit")} />
    </div>
  <//>`;
}

export function RemoveQuota({ row }) {
  return html`<${PlanDialog}
    title="Remove a quota"
    action="Remove"
    path="quota"
    change=${{ ...row, limit: "" }}
    columns=${PLAN_COLUMNS}
    done=${() => "Removed the quota."}
    isFixed
    isDestructive
  />`;
}
