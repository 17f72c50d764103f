// The pieces of which pages are made.

import { NONE, visible } from "../lib/format.js";
import { link } from "../lib/route.js";
import { html, useEffect } from "../lib/view.js";

/** The title of a page and of the browser's tab. `parent` is `[label, path]`, and the children are actions. */
export function Heading({ title, parent, about, children }) {
  useEffect(() => {
    document.title = `${visible(title)} · Ringlog`;
  }, [title]);
  return html`<div class="heading">
    <div>
      <div class="row">
        ${parent && html`<a class="parent" href=${link(parent[1])}>${parent[0]}</a><span class="parent">/</span>`}
        <h1>${visible(title)}</h1>
      </div>
      ${about && html`<p class="muted">${about}</p>`}
    </div>
    ${children && html`<div class="row">${children}</div>`}
  </div>`;
}

export function Card({ title, aside, children }) {
  return html`<section class="card">
    ${
      title &&
      html`<div class="bar">
        <h2>${title}</h2>
        ${aside && html`<div class="push row muted">${aside}</div>`}
      </div>`
    }
    ${children}
  </section>`;
}

/** Links to the tabs of the page at `path`. `tabs` maps ids to labels, and the first one is the default. */
export function Tabs({ path, tabs, current }) {
  return html`<nav class="tabs" aria-label="Tabs">
    ${Object.entries(tabs).map(
      ([tab, label], at) =>
        html`<a href=${link(path, at > 0 ? { tab } : {})} aria-current=${tab === current ? "page" : null}>${label}</a>`,
    )}
  </nav>`;
}

/** The tab that the address names, or the first. */
export function currentTab(tabs, query) {
  return Object.hasOwn(tabs, query.tab) ? query.tab : Object.keys(tabs)[0];
}

/** Large figures side by side. Each item is `[label, value, remark]`. */
export function Figures({ items }) {
  return html`<dl class="figures">
    ${items.map(
      ([label, value, remark]) =>
        html`<div>
          <dt>${label}</dt>
          <dd>${value}${remark && html`<small>${remark}</small>`}</dd>
        </div>`,
    )}
  </dl>`;
}

/** Labels with their values, one below the other. */
export function Facts({ items }) {
  return html`<dl class="facts">
    ${items.map(
      ([label, value]) =>
        html`<dt>${label}</dt>
          <dd>${value}</dd>`,
    )}
  </dl>`;
}

export function Badge({ tone = "muted", children }) {
  return html`<span class="badge ${tone}">${children}</span>`;
}

/** A bar that is filled to `share`, from 0 to 1. The figure must stand beside it. */
export function Meter({ share, tone = "accent", isWide }) {
  const width = `${Math.min(share || 0, 1) * 100}%`;
  return html`<span class="meter ${tone} ${isWide ? "wide" : ""}"><span style=${{ width }} /></span>`;
}

/** A name that a client has chosen, as a link if `to` is a path. */
export function Name({ text, to, query }) {
  if (text == null) return html`<span class="muted">${NONE}</span>`;
  const shown = text === "" ? '""' : visible(text);
  return to
    ? html`<a class="clip" title=${shown} href=${link(to, query)}>${shown}</a>`
    : html`<span class="clip" title=${shown}>${shown}</span>`;
}

/** Dims a figure that is zero or unknown, so that the others stand out. */
export function dimmed(value, format) {
  return value ? format(value) : html`<span class="muted">${format(value)}</span>`;
}

/** The field `name` of a row. If only a part of it is known, the field is null, and `NAME_at_least` has that part. */
export function totalOf(row, name, format) {
  const part = row[`${name}_at_least`];
  return part == null ? dimmed(row[name], format) : html`<span class="warn">at least ${format(part)}</span>`;
}
