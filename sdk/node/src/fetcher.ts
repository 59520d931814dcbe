// Fetches rules from nodes. Times are those of performance.now.

import type { Cluster } from "./cluster.js";
import type { Domain } from "./domain.js";
import type { Memory } from "./memory.js";
import { after } from "./node.js";
import { weakly } from "./renewal.js";
import type { Json } from "./verdict.js";

const REFETCH = 1000; // least time between two calls for a domain
const POLL = 10_000; // most time between them; a client of more domains waits a second for each
const TIMEOUT = 5000; // unless the client's timeout is longer
const MAX_TAGS = 16; // that a node reads

export class Fetcher {
  /** When the rules of each followed domain are fetched next. The timers keep neither the process nor the client alive. */
  private readonly next = new Map<Domain, { due: number; timer: ReturnType<typeof after> }>();

  /** A runtime that needs keepAlive for background work does not poll. */
  constructor(
    private readonly cluster: Cluster, private readonly memory: Memory, private readonly keepAlive?: (work: Promise<void>) => void,
  ) {}

  /** Has the rules fetched soon if a verdict shows that they are outdated. */
  see(domain: Domain, description?: Json): void {
    const [tag, due] = [description ? description.rules : domain.tag, this.next.get(domain)?.due ?? Infinity];
    if (description && !tag) return this.stop([domain]); // a node of v0.11.0 has no rules
    if (tag && tag === domain.tag && due < Infinity) return;
    const soonest = domain.fetchedAt + REFETCH;
    if (performance.now() < soonest) return due > soonest ? this.schedule(domain, soonest) : undefined;
    const fetched = this.fetch(domain, false);
    this.keepAlive?.(fetched);
  }

  stop(domains: Iterable<Domain> = this.next.keys()): void {
    for (const domain of domains) {
      clearTimeout(this.next.get(domain)?.timer);
      this.next.delete(domain);
    }
  }

  private schedule(domain: Domain, due: number): void {
    this.stop([domain]);
    const reference = weakly(this);
    const timer = after(due - performance.now(), () => void reference.deref()?.fetch(domain, true), true);
    if (this.keepAlive || !timer.unref) clearTimeout(timer);
    this.next.set(domain, { due, timer });
  }

  private async fetch(domain: Domain, background: boolean): Promise<void> {
    const { cluster, memory: { domains, source } } = this;
    if (domains.get(domain.name) !== domain) return this.stop([domain]);
    domain.fetchedAt = performance.now();
    this.schedule(domain, domain.fetchedAt + Math.max(POLL, 1000 * domains.size));
    const route = `GET /v1/rules?${new URLSearchParams({ domain: domain.name, tag: String(domain.tag) })}`;
    try {
      const call = { route, body: "", repeatable: true, expect: "tag", background };
      const rules = await cluster.call(call, domain.fetchedAt + Math.max(cluster.timeout, TIMEOUT));
      if (!rules.unchanged) domain.setRules(rules, rules.tag);
      cluster.tags = [...domains.values()].map(({ tag }) => tag).filter(Boolean).slice(0, MAX_TAGS).join();
      source?.save?.(domain.name, domain.rules as Json, !rules.unchanged);
    } catch {
      // The checks themselves report that.
    }
  }
}
