import type { Call } from "./call.js";
import type { BaseClient } from "./client.js";
import { BadRequest, messageOf, WeirError } from "./errors.js";
import { admitted } from "./local.js";
import { sleep } from "./node.js";
import { Delivery, Send, sizeOf } from "./outbox.js";
import { Cost, encode, namedCosts, Subject } from "./request.js";
import type { Json, Verdict } from "./verdict.js";

const CORRECTION_PAUSE = 250; // milliseconds in which further changes of a settled cost are collected

export type Costs = Readonly<Record<string, number>>;
export const NOTHING: Costs = { "": 0 };
export const AS_RESERVED: Costs = { "=": 0 };

const same = (a?: Costs, b?: Costs) => JSON.stringify(a) === JSON.stringify(b);

function costJson(cost: Cost): Json {
  const { "": hits, ...costs } = namedCosts(cost);
  return { hits, costs: Object.keys(costs).length > 0 ? costs : undefined };
}

/** Returns the call that settles a cost, or corrects the previous one. */
export function settlement(reservation: string, cost: Cost, revision = 0, previous?: Cost): Call {
  const correction = previous === undefined ? {} : { revision, previous: costJson(previous) };
  const body = JSON.stringify({ reservation, ...costJson(cost), ...correction });
  return { route: "POST /v1/settle", body, repeatable: true };
}

/** Returns the check that reserves no hits. It is a copy, since a substring of a request keeps its whole string. */
function emptyReservation(domain: string, subject: Subject, hits: number): string {
  const flags = { peek: true, reserve: true, free: hits === 0 || undefined };
  return JSON.stringify(JSON.parse(encode(domain, subject, hits || 1, flags)));
}

/** One reservation. Its first cost is a settlement, and each later one corrects the one before. */
export class Account implements Delivery {
  /** The verdict, if the mode "local" has given it. */
  private readonly local?: Verdict;
  private readonly degradedReason: Verdict["degradedReason"];
  /** The check that gets a reservation, if the request was served without one. */
  private readonly check: string;
  private reservation: string;
  private revision = 0;
  private wanted?: Costs;
  private counted?: Costs;
  private busy = false;
  /** The cost and the call that may have arrived. */
  private pending?: { cost: Costs; call: Call };

  constructor(private readonly client: BaseClient, verdict: Verdict, subject: Subject, hits: number) {
    this.local = verdict.local ? verdict : undefined;
    this.degradedReason = verdict.degradedReason;
    this.check = verdict.reservation || verdict.local ? "" : emptyReservation(client.domain, subject, hits);
    this.reservation = verdict.reservation;
  }

  /** Makes the nodes count a cost. It waits for one attempt. */
  async want(cost?: Costs): Promise<void> {
    if (this.local) {
      if (cost && !same(cost, this.counted)) admitted.get(this.local)?.settle(cost);
      this.counted = cost ?? this.counted;
      return;
    }
    if (cost && (this.reservation || this.busy || !same(cost, NOTHING))) this.wanted = cost;
    if (this.busy || same(this.wanted, this.counted)) return;
    this.busy = true; // it stays so after a failure, since a correction needs to know what was counted
    await this.client.deliver(this, { degradedReason: this.degradedReason });
  }

  size(): number {
    return sizeOf(this.check, this.reservation, this.pending?.call.body);
  }

  /** Sends costs until the latest one is counted. */
  async run(send: Send): Promise<void> {
    for (let cost: Costs | undefined; !same(cost, this.wanted);) {
      if (this.revision > 0 && !this.pending) await sleep(CORRECTION_PAUSE);
      cost = this.pending?.cost ?? this.wanted as Costs;
      try {
        this.reservation ||= await this.reserveNothing(send);
        this.pending ??= { cost, call: settlement(this.reservation, cost, this.revision, this.counted) };
        await send(this.pending.call);
        this.counted = cost;
        this.revision++;
      } catch (error) {
        if (!(error instanceof BadRequest)) throw error;
        this.client.onError(new WeirError(`a cost was not settled: ${messageOf(error)}`));
      }
      this.pending = undefined;
    }
    this.wanted = this.counted;
    this.busy = false;
  }

  /** Returns a reservation for a request that was served without one. It has taken no hits. */
  private async reserveNothing(send: Send): Promise<string> {
    const body = this.check;
    return (await send({ route: "POST /v1/check", body, repeatable: true, expect: "allowed" })).reservation ?? "";
  }
}
