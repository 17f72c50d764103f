// The key or the value of a record: on one line, or in full as a tree, as text, or in hex.

import { bytes, count, visible } from "../lib/format.js";
import { parseTree } from "../lib/json.js";
import { link } from "../lib/route.js";
import { html, useMemo, useState } from "../lib/view.js";
import { Badge } from "./boxes.js";
import { Copy } from "./copy.js";

const FORMATS = { json: "JSON", text: "Text", hex: "Bytes", avro: "Avro", protobuf: "Protobuf" };

// A record may have a megabyte. These limits keep the page quick; a click shows more, and a copy has everything.
const PREVIEW_CHARACTERS = 240;
const STEP_CHARACTERS = 16_384;
const STEP_CHILDREN = 100;
const OPEN_NODES_MAX = 300;

const HEX_ROW_BYTES = 8;

export function Preview({ data }) {
  if (!data) return html`<code class="muted">null</code>`;
  const text = data.text.slice(0, PREVIEW_CHARACTERS);
  const isPlain = data.format === "json" || data.format === "text";
  const shown = data.format === "hex" ? text.replace(/../g, "$& ") : visible(text);
  return html`${!isPlain && html`<${Badge} tone="violet">${FORMATS[data.format]}<//>`} <code>${shown}</code>`;
}

/** With `isRaw`, JSON is shown as it was written. */
export function Payload({ title, data, isRaw }) {
  if (!data)
    return html`<div class="row">
      <h3>${title}</h3>
      <code class="muted">null</code>
    </div>`;
  const schema = `schema ${data.schema}`;
  const about = [
    FORMATS[data.format],
    data.schema != null &&
      (data.subject
        ? html`<a class="underlined" href=${link(["schemas", data.subject], { version: data.version })}>${schema}</a>`
        : schema),
    bytes(data.size),
    data.cut && "truncated",
  ];
  return html`<div class="payload">
    <div class="row">
      <h3>${title}</h3>
      <span class="muted">${about.filter(Boolean).map((part, at) => html`${at > 0 && " · "}${part}`)}</span>
      <span class="push"><${Copy} text=${data.text} what="the ${title.toLowerCase()}" /></span>
    </div>
    <${Body} ...${data} isRaw=${isRaw} />
  </div>`;
}

function Body({ format, text, isRaw }) {
  const [length, setLength] = useState(STEP_CHARACTERS);
  const tree = useMemo(() => !isRaw && format !== "hex" && parseTree(text), [format, text, isRaw]);
  if (tree) return html`<div class="code"><${Node} node=${tree} budget=${OPEN_NODES_MAX} isRoot /></div>`;
  const shown = text.slice(0, length);
  return html`
    <pre class="code">${format === "hex" ? hexDump(shown) : visible(shown)}</pre>
    ${length < text.length && html`<button onClick=${() => setLength(length * 2)}>Show more</button>`}
  `;
}

/** Rows with the position, the bytes, and the same bytes as ASCII. */
function hexDump(digits) {
  const pairs = digits.match(/../g) ?? [];
  const letter = (pair) => (pair >= "20" && pair < "7f" ? String.fromCharCode(parseInt(pair, 16)) : "·");
  const rows = [];
  for (let at = 0; at < pairs.length; at += HEX_ROW_BYTES) {
    const row = pairs.slice(at, at + HEX_ROW_BYTES);
    rows.push(
      `${at.toString(16).padStart(5, "0")}  ${row.join(" ").padEnd(HEX_ROW_BYTES * 3)} ${row.map(letter).join("")}`,
    );
  }
  return rows.join("\n");
}

/** A node begins open if its children fit into `budget`. The branches among them share the rest. */
function Node({ name, node, budget, isRoot }) {
  const label = name && html`<span class="blue">${visible(name.slice(1, -1))}: </span>`;
  if (typeof node === "string")
    return html`<div>${label}<span class=${node[0] === '"' ? "good" : "warn"}>${visible(node)}</span></div>`;
  if (node.children.length === 0) return html`<div>${label}${node.open}${node.close}</div>`;
  return html`<${Branch} ...${{ label, node, budget }} startsOpen=${isRoot || node.children.length <= budget} />`;
}

function Branch({ label, node: { open, close, children }, budget, startsOpen }) {
  const [isOpen, setOpen] = useState(startsOpen);
  const [length, setLength] = useState(STEP_CHILDREN);
  const shown = isOpen ? children.slice(0, length) : [];
  const share = (budget - shown.length) / shown.filter(({ node }) => node.children).length;
  return html`<details open=${isOpen} onToggle=${(event) => setOpen(event.target.open)}>
    <summary>${label}<span class="muted">${open}${count(children.length)}${close}</span></summary>
    <div class="branch">
      ${shown.map(({ key, node }) => html`<${Node} name=${key} node=${node} budget=${share} />`)}
      ${
        length < children.length &&
        html`<button class="quiet" onClick=${() => setLength(length * 2)}>Show more</button>`
      }
    </div>
  </details>`;
}
