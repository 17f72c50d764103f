// Draws templates, and keeps the page in step with the state of its components. Pages import only this module.
//
// Each value of a template is shown by a part: a text, a list, an element or a component. A part stays, with its nodes,
// while its place gets a value of the same type and key. So focus, typed text and scroll positions survive a redraw.

import { Memory } from "./hooks.js";
import { Tag } from "./template.js";

export { useEffect, useFailure, useId, useMemo, useRef, useState } from "./hooks.js";
export { html } from "./template.js";

const SVG = "http://www.w3.org/2000/svg";

const roots = new WeakMap();

/** Components whose state has changed. */
const outdated = new Set();

/** Components whose effects wait until all nodes are in place. Inner ones come first. */
const drawn = new Set();

/** Makes `value` the content of `element`. Another call updates it. */
export function render(value, element) {
  if (!roots.has(element)) {
    element.replaceChildren();
    roots.set(element, new ElementPart(null, element));
  }
  roots.get(element).fill(value);
  startEffects();
}

/** All changes of state in one event cause one redraw, before the browser paints. */
function redrawSoon(component) {
  if (outdated.size === 0) queueMicrotask(redraw);
  outdated.add(component);
}

function redraw() {
  while (outdated.size > 0) {
    // A component is older than those inside it. It goes first, because it draws them too, or removes them.
    for (const component of [...outdated].sort((a, b) => a.serial - b.serial)) {
      if (!outdated.has(component)) continue;
      component.draw();
      component.host.arrange();
    }
    startEffects();
  }
}

function startEffects() {
  for (const component of drawn) {
    drawn.delete(component);
    component.memory.startEffects(component.fail);
  }
}

/** Returns the part that shows `value`: `old` if it fits, or else a new one. */
function show(value, old, parent) {
  const Kind = kindOf(value);
  const tag = value instanceof Tag ? value : null;
  const fits = old instanceof Kind && old.tag?.type === tag?.type && Object.is(old.tag?.key, tag?.key);
  // A component that only hands its children on has not changed them.
  if (fits && tag && tag === old.tag) return old;
  if (old && !fits) remove(old);
  const part = fits ? old : new Kind(parent);
  part.update(value);
  return part;
}

/** Any value but a tag, a text, a number or an array counts as an empty list, so `${isShown && …}` keeps its place. */
function kindOf(value) {
  if (value instanceof Tag) return typeof value.type === "function" ? ComponentPart : ElementPart;
  return (typeof value === "string" && value !== "") || typeof value === "number" ? TextPart : ListPart;
}

/** Effects stop first: a dialog can give the focus back only while it is on the page. */
function remove(part) {
  part.stop();
  for (const node of part.nodes()) node.remove();
}

/** Each kind of part has `update(value)`, `nodes()`, which are its outermost nodes in order, and `stop()`. */
class Part {
  constructor(parent) {
    this.parent = parent;
    /** The part of the element that has this one's nodes as children. */
    this.host = parent instanceof ElementPart ? parent : parent?.host;
  }
}

class TextPart extends Part {
  #node = document.createTextNode("");

