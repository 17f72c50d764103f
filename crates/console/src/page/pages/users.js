// The users with a password or with rules, and those rules.

import { count } from "../lib/format.js";
import { link } from "../lib/route.js";
import { html } from "../lib/view.js";
import { currentTab, dimmed, Heading, Name, Tabs } from "../parts/boxes.js";
import { actionColumn, Opens } from "../parts/dialog.js";
import { List } from "../parts/list.js";
import { rowOf } from "../parts/plan.js";
import { Empty } from "../parts/states.js";
import { ACL_COLUMNS, AddAcls, RemoveAcl } from "./acl-dialogs.js";
import { CreateUser, DeleteUser, SetPassword } from "./user-dialogs.js";

const TABS = { users: "Users", acls: "ACLs" };

const USER_COLUMNS = [
  { title: "User", cell: ({ user }) => html`<strong><${Name} text=${user} /></strong>` },
  { title: "Password for", cell: ({ logins }) => html`<${Name} text=${logins} />` },
  {
    title: "Rules",
    kind: "number",
    cell: ({ user, rules }) =>
      rules > 0
        ? html`<a href=${link(["users"], { tab: "acls", q: `User:${user}` })}>${count(rules)}</a>`
        : dimmed(rules, count),
  },
  // A principal with a * stands for all users.
  actionColumn(({ user }) =>
    user.includes("*")
      ? []
      : [
          { dialog: "password", text: "Set password", label: `Set password of ${user}`, item: user },
          { dialog: "delete", text: "Delete", label: `Delete ${user}`, item: user },
        ],
  ),
];

const REMOVE_COLUMN = actionColumn((acl) => [
  {
    dialog: "remove-acl",
    text: "Remove",
    label: `Remove ${acl.permission} ${acl.operation} on ${acl.name} for ${acl.principal}`,
    item: JSON.stringify(acl),
  },
]);

const noUsers = () =>
  html`<${Empty} title="No users" command="ringlog user add shop --can-write orders">
    Users who authenticate with PLAIN, Kerberos, tokens or certificates appear here once they have an ACL. To add a
    SCRAM user, select New user or run:
  <//>`;

const noRules = ({ has_no_authorizer }) =>
  has_no_authorizer
    ? html`<${Empty} title="Authorization is disabled"
        >Every user can do everything, because authorizer.class.name is not set.<//
      >`
    : html`<${Empty} title="No ACLs" command="ringlog acl add --user shop --allow read --topic orders"
        >Select Add ACLs, or run:<//
      >`;

export function Users({ query }) {
  const tab = currentTab(TABS, query);
  const { dialog, item = "" } = query;
  const list =
    tab === "acls"
      ? { path: "acls", noun: "ACLs", columns: [...ACL_COLUMNS, REMOVE_COLUMN], none: noRules }
      : { path: "users", noun: "users", columns: USER_COLUMNS, none: noUsers, rowKey: ({ user }) => user };
  return html`
    <${Heading} title="Users" about="Users and their ACLs.">
      <${Opens} dialog="add-acls">Add ACLs<//>
      <${Opens} dialog="create" icon="plus" class="primary">New user<//>
    <//>
    <${Tabs} path=${["users"]} tabs=${TABS} current=${tab} />
    <${List} key=${tab} query=${query} everyMs=${30_000} ...${list} />
    ${dialog === "create" && html`<${CreateUser} />`} ${dialog === "add-acls" && html`<${AddAcls} />`}
    ${dialog === "password" && html`<${SetPassword} name=${item} />`}
    ${dialog === "delete" && html`<${DeleteUser} name=${item} />`}
    ${dialog === "remove-acl" && html`<${RemoveAcl} acl=${rowOf(item)} />`}
  `;
}
