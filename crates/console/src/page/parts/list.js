// A list that the broker filters and cuts into pages, for the answers that have `rows`, `total` and `gaps`.

import { session } from "../lib/api.js";
import { useData } from "../lib/data.js";
import { shellWord, visible } from "../lib/format.js";
import { html } from "../lib/view.js";
import { Card } from "./boxes.js";
import { Copy } from "./copy.js";
import { Empty, Loaded, Notice } from "./states.js";
import { Filter, Pager, Table, useListQuery } from "./table.js";

/** `none(data)` is shown for an empty list. `noun` names the rows, as in "users". */
export function List({ path, query, noun, columns, rowKey, none, everyMs = 5000 }) {
  const list = useData(path, useListQuery(query), everyMs);
  const empty = (data) => (query.q ? html`<${Empty} title="Nothing matches the filter" />` : none(data));
  return html`<${Card}>
    <div class="bar"><${Filter} label="Filter ${noun}" /></div>
    <${Loaded} from=${list}>
      ${(data) => html`
        <${Gaps} gaps=${data.gaps} />
        ${
          data.total === 0
            ? empty(data)
            : html`<${Table} label="List of ${noun}" columns=${columns} rows=${data.rows} rowKey=${rowKey} />
                <${Pager} total=${data.total} />`
        }
      `}
    <//>
  <//>`;
}

/** The sentences that say what an answer lacks. */
export function Gaps({ gaps }) {
  return gaps?.length > 0 && html`<${Notice} tone="warn">${visible(gaps.join(" "))}<//>`;
}

/** A column with a button that copies a command for this cluster. `words(row)` are its arguments, or null for no button. */
export function commandColumn(label, words) {
  const cell = (row) => {
    const given = words(row);
    // No shell can pass a NUL on: the command would be for another name.
    if (!given || given.join().includes("\0")) return null;
    const server = session.kafka ? ["--server", session.kafka] : [];
    const [command, ...rest] = given;
    const text = ["ringlog", command, ...server, ...rest].map((word) => shellWord(String(word))).join(" ");
    return html`<${Copy} text=${text} what="the command, which first shows its plan">${label}<//>`;
  };
  return { title: "Command", kind: "minor", cell };
}
