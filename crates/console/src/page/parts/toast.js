// A short message that confirms an action. Screen readers announce it.

import { visible } from "../lib/format.js";
import { html, useEffect, useState } from "../lib/view.js";
import { Notice } from "./states.js";

const SHOWN_MS = 6000;
const toasts = new EventTarget();

export function toast(text, tone = "good") {
  toasts.dispatchEvent(new CustomEvent("toast", { detail: { text, tone } }));
}

export function Toasts() {
  const [shown, setShown] = useState(null);
  useEffect(() => toasts.addEventListener("toast", (event) => setShown(event.detail)), []);
  useEffect(() => {
    const timer = setTimeout(() => setShown(null), SHOWN_MS);
    return () => clearTimeout(timer);
  }, [shown]);
  return html`<div class="toasts" role="status">
    ${shown && html`<${Notice} tone=${shown.tone}>${visible(shown.text)}<//>`}
  </div>`;
}
