// Addresses, hosts and paths, written as policies see them.

import { BadRequest } from "./errors.js";
import { fits, textOf } from "./request.js";

const ORIGIN = /^https?:\/\/([\w.-]+|\[[\da-f:.]+\])(:\d+)?(?=\/|$)/i; // of a target that is a whole URL
// Routers and `new URL` disagree on a dot segment, a backslash, a "#", a bad escape, or not one slash in front.
const AMBIGUOUS_PATH = /(\/|%2f)(\.|%2e){1,2}([/;]|%2f|%3b|$)|[\\#]|%(?![\da-f]{2})|^\/\/|^(?!\/|\*$)/i;

/** Matches loopback and private addresses. */
export const PRIVATE =
  /^(127\.|10\.|192\.168\.|169\.254\.|172\.(1[6-9]|2\d|3[01])\.|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])\.|::1$|f[c-e])/;

const IPV4 = /^((25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(\.(?!$)|$)){4}$/;

/** Returns the text before the first separator, or the whole text. It is faster than split. */
function before(text: string, separator: string): string {
  const end = text.indexOf(separator);
  return end < 0 ? text : text.slice(0, end);
}

/** Returns the canonical form of an IPv6 address, or "" for another text. */
function ipv6Of(text: string): string {
  const address = before(text, "%");
  try {
    return /^[\da-f]*:[\da-f]*:[\da-f:.]*$/i.test(address) ? new URL(`http://[${address}]`).hostname.slice(1, -1) : "";
  } catch {
    return "";
  }
}

export function hostOf(text: string): string {
  const host = text.startsWith("[") ? before(text.slice(1), "]") : ipv6Of(text) ? text : before(text, ":");
  const lower = host.toLowerCase();
  return lower.endsWith(".") ? lower.slice(0, -1) : lower;
}

/** Returns "" for a text that is no address. */
export function addressOf(text: string): string {
  if (IPV4.test(text)) return text;
  const address = before(hostOf(text), "%");
  if (IPV4.test(address)) return address;
  return ipv6Of(address).replace(/^::ffff:(\w+):(\w+)$/, (_, ...halves) =>
    halves.slice(0, 2).flatMap((half) => [parseInt(half, 16) >> 8, parseInt(half, 16) & 255]).join("."));
}

/** Returns an IPv4 address, or the /64 of an IPv6 address, since one client has all of that. */
function networkOf(address: string): string {
  if (!address.includes(":")) return address;
  const [head, tail = []] = address.split("::").map((part) => part.split(":"));
  const groups = [...head, ...Array<string>(Math.max(8 - head.length - tail.length, 0)).fill(""), ...tail];
  return groups.slice(0, 4).map((group) => group.padStart(4, "0")).join(":");
}

/** Returns the key by which a limiter with a rate and a name counts an IP address, for limit and reset. */
export function addressKey(address: string): string {
  const parsed = addressOf(address);
  if (!parsed) throw new BadRequest(`${JSON.stringify(address.slice(0, 80))} is not an IP address`);
  return `\0${networkOf(parsed)}`; // no header can hold this character
}

const unescape = (raw: string) => raw.replace(/(%[\da-f]{2})+/gi, (escapes) =>
  textOf(Uint8Array.from(escapes.slice(1).split("%"), (digits) => parseInt(digits, 16))));

function asWritten(target: string): string {
  const raw = before(target, "?");
  return raw.startsWith("/") ? raw : raw.replace(ORIGIN, "") || "/";
}

/** Returns the decoded path of a request's target, or "" if it is ambiguous. */
export function pathOf(target: string): string {
  const raw = asWritten(target);
  if (AMBIGUOUS_PATH.test(raw)) return "";
  return /%|\/\//.test(raw) ? unescape(raw).replace(/\/{2,}/g, "/") : raw;
}

/**
 * Returns the path as it was written if it has "%2F", and otherwise "". Nodes then also count "a%2Fb" as one segment.
 * A hash would hide the escapes of a long path, so that is decoded first, with U+E000 for "%2F" and "%25" for "%".
 */
export function rawPathOf(target: string): string {
  if (!target.includes("%")) return "";
  const raw = asWritten(target);
  if (!/%2f/i.test(raw)) return "";
  return fits(raw) ? raw : unescape(raw.replace(/%2f/gi, "\ue000")).replace(/\/{2,}/g, "/").replaceAll("%", "%25");
}

export const withoutSlash = (path: string): string => (path.length > 1 && path.endsWith("/") ? path.slice(0, -1) : path);

/** Returns a path in lower case and without a final slash. */
export const folded = (path: string): string =>
  withoutSlash(/[A-Z]/.test(path) ? path.replace(/[A-Z]+/g, (capitals) => capitals.toLowerCase()) : path);
