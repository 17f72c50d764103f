// Dialogs that change something. The address says which one is open; nothing changes before its form is submitted.

import { session } from "../lib/api.js";
import { sentence, visible } from "../lib/format.js";
import { setQuery } from "../lib/route.js";
import { html, useEffect, useId, useRef, useState } from "../lib/view.js";
import { Icon } from "./icons.js";
import { Failure, Notice } from "./states.js";
import { toast } from "./toast.js";

/** The browser's modal dialog, which keeps the focus inside, closes on Escape, and gives the focus back. */
export function Modal({ onClose, children, ...attributes }) {
  const element = useRef();
  useEffect(() => {
    const dialog = element.current;
    dialog.showModal();
    return () => dialog.close();
  }, []);
  const closed = (event) => event.target.isConnected && onClose();
  return html`<dialog ref=${element} onClose=${closed} ...${attributes}>${children}</dialog>`;
}

/** A button that opens the dialog with this name. It is disabled while the console is read-only. */
export function Opens({ dialog, query, icon, children, ...attributes }) {
  const open = () => setQuery({ dialog, ...query });
  return html`<button disabled=${!!session.readOnly} title=${session.readOnly} onClick=${open} ...${attributes}>
    ${icon && html`<${Icon} name=${icon} />`}${children}
  </button>`;
}

/** A column with buttons that open dialogs. `actions(row)` returns the `dialog`, `item`, `text` and `label` of each. */
export function actionColumn(actions) {
  const button = ({ dialog, item, text, label }) =>
    html`<${Opens} dialog=${dialog} query=${{ item }} class="quiet" aria-label=${visible(label)}>${text}<//>`;
  return { title: "Actions", isUnseen: true, kind: "number", cell: (row) => actions(row).map(button) };
}

const closeDialog = () => setQuery({ dialog: null, item: null });

/**
 * `submit` makes the change, and returns the sentence that confirms it. If it throws, the dialog says why. `preview`
 * gets a button before that of `submit`, so the Enter key only previews. `problem` says why the form is invalid.
 */
export function Dialog({ title, action, submit, preview, problem, isReady = true, isDestructive, children }) {
  const id = useId();
  const [{ isBusy, error }, setState] = useState({});
  async function run(event) {
    event.preventDefault();
    const form = event.target;
    if (isBusy) return;
    if (problem) return setState({ error: new Error(problem) });
    if (event.submitter?.name === "preview") {
      setState({});
      return preview();
    }
    setState({ isBusy: true });
    try {
      toast(await submit());
      if (form.isConnected) closeDialog();
    } catch (error) {
      if (form.isConnected) setState({ error });
      else toast(sentence(error.message), "bad");
    }
  }
  return html`<${Modal} aria-labelledby=${id} onClose=${closeDialog}>
    <form onSubmit=${run} autocomplete="off" spellcheck=${false}>
      <h2 id=${id}>${title}</h2>
      <div class="stack">
        ${children} ${session.readOnly && html`<${Notice} icon="lock">${session.readOnly}<//>`}
        ${error && html`<${Failure} error=${error} />`}
      </div>
      <div class="bar below">
        <button type="button" onClick=${closeDialog}>${isBusy ? "Close" : "Cancel"}</button>
        ${preview && html`<button name="preview" disabled=${!!session.readOnly}>Preview</button>`}
        <button
          class=${isDestructive ? "destructive" : "primary"}
          disabled=${!isReady || !!session.readOnly}
          aria-busy=${isBusy}
        >
          ${isBusy ? "Working…" : action}
        </button>
      </div>
    </form>
  <//>`;
}

/** A labelled input. With `options`, a list of `[value, label]`, it is a choice. With `rows`, it has several lines. */
export function Field({ label, hint, options, ...attributes }) {
  const id = useId();
  const Control = options ? "select" : attributes.rows ? "textarea" : "input";
  return html`<div class="field">
    <label for=${id}>${label}</label>
    <${Control} id=${id} aria-describedby=${hint && `${id}-hint`} ...${attributes}>
      ${options?.map(([value, text]) => html`<option value=${value}>${text}</option>`)}
    <//>
    ${hint && html`<small id="${id}-hint">${hint}</small>`}
  </div>`;
}

/** A checkbox, whose children are its label. `onChange` gets the new state. */
export function Check({ checked, onChange, children }) {
  return html`<label class="check">
    <input type="checkbox" checked=${checked} onChange=${(event) => onChange(event.target.checked)} />${children}
  </label>`;
}

/** The `options` of a `Field` whose values are also their labels. */
export const choices = (values) => values.map((value) => [value, value]);

/** An empty field is left out of the request, so that the broker's default applies. */
export const optionalNumber = (text) => (text === "" ? undefined : Number(text));
