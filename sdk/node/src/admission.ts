// The life of an admission, which all middlewares share. docs/sdks.md has its rules as a table.

import { Account, AS_RESERVED, Costs, NOTHING } from "./account.js";
import type { BaseClient } from "./client.js";
import { messageOf, WeirError } from "./errors.js";
import { Denial, denial, fields } from "./fields.js";
import { COST, Cost, Limit, MAX_HITS, namedCosts, Subject } from "./request.js";
import { Json, limitsOf, Verdict } from "./verdict.js";

/** What a handler knows of its request's limits. */
export interface Admission {
  readonly verdict: Verdict;
  /**
   * Sets what the request has cost so far. The last value counts, also if it comes after the response. It reaches every
   * limiter of the request with reserve: true, except one whose own admission was given a cost.
   */
  setCost(cost: Cost): void;
  /** Clears what the request's key has used of the limiter's rate, as after a login. A failure goes to onError. */
  reset(): Promise<void>;
}

/** An Admission, with what middleware needs to answer the request and to end it. */
export interface Step extends Admission {
  /** The RateLimit fields and Retry-After, for the response to an allowed or a denied request. */
  readonly fields: [name: string, value: string][];
  /** Returns the response that is due if the verdict does not allow the request. */
  denial(): Denial;
  /** Takes costs from the headers or the trailers of the response. get is given names in lower case. */
  readHeaders(get: (name: string) => unknown): void;
  /** Records that the handler has thrown a value, and returns the status that it carries, or else 500. */
  threw(error: unknown): number;
  /** Releases permits and settles the cost, once. Give the status that the client gets, or 0 if it has left before. */
  end(status: number): Promise<void>;
}

/** The options of a limiter that decide what a request costs. */
export interface Terms {
  rate?: unknown;
  hits?: unknown;
  counts?: (status: number) => boolean | Promise<boolean>;
  costFields?: Readonly<Record<string, string>>;
  reserve?: boolean;
}

export const estimates = (terms: Terms): boolean => Boolean(terms.reserve || terms.costFields);

/** A rate reserves a request with the method OPTIONS, since it gives back a preflight that the framework answers. */
export const reserves = (terms: Terms, method = ""): boolean =>
  estimates(terms) || Boolean(terms.counts) || (method === "OPTIONS" && Boolean(terms.rate));

/** Returns the status of a thrown Response, of an HTTP error, or of what redirect and notFound throw in Next.js. */
function statusOf(error: unknown): number {
  const { status, statusCode, digest } = Object(error) as Json;
  const ofNext = digest === "NEXT_NOT_FOUND" ? 404 : /^NEXT_.*;(\d{3});?$/s.exec(String(digest))?.[1];
  return [status, statusCode, Number(ofNext)].find((one) => Number.isInteger(one) && one >= 200 && one < 600) ?? 500;
}

/** Reports whether a response to OPTIONS only lists methods, as those of routers and of CORS middleware do. */
function listsMethods(status: number, get: (name: string) => unknown): boolean {
  const [allow, length] = [get("allow"), Number(get("content-length") ?? NaN)];
  const bare = status === 204 || (status === 200 && (length === 0 || length === String(allow).length));
  return bare && Boolean(allow ?? get("access-control-allow-methods"));
}

/** The identity of a limiter's Origin. */
export type Identity = string;

const visits = new WeakMap<object, Visit>();

/** One request, and the admissions that its limiters have given it. */
export class Visit {
  readonly tickets: Ticket[] = [];
  // Most requests need none of these collections, so each is made at its first use.
  /** The numbers of the request's limiters, for each kind of key, rate and route. */
  counts?: Map<string, Map<Identity, number>>;
  /** The options of the functions of withLimit whose handlers are running, and have not called another such function. */
  calling?: Set<Terms>;
  private entered?: Set<string>;
  private stoppedBy?: Set<Identity | undefined>;

  private constructor(readonly method: string) {}

  static of(request: { method?: string }, method = request.method ?? ""): Visit {
    const visit = visits.get(request) ?? new Visit(method);
    visits.set(request, visit);
    return visit;
  }

  /** Serves a request. Once the outermost call has returned, a further call with the same object is a new visit. */
  static async during<T>(request: { method?: string }, serve: (visit: Visit) => Promise<T>): Promise<T> {
    const outermost = !visits.has(request);
    try {
      return await serve(Visit.of(request));
    } finally {
      if (outermost) visits.delete(request);
    }
  }

  /** A limiter that has denied only some of its calls has let the handler run for the others. */
  get handlerSkipped(): boolean {
    return [...this.stoppedBy ?? []]
      .some((limiter) => !this.tickets.some((t) => t.limiter === limiter && t.verdict.allowed));
  }

