// noAnswer: "local" decides by the rules and the last verdicts, as docs/internals/writing-a-client.md describes.

import type { Costs } from "./account.js";
import { Backlog, Report, seconds } from "./backlog.js";
import { lacksAnswer, Result } from "./batch.js";
import { Sent, sentChecks } from "./check-id.js";
import type { Count } from "./count.js";
import type { Domain } from "./domain.js";
import { NoRules, Refused, WeirError } from "./errors.js";
import type { Fetcher } from "./fetcher.js";
import type { Ask } from "./known.js";
import { Charge, Choice, Memory } from "./memory.js";
import { descriptions, Json, readStatus, readVerdict, Verdict } from "./verdict.js";

const ASSUMED_RETRY = 5; // most seconds to wait after a denial by a policy that may not be the caller's
const MARKED = { degraded: true, degraded_reason: "no_answer" };
const UNAVAILABLE: Json = { allowed: false, reason: "unavailable" };

/** Sends requests with further flags. */
type Send = (more: Json) => Promise<Result[]>;

/** A request that was admitted without a node. A settlement changes what is reported of it. */
class Admitted {
  private ask: Ask;
  private report?: Report;

  constructor(
    private readonly backlog: Backlog, private readonly domain: Domain, private readonly estimate: Ask,
    private readonly charges: Charge[], private readonly at: number, sent?: Sent,
  ) {
    this.ask = estimate;
    this.owe(sent);
  }

  settle(costs: Costs): void {
    const settled = this.settled(costs);
    for (const { limit, count } of this.charges) count.take(limit.cost(settled) - limit.cost(this.ask), seconds());
    if (this.report) this.backlog.withdraw(this.report, this.ask.hits);
    this.backlog.settled();
    this.ask = settled;
    this.owe();
  }

  private owe(sent?: Sent): void {
    const onlyPermits = this.charges.length > 0 && this.charges.every(({ limit }) => limit.algorithm === "concurrency");
    if (!onlyPermits) this.report = this.backlog.add(this.domain, this.ask, this.charges.map(({ limit }) => limit), this.at, sent);
  }

  /** Returns the request that would have had some costs. */
  private settled(costs: Costs): Ask {
    const [amounts, attributes] = [new Map(Object.entries(costs)), new Map(this.estimate.attributes)];
    const weights = this.charges.map(({ limit }) => limit.weights);
    const prices = new Map(weights.flat().filter(([name]) => amounts.has(name) || attributes.has(name)));
    let hits = amounts.get("");
    if (hits !== undefined && amounts.size === 1 && prices.size > 0) { // one number is the cost of the attributes
      const [first] = [...prices.keys()].sort();
      amounts.set("*", 0).set(first, hits / Math.max(prices.get(first) ?? 1, 1e-9));
      hits = hits === 0 ? 0 : undefined;
    }
    for (const name of new Set([...prices.keys(), ...amounts.keys()])) {
      const amount = amounts.get(name) ?? amounts.get("*");
      if (name === "" || name === "*" || amount === undefined) continue;
      const whole = weights.some((one) => one.length === 1 && one[0][0] === name && one[0][1] === 1);
      attributes.set(name, (whole ? Math.ceil(amount) : amount).toFixed(9).replace(/\.?0+$/, ""));
    }
    return { ...this.estimate, attributes, hits: Math.ceil(hits ?? this.estimate.hits) };
  }
}

/** The requests of local verdicts that have taken hits. */
export const admitted = new WeakMap<Verdict, Admitted>();

/** Reports whether a limit denies every request while no node responds. */
const needsNode = ({ policy, limit }: Charge) => policy.failMode === "closed" || (limit.prepaid && policy.failMode !== "open");

/** Returns the JSON of the verdict on a request that no count decides. */
function withoutCounts(chosen: Choice[], charges: Charge[]): Json | undefined {
  const first = chosen.at(0)?.policy;
  if (first?.access === "block") return { allowed: false, reason: "blocked", by: first.name };
  if (first?.access) return { allowed: true, reason: "exempt", by: first.name };
  if (charges.some(needsNode)) return UNAVAILABLE;
  return charges.length > 0 ? undefined : { allowed: true, reason: first ? "exempt" : "no_policy" };
}

/** Returns the verdict of the longest denial, or else of the limit with the least room. */
function byCounts(charges: Charge[], waits: number[], permits: string[], now: number): Verdict {
  const length = (wait: number) => (wait < 0 ? Number.MAX_VALUE : wait);
  const [{ status, policy }, ...rest] = charges.map(({ policy: own, limit, count }, i) => ({
    policy: own,
    status: readStatus({
      ...MARKED, ...count.describe(now), allowed: waits[i] === 0, policy: own.name, limit_name: limit.name,
      retry_after: waits[i], permit: permits[i],
    }),
  })).sort(({ status: a }, { status: b }) => length(b.retryAfter) - length(a.retryAfter) || a.remaining - b.remaining);
  return {
    ...readVerdict({ reason: status.allowed ? "ok" : "limited" }), ...status,
    others: rest.map((other) => other.status), response: status.allowed ? undefined : policy.response,
  };
}

/** The memory and the backlog of one client. */
export class Local {
  /** A peek may have other numbers than the key's checks, so its verdict is kept apart from theirs. */
  private readonly peeks: Memory;

  /** With startsClosed, the requests of a domain are denied until it has rules or a verdict. */
  constructor(
    readonly memory: Memory, readonly fetcher: Fetcher, readonly backlog: Backlog,
    private readonly onError: (error: WeirError) => void, private readonly startsClosed: boolean,
  ) {
    this.peeks = new Memory(memory.source, memory.warn, memory.domains);
  }

