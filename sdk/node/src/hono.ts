import { estimates, Visit } from "./admission.js";
import type { BaseClient } from "./client.js";
import { Gate, LimitOptions } from "./gate.js";
import { originOf } from "./place.js";
import { stepOf } from "./step.js";
import type { Json, Verdict } from "./verdict.js";
import { denialResponse, respond } from "./web-response.js";

/** The members of Hono's Context that the middleware uses. */
export interface HonoContext {
  req: { raw: Request; routeIndex?: number; header(name: string): string | undefined };
  res: Response;
  env?: unknown;
  error?: unknown;
}

/** Hooks get Hono's context. Except with @hono/node-server, a request has no address, so give clientIp. */
export interface HonoOptions<Context> extends LimitOptions<[c: Context]> {
  /** Returns the response to a denied request, to which the RateLimit fields are added. */
  denied?: (c: Context, verdict: Verdict) => Response | Promise<Response>;
}

/** Returns middleware for Hono. Handlers get their Admission from admissionOf(c). */
export function honoLimit<Context extends HonoContext = HonoContext>(
  client: BaseClient, options: HonoOptions<Context> = {},
): (c: Context, next: () => Promise<void>) => Promise<void> {
  const origin = originOf(client, options, honoLimit, 2);
  const admit = stepOf(new Gate(client, options, false, origin));
  return async (c, next) => {
    const { method, url, headers, signal } = c.req.raw;
    const address = (c.env as Json | undefined)?.incoming?.socket?.remoteAddress;
    // One middleware of the application may wrap this one twice. A cost must not be billed twice then.
    const inChain = estimates(options) || Visit.of(c as object, method).isFirstCall(origin.identity, c.req.routeIndex);
    const ticket = await admit(c, { method, url, headers, address, signal, inChain });
    if (!ticket.verdict.allowed) {
      const own = options.denied && ticket.limited ? options.denied(c, ticket.verdict) : undefined;
      void c.res; // once it has been read, Hono keeps the headers that earlier middleware has set
      c.res = await own ?? denialResponse(ticket);
    }
    const response = await respond(ticket, c.req.raw, async () => {
      if (ticket.verdict.allowed) await next();
      if (c.error) ticket.threw(c.error);
      return c.res;
    });
    Reflect.set(c, "res", undefined); // or Hono would copy the headers of the former response over the new ones
    c.res = response as Response;
  };
}
