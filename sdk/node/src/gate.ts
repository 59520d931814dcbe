// What all middlewares share: from a request to its admission.

import { Identity, reserves, Ticket, Visit } from "./admission.js";
import type { BaseClient } from "./client.js";
import { BadRequest, WeirError } from "./errors.js";
import { addressKey, addressOf, folded, hostOf, pathOf, PRIVATE, rawPathOf } from "./normalise.js";
import type { Origin } from "./place.js";
import { PathWatch } from "./paths.js";
import { Attributes, entriesOf, Limit, parseRate, Subject, toText, Value } from "./request.js";
import { malformed, readVerdict, Verdict } from "./verdict.js";
import { KeyWatch } from "./watch.js";

const MAX_RATES = 8;

export type Rates = string | readonly string[];
export type Hook<A extends unknown[], T> = (...args: A) => T | Promise<T>;

/** The options of a middleware whose hooks get the arguments A. */
export interface LimitOptions<A extends unknown[]> {
  /** A limit in code, such as "10/m", a list of them, or a function that returns either. Otherwise policies decide. */
  rate?: Rates | Hook<A, Rates>;
  /** With a rate: whom to count, by default the client's address. */
  key?: Hook<A, Value>;
  /** With a rate: middlewares with the same name share a count. */
  name?: string;
  /** With policies: adds to client_ip, method, path and host, or replaces them. */
  attributes?: Hook<A, Attributes>;
  /** Returns the client's address, if the framework does not know it. */
  clientIp?: Hook<A, Value>;
  /** Returns what a request costs, or an estimate of it. */
  hits?: Hook<A, number>;
  /** The HTTP methods that are limited, by default all. GET includes HEAD. */
  methods?: readonly string[];
  /** Exempts a request. */
  skip?: Hook<A, boolean>;
  /** Says by the status whether a request counts. The others are given back. */
  counts?: Hook<[status: number], boolean>;
  /** The response headers or trailers with the real cost, by cost attribute or "" for hits. */
  costFields?: Readonly<Record<string, string>>;
  /** Lets the handler call setCost. */
  reserve?: boolean;
}

const OPTIONS = ["rate", "key", "name", "attributes", "clientIp", "hits", "skip", "counts", "costFields", "reserve",
  "methods", "denied", "exactPaths"];

/** A request as its framework sees it. */
export interface Seen {
  address: string;
  method: string;
  target: string;
  host: string;
  forwardedFor: string;
  /** Returns what a limit in code counts by. */
  route: () => string;
  /** The prefix of the path below which the limiter is mounted. */
  root: string;
  /** Whether the framework has called the limiter on the way to the handler. */
  inChain?: boolean;
  /** The only ticket that may cover the call without inChain. */
  outer?: Ticket;
}

/** Returns rates by their periods. */
function readRates(rates: Rates): Map<number, string> {
  const listed = (Array.isArray(rates) ? rates : [rates]).map(String);
  const byPeriod = new Map(listed.map((rate) => [parseRate(rate)[1], rate]));
  if (byPeriod.size > 0 && byPeriod.size === listed.length && listed.length <= MAX_RATES) return byPeriod;
  throw new BadRequest(`give 1 to ${MAX_RATES} rates, each with another period`);
}

function readMethods(methods: readonly string[]): Set<string> {
  const listed = [methods].flat().map((method) => String(method).toUpperCase());
  if (listed.length === 0 || !listed.every((method) => /^[A-Z-]+$/.test(method))) {
    throw new TypeError('weir: give methods as a list such as ["POST", "PUT"]');
  }
  return new Set(listed.includes("GET") ? [...listed, "HEAD"] : listed); // frameworks serve both by one handler
}

export class Gate<A extends unknown[]> {
  private readonly paths: PathWatch;
  private readonly rates?: Map<number, string>;
  private readonly methods?: Set<string>;
  private readonly keys = new KeyWatch((message) => this.warn(message));
  /** These identify the counts of fixed rates, by their periods. A function has one count for each period. */
  readonly rateIds: Map<number, string>;

  constructor(
    readonly client: BaseClient, readonly options: LimitOptions<A>, public foldPaths: boolean, readonly origin: Origin,
  ) {
    const unknown = Object.keys(options).find((name) => !OPTIONS.includes(name));
    if (unknown) throw new TypeError(`weir: ${unknown} is not an option: they are ${OPTIONS.join(", ")}`);
    if (options.rate === undefined ? options.key || options.name : options.attributes) {
      throw new TypeError("weir: give key and name only with a rate, and attributes only without one");
    }
    if ("rate" in options && typeof options.rate !== "function") this.rates = readRates(options.rate ?? "undefined");
    this.rateIds = new Map([...this.rates ?? []].map(([period, rate]) => [period, parseRate(rate).join("/")]));
    if (options.methods !== undefined) this.methods = readMethods(options.methods);
    this.paths = new PathWatch(client);
  }

