// Dialogs that show the plan of a change, and apply exactly that plan.

import { preview, send } from "../lib/api.js";
import { count, visible } from "../lib/format.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { Card } from "./boxes.js";
import { Dialog } from "./dialog.js";
import { Diff } from "./diff.js";
import { Failure, Notice } from "./states.js";
import { Table } from "./table.js";

/**
 * Posts `change` to `path`, first for its plan and then with the confirmation. `columns` show the plan's rows, and
 * `done()` returns the sentence for the toast.
 *
 * `secret` has further fields, which only the confirmation sends. With `isFixed`, the dialog has no form, so it loads
 * the plan at once. `confirmation` is shown below the plan, and `isConfirmed` says whether the user has filled it in.
 */
export function PlanDialog({
  path,
  change,
  secret,
  columns,
  done,
  isFixed,
  confirmation,
  isConfirmed = true,
  children,
  ...dialog
}) {
  const [last, setLast] = useState({});
  const wanted = JSON.stringify(change);
  const { plan, error, isLoading } = last.wanted === wanted ? last : {};
  async function load() {
    const loading = { wanted, isLoading: true };
    setLast(loading);
    const result = await preview(path, { change }).then(
      (plan) => ({ plan }),
      (error) => ({ error }),
    );
    setLast((current) => (current === loading ? { wanted, ...result } : current));
  }
  useEffect(() => void (isFixed && load()), [isFixed && wanted]);
  async function apply() {
    try {
      await send(path, { change: { ...change, ...secret }, confirm: plan.confirm });
    } catch (error) {
      // A part of the change may have happened, so another attempt needs a new plan.
      setLast({});
      throw error;
    }
    return done();
  }
  const isReady = !!plan?.confirm && isConfirmed;
  return html`<${Dialog} ...${dialog} submit=${apply} preview=${isFixed && plan ? null : load} isReady=${isReady}>
    ${children} ${error && html`<${Failure} error=${error} />`}
    ${isLoading && html`<p class="muted" role="status">Preparing the plan…</p>`}
    ${plan && html`<${Plan} ...${plan} columns=${columns} confirmation=${plan.confirm && confirmation} />`}
  <//>`;
}

function Plan({ summary, rows, total, diff, warnings, columns, confirmation }) {
  const element = useRef();
  // Below a long form, the warnings would be out of sight while the button is not.
  useEffect(() => {
    const dialog = element.current.closest("dialog");
    dialog.scrollTop = dialog.scrollHeight;
  }, []);
  return html`<section class="stack plan" aria-label="Plan" ref=${element}>
    <p role="status"><strong>${visible(summary)}</strong></p>
    ${rows.length > 0 && html`<${Card}><${Table} label="Planned changes" columns=${columns} rows=${rows} /><//>`}
    ${total > rows.length && html`<p class="muted">The table shows ${count(rows.length)} of ${count(total)} rows.</p>`}
    ${diff?.lines.length > 0 && html`<${Diff} lines=${diff.lines} tabindex="0" role="group" aria-label="Changed lines" />`}
    ${diff?.cut && html`<p class="muted">The changes are truncated.</p>`}
    ${warnings.map((warning) => html`<${Notice} tone="warn">${visible(warning)}<//>`)} ${confirmation}
  </section>`;
}

/** The row of a list for which a dialog is open. The address has it as JSON, and anyone can write an address. */
export function rowOf(item) {
  try {
    const fields = Object.entries(JSON.parse(item));
    return Object.fromEntries(fields.filter(([, value]) => ["string", "number"].includes(typeof value)));
  } catch {
    return {};
  }
}

/** The items of a text such as "a, b". */
export const listOf = (text) =>
  text
    .split(",")
    .map((item) => item.trim())
    .filter(Boolean);
