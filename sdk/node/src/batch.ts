// Concurrent checks share one call.

import { Cluster } from "./cluster.js";
import { BadRequest, Refused, Unavailable, UnknownOutcome, WeirError } from "./errors.js";
import { errorOf, OVERLOADED, reasonIn } from "./reason.js";
import { Json, readDescribed, readVerdict, Verdict } from "./verdict.js";

const MAX_CHECKS = 256;
const MAX_LENGTH = 256 << 10; // characters, each of up to three bytes; a node reads 1 MiB
const BUSY = 4; // calls in flight, from which on a new batch waits a millisecond for more checks
const GRPC_ERRORS: Record<number, typeof WeirError> = { 3: BadRequest, 8: BadRequest, 7: Refused, 16: Refused };

export type Result = Verdict | WeirError;

interface Batch {
  checks: string[];
  length: number;
  results: Promise<Result[]>;
}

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
    return verdictOf((await results)[place]);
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

  /** Sends checks in one call. */
  async send(checks: string[], together: boolean, deadline?: number): Promise<Result[]> {
    const [route, body, expect] = checks.length === 1 ? ["POST /v1/check", checks[0], "allowed"] :
      ["POST /v1/check/batch", `{"together":${together},"requests":[${checks.join()}]}`, "responses"];
    const late = (answer: Json) => {
      const reserved: Json[] = (answer.responses ?? [answer]).filter((item: Json) => item.reservation);
      if (!together || reserved.length === checks.length) reserved.forEach((item) => this.abandon?.(readVerdict(item)));
    };
    const call = this.abandon ? { route, body, expect, late } : { route, body, expect, again: body, together };
    const data = await this.cluster.call(call, deadline);
    const items: Json[] = data.responses ?? [data];
    if (items.length !== checks.length) {
      throw new UnknownOutcome(`got ${items.length} verdicts for ${checks.length} checks`);
    }
    return items.map((item) => (item.error ? this.errorOf(item.error) : readDescribed(item)));
  }

  private errorOf(problem: Json): WeirError {
    const otherwise = !this.abandon || reasonIn(problem) === OVERLOADED ? Unavailable : UnknownOutcome;
    return errorOf(GRPC_ERRORS[problem.code] ?? otherwise, problem);
  }
}
