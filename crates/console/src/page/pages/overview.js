// Health in one sentence, the figures of the cluster, and apart from them those of this broker.

import { session } from "../lib/api.js";
import { useData } from "../lib/data.js";
import { byteRate, bytes, clock, count, day, duration, visible } from "../lib/format.js";
import { useRates } from "../lib/rates.js";
import { link } from "../lib/route.js";
import { extendTrail } from "../lib/trails.js";
import { html } from "../lib/view.js";
import { Badge, Card, Figures, Heading, Meter, Name, totalOf } from "../parts/boxes.js";
import { Chart } from "../parts/chart.js";
import { Gaps } from "../parts/list.js";
import { Empty, Failure, Loaded, Notice } from "../parts/states.js";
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
  const { health, nodes, events } = overview;
  const changes = html`<${Card} title="Changes in the last hour"><${Events} events=${events} /><//>`;
  const brokers = html`<${Card} title="Brokers" aside=${html`<a href=${link(["cluster"])}>Details</a>`}>
    <${Table} label="Brokers" columns=${NODE_COLUMNS} rows=${nodes} />
  <//>`;
  const disks = html`<${Card} title="Disks">
    <div class="stack padded">${overview.disks.map((disk) => html`<${Disk} ...${disk} now=${overview.time} />`)}</div>
  <//>`;
  const notice = html`<${Notice} tone=${TONES[health.level]}><strong>${health.text}</strong><//>`;
  if (nodes.length === 1) {
    return html`
      ${notice}
      <${Traffic} ...${overview} counts=${countsOf(overview)} />
      <div class="columns halves">
        ${changes}
        <div class="stack">${disks}${brokers}</div>
      </div>
    `;
  }
  return html`
    ${notice}
    <${Totals} ...${overview} />
    <div class="columns halves">${changes}${brokers}</div>
    <h2 class="part">Broker ${session.node} alone, including replication</h2>
    <${Traffic} ...${overview} counts=${[]} />
    ${disks}
  `;
}

function countsOf({ topics, partitions, offline_partitions, under_replicated_partitions }) {
  const troubles = [
    offline_partitions > 0 && `${count(offline_partitions)} offline`,
    under_replicated_partitions > 0 && `${count(under_replicated_partitions)} under-replicated`,
  ];
  return [
    ["Topics", count(topics), "including internal topics"],
    ["Partitions", count(partitions), troubles.filter(Boolean).join(", ")],
  ];
}

/** The figures of all brokers together. */
function Totals(overview) {
  const { data: totals, error } = useData(session.why_no_cluster ? null : "cluster/totals", {}, 3000);
  // Offsets are comparable only while the same partitions are counted.
  const row = { ...totals, name: totals?.counted };
  const measured = useRates(totals?.time, totals ? [row] : [])(row, "written");
  // The rate of some partitions is not the rate of the cluster.
  const rate = totals?.is_partial ? null : measured;
  const points = totals ? extendTrail("written", totals.time, rate) : [];
  const { nodes } = overview;
  const hasAllDisks = totals?.has_all_disks ?? true;
  const figures = [
    ["Brokers up", `${nodes.filter((node) => !node.is_down).length} of ${nodes.length}`],
    ...countsOf(overview),
    [
      hasAllDisks ? "On all disks" : "On the disks that are up",
      bytes(totals?.size),
      totals && html`${totalOf(totals, "size_without_replicas", bytes)} without replicas`,
    ],
    ["Free on the fullest disk", bytes(totals?.least_free), !hasAllDisks && "among the disks that are up"],
  ];
  return html`
    ${error && html`<${Failure} error=${error} />`} <${Gaps} gaps=${totals?.gaps} />
    <${Card}><${Figures} items=${figures} /><//>
    <${Chart}
      title="Records written per second, all brokers"
      tone="accent"
      points=${points}
      format=${count}
      formatX=${clock}
    />
  `;
}

/** The figures of this broker. */
function Traffic({ time, history, counters, counts, ...overview }) {
  const rate = useRates(time, [counters]);
  const chart = (title, tone, format, name, value) => {
    const points = history.map((point) => [point.time, point[name]]);
    return html`<${Chart} ...${{ title, tone, format, points, value }} formatX=${clock} />`;
  };
  const figures = [
    ...counts,
    ["Records in per second", count(rate(counters, "in_records") ?? history.at(-1)?.in_records)],
    ["Connections", count(overview.connections)],
    ["On disk", bytes(overview.size)],
    ["Up for", duration(time - overview.started)],
  ];
  return html`
    <div class="columns">
      ${chart("In", "accent", byteRate, "in_bytes", rate(counters, "in_bytes"))}
      ${chart("Out", "blue", byteRate, "out_bytes", rate(counters, "out_bytes"))}
      ${chart("Produce latency, p99", "violet", duration, "produce_p99_ms", overview.produce_p99_ms)}
    </div>
    <${Card}><${Figures} items=${figures} /><//>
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
    full_at != null &&
    `At this rate, the disk will be full in ${duration(Math.max(full_at - now, 0))}, on ${day(full_at)}.`;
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
