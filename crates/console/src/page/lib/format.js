// Numbers, times and foreign text as people read them. The units are those of the command line: 1 kB has 1,000 bytes.

/** Stands for a figure that is unknown. */
export const NONE = "–";

const WHOLE = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const SHORT = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });

const known = (format) => (value) => (value == null ? NONE : format(value));

export const count = known((number) => WHOLE.format(number));
export const bytes = known((number) => scaled(Math.round(number), ["B", "kB", "MB", "GB", "TB", "PB", "EB"]));
export const byteRate = known((number) => `${bytes(number)}/s`);
export const percent = known((share) => `${Math.round(share * 100)}%`);

/** 1.2 M for large numbers, and all digits for small ones. */
export const rough = known((number) => (number < 100_000 ? count(number) : scaled(number, ["", "k", "M", "G", "T"])));

/** "1 record", "2 records". */
export function plural(number, noun) {
  return `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
}

function scaled(number, units) {
  let at = 0;
  for (; number >= 999.5 && at < units.length - 1; at++) number /= 1000;
  return `${SHORT.format(number)} ${units[at]}`;
}

/** Each unit of time, with its milliseconds and the number of them from which the next unit is used. */
const SPANS = [
  ["ms", 1, 999.5],
  ["s", 1000, 60],
  ["min", 60_000, 60],
  ["h", 3_600_000, 24],
  ["d", 86_400_000, 730],
  ["years", 365 * 86_400_000, Infinity],
];

export const duration = known((ms) => {
  if (ms === 0) return "0 s";
  if (ms > 0 && ms < 0.9995) return `${Math.round(ms * 1000)} µs`;
  const [unit, size] = SPANS.find(([, size, limit]) => ms / size < limit) ?? SPANS[0];
  const number = ms / size;
  return `${number < 10 ? Number(number.toFixed(1)) : count(number)} ${unit}`;
});

export const ago = known((ms) => {
  const seconds = Math.round((Date.now() - ms) / 1000);
  return seconds < 2 ? "now" : `${duration(seconds < 60 ? seconds * 1000 : Math.round(seconds / 60) * 60_000)} ago`;
});

/** Local time, as in "2026-12-24 18:00:00.000". A producer can set a timestamp that is no date: it stays a number. */
export const timestamp = known((ms) => {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  const isDate = ms >= 0 && local.getUTCFullYear() < 10_000;
  return isDate ? local.toISOString().slice(0, 23).replace("T", " ") : String(ms);
});

/** A timestamp without its date, if that is today. */
export const moment = known((ms) => timestamp(ms).replace(timestamp(Date.now()).slice(0, 11), ""));

export const dateTime = known((ms) => timestamp(ms).slice(0, 19));
export const clock = known((ms) => timestamp(ms).slice(11, 19));
export const day = known((ms) => new Date(ms).toLocaleDateString("en-GB", { dateStyle: "medium" }));

/** Control characters, and those that hide text or turn its direction. Tabs and line feeds are harmless. */
const DECEPTIVE = /[\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

/** Text from a client, with escapes for the characters that could make it look like other text. */
export const visible = known((text) =>
  text.replace(DECEPTIVE, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`),
);

/** A word that a shell reads as exactly this text. A terminal acts on control characters in a paste, even between quotes. */
export function shellWord(text) {
  if (/^[\w.,:=@/+-]+$/.test(text)) return text;
  if (visible(text) === text && !/[\t\n\\]/.test(text)) return `'${text.replaceAll("'", "'\\''")}'`;
  const byte = (code) =>
    /[\w .,:=@/+-]/.test(String.fromCharCode(code))
      ? String.fromCharCode(code)
      : `\\x${code.toString(16).padStart(2, "0")}`;
  return `$'${Array.from(new TextEncoder().encode(text), byte).join("")}'`;
}

/** Begins with a capital letter and ends with a full stop. The broker's messages have neither. */
export function sentence(text) {
  const begun = text.replace(/^[a-z](?=[a-z]* )/, (letter) => letter.toUpperCase());
  return /[.!?]$/.test(begun) ? begun : `${begun}.`;
}
