import { setTimeout as sleep } from "node:timers/promises";
import { Batcher } from "./batch.js";
import { Call, Cluster } from "./cluster.js";
import { BadRequest, Denied, errorLog, messageOf, Refused, Unavailable, WeirError } from "./errors.js";
import { Node, Security } from "./http.js";
import { Cost, encode, Limit, namedCosts, Subject, Value } from "./request.js";
import { Json, limitsOf, LimitStatus, malformed, readRow, readStatus, readVerdict, Usage, Verdict } from "./verdict.js";

const FIRST_CHECKS = 20; // if no policy applies to any of them, that is reported
const MAX_JOBS = 10_000; // in the background; further ones are not retried

export interface ClientOptions extends Security {
  /** URLs of the nodes' HTTP ports, as a list or separated by commas. */
  nodes: string | readonly string[];
  domain: string;
  /** Milliseconds for a verdict, over all nodes. The default is 1000. */
  timeout?: number;
  /** Whether a check is allowed if no node answers or the key is refused. The default is true. */
  failOpen?: boolean;
  /** Gets the errors that are not thrown. By default they go to console.warn. */
  onError?: (error: WeirError) => void;
}

export interface Abortable {
  /** Ends the wait for the call. Its hits may still count, but its permits and its reservation are given back. */
  signal?: AbortSignal;
}

export interface CallOptions extends Abortable {
  hits?: number;
}

export interface AdjustOptions extends CallOptions {
  /** Only the first call with a key has an effect. A call without one is not retried. */
  idempotencyKey?: string;
}

export interface BatchRequest {
  subject: Subject;
  hits?: number;
  peek?: boolean;
  domain?: string;
}

/** Hits that were taken as an estimate. They stay taken unless the reservation is settled. */
export interface Reservation {
  verdict: Verdict;
  /** Sets the real cost, releases permits and returns what is left. It is retried for 15 s and counts once. */
  settle(cost: Cost, options?: Abortable): Promise<LimitStatus[]>;
  /** Gives everything back. */
  cancel(options?: Abortable): Promise<LimitStatus[]>;
}

/** Rejects as soon as the signal aborts, and hands a result that comes later to abandon. */
function abortable<T>(signal: AbortSignal | undefined, start: () => Promise<T>, abandon?: (late: T) => unknown) {
  if (!signal) return start();
  return new Promise<T>((resolve, reject) => {
    const abort = () => reject(signal.reason);
    if (signal.aborted) return abort();
    start().then((result) => (signal.aborted ? abandon?.(result) : resolve(result))).catch(reject)
      .finally(() => signal.removeEventListener("abort", abort));
    signal.addEventListener("abort", abort, { once: true });
  });
}

/** A client of one domain. It connects at its first call. A subject is an object of attributes, or a Limit. */
export class Client {
  readonly domain: string;
  readonly failOpen: boolean;
  readonly onError: (error: WeirError) => void;
  private readonly cluster: Cluster;
  private readonly repeatable: Batcher;
  private readonly unrepeatable: Batcher;
  private readonly jobs = new Set<Promise<unknown>>();
  private unmatched = 0;

  constructor({ nodes, domain, timeout = 1000, failOpen = true, onError = errorLog(), ...security }: ClientOptions) {
    const urls = typeof nodes === "string" ? nodes.split(",") : nodes;
    if (!urls?.length || !domain || typeof timeout !== "number" || !(timeout > 0 && timeout < 2 ** 31)) {
      throw new TypeError("weir: give nodes, a domain and a positive timeout");
    }
    this.domain = domain;
    this.failOpen = failOpen;
    this.onError = onError;
    this.cluster = new Cluster(urls.map((url) => new Node(url.trim(), security)), timeout);
    this.repeatable = new Batcher(this.cluster, true);
    this.unrepeatable = new Batcher(this.cluster, false);
  }

  /** Counts a request if there is room. For leaky buckets and concurrency limits, use withPermit. */
  check(subject: Subject, options: CallOptions = {}): Promise<Verdict> {
    return this.decide(subject, options, {});
  }

