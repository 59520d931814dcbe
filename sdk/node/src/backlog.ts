// The late reports of what a client has admitted without a node. Times are in seconds.

import { Batcher, lacksAnswer, Result } from "./batch.js";
import type { Sent } from "./check-id.js";
import { Cluster, REPEAT_TIME } from "./cluster.js";
import type { Domain } from "./domain.js";
import { BadRequest, WeirError } from "./errors.js";
import { joiningOf, textOf } from "./joining.js";
import type { Ask, KnownLimit } from "./known.js";
import { MAX_DOMAINS } from "./memory.js";
import { after, sleep } from "./node.js";
import { needsUpgrade } from "./reason.js";
import { MAX_HITS, newId } from "./request.js";

export const bounds = { reports: 100_000, size: 32 << 20 }; // size is the characters of their JSON
const CROWDED = 0.5; // the share of those bounds from which on requests are joined more widely
const MAX_BATCH = 500;
const MAX_BATCH_SIZE = 200 << 10; // characters, each of up to three bytes
const TIMEOUT = 2000; // milliseconds for a batch, unless the client's timeout is longer
const RETRY = 1000; // milliseconds
const LATE = 500; // milliseconds after which a timer or a call that has not ended counts as ended by the runtime
const HEAD_START = 100; // milliseconds for which a check waits for the reports that it has started
const MAX_AGE = 7 * 86400; // nodes refuse more
const MAX_COST = MAX_HITS / 2; // from which on a report takes no further requests

export const seconds = (): number => performance.now() / 1000;

/** Requests that nodes count alike, or the refund of one that was reported. */
export class Report {
  requests = 0;
  hits = 0;
  cost = 0;
  /** A node may have counted it, so it must not change any more. */
  sent = false;
  /** It is the id of the only request, if a node may have counted that. */
  checkId = "";
  joinId = "";
  private readonly key = newId();

  /** At expires, all limits that it is known to meet have forgotten it. */
  constructor(readonly text: string, readonly at: number, readonly expires: number, private readonly refund = false) {}

  json(now: number): string {
    const kind = this.refund ? '"refund":true' : `"age":${Math.min(Math.max(now - this.at, 0.001), MAX_AGE).toFixed(3)}`;
    const hits = Math.min(this.hits, MAX_HITS);
    return `{${kind},"requests":${this.requests},"hits":${hits},"idempotency_key":"${this.key}",${this.text}`;
  }
}

function mayPassLater(result: Result): boolean {
  if (result instanceof BadRequest) return needsUpgrade(result);
  return result instanceof WeirError || result.reason === "unavailable";
}

type Queue = Pick<Backlog, "flush" | "giveUp">;

/** The queues that have reports or settlements, also if the program has dropped their clients. */
export const unsent = new Set<Queue>();
let watchesExit = false;

/** Has a queue sent once more when the process runs out of work. Runtimes without a process have no such event. */
export function flushAtExit(queue: Queue): void {
  unsent.add(queue);
  if (watchesExit) return;
  watchesExit = true;
  const runtime = Reflect.get(globalThis, "process") as Partial<NodeJS.Process> | undefined;
  try {
    runtime?.on?.("beforeExit", () => unsent.forEach((backlog) => void backlog.flush("exited")));
    runtime?.on?.("exit", () => unsent.forEach((backlog) => backlog.giveUp("exited"))); // no call can be made any more
  } catch {
    // Some runtimes for the web have a process whose methods throw.
  }
}

export class Backlog {
  /** It has each report until a node has confirmed it. */
  private readonly reports = new Set<Report>();
  private readonly latest = new Map<string, Report>(); // those that further requests may join
  private readonly unbilled = new Map<string, number[]>(); // the first and last lost request that may be metered
  private size = 0;
  private lost = 0;
  /** The time by which the present timer or call ends, or 0 if there is none. It is one of performance.now. */
  private busyUntil = 0;
  private run = 0; // numbers the chains of timers and calls, of which only the last goes on
  private pushed = 0; // when the last report was added
  private retryUntil = 0; // flush retries until then

  constructor(
    private readonly batcher: Batcher,
    private readonly cluster: Cluster,
    private readonly onError: (error: WeirError) => void,
    private readonly keepAlive: (work: Promise<unknown>) => void,
  ) {}

  private get filled(): number {
    return Math.max(this.reports.size / bounds.reports, this.size / bounds.size);
  }

  private get deadline(): number {
    return performance.now() + Math.max(this.cluster.timeout, TIMEOUT);
  }

  /** Returns the report that has the request, or undefined if there is no room. */
  add(domain: Domain, ask: Ask, limits: KnownLimit[], at: number, sent?: Sent): Report | undefined {
    const [cost, { filled }] = [Math.max(ask.hits, 1, ...limits.map((limit) => limit.cost(ask))), this];
    const { id, room, expires, attributes, mayBeMetered } = joiningOf(domain, ask, limits, filled >= CROWDED, at);
    let report = this.latest.get(id);
    const apart = report && Math.abs(at - report.at) >= 1 && (filled < CROWDED || at >= report.expires);
    if (sent && filled < Math.min(room, 1)) { // it shares no report, unless there is no room
      report = this.push(new Report(textOf(ask), sent.at, expires));
      report.checkId = sent.id;
    } else if (!report || report.sent || apart || report.cost + cost > MAX_COST) {
      if (filled >= room) {
        this.lost++;
        const times = [...this.unbilled.get(ask.domain) ?? [], at];
        const hasRoom = times.length > 1 || this.unbilled.size < MAX_DOMAINS;
        if (mayBeMetered && hasRoom) this.unbilled.set(ask.domain, [Math.min(...times), Math.max(...times)]);
        return undefined;
      }
      report = this.push(new Report(textOf(ask, attributes), at, expires));
      this.latest.set(report.joinId = id, report);
    }
    report.requests++;
    report.hits += ask.hits;
    report.cost += cost;
    return report;
  }

