import type { ServerResponse } from "node:http";
import type { Step, Ticket } from "./admission.js";

/** Reports whether a response is the one that Express and Connect send for an error that no handler has taken. */
const isUnhandledError = (res: ServerResponse) => res.getHeader("content-security-policy") === "default-src 'none'";

/** Ends a step when a response of node:http is complete or its client has left, with its status and its costs. */
export function endWithResponse(step: Step, res: ServerResponse): void {
  const ticket = step as Ticket;
  if (!ticket.open) return;
  if (res.getHeaderNames().length === 0 && !res.headersSent) { // until a header is set, getHeader misses those of writeHead
    res.setHeader("RateLimit", "");
    res.removeHeader("RateLimit");
  }
  const trailers = new Map<string, unknown>();
  const addTrailers = res.addTrailers;
  res.addTrailers = (added) => { // a response has no method that reads them
    for (const [name, value] of Array.isArray(added) ? added : Object.entries(added)) {
      trailers.set(name.toLowerCase(), value);
    }
    addTrailers.call(res, added);
  };
  const readHeaders = () => ticket.readHeaders((field) => trailers.get(field) ?? res.getHeader(field));
  const socket = res.req.socket;
  const end = () => {
    socket.off?.("close", end); // an adapter for AWS Lambda may give a plain object
    res.off("close", end).off("finish", end);
    readHeaders();
    if (isUnhandledError(res)) ticket.threw(undefined);
    const endResponse = res.end;
    res.end = ((...args: Parameters<typeof endResponse>) => { // the client has left, and the handler goes on
      readHeaders();
      return endResponse.apply(res, args);
    }) as typeof endResponse;
    return ticket.end(res.headersSent ? res.statusCode : 0);
  };
  if (socket.destroyed || res.writableEnded) return void end();
  ticket.endAtClose = end;
  res.on("close", end).on("finish", end); // some of those adapters emit only "finish"
  if (!res.socket) socket.on?.("close", end); // a pipelined response that waits for its turn gets no event
}