  /** Records a call of a limiter from a place. A framework makes one call from each place, so further ones all count. */
  isFirstCall(limiter: Identity, place: unknown = ""): boolean {
    const call = `${place} ${limiter}`;
    this.entered ??= new Set();
    const first = !this.entered.has(call);
    this.entered.add(call);
    return first;
  }

  /** Records that a limiter, or something else, does not let the request reach its handler. */
  skipHandler(limiter?: Identity): void {
    this.stoppedBy ??= new Set();
    this.stoppedBy.add(limiter);
    for (const ticket of this.tickets) void ticket.update();
  }
}

/** Returns the admission of the last limiter that a request has passed. Give the object that the limiter's hooks get. */
export function admissionOf(request: object): Admission {
  const admission = visits.get(request)?.tickets.slice(-1)[0];
  if (!admission) throw new WeirError("admissionOf needs a request or a context that has passed a limiter");
  return admission;
}

/** Returns the verdict of several rates: the denial that lasts longest, or else the rate with the least room. */
function merged(verdicts: Verdict[]): Verdict {
  if (verdicts.length === 1 || !verdicts[0].policy) return verdicts[0];
  const wait = (v: Verdict) => (v.allowed ? -1 : v.retryAfter < 0 ? Number.MAX_VALUE : v.retryAfter);
  const [first, ...others] = [...verdicts].sort((a, b) => wait(b) - wait(a) || a.remaining - b.remaining);
  return { ...first, others };
}

/** A Step, with the members that only this package's middleware uses. */
export class Ticket implements Step {
  readonly verdict: Verdict;
  readonly fields: [string, string][];
  /** Whether anything may have to be done when the response ends. */
  readonly open: boolean;
  /** Whether a limit or a list has denied the request. */
  readonly limited: boolean;
  /** It is called if the client is closed while the request is served. */
  endAtClose: () => unknown = () => this.end(0);
  /** The ticket of the last limiter before this one, if the caller of limitStep has named it. */
  previous?: Ticket;
  private continued = false; // a further call of the limiter has followed this one
  private readonly accounts: Account[];
  private readonly unanswered: boolean;
  private ending?: Promise<void>;
  private ended = false;
  private status = 0; // it is 0 if the client has left before it
  private counted = true;
  private thrown = false;
  private header: (name: string) => unknown = () => undefined;
  private readonly untrack?: () => void;
  private costs?: Costs;
  private badCost = false;
  private setAmong = 0; // how many tickets the request had when setCost was last called on this one

  constructor(
    private readonly client: BaseClient, private readonly terms: Terms, readonly limiter: Identity,
    private readonly visit: Visit, verdicts: Verdict[], private readonly subjects: Subject[] = [],
    private readonly hits = 1, private readonly outer?: Ticket,
  ) {
    const verdict = this.verdict = merged(verdicts);
    const beside = visit.tickets.map((other) => other.fields.find(([name]) => name === "RateLimit")?.[1] ?? "");
    this.fields = outer ? [] : fields(verdict, beside.join(""));
    const noAnswer = verdict.degradedReason === "no_answer";
    this.unanswered = noAnswer && !verdict.local; // nothing has been counted
    const settles = reserves(terms, visit.method) && verdict.allowed && (noAnswer || limitsOf(verdict).length > 0);
    this.accounts = settles ? subjects.map((subject, i) => new Account(client, verdicts[i], subject, hits)) : [];
    this.open = !outer && (settles || limitsOf(verdict).some((status) => status.permit));
    this.limited = verdict.reason === "limited" || verdict.reason === "blocked";
    if (this.open) this.untrack = client.track(this);
    visit.tickets.push(this);
    if (!verdict.allowed) visit.skipHandler(limiter);
  }

  /** Returns the ticket of a limiter that also stands further out. It holds nothing of its own. */
  static inside(outer: Ticket): Ticket {
    return new Ticket(outer.client, outer.terms, outer.limiter, outer.visit, [outer.verdict], [], 0, outer);
  }

  /** Returns the ticket that may cover a limiter's call which follows this one. Each call is followed only once. */
  continueTo(terms: Terms): Ticket | undefined {
    if (terms !== this.terms) return this.previous?.continueTo(terms);
    if (this.continued) return undefined;
    this.continued = true;
    return this.outer ?? this;
  }

  /** Reports whether a further check on the way to the handler would count the request twice. */
  covers(client: BaseClient, terms: Terms, subjects: Subject[], hits: number): boolean {
    const onTheWay = this.verdict.allowed && !this.costs && !this.ending;
    return client === this.client && terms === this.terms && onTheWay && hits === this.hits &&
      JSON.stringify(subjects) === JSON.stringify(this.subjects);
  }