  forget(ask: Ask): void {
    for (const memory of [this.memory, this.peeks]) memory.forget(ask);
  }

  /** Counts permits for another ttl. Returns the seconds until the first expires, or 0 if one is no longer held. */
  renew(permits: string[]): number {
    return Math.min(...permits.map((permit) => this.memory.renew(permit, seconds())));
  }

  /**
   * Has nodes decide requests and remembers their verdicts. It decides those that get no answer. It throws Refused for a key
   * that was never accepted. If that holds only for some requests, those are denied.
   */
  async check(asks: Ask[], send: Send, together: boolean): Promise<Result[]> {
    let results: Result[];
    try {
      results = await this.remembered(asks, send);
    } catch (error) {
      if (!lacksAnswer(error)) throw error;
      results = asks.map(() => error);
    }
    if (!results.some(lacksAnswer)) return results;
    const refused = asks.map(({ domain }) => this.memory.domain(domain))
      .flatMap(({ rules, accepted }, i) => (results[i].constructor === Refused && !rules && !accepted ? i : []));
    for (const i of refused) {
      const mistake = new Refused(`the key is refused, and the client has no rules: ${(results[i] as Refused).message}`);
      this.onError(mistake);
      if (refused.length === asks.length) throw mistake;
      results[i] = readVerdict({ ...MARKED, ...UNAVAILABLE });
    }
    const cause = results.find(lacksAnswer);
    if (!cause) return results;
    const Kind = cause.constructor as typeof WeirError;
    this.onError(!this.startsClosed && asks.some((ask, i) => lacksAnswer(results[i]) && this.lacksPolicies(ask)) ?
      new NoRules(`requests pass without a limit, because the client has no rules: ${cause.message}`) :
      new Kind(`requests are limited by the last verdicts: ${cause.message}`));
    const unanswered = [...results.keys()].filter((i) => lacksAnswer(results[i]));
    for (const group of together ? [unanswered] : unanswered.map((i) => [i])) {
      const sent = group.map((i) => sentChecks.get(results[i])?.[i]);
      this.decide(group.map((i) => asks[i]), sent).forEach((verdict, j) => (results[group[j]] = verdict));
    }
    return results;
  }

  /** Has nodes decide requests, and remembers their verdicts. */
  async remembered(asks: Ask[], send: Send): Promise<Result[]> {
    const resumed = this.backlog.resume();
    if (resumed) await resumed;
    const asked = seconds();
    const results = await send({ describe: true });
    results.forEach((result, i) => {
      if (result instanceof WeirError || result.reason === "unavailable") return;
      const [ask, description] = [asks[i], descriptions.get(result)];
      descriptions.delete(result); // the garbage collector is slow to free the values of a WeakMap
      (ask.peek ? this.peeks : this.memory).learn(ask, result, description, asked, seconds());
      if (!ask.limit) this.fetcher.see(this.memory.domain(ask.domain), description);
    });
    return results;
  }

  private lacksPolicies(ask: Ask): boolean {
    const { rules, version } = this.memory.domain(ask.domain);
    return !ask.limit && !rules && version === undefined;
  }

  /** Takes the hits of all requests or of none. */
  private decide(asks: Ask[], sent: (Sent | undefined)[]): Verdict[] {
    const now = seconds();
    const sums = new Map<Count, number>(); // the costs of requests that meet one count add up
    const judge = (ask: Ask, memory: Memory) => {
      const chosen = memory.choose(ask);
      const charges = memory.charges(chosen, ask, now);
      const waits = charges.map(({ policy, limit, count, assumed }) => {
        const cost = limit.cost(ask) + (ask.peek ? 0 : sums.get(count) ?? 0);
        if (!ask.peek) sums.set(count, cost);
        const wait = policy.failMode === "open" && Number.isFinite(cost) ? 0 : count.retryAfter(cost, now);
        return assumed && (wait < 0 || wait > ASSUMED_RETRY) ? ASSUMED_RETRY : wait;
      });
      const uncounted = this.startsClosed && this.lacksPolicies(ask) ? UNAVAILABLE : withoutCounts(chosen, charges);
      const told = charges.some(({ count }) => count.toldAt);
      return { ask, charges, waits, uncounted, told, fits: uncounted?.allowed ?? !waits.some(Boolean) };
    };
    const parts = asks.map((ask) => { // earlier peeks decide a peek if they deny it, or if checks have told nothing
      const own = judge(ask, this.memory);
      const peeked = ask.peek && own.fits ? judge(ask, this.peeks) : own;
      return (!peeked.fits && peeked.uncounted !== UNAVAILABLE) || (peeked.told && !own.told) ? peeked : own;
    });
    const taken = parts.every(({ ask, fits }) => ask.peek || fits);
    return parts.map(({ ask, charges, waits, uncounted }, i) => {
      const [counts, domain] = [taken && !ask.peek, this.memory.domain(ask.domain)];
      const permits = charges.map((charge) => (counts ? this.memory.take(charge, charge.limit.cost(ask), now) : ""));
      const verdict = uncounted ? readVerdict({ ...MARKED, ...uncounted }) : byCounts(charges, waits, permits, now);
      [verdict.local, verdict.policyVersion] = [true, ask.limit ? 0 : domain.version ?? 0];
      if (counts) admitted.set(verdict, new Admitted(this.backlog, domain, ask, charges, now, sent[i]));
      return verdict;
    });
  }
}
