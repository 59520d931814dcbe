import type { BaseClient } from "./client.js";
import { BadRequest, messageOf, WeirError } from "./errors.js";
import { admitted } from "./local.js";
import { sleep } from "./node.js";
import type { Subject } from "./request.js";
import type { Verdict } from "./verdict.js";

const CORRECTION_PAUSE = 250; // milliseconds in which further changes of a settled cost are collected

export type Costs = Readonly<Record<string, number>>;
export const NOTHING: Costs = { "": 0 };

const same = (a?: Costs, b?: Costs) => JSON.stringify(a) === JSON.stringify(b);

/** One reservation. Its first cost is a settlement, and each later one corrects the one before. */
export class Account {
  private reservation: string;
  private revision = 0;
  private wanted?: Costs;
  private counted?: Costs;
  private busy = false;

  constructor(
    private readonly client: BaseClient,
    private readonly verdict: Verdict,
    private readonly subject: Subject,
    private readonly hits: number,
  ) {
    this.reservation = verdict.reservation;
  }

  /** Makes the nodes count a cost. It waits for one attempt. */
  async want(cost?: Costs): Promise<void> {
    if (this.verdict.local) {
      if (cost && !same(cost, this.counted)) admitted.get(this.verdict)?.settle(cost);
      this.counted = cost ?? this.counted;
      return;
    }
    if (cost && (this.reservation || this.busy || !same(cost, NOTHING))) this.wanted = cost;
    if (this.busy || same(this.wanted, this.counted)) return;
    this.busy = true; // it stays so after a failure, since a correction needs to know what was counted
    await this.client.detach(this.settle(), "a cost was not settled", this.verdict);
  }

  private async settle(): Promise<void> {
    for (let cost: Costs | undefined; !same(cost, this.wanted);) {
      if (this.revision > 0) await sleep(CORRECTION_PAUSE);
      cost = this.wanted as Costs;
      try {
        this.reservation ||= await this.client.reserveNothing(this.subject, this.hits);
        await this.client.commit(this.reservation, cost, this.revision, this.counted);
        this.counted = cost;
        this.revision++;
      } catch (error) {
        if (!(error instanceof BadRequest)) throw error;
        this.client.onError(new WeirError(`a cost was not settled: ${messageOf(error)}`));
      }
    }
    this.wanted = this.counted;
    this.busy = false;
  }
}
