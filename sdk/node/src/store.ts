import type { BaseClient } from "./client.js";
import { CUT_OFF } from "./cluster.js";
import { messageOf, Unavailable, WeirError } from "./errors.js";
import { Limit, MAX_HITS } from "./request.js";
import type { Verdict } from "./verdict.js";

export interface Count {
  totalHits: number;
  resetTime: Date | undefined;
}

/**
 * A store for express-rate-limit, which counts in fixed windows that are aligned to the clock. That package compares
 * the count with its limit, so the limit that nodes see is as high as possible.
 */
export class RateLimitStore {
  readonly localKeys = false;
  readonly prefix: string;
  private windowMs = 60_000;

  /** Give each limiter its own prefix. */
  constructor(private readonly client: BaseClient, { prefix = "rl:" }: { prefix?: string } = {}) {
    this.prefix = prefix;
  }

  init({ windowMs }: { windowMs: number }): void {
    this.windowMs = Math.ceil(windowMs);
  }

  async increment(key: string): Promise<Count> {
    const count = this.count(await this.client.check(this.limit(key)));
    return { ...count, totalHits: Math.max(count.totalHits, 1) };
  }

  async get(key: string): Promise<Count | undefined> {
    const count = this.count(await this.client.peek(this.limit(key)));
    return count.totalHits > 0 ? count : undefined;
  }

  /** It does not throw, since express-rate-limit calls it from an event listener. */
  async decrement(key: string): Promise<void> {
    await this.client.refund(this.limit(key))
      .catch((error) => this.client.onError(new WeirError(`a hit was not given back: ${messageOf(error)}`)));
  }

  async resetKey(key: string): Promise<void> {
    await this.client.reset(this.limit(key));
  }

  private limit(key: string): Limit {
    return new Limit(this.prefix + key, `${MAX_HITS}/${this.windowMs}ms`, { algorithm: "fixed_window" });
  }

  private count({ policy, limit, remaining, reset, degradedReason }: Verdict): Count {
    // Without the key's owner, remaining is a node's share of the limit and says nothing about the count.
    if (policy && !CUT_OFF.has(degradedReason) && degradedReason !== "memory") {
      return { totalHits: limit - remaining, resetTime: new Date(Date.now() + reset * 1000) };
    }
    const error = new Unavailable(`the store does not know a count: ${degradedReason}`);
    if (!this.client.failOpen) throw error;
    this.client.onError(error);
    return { totalHits: 0, resetTime: new Date(Date.now() + this.windowMs) };
  }
}
