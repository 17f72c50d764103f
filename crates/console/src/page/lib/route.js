// The state of the page is its address, as in #/topics/orders?tab=settings. Every view can be shared and reloaded.

import { useEffect, useState } from "./view.js";

/** The parts of the path, and the query as an object. */
export function route() {
  const [, path, query] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/s);
  return { path: path.split("/").map(decode), query: Object.fromEntries(new URLSearchParams(query)) };
}

/** Renders the component again whenever the address changes. */
export function useRoute() {
  const [, setHash] = useState(location.hash);
  useEffect(() => {
    const follow = () => setHash(location.hash);
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  return route();
}

/** The address of a view. */
export function link(path, query = {}) {
  return `#/${path.map(encodeURIComponent).join("/")}${queryText(query)}`;
}

/** Opens another view. The Back button returns to this one, without its dialog. */
export function go(path, query) {
  setQuery({ dialog: null });
  location.hash = link(path, query);
}

/** Changes parameters of this view, without an entry in the history. An empty value removes its parameter. */
export function setQuery(changes) {
  const { path, query } = route();
  history.replaceState(null, "", link(path, { ...query, ...changes }));
  dispatchEvent(new HashChangeEvent("hashchange"));
}

/** "?a=1&b=2", without the parameters that have no value. */
export function queryText(query) {
  const given = Object.entries(query).filter(([, value]) => (value ?? "") !== "");
  return given.length > 0 ? `?${new URLSearchParams(given)}` : "";
}

function decode(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}
