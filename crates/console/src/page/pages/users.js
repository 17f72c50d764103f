// The users with a password or with rules, and those rules.

import { count } from "../lib/format.js";
import { link } from "../lib/route.js";
import { html } from "../lib/view.js";
import { Badge, currentTab, dimmed, Heading, Name, Tabs } from "../parts/boxes.js";
import { List } from "../parts/list.js";
import { Empty } from "../parts/states.js";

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
];

const ACL_COLUMNS = [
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

const noUsers = () =>
  html`<${Empty} title="No users" command="ringlog user add shop --can-write orders">
    Users who authenticate with PLAIN, Kerberos, tokens or certificates appear here once they have an ACL. To add a
    SCRAM user, run:
  <//>`;

const noRules = ({ has_no_authorizer }) =>
  has_no_authorizer
    ? html`<${Empty} title="Authorization is disabled"
        >Every user can do everything, because authorizer.class.name is not set.<//
      >`
    : html`<${Empty} title="No ACLs" command="ringlog acl add --user shop --allow read --topic orders"
        >To add an ACL, run:<//
      >`;

export function Users({ query }) {
  const tab = currentTab(TABS, query);
  const list =
    tab === "acls"
      ? { path: "acls", noun: "ACLs", columns: ACL_COLUMNS, none: noRules }
      : { path: "users", noun: "users", columns: USER_COLUMNS, none: noUsers, rowKey: ({ user }) => user };
  return html`
    <${Heading}
      title="Users"
      about="Users and their ACLs. To change them, use the ringlog user and ringlog acl commands."
    />
    <${Tabs} path=${["users"]} tabs=${TABS} current=${tab} />
    <${List} key=${tab} query=${query} everyMs=${30_000} ...${list} />
  `;
}
