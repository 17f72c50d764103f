// A load test of this broker, drawn while it runs, and the earlier runs side by side.

import { send, session } from "../lib/api.js";
import { useData, useForm } from "../lib/data.js";
import { byteRate, bytes, clock, count, duration, plural, sentence } from "../lib/format.js";
import { link, setQuery } from "../lib/route.js";
import { html, useEffect, useState } from "../lib/view.js";
import { Badge, Card, dimmed, Heading } from "../parts/boxes.js";
import { Chart } from "../parts/chart.js";
import { Dialog, Field, Opens } from "../parts/dialog.js";
import { Empty, Loaded, Notice } from "../parts/states.js";
import { Table } from "../parts/table.js";
import { toast } from "../parts/toast.js";

const TONES = { running: "blue", stopping: "warn", done: "good", stopped: "muted", failed: "bad" };
const MODES = { produce: "Produce", e2e: "End to end" };

export function Bench({ query }) {
  const [everyMs, setEveryMs] = useState(5000);
  const bench = useData("bench", {}, everyMs);
  const isRunning = ["running", "stopping"].includes(bench.data?.runs[0]?.state);
  useEffect(() => setEveryMs(isRunning ? 1000 : 5000), [isRunning]);
  const stop = () => send("bench/stop", {}).catch((error) => toast(sentence(error.message), "bad"));
  return html`
    <${Heading} title="Bench" about="Runs a benchmark against this broker, and measures throughput and latency.">
      ${isRunning && html`<button disabled=${!!session.readOnly} onClick=${stop}>Stop</button>`}
      ${
        !isRunning &&
        bench.data &&
        !bench.data.why_not &&
        html`<${Opens} dialog="start" icon="play" class="primary">New run<//>`
      }
    <//>
    <${Loaded} from=${bench}>
      ${({ runs, why_not, defaults, limits }) => html`
        ${why_not && !isRunning && html`<${Notice}>${sentence(why_not)}<//>`}
        <${Runs} runs=${runs} shown=${runs.find((run) => String(run.id) === query.run) ?? runs[0]} />
        ${query.dialog === "start" && html`<${Start} options=${runs[0]?.options ?? defaults} limits=${limits} />`}
      `}
    <//>
  `;
}

function Runs({ runs, shown }) {
  if (!shown) {
    return html`<${Card}>
      <${Empty} title="No runs yet">
        A run writes to a temporary topic. The broker keeps the results until it restarts.
      <//>
    <//>`;
  }
  const name = (run) =>
    html`<a
      href=${link(["bench"], { run: run.id })}
      class=${run === shown ? "accent" : null}
      aria-current=${run === shown}
    >
      Run ${run.id}
    </a>`;
  const columns = [
    { title: "Run", cell: name },
    { title: "State", cell: ({ state }) => html`<${Badge} tone=${TONES[state]}>${state}<//>` },
    { title: "Started", kind: "minor", cell: (run) => clock(run.started_ms) },
    { title: "Load", kind: "prose minor muted", cell: (run) => describe(run.options) },
    { title: "Records/s", kind: "number", cell: ({ totals }) => count(totals?.produce.records_per_s) },
    { title: "Throughput", kind: "number minor", cell: ({ totals }) => byteRate(totals?.produce.bytes_per_s) },
    { title: "p50", kind: "number minor", cell: ({ totals }) => duration(latencies(totals)?.p50_ms) },
    { title: "p99", kind: "number", cell: ({ totals }) => duration(latencies(totals)?.p99_ms) },
    { title: "Errors", kind: "number minor", cell: ({ totals }) => dimmed(totals?.produce.errors, count) },
  ];
  return html`
    <${Charts} ...${shown} />
    ${shown.note && html`<${Notice} tone=${shown.state === "failed" ? "bad" : "muted"}>${sentence(shown.note)}<//>`}
    <${Card} title="Runs"><${Table} label="Runs" columns=${columns} rows=${runs} rowKey=${(run) => run.id} /><//>
  `;
}

/** The latency from end to end if the run measures it, and otherwise that of the acknowledgements. */
function latencies(figures) {
  return figures?.end_to_end ?? figures?.produce;
}

function describe({ mode, producers, partitions, record_bytes, acks, rate }) {
  const parts = [
    MODES[mode],
    plural(producers, "producer"),
    plural(partitions, "partition"),
    bytes(record_bytes),
    `acks=${acks}`,
  ];
  return [...parts, ...(rate ? [`${count(rate)}/s`] : [])].join(" · ");
}

function Charts({ samples, totals, options }) {
  // While it runs, the axis has room for the whole run.
  const span = totals ? null : [samples[0]?.at_s ?? 0, Math.max(options.seconds, samples.at(-1)?.at_s ?? 0)];
  const chart = (title, tone, format, pick) => {
    const points = samples.map((sample) => [sample.at_s, pick(sample)]);
    const attributes = { title, tone, format, points, span, value: totals ? pick(totals) : null };
    return html`<${Chart} ...${attributes} formatX=${(seconds) => `${Math.round(seconds)} s`} />`;
  };
  return html`<div class="columns">
    ${chart("Records per second", "accent", count, (figures) => figures.produce.records_per_s)}
    ${chart("Latency, median", "blue", duration, (figures) => latencies(figures).p50_ms)}
    ${chart("Latency, p99", "violet", duration, (figures) => latencies(figures).p99_ms)}
  </div>`;
}

function Start({ options, limits }) {
  const [form, bind] = useForm({ ...options, rate: options.rate ?? "" });
  const number = (name, label, more) =>
    html`<${Field}
      label=${label}
      type="number"
      required
      min=${limits[name][0]}
      max=${limits[name][1]}
      ...${bind(name)}
      ...${more}
    />`;
  async function start() {
    const numbers = Object.keys(limits).map((name) => [name, form[name] === "" ? null : Number(form[name])]);
    const run = await send("bench", { ...form, ...Object.fromEntries(numbers) });
    setQuery({ run: null });
    return `Run ${run.id} has started.`;
  }
  return html`<${Dialog} title="New run" action="Start" submit=${start}>
    <div class="fields">
      <${Field} label="Mode" options=${Object.entries(MODES)} ...${bind("mode")} />
      <${Field}
        label="Acknowledgement"
        options=${[
          ["all", "acks=all"],
          ["1", "acks=1"],
        ]}
        ...${bind("acks")}
      />
      ${number("seconds", "Seconds")}
    </div>
    <div class="fields">
      ${number("producers", "Producers")} ${number("partitions", "Partitions")}
      ${number("record_bytes", "Bytes per record")}
    </div>
    ${number("rate", "Records per second", { required: false, placeholder: "No limit" })}
    <${Notice} tone="warn">The benchmark competes with this broker's clients for CPU and disk.<//>
  <//>`;
}
