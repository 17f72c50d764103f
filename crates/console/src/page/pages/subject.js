// One subject: its versions, the text of one of them, and its difference from another.

import { session } from "../lib/api.js";
import { useData } from "../lib/data.js";
import { count, dateTime, NONE, plural, shellWord, visible } from "../lib/format.js";
import { link, setQuery } from "../lib/route.js";
import { html, useState } from "../lib/view.js";
import { Card, Facts, Figures, Heading, Name } from "../parts/boxes.js";
import { Copy } from "../parts/copy.js";
import { Opens } from "../parts/dialog.js";
import { Diff } from "../parts/diff.js";
import { Gaps } from "../parts/list.js";
import { Empty, Loaded, Notice } from "../parts/states.js";
import { Pager, Table, useListQuery } from "../parts/table.js";
import { DeleteSchema, RegisterSchema, SubjectSettings } from "./schema-dialogs.js";
import { Deleted, level, typeName } from "./schemas.js";

const STEP_CHARACTERS = 32_768;

export function Subject({ name, query }) {
  const { offset, limit } = useListQuery(query);
  const isDiff = query.tab === "changes";
  const asked = {
    subject: name,
    version: query.version,
    offset,
    limit,
    ...(isDiff && { diff: true, from: query.from }),
  };
  const subject = useData("schema", asked, 10_000);
  return html`
    <${Heading} title=${name} parent=${["Schemas", ["schemas"]]}>
      ${subject.data?.summary.latest.deleted && html`<${Deleted} deleted />`}
      ${
        subject.data?.source === "registry" &&
        html`
          <${Opens} dialog="settings">Settings<//>
          <${Opens} dialog="delete">Delete<//>
          <${Opens} dialog="register" icon="plus" class="primary">New version<//>
        `
      }
    <//>
    <${Loaded} from=${subject}>
      ${(data) => html`
        <${Gaps} gaps=${data.gaps} />
        <${Summary} ...${data} />
        <div class="subject">
          <${Version} ...${{ name, data, isDiff }} isStale=${subject.isStale} />
          <div class="stack">
            <${Versions} ...${{ name, query, data }} />
            <${Relatives} title="References" rows=${data.references} more=${data.more_references} />
            <${Relatives} title="Referenced by" rows=${data.referrers} more=${data.more_referrers} />
          </div>
        </div>
        ${query.dialog === "register" && html`<${RegisterSchema} subject=${name} base=${data} />`}
        ${query.dialog === "settings" && html`<${SubjectSettings} subject=${name} ...${data} />`}
        ${query.dialog === "delete" && html`<${DeleteSchema} subject=${name} ...${data} />`}
      `}
    <//>
  `;
}

function Summary({ summary, topic }) {
  const figures = [
    ["Type", typeName(summary.latest.type)],
    ["Versions", count(summary.versions)],
    ["Compatibility", level(summary)],
    ["Validation", summary.validation ?? NONE],
    ...(topic ? [["Topic", html`<${Name} text=${topic} to=${["topics", topic]} />`]] : []),
  ];
  return html`<${Card}
    ><div class="words"><${Figures} items=${figures} /></div
  ><//>`;
}

function Version({ name, data, isDiff, isStale }) {
  const { shown, diff } = data;
  const tab = (label, tab) =>
    html`<button class="quiet" aria-pressed=${!!tab === isDiff} onClick=${() => setQuery({ tab })}>${label}</button>`;
  const command = commandFor(name, data);
  return html`<${Card}>
    <div class="bar">
      <h2>Version ${shown.version}</h2>
      <${Deleted} ...${shown} />
      <div class="push">${tab("Schema", null)}${tab("Changes", "changes")}</div>
    </div>
    ${!isDiff && html`<${Text} key=${shown.version} ...${data} />`} ${isDiff && diff && html`<${Changes} ...${data} />`}
    ${isDiff && !diff && !isStale && html`<${Empty} title="No earlier version">Select a later version to see its changes.<//>`}
    <div class="bar below">
      ${command && html`<${Copy} what="the command" text=${command}>Copy as command<//>`}
      ${!data.cut && html`<${Copy} what="the schema" text=${data.text}>Copy schema<//>`}
    </div>
  <//>`;
}

