// Fail-over between nodes, back-off under overload, and retries.

import { setTimeout as sleep } from "node:timers/promises";
import { BadRequest, messageOf, Refused, Unavailable, UnknownOutcome, WeirError } from "./errors.js";
import { Answer, Node, TIMED_OUT } from "./http.js";
import type { Json } from "./verdict.js";

const PAUSE = 100; // mean milliseconds for which an overloaded node gets no call
const MAX_TIMEOUTS = 3; // in a row, after which a node gets only one call a second
const REPEAT_TIME = 15_000; // milliseconds of retries, which cover the replacement of a crashed owner
export const OVERLOADED = "overloaded: "; // begins the message of a call that was refused and had no effect
/** The degraded reasons that another node may not have. */
export const CUT_OFF = new Set(["unleased", "replica", "own_right", "open", "closed"]);

export interface Call {
  route: string;
  body: string;
  again?: string; // the body once the call may have arrived; undefined if it is not safe to repeat
  expect?: string; // a field that the answer must have
  sent?: boolean;
}

const ERRORS: Record<number, typeof WeirError> =
  { 400: BadRequest, 413: BadRequest, 401: Refused, 403: Refused, 409: WeirError };

/** Returns the JSON of an answer. It throws a plain Error if another node may do better. */
function read({ status, body }: Answer, expect?: string): Json {
  const data: Json | undefined = body.startsWith("{") ? JSON.parse(body) : undefined;
  if (data && status === 200 && (!expect || expect in data)) return data;
  if (!data?.detail) throw new Error(`status ${status}, and the answer is not a node's`);
  throw new (ERRORS[status] ?? Error)(data.field ? `${data.field}: ${data.detail}` : data.detail);
}

/** Starts a pause of a node, and reports false if one is running. */
function backOff(node: Node): boolean {
  if (performance.now() < node.pausedUntil) return false;
  node.pausedUntil = performance.now() + PAUSE * (0.5 + Math.random());
  return true;
}

function mayAsk(node: Node, now: number, deadline: number): boolean {
  if (now >= deadline || node.pausedUntil - now > (deadline - now) / 2) return false;
  if (node.timeouts < MAX_TIMEOUTS) return true;
  if (now < node.nextProbe) return false;
  node.nextProbe = now + 1000;
  return true;
}

export class Cluster {
  private nextDetour = 0;

  /** The preferred node is the first. */
  constructor(public nodes: readonly Node[], readonly timeout: number) {}

  /** Tries each node once. */
  async call(call: Call, deadline = performance.now() + this.timeout): Promise<Json> {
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
        return await this.attempt(node, call, deadline, node === nodes[nodes.length - 1]);
      } catch (error) {
        if (error instanceof WeirError) throw error;
        failures.push(`${node.url}: ${messageOf(error)}`);
        node.timeouts = error === TIMED_OUT ? node.timeouts + 1 : 0;
        this.demote(node);
        if (messageOf(error).startsWith(OVERLOADED)) {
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
      await sleep(wait * (0.5 + Math.random()), undefined, { signal });
    }
  }

  private demote(node: Node): void {
    this.nodes = [...this.nodes.filter((other) => other !== node), node];
  }

  private async attempt(node: Node, call: Call, deadline: number, last: boolean): Promise<Json> {
    const patience = last ? deadline : deadline - (deadline - performance.now()) * 0.4;
    const kept = node.take();
    const connection = kept ?? await node.connect(patience);
    const message = node.message(call.route, (call.sent && call.again) || call.body);
    call.sent = true;
    let answer;
    try {
      answer = await connection.exchange(message, call.again === undefined ? deadline : patience);
    } catch (error) {
      node.disconnect(); // its other connections are probably broken too
      if (kept && error !== TIMED_OUT && call.again !== undefined) return this.attempt(node, call, deadline, last);
      throw error;
    }
    node.keep(connection, answer.reusable);
    node.timeouts = 0;
    const data = read(answer, call.expect);
    for (const item of data.responses ?? [data]) {
      if (item.error?.message.startsWith(OVERLOADED)) {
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
