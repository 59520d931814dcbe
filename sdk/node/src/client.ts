import { Account, settlement } from "./account.js";
import type { Ticket } from "./admission.js";
import { Backlog } from "./backlog.js";
import { Batcher, verdictOf } from "./batch.js";
import type { Call } from "./call.js";
import { Cluster, REPEAT_TIME } from "./cluster.js";
import type { RulesSource } from "./domain.js";
import { BadRequest, Denied, errorLog, messageOf, Refused, Unavailable, UnknownOutcome, WeirError } from "./errors.js";
import { Fetcher } from "./fetcher.js";
import { Ask, askOf } from "./known.js";
import { Local } from "./local.js";
import { Memory } from "./memory.js";
import { Credentials, Node, sleep } from "./node.js";
import { Delivery, deliveryOf, Outbox } from "./outbox.js";
import { Renewer, weakly } from "./renewal.js";
import {
  Attributes, Cost, encode, Limit, MAX_HITS, namedCosts, newId, sentAttributes, Subject, Value,
} from "./request.js";
import {
  Json, limitsOf, LimitStatus, malformed, readRow, readStatus, readVerdict, RecordChange, Usage, Verdict,
} from "./verdict.js";
import { pauseAfter, waitForTurn } from "./wait.js";
import { CountWatch } from "./watch.js";

const FIRST_CHECKS = 20; // if no policy applies to any of them, that is reported
const MAX_JOBS = 10_000; // in the background; further ones are not retried
const MAX_RETRYING = 16; // settlements and cancels with retries of their own; further ones wait in the outbox
const MAX_ADMISSIONS = 1_000_000; // that close ends

export interface BaseOptions extends Credentials {
  /** URLs of the nodes' HTTP ports, as a list or separated by commas. */
  nodes: string | readonly string[];
  domain: string;
  /** Milliseconds for a verdict, over all nodes. The default is 1000. */
  timeout?: number;
  /**
   * What happens if no node answers or the key is refused. With "local", the default, the client goes on limiting by the
   * domain's rules. "open" allows, and "closed" denies.
   */
  noAnswer?: "open" | "closed" | "local";
  /** In place of noAnswer: true is "open", and false is "closed". */
  failOpen?: boolean;
  /** With "local": whether requests pass ("open", the default) or are denied ("closed") without rules or a verdict. */
  beforeFirstVerdict?: "open" | "closed";
  /** Gets the errors that are not thrown. By default they go to console.warn. */
  onError?: (error: WeirError) => void;
  /** Gets the background work of each request, in runtimes that would otherwise end it with the response. */
  waitUntil?: (work: Promise<unknown>) => void;
}

export interface Abortable {
  /** Ends the wait for the call. Its hits may still count, but its permits and its reservation are given back. */
  signal?: AbortSignal;
}

export interface CallOptions extends Abortable {
  hits?: number;
}

export interface WaitOptions extends CallOptions {
  /** Milliseconds to wait at most. By default there is no bound. */
  timeout?: number;
}

export interface SendOptions<T> extends WaitOptions {
  /** The policy whose key is paused. */
  policy: string;
  /** Reads the real cost from the response, or returns nothing to leave it. hits is then an estimate. */
  cost?: (response: T) => Cost | null | undefined | Promise<Cost | null | undefined>;
}

export interface HoldOptions extends CallOptions {
  /** Milliseconds for which the call waits as wait does, instead of throwing Denied. It may be Infinity. */
  wait?: number;
}

export interface AdjustOptions extends CallOptions {
  /** Only the first call with a key has an effect. A call without one is not retried. */
  idempotencyKey?: string;
  /** How many seconds ago the hits happened, up to seven days. It needs an `idempotencyKey`. */
  age?: number;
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
  /**
   * Sets the real cost, releases permits and returns what is left. It is retried for 15 s and counts once. If no node
   * has answered the reservation, the cost is counted in the background and nothing is returned.
   */
  settle(cost: Cost, options?: Abortable): Promise<LimitStatus[]>;
  /** Gives everything back. */
  cancel(options?: Abortable): Promise<LimitStatus[]>;
}

