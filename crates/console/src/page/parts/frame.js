// The frame around every page: navigation, search, theme, and who is logged in.

import { session } from "../lib/api.js";
import { sentence, visible } from "../lib/format.js";
import { link } from "../lib/route.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { Icon } from "./icons.js";
import { Search } from "./search.js";
import { Notice } from "./states.js";
import { Toasts } from "./toast.js";

export function Frame({ sections, current, place, children }) {
  const main = useRef();
  const [isSearching, setSearching] = useState(false);
  useShortcut("/", () => setSearching(true));
  useArrival(place, main);
  const skip = (event) => {
    event.preventDefault();
    main.current.focus();
  };
  return html`<div class="frame">
    <header class="side">
      <a class="skip" href="#content" onClick=${skip}>Skip to the content</a>
      <a class="brand" href="#/"><img src="icon.svg" alt="" width="20" height="20" />Ringlog</a>
      <button class="find" aria-keyshortcuts="/" onClick=${() => setSearching(true)}>
        <${Icon} name="search" />Search<kbd aria-hidden="true">/</kbd>
      </button>
      <nav aria-label="Pages">
        ${sections.map(
          (section) =>
            html`<a
              href=${link([section.path])}
              class=${section.isApart ? "apart" : null}
              aria-current=${section === current ? "page" : null}
            >
              <${Icon} name=${section.icon} />${section.title}
            </a>`,
        )}
      </nav>
      <${About} />
    </header>
    <main id="content" tabindex="-1" ref=${main}>
      ${session.readOnly && html`<${Notice} icon="lock"><strong>Read only.</strong> ${sentence(session.readOnly)}<//>`}
      ${children}
    </main>
    ${isSearching && html`<${Search} sections=${sections} onClose=${() => setSearching(false)} />`}
    <${Toasts} />
  </div>`;
}

function About() {
  return html`<div class="about">
    <div>
      ${session.user && html`<p>${visible(session.user)}</p>`}
      <p title="Cluster ${session.cluster_id}">Node ${session.node} · version ${session.version}</p>
      <p>${session.kafka}</p>
    </div>
    <button class="quiet" aria-label="Switch between the dark and light themes" onClick=${switchTheme}>
      <${Icon} name="theme" />
    </button>
  </div>`;
}

/** Calls `action` for a key, unless the user is typing or in a dialog. */
function useShortcut(key, action) {
  useEffect(() => {
    const pressed = (event) => {
      const isTaken = event.ctrlKey || event.metaKey || event.target.closest("input, textarea, select, dialog");
      if (event.key !== key || isTaken) return;
      event.preventDefault();
      action();
    };
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  }, []);
}

/** Begins a new page at its top and with the focus, as a browser does after a link. */
function useArrival(place, main) {
  const previous = useRef(place);
  useEffect(() => {
    if (previous.current === place) return;
    previous.current = place;
    main.current.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [place]);
}

export function applyTheme() {
  document.documentElement.dataset.theme = localStorage.getItem("theme") ?? "system";
}

/** The first click leaves the theme of the system, and the second one follows it again. */
function switchTheme() {
  const other = matchMedia("(prefers-color-scheme: dark)").matches ? "light" : "dark";
  if (localStorage.getItem("theme") === other) localStorage.removeItem("theme");
  else localStorage.setItem("theme", other);
  applyTheme();
}