  /** Takes one request out of its report, or refunds it if that may have been counted. */
  withdraw(report: Report, hits: number): void {
    if (report.sent) {
      Object.assign(this.push(new Report(report.text, 0, report.expires, true)), { requests: 1, hits });
      return;
    }
    report.requests--;
    report.hits -= hits;
    if (report.requests === 0) this.drop(report);
  }

  /** Has flush retry for as long as a settlement is retried. */
  settled(): void {
    this.retryUntil = performance.now() + REPEAT_TIME;
  }

  /** Sends what nodes take, and gives up the rest. */
  async flush(ending = "closed"): Promise<void> {
    await this.drain();
    this.giveUp(ending);
  }

  /** Sends what nodes take, with retries until the last settlement is REPEAT_TIME old. */
  async drain(): Promise<void> {
    const until = this.retryUntil;
    while (this.reports.size + this.unbilled.size > 0) {
      if (await this.send()) continue;
      if (performance.now() >= until) return;
      await sleep(RETRY);
    }
  }

  /** Sends the reports if the runtime has ended their timer together with its request. A check awaits the result. */
  resume(): Promise<unknown> | undefined {
    if (this.busyUntil === 0 || performance.now() < this.busyUntil + LATE) return undefined;
    const sent = this.sendNow(++this.run);
    this.keepAlive(sent);
    return Promise.race([sent, sleep(HEAD_START)]);
  }

  /** Drops all reports, and logs their number. */
  giveUp(ending: string): void {
    let left = 0;
    this.unbilled.clear();
    for (const report of this.reports) {
      left += report.requests;
      this.drop(report);
    }
    if (left > 0) this.warn(`${ending} before ${left} requests that were admitted without a node were reported`);
  }

  private push(report: Report): Report {
    this.reports.add(report);
    this.size += report.text.length;
    flushAtExit(this);
    this.pushed = performance.now();
    if (this.busyUntil === 0) this.sendAfter(RETRY, ++this.run);
    return report;
  }

  private drop(report: Report): void {
    if (this.reports.delete(report)) this.size -= report.text.length;
    if (this.latest.get(report.joinId) === report) this.latest.delete(report.joinId);
    if (this.reports.size === 0) unsent.delete(this);
  }

  private sendAfter(time: number, run: number): void {
    if (run !== this.run) return;
    this.busyUntil = this.reports.size + this.unbilled.size > 0 ? performance.now() + time : 0;
    if (this.busyUntil === 0) return;
    const sent = new Promise((resolve) => after(time, () => resolve(this.sendNow(run)), true));
    // A runtime is not kept alive throughout a long outage. A later check resumes the reports.
    if (time === 0 || performance.now() < this.pushed + REPEAT_TIME) this.keepAlive(sent);
  }

  private async sendNow(run: number): Promise<void> {
    if (run !== this.run) return;
    this.busyUntil = this.deadline;
    this.sendAfter(await this.send() ? 0 : RETRY, run);
  }

  private oldest(): Report[] {
    const [now, reports] = [seconds(), [] as Report[]];
    if (this.filled >= CROWDED) for (const report of this.reports) if (report.expires <= now) this.drop(report);
    let size = 0;
    for (const report of this.reports) {
      if (reports.length === MAX_BATCH || size >= MAX_BATCH_SIZE) break;
      report.sent = true;
      size += report.text.length;
      reports.push(report);
    }
    if (this.lost > 0) this.warn(`${this.lost} requests will not be reported: too many others wait for a node`);
    this.lost = 0;
    return reports;
  }

  /** Has nodes mark the rows that lack requests. */
  private async reportLosses(): Promise<void> {
    for (const [domain, times] of [...this.unbilled]) {
      const body = JSON.stringify({ domain, first_age: seconds() - times[0], last_age: seconds() - times[1] });
      const call = { route: "POST /v1/loss", body, repeatable: true, optional: true };
      if (await this.cluster.call(call, this.deadline).then(() => false, lacksAnswer)) return; // any other error would recur
      if (this.unbilled.get(domain) === times) this.unbilled.delete(domain);
    }
  }

  /** Sends the oldest reports, and reports whether none of them has to be sent again. */
  private async send(): Promise<boolean> {
    if (this.unbilled.size > 0) await this.reportLosses(); // first, so that nobody reads the rows as complete
    let reports = this.oldest();
    if (reports.length === 0) return this.unbilled.size === 0;
    let results: Result[];
    try {
      const ids = reports.map((report) => report.checkId);
      results = await this.batcher.send(reports.map((report) => report.json(seconds())), false, this.deadline, ids);
    } catch (error) {
      if (!(error instanceof BadRequest)) return false; // the checks themselves report that
      // One malformed report can make a node refuse the batch, which then has had no effect.
      [reports, results] = [[reports[Number(/^requests\[(\d+)\]/.exec(error.message)?.[1] ?? 0)]], [error]];
    }
    results.forEach((result, i) => {
      if (result instanceof WeirError) this.warn(`a late report was refused: ${result.message}`);
      if (!mayPassLater(result)) this.drop(reports[i]);
      else if (this.reports.delete(reports[i])) this.reports.add(reports[i]); // behind the others
    });
    return !results.some(mayPassLater);
  }

  private warn(message: string): void {
    this.onError(new WeirError(message));
  }
}
