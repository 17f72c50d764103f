// Finds a page, a topic or a group by a part of its name.

import { useData, useSettled } from "../lib/data.js";
import { go } from "../lib/route.js";
import { html, useState } from "../lib/view.js";
import { Name } from "./boxes.js";
import { Modal } from "./dialog.js";
import { Icon } from "./icons.js";

const STEPS = { ArrowDown: 1, ArrowUp: -1 };

export function Search({ sections, onClose }) {
  const [text, setText] = useState("");
  const [cursor, setCursor] = useState(0);
  const { found, isComplete } = useFound(sections, text);
  const chosen = Math.min(cursor, found.length - 1);
  function open({ path }) {
    onClose();
    go(path);
  }
  function pressed(event) {
    if (chosen < 0 || event.isComposing) return;
    if (event.key === "Enter") open(found[chosen]);
    else if (STEPS[event.key]) setCursor((chosen + STEPS[event.key] + found.length) % found.length);
    else return;
    event.preventDefault();
  }
  function typed(event) {
    setText(event.target.value);
    setCursor(0);
  }
  return html`<${Modal} class="search" aria-label="Search" closedby="any" onClose=${onClose}>
    <input
      type="text"
      role="combobox"
      aria-label="Search"
      placeholder="Go to a topic, a group or a page"
      spellcheck=${false}
      aria-controls="found"
      aria-expanded=${chosen >= 0}
      aria-activedescendant=${chosen >= 0 ? `found-${chosen}` : null}
      value=${text}
      onInput=${typed}
      onKeyDown=${pressed}
    />
    <ul id="found" role="listbox" aria-label="Results" hidden=${chosen < 0}>
      ${found.map(
        (item, at) =>
          html`<li
            id="found-${at}"
            role="option"
            aria-selected=${at === chosen}
            onClick=${() => open(item)}
            onPointerMove=${() => setCursor(at)}
          >
            <${Icon} name=${item.icon} /><${Name} text=${item.name} /><span class="push muted">${item.kind}</span>
          </li>`,
      )}
    </ul>
    ${chosen < 0 && html`<p class="empty" role="status">${isComplete ? "Nothing matches this name." : "Searching…"}</p>`}
  <//>`;
}

function useFound(sections, text) {
  const query = { q: useSettled(text, 120), limit: 5 };
  const topics = useData(text ? "topics" : null, query);
  const groups = useData(text ? "groups" : null, query);
  const all = [
    ...sections.map(({ title, icon, path }) => ({ name: title, kind: "Page", icon, path: [path] })),
    ...(topics.data?.topics ?? []).map(({ name }) => ({ name, kind: "Topic", icon: "topics", path: ["topics", name] })),
    ...(groups.data?.groups ?? []).map(({ name }) => ({ name, kind: "Group", icon: "groups", path: ["groups", name] })),
  ];
  // The answers may be those for a shorter text.
  const found = all.filter(({ name }) => name.toLowerCase().includes(text.toLowerCase()));
  return { found, isComplete: query.q === text && [topics, groups].every(({ isStale }) => isStale === false) };
}
