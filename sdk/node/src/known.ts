// Policies as verdicts have described them, and requests as nodes see them.

import { isBucket, TOLERANCE } from "./count.js";
import { addressOf } from "./normalise.js";
import { bytesOf, COST, Limit, limitName, parseRate, sentAttributes, Subject, toText } from "./request.js";
import { sha256 } from "./sha256.js";
import type { Json, LimitStatus, Verdict } from "./verdict.js";

const MAX_ID = 256; // characters, beyond which an id is a hash

/** One request. Its hits are 0 if it is free. */
export interface Ask {
  domain: string;
  attributes: ReadonlyMap<string, string>;
  limit?: Limit;
  hits: number;
  peek: boolean;
}

export function askOf(domain: string, subject: Subject, hits = 1, flags: Json = {}): Ask {
  const limit = subject instanceof Limit ? subject : undefined;
  const attributes = new Map<string, string>(); // set is faster than the constructor
  for (const [name, text] of subject instanceof Limit ? [] : sentAttributes(subject)) attributes.set(name, text);
  return { domain, attributes, limit, hits: flags.free ? 0 : hits, peek: Boolean(flags.peek) };
}

export const statusAt = (verdict: Verdict, place: number): LimitStatus =>
  (place > 0 ? verdict.others[place - 1] ?? verdict : verdict); // reading the index -1 is slow

/** Returns a path without parameters such as ";v=1". A segment that has only parameters leaves no doubled slash. */
const withoutParameters = (path: string): string =>
  (path.startsWith("/") ? path.replace(/\/;[^/]*(?=\/)|;[^/]*/g, "") : path);

/** Returns the binary digits of an address in its canonical form. */
function bitsOf(address: string): string {
  if (!address.includes(":")) return address.split(".").map((part) => Number(part).toString(2).padStart(8, "0")).join("");
  const [head, tail = []] = address.split("::").map((part) => part.split(":").filter(Boolean));
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill("0"), ...tail];
  return groups.map((group) => parseInt(group, 16).toString(2).padStart(16, "0")).join("");
}

const isSegment = (step: string): boolean => step.startsWith("segment/");

/** Returns the segments of a path that steps such as "segment/2" name. Without such steps, it returns the value. */
function segmentsOf(value: string, steps: string[]): string {
  if (!steps.some(isSegment)) return value;
  const positions = steps.filter(isSegment).map((step) => Number(step.split("/")[1]));
  const segments = withoutParameters(value).split("/");
  return positions.map((position) => segments[position] ?? "").join("/");
}

/** Applies the steps of a key that all clients can follow: segments, lower, letter by letter as on a node, and networks. */
function normalised(whole: string, steps: string[]): string {
  const value = segmentsOf(whole, steps);
  if (steps.includes("lower")) return Array.from(value, (letter) => [...letter.toLowerCase()][0]).join("");
  const prefix = value.includes(":") ? "ipv" : "ipv4"; // of the steps that can apply
  const address = steps.some((step) => step.startsWith(prefix)) ? addressOf(value) : "";
  const network = address && steps.find((step) => step.startsWith(address.includes(":") ? "ipv6/" : "ipv4/"));
  if (network) return `${network} ${bitsOf(address).slice(0, Number(network.slice(5)))}`;
  return address.includes(".") ? address : value; // an IPv4 address may have come in the form of IPv6
}

/** Compares parts of two descriptions. It ignores the places of limits, which differ among verdicts. */
function sameDescription(a: unknown, b: unknown, isLimit = false): boolean {
  if (a === b || typeof a !== "object" || typeof b !== "object" || !a || !b) return a === b;
  if (Array.isArray(a) && Array.isArray(b)) { // of the objects in lists, only limits have a place
    return a.length === b.length && a.every((item, i) => sameDescription(item, b[i], true));
  }
  const [left, right, names] = [a as Json, b as Json, Object.keys(a)];
  return names.length === Object.keys(b).length &&
    names.every((name) => (isLimit && name === "place") || sameDescription(left[name], right[name]));
}

/** Compiles an expression for whole values. */
const compile = (expr: string): RegExp => new RegExp(`^(?:${expr})$`, "s");

