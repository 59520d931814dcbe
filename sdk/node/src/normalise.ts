// Addresses, hosts and paths, written as policies see them.

import { isIP, isIPv6, SocketAddress } from "node:net";
import { unescape } from "node:querystring";

const ORIGIN = /^https?:\/\/([\w.-]+|\[[\da-f:.]+\])(:\d+)?(?=\/|$)/i; // of a target that is a whole URL
// Routers and `new URL` disagree on a dot segment, a backslash, a "#", a bad escape, or not one slash in front.
const AMBIGUOUS_PATH = /(\/|%2f)(\.|%2e){1,2}(\/|%2f|$)|[\\#]|%(?![\da-f]{2})|^\/\/|^(?!\/|\*$)/i;

/** Matches loopback and private addresses. */
export const PRIVATE =
  /^(127\.|10\.|192\.168\.|169\.254\.|172\.(1[6-9]|2\d|3[01])\.|100\.(6[4-9]|[7-9]\d|1[01]\d|12[0-7])\.|::1$|f[c-e])/;

export function hostOf(text: string): string {
  const host = text.startsWith("[") ? text.slice(1).split("]")[0] : isIPv6(text) ? text : text.split(":")[0];
  return host.toLowerCase().replace(/\.$/, "");
}

/** Returns "" for a text that is no address. */
export function addressOf(text: string): string {
  const address = hostOf(text).split("%")[0];
  const version = isIP(address);
  if (version !== 6) return version ? address : "";
  return new SocketAddress({ address, family: "ipv6" }).address.replace(/^::ffff:(?=\d+\.)/, "");
}

/** Returns an IPv4 address, or the /64 of an IPv6 address, since one client has all of that. */
export function networkOf(address: string): string {
  if (!address.includes(":")) return address;
  const [head, tail = []] = address.split("::").map((part) => part.split(":"));
  const groups = [...head, ...Array<string>(Math.max(8 - head.length - tail.length, 0)).fill(""), ...tail];
  return groups.slice(0, 4).map((group) => group.padStart(4, "0")).join(":");
}

/** Returns the decoded path of a request's target, or "" if it is ambiguous. */
export function pathOf(target: string): string {
  const raw = target.split("?")[0].replace(ORIGIN, "") || "/";
  return AMBIGUOUS_PATH.test(raw) ? "" : unescape(raw).replace(/\/{2,}/g, "/");
}

/** Returns a path in lower case and without a final slash. */
export const folded = (path: string): string =>
  path.replace(/(?!^)\/$/, "").replace(/[A-Z]+/g, (capitals) => capitals.toLowerCase());
