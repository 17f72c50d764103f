// JSON as it was written. JSON.parse rounds 64-bit numbers, sorts numeric keys and drops repeated ones.

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|[^\s,:{}[\]"]+/g;
const CLOSING = { "{": "}", "[": "]" };

/** Deeper documents are shown as text, so that no record can overflow the stack. */
const DEPTH_MAX = 64;

/**
 * Returns the tree of an object or an array, or null for any other text. A leaf is its source text. Other nodes are
 * `{ open, close, children }`, and each child is `{ key, node }`. Children of arrays have no key.
 */
export function parseTree(text) {
  if (!/^\s*[{[]/.test(text)) return null;
  try {
    JSON.parse(text);
    const tokens = text.match(TOKEN).values();
    const next = () => tokens.next().value;
    return readNode(next(), next, 0);
  } catch {
    return null;
  }
}

function readNode(open, next, depth) {
  if (open !== "{" && open !== "[") return open;
  if (depth > DEPTH_MAX) throw new RangeError("the document is too deep");
  const close = CLOSING[open];
  const children = [];
  for (let token = next(); token !== close; token = next()) {
    const key = open === "{" ? token : undefined;
    children.push({ key, node: readNode(key ? next() : token, next, depth + 1) });
  }
  return { open, close, children };
}
