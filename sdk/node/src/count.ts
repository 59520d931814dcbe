// What a client knows of one limit for one key. docs/sdks.md has the rules. Times are in seconds.

import type { LimitStatus } from "./verdict.js";

const SLOT_SHARE = 0.01; // of a sliding limit; so many hits may share a slot, and come back with the latest of them
const TOLD_SLOT_SHARE = 0.05; // the same for the hits of verdicts; it is larger, because all keys have those
const MONTH_SPREAD = 0.2; // the share by which two windows of one calendar unit may differ
const JUST_TAKEN = 0.001; // by which the reset of a sliding limit may be less than its window if it has just taken hits
export const TOLERANCE = 1e-6; // hits; it absorbs the rounding of floats

export const isBucket = (algorithm: string): boolean => algorithm === "token_bucket" || algorithm === "leaky_bucket";

/** Places that the client holds in a concurrency limit. */
export interface Permit {
  places: number;
  ttl: number;
  expires: number;
  count: Count;
}

export class Count {
  stated = 0; // the limit that the policy had at the last verdict, without the key's overrides
  /** The time of the last verdict, or 0 without one. */
  toldAt = 0;
  private algorithm = "";
  private limit = 0;
  private window = 0;
  private remaining = 0;
  private draining = 0; // hits that come back at the limit's rate
  private drainedAt = 0;
  private slots: { end: number; hits: number }[] = []; // hits that come back at once
  private windowEnd = 0; // of one fixed window, from which the later ones follow
  private deniedUntil = 0;
  private deniedCost = 0; // a denial holds for requests that cost at least as much
  private permits?: Set<Permit>; // the client's own; it cannot know when those of others come back

  private get rate(): number {
    return this.window ? this.limit / this.window : 0;
  }

  /** Returns a copy that can be renumbered. */
  copy(): Count {
    return Object.assign(new Count(), this);
  }

  /** Takes over what a node said to a request of some cost, which was sent at asked. */
  learn(status: LimitStatus, cost: number, asked: number, now: number): void {
    const { allowed, algorithm, limit, remaining, reset, retryAfter } = status;
    const mayBeOlder = asked < this.toldAt;
    if (mayBeOlder && allowed && remaining >= this.remaining) return;
    this.renumber(status);
    this.remaining = remaining;
    this.toldAt = this.drainedAt = now;
    this.draining = this.windowEnd = this.deniedUntil = 0;
    const earlier = this.slots;
    this.slots = [];
    const used = limit - remaining;
    if (algorithm === "fixed_window" && reset > 0) {
      this.windowEnd = now + reset;
      this.slots.push({ end: this.windowEnd, hits: used });
    } else if (isBucket(algorithm)) { // reset tells the part of a hit that has come back
      this.draining = Math.min(used, Math.max(reset * this.rate, used - 1));
    } else if (algorithm === "sliding_window" || algorithm === "sliding_log") {
      this.slots = earlier;
      this.learnSlots(status, cost, now);
    } else if (algorithm !== "concurrency") {
      this.draining = used;
    }
    // A denial of permits does not hold, since they may be released before its retry time.
    if (!allowed && retryAfter > 0 && algorithm !== "concurrency") {
      [this.deniedUntil, this.deniedCost] = [now + retryAfter, cost];
      this.draining = Math.min(this.draining, limit - cost + retryAfter * this.rate); // the request fits then
    }
  }

  /** Has each later fixed window begin with its first hit. */
  leaveGrid(): void {
    this.windowEnd = 0;
  }

  /** Takes the numbers of a limit. What was used stays used, but a denial by other numbers ends. */
  renumber({ algorithm, limit, window }: Pick<LimitStatus, "algorithm" | "limit" | "window">): void {
    if (limit !== this.limit) this.deniedUntil = 0;
    [this.algorithm, this.limit, this.window] = [algorithm, limit, window];
  }

  retryAfter(cost: number, now: number): number {
    if (cost > this.limit || this.limit === 0) return -1;
    const wait = this.timeToFree(this.used(now) + cost - this.limit, now);
    return cost >= this.deniedCost ? Math.max(wait, this.deniedUntil - now) : wait;
  }

  /** Counts hits. Negative ones are given back, the latest first. */
  take(hits: number, now: number): void {
    this.used(now);
    for (let i = this.slots.length - 1; i >= 0 && hits < 0; i--) {
      const back = Math.min(-hits, this.slots[i].hits);
      this.slots[i].hits -= back;
      hits += back;
    }
    if (!this.window) return;
    if (isBucket(this.algorithm) || hits <= 0) {
      this.draining = Math.max(this.draining + hits, 0);
      return;
    }
    const [fixed, last] = [this.algorithm === "fixed_window", this.slots[this.slots.length - 1]];
    const windows = Math.floor((now - this.windowEnd) / this.window) + 1;
    const end = fixed && this.windowEnd ? this.windowEnd + windows * this.window : now + this.window;
    if (last && fixed) last.hits += hits;
    else this.addSlot(end, hits, SLOT_SHARE);
  }