/** The command that prints the same. No shell can pass a NUL on. */
function commandFor(name, { shown, diff, registry }) {
  if (name.includes("\0")) return null;
  const host = session.kafka?.replace(/:\d+$/, "");
  const address = host && registry?.port > 0 && `${registry.scheme}://${host}:${registry.port}`;
  const words = [
    ...["ringlog", "schema", diff ? "diff" : "show"],
    ...(session.kafka ? ["--server", session.kafka] : []),
    ...(address ? ["--registry", address] : []),
    ...(diff ? [] : ["--version", shown.version, ...(shown.deleted ? ["--deleted"] : [])]),
    ...(name.startsWith("-") ? ["--", name] : [name]),
    ...(diff ? [diff.from, shown.version] : []),
  ];
  return words.map((word) => shellWord(String(word))).join(" ");
}

function Text({ shown, guid, text, cut }) {
  const [length, setLength] = useState(STEP_CHARACTERS);
  const facts = [
    ["Id", shown.id],
    ["GUID", html`<code>${guid}</code>`],
  ];
  return html`
    ${cut && html`<${Notice} tone="warn">The schema is truncated. Copy the command to print the whole schema.<//>`}
    <div class="stack padded">
      <${Facts} items=${facts} />
      <pre class="code">${visible(text.slice(0, length))}</pre>
      ${length < text.length && html`<button onClick=${() => setLength(length * 2)}>Show more</button>`}
    </div>
  `;
}

function Changes({ diff, shown, rows }) {
  // The list of versions has pages, and a choice survives their turning.
  const numbers = [...new Set([...rows.map((row) => row.version), diff.from, shown.version])].sort((a, b) => b - a);
  const choice = (label, name, value) => {
    const choose = (event) => setQuery({ from: diff.from, version: shown.version, [name]: event.target.value });
    return html`<label class="row">
      ${label}
      <select aria-label=${label} value=${value} onChange=${choose}>
        ${numbers.map((number) => html`<option key=${number} value=${number}>${number}</option>`)}
      </select>
    </label>`;
  };
  return html`
    <div class="bar">
      ${choice("From version", "from", diff.from)} ${choice("to version", "version", shown.version)}
      <span class="push muted">${plural(diff.added, "line")} added, ${count(diff.removed)} removed</span>
    </div>
    ${diff.cut && html`<${Notice} tone="warn">The changes are truncated. Copy the command to print all changes.<//>`}
    ${diff.other_references && html`<${Notice}>These versions refer to different schemas.<//>`}
    ${
      diff.lines.length === 0
        ? html`<${Empty} title="The schemas have identical text" />`
        : html`<div class="padded">
            <${Diff} lines=${diff.lines} />
          </div>`
    }
  `;
}

function Versions({ name, query, data: { rows, total, shown } }) {
  const opens = ({ version, deleted }) =>
    html`<a
        class="opens"
        aria-current=${String(version === shown.version)}
        href=${link(["schemas", name], { ...query, version, from: null })}
        >${version}</a
      >
      <${Deleted} deleted=${deleted} />`;
  const columns = [
    { title: "Version", cell: opens },
    { title: "Id", kind: "number", cell: (row) => row.id },
    { title: "Written", cell: (row) => dateTime(row.time) },
  ];
  return html`<${Card} title="Versions">
    <${Table} label="Versions" columns=${columns} rows=${rows} rowKey=${(row) => row.version} />
    <${Pager} total=${total} />
  <//>`;
}

/** Versions of other subjects. A reference also has the name under which the schema uses it. */
function Relatives({ title, rows, more }) {
  if (rows.length === 0) return null;
  return html`<${Card} title=${title}>
    <ul class="stack padded">
      ${rows.map(
        ({ name, subject, version }) =>
          html`<li class="row">
            <${Name} text=${subject} to=${["schemas", subject]} query=${{ version }} />
            <span class="muted">version ${version}</span>
            ${name != null && html`<span class="muted">as <${Name} text=${name} /></span>`}
          </li>`,
      )}
      ${more > 0 && html`<li class="muted">and ${count(more)} more</li>`}
    </ul>
  <//>`;
}
