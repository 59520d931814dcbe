// noAnswer: "local" decides by the last verdicts. docs/sdks.md has the rules.

import type { Costs } from "./account.js";
import { Backlog, Report, seconds } from "./backlog.js";
import { lacksAnswer, Result } from "./batch.js";
import { Sent, sentChecks } from "./check-id.js";
import type { Count } from "./count.js";
import { WeirError } from "./errors.js";
import type { Ask, KnownPolicy } from "./known.js";
import { Charge, Memory } from "./memory.js";
import { Json, readStatus, readVerdict, Verdict } from "./verdict.js";

const MARKED = { degraded: true, degraded_reason: "no_answer" };
const UNAVAILABLE: Json = { allowed: false, reason: "unavailable" };

/** Sends requests with further flags. */
type Send = (more: Json) => Promise<Result[]>;

/** A request that was admitted without a node. A settlement changes what is reported of it. */
class Admitted {
  private ask: Ask;
  private report?: Report;

  constructor(
    private readonly backlog: Backlog, private readonly estimate: Ask, private readonly charges: Charge[],
    private readonly at: number, sent?: Sent,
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
    if (!onlyPermits) this.report = this.backlog.add(this.ask, this.charges, this.at, sent);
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
function withoutCounts([first]: KnownPolicy[], charges: Charge[]): Json | undefined {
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
    ...readVerdict({ reason: status.allowed ? "ok" : "limited", policy_version: policy.version }), ...status,
    others: rest.map((other) => other.status), response: status.allowed ? undefined : policy.response,
  };
}

/** The memory and the backlog of one client. */
export class Local {
  readonly memory = new Memory();

  /** With startsClosed, the requests of a domain are denied until it has had a verdict. */
  constructor(
    readonly backlog: Backlog, private readonly onError: (error: WeirError) => void, private readonly startsClosed: boolean,
  ) {}

  /** Counts permits for another ttl. Returns the seconds until the first expires, or 0 if one is no longer held. */
  renew(permits: string[]): number {
    return Math.min(...permits.map((permit) => this.memory.renew(permit, seconds())));
  }

  /** Has nodes decide requests and remembers their verdicts. It decides those that get no answer. */
  async check(asks: Ask[], send: Send, together: boolean): Promise<Result[]> {
    let results: Result[];
    try {
      results = await this.remembered(asks, send);
    } catch (error) {
      if (!lacksAnswer(error)) throw error;
      results = asks.map(() => error);
    }
    const cause = results.find(lacksAnswer);
    if (!cause) return results;
    const Kind = cause.constructor as typeof WeirError;
    this.onError(new Kind(`requests are limited by the last verdicts: ${cause.message}`));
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
      if (!(result instanceof WeirError)) this.memory.learn(asks[i], result, asked, seconds());
    });
    return results;
  }

  /** Takes the hits of all requests or of none. */
  private decide(asks: Ask[], sent: (Sent | undefined)[]): Verdict[] {
    const now = seconds();
    const sums = new Map<Count, number>(); // the costs of requests that meet one count add up
    const parts = asks.map((ask) => {
      const policies = this.memory.choose(ask);
      const charges = this.memory.charges(policies, ask, now);
      const waits = charges.map(({ policy, limit, count }) => {
        const cost = limit.cost(ask) + (ask.peek ? 0 : sums.get(count) ?? 0);
        if (!ask.peek) sums.set(count, cost);
        return policy.failMode === "open" && Number.isFinite(cost) ? 0 : count.retryAfter(cost, now);
      });
      const awaitsFirstVerdict = this.startsClosed && !ask.limit && !this.memory.knows(ask.domain);
      return { ask, charges, waits, uncounted: awaitsFirstVerdict ? UNAVAILABLE : withoutCounts(policies, charges) };
    });
    const taken = parts.every(({ ask, waits, uncounted }) => ask.peek || (uncounted?.allowed ?? !waits.some(Boolean)));
    return parts.map(({ ask, charges, waits, uncounted }, i) => {
      const counts = taken && !ask.peek;
      const permits = charges.map((charge) => (counts ? this.memory.take(charge, charge.limit.cost(ask), now) : ""));
      const verdict = uncounted ? readVerdict({ ...MARKED, ...uncounted }) : byCounts(charges, waits, permits, now);
      verdict.local = true;
      if (counts) admitted.set(verdict, new Admitted(this.backlog, ask, charges, now, sent[i]));
      return verdict;
    });
  }
}
