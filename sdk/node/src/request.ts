import { BadRequest } from "./errors.js";
import { sha256 } from "./sha256.js";
import type { Json } from "./verdict.js";

const MAX_VALUE = 2048; // bytes of an attribute or a key
const MAX_ATTRIBUTES = 32;
const MAX_RATES = 256; // whose JSON is kept
const DIGEST_SIZE = 71;
export const MAX_HITS = 2 ** 32 - 1;
export const COST = /^(\d{1,40}(\.\d{0,40})?|\.\d{1,40})(e[-+]?\d{1,3})?$/i;

/** Returns about 100 random bits. An id need not be secret, and one from randomUUID keeps over 3 times the heap. */
export const newId = (): string => Math.random().toString(36).slice(2) + Math.random().toString(36).slice(2);

/** An empty value is left out. A list of several values, as of a repeated parameter, is a BadRequest. */
export type Value = string | readonly string[] | number | bigint | boolean | null | undefined;
export type Attributes = Readonly<Record<string, Value>>;
export type Subject = Attributes | Limit;
export type Algorithm =
  "token_bucket" | "leaky_bucket" | "fixed_window" | "sliding_window" | "sliding_log" | "concurrency";
/** The hits of a request, or a number for each cost attribute, in which "" stands for the hits. */
export type Cost = number | Readonly<Record<string, number>>;

/**
 * A limit in code, as `new Limit("ann", "10/m")`, by default a sliding window. Limits with the same name and key share
 * one count, and the default name is made of the algorithm and the rate. For concurrency, "2/m" is two permits that
 * expire after a minute. With the anchor "first_hit", a fixed_window begins with the key's first hit, and not on the
 * clock's grid.
 */
export class Limit {
  constructor(
    readonly key: Value,
    readonly rate: string,
    readonly options: { name?: string; algorithm?: Algorithm; burst?: number; anchor?: "first_hit" } = {},
  ) {}
}

const MILLISECONDS: Record<string, number> = {
  ms: 1, s: 1e3, sec: 1e3, m: 6e4, min: 6e4, h: 36e5, hr: 36e5, d: 864e5, w: 6048e5,
};
const RATE = /^(\d+(?:_\d+)*)\/(?:(second|minute|hour|day|week|sec|min|hr|[smhdw])|((?:\d+(?:ms|sec|min|hr|[smhdw]))+))$/;

/** Returns the count and the period in milliseconds. */
export function parseRate(rate: string): [number, number] {
  const [, count = "", word, duration] = RATE.exec(rate) ?? [];
  let period = word ? MILLISECONDS[word[0]] : 0;
  for (const [, number, unit] of duration?.matchAll(/(\d+)(\D+)/g) ?? []) period += Number(number) * MILLISECONDS[unit];
  if (period > 0) return [Number(count.replaceAll("_", "")), period];
  throw new BadRequest(`"${rate}" is not a rate: write 10/s, 100/15m or 1000/day, and use a policy for months`);
}

export function toText(name: string, value: Value): string {
  if (Array.isArray(value) && value.length <= 1) value = value[0];
  if (value === null || value === undefined) return "";
  if (typeof value === "object" || typeof value === "function") {
    throw new BadRequest(`${name} is an object, a promise or a list: give one string or number`);
  }
  if (typeof value === "number" && String(value).includes("e-")) return value.toFixed(12).replace(/\.?0+$/, "");
  return String(value).toWellFormed();
}

const SLASH = 0x2f;
export const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
export const textOf = (bytes: Uint8Array): string => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
const digest = (data: string | Uint8Array) => `sha256:${sha256(typeof data === "string" ? bytesOf(data) : data)}`;
export const fits = (text: string, most = MAX_VALUE) => 3 * text.length <= most || bytesOf(text).length <= most;

