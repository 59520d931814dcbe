// The part of middleware that knows no framework.

import { estimates, Step, Ticket, Visit } from "./admission.js";
import type { BaseClient } from "./client.js";
import { Gate, LimitOptions } from "./gate.js";
import { originOf } from "./place.js";

/** A request as its framework sees it. */
export interface Incoming {
  method: string;
  /** The path or the whole URL, as it was sent. */
  url: string;
  headers: Headers | Readonly<Record<string, string | string[] | undefined>>;
  /** The client's address. Without it, give the option clientIp. */
  address?: string;
  /** The host, if it is not that of the header Host. */
  host?: string;
  /** What a rate without a name counts by. By default, the limiter has one count for all routes. */
  route?: string;
  /** Middleware without previous sets it. A limiter with costs that stands twice before a handler then bills once. */
  inChain?: boolean;
  /**
   * The step of the last limiter that the request has passed on its way to this call. A limiter that stands twice before
   * a handler then counts the request once. A step covers only one further call of its limiter, so the others count.
   */
  previous?: Step;
  /** Ends the wait for a verdict. */
  signal?: AbortSignal;
}

export interface StepOptions<Context> extends LimitOptions<[context: Context]> {
  /** Keeps the capitals and the final slash of a path, which many routers ignore. */
  exactPaths?: boolean;
}

/** Admits a request. The context is the framework's object for it, which hooks and admissionOf get. */
export type Admit<Context> = (context: Context, request: Incoming) => Promise<Step>;

/** @internal Returns the step of a gate. */
export function stepOf<Context extends object>(gate: Gate<[Context]>) {
  return (context: Context, request: Incoming, outer?: Ticket): Promise<Ticket> => {
    const { method, url, headers, address = "", host, route, inChain, signal } = request;
    const header = (name: string) =>
      String((typeof headers.get === "function" ? headers.get(name) : Reflect.get(headers, name)) ?? "");
    const absolute = /^https?:\/\//.test(url) ? new URL(url) : undefined;
    return gate.admit([context], Visit.of(context, method), {
      address, method, target: absolute?.pathname ?? url, root: "", route: () => route || gate.origin.place,
      host: host || header("host") || Reflect.get(headers, ":authority") || absolute?.host || "",
      forwardedFor: header("x-forwarded-for"), inChain, outer,
    }, signal);
  };
}

/** Returns the step from which middleware for any framework is made. Its caller sends the denial, and ends the step. */
export function limitStep<Context extends object>(client: BaseClient, options: StepOptions<Context> = {}): Admit<Context> {
  if ("denied" in options) throw new TypeError("weir: limitStep has no option denied: its caller writes the response");
  const admit = stepOf(new Gate(client, options, !options.exactPaths, originOf(client, options, limitStep, 2)));
  return async (context, request) => {
    const previous = Visit.of(context, request.method).tickets.find((ticket) => ticket === request.previous);
    const inChain = request.inChain && estimates(options); // a resolver may call middleware that sets it
    const ticket = await admit(context, { ...request, inChain }, previous?.continueTo(options));
    ticket.previous = previous;
    return ticket;
  };
}
