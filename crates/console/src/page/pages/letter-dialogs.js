// The dialogs that put the records of dead letters back, and that delete the letters.

import { send } from "../lib/api.js";
import { useData, useForm, useSettled } from "../lib/data.js";
import { count, plural, visible } from "../lib/format.js";
import { html, useEffect, useRef, useState } from "../lib/view.js";
import { Card, Facts, Figures } from "../parts/boxes.js";
import { Dialog, Field } from "../parts/dialog.js";
import { PlanDialog } from "../parts/plan.js";
import { Loaded, Notice } from "../parts/states.js";
import { EMPTY_COLUMNS } from "./record-dialogs.js";

export function Redrive({ selection }) {
  const [form, bind] = useForm({ to: "", rate: "" });
  const to = useSettled(form.to, 400);
  const request = { ...selection, to: to || undefined };
  const plan = usePreview(request);
  const [written, setWritten] = useState(null);
  const isOpen = useRef(true);
  useEffect(() => () => (isOpen.current = false), []);
  // The broker works for a limited time on each request, and remembers how far it has come.
  async function redrive() {
    const rate = form.rate === "" ? undefined : Number(form.rate);
    let [total, skipped] = [0, 0];
    while (isOpen.current) {
      const step = await send("letters/redrive", { ...request, rate, preview: false });
      total += step.redriven;
      skipped += step.too_often + step.gone + step.refused;
      const wrote = `Wrote ${plural(total, "record")} again${skipped > 0 ? `, and skipped ${count(skipped)}` : ""}.`;
      setWritten(step.done ? null : total);
      if (step.stuck.length > 0)
        throw new Error(`${wrote} Other dead-letter records cannot be redriven yet. ${step.stuck[0]}`);
      if (step.done) return wrote;
    }
    return `Stopped after ${plural(total, "record")}. The next redrive resumes from there.`;
  }
  const scope = [
    ["Group", visible(selection.group ?? "any")],
    ["Original topic", visible(selection.origin ?? "any")],
  ];
  return html`<${Dialog}
    title="Redrive ${selection.topic}"
    action="Redrive"
    submit=${redrive}
    isReady=${to === form.to && !!plan.data}
  >
    <p>Each record is appended to its original partition, where every group that reads the topic receives it again.</p>
    <${Facts} items=${scope} />
    <${Field} label="Write to" placeholder="Each record's original topic" ...${bind("to")} />
    <${Field}
      label="Records per second"
      type="number"
      min="1"
      max="1000000"
      placeholder="No limit"
      ...${bind("rate")}
    />
    <${Loaded} from=${plan}>${(plan) => html`<${Plan} ...${plan} />`}<//>
    ${
      written != null &&
      html`<${Notice} role="status">
        ${plural(written, "record")} written so far. Closing this dialog stops the redrive.
      <//>`
    }
  <//>`;
}

/** Like `useData`, for the preview of a redrive. */
function usePreview(request) {
  const wanted = JSON.stringify(request);
  const [last, setLast] = useState({});
  useEffect(() => {
    let isWanted = true;
    const keep = (result) => isWanted && setLast({ ...result, wanted });
    send("letters/redrive", { ...request, preview: true }).then(
      (data) => keep({ data }),
      (error) => keep({ error }),
    );
    return () => (isWanted = false);
  }, [wanted]);
  return last.wanted === wanted ? last : {};
}

function Plan({ redriven, too_often, gone, left, stuck }) {
  const figures = [
    ["To be written", `${count(redriven)}${left > 0 && stuck.length === 0 ? " or more" : ""}`, "not redriven before"],
    ["Skipped", count(too_often), "redriven too many times"],
    ["Gone", count(gone), "deleted, and not copied"],
  ];
  return html`<${Card}><${Figures} items=${figures} /><//>
    ${stuck.length > 0 && html`<${Notice} tone="warn">Some records cannot be redriven yet. ${visible(stuck[0])}<//>`}`;
}

/** Empties the topic as planned, so that records which arrive while the dialog is open are kept. */
export function Purge({ topic }) {
  const answer = useData("letters");
  // Anyone can write an address that names another topic. The list also has ordinary topics that a group has
  // configured as its dead-letter topic, but without a count.
  const row = answer.data?.topics.find(({ name }) => name === topic);
  const isDeadLetterTopic = (row?.letters ?? row?.letters_at_least) != null;
  const confirmation = html`<${Loaded} from=${answer}>
    ${() =>
      isDeadLetterTopic
        ? html`<p>This includes all groups and original topics, and records that were never redriven.</p>`
        : html`<p>This is not a dead-letter topic, or you are not authorized to read its settings.</p>`}
  <//>`;
  return html`<${PlanDialog}
    title="Purge ${topic}"
    action="Delete all records"
    path="topic/empty"
    change=${{ name: topic }}
    columns=${EMPTY_COLUMNS}
    done=${() => `Purged ${topic}.`}
    confirmation=${confirmation}
    isConfirmed=${isDeadLetterTopic}
    isFixed
    isDestructive
  />`;
}
