// Tables, and the controls of long lists. The broker filters, sorts and cuts those, so the page holds one piece.

import { useSettled } from "../lib/data.js";
import { count } from "../lib/format.js";
import { route, setQuery } from "../lib/route.js";
import { html, useEffect, useRef } from "../lib/view.js";
import { Icon } from "./icons.js";

export const PAGE_ROWS = 50;

/**
 * A column has a `title` and `cell(row)`. With `sort`, the broker can sort by it. Its `kind` is a list of classes:
 * "number" aligns it to the right, "prose" lets it wrap, and "minor" hides it on a phone.
 */
export function Table({ label, columns, rows, rowKey }) {
  const box = useRef();
  useEffect(() => fit(box.current), [rows]);
  useEffect(() => watchWidth(box.current), []);
  return html`<div ref=${box} class="scroll" tabindex="0" role="group" aria-label=${label}>
    <table>
      <thead>
        <tr>
          ${columns.map((column) => html`<${Header} ...${column} />`)}
        </tr>
      </thead>
      <tbody>
        ${rows.map(
          (row) =>
            html`<tr key=${rowKey?.(row)}>
              ${columns.map(({ kind, cell, title, isUnseen }) => html`<td class=${kind} data-title=${isUnseen ? null : title}>${cell(row)}</td>`)}
            </tr>`,
        )}
      </tbody>
    </table>
  </div>`;
}

/** An edge that cuts a figure turns 15,000 into 15. So a table that is too wide first shortens its names, then wraps its rows. */
function fit(box) {
  for (const layout of ["wide", "tight", "wrapped"]) {
    box.dataset.layout = layout;
    if (box.scrollWidth <= box.clientWidth) return;
  }
}

function watchWidth(box) {
  // A change of the size within an observer's own call counts as an error.
  let frame;
  const observer = new ResizeObserver(() => (frame = requestAnimationFrame(() => fit(box))));
  observer.observe(box);
  return () => {
    observer.disconnect();
    cancelAnimationFrame(frame);
  };
}

function Header({ title, kind, sort, isUnseen }) {
  if (!sort) return html`<th scope="col" class=${kind}><span class=${isUnseen ? "unseen" : null}>${title}</span></th>`;
  const order = { [sort]: "ascending", [`-${sort}`]: "descending" };
  const current = route().query.sort;
  const direction = Object.hasOwn(order, current) ? order[current] : null;
  // The first click on a figure puts the largest on top.
  const descends = direction ? direction === "ascending" : kind?.includes("number");
  return html`<th scope="col" class=${kind} aria-sort=${direction}>
    <button class="sort" onClick=${() => setQuery({ sort: descends ? `-${sort}` : sort, page: null })}>
      ${title}${direction && html`<${Icon} name=${direction === "ascending" ? "up" : "down"} />`}
    </button>
  </th>`;
}

/** The parameters with which the broker returns the piece of a list that the address names. */
export function useListQuery({ q, sort, page }) {
  return { q: useSettled(q), sort, offset: (pageNumber(page) - 1) * PAGE_ROWS, limit: PAGE_ROWS };
}

function pageNumber(text) {
  return /^[1-9]\d{0,6}$/.test(text) ? Number(text) : 1;
}

export function Pager({ total }) {
  const page = pageNumber(route().query.page);
  const last = Math.max(Math.ceil(total / PAGE_ROWS), 1);
  if (page === 1 && last === 1) return null;
  const turnTo = (page) => setQuery({ page: page > 1 ? Math.min(page, last) : null });
  const jump = (event) => turnTo(pageNumber(event.target.value));
  return html`<div class="bar below">
    <span>${count(total)} in all</span>
    <label class="push row">
      Page <input size="4" inputmode="numeric" key=${page} defaultValue=${page} onChange=${jump} /> of ${count(last)}
    </label>
    <button aria-label="Previous page" disabled=${page === 1} onClick=${() => turnTo(page - 1)}>
      <${Icon} name="left" />
    </button>
    <button aria-label="Next page" disabled=${page >= last} onClick=${() => turnTo(page + 1)}>
      <${Icon} name="right" />
    </button>
  </div>`;
}

/** A search field whose text is a parameter of the address. */
export function Filter({ label, name = "q", placeholder = label }) {
  const change = (event) => setQuery({ [name]: event.target.value, page: null });
  return html`<div class="filter">
    <${Icon} name="search" />
    <input
      type="search"
      aria-label=${label}
      placeholder=${placeholder}
      spellcheck=${false}
      value=${route().query[name] ?? ""}
      onInput=${change}
    />
  </div>`;
}

/** A checkbox whose state is a parameter of the address. */
export function Switch({ label, name }) {
  const change = (event) => setQuery({ [name]: event.target.checked ? "true" : null, page: null });
  return html`<label class="check">
    <input type="checkbox" checked=${route().query[name] === "true"} onChange=${change} />${label}
  </label>`;
}
