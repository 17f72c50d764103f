// The changed lines between two texts.

import { plural, visible } from "../lib/format.js";
import { html } from "../lib/view.js";

const SIGNS = { added: "+", removed: "−", same: " " };

export function Diff({ lines, ...attributes }) {
  return html`<div class="code diff" ...${attributes}>
    ${lines.map((line, at) => html`<${Line} line=${line} before=${lines[at - 1]} />`)}
  </div>`;
}

function Line({ line: { at, kind, old, new: number, text }, before }) {
  const skipped = at - (before?.at ?? -1) - 1;
  return html`
    ${skipped > 0 && html`<div class="skipped muted">${plural(skipped, "unchanged line")}</div>`}
    <div class=${kind}>
      <span class="muted" aria-hidden="true">${old}</span><span class="muted" aria-hidden="true">${number}</span>
      <span aria-hidden="true">${SIGNS[kind]}</span>
      <span>${kind !== "same" && html`<span class="unseen">${kind}: </span>`}${visible(text)}</span>
    </div>
  `;
}
