// Renews permits for as long as their holders work.

import type { Cluster } from "./cluster.js";
import { messageOf, PermitLost, WeirError } from "./errors.js";
import type { Local } from "./local.js";
import { LOCAL_PREFIX } from "./memory.js";
import { after } from "./node.js";
import { limitsOf, Verdict } from "./verdict.js";

const LEAST_DELAY = 10; // milliseconds between two renewals

interface Renewal {
  /** The permits of a verdict that nobody has kept are left to expire. */
  verdict: { deref(): Verdict | undefined };
  permits: string[];
  expires: number;
  failure: string;
  loss: AbortController;
  timer?: ReturnType<typeof setTimeout>;
}

/** Some runtimes for the web have no WeakRef. */
export const weakly = <T extends object>(value: T): { deref(): T | undefined } =>
  (typeof WeakRef === "function" ? new WeakRef(value) : { deref: () => value });

/** Renews each permit after a third of its ttl. Times are those of performance.now. */
export class Renewer {
  /** The key is the first permit of each verdict. */
  private readonly held = new Map<string, Renewal>();

  constructor(
    private readonly cluster: Cluster, private readonly onError: (error: WeirError) => void, private readonly local?: Local,
  ) {}

  /** Starts to renew the permits of a verdict that has just arrived. */
  keep(verdict: Verdict): void {
    const holding = limitsOf(verdict).filter((status) => status.permit);
    if (holding.length === 0) return;
    // Each permit is the newest of its limit, so the limit is whole again when it expires.
    const ttl = 1000 * Math.min(...holding.map((status) => status.reset));
    const renewal = {
      verdict: weakly(verdict), permits: holding.map((status) => status.permit), expires: performance.now() + ttl,
      failure: "it has expired", loss: new AbortController(),
    };
    verdict.lost = renewal.loss.signal;
    this.held.set(renewal.permits[0], renewal);
    this.schedule(renewal, ttl / 3);
  }

  stop(permits: readonly string[]): void {
    for (const permit of permits) {
      clearTimeout(this.held.get(permit)?.timer);
      this.held.delete(permit);
    }
  }

  close(): void {
    for (const renewal of this.held.values()) this.lose(renewal, "the client is closed");
  }

  private schedule(renewal: Renewal, delay: number): void {
    if (!this.held.has(renewal.permits[0])) return;
    renewal.timer = after(Math.min(Math.max(delay, LEAST_DELAY), 2 ** 31 - 1), () => void this.renew(renewal), true);
  }

  private async renew(renewal: Renewal): Promise<void> {
    const [asked, body] = [performance.now(), JSON.stringify({ permits: renewal.permits })];
    if (!this.held.has(renewal.permits[0]) || !renewal.verdict.deref()) return this.stop(renewal.permits);
    if (asked >= renewal.expires) return this.lose(renewal, renewal.failure);
    let ttl = 1000 * (this.local?.renew(renewal.permits) ?? 0);
    try {
      const deadline = Math.min(asked + this.cluster.timeout, renewal.expires);
      const call = { route: "POST /v1/renew", body, repeatable: true, expect: "ttl" };
      if (!renewal.permits[0].startsWith(LOCAL_PREFIX)) ttl = 1000 * (await this.cluster.call(call, deadline)).ttl;
    } catch (error) {
      renewal.failure = messageOf(error);
      return this.schedule(renewal, Math.min((renewal.expires - performance.now()) / 4, 1000));
    }
    if (ttl === 0) return this.lose(renewal, "it has expired, or its node has lost it");
    renewal.expires = asked + ttl;
    this.schedule(renewal, ttl / 3);
  }

  /** Tells the holder, unless it has released the permits meanwhile. */
  private lose(renewal: Renewal, why: string): void {
    const held = this.held.delete(renewal.permits[0]);
    if (!held) return;
    const error = new PermitLost(`a permit was lost, so others may have its place: ${why}`);
    renewal.loss.abort(error);
    this.onError(error);
  }
}
