// How a view looks while it has no data: loading, failed, or empty.

import { sentence, visible } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Icon } from "./icons.js";

/** Renders `children(data)` for a result of `useData`, or the reason why it has no data. */
export function Loaded({ from: { data, error }, children: show }) {
  if (data)
    return html`${error && html`<${Failure} error=${error} more="The data below is out of date." />`}${show(data)}`;
  if (error) return html`<${Failure} error=${error} />`;
  return html`<div class="loading" role="status"><span class="unseen">Loading</span></div>`;
}

export function Failure({ error, more }) {
  return html`<${Notice} tone="bad" role="alert">${sentence(visible(error.message))} ${more}<//>`;
}

export const TONE_ICONS = { good: "check", warn: "warning", bad: "warning", muted: "info" };

export function Notice({ tone = "muted", icon = TONE_ICONS[tone], role, children }) {
  return html`<div class="notice ${tone}" role=${role}>
    <${Icon} name=${icon} />
    <div>${children}</div>
  </div>`;
}

/** Says what is missing, and how to get it. */
export function Empty({ title, command, children }) {
  return html`<div class="empty">
    <strong>${title}</strong>
    ${children && html`<p>${children}</p>`} ${command && html`<code>${command}</code>`}
  </div>`;
}
