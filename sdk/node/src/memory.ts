// What the last verdicts said, for noAnswer: "local". docs/sdks.md has the rules. Times are in seconds.

import { Count, Permit } from "./count.js";
import { Domain, RulesSource } from "./domain.js";
import { messageOf } from "./errors.js";
import { Ask, callerId, KnownLimit, KnownPolicy, policyOfLimit, statusAt, TIER } from "./known.js";
import { newId } from "./request.js";
import { Json, LimitStatus, reread, Verdict } from "./verdict.js";

export const MAX_DOMAINS = 1024;
const MAX_DEPENDENCIES = 64; // of a domain
const MAX_ENTRIES = 50_000; // of each table
const EVICTION_SAMPLE = 8; // entries, of which a full table evicts the least used one
const LOW_PRESSURE = 0.05; // an entry that has used less of its limits ends the sample
const LEAST_TTL = 1; // of a permit that the client gives; a denial shows only a part of a limit's ttl

/** Begins a permit that the client has given by itself, of which no node is told. */
export const LOCAL_PREFIX = "local:";

/** The counts of a key by the names of their limits, or what verdicts have shown of a caller, or a permit. */
interface Entry {
  counts?: Map<string, Count>;
  applies?: Map<string, boolean>; // by the ids of partial policies
  blocked?: boolean;
  tier?: string;
  permit?: Permit;
}

/** A policy that applies. It is assumed if a node might choose another one, or none. */
export interface Choice {
  policy: KnownPolicy;
  assumed?: boolean;
}

/** One limit that applies to a request, with the count of the request's key. */
export interface Charge extends Choice {
  limit: KnownLimit;
  count: Count;
}

/** Says how much would be lost with an entry. */
const pressureOf = ({ blocked, counts, permit }: Entry, now: number): number =>
  Math.max(blocked || (permit && permit.expires > now) ? 2 : 0, ...[...counts?.values() ?? []].map((count) => count.pressure(now)));

class Table extends Map<string, Entry> {
  /** It stands at the oldest entry. It is made at the first eviction, since it keeps replaced storage alive. */
  private hand?: Iterator<[string, Entry]>;

