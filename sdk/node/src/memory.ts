// What the last verdicts said, for noAnswer: "local". docs/sdks.md has the rules. Times are in seconds.

import { Count, Permit } from "./count.js";
import { Ask, describeByItself, KnownLimit, KnownPolicy, policyOfLimit, statusAt } from "./known.js";
import { newId } from "./request.js";
import { descriptions, Json, Verdict } from "./verdict.js";

const MAX_DOMAINS = 1024;
const MAX_POLICIES = 256; // of a domain
const MAX_ENTRIES = 50_000; // of each table
const EVICTION_SAMPLE = 8; // entries, of which a full table evicts the least used one
const LOW_PRESSURE = 0.05; // an entry that has used less of its limits ends the sample
const LEAST_TTL = 1; // of a permit that the client gives; a denial shows only a part of a limit's ttl

/** Begins a permit that the client has given by itself, of which no node is told. */
export const LOCAL_PREFIX = "local:";

/** The counts of a policy's limits for one key, or whether a policy applies, or a permit. */
interface Entry {
  counts: Count[];
  applies?: boolean;
  blocked?: boolean;
  permit?: Permit;
}

/** One limit that applies to a request, with the count of the request's key. */
export interface Charge {
  policy: KnownPolicy;
  limit: KnownLimit;
  count: Count;
}

/** Returns the first item with the lowest score. */
function lowest<T>(items: T[], score: (item: T) => number): T {
  const scores = items.map(score);
  return items[scores.indexOf(Math.min(...scores))];
}

/** Says how much would be lost with an entry. */
const pressureOf = ({ blocked, counts, permit }: Entry, now: number): number =>
  Math.max(blocked || (permit && permit.expires > now) ? 2 : 0, ...counts.map((count) => count.pressure(now)));

class Table extends Map<string, Entry> {
  /** It stands at the oldest entry. It is made at the first eviction, since it keeps replaced storage alive. */
  private hand?: Iterator<[string, Entry]>;

  put(id: string, entry: Entry, now: number): Entry {
    if (this.size >= MAX_ENTRIES && !this.has(id)) this.evict(now);
    this.set(id, entry);
    return entry;
  }

  /** Returns the entry of a key, if it has a count for each limit of its policy. */
  of(id: string, policy: KnownPolicy): Entry | undefined {
    const entry = this.get(id);
    return entry?.counts.length === policy.limits.length ? entry : undefined;
  }

  /** The entries of the sample that stay become the newest, so that the next sample has the oldest of the others. */
  private evict(now: number): void {
    let [victim, least] = ["", Infinity];
    for (let looks = 0; looks < EVICTION_SAMPLE;) {
      const next = this.hand?.next();
      if (!next || next.done) {
        this.hand = this.entries();
        continue;
      }
      const [id, entry] = next.value;
      const pressure = pressureOf(entry, now);
      this.delete(id);
      if (pressure < LOW_PRESSURE) return;
      if (pressure < least) [victim, least] = [id, pressure];
      this.set(id, entry);
      looks++;
    }
    this.delete(victim);
  }
}

const unused = (policy: KnownPolicy): Entry => ({ counts: policy.limits.map(() => new Count()) });

export class Memory {
  /** Those of each domain that has had a verdict, in the order of their ranks. */
  private readonly policies = new Map<string, KnownPolicy[]>();
  /** The counts that nodes gave are apart from those of other keys, which therefore cannot evict them. */
  private readonly told = new Table();
  private readonly assumed = new Table();
  /** Whether a partial policy applied, by the attributes that it depends on. */
  private readonly applies = new Table();
  /** Those that the client holds. */
  private readonly permits = new Table();

