import type { IncomingHttpHeaders, ServerResponse } from "node:http";
import { estimates, Ticket, Visit } from "./admission.js";
import type { BaseClient } from "./client.js";
import { Gate, LimitOptions } from "./gate.js";
import { originOf } from "./place.js";
import { endWithResponse } from "./server-response.js";
import { stepOf } from "./step.js";
import type { Json, Verdict } from "./verdict.js";

/** The members of Fastify's request that the hook uses. */
export interface FastifyRequestLike {
  method: string;
  url: string;
  headers: IncomingHttpHeaders;
  ip: string;
  hostname: string;
  routeOptions: { url?: string; method: string | string[] };
  server: { initialConfig: object };
}

/** The members of Fastify's reply that the hook uses. */
export interface FastifyReplyLike {
  raw: unknown;
  code(status: any): unknown;
  header(name: string, value: string): unknown;
  getHeader(name: string): unknown;
  send(...payload: any[]): unknown;
}

/** Hooks get Fastify's request. */
export interface FastifyOptions<Req, Reply> extends LimitOptions<[request: Req]> {
  /** Sends the response to a denied request. Its status and its RateLimit fields are already set. */
  denied?: (request: Req, reply: Reply, verdict: Verdict) => unknown;
}

/** Fastify serves HEAD by a copy of the route of GET. */
function routeOf({ routeOptions: { url, method } }: FastifyRequestLike): string | undefined {
  return url && `${method === "HEAD" ? "GET" : [method].flat().filter((one) => one !== "HEAD")} ${url}`;
}

function ignoresCase({ server }: FastifyRequestLike): boolean {
  const { caseSensitive, routerOptions } = server.initialConfig as Json;
  return caseSensitive === false || routerOptions?.caseSensitive === false;
}

/**
 * Fastify gives each hook its function next(error), also an async one. A handler may pass a callback of its own.
 * That may be named next too, and a minifier renames Fastify's. So this looks for the properties by which Fastify's
 * function finds the last hook and awaits a result.
 */
function isCallbackOfHook(last: unknown): boolean {
  if (typeof last !== "function" || last.length === 0) return false;
  return /\.length\b.*\.then\b/s.test(String(last));
}

/** Returns a hook for Fastify's onRequest or preHandler. Handlers get their Admission from admissionOf(request). */
export function fastifyLimit<
  Req extends FastifyRequestLike = FastifyRequestLike, Reply extends FastifyReplyLike = FastifyReplyLike,
>(client: BaseClient, options: FastifyOptions<Req, Reply> = {}): (request: Req, reply: Reply) => Promise<unknown> {
  const gate = new Gate(client, options, false, originOf(client, options, fastifyLimit, 2));
  const admit = stepOf(gate);
  return async (request, reply, ...rest: unknown[]) => {
    const { method, url, headers, ip: address, hostname: host } = request;
    gate.foldPaths = ignoresCase(request);
    const route = routeOf(request);
    const byFastify = isCallbackOfHook(rest[rest.length - 1]);
    // The application's own hooks may pass no callback. A cost must not be billed twice through them.
    const inChain = byFastify || estimates(options) || Visit.of(request).isFirstCall(gate.origin.identity);
    const ticket = await admit(request, { method, url, headers, address, host, route, inChain });
    endWithResponse(ticket, reply.raw as ServerResponse);
    for (const [name, value] of ticket.fields) {
      const earlier = name.startsWith("RateLimit") && reply.getHeader(name);
      reply.header(name, earlier ? `${value}, ${earlier}` : value);
    }
    if (ticket.verdict.allowed) {
      if (options.counts) noticeErrors(ticket, reply);
      return undefined;
    }
    const { status, contentType, body } = ticket.denial();
    reply.code(status);
    if (options.denied && ticket.limited) {
      await options.denied(request, reply, ticket.verdict);
    } else {
      reply.header("Content-Type", contentType);
      reply.send(Buffer.from(body));
    }
    await reply;
    // Older versions of Fastify also end that wait if the client leaves first, and would then run the handler.
    return (reply.raw as ServerResponse).writableEnded ? undefined : new Promise(() => {});
  };
}

/** Fastify passes what a handler throws to reply.send. */
function noticeErrors(ticket: Ticket, reply: FastifyReplyLike): void {
  const send = reply.send;
  reply.send = (payload) => {
    if (payload instanceof Error) ticket.threw(payload);
    return send.call(reply, payload);
  };
}
