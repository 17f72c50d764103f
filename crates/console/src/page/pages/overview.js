// Health in one sentence, the traffic of the last hour, the disks, and what has changed.

import { session } from "../lib/api.js";
import { useData } from "../lib/data.js";
import { byteRate, bytes, clock, count, day, duration, visible } from "../lib/format.js";
import { useRates } from "../lib/rates.js";
import { link } from "../lib/route.js";
import { html } from "../lib/view.js";
import { Badge, Card, Figures, Heading, Meter, Name } from "../parts/boxes.js";
import { Chart } from "../parts/chart.js";
import { Empty, Loaded, Notice } from "../parts/states.js";
import { Table } from "../parts/table.js";

const TONES = { ok: "good", warning: "warn", critical: "bad" };
const WEEK_MS = 7 * 86_400_000;

export function Overview() {
  const overview = useData("overview", {}, 3000);
  return html`
    <${Heading} title="Overview" about="Node ${session.node} of the cluster ${session.cluster_id}" />
    <${Loaded} from=${overview}>${(data) => html`<${Summary} ...${data} />`}<//>
    ${
      overview.error?.status === 403 &&
      html`<p>You may still have access to some <a href=${link(["topics"])}>topics</a>.</p>`
    }
  `;
}

function Summary(overview) {
  const { time, health, history, counters, disks, nodes, events } = overview;
  const rate = useRates(time, [counters]);
  const chart = (title, tone, format, name, value) => {
    const points = history.map((point) => [point.time, point[name]]);
    return html`<${Chart} ...${{ title, tone, format, points, value }} formatX=${clock} />`;
  };
  const troubles = [
    overview.offline_partitions > 0 && `${count(overview.offline_partitions)} offline`,
    overview.under_replicated_partitions > 0 && `${count(overview.under_replicated_partitions)} under-replicated`,
  ];
  const figures = [
    ["Topics", count(overview.topics)],
    ["Partitions", count(overview.partitions), troubles.filter(Boolean).join(", ")],
    ["Records in per second", count(rate(counters, "in_records") ?? history.at(-1)?.in_records)],
    ["Connections", count(overview.connections)],
    ["On disk", bytes(overview.size)],
    ["Up for", duration(time - overview.started)],
  ];
  return html`
    <${Notice} tone=${TONES[health.level]}><strong>${health.text}</strong><//>
    <div class="columns">
      ${chart("In", "accent", byteRate, "in_bytes", rate(counters, "in_bytes"))}
      ${chart("Out", "blue", byteRate, "out_bytes", rate(counters, "out_bytes"))}
      ${chart("Produce latency, p99", "violet", duration, "produce_p99_ms", overview.produce_p99_ms)}
    </div>
    <${Card}><${Figures} items=${figures} /><//>
    <div class="columns halves">
      <${Card} title="Changes in the last hour"><${Events} events=${events} /><//>
      <div class="stack">
        <${Card} title="Disks">
          <div class="stack padded">${disks.map((disk) => html`<${Disk} ...${disk} now=${time} />`)}</div>
        <//>
        <${Card} title="Brokers"><${Table} label="Brokers" columns=${NODE_COLUMNS} rows=${nodes} /><//>
      </div>
    </div>
  `;
}

const NODE_COLUMNS = [
  {
    title: "Node",
    cell: (node) =>
      html`${node.id} ${node.is_this && html`<${Badge}>this one<//>`}
      ${node.is_down && html`<${Badge} tone="bad">down<//>`}`,
  },
  { title: "Address", cell: (node) => html`<${Name} text=${node.address} />` },
  { title: "Rack", kind: "minor", cell: (node) => html`<${Name} text=${node.rack} />` },
  { title: "Leaders", kind: "number", cell: (node) => count(node.leaders) },
  { title: "Replicas", kind: "number minor", cell: (node) => count(node.replicas) },
];

function Disk({ directory, total, free, full_at, now }) {
  const used = 1 - free / total;
  const isTight = used > 0.9 || (full_at != null && full_at - now < WEEK_MS);
  const forecast =
    full_at != null && `At this rate, it is full in ${duration(Math.max(full_at - now, 0))}, on ${day(full_at)}.`;
  return html`<div class="disk">
    <p class="row">
      <code><${Name} text=${directory} /></code><span class="push">${bytes(free)} free of ${bytes(total)}</span>
    </p>
    <${Meter} share=${used} tone=${isTight ? "warn" : "accent"} isWide />
    ${forecast && html`<p class=${isTight ? "warn" : "muted"}>${forecast}</p>`}
  </div>`;
}

function Events({ events }) {
  if (events.length === 0) return html`<${Empty} title="Nothing has changed" />`;
  return html`<ol class="lines events" tabindex="0" aria-label="Changes">
    ${events.map(
      ({ time, text, topic }) =>
        html`<li>
          <time>${clock(time)}</time>
          ${topic ? html`<a href=${link(["topics", topic])}>${visible(text)}</a>` : html`<span>${visible(text)}</span>`}
        </li>`,
    )}
  </ol>`;
}
