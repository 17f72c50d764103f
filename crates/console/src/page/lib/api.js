// Requests to the broker that has served this page. docs/reference/console.md describes them.

const READ_MS_MAX = 60_000;
const KEY_MS_MAX = 10_000;

/** The answer of /api/session. `readOnly` is the reason why nothing may be changed, or null. */
export const session = {};

/** Announces "done" after each write, so that all views read their data again. */
export const writes = new EventTarget();

/** The proof that this browser is on the broker's host. It is valid until the broker restarts. */
let key = null;

/** Reads who the user is. A token is kept until the tab closes. The browser itself asks for passwords. */
export async function openSession(token) {
  if (token) sessionStorage.setItem("token", token);
  try {
    let answer = await get("session");
    if (await fetchKey(answer.key_url)) answer = await get("session");
    Object.assign(session, answer, { readOnly: answer.may_write ? null : answer.why_not_write });
  } catch (error) {
    if (error.status === 401) sessionStorage.removeItem("token");
    throw error;
  }
}

/** True if there is a new key. Behind a reverse proxy, its port is out of reach. */
async function fetchKey(url) {
  if (!url || !/^(localhost|127\.[\d.]+|\[::1\])$/.test(location.hostname)) return false;
  const response = await fetch(url, { signal: AbortSignal.timeout(KEY_MS_MAX) }).catch(() => null);
  if (!response?.ok) return false;
  key = await response.text();
  return true;
}

export function get(path, signal) {
  const signals = [signal, AbortSignal.timeout(READ_MS_MAX)].filter(Boolean);
  return request(path, { signal: AbortSignal.any(signals) }, "The broker is not responding.");
}

/** Makes a change. It is never retried, because a write without an answer may have happened. */
export async function send(path, body) {
  const ifLost = "The broker did not respond. Check whether the change was applied before you try again.";
  const answer = await post(path, body, ifLost);
  writes.dispatchEvent(new Event("done"));
  return answer;
}

/** Asks for the plan of a change. It changes nothing, so no view has to read its data again. */
export function preview(path, body) {
  return post(path, body, "The broker is not responding.");
}

function post(path, body, ifLost) {
  const headers = { "Content-Type": "application/json", "X-Ringlog-Console": "1" };
  return request(path, { method: "POST", headers, body: JSON.stringify(body) }, ifLost);
}

async function request(path, options, ifLost) {
  const shown = key;
  try {
    return await exchange(path, options, ifLost);
  } catch (error) {
    if (error.status !== 403 || !shown || path === "session") throw error;
    // After a restart, the broker rejects the old key before it does anything.
    await openSession();
    if (key === shown) throw error;
    return exchange(path, options, ifLost);
  }
}

async function exchange(path, options, ifLost) {
  const token = sessionStorage.getItem("token");
  const headers = {
    ...options.headers,
    ...(key && { "X-Ringlog-Console": key }),
    ...(token && { Authorization: `Bearer ${token}` }),
  };
  // Without the name and password that the page's address may have: fetch refuses those.
  const url = new URL(`api/${path}`, location.origin + location.pathname);
  const response = await fetch(url, { ...options, headers }).catch(() => null);
  const body = await response?.json().catch(() => null);
  if (response?.ok && body) return body;
  if (!response || response.ok) throw new Refusal(0, { error: ifLost });
  throw new Refusal(response.status, body ?? { error: `The broker responded with HTTP status ${response.status}.` });
}

/** An answer with an error, or with the status 0 no answer at all. */
class Refusal extends Error {
  constructor(status, body) {
    super(body.error);
    this.status = status;
    this.body = body;
    this.isPassing = status === 0 || status >= 500;
  }
}