/** The routes of a policy that share a method and a rank. An empty method stands for every method. */
interface Route {
  method: string;
  path: RegExp;
  rank: number;
}

/** A limit with the numbers that it has for a key without overrides. */
export class KnownLimit {
  readonly limit: number;
  readonly window: number;
  readonly prepaid: boolean;
  readonly weights: [name: string, price: number][];
  readonly metered: boolean;
  /** The longest time for which verdicts have shown a permit to last, in seconds. */
  ttl: number;
  private readonly fixedCost?: number;

  constructor(described: Json, readonly name: string, readonly algorithm: string) {
    this.limit = described.limit;
    this.window = described.window;
    this.prepaid = Boolean(described.prepaid);
    this.weights = Object.entries(described.weights ?? {});
    this.metered = Boolean(described.metered);
    this.ttl = described.ttl ?? 0;
    this.fixedCost = described.fixed_cost;
  }

  /** Returns what a request costs the limit. A cost that nodes would refuse is infinite. */
  cost({ attributes, hits }: Ask): number {
    if (this.fixedCost !== undefined) return this.fixedCost;
    let total: number | undefined;
    for (const [name, price] of this.weights) {
      const text = attributes.get(name);
      if (text) total = (total ?? 0) + (COST.test(text) ? Number(text) * price : NaN);
    }
    if (total === undefined) return hits;
    return Number.isFinite(total) ? Math.max(Math.ceil(total - TOLERANCE), 0) : Infinity;
  }
}

/** A policy, the record or list that allowed or blocked a request, or a Limit. */
export class KnownPolicy {
  readonly name: string;
  readonly group: string;
  readonly rank: number;
  readonly key: string[];
  readonly partial: boolean;
  readonly dependsOn: string[];
  readonly access: string;
  readonly failMode: string;
  /** Whether the verdict had no description. */
  readonly undescribed: boolean;
  /** That of its last denial. */
  response?: Verdict["response"];
  seenAt = 0;
  /** Whether a verdict on a request that matches it has had no policy of its group. */
  optional = false;
  /** The number of callers that have had it. */
  callers = 0;
  /** The number of callers that matched it, and had neither a plan nor a policy of its group. */
  planless = 0;
  private readonly match: [string, RegExp][];
  private readonly routes: Route[];
  private readonly steps: Map<string, string[]>;

  constructor(readonly id: string, private described: Json, readonly limits: KnownLimit[], readonly version = 0) {
    this.name = described.name;
    this.group = described.group ?? "";
    this.rank = described.rank ?? 0;
    this.key = described.key ?? [];
    this.partial = Boolean(described.partial) && !described.exact;
    this.dependsOn = described.depends_on ?? [];
    this.access = described.access ?? "";
    this.failMode = described.fail_mode ?? "";
    this.undescribed = Boolean(described.undescribed);
    this.match = Object.entries(described.match ?? {}).map(([name, expr]) => [name, compile(String(expr))]);
    this.routes = (described.routes ?? []).map(({ method = "", path, rank = 0 }: Json) => ({ method, path: compile(path), rank }));
    this.steps = new Map(Object.entries(described.steps ?? {}).map(([name, words]) => [name, String(words).split(", ")]));
  }

  get isPlan(): boolean {
    return this.dependsOn.includes("client.tier");
  }

  /** Whether one of its limits is 0. A balance is not: it depends on the caller's grants. */
  get admitsNothing(): boolean {
    return this.limits.some(({ limit, prepaid }) => limit === 0 && !prepaid);
  }

  /** The lowest rate of its limits, in hits a second. It is 0 if it has a balance or fails closed. */
  get generosity(): number {
    if (this.failMode === "closed") return 0;
    const counted = this.limits.filter(({ algorithm }) => algorithm !== "concurrency");
    return Math.min(...counted.map(({ limit, window }) => (window ? limit / window : 0)));
  }

  /**
   * Reports whether a verdict describes the policy as it is known. An equal version does not show that, because a
   * stateless cluster that starts over numbers its versions from 1 again.
   */
  isCurrent(described: Json, verdict: Verdict): boolean {
    if (this.version !== verdict.policyVersion || !sameDescription(this.described, described)) return false;
    this.described = described; // the next verdicts probably share this object
    return this.limits.every(({ name, algorithm }, i) => {
      const status = statusAt(verdict, described.limits[i].place);
      return name === status.limitName && algorithm === status.algorithm;
    });
  }

