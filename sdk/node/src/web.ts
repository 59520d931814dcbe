// The entry point for runtimes that have fetch and the other web APIs, but none of Node.js's modules.

import { BaseClient, BaseOptions } from "./client.js";
import { messageOf, WeirError } from "./errors.js";
import { after, LATE_TIME, Link, Message, Node, NotSent, Reply, TIMED_OUT } from "./node.js";

export type {
  AdjustOptions, BatchRequest, CallOptions, HoldOptions, Reservation, SendOptions, WaitOptions,
} from "./client.js";
export { admissionOf } from "./admission.js";
export type { Admission, Step } from "./admission.js";
export { BadRequest, Denied, PermitLost, Refused, Unavailable, UnknownOutcome, WeirError } from "./errors.js";
export { withLimit } from "./fetch.js";
export type { FetchOptions } from "./fetch.js";
export type { LimitOptions } from "./gate.js";
export { honoLimit } from "./hono.js";
export type { HonoOptions } from "./hono.js";
export { addressKey } from "./normalise.js";
export { Limit } from "./request.js";
export type { Algorithm, Attributes, Cost, Subject } from "./request.js";
export { limitStep } from "./step.js";
export type { Incoming, StepOptions } from "./step.js";
export type { LimitStatus, RecordChange, Usage, UsageRow, Verdict } from "./verdict.js";

export interface ClientOptions extends BaseOptions {
  /** With "local": the output of `weir policy rules`, as text or parsed. The client limits by it until a node responds. */
  rules?: string | object;
}

const TRUSTED_TIME = 1000; // milliseconds after an answer in which a node is not probed
/** The codes of failures that come before a request is written. */
const BEFORE_SENDING = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT|ERR_TLS_)|CERT|UNABLE_TO_/;

/** Keeps frameworks that cache fetch, such as Next.js, from repeating a verdict. Some runtimes refuse the field. */
const UNCACHED = ((): RequestInit => {
  try {
    return new Request("http://localhost/", { cache: "no-store" }) && { cache: "no-store" };
  } catch {
    return {};
  }
})();

/** Returns the error of fetch with its cause, which its own message lacks. */
function explained(error: Error & { cause?: { code?: string; message?: string } }): Error {
  const { code = "", message = "" } = error?.cause ?? {};
  const text = [messageOf(error), message || code].filter(Boolean).join(": ");
  return BEFORE_SENDING.test(code) ? new NotSent(text) : new Error(text);
}

class FetchNode extends Node implements Link {
  private trustedUntil = 0;

  override async reach(deadline: number): Promise<void> {
    if (performance.now() < this.trustedUntil) return;
    await this.exchange({ route: "GET /healthz", body: "", key: "", deadline });
  }

  async connect(): Promise<Link> {
    return this;
  }

  exchange({ route, body, key, tags, deadline, late, background }: Message): Promise<Reply> {
    const [method, path] = route.split(" ");
    const headers = {
      "Content-Type": "application/json", ...(key && { Authorization: `Bearer ${key}` }), ...(tags && { "Weir-Rules": tags }),
    };
    const call = new AbortController();
    const reply = fetch(this.parts.origin + path,
      { method, headers, body: body || undefined, redirect: "manual", signal: call.signal, ...UNCACHED })
      .then(async (response) => {
        this.trustedUntil = performance.now() + TRUSTED_TIME;
        return { status: response.status, body: await response.text() };
      }).catch((error) => Promise.reject(explained(error)));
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
    const { rules, domain } = options;
    const read = (name: string) => (name !== domain ? undefined : typeof rules === "string" ? JSON.parse(rules) : rules);
    super(options, (url) => new FetchNode(url, options), false, () => ({ name: () => "the option rules", read }));
    if ("tls" in options) this.onError(new WeirError("tls is ignored: fetch trusts the authorities of its runtime"));
  }

  /** Waits for settlements, and sends the late reports. Other requests go on, so each may call it at its end. */
  override close(): Promise<void> {
    return this.flush();
  }
}
