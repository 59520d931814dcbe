// Fail-over between nodes, back-off under overload, and retries.

import { Call, combined, denies, read } from "./call.js";
import { KeyFailed, messageOf, Unavailable, UnknownOutcome, WeirError } from "./errors.js";
import { Name } from "./name.js";
import { after, checkedKey, Credentials, Link, Node, NotSent, Reply, sleep, TIMED_OUT } from "./node.js";
import { itemsOf } from "./parse.js";
import { OVERLOADED, reasonIn, reasonOf } from "./reason.js";
import type { Json } from "./verdict.js";

const PAUSE = 100; // mean milliseconds for which an overloaded node gets no call
const MAX_TIMEOUTS = 3; // in a row, after which a node is skipped for a second even if it answers probes
const MAX_PROBES = 30; // after which calls try the node again
export const REPEAT_TIME = 15_000; // milliseconds of retries, which cover the replacement of a crashed owner
const LOOKUP_SHARE = 0.1; // the part of the timeout for which a call may wait for the addresses of a name
const ONLY_LOOKUP_SHARE = 0.5; // the same if the name is the only node, so that the call would have to look it up anyway
const REBALANCE_TIME = 10_000; // milliseconds for which the client stays at a node before it probes better ones
const FIRST_HOLD = 20_000; // milliseconds between two moves to one node; they double while the client keeps leaving it
const LONGEST_HOLD = 320_000;
const PATIENCE = 0.6; // the part of the time left for which a node may be silent before a call moves on
/** The degraded reasons that another node may not have. */
export const CUT_OFF = new Set(["unleased", "replica", "own_right", "open", "closed"]);

/** Starts a pause of a node, and reports false if one is running. */
function backOff(node: Node): boolean {
  if (performance.now() < node.pausedUntil) return false;
  node.pausedUntil = performance.now() + PAUSE * (0.5 + Math.random());
  return true;
}

function mayAsk(node: Node, now: number, deadline: number): boolean {
  return now < deadline && now >= node.skippedUntil && node.pausedUntil - now <= (deadline - now) / 2;
}

/** Keeps calls away from a node from the first probe that it does not answer until the first that it does. */
async function probe(node: Node, timeout: number): Promise<void> {
  let unanswered = 0;
  for (; unanswered < MAX_PROBES; unanswered++) {
    const deadline = performance.now() + (unanswered > 0 ? Math.max(timeout, 1000) : timeout / 2);
    node.probedUntil = deadline + 1000;
    if (unanswered > 0) node.skippedUntil = node.probedUntil;
    const outcome = await node.connect(deadline, true)
      .then((link) => link.exchange({ route: "GET /healthz", body: "", key: "", deadline, background: true }))
      .catch((error) => error);
    if (outcome !== TIMED_OUT) break;
  }
  node.probedUntil = 0;
  if (unanswered > 0) node.skippedUntil = 0;
}

/** Reports whether a node is ready, and neither overloaded nor cut off. */
function takesClients(node: Node, deadline: number): Promise<boolean> {
  return node.connect(deadline, true)
    .then((link) => link.exchange({ route: "GET /readyz?rebalance", body: "", key: "", deadline, background: true }))
    .then(({ status, body }) => status === 200 && body.startsWith("ready"), () => false)
    .finally(() => node.disconnect());
}

function byRank(a: Node, b: Node): number {
  return a.rank - b.rank;
}

export class Cluster {
  tags = ""; // of the rules that nodes have given, with commas
  private nextRebalance = 0;
  private nextDetour = 0;
  private failedAt = 0;
  private readonly names: Name[];
  /** Returns the key for the next call. It is a closure, so that logging a client does not print the key. */
  private readonly key: () => string | Promise<string>;

  /** The preferred node is the first. */
  constructor(public nodes: readonly Node[], readonly timeout: number, key: Credentials["key"]) {
    this.names = [...new Map(nodes.map((node) => [node.url, node.lookUp]))]
      .flatMap(([url, lookUp]) => (lookUp ? new Name(async () => this.replace(url, await lookUp())) : []));
    const fixed = typeof key === "function" ? "" : checkedKey(key ?? "");
    this.key = typeof key !== "function" ? () => fixed : async () => {
      try {
        return checkedKey(await key());
      } catch (error) {
        throw new KeyFailed(`the function for the key has failed: ${messageOf(error)}`);
      }
    };
  }

  /** Tries each node once. */
  async call(call: Call, deadline = performance.now() + this.timeout): Promise<Json> {
    const asked = performance.now();
    const key = await this.key();
    deadline += performance.now() - asked; // renewing a token must not count as a node's timeout
    const wait = this.timeout * (this.nodes.length === 1 ? ONLY_LOOKUP_SHARE : LOOKUP_SHARE);
    if (this.names.length > 0) {
      await Promise.all(this.names.map((name) => name.refresh(this.failedAt, wait)));
      if (asked >= this.nextRebalance) void this.rebalance();
    }
    return new Failover(this, call, key, deadline).run();
  }

