// The life of an admission, which both middlewares share. docs/middleware.md has its rules as a table.

import { Account, Costs, NOTHING } from "./account.js";
import type { BaseClient } from "./client.js";
import { messageOf, WeirError } from "./errors.js";
import { Denial, denial, fields } from "./fields.js";
import { COST, Cost, Limit, MAX_HITS, namedCosts, Subject } from "./request.js";
import { limitsOf, Verdict } from "./verdict.js";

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

/** The options of a limiter that decide what a request costs. */
export interface Terms {
  rate?: unknown;
  hits?: unknown;
  counts?: (status: number) => boolean | Promise<boolean>;
  costFields?: Readonly<Record<string, string>>;
  reserve?: boolean;
}

const estimates = (terms: Terms) => Boolean(terms.reserve || terms.costFields);
export const reserves = (terms: Terms): boolean => estimates(terms) || Boolean(terms.counts);

const visits = new WeakMap<object, Visit>();

/** One request, and the admissions that its limiters have given it. */
export class Visit {
  readonly tickets: Ticket[] = [];
  handlerSkipped = false;

  private constructor(readonly method: string) {}

  static of(request: { method?: string }): Visit {
    const visit = visits.get(request) ?? new Visit(request.method ?? "");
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

  /** Records that a limiter does not let the request reach its handler. */
  skipHandler(): void {
    this.handlerSkipped = true;
    for (const ticket of this.tickets) void ticket.update();
  }
}

/** Returns the verdict of several rates: the denial that lasts longest, or else the rate with the least room. */
function merged(verdicts: Verdict[]): Verdict {
  if (verdicts.length === 1 || !verdicts[0].policy) return verdicts[0];
  const wait = (v: Verdict) => (v.allowed ? -1 : v.retryAfter < 0 ? Number.MAX_VALUE : v.retryAfter);
  const [first, ...others] = [...verdicts].sort((a, b) => wait(b) - wait(a) || a.remaining - b.remaining);
  return { ...first, others };
}

/** An Admission, with the methods that only middleware calls. */
export class Ticket implements Admission {
  readonly verdict: Verdict;
  readonly fields: [string, string][];
  /** Whether anything may have to be done when the response ends. */
  readonly open: boolean;
  /** Whether a limit or a list has denied the request. */
  readonly limited: boolean;
  private readonly accounts: Account[];
  private readonly unanswered: boolean;
  private state: "serving" | "ending" | "ended" = "serving";
  private status = 0; // it is 0 if the client has left before it
  private counted = true;
  private costs?: Costs;
  private badCost = false;
  private setAmong = 0; // how many tickets the request had when setCost was last called on this one

  constructor(
    private readonly client: BaseClient, private readonly terms: Terms, private readonly visit: Visit,
    verdicts: Verdict[], private readonly subjects: Subject[] = [], hits = 1,
  ) {
    const verdict = this.verdict = merged(verdicts);
    const beside = visit.tickets.map((other) => other.fields.find(([name]) => name === "RateLimit")?.[1] ?? "");
    this.fields = fields(verdict, beside.join(""));
    const noAnswer = verdict.degradedReason === "no_answer";
    this.unanswered = noAnswer && !verdict.local; // nothing has been counted
    const settles = reserves(terms) && verdict.allowed && (noAnswer || limitsOf(verdict).length > 0);
    this.accounts = settles ? subjects.map((subject, i) => new Account(client, verdicts[i], subject, hits)) : [];
    this.open = settles || limitsOf(verdict).some((status) => status.permit);
    this.limited = verdict.reason === "limited" || verdict.reason === "blocked";
    visit.tickets.push(this);
    if (!verdict.allowed) visit.skipHandler();
  }

  readonly setCost = (cost: Cost): void => {
    const { tickets } = this.visit;
    let billed = tickets.filter((t) => t.terms.reserve && (t === this || t.setAmong < tickets.length));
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
    await Promise.all(this.subjects.map((limit) => this.client.reset(limit as Limit)))
      .catch((error) => this.warn(`a limit was not reset: ${messageOf(error)}`));
  };

  denial(): Denial {
    return denial(this.verdict, Boolean(this.terms.rate) && !this.terms.hits && !estimates(this.terms));
  }

  /** Takes costs from the headers or the trailers of the response. */
  readCosts(get: (field: string) => unknown): void {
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
    if (this.state !== "serving" || !this.open) return;
    this.state = "ending";
    this.status = status;
    const released = this.client.release(this.verdict);
    try {
      if (status && this.terms.counts) this.counted = await this.terms.counts(status);
    } catch (error) {
      this.warn(`counts has failed, so the request stays counted: ${messageOf(error)}`);
    }
    this.state = "ended";
    await Promise.all([released, this.update()]);
  }

  /** Settles what the request costs as far as is known now, once its response has ended. */
  async update(): Promise<void> {
    if (this.state === "ended") await Promise.all(this.accounts.map((account) => account.want(this.finalCost())));
  }

  /** Returns undefined if the estimate stays. */
  private finalCost(): Costs | undefined {
    const { terms, status } = this;
    if (!this.counted) return NOTHING;
    if (this.costs || this.badCost || this.unanswered || !estimates(terms)) return this.costs;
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
