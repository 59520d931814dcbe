// Concurrent checks share one call.

import type { Call } from "./call.js";
import { newCheckId, sentChecks, withIds } from "./check-id.js";
import { Cluster } from "./cluster.js";
import { BadRequest, Refused, Unavailable, UnknownOutcome, WeirError } from "./errors.js";
import { itemsOf } from "./parse.js";
import { errorOf, OVERLOADED, reasonIn } from "./reason.js";
import { Json, readDescribed, readVerdict, Verdict } from "./verdict.js";

// Fake timers that a test installs later must not hold up its checks.
const { setImmediate, setTimeout } = globalThis;

const MAX_CHECKS = 256;
const MAX_LENGTH = 256 << 10; // characters, each of up to three bytes; a node reads 1 MiB
const BUSY = 4; // calls in flight, from which on a new batch waits a millisecond for more checks
const DEADLINE_EXCEEDED = 4; // the code of an item's error after which its hits may count
const BOOKS = '"max_wait":'; // is in the JSON of a check that books a turn
const GRPC_ERRORS: Record<number, typeof WeirError> = { 3: BadRequest, 8: BadRequest, 7: Refused, 16: Refused };

export type Result = Verdict | WeirError;

/** The results of a shared call. One that waits for an earlier attempt is a promise, so that it holds up no other. */
type Results = (Result | Promise<Result>)[];

interface Batch {
  checks: string[];
  length: number;
  results: Promise<Results>;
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

  /** abandon gets the reservations and turns of an answer that comes too late. */
  constructor(
    private readonly cluster: Cluster,
    private readonly shares: boolean,
    private readonly repeatable: boolean,
    private readonly abandon: (late: Verdict) => unknown,
  ) {}

  async check(check: string): Promise<Verdict> {
    const { results, place } = this.join(check);
    try {
      const result = (await results)[place];
      return verdictOf(result instanceof Promise ? await result : result);
    } catch (error) {
      const sent = sentChecks.get(error as object);
      if (!sent || sent.length === 1) throw error;
      const own = new ((error as WeirError).constructor as typeof WeirError)((error as WeirError).message);
      sentChecks.set(own, [sent[place]]);
      throw own;
    }
  }

  /** Adds a check to the next call, and returns its place in that call's results. */
  join(check: string): { results: Promise<Results>; place: number } {
    if (!this.shares) return { results: this.send([check], false), place: 0 };
    if (!this.open || this.open.checks.length === MAX_CHECKS || this.open.length + check.length > MAX_LENGTH) {
      const checks: string[] = [];
      this.open = { checks, length: 0, results: this.share(checks) };
    }
    this.open.length += check.length;
    return { results: this.open.results, place: this.open.checks.push(check) - 1 };
  }

  private share(checks: string[]): Promise<Results> {
    return new Promise((resolve, reject) => {
      const final: Promise<Result[]> = this.sendSoon(checks, (repeat) => resolve(checks.map((_, i) => {
        const item = itemsOf(repeat)[i];
        return item?.allowed ? readDescribed(item) : final.then((results) => results[i]);
      })));
      final.then(resolve, reject);
    });
  }

  private async sendSoon(checks: string[], early: Call["early"]): Promise<Result[]> {
    await (this.inFlight === 0 ? undefined :
      new Promise((go) => (this.inFlight < BUSY ? setImmediate(go) : setTimeout(go, 1))));
    if (this.open?.checks === checks) this.open = undefined;
    const deadline = performance.now() + this.cluster.timeout;
    this.inFlight++;
    try {
      return await this.send(checks, false, deadline, undefined, early);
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
    checks: string[], together: boolean, deadline?: number, ids = this.repeatable ? checks.map(newCheckId) : [],
    early?: Call["early"],
  ): Promise<Result[]> {
    const [route, expect] = checks.length === 1 ? ["POST /v1/check", "allowed"] : ["POST /v1/check/batch", "responses"];
    const join = (parts: string[]) => (parts.length === 1 ? parts[0] : `{"together":${together},"requests":[${parts.join()}]}`);
    const at = performance.now() / 1000;
    const call: Call = !this.repeatable ? { route, body: join(checks), expect } :
      { route, body: "", expect, repeatable: true, together, early, identified: (age) => join(withIds(checks, ids, age)) };
    let items: Json[];
    try {
      const answer = this.cluster.call(call, deadline);
      if (!this.repeatable || checks.some((check) => check.includes(BOOKS))) call.late = this.lateHandler(answer, together);
      items = itemsOf(await answer);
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

  /** Returns what gives back the reservations and turns of late answers, unless a caller has got the same ones. */
  private lateHandler(answer: Promise<Json>, together: boolean): Call["late"] {
    const claims = answer.then((data) => itemsOf(data).map((item) => Boolean(item.allowed)), (): boolean[] => []);
    return (late) => void claims.then((claimed) => {
      const items = itemsOf(late);
      const taken = [...items.keys()].filter((i) => (items[i].reservation || items[i].turn) && !claimed[i]);
      if (together && taken.length < items.length) return;
      for (const i of taken) {
        claimed[i] = true; // both attempts may be answered late
        this.abandon(readVerdict(items[i]));
      }
    });
  }

  private errorOf(problem: Json): WeirError {
    const otherwise = this.repeatable || reasonIn(problem) === OVERLOADED ? Unavailable : UnknownOutcome;
    return errorOf(GRPC_ERRORS[problem.code] ?? otherwise, problem);
  }
}
