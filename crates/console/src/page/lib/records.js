// Reads a page of records, and follows the end of a topic.

import { get } from "./api.js";
import { poll, RETRY_MS } from "./data.js";
import { shellWord } from "./format.js";
import { queryText } from "./route.js";
import { useEffect, useRef, useState } from "./view.js";

const TAIL_MS = 1000;
const PAGE_RECORDS = 50;

/** Like `useData` for /api/records. While `isLive`, new records are added, and the oldest ones leave. */
export function useRecords(query, isLive) {
  const url = `records${queryText({ ...query, limit: PAGE_RECORDS })}`;
  const held = useRef();
  const [result, setResult] = useState({});
  useEffect(() => {
    if (held.current?.url !== url) held.current = { url, answers: [] };
    const view = held.current;
    return poll(isLive ? TAIL_MS : 0, async (signal) => {
      if (view.newer != null && !isLive) return;
      try {
        const answer = await get(view.newer == null ? url : `${url}&tail=${encodeURIComponent(view.newer)}`, signal);
        view.answers = withAnswer(view.answers, answer);
        view.newer = answer.newer;
        view.data = joined(view.answers, answer);
        setResult({ url, data: view.data });
      } catch (error) {
        if (signal.aborted) return;
        // The position may be the cause, as in a topic that was deleted and created again.
        if (!error.isPassing) Object.assign(view, { answers: [], newer: null, data: null });
        setResult({ url, data: view.data, error });
        if (error.isPassing) return RETRY_MS;
      }
    });
  }, [url, isLive]);
  return { ...result, isStale: result.url !== url };
}

/** Drops whole answers only, so that the first one still knows where the page before it ends. */
function withAnswer(answers, answer) {
  if (answers.length > 0 && answer.records.length === 0) return answers;
  const kept = [...answers, answer];
  while (kept.slice(1).flatMap(({ records }) => records).length >= PAGE_RECORDS) kept.shift();
  return kept;
}

function joined(answers, latest) {
  const { older, stopped, scanned, undecoded } = answers[0];
  return {
    ...latest,
    older,
    stopped,
    scanned,
    undecoded: Math.max(undecoded, latest.undecoded),
    records: answers.flatMap(({ records }) => records),
  };
}

/** The command that reads these records in a terminal. It takes one filter, and does not search headers. */
export function consumeCommand(server, { topic, partition, from, time, key, text, count }) {
  const start = time ? new Date(Number(time)).toJSON()?.slice(0, 19) : from;
  const options = [
    ["--server", server],
    ["--partition", partition],
    ["--from", start ?? "latest"],
    ["--count", count],
    ["--where", key ? `key=${key}` : text && `value=${text}`],
  ];
  const words = options.filter(([, value]) => value != null).flatMap(([name, value]) => [name, String(value)]);
  if (start == null) words.push("--follow");
  const all = topic.startsWith("-") ? [...words, "--", topic] : [topic, ...words];
  return `ringlog consume ${all.map(shellWord).join(" ")}`;
}
