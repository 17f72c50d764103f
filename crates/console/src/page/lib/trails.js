// The figures that this tab has seen. They fill a chart where the broker has no history, and outlive a change of the page.

const HOUR_MS = 3_600_000;
const STEP_MS = 2500;
const TRAILS_MAX = 500;

/** Nobody has looked in a longer pause, so the line must not bridge it. */
const GAP_MS = 90_000;

/** The one that was used last is the last. */
const trails = new Map();

/** Notes a figure, and returns all `[time, value]` of the last hour with this name. */
export function extendTrail(name, time, value) {
  const points = (trails.get(name) ?? []).filter(([then]) => then > time - HOUR_MS && then <= time);
  const last = points.at(-1)?.[0] ?? -Infinity;
  if (points.length > 0 && time - last > GAP_MS) points.push([last + 1, null]);
  if (time - last >= STEP_MS) points.push([time, value]);
  trails.delete(name);
  trails.set(name, points);
  if (trails.size > TRAILS_MAX) trails.delete(trails.keys().next().value);
  return points;
}
