// The entry point for runtimes that have fetch and the other web APIs, but none of Node.js's modules.

import { BaseClient, BaseOptions } from "./client.js";
import { after, LATE_TIME, Link, Message, Node, Reply, TIMED_OUT } from "./node.js";

export type { AdjustOptions, BatchRequest, CallOptions, Reservation } from "./client.js";
export type { Admission } from "./admission.js";
export { BadRequest, Denied, Refused, Unavailable, UnknownOutcome, WeirError } from "./errors.js";
export { withLimit } from "./fetch.js";
export type { FetchOptions } from "./fetch.js";
export type { LimitOptions } from "./gate.js";
export { Limit } from "./request.js";
export type { Algorithm, Attributes, Cost, Subject } from "./request.js";
export type { LimitStatus, RecordChange, Usage, UsageRow, Verdict } from "./verdict.js";

export type ClientOptions = BaseOptions;

class FetchNode extends Node implements Link {
  async connect(): Promise<Link> {
    return this;
  }

  exchange({ route, body, key, deadline, late, background }: Message): Promise<Reply> {
    const [method, path] = route.split(" ");
    const headers = { "Content-Type": "application/json", ...(key && { Authorization: `Bearer ${key}` }) };
    const call = new AbortController();
    const reply = fetch(this.parts.origin + path,
      { method, headers, body: body || undefined, redirect: "manual", signal: call.signal })
      .then(async (response) => ({ status: response.status, body: await response.text() }));
    return new Promise((resolve, reject) => {
      let timer = after(deadline - performance.now(), () => {
        reject(TIMED_OUT);
        timer = after(late ? LATE_TIME : 0, () => call.abort(), true);
        reply.then(late).catch(() => {});
      }, background);
      void reply.then(resolve, reject).finally(() => clearTimeout(timer));
    });
  }
}

/** A client that calls nodes with fetch. Requests do not share calls, which some runtimes forbid. */
export class Client extends BaseClient {
  constructor(options: ClientOptions) {
    super(options, (url) => new FetchNode(url, options), false);
  }
}
