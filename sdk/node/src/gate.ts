// What both middlewares share: from a request to its verdict, and from a response to its cost.

import type { Client } from "./client.js";
import { BadRequest, messageOf, WeirError } from "./errors.js";
import { fields } from "./fields.js";
import { addressOf, folded, hostOf, networkOf, pathOf, PRIVATE } from "./normalise.js";
import { Attributes, Cost, entriesOf, Limit, MAX_HITS, namedCosts, parseRate, toText, Value } from "./request.js";
import { limitsOf, malformed, readVerdict, Verdict } from "./verdict.js";

export type Hook<A extends unknown[], T> = (...args: A) => T | Promise<T>;

/** The options of a middleware whose hooks get the arguments A. */
export interface LimitOptions<A extends unknown[]> {
  /** A limit in code, such as "10/m". Without it, the policies of the client's domain decide. */
  rate?: string;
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
  "denied", "exactPaths"];

/** What a handler knows of its request's limits. */
export interface Admission {
  readonly verdict: Verdict;
  /** Sets what the request has cost so far. The last value is settled when the response ends. */
  setCost(cost: Cost): void;
}

/** A request as its framework sees it. */
export interface Seen {
  address: string;
  method: string;
  target: string;
  host: string;
  forwardedFor: string;
  route?: string;
}

export class Gate<A extends unknown[]> {
  readonly reserve: boolean;
  private nextComparison = 0;

  constructor(readonly client: Client, readonly options: LimitOptions<A>, private readonly foldPaths: boolean) {
    const unknown = Object.keys(options).find((name) => !OPTIONS.includes(name));
    if (unknown) throw new TypeError(`weir: ${unknown} is not an option: they are ${OPTIONS.join(", ")}`);
    if (options.rate === undefined ? options.key || options.name : options.attributes) {
      throw new TypeError("weir: give key and name only with a rate, and attributes only without one");
    }
    if ("rate" in options) parseRate(String(options.rate));
    this.reserve = Boolean(options.reserve || options.counts || options.costFields);
  }

  async admit(args: A, seen: Seen, signal?: AbortSignal): Promise<Ticket<A>> {
    const { rate, skip, hits, clientIp } = this.options;
    const path = pathOf(seen.target);
    if (!path) return new Ticket(this, malformed());
    if (await skip?.(...args)) return new Ticket(this, readVerdict({ reason: "exempt" }));
    try {
      const address = toText("clientIp", await clientIp?.(...args));
      if (address) seen = { ...seen, address, forwardedFor: "" };
      const subject = rate ? await this.limit(args, seen, rate) : await this.attributes(args, seen, path);
      const cost = await hits?.(...args);
      const verdict = await this.client.acquire(subject, { hits: cost === 0 ? 1 : cost, signal }, this.reserve);
      return new Ticket(this, verdict);
    } catch (error) {
      if (!(error instanceof BadRequest)) throw error;
      this.client.onError(error);
      return new Ticket(this, malformed());
    }
  }

  warn(message: string): void {
    this.client.onError(new WeirError(message));
  }

  private async limit(args: A, seen: Seen, rate: string): Promise<Limit> {
    const { key, name } = this.options;
    // The key of an address begins with a character that no header can hold.
    const who = toText("the key", await key?.(...args)) || `\0${networkOf(this.address(seen))}`;
    return new Limit(name || !seen.route ? who : `${seen.route} ${who}`, rate, { name });
  }

  private async attributes(args: A, seen: Seen, path: string): Promise<Attributes> {
    const own = Object.fromEntries(this.options.attributes ? entriesOf(await this.options.attributes(...args)) : []);
    const all = {
      method: seen.method, path: this.foldPaths ? folded(path) : path, host: hostOf(seen.host), ...own,
      client_ip: this.address(own.client_ip ? { address: own.client_ip, forwardedFor: "" } : seen),
    };
    if (!own.path && all.path !== path && performance.now() >= this.nextComparison) {
      this.nextComparison = performance.now() + 1000;
      this.comparePaths(all, path).catch((error) => this.warn(messageOf(error)));
    }
    return all;
  }

  /** Reports a policy that would apply if the path were not folded. */
  private async comparePaths(attributes: Attributes, path: string): Promise<void> {
    const peeks = [attributes, { ...attributes, path }].map((subject) => ({ subject, peek: true }));
    const [applied, exact] = (await this.client.batch(peeks)).map((v) => limitsOf(v).map(({ policy }) => policy));
    const missed = exact.find((policy) => !applied.includes(policy));
    if (missed) {
      this.warn(`policy ${missed} was not applied, because paths are checked in lower case and without a final ` +
        "slash: write its path that way, or set exactPaths");
    }
  }

  private address(seen: Pick<Seen, "address" | "forwardedFor">): string {
    const address = addressOf(seen.address);
    if (!address) {
      this.warn("the client's address is not known, as on a unix socket, so all such clients share one limit: " +
        "make the framework trust your proxy, or set clientIp");
    } else if (seen.forwardedFor && !seen.forwardedFor.includes(seen.address) && PRIVATE.test(address)) {
      this.warn("X-Forwarded-For is ignored, so all clients of the proxy share one limit: " +
        'set "trust proxy" in Express, or clientIp');
    }
    return address || "127.0.0.1";
  }
}

/** An Admission, with the methods that only middleware calls. */
export class Ticket<A extends unknown[]> implements Admission {
  readonly fields: [string, string][];
  /** Whether anything may have to be done when the response ends. */
  readonly open: boolean;
  /** Whether a limit or a list has denied the request. */
  readonly limited: boolean;
  private costs?: Record<string, number>;
  private state: "serving" | "ending" | "unsettled" | "settled" = "serving";

  constructor(private readonly gate: Gate<A>, readonly verdict: Verdict) {
    this.fields = fields(verdict);
    this.open = limitsOf(verdict).some((status) => status.permit || verdict.reservation);
    this.limited = verdict.reason === "limited" || verdict.reason === "blocked";
  }

  readonly setCost = (cost: Cost): void => {
    if (!this.gate.reserve) throw new WeirError("setCost needs the middleware's option reserve: true");
    this.costs = namedCosts(cost);
    if (this.state === "unsettled") void this.settle(); // the client has left before the handler knew the cost
  };

  /** Takes costs from the headers or the trailers of the response. */
  readCosts(get: (field: string) => unknown): void {
    for (const [name, field] of Object.entries(this.gate.options.costFields ?? {})) {
      const text = String(get(field.toLowerCase()) ?? "").trim();
      if (/^\d{1,20}(\.\d{1,20})?$/.test(text)) {
        this.costs = { ...this.costs, [name]: Math.min(Math.ceil(Number(text)), MAX_HITS) };
      } else if (text) {
        this.gate.warn(`the response's ${field} is not a cost: the estimate stays counted`);
      }
    }
    if (this.state === "unsettled") void this.settle();
  }

  /** A request with status 0 stays counted, or a client could avoid the limit by disconnecting. */
  async end(status: number): Promise<void> {
    if (this.state !== "serving" || !this.open) return;
    this.state = "ending";
    const { client, options: { counts } } = this.gate;
    const released = client.release(this.verdict);
    try {
      if (status && counts && !(await counts(status))) this.costs = { "": 0 };
    } catch (error) {
      this.gate.warn(`counts has failed, so the request stays counted: ${messageOf(error)}`);
    }
    await Promise.all([released, this.settle()]);
  }

  private async settle(): Promise<void> {
    this.state = this.costs ? "settled" : "unsettled";
    if (this.costs) await this.gate.client.commit(this.verdict, this.costs);
  }
}
