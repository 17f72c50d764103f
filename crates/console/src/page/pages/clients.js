// Who is connected, with which library, and what the broker has refused them.

import { useData } from "../lib/data.js";
import { ago, count, duration, sentence, visible } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Badge, Card, currentTab, Heading, Name, Tabs } from "../parts/boxes.js";
import { Empty, Loaded, Notice } from "../parts/states.js";
import { Filter, Pager, Table, useListQuery } from "../parts/table.js";

const TABS = { connected: "Connected", refused: "Rejected" };

export function Clients({ query }) {
  const tab = currentTab(TABS, query);
  const [path, List] = tab === "refused" ? ["clients/refusals", Refusals] : ["clients", Connections];
  const list = useData(path, useListQuery(query), 3000);
  return html`
    <${Heading} title="Clients" about="The connections to this broker, and the requests that it has rejected." />
    <${Tabs} path=${["clients"]} tabs=${TABS} current=${tab} />
    <${Card}>
      <div class="bar"><${Filter} label="Filter clients" /><${Libraries} libraries=${list.data?.libraries} /></div>
      <${Loaded} from=${list}>
        ${(data) => html`
          <${Silent} shards=${data.silent_shards} />
          ${
            data.total === 0 && query.q
              ? html`<${Empty} title="No client matches the filter" />`
              : html`<${List} ...${data} />`
          }
          <${Pager} total=${data.total} />
        `}
      <//>
    <//>
  `;
}

function Libraries({ libraries = [] }) {
  const named = libraries.filter(({ library }) => library).slice(0, 4);
  return html`<ul class="push row minor" aria-label="The most used libraries">
    ${named.map(
      (used) =>
        html`<li>
          <${Badge}><${Name} text=${libraryOf(used)} /> × ${count(used.connections)}<//>
        </li>`,
    )}
  </ul>`;
}

function Silent({ shards }) {
  if (shards.length === 0) return null;
  return html`<${Notice} tone="warn">The list is incomplete. These shards did not respond: ${shards.join(", ")}.<//>`;
}

function libraryOf({ library, version }) {
  return library && `${library} ${version ?? ""}`.trim();
}

function Connections({ clients, total, now_ms }) {
  if (total === 0) {
    return html`<${Empty} title="No client is connected">
      Producers and consumers appear here as soon as they connect.
    <//>`;
  }
  const since = (ms) => duration(Math.max(Math.round((now_ms - ms) / 1000), 0) * 1000);
  const columns = [
    { title: "Client", cell: (client) => html`<strong><${Name} text=${client.client_id} /></strong>` },
    { title: "Library", cell: (client) => html`<${Name} text=${libraryOf(client)} />` },
    { title: "User", kind: "minor", cell: (client) => html`<${Name} text=${client.user?.replace(/^User:/, "")} />` },
    {
      title: "Address",
      kind: "minor",
      cell: (client) =>
        html`<span title=${client.listener}>${client.address}<span class="muted">:${client.port}</span></span>`,
    },
    { title: "Shard", kind: "number minor", cell: (client) => client.shard },
    { title: "Age", kind: "number minor", cell: (client) => since(client.connected_ms) },
    { title: "Idle", kind: "number minor", cell: (client) => since(client.last_request_ms) },
    {
      title: "Rejected",
      kind: "prose",
      cell: (client) => client.refusals.map((refusal) => html`<p class="bad">${reasonOf(refusal)}</p>`),
    },
  ];
  return html`<${Table} label="Connections" columns=${columns} rows=${clients} rowKey=${(client) => client.id} />`;
}

function reasonOf(refusal) {
  return sentence(visible(refusal.reason));
}

/** A client without an id has its address in the line above. */
function originOf({ client_id, address, user, listener }) {
  return [client_id != null && address, user ?? listener].filter(Boolean).join(" · ");
}

const REFUSAL_COLUMNS = [
  {
    title: "Client",
    cell: (refusal) => html`
      <strong><${Name} text=${refusal.client_id ?? refusal.address} /></strong>
      ${refusal.connected && html`<${Badge} tone="good">connected<//>`}
      <p class="muted">
        <${Name} text=${originOf(refusal)} />
      </p>
    `,
  },
  { title: "Library", kind: "minor", cell: (refusal) => html`<${Name} text=${libraryOf(refusal)} />` },
  {
    title: "Reason",
    kind: "prose",
    cell: (refusal) => html`
      <p>${reasonOf(refusal)}</p>
      <p class="muted mono">${[refusal.request, refusal.error].filter(Boolean).join(" → ") || refusal.kind}</p>
    `,
  },
  { title: "Times", kind: "number minor", cell: (refusal) => count(refusal.count) },
  { title: "Last", kind: "number minor", cell: (refusal) => ago(refusal.last_ms) },
];

function Refusals({ refusals, total }) {
  if (total === 0) {
    return html`<${Empty} title="No rejected requests">
      Authentication failures, authorization failures and requests that the broker cannot serve appear here.
    <//>`;
  }
  return html`<${Table} label="Rejected requests" columns=${REFUSAL_COLUMNS} rows=${refusals} />`;
}
