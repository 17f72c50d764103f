// Hooks that keep a component's data fresh.

import { get, writes } from "./api.js";
import { queryText } from "./route.js";
import { useEffect, useState } from "./view.js";

export const RETRY_MS = 3000;

/** After a slow answer, the pause is at least this many times as long, up to a limit. An open tab must not keep brokers busy. */
const REST_FACTOR = 4;
const REST_MS_MAX = 20_000;

/**
 * Reads `path`, and again `everyMs` after each answer, and after each write. A path of null reads nothing.
 * Returns `{ data, error, isStale }`. Until a new query is answered, the previous answer stays, marked as stale.
 */
export function useData(path, query = {}, everyMs = 0) {
  const url = path && path + queryText(query);
  const [last, setLast] = useState({});
  useEffect(() => {
    if (!url) return;
    return poll(everyMs, async (signal) => {
      try {
        const began = performance.now();
        setLast({ path, url, data: await get(url, signal) });
        return everyMs && Math.max(everyMs, Math.min((performance.now() - began) * REST_FACTOR, REST_MS_MAX));
      } catch (error) {
        if (signal.aborted) return;
        // The last figures are worth more than an empty page while the broker restarts.
        setLast((old) => ({ path, url, error, data: error.isPassing && old.url === url ? old.data : undefined }));
        if (error.isPassing) return RETRY_MS;
      }
    });
  }, [url, everyMs]);
  return last.path === path ? { ...last, isStale: last.url !== url } : {};
}

/**
 * Calls `step` now, after each write, and `everyMs` after it has ended, unless that is 0. A step may return another
 * pause. Steps never overlap, and none begins while the tab is hidden. Returns a function that ends the polling.
 */
export function poll(everyMs, step) {
  const ended = new AbortController();
  const { signal } = ended;
  let timer;
  let isDue = true;
  let isRunning = false;

  async function runIfDue() {
    if (!isDue || isRunning || document.hidden || signal.aborted) return;
    clearTimeout(timer);
    [isDue, isRunning] = [false, true];
    const pauseMs = (await step(signal)) ?? everyMs;
    isRunning = false;
    if (pauseMs > 0) timer = setTimeout(wake, pauseMs);
    runIfDue();
  }
  function wake() {
    isDue = true;
    runIfDue();
  }

  document.addEventListener("visibilitychange", runIfDue, { signal });
  writes.addEventListener("done", wake, { signal });
  runIfDue();
  return () => ended.abort();
}

/** Follows `value` once it has been the same for a moment, so that typing sends one request and not ten. */
export function useSettled(value, ms = 200) {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), ms);
    return () => clearTimeout(timer);
  }, [value]);
  return settled;
}

/** The values of a form, and `bind(name)`, which returns the properties of the input for one of them. */
export function useForm(initial) {
  const [values, setValues] = useState(initial);
  const set = (name, value) => setValues((old) => ({ ...old, [name]: value }));
  const bind = (name) => ({ name, value: values[name], onInput: (event) => set(name, event.target.value) });
  return [values, bind, set];
}