  learn(ask: Ask, verdict: Verdict, asked: number, now: number): void {
    if (verdict.reason === "unavailable") return;
    const learnCounts = (policy: KnownPolicy, limits: Json[]) => {
      const id = policy.keyId(ask);
      const { counts } = this.told.of(id, policy) ?? this.told.put(id, this.assumed.of(id, policy) ?? unused(policy), now);
      if (this.assumed.size > 0) this.assumed.delete(id);
      limits.forEach(({ place }, i) => {
        const [status, limit] = [statusAt(verdict, place), policy.limits[i]];
        counts[i].learn(status, limit.cost(ask), asked, now);
        if (ask.limit?.options.anchor) counts[i].leaveGrid();
        if (status.algorithm === "concurrency") limit.ttl = Math.max(limit.ttl, status.reset);
        if (status.permit) this.hold(status.permit, counts[i], limit.cost(ask), status.reset, now);
      });
    };
    if (ask.limit) return learnCounts(policyOfLimit(ask.domain, ask.limit), [{ place: 0 }]);
    this.addDomain(ask.domain);
    const description: Json[] | undefined = descriptions.get(verdict)?.policies;
    descriptions.delete(verdict); // the garbage collector is slow to free the values of a WeakMap
    const applied = (description ?? describeByItself(ask, verdict)).map((described) => {
      const policy = this.learnPolicy(ask.domain, described, verdict);
      policy.seenAt = now;
      if (!verdict.allowed && verdict.policy === policy.name) policy.response = verdict.response;
      if (policy.partial && this.learnApplies(policy, ask, true, now)) policy.callers++;
      if (described.limits) learnCounts(policy, described.limits);
      return policy;
    });
    if (description) this.learnAbsent(ask, applied, now);
  }

  /** Returns the known policies that apply to a request. A record or list that decides is the only one. */
  choose(ask: Ask): KnownPolicy[] {
    if (ask.limit) return [policyOfLimit(ask.domain, ask.limit)];
    const chosen = new Map<string, KnownPolicy>(); // by group
    const uncertain = [];
    const fitting = (this.policies.get(ask.domain) ?? []).filter((policy) => policy.fits(ask));
    for (const policy of fitting.sort((a, b) => a.rankFor(ask) - b.rankFor(ask))) {
      if (chosen.has(policy.group)) continue;
      const applies = this.appliesTo(policy, ask);
      if (applies && policy.access) return [policy];
      if (applies) chosen.set(policy.group, policy);
      const mayBePlan = policy.limits.length > 0 && !policy.undescribed && !policy.admitsNothing;
      if (applies === undefined && mayBePlan) uncertain.push(policy);
    }
    return this.withMostGenerous(chosen, uncertain, ask);
  }

  charges(policies: KnownPolicy[], ask: Ask, now: number): Charge[] {
    return policies.filter((policy) => policy.limits.length > 0).flatMap((policy) => {
      const id = policy.keyId(ask);
      const entry = this.told.of(id, policy) ?? this.assumed.of(id, policy) ?? this.assumed.put(id, unused(policy), now);
      return policy.limits.map((limit, i) => {
        const count = entry.counts[i];
        if (ask.limit || !count.toldAt) count.renumber(limit); // the newest numbers decide
        return { policy, limit, count };
      });
    });
  }

  forget(ask: Ask): void {
    for (const policy of this.choose(ask)) {
      for (const table of [this.told, this.assumed]) table.delete(policy.keyId(ask));
    }
  }

  /** Reports whether a domain has had a verdict. */
  knows(domain: string): boolean {
    return this.policies.has(domain);
  }

  /** Counts a request that the client admits by itself, and returns its permit if it gets one. */
  take({ limit, count }: Charge, cost: number, now: number): string {
    if (limit.algorithm !== "concurrency" || cost === 0) {
      count.take(cost, now);
      return "";
    }
    const token = LOCAL_PREFIX + newId();
    this.hold(token, count, cost, Math.max(limit.ttl, LEAST_TTL), now);
    return token;
  }

  release(token: string): void {
    const permit = this.permits.get(token)?.permit;
    permit?.count.release(permit);
    this.permits.delete(token);
  }

  /** Counts a permit for another ttl and returns that, or 0 if it is no longer held. */
  renew(token: string, now: number): number {
    const permit = this.permits.get(token)?.permit;
    if (!permit || permit.expires <= now) return 0;
    permit.expires = now + permit.ttl;
    return permit.ttl;
  }

  /** Counts a permit until it is released or expires. */
  private hold(token: string, count: Count, places: number, ttl: number, now: number): void {
    const permit = { places, ttl, expires: now + ttl, count };
    count.hold(permit, now);
    this.permits.put(token, { counts: [], permit }, now);
  }

  private addDomain(domain: string): void {
    if (this.knows(domain)) return;
    if (this.policies.size === MAX_DOMAINS) this.policies.delete([...this.policies.keys()][0]);
    this.policies.set(domain, []);
  }

  /** Records whether a partial policy applies to the caller of a request, and reports whether that is new. */
  private learnApplies(policy: KnownPolicy, ask: Ask, applies: boolean, now: number): boolean {
    const id = policy.idBy(policy.dependsOn, ask);
    if (this.applies.get(id)?.applies === applies) return false;
    this.applies.put(id, { counts: [], applies, blocked: policy.access === "block" }, now);
    return true;
  }

