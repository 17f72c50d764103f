// Templates: html`<a href=${address}>${text}</a>` describes a piece of the page, and view.js draws it.
//
// Only the literal text of a template is parsed, once. Values are put into the result, so none can become markup.
//
//   <p class="a ${b}" id=${c} hidden>   an attribute is text with values in it, a value, or true
//   <p ...${attributes}>                the properties of an object as attributes
//   <${Card} title="x">…<//>            a component, which gets the attributes and `children`
//   <wbr />                             every tag must be closed
//
// A line break is a space, as in HTML, but is dropped after an opening tag and before a closing one. Prettier relies
// on that when it formats templates. Entities and comments do not exist.

/** An element, if `type` is its name, or else a component. No JSON can pass for an instance of this class. */
export class Tag {
  constructor(type, key, attributes, children) {
    if (typeof type !== "function") checkElement(type, attributes);
    this.type = type;
    this.key = key;
    this.attributes = attributes;
    this.children = children;
  }
}

const compiled = new WeakMap();

export function html(literals, ...values) {
  if (!compiled.has(literals)) compiled.set(literals, compile(literals));
  return compiled.get(literals)(values);
}

/** Elements whose text or attributes the browser would run, or load as a document. */
const ACTIVE_ELEMENT = /^(script|style|link|base|meta|iframe|frame|object|embed|animate|set)$/i;
const ADDRESS_ATTRIBUTE = /^(href|src|srcset|action|formaction|ping|poster)$/i;

/** A view of the console, or one of its files. It has neither a scheme nor a host. */
const OWN_ADDRESS = /^(#|\w[\w./-]*$)/;
const NAME = /^[a-z][a-z\d-]*$/i;

/** Throws while the component runs, before anything is drawn. */
function checkElement(type, attributes) {
  if (typeof type !== "string" || !NAME.test(type) || ACTIVE_ELEMENT.test(type))
    throw new TypeError(`a template may not have the element <${type}>`);
  for (const [name, value] of Object.entries(attributes)) {
    if (!NAME.test(name) || !isAllowed(name, value))
      throw new TypeError(`the attribute ${name} of <${type}> may not have this value`);
  }
}

function isAllowed(name, value) {
  if (value == null || value === false) return true;
  if (/^on/i.test(name)) return name.startsWith("on") && typeof value === "function";
  if (name === "style" || name === "ref") return typeof value === "object";
  if (ADDRESS_ATTRIBUTE.test(name)) return typeof value === "string" && OWN_ADDRESS.test(value);
  return typeof value !== "object" && typeof value !== "function";
}

/** Like each `read` function below, it returns a function from the template's values to that piece of the result. */
function compile(literals) {
  if (!literals.raw) throw new TypeError("html takes a template literal, not strings");
  const source = new Source(literals);
  const content = readContent(source);
  source.expect(/$/y, "the end");
  return content;
}

/** The text of a template, with \0 in the place of each value, and a position in it. */
class Source {
  #position = 0;
  #values = 0;

  constructor(literals) {
    const text = literals.join("\0").trim();
    this.text = text.replace(/\s*\n\s*/g, "\n");
  }

  /** Moves past the sticky `pattern` if it comes next, and returns its match. */
  take(pattern) {
    pattern.lastIndex = this.#position;
    const match = pattern.exec(this.text);
    if (match) this.#position = pattern.lastIndex;
    return match;
  }

  expect(pattern, what) {
    const match = this.take(pattern);
    if (match) return match;
    const rest = this.text.slice(this.#position, this.#position + 40).replaceAll("\0", "${…}");
    throw new SyntaxError(`a template lacks ${what} before "${rest}"`);
  }

  /** Call it once for each \0 that was taken. */
  nextValue() {
    const index = this.#values++;
    return (values) => values[index];
  }
}

/** Reads up to a closing tag. A single piece stays as it is, so that a component can take a function as `children`. */
function readContent(source) {
  const pieces = [];
  source.take(/\n/y);
  while (!source.take(/\n?(?=<\/|$)/y)) {
    if (source.take(/</y)) pieces.push(readTag(source));
    else if (source.take(/\0/y)) pieces.push(source.nextValue());
    else pieces.push(constant(source.take(/(?:(?!\n<\/)[^<\0])+/y)[0].replaceAll("\n", " ")));
  }
  if (pieces.length <= 1) return pieces[0] ?? constant(undefined);
  return (values) => pieces.map((piece) => piece(values));
}

function readTag(source) {
  const [name] = source.expect(/\0|[\w-]+/y, "the name of a tag");
  const type = name === "\0" ? source.nextValue() : constant(name);
  const { key, attributes } = readAttributes(source);
  let children = constant(undefined);
  if (!source.take(/\s*\/>/y)) {
    source.expect(/\s*>/y, "the end of a tag");
    children = readContent(source);
    const closing = name === "\0" ? "/" : name;
    source.expect(new RegExp(`</${closing}\\s*>`, "y"), `</${closing}>`);
  }
  return (values) => new Tag(type(values), key(values), attributes(values), children(values));
}

/** Only a `key` that the template spells out is one. Data that is spread over a component may have that name, too. */
function readAttributes(source) {
  const groups = [];
  let key = constant(undefined);
  for (let match; (match = source.take(/\s+(?:\.\.\.\0|([\w-]+))/y));) {
    const name = match[1];
    const value = name ? readAttributeValue(source) : source.nextValue();
    if (name === "key") key = value;
    else groups.push(name ? (values) => ({ [name]: value(values) }) : value);
  }
  return { key, attributes: (values) => groups.reduce((all, group) => ({ ...all, ...group(values) }), {}) };
}

function readAttributeValue(source) {
  if (!source.take(/=/y)) return constant(true);
  if (source.take(/\0/y)) return source.nextValue();
  const [, quoted] = source.expect(/"([^"]*)"/y, "a value in double quotes");
  const [first, ...others] = quoted.replaceAll("\n", " ").split("\0");
  const rest = others.map((text) => [source.nextValue(), text]);
  return (values) => rest.reduce((joined, [value, text]) => `${joined}${value(values)}${text}`, first);
}

function constant(value) {
  return () => value;
}
