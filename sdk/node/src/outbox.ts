// Keeps settlements and cancels until a node responds.

import { flushAtExit, unsent } from "./backlog.js";
import type { Call } from "./call.js";
import { Cluster, REPEAT_TIME } from "./cluster.js";
import { messageOf, Unavailable, WeirError } from "./errors.js";
import { after, sleep } from "./node.js";
import type { Json } from "./verdict.js";

const MAX_SIZE = 64 << 20; // estimated bytes of all kept deliveries
const OVERHEAD = 1024; // estimated bytes of a kept delivery without its strings
const SENDERS = 8; // that send the kept deliveries once a node responds
const RETRY = 1000; // milliseconds after a failed attempt
const LAST_ATTEMPTS_TIME = 2000; // milliseconds for which the last attempts go on while no node responds

export type Send = (call: Call) => Promise<Json>;

/** A settlement or a cancel. It may be kept for long, so it must not refer to the request that has caused it. */
export interface Delivery {
  /** Makes the calls with the given function. It is called again if it throws Unavailable. */
  run(send: Send): Promise<unknown>;
  /** Returns the bytes of the strings that the delivery holds. */
  size(): number;
}

/** Returns the bytes that strings take in memory. A string of Latin-1 takes one byte per character. */
export function sizeOf(...strings: (string | undefined)[]): number {
  return strings.reduce((sum, text = "") => sum + text.length * (/[\u0100-\uffff]/.test(text) ? 2 : 1), 0);
}

export function deliveryOf(call: Call): Delivery {
  return { run: (send) => send(call), size: () => sizeOf(call.body) };
}

interface Kept {
  delivery: Delivery;
  failure: string;
  size: number;
}

/** The deliveries that wait for a node. While none responds, one of them is attempted per second. */
export class Outbox {
  private readonly kept: Kept[] = [];
  private size = 0; // of the kept deliveries, including those that are being sent
  private retrying = 0; // how many deliveries are running with retries of their own
  /** The time of performance.now until which flush retries, for the deliveries that had no retries of their own. */
  private retryUntil = 0;
  private timer?: ReturnType<typeof setTimeout>;
  private round?: Promise<void>; // the last attempts that the timer has started
  /** The time of performance.now after which the runtime must have ended the timer or the attempt with its request. */
  private busyUntil = 0;

  /** Up to maxRetrying deliveries at a time have retries of their own. Further ones are kept after one attempt. */
  constructor(
    private readonly cluster: Cluster,
    private readonly onError: (error: WeirError) => void,
    private readonly maxRetrying: number,
  ) {}

  /** Sends a delivery, and keeps it if no node responds. */
  async deliver(delivery: Delivery, failure: string): Promise<void> {
    const retries = this.retrying < this.maxRetrying;
    if (retries) this.retrying++;
    try {
      await delivery.run((call) => (retries ? this.cluster.persist(call) : this.cluster.call(call)));
    } catch (error) {
      const size = OVERHEAD + delivery.size();
      if (error instanceof Unavailable && this.size + size <= MAX_SIZE) {
        this.kept.push({ delivery, failure, size });
        this.size += size;
        if (!retries) this.retryUntil = performance.now() + REPEAT_TIME;
      } else {
        this.warn(`${failure}: ${messageOf(error)}`);
      }
    } finally {
      if (retries) this.retrying--;
    }
    if (performance.now() >= this.busyUntil) this.schedule();
  }

  /** Sends what nodes take, with retries until each delivery is REPEAT_TIME old. It awaits no other request's work. */
  async drain(): Promise<void> {
    const until = this.retryUntil;
    await this.sendAll();
    while (this.size > 0 && performance.now() < until) {
      await sleep(this.kept.length > 0 ? RETRY : 10);
      await this.sendAll();
    }
  }

  /** Sends what nodes take, and gives up the rest. */
  async flush(ending = "closed"): Promise<void> {
    await this.round;
    await this.drain();
    await this.round;
    await this.sendLast();
    this.giveUp(ending);
  }

  /** Drops all deliveries, and logs their number. */
  giveUp(ending: string): void {
    const lost = this.kept.splice(0);
    for (const { size } of lost) this.size -= size;
    this.schedule();
    if (lost.length === 0) return;
    this.warn(`${ending} before ${lost.length} settlements were sent, so their estimates stay counted`);
  }

  /** Attempts the oldest delivery. If a node responds, several senders go on, each until an attempt fails. */
  private async sendAll(): Promise<void> {
    const sender = async () => {
      while (await this.sendOldest());
    };
    clearTimeout(this.timer);
    if (await this.sendOldest()) await Promise.all(Array.from({ length: SENDERS }, sender));
    this.schedule();
  }

  /** Attempts each delivery once, so that those which keep failing do not hold up the others. */
  private async sendLast(): Promise<void> {
    clearTimeout(this.timer);
    let responded = performance.now();
    for (let left = this.kept.length; left > 0 && performance.now() - responded < LAST_ATTEMPTS_TIME; left--) {
      if (await this.sendOldest()) responded = performance.now();
    }
  }

  /** Reports whether a delivery has ended. One to which no node responds goes behind the others. */
  private async sendOldest(): Promise<boolean> {
    const oldest = this.kept.shift();
    if (!oldest) return false;
    this.busyUntil = performance.now() + RETRY + 2 * this.cluster.timeout;
    try {
      await oldest.delivery.run((call) => this.cluster.call(call));
    } catch (error) {
      if (error instanceof Unavailable) {
        this.kept.push(oldest);
        return false;
      }
      this.warn(`${oldest.failure}: ${messageOf(error)}`);
    }
    this.size -= oldest.size;
    return true;
  }

  private schedule(): void {
    clearTimeout(this.timer);
    if (this.kept.length === 0) {
      this.busyUntil = 0;
      unsent.delete(this);
      return;
    }
    flushAtExit(this);
    this.busyUntil = performance.now() + 2 * RETRY;
    this.timer = after(RETRY, () => (this.round = this.sendAll()), true);
  }

  private warn(message: string): void {
    this.onError(new WeirError(message));
  }
}