  hold(permit: Permit, now: number): void {
    this.permits ??= new Set();
    if (this.permits.size >= this.limit) this.used(now); // some must have expired
    this.permits.add(permit);
  }

  release(permit: Permit): void {
    this.permits?.delete(permit);
  }

  /** Returns the numbers of a status. */
  describe(now: number): Pick<LimitStatus, "algorithm" | "limit" | "window" | "remaining" | "reset"> {
    const used = this.used(now);
    const remaining = Math.floor(Math.max(this.limit - used + TOLERANCE, 0));
    const reset = this.permits?.size ? Math.max(...this.expiries()) - now : this.timeToFree(used, now);
    return { algorithm: this.algorithm, limit: this.limit, window: this.window, remaining, reset };
  }

  /** Returns the used share of the limit, and more than 1 while a denial holds. */
  pressure(now: number): number {
    return now < this.deniedUntil ? 2 : Math.min(this.used(now) / Math.max(this.limit, 1), 1);
  }

  /**
   * Makes the slots of a sliding limit hold the hits that a verdict has shown as used. A verdict tells only when the
   * latest hit comes back. So the hits of earlier verdicts keep their ends, and all others get that one.
   */
  private learnSlots({ allowed, reset, retryAfter }: LimitStatus, cost: number, now: number): void {
    const [used, known] = [this.limit - this.remaining, this.used(now)];
    const justTaken = allowed && reset >= this.window - JUST_TAKEN ? Math.min(cost, used) : 0;
    const added = Math.max(used - known, justTaken);
    const latest = now + (reset > 0 ? Math.min(reset, this.window) : this.window);
    this.dropOldest(known + added - used);
    for (const slot of this.slots) slot.end = Math.min(slot.end, latest);
    if (added > 0) this.addSlot(latest, added, TOLD_SLOT_SHARE);
    const excess = used + cost - this.limit;
    if (!allowed && retryAfter > 0 && this.timeToFree(excess, now) > retryAfter) { // the request fits at its retry time
      this.dropOldest(excess);
      this.slots.unshift({ end: now + retryAfter, hits: excess });
    }
  }

  private dropOldest(hits: number): void {
    while (this.slots.length > 0 && this.slots[0].hits <= hits) hits -= this.slots.splice(0, 1)[0].hits;
    if (this.slots.length > 0 && hits > 0) this.slots[0].hits -= hits;
  }

  /** Adds hits of a sliding limit. They join the last slot if that stays within a share of the limit. */
  private addSlot(end: number, hits: number, share: number): void {
    const last = this.slots[this.slots.length - 1];
    if (!last) this.slots = [{ end, hits }]; // push would reserve room for 17 slots, and most keys have one
    else if (last.hits + hits <= this.limit * share) [last.end, last.hits] = [end, last.hits + hits];
    else this.slots.push({ end, hits });
  }

  private used(now: number): number {
    this.draining = Math.max(this.draining - (now - this.drainedAt) * this.rate, 0);
    this.drainedAt = now;
    while (this.slots.length > 0 && this.slots[0].end <= now) this.slots.shift();
    let used = this.draining;
    for (const slot of this.slots) used += slot.hits;
    if (!this.permits) return used;
    for (const permit of this.permits) {
      if (permit.expires <= now) this.release(permit);
      else used += permit.places;
    }
    return used;
  }

  private expiries(): number[] {
    return Array.from(this.permits ?? [], (permit) => permit.expires);
  }

  /** Returns the seconds until so many of the used hits have come back. It follows a call of used. */
  private timeToFree(hits: number, now: number): number {
    if (this.permits?.size && hits > TOLERANCE) return Math.min(...this.expiries()) - now;
    let wait = 0;
    for (const slot of this.slots) {
      if (hits <= Math.min(this.draining, (slot.end - now) * this.rate) + TOLERANCE) break;
      wait = slot.end - now;
      hits -= slot.hits;
    }
    return hits > TOLERANCE && this.rate ? Math.max(wait, hits / this.rate) : wait;
  }

  /** Reports whether the policy has another limit for the same period than at the last verdict. */
  isEdited({ limit, window }: { limit: number; window: number }): boolean {
    return this.stated !== limit && Math.abs(this.window - window) <= MONTH_SPREAD * this.window;
  }
}
