// The settings of a topic or of this broker, each with its default and its meaning.

import { send, session } from "../lib/api.js";
import { useData, useForm } from "../lib/data.js";
import { bytes, duration, NONE, visible } from "../lib/format.js";
import { html, useState } from "../lib/view.js";
import { Badge, Card, Facts, Heading } from "../parts/boxes.js";
import { Dialog, Field, Opens } from "../parts/dialog.js";
import { Empty, Loaded } from "../parts/states.js";
import { Filter, Pager, Switch, Table, useListQuery } from "../parts/table.js";

const SOURCES = { topic: "this topic", node: "this broker", cluster: "all brokers", file: "file" };

export function BrokerSettings({ query }) {
  return html`
    <${Heading}
      title="Settings"
      about="The settings of node ${session.node}. To change a setting that has no edit button, edit the configuration file and restart the node."
    />
    <${Settings} owner=${{ node: session.node }} query=${query} />
  `;
}

/** `owner` is `{ topic }` or `{ node }`. */
export function Settings({ owner, query }) {
  const answer = useData("settings", owner);
  const { offset, limit } = useListQuery(query);
  const edited = query.dialog === "edit" && answer.data?.settings.find(({ name }) => name === query.item);
  return html`
    <${Card}>
      <div class="bar">
        <${Filter} label="Filter settings" /><${Switch} label="Only settings that are set" name="set" />
      </div>
      <${Loaded} from=${answer}>
        ${({ settings }) => {
          const rows = selected(settings, query);
          if (rows.length === 0) return html`<${Empty} title="No setting matches the filter" />`;
          return html`
            <${Table}
              label="Settings"
              columns=${COLUMNS}
              rows=${rows.slice(offset, offset + limit)}
              rowKey=${(row) => row.name}
            />
            <${Pager} total=${rows.length} />
          `;
        }}
      <//>
    <//>
    ${edited && html`<${Edit} owner=${owner} setting=${edited} />`}
  `;
}

const isSet = ({ source }) => source !== "default";

/** The settings that pass the filters, with those that are set on top. */
function selected(settings, { q = "", set }) {
  const matches = ({ name, meaning }) => `${name} ${meaning ?? ""}`.toLowerCase().includes(q.toLowerCase());
  const found = settings.filter((setting) => matches(setting) && (!set || isSet(setting)));
  return found.sort((a, b) => isSet(b) - isSet(a) || a.name.localeCompare(b.name));
}

const COLUMNS = [
  {
    title: "Setting",
    kind: "prose setting",
    cell: ({ name, meaning }) =>
      html`<code>${breakable(name)}</code>
        <p class="muted minor">${meaning}</p>`,
  },
  {
    title: "Value",
    kind: "prose",
    cell: (setting) => html`
      <${Value} setting=${setting} text=${setting.value} />
      ${isSet(setting) && html`<${Badge} tone="accent">${SOURCES[setting.source]}<//>`}
    `,
  },
  {
    title: "Default",
    kind: "prose muted minor",
    cell: (setting) => isSet(setting) && html`<${Value} setting=${setting} text=${setting.default} />`,
  },
  {
    title: "Action",
    isUnseen: true,
    kind: "number",
    cell: ({ name, read_only }) =>
      !read_only &&
      html`<${Opens} dialog="edit" query=${{ item: name }} class="quiet" aria-label="Edit ${name}">Edit<//>`,
  },
];

/** A name that can wrap after each dot. */
function breakable(name) {
  return name.split(/(?<=\.)/).map((part) => html`${part}<wbr />`);
}

function Value({ setting, text }) {
  if (setting.secret) return html`<span class="muted">hidden</span>`;
  if (!text) return html`<span class="muted">${text === "" ? "empty" : NONE}</span>`;
  const words = inWords(setting.name, Number(text));
  return html`<code>${visible(text)}</code> ${words && html`<span class="muted unit">(${words})</span>`}`;
}

/** 604800000 is easier to read as "7 d". */
function inWords(name, number) {
  if (number >= 2 ** 62) return "no limit";
  if (!(number >= 1000)) return null;
  if (name.endsWith(".ms")) return duration(number);
  return name.endsWith(".bytes") ? bytes(number) : null;
}

function Edit({ owner, setting }) {
  const { name, source, choices } = setting;
  const initial = { value: setting.value ?? "", scope: source === "cluster" ? "cluster" : "node", restores: false };
  const [form, bind, set] = useForm(initial);
  const canRestore = source === (owner.topic ? "topic" : form.scope);
  const restores = canRestore && form.restores;
  const options = setting.type === "list" ? null : (choices ?? (setting.type === "boolean" ? ["true", "false"] : null));
  const target = owner.topic || form.scope === "node" ? owner : {};
  const change = { ...target, settings: { [name]: restores ? null : form.value } };
  // The change whose deletions the user has seen. Any other one is planned again.
  const [planned, setPlanned] = useState(null);
  const isPlanned = planned === JSON.stringify(change);
  async function save() {
    const { losses } = isPlanned ? { losses: [] } : await send("settings", { ...change, plan: true });
    if (losses.length > 0) {
      setPlanned(JSON.stringify(change));
      throw new Error(`${losses.join(" ")} Nothing was changed yet.`);
    }
    await send("settings", change);
    return restores ? `Restored the default of ${name}.` : `Changed ${name}.`;
  }
  const facts = [
    ["Now", html`<${Value} setting=${setting} text=${setting.value} />`],
    ["Default", html`<${Value} setting=${setting} text=${setting.default} />`],
  ];
  const action = isPlanned ? "Save and delete records" : "Save";
  return html`<${Dialog} title=${name} action=${action} isDestructive=${isPlanned} submit=${save}>
    ${setting.meaning && html`<p class="muted">${setting.meaning}</p>`}
    <${Facts} items=${facts} />
    <${Field}
      label="New value"
      class="mono"
      type=${setting.secret ? "password" : null}
      required=${setting.secret}
      disabled=${restores}
      options=${options && [...new Set([initial.value, ...options])].map((choice) => [choice, choice])}
      hint=${hintFor(setting)}
      ...${bind("value")}
    />
    ${
      !owner.topic &&
      html`<${Field}
        label="Applies to"
        options=${[
          ["node", "This broker"],
          ["cluster", "All brokers"],
        ]}
        ...${bind("scope")}
      />`
    }
    ${
      canRestore &&
      html`<label class="check">
        <input type="checkbox" checked=${restores} onChange=${(event) => set("restores", event.target.checked)} />
        Restore the default
      </label>`
    }
  <//>`;
}

function hintFor({ name, type, choices }) {
  if (name.endsWith(".ms")) return "Milliseconds, or with a unit such as 30s, 12h or 3d.";
  if (name.endsWith(".bytes")) return "Bytes, or with a unit such as 500MB or 1GiB.";
  return type === "list" ? `Separated by commas${choices ? `, from: ${choices.join(", ")}` : ""}.` : null;
}
