// The dialogs that reset the offsets of a group, and that delete it.

import { send, writes } from "../lib/api.js";
import { useData, useForm, useSettled } from "../lib/data.js";
import { count, dateTime, duration, plural, sentence, visible } from "../lib/format.js";
import { go } from "../lib/route.js";
import { html, useState } from "../lib/view.js";
import { Card, Figures, Name } from "../parts/boxes.js";
import { Dialog, Field } from "../parts/dialog.js";
import { Loaded, Notice } from "../parts/states.js";
import { Table } from "../parts/table.js";

const TARGETS = [
  ["time", "A time"],
  ["earliest", "The oldest record"],
  ["latest", "The end of the partition"],
  ["offset", "An offset"],
];

/** The ages on the slider, from 30 days to now. */
const STOPS_MS = [43200, 20160, 10080, 4320, 2880, 1440, 720, 360, 240, 120, 60, 45, 30, 20, 15, 10, 5, 2, 1, 0].map(
  (minutes) => minutes * 60_000,
);

const PLAN_COLUMNS = [
  { title: "Partition", cell: (row) => html`<${Name} text=${row.topic} />/${row.partition}` },
  { title: "Offset", kind: "number muted", cell: (row) => count(row.offset) },
  { title: "New offset", kind: "number", cell: (row) => count(row.new_offset) },
];

const inputTime = (ms) => dateTime(ms).replace(" ", "T");

export function ResetGroup({ group: { name, topics } }) {
  // A fixed time and not an age, so that the reset goes to the place that the preview has shown.
  const [now] = useState(Date.now);
  const [form, bind, set] = useForm({ topic: "", target: "time", time: inputTime(now - 3_600_000), offset: "0" });
  const time = Date.parse(form.time);
  const position = form.target === "time" ? { time } : { to: form.target === "offset" ? form.offset : form.target };
  const request = { name, topic: form.topic || undefined, ...position };
  const isComplete = form.target === "time" ? time >= 0 : position.to !== "";
  const settled = useSettled(JSON.stringify(request));
  const plan = useData(isComplete ? "group/reset" : null, JSON.parse(settled));
  const isCurrent = settled === JSON.stringify(request) && !plan.isStale;
  async function reset() {
    const done = await send("group/reset", { ...request, confirm: plan.data.confirm }).catch((error) => {
      // The preview is out of date, so read it again.
      if (error.status === 409) writes.dispatchEvent(new Event("done"));
      throw error;
    });
    if (done.is_partial) return `Reset ${name}.`;
    return `Reset ${name}: it reads ${plural(done.read_again, "record")} again, and skips ${count(done.skipped)}.`;
  }
  return html`<${Dialog}
    title="Reset the offsets of ${visible(name)}"
    action="Reset"
    submit=${reset}
    isReady=${isCurrent && !!plan.data && !plan.data.why_not}
  >
    <div class="fields">
      <${Field}
        label="Topic"
        options=${[["", "All topics of the group"], ...topics.map((topic) => [topic, topic])]}
        ...${bind("topic")}
      />
      <${Field} label="Move to" options=${TARGETS} ...${bind("target")} />
    </div>
    ${form.target === "offset" && html`<${Field} label="Offset" type="number" min="0" required ...${bind("offset")} />`}
    ${
      form.target === "time" &&
      html`<div class="fields">
        <${AgeSlider} ageMs=${Math.max(now - time, 0)} onSlide=${(ageMs) => set("time", inputTime(now - ageMs))} />
        <${Field} label="Local time" type="datetime-local" step="1" required ...${bind("time")} />
      </div>`
    }
    ${
      isComplete &&
      html`<div class="stack plan" aria-busy=${!isCurrent}>
        <${Loaded} from=${plan}>${(plan) => html`<${Plan} ...${plan} />`}<//>
      </div>`
    }
  <//>`;
}

function AgeSlider({ ageMs, onSlide }) {
  const at = Math.max(
    STOPS_MS.findIndex((stop) => stop <= ageMs),
    0,
  );
  const age = ageMs >= 1000 ? `${duration(ageMs)} ago` : "now";
  return html`<${Field}
    label="Time: ${age}"
    type="range"
    min="0"
    max=${STOPS_MS.length - 1}
    value=${at}
    aria-valuetext=${age}
    onInput=${(event) => onSlide(STOPS_MS[event.target.value])}
  />`;
}

function Plan({ read_again, skipped, is_partial, why_not, total, rows }) {
  const records = (number) =>
    is_partial && number === 0 ? ["unknown"] : [`${is_partial ? "at least " : ""}${count(number)}`, "records"];
  const figures = [
    ["Read again", ...records(read_again)],
    ["Skipped", ...records(skipped)],
    ["Partitions", count(total)],
  ];
  return html`
    <${Card}>
      <div role="status"><${Figures} items=${figures} /></div>
      <${Table} label="New offsets" columns=${PLAN_COLUMNS} rows=${rows} />
    <//>
    ${why_not && html`<${Notice} tone="warn">${sentence(visible(why_not))}<//>`}
  `;
}

export function DeleteGroup({ group: { name, members, committed } }) {
  async function remove() {
    await send("group/delete", { name });
    go(["groups"]);
    return `Deleted the group ${name}.`;
  }
  return html`<${Dialog}
    title="Delete ${visible(name)}"
    action="Delete the group"
    submit=${remove}
    isReady=${members.length === 0}
    isDestructive
  >
    <p>
      This deletes the group's offsets for ${plural(committed, "partition")}. If its consumers start again, their
      auto.offset.reset setting determines where they begin. No records are deleted.
    </p>
    ${
      members.length > 0 &&
      html`<${Notice} tone="warn">The group has ${plural(members.length, "member")}. Stop all members first.<//>`
    }
  <//>`;
}