  private learnPolicy(domain: string, described: Json, verdict: Verdict): KnownPolicy {
    const { group = "", name, access = "", limits = [] } = described;
    const [id, known] = [`${domain} ${group} ${name} ${access} `, this.policies.get(domain) ?? []];
    const earlier = known.find((policy) => policy.id === id);
    if (earlier?.isCurrent(described, verdict)) return earlier;
    const policy = new KnownPolicy(id, described, limits.map((limit: Json) => {
      const { limitName, algorithm } = statusAt(verdict, limit.place);
      return new KnownLimit(limit, limitName, algorithm);
    }), verdict.policyVersion);
    if (earlier) [policy.response, policy.optional] = [earlier.response, earlier.optional];
    if (earlier) [policy.callers, policy.planless] = [earlier.callers, earlier.planless];
    const replaced = earlier ?? (known.length === MAX_POLICIES ? lowest(known, (other) => other.seenAt) : undefined);
    this.policies.set(domain, [...known.filter((other) => other !== replaced), policy].sort((a, b) => a.rank - b.rank));
    return policy;
  }

  /** Draws conclusions from the known policies that fit a request and were not applied to it. */
  private learnAbsent(ask: Ask, applied: KnownPolicy[], now: number): void {
    const known = this.policies.get(ask.domain) ?? [];
    for (const policy of known.filter((other) => !applied.includes(other))) {
      const outranks = (p: KnownPolicy) => p.access || (p.group === policy.group && p.rankFor(ask) < policy.rankFor(ask));
      if (policy.access) {
        this.applies.delete(policy.idBy(policy.dependsOn, ask));
      } else if (!policy.fits(ask) || applied.some(outranks)) {
        continue;
      } else if (policy.partial && !policy.undescribed) {
        policy.optional ||= applied.every((p) => p.group !== policy.group);
        const planless = !applied.some((p) => p.isPlan || p.group === policy.group);
        if (this.learnApplies(policy, ask, false, now) && planless) policy.planless++;
      } else {
        known.splice(known.indexOf(policy), 1);
      }
    }
  }

  /**
   * Adds the most generous policy that may apply in each group in which the caller's plan is not known. A group with an
   * optional policy is an exception for some callers, and is left out, except for its plans. Of the optional plans
   * that are alone in their groups, a caller without another plan gets the most generous. Plans are left out too if
   * most callers have had none.
   */
  private withMostGenerous(chosen: Map<string, KnownPolicy>, uncertain: KnownPolicy[], ask: Ask): KnownPolicy[] {
    const known = [...chosen.values()].filter((policy) => policy.partial || this.counted(policy, ask));
    const lacked = new Set(uncertain.filter((policy) => policy.optional).map((policy) => policy.group));
    const withPlan = uncertain.reduce((sum, { isPlan, callers }) => sum + (isPlan ? callers : 0), 0);
    const lonePlans = [];
    for (const policy of uncertain.filter((p) => !lacked.has(p.group) || (p.isPlan && p.planless <= withPlan))) {
      const other = chosen.get(policy.group);
      if (policy.optional && this.aloneInGroup(policy, ask)) {
        lonePlans.push(policy);
      } else if (!other || (!known.includes(other) && policy.generosity > other.generosity)) {
        chosen.set(policy.group, policy);
      }
    }
    const all = [...chosen.values()];
    const needsPlan = lonePlans.length > 0 && !all.some((policy) => policy.isPlan);
    return needsPlan ? [...all, lowest(lonePlans, (plan) => -plan.generosity)] : all;
  }

  private aloneInGroup(policy: KnownPolicy, ask: Ask): boolean {
    return !this.policies.get(ask.domain)?.some((other) => other !== policy && other.group === policy.group && other.fits(ask));
  }

  /** Reports whether a policy applies to a request that fits it, or undefined if no verdict has shown that. */
  private appliesTo(policy: KnownPolicy, ask: Ask): boolean | undefined {
    if (!policy.partial) return true;
    if (policy.access === "block" && this.applies.has(policy.idBy(policy.dependsOn, ask, true))) return true;
    return this.applies.get(policy.idBy(policy.dependsOn, ask))?.applies ?? (this.counted(policy, ask) || undefined);
  }

  private counted(policy: KnownPolicy, ask: Ask): boolean {
    return policy.key.length > 0 && this.told.has(policy.keyId(ask));
  }
}
