// The result of `ringlog check`, for the host of this broker.

import { useData } from "../lib/data.js";
import { NONE, sentence } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Badge, Card, Facts, Heading } from "../parts/boxes.js";
import { Copy } from "../parts/copy.js";
import { Loaded, Notice } from "../parts/states.js";
import { Table } from "../parts/table.js";

const TONES = { high: "bad", medium: "warn", low: "muted" };

const COLUMNS = [
  { title: "Cost", cell: ({ cost }) => html`<${Badge} tone=${TONES[cost]}>${cost}<//>` },
  {
    title: "Finding",
    kind: "prose",
    cell: ({ is, should_be, costs }) => html`
      <p><strong>${sentence(is)}</strong></p>
      <p class="muted">Should be: ${should_be}. ${sentence(costs)}</p>
    `,
  },
  {
    title: "Fixed by",
    kind: "minor",
    cell: ({ fixed_by }) => fixed_by && html`<code>${fixed_by}</code> <${Copy} text=${fixed_by} what=${fixed_by} />`,
  },
];

export function Host() {
  return html`
    <${Heading} title="Host" about="The settings of this host that affect the broker." />
    <${Loaded} from=${useData("host")}>${(host) => html`<${Checks} ...${host} />`}<//>
  `;
}

function Checks({ hostname, kernel, cores, data_dirs, verdict, findings, differences }) {
  const facts = [
    ["Name", hostname ?? NONE],
    ["Kernel", kernel ?? NONE],
    ["Shard cores", cores.join(", ")],
    ["Data", data_dirs.map((folder) => html`<p class="mono">${folder}</p>`)],
  ];
  return html`
    <${Notice} tone=${findings.length > 0 ? "warn" : "good"}>${verdict}<//>
    <${Card}>
      <div class="padded"><${Facts} items=${facts} /></div>
    <//>
    ${
      findings.length > 0 &&
      html`<${Card} title="Findings"><${Table} label="Findings" columns=${COLUMNS} rows=${findings} /><//>`
    }
    ${
      differences.length > 0 &&
      html`<${Card} title="Settings that differ from Kafka">
        <ul class="lines">
          ${differences.map((difference) => html`<li>${difference}</li>`)}
        </ul>
      <//>`
    }
  `;
}
