// The late reports of what a client has admitted without a node. Times are in seconds.

import type { Batcher, Result } from "./batch.js";
import type { Sent } from "./check-id.js";
import { REPEAT_TIME } from "./cluster.js";
import { BadRequest, WeirError } from "./errors.js";
import type { Ask } from "./known.js";
import type { Charge } from "./memory.js";
import { after, sleep } from "./node.js";
import { needsUpgrade } from "./reason.js";
import { encode, MAX_HITS, newId } from "./request.js";

const MAX_REPORTS = 100_000;
const MAX_SIZE = 32 << 20; // characters of their JSON
const MAX_BATCH = 500;
const MAX_BATCH_SIZE = 200 << 10; // characters, each of up to three bytes
const TIMEOUT = 2000; // milliseconds for a batch, unless the client's timeout is longer
const RETRY = 1000; // milliseconds
const LATE = 500; // milliseconds after which a timer or a call that has not ended counts as ended by the runtime
const HEAD_START = 100; // milliseconds for which a check waits for the reports that it has started
const MAX_AGE = 7 * 86400; // nodes refuse more
const MAX_COST = MAX_HITS / 2; // from which on a report takes no further requests

export const seconds = (): number => performance.now() / 1000;

/** Requests with the same attributes, or the refund of one that was reported. */
export class Report {
  requests = 0;
  hits = 0;
  cost = 0;
  /** A node may have counted it, so it must not change any more. */
  sent = false;
  /** It is the id of the only request, if a node may have counted that. */
  checkId = "";
  private readonly key = newId();

  constructor(readonly text: string, readonly at: number, private readonly refund = false) {}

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

/** Returns the share of the bounds that a request may fill. A flood must not displace hits that are billed. */
function roomFor(charges: Charge[]): number {
  if (charges.some(({ limit }) => limit.metered)) return 2;
  return charges.length > 0 ? 1 : 0.5;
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
  private readonly latest = new Map<string, Report>(); // by their texts
  private size = 0;
  private lost = 0;
  /** The time by which the present timer or call ends, or 0 if there is none. It is one of performance.now. */
  private busyUntil = 0;
  private run = 0; // numbers the chains of timers and calls, of which only the last goes on
  private pushed = 0; // when the last report was added
  private retryUntil = 0; // flush retries until then

  constructor(
    private readonly batcher: Batcher,
    private readonly timeout: number,
    private readonly onError: (error: WeirError) => void,
    private readonly keepAlive: (work: Promise<unknown>) => void,
  ) {}

  /** Returns the report that has the request, or undefined if there is no room. */
  add(ask: Ask, charges: Charge[], at: number, sent?: Sent): Report | undefined {
    const text = encode(ask.domain, ask.limit ?? Object.fromEntries(ask.attributes)).slice(1);
    const cost = Math.max(ask.hits, 1, ...charges.map(({ limit }) => limit.cost(ask)));
    const filled = Math.max(this.reports.size / MAX_REPORTS, this.size / MAX_SIZE);
    let report = this.latest.get(text);
    const apart = report && filled < 0.5 && Math.abs(at - report.at) >= 1;
    if (sent && filled < roomFor(charges)) { // it shares no report, unless there is no room
      report = this.push(new Report(text, sent.at));
      report.checkId = sent.id;
    } else if (!report || report.sent || apart || report.cost + cost > MAX_COST) {
      if (filled >= roomFor(charges)) {
        this.lost++;
        return undefined;
      }
      report = this.push(new Report(text, at));
      this.latest.set(text, report);
    }
    report.requests++;
    report.hits += ask.hits;
    report.cost += cost;
    return report;
  }

  /** Takes one request out of its report, or refunds it if that may have been counted. */
  withdraw(report: Report, hits: number): void {
    if (report.sent) {
      Object.assign(this.push(new Report(report.text, 0, true)), { requests: 1, hits });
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
    while (this.reports.size > 0) {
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
    if (this.latest.get(report.text) === report) this.latest.delete(report.text);
    if (this.reports.size === 0) unsent.delete(this);
  }

  private sendAfter(time: number, run: number): void {
    if (run !== this.run) return;
    this.busyUntil = this.reports.size > 0 ? performance.now() + time : 0;
    if (this.busyUntil === 0) return;
    const sent = new Promise((resolve) => after(time, () => resolve(this.sendNow(run)), true));
    // A runtime is not kept alive throughout a long outage. A later check resumes the reports.
    if (time === 0 || performance.now() < this.pushed + REPEAT_TIME) this.keepAlive(sent);
  }

  private async sendNow(run: number): Promise<void> {
    if (run !== this.run) return;
    this.busyUntil = performance.now() + Math.max(this.timeout, TIMEOUT);
    this.sendAfter(await this.send() ? 0 : RETRY, run);
  }

  private oldest(): Report[] {
    const reports = [];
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

  /** Sends the oldest reports, and reports whether none of them has to be sent again. */
  private async send(): Promise<boolean> {
    let reports = this.oldest();
    if (reports.length === 0) return true;
    let results: Result[];
    try {
      const deadline = performance.now() + Math.max(this.timeout, TIMEOUT);
      const ids = reports.map((report) => report.checkId);
      results = await this.batcher.send(reports.map((report) => report.json(seconds())), false, deadline, ids);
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