  readonly setCost = (cost: Cost): void => {
    if (this.outer) return this.outer.setCost(cost);
    const { tickets } = this.visit;
    const hasOwnCost = (t: Ticket) => t.setAmong === tickets.length || (t.limiter === this.limiter && t.setAmong > 0);
    let billed = tickets.filter((t) => t.terms.reserve && (t === this || !hasOwnCost(t)));
    if (billed.length === 0) billed = [...tickets, this].filter((t) => reserves(t.terms)).slice(-1);
    if (billed.length === 0) throw new WeirError("setCost needs the middleware's option reserve: true");
    const costs = namedCosts(cost);
    this.setAmong = tickets.length;
    for (const ticket of billed) {
      ticket.costs = costs;
      void ticket.update();
    }
  };

  readonly reset = async (): Promise<void> => {
    if (!this.terms.rate) throw new WeirError("reset needs a limiter with a rate: for a policy, use weir keys reset");
    await Promise.all((this.outer ?? this).subjects.map((limit) => this.client.reset(limit as Limit)))
      .catch((error) => this.warn(`a limit was not reset: ${messageOf(error)}`));
  };

  denial(): Denial {
    return denial(this.verdict, Boolean(this.terms.rate) && !this.terms.hits && !estimates(this.terms));
  }

  threw(error: unknown): number {
    this.thrown = true;
    return statusOf(error);
  }

  /** Warns if the limiter needs the response of a request that goes on to a handler elsewhere. */
  missesResponse(): void {
    const { counts, costFields, reserve } = this.terms;
    const holdsPermits = limitsOf(this.verdict).some((status) => status.permit);
    if (this.open && (counts || costFields || (reserve && !this.costs) || holdsPermits)) {
      this.warn("the limiter does not see the response, as in the proxy of Next.js, so each request counts and holds no " +
        "permit: counts, costs and concurrency limits need withLimit around the route handler");
    }
  }

  readHeaders(get: (name: string) => unknown): void {
    this.header = get;
    for (const [name, field] of Object.entries(this.terms.costFields ?? {})) {
      const text = String(get(field.toLowerCase()) ?? "").trim();
      if (COST.test(text) && Number(text) <= MAX_HITS) {
        this.costs = { ...this.costs, [name]: name ? Number(text) : Math.ceil(Number(text)) };
      } else if (text) {
        this.badCost = true;
        this.warn(`the response's ${field} is not a cost from 0 to ${MAX_HITS}: the estimate stays counted`);
      }
    }
    void this.update();
  }

  /** A request with status 0 stays counted, or a client could avoid the limit by disconnecting. */
  async end(status: number): Promise<void> {
    if (this.open) await (this.ending ??= this.finish(status));
  }

  private async finish(status: number): Promise<void> {
    this.status = status;
    const released = this.client.release(this.verdict);
    try {
      if (status) this.counted = await this.counts(status);
    } catch (error) {
      this.warn(`counts has failed, so the request stays counted: ${messageOf(error)}`);
    }
    this.ended = true;
    await Promise.all([released, this.update()]).finally(this.untrack);
  }

  private async counts(status: number): Promise<boolean> {
    const { rate, counts } = this.terms;
    if (rate && this.visit.method === "OPTIONS" && listsMethods(status, this.header)) return false;
    if (!counts || await counts(status)) return true;
    if (!this.thrown || status !== 500) return false;
    // A limiter that counts only failures, as of logins, also counts an exception that ends in status 500.
    for (let success = 200; success < 300; success++) if (await counts(success)) return false;
    return true;
  }

  /** Settles what the request costs as far as is known now, once its response has ended. */
  async update(): Promise<void> {
    if (this.ended) await Promise.all(this.accounts.map((account) => account.want(this.finalCost())));
  }

  /** Returns undefined if the estimate stays. */
  private finalCost(): Costs | undefined {
    const { terms, status } = this;
    if (!this.counted) return NOTHING;
    if (this.costs || this.badCost || this.unanswered) return this.costs;
    // Metered hits would show as an estimate without a settlement.
    if (!estimates(terms)) return this.verdict.metered ? AS_RESERVED : undefined;
    if (this.visit.handlerSkipped) return NOTHING;
    // Routers and guards send these responses in place of the handler's.
    const preflight = status !== 0 && this.visit.method === "OPTIONS";
    const turnedAway = preflight || (status >= 400 && status < 500) || [301, 307, 308].includes(status);
    return turnedAway ? { "*": 0, ...(terms.hits && !terms.counts ? NOTHING : {}) } : undefined;
  }

  private warn(message: string): void {
    this.client.onError(new WeirError(message));
  }
}
