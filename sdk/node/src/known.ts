// Policies as rules and verdicts describe them, and requests as nodes see them.

import { isBucket, TOLERANCE } from "./count.js";
import { addressOf } from "./normalise.js";
import { bytesOf, COST, Limit, limitName, parseRate, sentAttributes, Subject, toText } from "./request.js";
import { sha256 } from "./sha256.js";
import { Json, LimitStatus, readVerdict, Verdict } from "./verdict.js";

const MAX_ID = 256; // characters, beyond which an id is a hash
export const TIER = "client.tier";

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

/** A regular expression for whole values. It is compiled at its first use, and an invalid one matches nothing. */
class Expression {
  private compiled?: RegExp;

  constructor(private readonly text: unknown) {}

  get regExp(): RegExp {
    try {
      return this.compiled ??= new RegExp(`^(?:${this.text})$`, "s");
    } catch {
      return this.compiled = /(?!)/;
    }
  }
}

const expressionsOf = (texts: Json = {}) => Object.entries(texts).map(([name, text]) => [name, new Expression(text)] as const);

export const bounded = (id: string): string => (id.length <= MAX_ID ? id : sha256(bytesOf(id)));

/** It leaves out the name of the group, so that an edit of that keeps the counts. */
export const policyId = (domain: string, { group = "", name, access = "" }: Json): string =>
  `${domain} ${group.split("/", 1)[0]} ${name} ${access} `;

/** Returns the id of some attributes of a request, perhaps without the parameters of its path. */
export function callerId(names: string[], { domain, attributes }: Ask, stripPath = false): string {
  let id = `${domain.length} ${domain}`;
  for (const name of names) {
    const value = stripPath && name === "path" ? withoutParameters(attributes.get(name) ?? "") : attributes.get(name) ?? "";
    id += `${name.length} ${name}${value.length} ${value}`;
  }
  return bounded(id);
}

/** The routes of a policy that share a method and a rank. An empty method stands for every method. */
interface Route {
  method: string;
  path: Expression;
  rank: number;
}

/** A limit with the numbers that it has for a key without overrides. */
export class KnownLimit {
  readonly limit: number;
  readonly window: number;
  readonly prepaid: boolean;
  readonly weights: [name: string, price: number][];
  readonly metered: boolean;
  /** The seconds for which a permit lasts. Without rules, it is the longest time that verdicts have shown. */
  ttl: number;
  private readonly fixedCost?: number;

