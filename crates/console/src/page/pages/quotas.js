// The limits of users, clients and addresses.

import { byteRate, visible } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Badge, Heading, Name } from "../parts/boxes.js";
import { List } from "../parts/list.js";
import { Empty } from "../parts/states.js";

const perSecond = (limit) => `${limit.toLocaleString("en-US")}/s`;

const UNITS = new Map([
  ["produce", byteRate],
  ["consume", byteRate],
  ["requests", (limit) => `${limit}% of a core`],
  ["mutations", perSecond],
  ["connections", perSecond],
]);

const whom = (title, field) => ({
  title,
  cell: (row) => (row[field] === "<default>" ? html`<${Badge}>default<//>` : html`<${Name} text=${row[field]} />`),
});

const COLUMNS = [
  whom("User", "user"),
  whom("Client", "client"),
  whom("Address", "ip"),
  { title: "Quota", cell: ({ quota }) => visible(quota) },
  { title: "Limit", kind: "number", cell: ({ quota, limit }) => (UNITS.get(quota) ?? String)(limit) },
];

const none = () =>
  html`<${Empty} title="No quotas" command="ringlog quota set --user shop produce=10MB">To preview a quota, run:<//>`;

export function Quotas({ query }) {
  return html`
    <${Heading}
      title="Quotas"
      about="Quotas apply per broker. A default applies to every user, client ID or IP address that has no quota of its own."
    />
    <${List} path="quotas" noun="quotas" columns=${COLUMNS} ...${{ query, none }} />
  `;
}