  /** Repeats a call that has its effect only once. */
  async persist(call: Call, signal?: AbortSignal): Promise<Json> {
    const end = performance.now() + REPEAT_TIME;
    for (let wait = 50; ; wait = Math.min(2 * wait, 1000)) {
      try {
        return await this.call(call);
      } catch (error) {
        if (!(error instanceof Unavailable) || performance.now() + wait > end) throw error;
      }
      await sleep(wait * (0.5 + Math.random()), signal);
    }
  }

  /** Makes the next calls avoid a node that has failed. */
  blame(node: Node, error: unknown): void {
    node.timeouts = error === TIMED_OUT ? node.timeouts + 1 : 0;
    this.failedAt = performance.now();
    if (reasonOf(error) !== OVERLOADED) node.disconnect(); // a balancer may lead a new connection to another node
    this.demote(node);
    if (node.timeouts >= MAX_TIMEOUTS) node.skippedUntil = Math.max(node.skippedUntil, performance.now() + 1000);
    if (node.timeouts > 0 && performance.now() >= node.probedUntil) void probe(node, this.timeout);
  }

  /** Avoids a node whose answer shows that it is overloaded or cut off. */
  heed(node: Node, data: Json): void {
    for (const item of itemsOf(data)) {
      if (item.error && reasonIn(item.error) === OVERLOADED) {
        backOff(node);
        this.demote(node);
      } else if (CUT_OFF.has(item.degraded_reason) && performance.now() >= this.nextDetour) {
        this.nextDetour = performance.now() + 1000;
        this.demote(node);
      }
    }
  }

  /** Sets the nodes of a URL. Those that stay keep their places, and new ones take that of the first to leave. */
  private replace(url: string, current: Node[]): void {
    const added = current.filter((node) => !this.nodes.includes(node)).sort(byRank);
    const placed = this.nodes.flatMap((node) => (node.url !== url || current.includes(node) ? node : added));
    this.nodes = [...new Set([...placed, ...added])];
  }

  /** Moves to the best address of the preferred node's name that passes a probe. The order of URLs is the user's. */
  private async rebalance(): Promise<void> {
    const [current, now] = [this.nodes[0], performance.now()];
    this.nextRebalance = now + REBALANCE_TIME;
    if (!current.lookUp) return;
    const better = this.nodes.filter((node) => node.url === current.url && node.rank < current.rank);
    for (const node of better.sort(byRank)) {
      if (now < node.heldUntil || !await takesClients(node, performance.now() + this.timeout)) continue;
      if (now > node.heldUntil + LONGEST_HOLD) node.hold = 0;
      node.hold = Math.min(Math.max(2 * node.hold, FIRST_HOLD), LONGEST_HOLD);
      node.heldUntil = now + node.hold;
      if (this.nodes.includes(node)) this.nodes = [...new Set([node, ...this.nodes])];
      current.disconnect();
      return;
    }
  }

  private demote(node: Node): void {
    this.nextRebalance = performance.now() + REBALANCE_TIME;
    if (this.nodes.includes(node)) this.nodes = [...this.nodes.filter((other) => other !== node), node];
  }
}

interface Attempt {
  node: Node;
  kept: boolean; // the connection was idle before, so the node may have closed it
  asked: number;
  patience: number; // when the call may move on
  reply?: Reply;
  error?: unknown;
}

/**
 * The attempts of one call. The call moves on if its node fails, or answers nothing at all for most of the time. In the
 * second case the attempt stays open, so at most two are. The first allow decides, and a denial or a refusal of the
 * later attempt waits for the earlier one.
 */
class Failover {
  private readonly began = performance.now();
  private untried: Node[];
  private readonly open: Attempt[] = []; // the earlier one comes first
  private denial?: Json; // of the later attempt
  private refusal?: WeirError; // of either attempt
  private readonly failures: string[] = [];
  private arrived: number; // how many attempts may have had an effect
  private wake?: () => void;

  constructor(
    private readonly cluster: Cluster, private readonly call: Call, private readonly key: string,
    private readonly deadline: number,
  ) {
    this.untried = cluster.nodes.filter((node) => !call.answeredBy?.includes(node));
    this.arrived = call.sent ? 1 : 0;
  }

  async run(): Promise<Json> {
    try {
      while (this.untried.length > 0 || this.open.length > 0) {
        const ended = this.open.find(({ reply, error }) => reply ?? error);
        if (ended) {
          const data = this.end(ended);
          if (data) return data;
        } else if (this.movesOn()) {
          await this.begin(this.untried.shift() as Node);
        } else {
          await this.listen();
        }
      }
    } finally {
      this.call.sent = this.arrived > 0;
      this.call.unanswered ||= this.open.length > 0;
    }
    if (this.denial) return this.denial;
    throw this.refusal ?? new Unavailable(`no node answered: ${this.failures.sort().join("; ")}`);
  }

