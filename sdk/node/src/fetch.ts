import { Admission, Visit } from "./admission.js";
import type { BaseClient } from "./client.js";
import { Gate, LimitOptions } from "./gate.js";
import { originOf } from "./place.js";
import type { Verdict } from "./verdict.js";
import { denialResponse, respond } from "./web-response.js";

/** Hooks get the arguments of the wrapped handler. A Request has no address, so give clientIp. */
export interface FetchOptions<Req, Rest extends unknown[]> extends LimitOptions<[request: Req, ...rest: Rest]> {
  /** Returns the response to a denied request, to which the RateLimit fields are added. */
  denied?: (request: Req, verdict: Verdict) => Response | Promise<Response>;
}

/** Limits a function from Request to Response. It gets its Admission after the request. */
export function withLimit<Req extends Request = Request, Rest extends unknown[] = []>(
  client: BaseClient,
  options: FetchOptions<Req, Rest>,
  handler: (request: Req, admission: Admission, ...rest: Rest) => Response | Promise<Response>,
): (request: Req, ...rest: Rest) => Promise<Response>;
/** It serves a handler with further parameters, if the hooks take only the request. */
export function withLimit<Req extends Request, Rest extends unknown[]>(
  client: BaseClient,
  options: FetchOptions<Req, []>,
  handler: (request: Req, admission: Admission, ...rest: Rest) => Response | Promise<Response>,
): (request: Req, ...rest: Rest) => Promise<Response>;
/** Limits a function that may return nothing, as Next.js's middleware does to let a request go on. */
export function withLimit<Req extends Request = Request, Rest extends unknown[] = []>(
  client: BaseClient,
  options: FetchOptions<Req, Rest>,
  handler: (request: Req, admission: Admission, ...rest: Rest) => Response | void | Promise<Response | void>,
): (request: Req, ...rest: Rest) => Promise<Response | undefined>;
export function withLimit<Req extends Request, Rest extends unknown[]>(
  client: BaseClient,
  options: FetchOptions<Req, Rest>,
  handler: (request: Req, admission: Admission, ...rest: Rest) => Response | void | Promise<Response | void>,
): (request: Req, ...rest: Rest) => Promise<Response | undefined> {
  const origin = originOf(client, options, withLimit, 2);
  const gate = new Gate<[Req, ...Rest]>(client, options, false, origin);
  const { place } = origin;

  async function serve(visit: Visit, request: Req, rest: Rest): Promise<Response | undefined> {
    const { method, signal } = request;
    const url = new URL(request.url);
    const host = request.headers.get("host") ?? url.host;
    const seen = { address: "", method, target: url.pathname, host, forwardedFor: "", route: () => place, root: "" };
    const isFirst = visit.isFirstCall(origin.identity);
    const calling = visit.calling ??= new Set();
    const inChain = calling.delete(options) && isFirst;
    const ticket = await gate.admit([request, ...rest], visit, { ...seen, inChain }, signal);

    return respond(ticket, request, async () => {
      if (!ticket.verdict.allowed) {
        return options.denied && ticket.limited ? options.denied(request, ticket.verdict) : denialResponse(ticket);
      }
      calling.add(options);
      try {
        return await handler(request, ticket, ...rest);
      } finally {
        calling.delete(options);
      }
    });
  }

  return async (request, ...rest) => {
    if (typeof request?.url !== "string") {
      throw new TypeError("weir: the function of withLimit takes a Request: in Hono, use honoLimit");
    }
    return Visit.during(request, (visit) => serve(visit, request, rest));
  };
}