  async admit(args: A, visit: Visit, seen: Seen, signal?: AbortSignal): Promise<Ticket> {
    const { client, options, origin: { identity } } = this;
    client.serving = true;
    const path = pathOf(seen.target);
    const ambiguous = !path || (path === "*" && seen.method !== "OPTIONS"); // Fastify reads "GET *" as "GET /"
    if (ambiguous) return new Ticket(client, options, identity, visit, [malformed()]);
    const route = options.rate && !options.name ? seen.route() : "";
    const skipped = this.methods?.has(seen.method) === false || (options.skip && await options.skip(...args));
    if (skipped) {
      for (const rate of options.name ? [] : this.rateIds.values()) { // later limiters keep their numbers
        this.countName(visit, route, rate, !options.key);
      }
      return new Ticket(client, options, identity, visit, [readVerdict({ reason: "exempt" })]);
    }
    try {
      const address = options.clientIp && toText("clientIp", await options.clientIp(...args));
      if (address) seen = { ...seen, address, forwardedFor: "" };
      const given = options.attributes ? await options.attributes(...args) : {};
      const [attributes, sent] = options.rate ? [] : this.attributes(given, seen, path);
      const subjects = attributes ? [attributes] : await this.limits(args, visit, seen, route);
      const hits = options.hits ? await options.hits(...args) ?? 1 : 1;
      const outer = (seen.inChain ? visit.tickets : [seen.outer])
        .find((ticket) => ticket?.covers(client, options, subjects, hits));
      if (outer) return Ticket.inside(outer);
      const verdicts = await this.decide(subjects, hits, reserves(options, seen.method), signal);
      if (attributes && sent && verdicts[0].allowed && verdicts[0].degradedReason !== "no_answer") {
        this.paths.compare(attributes, verdicts[0], sent, this.foldPaths ? folded(seen.root) : seen.root);
      }
      return new Ticket(client, options, identity, visit, verdicts, subjects, hits);
    } catch (error) {
      visit.skipHandler(identity);
      if (!(error instanceof BadRequest)) throw error;
      client.onError(error);
      return new Ticket(client, options, identity, visit, [malformed()]);
    }
  }

  warn(message: string): void {
    this.client.onError(new WeirError(message));
  }

  /**
   * Returns the route, with a number if an earlier limiter of the request could have the same count. No key equals an
   * address, so the two kinds are numbered apart. Two keys may be equal in different requests. A limiter keeps its
   * number if the request calls it again.
   */
  private countName(visit: Visit, route: string, rate: string, byAddress: boolean): string {
    const counts = visit.counts ??= new Map<string, Map<Identity, number>>();
    const numbered = (name: string, kind: string) => {
      const numbers = counts.get(`${kind} ${rate} ${name}`) ?? new Map<Identity, number>();
      const earlier = numbers.get(this.origin.identity) ?? numbers.size;
      counts.set(`${kind} ${rate} ${name}`, numbers.set(this.origin.identity, earlier));
      return earlier ? `${name}+${kind}${earlier}` : name;
    };
    let name = this.methods ? `${route} ${[...this.methods].sort()}` : route;
    if (this.options.key) name = numbered(name, "key");
    if (byAddress) name = numbered(name, "address");
    this.client.counts.claim(name, `${byAddress} ${rate}`, this);
    return name;
  }

  private decide(subjects: Subject[], hits: number, reserve: boolean, signal?: AbortSignal): Promise<Verdict[]> {
    if (hits !== 0) return this.client.together(subjects, { hits, signal }, { reserve });
    return this.client.together(subjects, { signal }, { reserve, free: true });
  }

  private async limits(args: A, visit: Visit, seen: Seen, route: string): Promise<Limit[]> {
    const { rate, key, name } = this.options;
    const rates = this.rates ?? readRates(await (rate as Hook<A, Rates>)(...args));
    const given = toText("the key", await key?.(...args));
    if (key) this.keys.see({ key: given }, "they were counted by address");
    const who = given || addressKey(this.address(seen));
    // The default name has the count. That of a function must not, or each new rate would begin a new count.
    const stem = name ?? (this.rates ? undefined : "sliding_window");
    const byPeriod = stem && (rates.size > 1 || !name);
    const count = (period: number) => this.countName(visit, route, this.rateIds.get(period) ?? String(period), !given);
    return [...rates].map(([period, one]) => new Limit(name ? who : `${count(period)} ${who}`, one,
      { name: byPeriod ? `${stem}:${period}ms` : stem }));
  }

  /** Returns the attributes, and the path as it was sent unless the application has replaced it. */
  private attributes(given: Attributes, seen: Seen, sent: string): [Attributes, string] {
    const own = entriesOf(given);
    if (this.options.attributes && this.keys.watching) {
      this.keys.see({ ...given, ...Object.fromEntries(own) }, "the policies that need it did not apply");
    }
    const attributes: Record<string, string> = { method: seen.method, path: "", host: hostOf(seen.host) };
    for (const [name, text] of own) {
      if (name !== "__proto__") attributes[name] = text;
      else Object.defineProperty(attributes, name, { value: text, enumerable: true }); // an assignment would be ignored
    }
    const { path: ownPath, client_ip: ownAddress } = attributes;
    if (!ownPath) {
      const raw = rawPathOf(seen.target);
      attributes.path = this.foldPaths ? folded(sent) : sent;
      if (raw) attributes["weir.raw_path"] = this.foldPaths ? folded(raw) : raw;
    }
    attributes.client_ip = this.address(ownAddress ? { address: ownAddress, forwardedFor: "" } : seen);
    return [attributes, ownPath ? "" : sent];
  }

  private address(seen: Pick<Seen, "address" | "forwardedFor">): string {
    const address = addressOf(seen.address);
    if (!address) {
      this.warn("the client's address is not known, as on a unix socket, so all such clients share one limit: " +
        "make the framework trust your proxy, or set clientIp");
    } else if (seen.forwardedFor && !seen.forwardedFor.includes(seen.address) && PRIVATE.test(address)) {
      this.warn("X-Forwarded-For is ignored, so all clients of the proxy share one limit: " +
        'make the framework trust your proxy, as by "trust proxy" in Express, or set clientIp');
    }
    return address || "127.0.0.1";
  }
}
