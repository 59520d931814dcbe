import type { IncomingMessage, ServerResponse } from "node:http";
import type { Client } from "./client.js";
import { denial } from "./fields.js";
import { Admission, Gate, LimitOptions, Seen, Ticket } from "./gate.js";
import type { Verdict } from "./verdict.js";

declare module "http" {
  interface IncomingMessage {
    /** It is set by weir's middleware. */
    weir?: Admission;
  }
}

export interface MiddlewareOptions<Req, Res> extends LimitOptions<[req: Req, res: Res]> {
  /** Writes the response to a denied request. Its status and its RateLimit fields are already set. */
  denied?: (req: Req, res: Res, verdict: Verdict) => unknown;
  /** Keeps the capitals and the final slash of a path, which Express and Connect ignore. */
  exactPaths?: boolean;
}

type ExpressRequest = IncomingMessage & {
  ip?: string;
  hostname?: string;
  originalUrl?: string;
  route?: { path: unknown; methods?: object };
};

const seen = (req: ExpressRequest): Seen => ({
  address: req.ip ?? req.socket.remoteAddress ?? "",
  method: req.method ?? "",
  target: req.originalUrl ?? req.url ?? "", // a mounted router has cut its prefix off req.url
  host: String(req.hostname ?? req.headers[":authority"] ?? req.headers.host ?? ""),
  forwardedFor: String(req.headers["x-forwarded-for"] ?? ""),
  route: req.route && `${Object.keys(req.route.methods ?? {})} ${req.route.path}`,
});

/** Ends a ticket when the response is complete or its client has left. */
function follow<A extends unknown[]>(ticket: Ticket<A>, req: IncomingMessage, res: ServerResponse): void {
  const trailers = new Map<string, unknown>();
  const addTrailers = res.addTrailers;
  res.addTrailers = (added) => { // a response has no method that reads them
    for (const [name, value] of Array.isArray(added) ? added : Object.entries(added)) {
      trailers.set(name.toLowerCase(), value);
    }
    addTrailers.call(res, added);
  };
  const socket = req.socket;
  const end = () => {
    socket.off("close", end);
    res.off("close", end);
    ticket.readCosts((field) => trailers.get(field) ?? res.getHeader(field));
    void ticket.end(res.headersSent ? res.statusCode : 0);
  };
  res.on("close", end);
  if (!res.socket) socket.on("close", end); // a pipelined response that waits for its turn gets no event
}

/** Returns middleware for Express, Connect and node:http. Handlers find their Admission in req.weir. */
export function middleware<Req extends IncomingMessage = IncomingMessage, Res extends ServerResponse = ServerResponse>(
  client: Client, options: MiddlewareOptions<Req, Res> = {},
): (req: Req, res: Res, next: (error?: unknown) => void) => void {
  const gate = new Gate(client, options, !options.exactPaths);

  async function passes(req: Req, res: Res): Promise<boolean> {
    if (req.socket.destroyed) return false; // the client has left, and its address is no longer known
    const ticket = await gate.admit([req, res], seen(req));
    if (req.socket.destroyed || res.writableEnded) { // as by a timeout of another middleware
      await ticket.end(0);
      return false;
    }
    req.weir = ticket;
    if (ticket.open) follow(ticket, req, res);
    for (const [name, value] of ticket.fields) {
      const stacked = name.startsWith("RateLimit") && res.hasHeader(name);
      res.setHeader(name, stacked ? `${value}, ${res.getHeader(name)}` : value);
    }
    if (ticket.verdict.allowed) return true;
    const { status, contentType, body } = denial(ticket.verdict);
    res.statusCode = status;
    if (options.denied && ticket.limited) {
      await options.denied(req, res, ticket.verdict);
    } else {
      res.setHeader("Content-Type", contentType);
      res.end(Buffer.from(body));
    }
    return false;
  }

  return (req, res, next) => void passes(req, res).then((passed) => passed && next(), (error) => {
    if (next.length > 0) return next(error || new Error("weir: a hook has failed"));
    // A callback without a parameter would serve the request without a limit.
    gate.warn(`a hook has failed: ${error}`);
    res.statusCode = 500;
    res.end();
  });
}
