// The dialogs that add and remove ACLs.

import { useForm } from "../lib/data.js";
import { html } from "../lib/view.js";
import { Badge, Name } from "../parts/boxes.js";
import { Check, choices, Field } from "../parts/dialog.js";
import { PlanDialog } from "../parts/plan.js";

export const ACL_COLUMNS = [
  { title: "Principal", cell: ({ principal }) => html`<strong><${Name} text=${principal} /></strong>` },
  {
    title: "Operation",
    cell: ({ permission, operation }) =>
      html`${permission !== "Allow" && html`<${Badge} tone="bad">${permission}<//>`} ${operation}`,
  },
  { title: "Resource", cell: ({ resource }) => resource },
  {
    title: "Name",
    cell: ({ name, pattern }) => html`<${Name} text=${name} /> ${pattern !== "Literal" && html`<${Badge}>prefix<//>`}`,
  },
  {
    title: "From",
    cell: ({ host }) => (host === "*" ? html`<span class="muted">any host</span>` : html`<${Name} text=${host} />`),
  },
];

const CONFIGS = ["DescribeConfigs", "AlterConfigs"];

/** Each resource type with its label and its operations. */
const RESOURCES = {
  topic: ["Topic", ["Read", "Write", "Create", "Delete", "Alter", "Describe", ...CONFIGS]],
  group: ["Group", ["Read", "Delete", "Describe", ...CONFIGS]],
  subject: ["Schema subject", ["Describe", "Write", "Delete", "AlterConfigs"]],
  "transactional-id": ["Transactional ID", ["Write", "Describe", "TwoPhaseCommit"]],
  cluster: ["Cluster", ["Create", "Alter", "Describe", ...CONFIGS, "ClusterAction", "IdempotentWrite"]],
  "delegation-token": ["Delegation token", ["Describe"]],
  "token-owner": ["Token owner", ["CreateTokens", "DescribeTokens"]],
};

export function AddAcls() {
  const [form, bind, set] = useForm({ principal: "", permission: "Allow", resource: "topic", name: "", host: "" });
  const offered = [...RESOURCES[form.resource][1], "All"];
  const change = {
    principal: form.principal.trim(),
    permission: form.permission,
    operations: offered.filter((operation) => form[operation]),
    resource: form.resource,
    name: form.name.trim(),
    host: form.host.trim() || undefined,
  };
  return html`<${PlanDialog}
    title="Add ACLs"
    action="Add"
    path="acl/add"
    change=${change}
    columns=${ACL_COLUMNS}
    done=${() => `Added the ACLs for ${change.principal}.`}
  >
    <div class="fields">
      <${Field} label="Principal" required hint="A user, * or Group:NAME." ...${bind("principal")} />
      <${Field} label="Permission" options=${choices(["Allow", "Deny"])} ...${bind("permission")} />
      <${Field} label="From IP address" placeholder="Any" ...${bind("host")} />
    </div>
    <div class="fields">
      <${Field}
        label="Resource type"
        options=${Object.entries(RESOURCES).map(([type, [label]]) => [type, label])}
        ...${bind("resource")}
      />
      ${
        form.resource !== "cluster" &&
        html`<${Field} label="Resource name" required hint="A trailing * matches a prefix." ...${bind("name")} />`
      }
    </div>
    <fieldset>
      <legend>Operations</legend>
      ${offered.map(
        (operation) =>
          html`<${Check} key=${operation} checked=${!!form[operation]} onChange=${(isOn) => set(operation, isOn)}
            >${operation}<//
          >`,
      )}
    </fieldset>
  <//>`;
}

export function RemoveAcl({ acl }) {
  return html`<${PlanDialog}
    title="Remove an ACL"
    action="Remove"
    path="acl/remove"
    change=${acl}
    columns=${ACL_COLUMNS}
    done=${() => "Removed the ACL."}
    isFixed
    isDestructive
  />`;
}