  /** Reports whether a request has the key and meets the conditions that the client can evaluate. */
  fits(ask: Ask): boolean {
    const { attributes } = ask;
    return this.key.every((name) => attributes.has(name)) &&
      this.match.every(([name, expr]) => attributes.has(name) && this.matches(expr, name, attributes.get(name) ?? "")) &&
      (this.routes.length === 0 || this.routeOf(ask) !== undefined);
  }

  /** Returns the policy's rank in its group for a request. */
  rankFor(ask: Ask): number {
    return this.routeOf(ask)?.rank ?? this.rank;
  }

  /** Returns the first of the described routes that a request matches. */
  private routeOf({ attributes }: Ask): Route | undefined {
    const [method, path] = [attributes.get("method"), attributes.get("path") ?? ""];
    const hasMethod = (route: Route): boolean =>
      !route.method || (method ? route.method === method || route.method === method.toUpperCase() : this.limits.length > 0);
    return this.routes.find((route) => hasMethod(route) && this.matches(route.path, "path", path));
  }

  /** Returns an id for some attributes. By default, a path loses its parameters if the policy has limits. */
  idBy(names: string[], { attributes }: Ask, stripPath = this.limits.length > 0, stepsOf?: Map<string, string[]>): string {
    let id = `${this.id.length} ${this.id}`;
    for (const name of names) {
      const [sent, steps] = [attributes.get(name) ?? "", stepsOf?.get(name)];
      const stepped = steps ? normalised(sent, steps) : sent;
      const value = stripPath && name === "path" ? withoutParameters(stepped) : stepped;
      id += `${value.length} ${value}`;
    }
    return id.length <= MAX_ID ? id : sha256(bytesOf(id));
  }

  /** Returns the id of a request's key, whose attributes it normalises. */
  keyId(ask: Ask): string {
    return this.idBy(this.key, ask, undefined, this.steps);
  }

  /**
   * Reports whether a value meets its condition. As on a node, a path may do so as sent or without its parameters.
   * For an unlimited policy it must do both, unless the condition names the semicolon. A method may also meet it
   * in upper case, and a host in lower case.
   */
  private matches(expr: RegExp, name: string, value: string): boolean {
    const asSent = expr.test(value);
    if (name === "method") return asSent || expr.test(value.toUpperCase());
    if (name === "host") return asSent || expr.test(value.toLowerCase());
    if (name !== "path" || !value.includes(";")) return asSent;
    const stripped = expr.test(withoutParameters(value));
    if (this.limits.length > 0) return asSent || stripped;
    const namesSemicolon = !expr.test(value.replace(/;/g, "\0"));
    return asSent && (stripped || namesSemicolon);
  }
}

export function policyOfLimit(domain: string, limit: Limit): KnownPolicy {
  const { algorithm = "sliding_window", burst } = limit.options;
  const [count, period] = parseRate(limit.rate);
  const most = isBucket(algorithm) && count && burst ? burst : count;
  const window = algorithm === "concurrency" || !count ? 0 : (period / 1000) * (most / count);
  const known = new KnownLimit({ limit: most, window, ttl: period / 1000 }, limitName(limit), algorithm);
  return new KnownPolicy(`${domain} ${known.name} ${toText("the key", limit.key)}`, { name: "_inline" }, [known]);
}

/** Stands in for a description that the node has omitted: a limit holds for exactly these attributes. */
export function describeByItself(ask: Ask, verdict: Verdict): Json[] {
  const key = [...ask.attributes.keys()];
  return [verdict, ...verdict.others].flatMap(({ policy, limitName: name, algorithm, limit, window, mode }, place) => {
    if (!policy || mode === "shadow") return [];
    const limits = [{ place, limit, window, prepaid: algorithm === "fixed_window" && !window && limit > 0 }];
    return { name: policy, group: `${policy}/${name}`, key, partial: true, depends_on: key, undescribed: true, limits };
  });
}