  constructor(described: Json, readonly name: string, readonly algorithm: string) {
    this.limit = Number(described.limit ?? 0);
    this.window = Number(described.window ?? 0);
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

/** A policy of some rules or of a verdict, the record or list that allowed or blocked a request, or a Limit. */
export class KnownPolicy {
  readonly name: string;
  readonly group: string;
  readonly key: string[];
  readonly limits: KnownLimit[];
  readonly partial: boolean;
  readonly dependsOn: string[];
  readonly access: string;
  readonly failMode: string;
  readonly shadow: boolean;
  readonly assume: boolean;
  readonly preference: number;
  readonly from: number;
  readonly until: number;
  readonly tier?: Expression;
  response?: Verdict["response"];
  /** Whether it is described and replaces its rule, because the rules are outdated. */
  isNewer = false;
  private readonly match: (readonly [string, Expression])[];
  private readonly routes: Route[];
  private readonly steps: Map<string, string[]>;
  private readonly templates: Map<string, Expression>;
  private readonly sources: Map<string, string>;

  constructor(readonly id: string, private described: Json, rules: Json = {}, verdict?: Verdict) {
    ({
      name: this.name, group: this.group = "", access: this.access = "", fail_mode: this.failMode = "", shadow: this.shadow = false,
      assume: this.assume = false, preference: this.preference = 0, from: this.from = 0, until: this.until = 0,
    } = described);
    [this.key, this.dependsOn] = [described.key ?? [], described.depends_on ?? []].map((names) => names.map(String));
    this.limits = (described.limits ?? []).map((limit: Json) => {
      const status = verdict && statusAt(verdict, limit.place); // a description leaves the names to it
      return new KnownLimit(limit, status?.limitName ?? limit.name, status?.algorithm ?? limit.algorithm);
    });
    this.partial = Boolean(described.partial) && !described.exact;
    this.match = expressionsOf(described.match).filter(([name]) => name !== TIER);
    this.tier = described.match?.[TIER] && new Expression(described.match[TIER]);
    this.routes = (described.routes ?? [])
      .map(({ method = "", path, rank = 0 }: Json) => ({ method, path: new Expression(path), rank }));
    this.steps = new Map(Object.entries(described.steps ?? {}).map(([name, words]) => [name, String(words).split(", ")]));
    this.templates = new Map(expressionsOf(described.templates));
    this.sources = new Map(Object.entries<string>(rules.sources ?? {}).filter(([name]) => this.key.includes(name)));
    this.response = described.response && readVerdict({ response: { status: 429, ...described.response } }).response;
  }

  /** Reports whether a verdict describes the policy as it is known. */
  isCurrent(described: Json, verdict: Verdict): boolean {
    if (!sameDescription(this.described, described)) return false;
    this.described = described; // the next verdicts probably share this object
    return this.limits.every(({ name, algorithm }, i) => {
      const status = statusAt(verdict, described.limits[i].place);
      return name === status.limitName && algorithm === status.algorithm;
    });
  }

  /** Reports whether a request has the key and meets the conditions, apart from its tier and the time. */
  fits(ask: Ask): boolean {
    const { attributes } = ask;
    return this.match.every(([name, expr]) => attributes.has(name) && this.matches(expr, name, attributes.get(name) ?? "")) &&
      this.key.every((name) => (this.templates.has(name) ? this.keyValue(name, ask) : this.sentValue(name, ask))) &&
      (this.routes.length === 0 || this.routeOf(ask) !== undefined);
  }

  /** Reports whether the policy may apply now to a caller with a tier, which is undefined if it is not known. */
  isOn(tier?: string): boolean {
    const onTime = this.from <= Date.now() / 1000 && Date.now() / 1000 < (this.until || Infinity);
    return onTime && (!this.tier || tier === undefined || (tier !== "" && this.tier.regExp.test(tier)));
  }

  /** Reports whether the policy applies to a request of which no verdict has shown that. */
  isAssumed({ attributes }: Ask): boolean {
    return this.assume && Object.entries(this.described.assume_if ?? {}).every(([name, has]) => attributes.has(name) === has);
  }

  /** Reports whether a verdict with this policy leaves open whether a request meets the conditions of another. */
  displaces(other: KnownPolicy, ask: Ask): boolean {
    if (this.id === other.id || other.access) return this.id === other.id || this.access === "block";
    return Boolean(this.access) || (this.group === other.group && this.rankFor(ask) < other.rankFor(ask));
  }

  /** Returns the attributes by which a request fits. Without its method, a path would fit further routes. */
  reads(): string[] {
    const names = [...this.key, ...this.match.map(([name]) => name), ...this.sources.values()];
    return this.routes.length > 0 || this.described.match?.path ? [...names, "method", "path"] : names;
  }

  /** Returns the policy's rank in its group for a request. */
  rankFor(ask: Ask): number {
    return this.routeOf(ask)?.rank ?? this.described.rank ?? 0;
  }

  /** Returns the first of the described routes that a request matches. */
  private routeOf({ attributes }: Ask): Route | undefined {
    const [method, path] = [attributes.get("method"), attributes.get("path") ?? ""];
    const hasMethod = (route: Route): boolean =>
      !route.method || (method ? route.method === method || route.method === method.toUpperCase() : this.limits.length > 0);
    return this.routes.find((route) => hasMethod(route) && this.matches(route.path, "path", path));
  }

  private sentValue(name: string, { attributes }: Ask): string {
    return attributes.get(name) ?? attributes.get(this.sources.get(name) ?? "") ?? "";
  }

  /** Returns an attribute of the key, normalised. It is empty if no template fits. */
  private keyValue(name: string, ask: Ask): string {
    const sent = name === "path" ? withoutParameters(this.sentValue(name, ask)) : this.sentValue(name, ask);
    const [steps, templates] = [this.steps.get(name), this.templates.get(name)];
    const value = steps ? normalised(sent, steps) : sent;
    return templates ? String(templates.regExp.exec(value)?.findIndex((group, i) => i > 0 && group !== undefined) ?? "") : value;
  }

  keyId(ask: Ask): string {
    let id = `${this.id.length} ${this.id}`;
    for (const name of this.key) {
      const value = this.keyValue(name, ask);
      id += `${value.length} ${value}`;
    }
    return bounded(id);
  }

  /**
   * Reports whether a value meets its condition. As on a node, a path may do so as sent or without its parameters.
   * For an unlimited policy it must do both, unless the condition names the semicolon. A method may also meet it
   * in upper case, and a host in lower case.
   */
  private matches({ regExp: expr }: Expression, name: string, value: string): boolean {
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
  const known = { name: limitName(limit), algorithm, limit: most, window, ttl: period / 1000 };
  return new KnownPolicy(`${domain} ${known.name} ${toText("the key", limit.key)}`, { name: "_inline", limits: [known] });
}
