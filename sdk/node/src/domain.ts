// The policies that a client knows of a domain: the rules of a node or a file, and what verdicts have described.

import { Ask, KnownPolicy, policyId } from "./known.js";
import type { Json, Verdict } from "./verdict.js";

const MAX_DESCRIBED = 256;

/** Where a client has rules for a start in an outage. */
export interface RulesSource {
  name(domain: string): string;
  /** Returns what it has for a domain, or nothing if that needs no line in the log. It may throw. */
  read(domain: string): Json | undefined;
  save?(domain: string, rules: Json, changed: boolean): void;
}

export class Domain {
  rules?: Json;
  tag = 0; // it is 0 unless a node has given the rules
  fetchedAt = -Infinity; // in milliseconds
  clientAttribute = ""; // names the caller whose tier a verdict shows
  byName = new Map<string, KnownPolicy>(); // the rules that enforce
  assumed: KnownPolicy[] = []; // the rules that apply to a caller until a verdict shows otherwise
  dependencies: string[][] = []; // the attributes by which partial policies have applied
  accepted = false; // a node has given a verdict
  version?: number; // of the last verdict that was not on a Limit
  readonly described = new Map<string, KnownPolicy>(); // the one that was seen longest ago is the first
  private byId = new Map<string, KnownPolicy>(); // the rules

  constructor(readonly name: string) {}

  /** Replaces the rules, and forgets the described policies, which may have been removed. It throws if they are of no use. */
  setRules(rules: Json, tag: number): void {
    if (!rules?.domain || !rules.tag || rules.unchanged) throw new Error("it has no rules: write it with `weir policy rules`");
    if (rules.domain !== this.name) throw new Error(`it has the rules of the domain ${String(rules.domain).slice(0, 64)}`);
    const policies: KnownPolicy[] = (rules.policies ?? []).map((one: Json) => new KnownPolicy(policyId(this.name, one), one, rules));
    const enforcing = policies.filter(({ shadow }) => !shadow).reverse(); // the domain's own replace those of "*"
    [this.rules, this.tag, this.clientAttribute] = [rules, tag, rules.client_attribute ?? ""];
    this.byId = new Map(policies.map((policy) => [policy.id, policy]));
    this.byName = new Map(enforcing.map((policy) => [policy.name, policy]));
    this.assumed = enforcing.filter(({ assume }) => assume);
    for (const { id, access } of this.described.values()) if (!access) this.described.delete(id);
  }

  /** Returns the policy that applies in an outage. A rule takes precedence unless it is outdated. */
  policy(id: string): KnownPolicy | undefined {
    const described = this.described.get(id);
    return described?.isNewer ? described : this.byId.get(id) ?? described;
  }

  /** Returns the policies that a request fits, whatever its tier and the time, in the order of their ranks. */
  fitting(ask: Ask): KnownPolicy[] {
    return [...this.byId.values(), ...this.described.values()].filter((p) => p.fits(ask) && this.policy(p.id) === p)
      .sort((a, b) => a.rankFor(ask) - b.rankFor(ask));
  }

  /** Returns the known policy of a description that has come with a tag, and adds or renews it if necessary. */
  learnPolicy(described: Json, verdict: Verdict, tag?: number): KnownPolicy {
    const id = policyId(this.name, described);
    const earlier = this.described.get(id);
    const policy = earlier?.isCurrent(described, verdict) ? earlier : new KnownPolicy(id, described, {}, verdict);
    policy.response = !verdict.allowed && verdict.policy === policy.name ? verdict.response : this.policy(id)?.response;
    policy.isNewer = tag !== this.tag && !policy.partial; // of a partial policy, even an old rule says more
    this.described.delete(id);
    if (this.described.size === MAX_DESCRIBED) this.described.delete(this.described.keys().next().value as string);
    this.described.set(id, policy);
    return policy;
  }
}
