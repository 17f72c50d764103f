import { useMemo, useRef } from "./view.js";

/**
 * Turns counters into rates. `rows` have a `name` and counters, as they were at `time`. Returns `rate(row, counter)`,
 * which is null until the second answer, and after a restart of the broker.
 */
export function useRates(time, rows) {
  const latest = useRef({ time, rows: [] });
  const earlier = useMemo(() => {
    const before = latest.current;
    latest.current = { time, rows };
    return { seconds: (time - before.time) / 1000, rows: new Map(before.rows.map((row) => [row.name, row])) };
  }, [time]);
  return (row, counter) => {
    const [from, to] = [earlier.rows.get(row.name)?.[counter], row[counter]];
    return from != null && to != null && to >= from && earlier.seconds > 0 ? (to - from) / earlier.seconds : null;
  };
}
