// The dialogs that create and delete a user, and that change a password.

import { useForm } from "../lib/data.js";
import { visible } from "../lib/format.js";
import { html, useState } from "../lib/view.js";
import { Copy } from "../parts/copy.js";
import { Field } from "../parts/dialog.js";
import { listOf, PlanDialog } from "../parts/plan.js";
import { ACL_COLUMNS } from "./acl-dialogs.js";

/** All ACLs of the plan have the user as their principal. */
const COLUMNS = ACL_COLUMNS.slice(1);

const GRANTS = {
  can_read: "Topics to read",
  can_write: "Topics to write",
  can_manage: "Topics to manage",
  groups: "Groups",
  transactional_ids: "Transactional IDs",
};

/** 128 random bits. The browser generates them, so that no response has to contain a password. */
const randomPassword = () =>
  Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");

function Password({ label, value, onChange }) {
  const [generated, setGenerated] = useState(null);
  function generate() {
    const password = randomPassword();
    setGenerated(password);
    onChange(password);
  }
  const isGenerated = value === generated;
  return html`<div class="fields with-button">
    <${Field}
      label=${label}
      class="mono"
      type=${isGenerated ? "text" : "password"}
      autocomplete="new-password"
      required
      hint=${isGenerated ? "Copy it now. It cannot be shown later." : null}
      value=${value}
      onInput=${(event) => onChange(event.target.value)}
    />
    <div class="row">
      ${isGenerated && html`<${Copy} what="the password" text=${value} />`}
      <button type="button" onClick=${generate}>Generate</button>
    </div>
  </div>`;
}

export function CreateUser() {
  const eachGrant = (value) => Object.fromEntries(Object.keys(GRANTS).map((name) => [name, value(name)]));
  const [form, bind, set] = useForm({ name: "", password: "", ...eachGrant(() => "") });
  const name = form.name.trim();
  const grant = (name, placeholder) =>
    html`<${Field} label=${GRANTS[name]} placeholder=${placeholder} ...${bind(name)} />`;
  return html`<${PlanDialog}
    title="New user"
    action="Create"
    path="user/create"
    change=${{ name, ...eachGrant((name) => listOf(form[name])) }}
    secret=${{ password: form.password }}
    columns=${COLUMNS}
    done=${() => `Created the user ${name}.`}
  >
    <${Field} label="Name" required ...${bind("name")} />
    <${Password} label="Password" value=${form.password} onChange=${(password) => set("password", password)} />
    <div class="fields">${grant("can_read")}${grant("can_write")}${grant("can_manage")}</div>
    <div class="fields">${grant("groups", "Named after the user")}${grant("transactional_ids")}</div>
    <p class="muted">Separate names with commas. A trailing * matches a prefix.</p>
  <//>`;
}

export function SetPassword({ name }) {
  const [password, setPassword] = useState("");
  return html`<${PlanDialog}
    title="Set the password of ${visible(name)}"
    action="Set the password"
    path="user/password"
    change=${{ name }}
    secret=${{ password }}
    done=${() => `Set the password of ${name}.`}
    isFixed
  >
    <${Password} label="New password" value=${password} onChange=${setPassword} />
  <//>`;
}

export function DeleteUser({ name }) {
  return html`<${PlanDialog}
    title="Delete ${visible(name)}"
    action="Delete the user"
    path="user/delete"
    change=${{ name }}
    columns=${COLUMNS}
    done=${() => `Deleted the user ${name}.`}
    isFixed
    isDestructive
  />`;
}
