// The shards as a map: how busy each one is, and which partitions fill it.

import { useData } from "../lib/data.js";
import { byteRate, bytes, count, percent } from "../lib/format.js";
import { link } from "../lib/route.js";
import { treemap } from "../lib/treemap.js";
import { html } from "../lib/view.js";
import { Badge, Card, Figures, Heading, Meter, Name } from "../parts/boxes.js";
import { Loaded } from "../parts/states.js";

/** The proportions of a map, in about its pixels. */
const MAP = { left: 0, top: 0, width: 480, height: 220 };
const TONES = ["accent", "blue", "violet", "warn"];

export function Shards() {
  const shards = useData("shards", {}, 2000);
  return html`
    <${Heading}
      title="Shards"
      about="Each shard is a thread on its own core. By default, a light load is concentrated on the first shards, and the other shards are on standby. Each tile is a partition, and its area shows the partition's size on disk."
    />
    <${Loaded} from=${shards}>${({ shards }) => html`<${Maps} shards=${shards} />`}<//>
  `;
}

function Maps({ shards }) {
  const coloured = largestTopics(shards).slice(0, TONES.length).sort();
  const toneOf = (topic) => TONES[coloured.indexOf(topic)] ?? "muted";
  return html`
    <ul class="row legend" aria-label="The largest topics">
      ${coloured.map(
        (topic) =>
          html`<li><span class="swatch ${toneOf(topic)}" /><${Name} text=${topic} to=${["topics", topic]} /></li>`,
      )}
    </ul>
    <div class="columns shards">${shards.map((shard) => html`<${Shard} ...${shard} toneOf=${toneOf} />`)}</div>
  `;
}

function largestTopics(shards) {
  const sizes = new Map();
  for (const { topic, size_bytes } of shards.flatMap((shard) => shard.biggest)) {
    if (size_bytes > 0) sizes.set(topic, (sizes.get(topic) ?? 0) + size_bytes);
  }
  return [...sizes.keys()].sort((a, b) => sizes.get(b) - sizes.get(a));
}

function Shard(shard) {
  const aside = html`
    ${!shard.responsive && html`<${Badge} tone="bad">not responding<//>`}
    ${shard.responsive && !shard.active && html`<${Badge}>standby<//>`}
    ${shard.offline > 0 && html`<${Badge} tone="bad">${count(shard.offline)} offline<//>`}
    <span class="number">${shard.core === null ? "any CPU" : `CPU ${shard.core}`} at ${percent(shard.load)}</span>
    <${Meter} share=${shard.load} tone=${shard.load > 0.85 ? "warn" : "accent"} />
  `;
  const traffic = [
    ["In", byteRate(shard.in_bytes_per_s)],
    ["Out", byteRate(shard.out_bytes_per_s)],
    ["Requests", `${count(shard.requests_per_s)}/s`, `${count(shard.forwarded_per_s)}/s forwarded`],
    ["Partitions", count(shard.leaders + shard.followers), `leads ${count(shard.leaders)}`],
    ["On disk", bytes(shard.size_bytes), `${bytes(shard.memory_bytes)} in memory`],
    ["Connections", count(shard.connections)],
  ];
  return html`<${Card} title="Shard ${shard.shard}" aside=${aside}>
    <${PartitionMap} ...${shard} />
    <${Figures} items=${traffic} />
  <//>`;
}

function PartitionMap({ biggest, size_bytes, responsive, toneOf }) {
  const items = biggest.map((partition) => ({ ...partition, size: partition.size_bytes }));
  const rest = size_bytes - items.reduce((sum, { size }) => sum + size, 0);
  const tiles = treemap(
    [...items, { size: rest }].filter(({ size }) => size > 0),
    MAP,
  );
  return html`<div class="map">
    ${tiles.length === 0 && html`<p class="muted">${responsive ? "No records yet" : "No data"}</p>`}
    ${tiles.map((tile) => html`<${Tile} ...${tile} tone=${toneOf(tile.topic)} />`)}
  </div>`;
}

function Tile({ topic, partition, size, tone, left, top, width, height }) {
  const across = (length) => `${(length / MAP.width) * 100}%`;
  const down = (length) => `${(length / MAP.height) * 100}%`;
  const style = { left: across(left), top: down(top), width: across(width), height: down(height) };
  const name = topic ? `${topic}/${partition}` : "all others";
  const attributes = { class: `tile ${tone}`, style, title: `${name}: ${bytes(size)}` };
  // A small tile has no room for a name, and is too small a target for a link.
  if (width < 48 || height < 42) return html`<span ...${attributes} />`;
  const label = html`<strong>${name}</strong><span>${bytes(size)}</span>`;
  return topic
    ? html`<a ...${attributes} href=${link(["topics", topic], { partition })}>${label}</a>`
    : html`<span ...${attributes}>${label}</span>`;
}