  /** Checks a key against a limit such as "10/m", without a policy. */
  limit(key: Value, rate: string, options: CallOptions & Limit["options"] = {}): Promise<Verdict> {
    return this.check(new Limit(key, rate, options), options);
  }

  /** Says whether there is room, and counts nothing. */
  peek(subject: Subject, options: CallOptions = {}): Promise<Verdict> {
    return this.decide(subject, options, { peek: true });
  }

  /** Checks requests in one call; with together, all count or none. A bad one has the reason "malformed". */
  batch(requests: readonly BatchRequest[], options: Abortable & { together?: boolean } = {}): Promise<Verdict[]> {
    return abortable(options.signal, async () => {
      const checks = requests.map((r) => encode(r.domain ?? this.domain, r.subject, r.hits, { peek: r.peek }));
      const results = await this.repeatable.send(checks, Boolean(options.together))
        .catch((error) => checks.map(() => this.noAnswer(error)));
      return results.map((result) => {
        if (!(result instanceof WeirError)) return result;
        if (result.constructor !== BadRequest) return this.noAnswer(result);
        this.onError(result); // throwing it would lose the verdicts and permits of the other requests
        return malformed();
      });
    }, (late) => Promise.all(late.map((verdict) => this.release(verdict))));
  }

  /** Takes an estimated cost, or throws Denied. */
  async reserve(subject: Subject, options: CallOptions = {}): Promise<Reservation> {
    const verdict = await this.acquire(subject, options, true);
    if (!verdict.allowed) throw new Denied(verdict);
    let attempts = 0;
    const settle = async (cost: Cost, { signal }: Abortable = {}) => {
      try {
        const call = { ...this.settlement(verdict, cost), sent: attempts++ > 0 };
        if (!verdict.reservation) return [];
        const { limits = [] } = await abortable(signal, () => this.cluster.persist(call, signal));
        return limits.map(readStatus);
      } finally {
        await this.release(verdict);
      }
    };
    return { verdict, settle, cancel: (own) => settle(0, own) };
  }

  /** Waits for the turn at a leaky bucket and holds concurrency permits while work runs, or throws Denied. */
  async withPermit<T>(subject: Subject, work: (v: Verdict) => T | Promise<T>, options: CallOptions = {}): Promise<T> {
    const verdict = await this.acquire(subject, options, false);
    if (!verdict.allowed) throw new Denied(verdict);
    try {
      return await work(verdict);
    } finally {
      await this.release(verdict);
    }
  }

  /** Gives back the permits of a verdict. */
  async release(verdict: Verdict): Promise<void> {
    const permits = limitsOf(verdict).map((status) => status.permit).filter(Boolean);
    if (permits.length === 0) return;
    const body = JSON.stringify({ permits });
    await this.detach({ route: "POST /v1/release", body, again: body }, "a permit was not released");
  }

  /** Counts hits that have happened, even beyond the limit. */
  report(subject: Subject, options: AdjustOptions = {}): Promise<Verdict> {
    return this.adjust("report", subject, options);
  }

  /** Gives hits back. */
  refund(subject: Subject, options: AdjustOptions = {}): Promise<Verdict> {
    return this.adjust("refund", subject, options);
  }

  /** Reads a customer's use of metered policies, in a period such as "2027-01". */
  async usage(customer: string, options: Abortable & { period?: string; by?: "day" | "month" } = {}): Promise<Usage> {
    if (!customer) throw new BadRequest("give a customer: an empty one would match all");
    const { period = "", by = "", signal } = options;
    const query = { domain: this.domain, key: customer, period, by, cursor: "" };
    const usage: Usage = { rows: [], lossy: false };
    do {
      const route = `GET /v1/ledger?${new URLSearchParams(Object.entries(query).filter(([, value]) => value))}`;
      const deadline = performance.now() + 30_000;
      const page = await abortable(signal, () => this.cluster.call({ route, body: "", again: "" }, deadline));
      usage.rows.push(...(page.rows ?? []).map(readRow));
      usage.lossy ||= Boolean(page.lossy);
      query.cursor = page.next_cursor;
    } while (query.cursor);
    return usage;
  }

