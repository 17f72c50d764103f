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
    Users of PLAIN, Kerberos, tokens or certificates appear once they have a rule. This adds one with a password:
  <//>`;

const noRules = ({ has_no_authorizer }) =>
  has_no_authorizer
    ? html`<${Empty} title="Everyone may do everything">The cluster has no authorizer.class.name.<//>`
    : html`<${Empty} title="No rules" command="ringlog acl add --user shop --allow read --topic orders"
        >This adds one:<//
      >`;

export function Users({ query }) {
  const tab = currentTab(TABS, query);
  const list =
    tab === "acls"
      ? { path: "acls", noun: "ACLs", columns: ACL_COLUMNS, none: noRules }
      : { path: "users", noun: "users", columns: USER_COLUMNS, none: noUsers, rowKey: ({ user }) => user };
  return html`
    <${Heading} title="Users" about="Who may do what. The commands ringlog user and ringlog acl change it." />
    <${Tabs} path=${["users"]} tabs=${TABS} current=${tab} />
    <${List} key=${tab} query=${query} everyMs=${30_000} ...${list} />
  `;
}