  put(id: string, entry: Entry, now: number): Entry {
    if (this.size >= MAX_ENTRIES && !this.has(id)) this.evict(now);
    this.set(id, entry);
    return entry;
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

function countIn(entry: Entry, { name }: KnownLimit): Count {
  entry.counts ??= new Map();
  return entry.counts.get(name) ?? entry.counts.set(name, new Count()).get(name) as Count;
}

export class Memory {
  /** The counts that nodes gave are apart from those of other keys, which therefore cannot evict them. */
  private readonly told = new Table();
  private readonly assumed = new Table();
  /** Whether partial policies applied, by the attributes that they depend on. */
  private readonly applies = new Table();
  /** The callers that have had a verdict, with the tiers of their records. */
  private readonly tiers = new Table();
  /** Those that the client holds. */
  private readonly permits = new Table();

  constructor(
    readonly source?: RulesSource, readonly warn?: (message: string) => void, readonly domains = new Map<string, Domain>(),
  ) {}

  /** Returns what is known of a domain. A new one begins with the rules of the source, and may evict another. */
  domain(name: string): Domain {
    const domain = this.domains.get(name) ?? new Domain(name);
    if (this.domains.has(name)) return domain;
    if (this.domains.size === MAX_DOMAINS) this.domains.delete(this.domains.keys().next().value as string);
    this.domains.set(name, domain);
    try {
      const rules = this.source?.read(name);
      if (rules !== undefined) domain.setRules(rules, 0); // without their tag, so that a node's rules replace them in any case
    } catch (error) {
      this.warn?.(`${this.source?.name(name)} is ignored: ${messageOf(error)}`);
    }
    return domain;
  }

  learn(ask: Ask, verdict: Verdict, description: Json | undefined, asked: number, now: number): void {
    const learnCount = (policy: KnownPolicy, limit: KnownLimit, status: LimitStatus) => {
      const id = policy.keyId(ask);
      const count = countIn(this.told.get(id) ?? this.told.put(id, this.assumed.get(id) ?? {}, now), limit);
      if (this.assumed.size > 0) this.assumed.delete(id);
      count.learn(status, limit.cost(ask), asked, now);
      count.stated = limit.limit;
      if (ask.limit?.options.anchor) count.leaveGrid();
      if (status.algorithm === "concurrency") limit.ttl = Math.max(limit.ttl, status.reset);
      if (status.permit) this.hold(status.permit, count, limit.cost(ask), status.reset, now);
    };
    const [domain, tag, inline] = [this.domain(ask.domain), description?.rules, ask.limit && policyOfLimit(ask.domain, ask.limit)];
    domain.accepted = true;
    if (inline) return learnCount(inline, inline.limits[0], verdict);
    domain.version = verdict.policyVersion;
    const places: number[] = [];
    const applied: KnownPolicy[] = (description?.policies ?? []).map((described: Json) => {
      const policy = domain.learnPolicy(described, verdict, tag);
      described.limits?.forEach(({ place }: Json, i: number) => {
        places.push(place);
        learnCount(policy, policy.limits[i], statusAt(verdict, place));
      });
      return domain.policy(policy.id);
    });
    [verdict, ...verdict.others].forEach((status, place) => {
      const rule = domain.byName.get(status.policy);
      const limit = rule?.limits.find(({ name }) => name === status.limitName);
      if (!rule || !limit || status.mode === "shadow" || places.includes(place) || reread.has(verdict)) return;
      applied.push(rule);
      learnCount(rule, limit, status);
    });
    if (tag) domain.clientAttribute = description?.client_attribute ?? "";
    if (description && !tag) { // a node of v0.11.0 has no rules that would show the removal of a policy
      for (const [id, policy] of domain.described) {
        if (!policy.partial && this.passedOver(domain, policy, ask, applied)) domain.described.delete(id);
      }
    } else if (ask.attributes.has(domain.clientAttribute)) {
      this.tiers.put(callerId([domain.clientAttribute], ask), { tier: description?.tier }, now);
    }
    this.learnConditions(domain, ask, applied, now);
  }

  /** Returns the known policies that apply to a request. A record or list that decides is the only one. */
  choose(ask: Ask): Choice[] {
    if (ask.limit) return [{ policy: policyOfLimit(ask.domain, ask.limit) }];
    const domain = this.domain(ask.domain);
    const tier = this.tierOf(domain, ask);
    const chosen = new Map<string, Choice>(); // by group
    const plans = new Map<string, KnownPolicy | undefined>(); // the preferred one of each group in which an unknown tier may matter
    let allowed: Choice[] | undefined;
    for (const policy of domain.fitting(ask)) {
      const { group, access } = policy;
      if (policy.shadow || !policy.isOn(tier) || (chosen.has(group) && !access)) continue;
      const [shown, plan] = [this.shown(policy, ask), plans.get(group)];
      if (!(shown ?? policy.isAssumed(ask))) continue;
      if (access === "block") return [{ policy }];
      const mayBePlan = policy.tier && tier === undefined && !this.counted(policy, ask);
      if (access) allowed = [{ policy }];
      else if (mayBePlan) plans.set(group, policy.preference > (plan?.preference ?? 0) ? policy : plan);
      else chosen.set(group, { policy: plan && !policy.tier ? plan : policy, assumed: !shown || plans.has(group) });
    }
    for (const [group, policy] of plans) if (policy && !chosen.has(group)) chosen.set(group, { policy, assumed: true });
    return allowed ?? [...chosen.values()];
  }

  /** Returns the limits of some policies with the counts of a request. A peek adds no count and changes none. */
  charges(chosen: Choice[], ask: Ask, now: number): Charge[] {
    return chosen.filter(({ policy }) => policy.limits.length > 0).flatMap(({ policy, assumed }) => {
      const id = policy.keyId(ask);
      const entry = this.told.get(id) ?? this.assumed.get(id) ?? (ask.peek ? {} : this.assumed.put(id, {}, now));
      return policy.limits.map((limit) => {
        const count = ask.peek ? countIn(entry, limit).copy() : countIn(entry, limit);
        if (ask.limit || !count.toldAt || count.isEdited(limit)) count.renumber(limit); // the newest numbers decide
        const mayBeRaised = !ask.limit && limit.window >= 86400; // by a record, or by a policy that only nodes can choose
        return { policy, limit, count, assumed: (assumed || mayBeRaised) && !count.toldAt };
      });
    });
  }

  forget(ask: Ask): void {
    for (const { policy } of this.choose(ask)) {
      for (const table of [this.told, this.assumed]) table.delete(policy.keyId(ask));
    }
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
    this.permits.put(token, { permit }, now);
  }

  /** Records which partial policies have applied. Of the others, it looks only at those that it would apply. */
  private learnConditions(domain: Domain, ask: Ask, applied: KnownPolicy[], now: number): void {
    for (const policy of applied) if (policy.partial) this.record(domain, policy, ask, true, now);
    const shown = domain.dependencies.flatMap((names) => [...this.applies.get(callerId(names, ask))?.applies ?? []])
      .map(([id, applies]) => applies && domain.policy(id));
    for (const policy of [...shown, ...domain.assumed]) {
      if (policy && this.passedOver(domain, policy, ask, applied)) this.record(domain, policy, ask, false, now);
    }
  }

  /** Reports whether a policy would be among those that applied if a request had met its conditions. */
  private passedOver(domain: Domain, policy: KnownPolicy, ask: Ask, applied: KnownPolicy[]): boolean {
    return !applied.some((other) => other.displaces(policy, ask)) && policy.fits(ask) && policy.isOn(this.tierOf(domain, ask) ?? "");
  }

  private record(domain: Domain, { id, dependsOn, access }: KnownPolicy, ask: Ask, applies: boolean, now: number): void {
    const isListed = domain.dependencies.some((names) => names.join() === dependsOn.join());
    if (applies && !isListed) domain.dependencies = [...domain.dependencies.slice(1 - MAX_DEPENDENCIES), dependsOn];
    const caller = callerId(dependsOn, ask);
    const entry = this.applies.get(caller) ?? this.applies.put(caller, {}, now);
    if (entry.applies?.get(id) === applies) return;
    entry.applies = new Map([...entry.applies ?? []].filter(([other]) => domain.policy(other))).set(id, applies);
    if (access === "block") entry.blocked = applies;
  }

  /** Returns the caller's tier. It is not known if the request names none, and the caller may have a record. */
  private tierOf({ clientAttribute }: Domain, ask: Ask): string | undefined {
    const entry = ask.attributes.has(clientAttribute) ? this.tiers.get(callerId([clientAttribute], ask)) : {};
    return entry?.tier ?? ask.attributes.get(TIER) ?? (entry && "");
  }

  /** Reports whether a policy applies to a request that fits it, or undefined if no verdict has shown that. */
  private shown(policy: KnownPolicy, ask: Ask): boolean | undefined {
    if (!policy.partial) return true;
    const recorded = (stripPath: boolean) => this.applies.get(callerId(policy.dependsOn, ask, stripPath))?.applies?.get(policy.id);
    const restricts = policy.limits.length > 0 || policy.access === "block"; // path parameters must not avoid it
    const byKey = policy.dependsOn.every((name) => policy.key.includes(name)); // then a count stands for an evicted record
    return recorded(false) ?? ((restricts && recorded(true)) || (byKey && this.counted(policy, ask)) || undefined);
  }

  private counted(policy: KnownPolicy, ask: Ask): boolean {
    return policy.key.length > 0 && this.told.has(policy.keyId(ask));
  }
}
