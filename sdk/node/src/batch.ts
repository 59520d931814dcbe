// Concurrent checks share one call.

import { Call, itemsOf } from "./call.js";
import { newCheckId, sentChecks, withIds } from "./check-id.js";
import { Cluster } from "./cluster.js";
import { BadRequest, Refused, Unavailable, UnknownOutcome, WeirError } from "./errors.js";
import { errorOf, OVERLOADED, reasonIn } from "./reason.js";
import { Json, readDescribed, readVerdict, Verdict } from "./verdict.js";

const MAX_CHECKS = 256;
const MAX_LENGTH = 256 << 10; // characters, each of up to three bytes; a node reads 1 MiB
const BUSY = 4; // calls in flight, from which on a new batch waits a millisecond for more checks
const DEADLINE_EXCEEDED = 4; // the code of an item's error after which its hits may count
const GRPC_ERRORS: Record<number, typeof WeirError> = { 3: BadRequest, 8: BadRequest, 7: Refused, 16: Refused };

export type Result = Verdict | WeirError;

interface Batch {
  checks: string[];
  length: number;
  results: Promise<Result[]>;
}

export const lacksAnswer = (result: unknown): result is WeirError => result instanceof Unavailable || result instanceof Refused;

export function verdictOf(result: Result): Verdict {
  if (result instanceof WeirError) throw result;
  return result;
}

/** Collects either checks that are safe to repeat, or checks that are not. */
export class Batcher {
  private open?: Batch;
  private inFlight = 0;

  /** abandon is for checks that are not safe to repeat. It gets the reservations of an answer that comes too late. */
  constructor(
    private readonly cluster: Cluster,
    private readonly shares: boolean,
    private readonly abandon?: (late: Verdict) => unknown,
  ) {}

  async check(check: string): Promise<Verdict> {
    const { results, place } = this.join(check);
    try {
      return verdictOf((await results)[place]);
    } catch (error) {
      const sent = sentChecks.get(error as object);
      if (!sent || sent.length === 1) throw error;
      const own = new ((error as WeirError).constructor as typeof WeirError)((error as WeirError).message);
      sentChecks.set(own, [sent[place]]);
      throw own;
    }
  }

  /** Adds a check to the next call, and returns its place in that call's results. */
  join(check: string): { results: Promise<Result[]>; place: number } {
    if (!this.shares) return { results: this.send([check], false), place: 0 };
    if (!this.open || this.open.checks.length === MAX_CHECKS || this.open.length + check.length > MAX_LENGTH) {
      const checks: string[] = [];
      this.open = { checks, length: 0, results: this.sendSoon(checks) };
    }
    this.open.length += check.length;
    return { results: this.open.results, place: this.open.checks.push(check) - 1 };
  }

  private async sendSoon(checks: string[]): Promise<Result[]> {
    await (this.inFlight === 0 ? undefined :
      new Promise((go) => (this.inFlight < BUSY ? setImmediate(go) : setTimeout(go, 1))));
    if (this.open?.checks === checks) this.open = undefined;
    const deadline = performance.now() + this.cluster.timeout;
    this.inFlight++;
    try {
      return await this.send(checks, false, deadline);
    } catch (error) {
      // One malformed check can make a node refuse the whole batch, which then has had no effect.
      if (!(error instanceof BadRequest && error.message.startsWith("requests["))) throw error;
      const alone = checks.map((check) => this.send([check], false, deadline).catch((own: WeirError) => [own]));
      return (await Promise.all(alone)).flat();
    } finally {
      this.inFlight--;
    }
  }

  /** Sends checks in one call. Those that are safe to repeat get new ids, unless they have some. */
  async send(
    checks: string[], together: boolean, deadline?: number, ids = this.abandon ? [] : checks.map(newCheckId),
  ): Promise<Result[]> {
    const [route, expect] = checks.length === 1 ? ["POST /v1/check", "allowed"] : ["POST /v1/check/batch", "responses"];
    const join = (parts: string[]) => (parts.length === 1 ? parts[0] : `{"together":${together},"requests":[${parts.join()}]}`);
    const [body, at] = [join(checks), performance.now() / 1000];
    const late = (answer: Json) => {
      const reserved: Json[] = (answer.responses ?? [answer]).filter((item: Json) => item.reservation);
      if (!together || reserved.length === checks.length) reserved.forEach((item) => this.abandon?.(readVerdict(item)));
    };
    const call: Call = this.abandon ? { route, body, expect, late } :
      { route, body, expect, again: body, together, identified: (age) => join(withIds(checks, ids, age)) };
    let items: Json[];
    try {
      items = itemsOf(await this.cluster.call(call, deadline));
    } catch (error) {
      if (call.unanswered && lacksAnswer(error)) sentChecks.set(error, ids.map((id) => ({ id, at })));
      throw error;
    }
    if (items.length !== checks.length) {
      throw new UnknownOutcome(`got ${items.length} verdicts for ${checks.length} checks`);
    }
    const results = items.map((item) => (item.error ? this.errorOf(item.error) : readDescribed(item)));
    if (results.some(lacksAnswer)) {
      const sent = ids.map((id, i) => (call.unanswered || items[i].error?.code === DEADLINE_EXCEEDED ? { id, at } : undefined));
      for (const error of results.filter(lacksAnswer)) sentChecks.set(error, sent);
    }
    return results;
  }

  private errorOf(problem: Json): WeirError {
    const otherwise = !this.abandon || reasonIn(problem) === OVERLOADED ? Unavailable : UnknownOutcome;
    return errorOf(GRPC_ERRORS[problem.code] ?? otherwise, problem);
  }
}