  update(value) {
    // Even the same text would end a selection.
    if (this.#node.data !== String(value)) this.#node.data = value;
  }

  nodes() {
    return [this.#node];
  }

  stop() {}
}

/** An item with a key gets the part that had this key. Any other item gets the part at its position. */
class ListPart extends Part {
  #parts = [];

  update(value) {
    const items = Array.isArray(value) ? value : [];
    const unused = new Set(this.#parts);
    const keyed = new Map(this.#parts.filter(hasKey).map((part) => [part.tag.key, part]));
    const unkeyed = this.#parts.map((part) => (hasKey(part) ? null : part));
    this.#parts = items.map((item, at) => {
      const old = item instanceof Tag && item.key != null ? keyed.get(item.key) : unkeyed[at];
      return show(item, unused.delete(old) ? old : null, this);
    });
    unused.forEach(remove);
  }

  nodes() {
    return this.#parts.flatMap((part) => part.nodes());
  }

  stop() {
    for (const part of this.#parts) part.stop();
  }
}

function hasKey(part) {
  return part.tag?.key != null;
}

class ComponentPart extends Part {
  static #count = 0;

  serial = ComponentPart.#count++;
  memory = new Memory(() => this.#isStopped || redrawSoon(this));
  #content = null;
  #isStopped = false;

  update(tag) {
    this.tag = tag;
    this.draw();
  }

  draw() {
    outdated.delete(this);
    const { type, attributes, children } = this.tag;
    let value;
    try {
      value = this.memory.run(type, { ...attributes, children });
    } catch (error) {
      return this.fail(error);
    }
    this.#content = show(value, this.#content, this);
    drawn.add(this);
  }

  /** Logs the error, and hands it to the nearest component around this one that calls `useFailure`. */
  fail = (error) => {
    console.error(error);
    let part = this.parent;
    while (part && !part.memory?.catchFailure) part = part.parent;
    part?.memory.catchFailure(error);
  };

  nodes() {
    return this.#content?.nodes() ?? [];
  }

  stop() {
    this.#isStopped = true;
    outdated.delete(this);
    drawn.delete(this);
    this.memory.stopEffects(this.fail);
    this.#content?.stop();
  }
}

class ElementPart extends Part {
  #element;
  #content = null;
  #handlers = new Map();

  constructor(parent, element) {
    super(parent);
    this.#element = element;
  }

  update(tag) {
    const [before, after] = [this.tag?.attributes ?? {}, tag.attributes];
    this.tag = tag;
    this.#element ??= this.#create(tag.type);
    for (const name of Object.keys({ ...before, ...after })) {
      if (before[name] !== after[name]) this.#set(name, after[name]);
    }
    this.fill(tag.children);
    // These come last, because a choice needs its options, and a slider its range. The user changes them too, so the
    // element is asked. An equal value is not written: that would drop a number that is half typed.
    for (const name of ["value", "checked"]) {
      if (after[name] == null || !isLive(this.#element, name)) continue;
      if (String(this.#element[name]) !== String(after[name])) this.#element[name] = after[name];
    }
  }

  #create(type) {
    const isSvg = type === "svg" || this.host.#element.namespaceURI === SVG;
    return isSvg ? document.createElementNS(SVG, type) : document.createElement(type);
  }

  #set(name, value) {
    const element = this.#element;
    if (name.startsWith("on")) this.#listen(name.slice(2).toLowerCase(), value);
    else if (name === "style") setStyle(element, value || {});
    else if (name === "ref") Object.assign(value || {}, { current: element });
    // The attribute is only the text with which a field begins. It never replaces what was typed.
    else if (name === "defaultValue") setAttribute(element, "value", value);
    else if (!isLive(element, name)) setAttribute(element, name, value);
  }

  #listen(type, handler) {
    if (!this.#handlers.has(type)) this.#element.addEventListener(type, this);
    this.#handlers.set(type, handler || null);
  }

  handleEvent(event) {
    this.#handlers.get(event.type)?.(event);
  }

  fill(value) {
    this.#content = show(value, this.#content, this);
    this.arrange();
  }

  /** Inserts new nodes, and orders the others. A move would take the focus from a node, so the others go around it. */
  arrange() {
    let next = this.#element.firstChild;
    for (const node of this.#content.nodes()) {
      if (node === next || node.contains(document.activeElement)) next = node.nextSibling;
      else this.#element.insertBefore(node, next);
    }
  }

  nodes() {
    return [this.#element];
  }

  /** A field that is removed while it has the focus may report a change. That must not reach the next view. */
  stop() {
    this.#handlers.clear();
    this.#content.stop();
  }
}

/** True for the state of a field, which is a property and not an attribute. */
function isLive(element, name) {
  return (name === "value" || name === "checked") && element.matches("input, select, textarea");
}

function setAttribute(element, name, value) {
  // For these, "false" differs from a missing attribute.
  const isSpelledOut = name.startsWith("aria-") || name === "spellcheck";
  if (value == null || (value === false && !isSpelledOut)) element.removeAttribute(name);
  else element.setAttribute(name, value === true && !isSpelledOut ? "" : value);
}

/** The content security policy forbids the attribute `style`, but allows its properties. */
function setStyle({ style }, properties) {
  for (const name of [...style]) if (!Object.hasOwn(properties, name)) style.removeProperty(name);
  for (const [name, value] of Object.entries(properties)) style.setProperty(name, value);
}