type Health = Pick<Verdict, "degradedReason">;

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

/** The calls of a client, however it reaches the nodes. */
export class BaseClient {
  readonly domain: string;
  readonly failOpen: boolean;
  readonly onError: (error: WeirError) => void;
  private readonly cluster: Cluster;
  private readonly repeatable: Batcher;
  private readonly unrepeatable: Batcher;
  private readonly renewer: Renewer;
  private readonly outbox: Outbox;
  private readonly jobs = new Map<Promise<unknown>, number>(); // with the times at which they began
  private readonly admissions = new Set<{ deref(): Ticket | undefined }>();
  private readonly waitUntil: BaseOptions["waitUntil"];
  /** @internal */
  readonly local?: Local;
  private unmatched = 0;
  /** @internal How many limiters were made at each place in the code. */
  readonly places = new Map<string, number>();
  /** @internal Whether one of them has had a request. */
  serving = false;
  /** @internal */
  readonly counts = new CountWatch((message) => this.onError(new WeirError(message)));

  protected constructor(
    options: BaseOptions, nodeAt: (url: string) => Node, sharesCalls: boolean,
    sourceOf?: (urls: string[], warn: (message: string) => void) => RulesSource | undefined,
  ) {
    const { nodes, domain, timeout = 1000, failOpen, onError = errorLog() } = options;
    const urls = typeof nodes === "string" ? nodes.split(",") : nodes;
    if (!urls?.length || !domain || typeof timeout !== "number" || !(timeout > 0 && timeout < 2 ** 31)) {
      throw new TypeError("weir: give nodes, a domain and a positive timeout");
    }
    const { noAnswer = failOpen === undefined ? "local" : failOpen ? "open" : "closed" } = options;
    if (!(failOpen || failOpen === undefined ? ["open", "closed", "local"] : ["closed"]).includes(noAnswer)) {
      throw new TypeError('weir: give noAnswer as "open", "closed" or "local", and leave failOpen out');
    }
    const { beforeFirstVerdict = "open" } = options;
    if (!(noAnswer === "local" ? ["open", "closed"] : ["open"]).includes(beforeFirstVerdict)) {
      throw new TypeError('weir: give beforeFirstVerdict as "open" or "closed", and only with noAnswer: "local"');
    }
    if (options.waitUntil !== undefined && typeof options.waitUntil !== "function") {
      throw new TypeError("weir: give waitUntil as a function");
    }
    this.waitUntil = options.waitUntil;
    this.domain = domain;
    this.failOpen = noAnswer !== "closed";
    this.onError = onError;
    this.cluster = new Cluster(urls.map((url) => nodeAt(url.trim())), timeout, options.key);
    this.repeatable = new Batcher(this.cluster, sharesCalls, true, (late) => this.abandon(late));
    this.unrepeatable = new Batcher(this.cluster, sharesCalls, false, (late) => this.abandon(late));
    if (noAnswer === "local") {
      const [warn, keepAlive] = [(message: string) => onError(new WeirError(message)), this.keepAlive.bind(this)];
      const memory = new Memory(sourceOf?.(this.cluster.nodes.map(({ url }) => url), warn), warn);
      this.local = new Local(memory, new Fetcher(this.cluster, memory, this.waitUntil && keepAlive),
        new Backlog(this.repeatable, this.cluster, onError, keepAlive), onError, beforeFirstVerdict === "closed");
    }
    this.renewer = new Renewer(this.cluster, onError, this.local);
    // A runtime with waitUntil ends timers together with their request, so each request makes its own retries.
    this.outbox = new Outbox(this.cluster, onError, this.waitUntil ? MAX_JOBS : MAX_RETRYING);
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
      const together = Boolean(options.together);
      const send = async (more: Json) => this.repeatable.send(
        requests.map((r) => encode(r.domain ?? this.domain, r.subject, r.hits, { peek: r.peek, ...more })), together);
      const asks = () => requests.map((r) => askOf(r.domain ?? this.domain, r.subject, r.hits, { peek: r.peek }));
      const results = await (this.local?.check(asks(), send, together) ?? send({}))
        .catch((error) => requests.map(() => this.noAnswer(error)));
      return results.map((result) => {
        if (!(result instanceof WeirError)) return result;
        if (result.constructor !== BadRequest) return this.noAnswer(result);
        this.onError(result); // throwing it would lose the verdicts and permits of the other requests
        return malformed();
      });
    }, (late) => Promise.all(late.map((verdict) => this.release(verdict))));
  }

  /**
   * Resolves when it is the request's turn, and has counted it then. It throws Denied at once if the hits never fit or
   * the turn is beyond the timeout, and Unavailable if no node answers. Once it has had a verdict, it first repeats a
   * failed call for up to 15 s. For concurrency limits, use withPermit with wait.
   */
  wait(subject: Subject, options: WaitOptions = {}): Promise<Verdict> {
    return this.waitFor(subject, options, {}, options.timeout ?? Infinity);
  }

  /** Holds back a key of a policy in all processes, and returns for how many seconds. The later end wins. */
  async pause(attributes: Attributes, policy: string, seconds: number, { signal }: Abortable = {}): Promise<number> {
    const call = this.pauseCall(attributes, policy, seconds);
    return (await abortable(signal, () => this.cluster.persist(call, signal))).paused;
  }

  /**
   * Waits as wait does, and returns what call returns: an HTTP response of someone else's API. After a status 429, or any
   * error status with Retry-After, it pauses the key in the policy. It does not repeat the call. Permits are held until
   * call returns, so read a streamed body inside it. While no node answers, noAnswer and the policy's fail_mode decide.
   */
  async send<T>(attributes: Attributes, call: () => Promise<T>, options: SendOptions<T>): Promise<T> {
    if (!options?.policy) throw new BadRequest("give the policy whose key is to pause after a status 429");
    const sharePause = async (response: unknown) => {
      const time = pauseAfter(response);
      if (time === 0) return;
      await this.pause(attributes, options.policy, time / 1000)
        .catch((error) => this.onError(new WeirError(`a pause was not shared: ${messageOf(error)}`)));
    };
    const flags = options.cost ? { reserve: true } : {};
    const verdict = await this.waitFor(attributes, options, flags, options.timeout ?? Infinity, this.failOpen);
    if (verdict.reason === "no_policy" && verdict.others.length === 0 && verdict.degradedReason !== "no_answer") {
      this.onError(new WeirError(`policy ${options.policy} does not apply to a call of send, so it did not wait: ` +
        `check the domain ${this.domain} and the names of the attributes`));
    }
    try {
      const response = await call();
      await sharePause(response);
      if (options.cost) await this.settleResponse(verdict, response, attributes, options);
      return response;
    } catch (error) { // many libraries throw the response, or an error that has it
      await sharePause((error as Json | undefined)?.response ?? error);
      throw error;
    } finally {
      await this.release(verdict);
    }
  }

  /** Takes an estimated cost, or throws Denied. */
  async reserve(subject: Subject, options: HoldOptions = {}): Promise<Reservation> {
    const verdict = await this.hold(subject, options, { reserve: true });
    if (!verdict.allowed) throw new Denied(verdict);
    let attempts = 0;
    const settle = async (cost: Cost, { signal }: Abortable = {}) => {
      try {
        const call = { ...settlement(verdict.reservation, cost), sent: attempts++ > 0 };
        if (verdict.degradedReason === "no_answer" && !call.sent) {
          void new Account(this, verdict, subject, options.hits ?? 1).want(namedCosts(cost));
        }
        if (!verdict.reservation) return [];
        const { limits = [] } = await abortable(signal, () => this.cluster.persist(call, signal));
        return limits.map(readStatus);
      } finally {
        await this.release(verdict);
      }
    };
    return { verdict, settle, cancel: (own) => settle(0, own) };
  }

  /**
   * Waits for the turn at a leaky bucket and holds concurrency permits while work runs, or throws Denied. The permits
   * are renewed. If that fails, the verdict's signal lost aborts.
   */
  async withPermit<T>(subject: Subject, work: (v: Verdict) => T | Promise<T>, options: HoldOptions = {}): Promise<T> {
    const verdict = await this.hold(subject, options, {});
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
    this.renewer.stop(permits);
    for (const permit of permits) this.local?.memory.release(permit);
    if (verdict.local) return; // no node knows its permits
    await this.detach(this.releaseAtNodes(permits), "a permit was not released", verdict);
  }

  /** Counts hits that have happened, even beyond the limit. */
  report(subject: Subject, options: AdjustOptions = {}): Promise<Verdict> {
    return this.adjust("report", subject, options);
  }

  /** Gives hits back. */
  refund(subject: Subject, options: AdjustOptions = {}): Promise<Verdict> {
    return this.adjust("refund", subject, options);
  }

  /** Clears what a key has used of a limit in code. It leaves concurrency limits alone. */
  async reset(limit: Limit, { signal }: Abortable = {}): Promise<void> {
    if (!(limit instanceof Limit)) throw new BadRequest("give a Limit: for a policy, use weir keys reset");
    this.local?.forget(askOf(this.domain, limit));
    await this.refund(limit, { hits: MAX_HITS, signal });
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
      const page = await abortable(signal, () => this.cluster.call({ route, body: "", repeatable: true }, deadline));
      usage.rows.push(...(page.rows ?? []).map(readRow));
      usage.lossy ||= Boolean(page.lossy);
      query.cursor = page.next_cursor;
    } while (query.cursor);
    return usage;
  }

  /** Changes some fields of a client's record, or creates it. Objects are merged, and null removes a field. */
  async setClient(client: string, fields: Record<string, unknown>, options: Abortable = {}): Promise<RecordChange> {
    if (!client) throw new BadRequest("give the id of a client");
    const route = `PATCH /v1/clients/${encodeURIComponent(this.domain)}/${encodeURIComponent(client)}`;
    const [body, deadline] = [JSON.stringify(fields), performance.now() + 30_000];
    const answer = await abortable(options.signal, () => this.cluster.call({ route, body, repeatable: true }, deadline));
    const { created = false, changes = [], warnings = [], period, available } = answer;
    return { created, changes, warnings, ...(period && { period }), ...(available && { available }) };
  }

  /** Adds credit to a limit such as "plan/budget", by default until the period ends. An id counts only once. */
  async grant(
    client: string, limit: string, amount: number, options: Abortable & { id: string; until?: Date },
  ): Promise<RecordChange> {
    if (!options?.id) throw new BadRequest("give the grant an id, such as that of the payment");
    return this.setClient(client, { grants: { [options.id]: { limit, amount, until: options.until } } }, options);
  }

  /** Ends open admissions, waits for their settlements, sends the late reports, and closes the connections. */
  async close(): Promise<void> {
    await Promise.all([...this.admissions].map((ticket) => ticket.deref()?.endAtClose()));
    this.renewer.close();
    this.local?.fetcher.stop();
    while (this.jobs.size > 0) await Promise.all(this.jobs.keys());
    await Promise.all([this.outbox.flush(), this.local?.backlog.flush()]);
    for (const node of this.cluster.nodes) node.disconnect();
  }

  /**
   * @internal Waits for the jobs, and sends the late reports that nodes take. It polls, since a runtime may have ended
   * a job together with its request, or may forbid to await the promise of another request.
   */
  protected async flush(): Promise<void> {
    const jobs = [...this.jobs];
    const longest = REPEAT_TIME + 2 * this.cluster.timeout;
    for (const [job, began] of jobs) {
      while (this.jobs.has(job) && performance.now() < began + longest) await sleep(10);
      this.jobs.delete(job);
    }
    await Promise.all([this.outbox.drain(), this.local?.backlog.drain()]);
  }

  /** @internal Tells the runtime of work that may outlast the response. */
  keepAlive(work: Promise<unknown>): void {
    const { waitUntil } = this; // some runtimes refuse a call with another this
    try {
      waitUntil?.(work);
    } catch (error) {
      this.onError(new WeirError(`waitUntil has failed, so costs may be lost: ${messageOf(error)}`));
    }
  }

  /** @internal Keeps the runtime alive for an open admission, and has close end it. The result is called at its end. */
  track(ticket: Ticket): () => void {
    const reference = weakly(ticket); // the permits of a ticket that nobody has kept are left to expire
    if (this.admissions.size < MAX_ADMISSIONS) this.admissions.add(reference);
    let ended: (() => void) | undefined;
    if (this.waitUntil) this.keepAlive(new Promise<void>((resolve) => (ended = resolve)));
    return () => {
      this.admissions.delete(reference);
      ended?.();
    };
  }

  /** @internal Checks a request, and sleeps for the wait of a leaky bucket. */
  async acquire(subject: Subject, options: CallOptions, flags: Json): Promise<Verdict> {
    const verdict = await this.decide(subject, options, flags);
    if (verdict.allowed) this.renewer.keep(verdict);
    if (verdict.allowed && verdict.wait > 0) await this.sleepTurn(verdict, options.signal);
    return verdict;
  }

  /** @internal Takes hits of all subjects or of none. */
  async together(subjects: Subject[], options: CallOptions, flags: Json): Promise<Verdict[]> {
    if (subjects.length === 1) return [await this.acquire(subjects[0], options, flags)];
    if (this.local) return this.orLocally(this.local, subjects, options.hits, flags);
    try {
      return await this.ask(subjects, options.hits, flags);
    } catch (error) {
      return Array<Verdict>(subjects.length).fill(this.noAnswer(error));
    }
  }

  /** @internal Returns the verdict of a peek. A failure is not reported. */
  async lookUp(subject: Subject): Promise<Verdict> {
    return verdictOf((await this.repeatable.send([encode(this.domain, subject, 1, { peek: true })], false))[0]);
  }

  /** @internal Has the mode "local" remember what a limit has used, as if it had been checked. */
  async recount(limit: Limit): Promise<void> {
    await this.local?.remembered([askOf(this.domain, limit)], () => this.ask([limit], 1, { peek: true })).catch(() => {});
  }

  /** @internal Sends a settlement or a cancel in the background, and keeps it until a node responds. */
  deliver(delivery: Delivery, verdict: Health, failure = "a cost was not settled"): Promise<void> {
    return this.detach(this.outbox.deliver(delivery, failure), failure, verdict);
  }

  private commit(reservation: string, cost: Cost, verdict: Verdict): Promise<void> {
    return this.deliver(deliveryOf(settlement(reservation, cost)), verdict);
  }

  /** @internal Runs a job in the background. It waits for one attempt, unless nodes were failing at the verdict. */
  detach(work: Promise<unknown>, failure: string, { degradedReason }: Health): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ["", "cold", "region"].includes(degradedReason) ? this.cluster.timeout : 0);
      const job = work.catch((error) => this.onError(new WeirError(`${failure}: ${messageOf(error)}`))).finally(() => {
        this.jobs.delete(job);
        clearTimeout(timer);
        resolve();
      });
      this.jobs.set(job, performance.now());
      this.keepAlive(job);
    });
  }

  /** Settles the cost that a function reads from a response. The caller gets its response in any case. */
  private async settleResponse<T>(
    verdict: Verdict, response: T, subject: Subject, { cost: read, hits = 1 }: SendOptions<T>,
  ): Promise<void> {
    try {
      const cost = await read?.(response) ?? undefined;
      if (cost === undefined) return;
      if (verdict.reservation) await this.commit(verdict.reservation, cost, verdict);
      if (verdict.degradedReason === "no_answer") await new Account(this, verdict, subject, hits).want(namedCosts(cost));
    } catch (error) {
      this.onError(new WeirError(`cost has failed, so the estimate stays counted: ${messageOf(error)}`));
    }
  }

  private hold(subject: Subject, options: HoldOptions, flags: Json): Promise<Verdict> {
    const { wait = 0 } = options;
    return wait === 0 ? this.acquire(subject, options, flags) : this.waitFor(subject, options, flags, wait);
  }

  /** With fallsBack, the client's mode decides while no node answers. */
  private waitFor(
    subject: Subject, { hits, signal }: CallOptions, flags: Json, timeout: number, fallsBack = false,
  ): Promise<Verdict> {
    const fallBack = <T>(decide: (error: Unavailable) => Promise<T>) => (error: unknown) =>
      (fallsBack && error instanceof Unavailable ? decide(error) : Promise.reject(error));
    const ask = (more: Json) => this.book(subject, hits, { ...flags, ...more })
      .catch(fallBack((error) => this.decideUnbooked(askOf(this.domain, subject, hits, flags), error)));
    const askPause = (attributes: Attributes) => this.cluster.call(this.pauseCall(attributes, "", 0))
      .catch(fallBack(async () => ({ paused: Infinity }))); // the turn is given back, and the next booking decides
    return waitForTurn({
      ask: (more) => abortable(signal, () => ask(more), (late) => this.abandon(late)),
      awaitTurn: async (verdict) => {
        this.renewer.keep(verdict);
        if (verdict.wait > 0) await this.sleepTurn(verdict, signal);
      },
      isPaused: async () => !(subject instanceof Limit) && (await abortable(signal, () => askPause(subject))).paused > 0,
      giveBack: (verdict) => this.abandon(verdict),
    }, timeout, signal);
  }

  /** Has a node decide a request that waits. The mode "local" remembers the verdict, but never gives one. */
  private async book(subject: Subject, hits: number | undefined, flags: Json): Promise<Verdict> {
    const send = (more: Json) => this.ask([subject], hits, { ...flags, ...more });
    const [result] = await (this.local?.remembered([askOf(this.domain, subject, hits, flags)], send) ?? send({}));
    return this.watch(verdictOf(result));
  }

  /** Has the mode decide a request whose booking has failed. A mode that fails closed throws the error. */
  private async decideUnbooked(ask: Ask, error: Unavailable): Promise<Verdict> {
    // The new error has no check id, because a late answer is given back and the report must then count.
    const unanswered = async () => [new Unavailable(error.message)];
    const [result] = await this.local?.check([ask], unanswered, true) ?? [this.noAnswer(error)];
    if (verdictOf(result).reason === "unavailable") throw error;
    return verdictOf(result);
  }

  private sleepTurn(verdict: Verdict, signal?: AbortSignal): Promise<void> {
    return sleep(verdict.wait * 1000, signal).catch(async (error) => {
      await this.abandon(verdict);
      throw error;
    });
  }

  private pauseCall(attributes: Attributes, policy: string, seconds: number): Call {
    if (attributes instanceof Limit || !(Number.isFinite(seconds) && seconds >= 0)) {
      throw new BadRequest("a pause needs the attributes of a policy's key, and seconds from 0 on");
    }
    const sent = Object.fromEntries(sentAttributes(attributes));
    const body = JSON.stringify({ domain: this.domain, attributes: sent, policy, seconds });
    return { route: "POST /v1/pause", body, repeatable: true, expect: "paused" };
  }

  /** Goes on to the other nodes until all permits were freed, since another side of a split may count them. */
  private async releaseAtNodes(permits: string[]): Promise<void> {
    const call = { route: "POST /v1/release", body: JSON.stringify({ permits }), repeatable: true, answeredBy: [] };
    let { released = 0 } = await (this.jobs.size < MAX_JOBS ? this.cluster.persist(call) : this.cluster.call(call));
    try {
      while (released < permits.length) released += (await this.cluster.call(call)).released ?? 0;
    } catch {
      // No further node responds, and the first one repeats the release by itself.
    }
  }

  private abandon(verdict: Verdict): Promise<unknown> {
    const token = verdict.turn || verdict.reservation;
    const reserved = token && limitsOf(verdict).length > 0;
    const cancelled = reserved && this.commit(token, 0, verdict);
    return Promise.all([this.release(verdict), cancelled]);
  }

  /** Decides subjects together. Reservations get an id, by which they are cancelled if no answer comes. */
  private async ask(subjects: Subject[], hits: number | undefined, flags: Json, asks?: Ask[]): Promise<Verdict[]> {
    const batcher = flags.reserve ? this.unrepeatable : this.repeatable;
    const own = subjects.map(() => (flags.reserve ? { ...flags, reservation_id: newId() } : flags));
    const checks = subjects.map((subject, i) => encode(this.domain, subject, hits, own[i], asks?.[i].attributes));
    try {
      return checks.length === 1 ? [await batcher.check(checks[0])] : (await batcher.send(checks, true)).map(verdictOf);
    } catch (error) {
      if (flags.reserve && error instanceof UnknownOutcome) checks.forEach((check) => this.cancel(check));
      throw error;
    }
  }

  private cancel(check: string): void {
    const body = JSON.stringify({ ...JSON.parse(check), refund: true });
    const call = { route: "POST /v1/check", body, repeatable: true, expect: "allowed" };
    const failure = "a reservation without an answer was not cancelled";
    void this.deliver(deliveryOf(call), { degradedReason: "no_answer" }, failure);
  }

  private decide(subject: Subject, { hits, signal }: CallOptions, flags: Json): Promise<Verdict> {
    return abortable(signal, async () => {
      try {
        if (this.local) return this.watch((await this.orLocally(this.local, [subject], hits, flags))[0]);
        if (flags.reserve) return this.watch((await this.ask([subject], hits, flags))[0]);
        const { results, place } = this.repeatable.join(encode(this.domain, subject, hits, flags));
        return this.watch(verdictOf(await (await results)[place]));
      } catch (error) {
        return this.noAnswer(error);
      }
    }, (late) => this.abandon(late));
  }

  /** Decides subjects together, by the last verdicts if no node answers. */
  private async orLocally(local: Local, subjects: Subject[], hits: number | undefined, flags: Json): Promise<Verdict[]> {
    const asks = subjects.map((subject) => askOf(this.domain, subject, hits, flags));
    return (await local.check(asks, (more) => this.ask(subjects, hits, Object.assign({}, flags, more), asks), true)).map(verdictOf);
  }

  private adjust(kind: string, subject: Subject, options: AdjustOptions): Promise<Verdict> {
    const { hits, idempotencyKey, age, signal } = options;
    return abortable(signal, async () => {
      const own = { [kind]: true, idempotency_key: idempotencyKey || undefined, age };
      const body = encode(this.domain, subject, hits, own);
      if (!idempotencyKey) return this.unrepeatable.check(body);
      const call = { route: "POST /v1/check", body, repeatable: true, expect: "allowed" };
      return readVerdict(await this.cluster.persist(call, signal));
    });
  }

  /** Reports a client that limits nothing. Nodes allow all requests of a domain that they do not know. */
  private watch(verdict: Verdict): Verdict {
    if (this.unmatched >= FIRST_CHECKS || verdict.policy === "_inline" || verdict.local) return verdict;
    this.unmatched = verdict.reason !== "no_policy" || verdict.others.length > 0 ? Infinity : this.unmatched + 1;
    if (this.unmatched === FIRST_CHECKS) {
      this.onError(new WeirError(`no policy applied to the first ${FIRST_CHECKS} checks: ` +
        `check the domain ${this.domain} and the names of the attributes`));
    }
    return verdict;
  }

  private noAnswer(error: unknown): Verdict {
    // The mode "local" decides all requests but those of a key that nodes have never accepted.
    if (this.local || !(error instanceof Unavailable || error instanceof Refused)) throw error;
    const Kind = error.constructor as typeof WeirError;
    this.onError(new Kind(`requests ${this.failOpen ? "pass without a limit" : "are denied"}: ${error.message}`));
    const reason = this.failOpen ? "no_policy" : "unavailable";
    return readVerdict({ allowed: this.failOpen, reason, degraded: true, degraded_reason: "no_answer" });
  }
}
