// Keeps settlements and cancels until a node responds.

import { flushAtExit, unsent } from "./backlog.js";
import type { Call } from "./call.js";
import type { Cluster } from "./cluster.js";
import { messageOf, Unavailable, WeirError } from "./errors.js";
import { after } from "./node.js";
import type { Json } from "./verdict.js";

const MAX_KEPT = 10_000;
const RETRY = 1000; // milliseconds after a failed attempt

export type Send = (call: Call) => Promise<Json>;

/** Makes its calls with the given function. It is called again if it throws Unavailable. */
export type Delivery = (send: Send) => Promise<unknown>;

/** The deliveries whose retries have failed. They are retried one at a time, and do not keep the process alive. */
export class Outbox {
  private readonly kept: [delivery: Delivery, failure: string][] = [];
  private timer?: ReturnType<typeof setTimeout>;
  private round?: Promise<void>; // the last attempts that the timer has started
  /** The time of performance.now after which the runtime must have ended the timer or the attempt with its request. */
  private busyUntil = 0;

  constructor(private readonly cluster: Cluster, private readonly onError: (error: WeirError) => void) {}

  /** Keeps a delivery if no node responds to it, and reports whether it has ended. */
  async deliver(delivery: Delivery, failure: string, send: Send): Promise<boolean> {
    let ended = true;
    try {
      await delivery(send);
    } catch (error) {
      ended = !(error instanceof Unavailable) || this.kept.length >= MAX_KEPT;
      if (ended) this.onError(new WeirError(`${failure}: ${messageOf(error)}`));
      else this.kept.push([delivery, failure]);
    }
    if (performance.now() >= this.busyUntil) this.schedule();
    return ended;
  }

  /** Makes one attempt of each delivery, until one fails. That one goes behind the others. */
  async sendAll(): Promise<void> {
    for (let ended = true; ended && this.kept.length > 0;) {
      const [delivery, failure] = this.kept.shift() as [Delivery, string];
      this.busyUntil = performance.now() + RETRY + 2 * this.cluster.timeout;
      ended = await this.deliver(delivery, failure, (call) => this.cluster.call(call));
    }
    this.schedule();
  }

  /** Sends what nodes take at once, and gives up the rest. */
  async flush(ending = "closed"): Promise<void> {
    await this.round;
    await this.sendAll();
    this.giveUp(ending);
  }

  /** Drops all deliveries, and logs their number. */
  giveUp(ending: string): void {
    const lost = this.kept.splice(0).length;
    this.schedule();
    if (lost === 0) return;
    this.onError(new WeirError(`${ending} before ${lost} settlements were sent, so their estimates stay counted`));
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
}