/** Returns the JSON of a value. Most are strings without escapes, and the test for that is faster than JSON.stringify. */
const quoted = (value: unknown) =>
  (typeof value === "string" && /^[ !#-[\]-~]*$/.test(value) ? `"${value}"` : JSON.stringify(value) ?? "null");

/** Hashes the name and the parameters of a segment separately, so that parameters cannot hide the name from policies. */
function shortSegment(segment: string, most: number): string {
  const short = (text: string, size: number) => (fits(text, size) ? text : digest(text));
  const at = segment.indexOf(";");
  if (at < 0) return short(segment, most);
  return `${short(segment.slice(0, at), most)};${short(segment.slice(at + 1), DIGEST_SIZE)}`;
}

/** Hashes the long segments of a path, and then its middle, so that policies for its prefix still apply. */
function shortPath(path: string): string {
  for (const most of [MAX_VALUE, DIGEST_SIZE]) {
    path = path.split("/").map((segment) => shortSegment(segment, most)).join("/");
    if (fits(path)) return path;
  }
  const raw = bytesOf(path);
  const half = (MAX_VALUE - DIGEST_SIZE) >> 1;
  const [head, tail] = [raw.lastIndexOf(SLASH, half - 1) + 1, raw.indexOf(SLASH, -half)];
  return textOf(raw.subarray(0, head)) + digest(raw.subarray(head, tail)) + textOf(raw.subarray(tail));
}

/** Returns the start and the end of a hashed value, which nodes compare with globs. */
function ends(text: string): string {
  const raw = bytesOf(text);
  const half = (MAX_VALUE - 1) >> 1;
  const seam = raw.subarray(half, -half).includes(SLASH) ? "/" : "?";
  return (textOf(raw.subarray(0, half)) + seam + textOf(raw.subarray(-half))).replaceAll("\ufffd", "");
}

/** Refuses a promise, a Map and the like: they have no entries, so no policy would apply. */
export function entriesOf(attributes: Attributes): [string, string][] {
  if (Object.prototype.toString.call(attributes) !== "[object Object]") {
    throw new TypeError("weir: attributes must be a plain object; await a promise first");
  }
  const entries: [string, string][] = [];
  for (const name of Object.keys(attributes)) {
    const text = toText(name, attributes[name]);
    if (text) entries.push([name, text]);
  }
  return entries;
}

/** Returns attributes as nodes get them. It hashes the values that they would refuse, as the Go package httpattr does. */
export function sentAttributes(attributes: Attributes): Iterable<[string, string]> {
  const entries = entriesOf(attributes);
  const long = entries.filter((entry) => !fits(entry[1]));
  for (const entry of long) {
    const [name, text] = entry;
    entry[1] = name === "path" || name === "weir.raw_path" ? shortPath(text) : digest(text);
    if (entries.length < MAX_ATTRIBUTES) entries.push([`weir.ends:${name}`.slice(0, 64), ends(text)]);
  }
  return long.length > 0 ? new Map(entries) : entries; // names that were cut may be equal
}

/** Returns JSON without its braces. */
function encodeAttributes(sent: Iterable<[string, string]>): string {
  let json = "";
  for (const [name, text] of sent) json += `${json && ","}${quoted(name)}:${quoted(text)}`;
  return json;
}

/** The last limit of each rate, with its JSON. */
const limits = new Map<string, Limit["options"] & { json: string }>();

export function limitName({ rate, options: { name, algorithm = "sliding_window", anchor } }: Limit): string {
  return name === undefined ? `${anchor || algorithm}:${parseRate(rate).join(":")}ms` : name;
}

/** Returns the JSON of a limit without its key and its braces. */
function limitFields(limit: Limit): string {
  const { rate, options: { name, algorithm = "sliding_window", burst, anchor } } = limit;
  const last = limits.get(rate);
  if (last && last.name === name && last.algorithm === algorithm && last.burst === burst && last.anchor === anchor) {
    return last.json;
  }
  const [count, period] = parseRate(rate);
  const fields = { name: limitName(limit), algorithm, count, period: period / 1000, burst, anchor };
  const json = JSON.stringify(fields).slice(1, -1);
  if (limits.size === MAX_RATES) limits.clear();
  limits.set(rate, { name, algorithm, burst, anchor, json });
  return json;
}

/** sent is the result of sentAttributes for the subject, if the caller has it. */
export function encode(domain: string, subject: Subject, hits = 1, flags: Json = {}, sent?: Iterable<[string, string]>): string {
  if (!Number.isInteger(hits) || hits < 1 || hits > MAX_HITS) { // a node would read 0 as 1; the flag free means 0
    throw new BadRequest(`hits is ${hits}: give a whole number from 1 to ${MAX_HITS}`);
  }
  let start = `{"domain":${quoted(domain)}${hits > 1 ? `,"hits":${hits}` : ""}`;
  for (const name of Object.keys(flags)) if (flags[name]) start += `,"${name}":${quoted(flags[name])}`;
  if (!(subject instanceof Limit)) return `${start},"attributes":{${encodeAttributes(sent ?? sentAttributes(subject))}}}`;
  const [limit, key] = [limitFields(subject), toText("the key", subject.key)];
  return `${start},"limit":{"key":${quoted(fits(key) ? key : digest(key))},${limit}}}`;
}

/** Returns a cost by name, or throws if it has no valid number. */
export function namedCosts(cost: Cost): Record<string, number> {
  const costs = typeof cost === "number" ? { "": cost } : { ...cost };
  const numbers = Object.values(costs);
  if (numbers.length > 0 && numbers.every((n) => Number.isFinite(n) && n >= 0)) return costs;
  throw new BadRequest("give a cost as numbers that are not negative");
}
