// The name in a node's URL. If it has several addresses, each is a node with its own health.

import { after } from "./node.js";

const INTERVAL = 10_000; // milliseconds between two lookups while calls are made
const SOON = 1000; // the same after a failure

export class Name {
  private askedAt = -Infinity;
  private busy = false;
  private awaited?: Promise<void>;

  constructor(private readonly lookUp: () => Promise<void>) {}

  /**
   * Starts a lookup if one is due. failedAt is when a node last failed. If no recent addresses are known, it resolves
   * with the lookup, or after wait milliseconds.
   */
  refresh(failedAt: number, wait: number): Promise<void> | undefined {
    const age = performance.now() - this.askedAt;
    if (this.busy || age < (failedAt > this.askedAt ? SOON : INTERVAL)) return this.awaited;
    [this.busy, this.askedAt] = [true, performance.now()];
    // After a failure the last addresses stay. Without any, calls report it.
    const done = this.lookUp().catch(() => {}).finally(() => (this.busy = false));
    if (age > 2 * INTERVAL) {
      this.awaited = new Promise((resolve) => {
        const timer = after(wait, resolve);
        void done.then(resolve).finally(() => clearTimeout(timer));
      });
    }
    return this.awaited;
  }
}
