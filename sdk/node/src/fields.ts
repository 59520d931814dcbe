// A verdict in HTTP, as the Go package httpverdict writes it. sdk/test/cases.json keeps the two equal.

import { bytesOf } from "./request.js";
import { limitsOf, LimitStatus, Verdict } from "./verdict.js";

const MAX_LIMITS = 8;
const MAX_FIELD = 800; // bytes
const PERMIT_WAIT = 2; // seconds to wait for a permit that another request will release
const LONGEST_RETRY = 120; // seconds for which a client should sleep at most
const PROBLEM_TYPES = "https://iana.org/assignments/http-problem-types#";
const UNITS = [[86400, "a", "day"], [3600, "an", "hour"], [60, "a", "minute"], [1, "a", "second"]] as const;

export interface Denial {
  status: number;
  contentType: string;
  body: string;
}

function problem(status: number, type: string, title: string, detail: string, violated: string[] = []): Denial {
  const policies = violated.length > 0 ? violated : undefined;
  const body = { type, title, status, detail, "violated-policies": policies, error: { message: detail } };
  return { status, contentType: "application/problem+json", body: `${JSON.stringify(body)}\n` };
}

const MALFORMED = problem(400, "about:blank", "Bad request", "the path or an attribute of the request is malformed");
const UNAVAILABLE = problem(503, `${PROBLEM_TYPES}temporary-reduced-capacity`, "Temporarily reduced capacity",
  "the request cannot be counted at the moment, and its policy admits nothing uncounted");

interface NamedLimit {
  name: string;
  status: LimitStatus;
}

/** Returns the enforcing limits, with names that are unique in any letter case. */
function namedLimits(verdict: Verdict): NamedLimit[] {
  const limits = limitsOf(verdict).filter((status) => status.mode !== "shadow");
  const named = limits.map((status) => {
    const several = limits.some((other) => other.policy === status.policy && other.limitName !== status.limitName);
    return { name: several ? `${status.policy}/${status.limitName}` : status.policy, status };
  });
  const hasEqual = (limit: NamedLimit) =>
    named.some((other) => other !== limit && other.name.toLowerCase() === limit.name.toLowerCase());
  if (named.some(hasEqual)) numberEqualNames(named);
  return named.slice(0, MAX_LIMITS);
}

function numberEqualNames(named: NamedLimit[]): void {
  const ordered = [...named].sort((a, b) => a.status.window - b.status.window || a.status.limit - b.status.limit ||
    Number(a.name > b.name) - Number(a.name < b.name));
  const seen = new Map<string, number>();
  for (const limit of ordered) {
    const number = (seen.get(limit.name.toLowerCase()) ?? 0) + 1;
    seen.set(limit.name.toLowerCase(), number);
    if (number > 1) limit.name += `#${number}`;
  }
}

const seconds = (time: number) => Math.max(Math.ceil(time - 5e-10), 1);
const hasNoEnd = (v: Verdict) => v.retryAfter < 0 || (!v.policy && v.retryAfter === 0);
const hasPermits = (s: LimitStatus) => s.algorithm === "concurrency" && s.limit > 0;

function retryAfter(v: Verdict): number {
  if (v.allowed || hasNoEnd(v)) return 0;
  if (v.reason !== "limited" || !hasPermits(v)) return seconds(v.retryAfter);
  const others = limitsOf(v).filter((s) => !s.allowed && s.mode !== "shadow" && !hasPermits(s));
  return seconds(Math.max(Math.min(v.retryAfter, PERMIT_WAIT), ...others.map((s) => s.retryAfter)));
}

/** Returns the hits that come back in a window of whole seconds. */
function quota({ limit, window }: LimitStatus): number {
  const exact = limit * (Math.ceil(window) / window);
  const rounding = exact / (window * 1e9); // the window is rounded to a nanosecond
  return Math.ceil(exact) - exact <= rounding ? Math.ceil(exact) : Math.floor(exact);
}

function policyItem(s: LimitStatus): string {
  if (s.window <= 0) return `;q=${s.limit}${s.algorithm === "concurrency" ? ';qu="concurrent-requests"' : ""}`;
  return `;q=${quota(s)};w=${Math.ceil(s.window)}`;
}

/** Returns the seconds until there is more quota, or 0 if that is not known. */
function nextQuota(s: LimitStatus): number {
  if (!s.allowed && s.retryAfter >= 0) return seconds(s.retryAfter);
  if (s.remaining >= s.limit) return 0;
  if (s.algorithm === "fixed_window" && s.reset > 0) return seconds(s.reset); // a prepaid balance has no reset
  if (!s.algorithm.endsWith("_bucket") || s.window <= 0) return 0;
  return seconds(s.reset - (s.window / s.limit) * (s.limit - s.remaining - 1));
}

