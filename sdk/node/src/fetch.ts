import { Admission, Visit } from "./admission.js";
import type { BaseClient } from "./client.js";
import { Gate, LimitOptions } from "./gate.js";
import { ownName } from "./place.js";
import type { Verdict } from "./verdict.js";

/** Hooks get the arguments of the wrapped handler. A Request has no address, so give clientIp. */
export interface FetchOptions<Req, Rest extends unknown[]> extends LimitOptions<[request: Req, ...rest: Rest]> {
  /** Returns the response to a denied request, to which the RateLimit fields are added. */
  denied?: (request: Req, verdict: Verdict) => Response | Promise<Response>;
}

/** Returns a copy of a body that calls end when it is complete, fails or is cancelled. */
function followed(body: ReadableStream<Uint8Array>, end: () => Promise<void>): ReadableStream<Uint8Array> {
  const reader = body.getReader();
  let cancelled = false;
  return new ReadableStream({
    async pull(controller) {
      const part = await reader.read().catch(async (error) => {
        await end();
        throw error;
      });
      if (cancelled) return;
      if (!part.done) return controller.enqueue(part.value);
      await end(); // a serverless platform may freeze the process once the body is closed
      controller.close();
    },
    cancel(reason) {
      cancelled = true;
      return reader.cancel(reason).finally(end);
    },
  });
}

/** Limits a function from Request to Response. It gets its Admission after the request. */
export function withLimit<Req extends Request = Request, Rest extends unknown[] = []>(
  client: BaseClient,
  options: FetchOptions<Req, Rest>,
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
  const gate = new Gate<[Req, ...Rest]>(client, options, false);
  const place = options.rate && !options.name ? ownName(client, 2) : "";

  async function serve(visit: Visit, request: Req, rest: Rest): Promise<Response | undefined> {
    const { method, signal } = request;
    const url = new URL(request.url);
    const host = request.headers.get("host") ?? url.host;
    const seen = { address: "", method, target: url.pathname, host, forwardedFor: "", route: () => place, root: "" };
    const ticket = await gate.admit([request, ...rest], visit, seen, signal);

    function answer(): ReturnType<typeof handler> {
      if (ticket.verdict.allowed) return handler(request, ticket, ...rest);
      if (options.denied && ticket.limited) return options.denied(request, ticket.verdict);
      const { status, contentType, body } = ticket.denial();
      return new Response(body, { status, headers: { "Content-Type": contentType } });
    }

    let status = 0;
    const end = () => {
      request.signal.removeEventListener("abort", end);
      return ticket.end(status);
    };
    if (ticket.open) signal.addEventListener("abort", end);
    try {
      const response = await answer();
      if (!response) return end().then(() => undefined);
      status = response.status;
      ticket.readCosts((field) => response.headers.get(field));
      let body = response.body;
      if (ticket.open && body && method !== "HEAD" && !signal.aborted) body = followed(body, end);
      else await end();
      if (status < 200 || (!ticket.open && ticket.fields.length === 0)) return response;
      const headers = new Headers(response.headers); // those of a redirect or of a fetched response are immutable
      for (const [name, value] of ticket.fields) headers[name.startsWith("RateLimit") ? "append" : "set"](name, value);
      return new Response(body, { status, statusText: response.statusText, headers });
    } catch (error) {
      status = 500;
      await end();
      throw error;
    }
  }

  return async (request, ...rest) => {
    if (typeof request?.url !== "string") {
      throw new TypeError("weir: the function of withLimit takes a Request: in Hono, call it with c.req.raw");
    }
    return Visit.during(request, (visit) => serve(visit, request, rest));
  };
}
