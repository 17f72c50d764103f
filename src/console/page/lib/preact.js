// The libraries in vendor/ are classic scripts. This module is the only one that knows their global names.

const { htm, preact, preactHooks } = globalThis;

export const { render } = preact;
export const { useEffect, useErrorBoundary, useId, useLayoutEffect, useMemo, useRef, useState } = preactHooks;

const build = htm.bind(preact.h);
const templates = new WeakMap();

/** Templates. A value in one becomes text or a property and is never parsed as HTML, so hostile text is safe. */
export function html(strings, ...values) {
  if (!templates.has(strings)) templates.set(strings, withSpaces(strings));
  return build(templates.get(strings), ...values);
}

/** A line break between two siblings becomes a space, as in HTML. Prettier relies on that, and htm would drop it. */
function withSpaces(strings) {
  const text = strings.join("\0").trim();
  const trimmed = text.replace(/(<(?!\/)[^<>]*(?<!\/)>)\s*\n\s*/g, "$1").replace(/\s*\n\s*(?=<\/)/g, "");
  return trimmed.replace(/\s*\n\s*/g, " ").split("\0");
}