  /** Waits for settlements in the background, and closes the connections. */
  async close(): Promise<void> {
    await Promise.all(this.jobs);
    for (const node of this.cluster.nodes) node.disconnect();
  }

  /** @internal Checks a request, and sleeps for the wait of a leaky bucket. */
  async acquire(subject: Subject, options: CallOptions, reserve: boolean): Promise<Verdict> {
    const verdict = await this.decide(subject, options, { reserve });
    if (verdict.allowed && verdict.wait > 0) {
      await sleep(Math.ceil(verdict.wait * 1000), undefined, { signal: options.signal }).catch(async (error) => {
        await this.abandon(verdict);
        throw error;
      });
    }
    return verdict;
  }

  /** @internal Settles a cost, and reports a failure to onError. */
  async commit(verdict: Verdict, cost: Cost): Promise<void> {
    if (verdict.reservation && limitsOf(verdict).length > 0) {
      await this.detach(this.settlement(verdict, cost), "a cost was not settled");
    }
  }

  private abandon(verdict: Verdict): Promise<unknown> {
    return Promise.all([this.release(verdict), this.commit(verdict, 0)]);
  }

  private settlement({ reservation }: Verdict, cost: Cost): Call {
    const { "": hits, ...costs } = namedCosts(cost);
    const body = { reservation, hits, costs: Object.keys(costs).length > 0 ? costs : undefined };
    return { route: "POST /v1/settle", body: JSON.stringify(body), again: JSON.stringify({ ...body, repeat: true }) };
  }

  /** Waits for one attempt of a call. Retries go on in the background. */
  private detach(call: Call, failure: string): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, this.cluster.timeout);
      const job = (this.jobs.size < MAX_JOBS ? this.cluster.persist(call) : this.cluster.call(call))
        .catch((error) => this.onError(new WeirError(`${failure}: ${messageOf(error)}`)))
        .finally(() => {
          this.jobs.delete(job);
          clearTimeout(timer);
          resolve();
        });
      this.jobs.add(job);
    });
  }

  private decide(subject: Subject, { hits, signal }: CallOptions, flags: Json): Promise<Verdict> {
    const batcher = flags.reserve ? this.unrepeatable : this.repeatable;
    return abortable(signal, async () => {
      try {
        return this.watch(await batcher.check(encode(this.domain, subject, hits, flags)));
      } catch (error) {
        return this.noAnswer(error);
      }
    }, (late) => this.abandon(late));
  }

  private adjust(kind: string, subject: Subject, { hits, idempotencyKey, signal }: AdjustOptions): Promise<Verdict> {
    return abortable(signal, async () => {
      const body = encode(this.domain, subject, hits, { [kind]: true, idempotency_key: idempotencyKey || undefined });
      if (!idempotencyKey) return this.unrepeatable.check(body);
      const call = { route: "POST /v1/check", body, again: body, expect: "allowed" };
      return readVerdict(await this.cluster.persist(call, signal));
    });
  }

  /** Reports a client that limits nothing. Nodes allow all requests of a domain that they do not know. */
  private watch(verdict: Verdict): Verdict {
    if (this.unmatched >= FIRST_CHECKS || verdict.policy === "_inline") return verdict;
    this.unmatched = verdict.reason !== "no_policy" || verdict.others.length > 0 ? Infinity : this.unmatched + 1;
    if (this.unmatched === FIRST_CHECKS) {
      this.onError(new WeirError(`no policy applied to the first ${FIRST_CHECKS} checks: ` +
        `check the domain ${this.domain} and the names of the attributes`));
    }
    return verdict;
  }

  private noAnswer(error: unknown): Verdict {
    if (!(error instanceof Unavailable || error instanceof Refused)) throw error;
    const Kind = error.constructor as typeof WeirError;
    this.onError(new Kind(`requests ${this.failOpen ? "pass without a limit" : "are denied"}: ${error.message}`));
    const reason = this.failOpen ? "no_policy" : "unavailable";
    return readVerdict({ allowed: this.failOpen, reason, degraded: true, degraded_reason: "no_answer" });
  }
}