function limitItem(s: LimitStatus, retry: number): string {
  const time = (name: string, value: number) => (value > 0 && (!retry || value <= retry) ? `;${name}=${value}` : "");
  const left = Math.max(Math.min(s.remaining, s.limit), 0);
  const more = nextQuota(s);
  let window = 0;
  if (s.algorithm !== "concurrency" && s.limit > 0) {
    window = s.allowed ? Math.max(more || Math.ceil(s.reset), Math.ceil((s.window * left) / s.limit)) : more;
  }
  return `;r=${left}${time("t", more)};a=${left}${time("w", window)}`;
}

function unusedName(name: string, lists: string): string {
  const plain = name.split("#")[0];
  for (let number = 2; lists.toLowerCase().includes(`"${name.toLowerCase()}"`); number++) name = `${plain}#${number}`;
  return name;
}

/** beside is the value of RateLimit that other limiters give the response. Its names are not used again. */
export function fields(verdict: Verdict, beside: string): [string, string][] {
  if (verdict.reason === "unavailable") return [["Retry-After", "1"]];
  const retry = retryAfter(verdict);
  let [policies, limits] = ["", ""];
  for (const { name, status } of namedLimits(verdict)) {
    const item = `${policies && ", "}"${beside ? unusedName(name, beside + limits) : name}"`;
    const longer = [policies + item + policyItem(status), limits + item + limitItem(status, retry)];
    if (longer.some((value) => value.length > MAX_FIELD)) break;
    [policies, limits] = longer;
  }
  const found: [string, string][] = policies ? [["RateLimit-Policy", policies], ["RateLimit", limits]] : [];
  if (retry) found.push(["Retry-After", String(retry)]);
  for (const [name, text] of Object.entries((!verdict.allowed && verdict.response?.headers) || {})) {
    found.push([name, String.fromCharCode(...bytesOf(text))]); // servers send each character as one byte
  }
  const isFinal = !verdict.allowed && verdict.reason !== "malformed" && (retry === 0 || retry > LONGEST_RETRY);
  if (isFinal && found.every(([name]) => name.toLowerCase() !== "x-should-retry")) {
    found.push(["X-Should-Retry", "false"]);
  }
  return found;
}

function limitInWords(s: LimitStatus, requests: boolean): string {
  const [window, count] = [Math.ceil(s.window), s.window > 0 ? quota(s) : s.limit];
  const amount = requests ? `${count} request${count === 1 ? "" : "s"}` : String(count);
  if (window <= 0) return `${amount} at once`;
  if (s.algorithm === "fixed_window" && window >= 27 * 86400 && window <= 32 * 86400) return `${amount} a month`;
  const [size, article, name] = UNITS.find(([length]) => window % length === 0) ?? UNITS[3];
  return window === size ? `${amount} ${article} ${name}` : `${amount} in ${window / size} ${name}s`;
}

function waitInWords(wait: number): string {
  const [size, , name] = UNITS.find(([length]) => wait >= 2 * length) ?? UNITS[3];
  return `${Math.ceil(wait / size)} ${name}${wait === 1 ? "" : "s"}`;
}

/** requests says that the limit is known to count requests. */
export function denial(v: Verdict, requests: boolean): Denial {
  if (v.reason === "malformed") return MALFORMED;
  if (v.reason === "unavailable") return UNAVAILABLE;
  if (v.response?.body) return v.response;
  let detail = `the limit of ${limitInWords(v, requests)} is reached: try again in ${waitInWords(retryAfter(v))}`;
  if (v.limit === 0 && retryAfter(v)) {
    detail = `requests like this one are not admitted at present: try again in ${waitInWords(retryAfter(v))}`;
  } else if (v.limit === 0) {
    detail = "requests like this one are not admitted: it will not help to repeat it";
  } else if (v.retryAfter < 0 && v.algorithm === "fixed_window" && v.window === 0) {
    detail = `the prepaid balance has ${v.remaining} left, less than this request needs: add credit`;
  } else if (v.retryAfter < 0) {
    detail = `the limit admits ${v.limit} at once, less than this request needs: it will not help to repeat it`;
  }
  const violated = namedLimits(v).filter(({ status }) => !status.allowed).map(({ name }) => name);
  return problem(v.response?.status ?? 429, `${PROBLEM_TYPES}quota-exceeded`, "Too many requests", detail, violated);
}
