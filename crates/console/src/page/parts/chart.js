// A figure over time.

import { html, useState } from "../lib/view.js";

/**
 * `points` are `[x, y]` in the order of x, and a y of null is a gap. The headline is `value`, or else the last point.
 * Under the pointer, it is the nearest point. `span` is the range of x, if that is wider than the points.
 */
export function Chart({ title, tone, points, value, format, formatX, span }) {
  const [pointed, setPointed] = useState(null);
  const [from, to] = span ?? [points[0]?.[0] ?? 0, points.at(-1)?.[0] ?? 0];
  const peak = Math.max(0, ...points.map(([, y]) => y ?? 0));
  const top = roundUp(peak || 1);
  const left = (x) => ((x - from) / (to - from || 1)) * 100;
  const lines = stretches(points).map((stretch) => stretch.map(([x, y]) => [left(x), 100 - (y / top) * 100]));

  const distance = ([x]) => Math.abs(left(x) - pointed);
  const nearest = pointed !== null && points.length > 0 && points.reduce((a, b) => (distance(b) < distance(a) ? b : a));
  const point = (event) => {
    const box = event.currentTarget.getBoundingClientRect();
    setPointed(((event.clientX - box.left) / box.width) * 100);
  };

  return html`<figure class="card chart">
    <figcaption>
      ${title}${nearest && ` at ${formatX(nearest[0])}`}
      <strong>${format(nearest ? nearest[1] : (value ?? points.at(-1)?.[1]))}</strong>
    </figcaption>
    <div
      class="plot ${tone}"
      role="img"
      aria-label="At most ${format(peak)}"
      onPointerMove=${point}
      onPointerLeave=${() => setPointed(null)}
    >
      ${peak > 0 && html`<span>${format(top)}</span>`}
      <svg viewBox="0 0 100 100" preserveAspectRatio="none">
        <path class="grid" d="M0 0H100M0 50H100M0 100H100" />
        <path class="area" d=${lines.map((line) => `M${line[0][0]},100L${line.join("L")}V100Z`).join("")} />
        <path d=${lines.map((line) => `M${line.join("L")}h0`).join("")} />
        ${nearest && html`<path class="cursor" d="M${left(nearest[0])} 0V100" />`}
      </svg>
    </div>
    <div class="axis">
      ${to > from ? html`<span>${formatX(from)}</span><span>${formatX(to)}</span>` : "Collecting data"}
    </div>
  </figure>`;
}

/** The runs of points between the gaps. */
function stretches(points) {
  const all = [[]];
  for (const point of points) {
    if (point[1] == null) all.push([]);
    else all.at(-1).push(point);
  }
  return all.filter((stretch) => stretch.length > 0);
}

/** The next round number, for the top of an axis. */
function roundUp(number) {
  const power = 10 ** Math.floor(Math.log10(number));
  return power * ([1, 1.5, 2, 3, 4, 6, 8].find((step) => step * power >= number) ?? 10);
}
