import { NOTHING } from "./account.js";
import type { BaseClient } from "./client.js";
import { CUT_OFF } from "./cluster.js";
import { Unavailable } from "./errors.js";
import { admitted } from "./local.js";
import { Limit, MAX_HITS } from "./request.js";
import type { Verdict } from "./verdict.js";

const MAX_LOCAL_KEYS = 10_000;
const MAX_LOCAL_HITS = 16; // of one key

export interface Count {
  totalHits: number;
  resetTime: Date | undefined;
}

/**
 * A store for express-rate-limit, which counts in fixed windows. That package compares the count with its limit, so the
 * limit that nodes see is as high as possible.
 */
export class RateLimitStore {
  readonly localKeys = false;
  readonly prefix: string;
  private readonly options: Limit["options"];
  private windowMs = 60_000;
  /** The last hits that the client has counted without a node, by their keys. */
  private readonly localHits = new Map<string, Verdict[]>();

  /**
   * Give each limiter its own prefix. Windows are aligned to the clock. With the anchor "first_hit", each begins with
   * its key's first hit, as in the store for Redis.
   */
  constructor(
    private readonly client: BaseClient,
    { prefix = "rl:", anchor }: { prefix?: string; anchor?: "first_hit" } = {},
  ) {
    this.prefix = prefix;
    this.options = { algorithm: "fixed_window", anchor };
  }

  init({ windowMs }: { windowMs: number }): void {
    this.windowMs = Math.ceil(windowMs);
  }

  async increment(key: string): Promise<Count> {
    const verdict = await this.client.check(this.limit(key));
    const earlier = this.localHits.get(key) ?? [];
    this.localHits.delete(key);
    if (verdict.local) this.localHits.set(key, [...earlier.slice(1 - MAX_LOCAL_HITS), verdict]);
    if (this.localHits.size > MAX_LOCAL_KEYS) this.localHits.delete(this.localHits.keys().next().value as string);
    const count = this.count(verdict);
    return { ...count, totalHits: Math.max(count.totalHits, 1) };
  }

  async get(key: string): Promise<Count | undefined> {
    const count = this.count(await this.client.peek(this.limit(key)));
    return count.totalHits > 0 ? count : undefined;
  }

  /** It does not throw, since express-rate-limit calls it from an event listener. */
  async decrement(key: string): Promise<void> {
    const local = this.localHits.get(key)?.pop();
    if (local) return admitted.get(local)?.settle(NOTHING);
    const refunded = this.client.refund(this.limit(key))
      .then(() => this.client.recount(this.limit(key)));
    await this.client.detach(refunded, "a hit was not given back", { degradedReason: "" });
  }

  async resetKey(key: string): Promise<void> {
    await this.client.reset(this.limit(key));
  }

  private limit(key: string): Limit {
    return new Limit(this.prefix + key, `${MAX_HITS}/${this.windowMs}ms`, this.options);
  }

  private count({ policy, limit, remaining, reset, reason, degradedReason }: Verdict): Count {
    if (reason === "exempt") return { totalHits: 0, resetTime: new Date(Date.now() + this.windowMs) };
    // Without the key's owner, a node counts against the whole limit. One of v0.10.0 has a share, which is at most half.
    const standsIn = this.client.failOpen && degradedReason !== "open" && remaining > MAX_HITS * 0.75;
    if (policy && (!CUT_OFF.has(degradedReason) || standsIn) && degradedReason !== "memory") {
      return { totalHits: limit - remaining, resetTime: new Date(Date.now() + reset * 1000) };
    }
    const error = new Unavailable(`the store does not know a count: ${degradedReason}`);
    if (!this.client.failOpen) throw error;
    this.client.onError(error);
    return { totalHits: 0, resetTime: new Date(Date.now() + this.windowMs) };
  }
}