  /** Reports whether the call moves on when the patience of its open attempt ends. */
  private mayRepeat(): boolean {
    const silent = this.open.length === 1 && this.open[0].node.heard <= this.open[0].asked;
    return silent && this.untried.length > 0 && Boolean(this.call.repeatable);
  }

  private movesOn(): boolean {
    return this.open.length === 0 || (this.mayRepeat() && performance.now() >= this.open[0].patience);
  }

  private async begin(node: Node): Promise<void> {
    const { call, deadline, key } = this;
    const now = performance.now();
    if (!mayAsk(node, now, deadline)) {
      this.failures.push(`${node.url}: skipped after timeouts or overload`);
      return;
    }
    if (node.pausedUntil > now) await sleep(node.pausedUntil - now + (Math.random() * PAUSE) / 4);
    const [asked, last] = [performance.now(), this.untried.length === 0 && this.open.length === 0];
    const patience = last ? deadline : asked + PATIENCE * (deadline - asked);
    const kept = node.take();
    let link: Link;
    try {
      link = kept ?? await node.connect(patience, call.background);
      if (!call.repeatable && !last) await node.reach(patience); // such a call cannot move on once it is sent
    } catch (error) {
      return this.blame(node, error);
    }
    const body = this.body();
    const late = call.late && ((reply: Reply) => call.late?.(read(reply, call.expect)));
    const attempt: Attempt = { node, kept: Boolean(kept), asked, patience };
    this.open.push(attempt);
    this.arrived++;
    const { route, background } = call;
    link.exchange({ route, body, key, deadline, late, background, tags: this.cluster.tags }).then((reply) => {
      attempt.reply = reply;
      node.timeouts = 0;
      node.heard = performance.now();
      this.wake?.();
    }, (error) => {
      attempt.error = error;
      node.disconnect(); // its other connections are probably broken too
      this.wake?.();
    });
  }

  private body(): string {
    const { call } = this;
    if (!call.identified) return call.body;
    const now = performance.now();
    return call.identified(call.unanswered || this.open.length > 0 ? Math.max(now - this.began, 1) / 1000 : 0);
  }

  /** Waits until an attempt has ended, or the call may move on. Each attempt ends by the deadline. */
  private async listen(): Promise<void> {
    let timer;
    await new Promise<void>((resolve) => {
      this.wake = resolve;
      if (this.mayRepeat()) timer = after(this.open[0].patience - performance.now(), resolve, this.call.background);
    });
    clearTimeout(timer);
  }

  /** Takes up the outcome of an attempt, and returns the answer of the call if that has come. */
  private end(attempt: Attempt): Json | undefined {
    const { node, reply } = attempt;
    const place = this.open.indexOf(attempt);
    this.open.splice(place, 1);
    let data: Json;
    try {
      if (!reply) throw attempt.error;
      data = this.call.optional && reply.status === 404 ? {} : read(reply, this.call.expect);
    } catch (error) {
      if (error instanceof WeirError) { // no node would mend it, but the other attempt may bring a verdict
        this.refusal = error;
        this.untried = [];
        return undefined;
      }
      const refused = error instanceof NotSent || reply?.status === 503;
      this.call.unanswered ||= !refused;
      if (!this.denial) this.failed(attempt, error);
      return undefined;
    }
    this.call.answeredBy?.push(node);
    this.cluster.heed(node, data);
    if (place > 0) {
      this.blame(this.open[0].node, TIMED_OUT);
      if (denies(data)) {
        this.denial = data;
        this.untried = [];
        this.call.early?.(data);
        return undefined;
      }
    }
    return this.denial ? combined(this.call, data, this.denial) : data;
  }

  /** Decides how the call goes on after an attempt has failed. */
  private failed({ node, kept, reply }: Attempt, error: unknown): void {
    const repeatable = Boolean(this.call.repeatable);
    if (kept && repeatable && !reply && error !== TIMED_OUT) {
      this.untried.unshift(node);
      return;
    }
    this.blame(node, error);
    if (error instanceof NotSent) {
      this.arrived--;
    } else if (reasonOf(error) === OVERLOADED) {
      this.arrived--;
      if (!backOff(node)) this.untried = []; // only one call moves on, so that the load does not multiply
    } else if (!repeatable) {
      throw new UnknownOutcome(`the call may have arrived and is not repeated: ${this.failures.pop()}`);
    }
  }

  private blame(node: Node, error: unknown): void {
    this.failures.push(`${node.url}: ${messageOf(error)}`);
    this.cluster.blame(node, error);
  }
}
