// Fail-over between nodes, back-off under overload, and retries.

import { BadRequest, messageOf, Refused, Unavailable, UnknownOutcome, WeirError } from "./errors.js";
import { checkedKey, Credentials, Node, NotSent, Reply, sleep, TIMED_OUT } from "./node.js";
import { errorOf, OVERLOADED, reasonIn, reasonOf } from "./reason.js";
import type { Json } from "./verdict.js";

const PAUSE = 100; // mean milliseconds for which an overloaded node gets no call
const MAX_TIMEOUTS = 3; // in a row, after which a node is skipped for a second even if it answers probes
const MAX_PROBES = 30; // after which calls try the node again
const REPEAT_TIME = 15_000; // milliseconds of retries, which cover the replacement of a crashed owner
/** The degraded reasons that another node may not have. */
export const CUT_OFF = new Set(["unleased", "replica", "own_right", "open", "closed"]);

export interface Call {
  route: string;
  body: string;
  again?: string; // the body once the call may have arrived; undefined if it is not safe to repeat
  expect?: string; // a field that the answer must have
  sent?: boolean;
  late?: (data: Json) => void; // gets an answer that comes after the call has timed out
}

const ERRORS: Record<number, typeof WeirError> =
  { 400: BadRequest, 413: BadRequest, 401: Refused, 403: Refused, 409: WeirError };
const NEWER_ROUTES = /^there is nothing at \/v1\/(pause|renew):/; // as older nodes refuse them

/** Returns the JSON of an answer. It throws a plain Error if another node may do better. */
function read({ status, body }: Reply, expect?: string): Json {
  const data: Json | undefined = body.startsWith("{") ? JSON.parse(body) : undefined;
  if (data && status === 200 && (!expect || expect in data)) return data;
  if (!data?.detail) throw new Error(`status ${status}, and the answer is not a node's`);
  if (NEWER_ROUTES.test(data.detail)) {
    const detail = "the node runs v0.5.0 or earlier, which does not know this: finish the upgrade first";
    throw errorOf(BadRequest, { detail });
  }
  throw errorOf(ERRORS[status] ?? Error, data);
}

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

export class Cluster {
  private nextDetour = 0;
  /** Returns the key for the next call. It is a closure, so that logging a client does not print the key. */
  private readonly key: () => string | Promise<string>;

  /** The preferred node is the first. */
  constructor(public nodes: readonly Node[], readonly timeout: number, key: Credentials["key"]) {
    const fixed = typeof key === "function" ? "" : checkedKey(key ?? "");
    this.key = typeof key !== "function" ? () => fixed : async () => {
      try {
        return checkedKey(await key());
      } catch (error) {
        throw new Refused(`the function for the key has failed: ${messageOf(error)}`);
      }
    };
  }

  /** Tries each node once. */
  async call(call: Call, deadline = performance.now() + this.timeout): Promise<Json> {
    const asked = performance.now();
    const key = await this.key();
    deadline += performance.now() - asked; // renewing a token must not count as a node's timeout
    const nodes = this.nodes;
    const failures = [];
    for (const node of nodes) {
      const now = performance.now();
      if (!mayAsk(node, now, deadline)) {
        failures.push(`${node.url}: skipped after timeouts or overload`);
        continue;
      }
      if (node.pausedUntil > now) await sleep(node.pausedUntil - now + (Math.random() * PAUSE) / 4);
      const sentBefore = call.sent;
      try {
        return await this.attempt(node, call, key, deadline, node === nodes[nodes.length - 1]);
      } catch (error) {
        if (error instanceof WeirError) throw error;
        failures.push(`${node.url}: ${messageOf(error)}`);
        node.timeouts = error === TIMED_OUT ? node.timeouts + 1 : 0;
        this.demote(node);
        if (node.timeouts >= MAX_TIMEOUTS) node.skippedUntil = Math.max(node.skippedUntil, performance.now() + 1000);
        if (node.timeouts > 0 && performance.now() >= node.probedUntil) void probe(node, this.timeout);
        if (error instanceof NotSent) {
          call.sent = sentBefore;
        } else if (reasonOf(error) === OVERLOADED) {
          call.sent = sentBefore;
          if (!backOff(node)) break; // only one call moves on, so that the load does not multiply
        } else if (call.sent && call.again === undefined) {
          throw new UnknownOutcome(`the call may have arrived and is not repeated: ${failures.pop()}`);
        }
      }
    }
    throw new Unavailable(`no node answered: ${failures.sort().join("; ")}`);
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

  private demote(node: Node): void {
    this.nodes = [...this.nodes.filter((other) => other !== node), node];
  }

  private async attempt(node: Node, call: Call, key: string, deadline: number, last: boolean): Promise<Json> {
    const patience = last ? deadline : deadline - (deadline - performance.now()) * 0.4;
    const kept = node.take();
    const connection = kept ?? await node.connect(patience);
    if (call.again === undefined && !last) await node.reach(patience); // such a call cannot move on once it is sent
    const message = {
      route: call.route, body: (call.sent && call.again) || call.body, key,
      deadline: call.again === undefined ? deadline : patience,
      late: call.late && ((reply: Reply) => call.late?.(read(reply, call.expect))),
    };
    call.sent = true;
    let answer;
    try {
      answer = await connection.exchange(message);
    } catch (error) {
      node.disconnect(); // its other connections are probably broken too
      const retried = kept && error !== TIMED_OUT && call.again !== undefined;
      if (retried) return this.attempt(node, call, key, deadline, last);
      throw error;
    }
    node.timeouts = 0;
    const data = read(answer, call.expect);
    for (const item of data.responses ?? [data]) {
      if (item.error && reasonIn(item.error) === OVERLOADED) {
        backOff(node);
        this.demote(node);
      } else if (CUT_OFF.has(item.degraded_reason) && performance.now() >= this.nextDetour) {
        this.nextDetour = performance.now() + 1000;
        this.demote(node);
      }
    }
    return data;
  }
}
