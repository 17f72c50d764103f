import { html } from "../lib/view.js";
import { Icon } from "./icons.js";
import { toast } from "./toast.js";

/** A button that puts `text` on the clipboard. `what` names the text, as in "the command". */
export function Copy({ text, what, children }) {
  async function copy() {
    try {
      await toClipboard(text);
      toast(`Copied ${what}.`);
    } catch {
      toast("The browser does not allow this page to use the clipboard.", "bad");
    }
  }
  return html`<button type="button" class="quiet" aria-label=${children ? null : `Copy ${what}`} onClick=${copy}>
    <${Icon} name="copy" />${children}
  </button>`;
}

async function toClipboard(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  // A page from another host without TLS has only the older interface.
  const fill = (event) => {
    event.clipboardData.setData("text/plain", text);
    event.preventDefault();
  };
  document.addEventListener("copy", fill);
  const isCopied = document.execCommand("copy");
  document.removeEventListener("copy", fill);
  if (!isCopied) throw new Error("the browser refused to copy");
}
