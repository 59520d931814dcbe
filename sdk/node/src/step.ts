// The part of middleware that knows no framework.

import { Step, Visit } from "./admission.js";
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
  /**
   * Set it in middleware, so that a limiter that stands twice before a handler counts the request once. Leave it out
   * in calls from a handler, which must each count.
   */
  inChain?: boolean;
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
export function stepOf<Context extends object>(gate: Gate<[Context]>): Admit<Context> {
  return (context, { method, url, headers, address = "", host, route, inChain, signal }) => {
    const header = (name: string) =>
      String((typeof headers.get === "function" ? headers.get(name) : Reflect.get(headers, name)) ?? "");
    const absolute = /^https?:\/\//.test(url) ? new URL(url) : undefined;
    return gate.admit([context], Visit.of(context, method), {
      address, method, target: absolute?.pathname ?? url, root: "", route: () => route || gate.origin.place,
      host: host || header("host") || Reflect.get(headers, ":authority") || absolute?.host || "",
      forwardedFor: header("x-forwarded-for"), inChain,
    }, signal);
  };
}

/** Returns the step from which middleware for any framework is made. Its caller sends the denial, and ends the step. */
export function limitStep<Context extends object>(client: BaseClient, options: StepOptions<Context> = {}): Admit<Context> {
  if ("denied" in options) throw new TypeError("weir: limitStep has no option denied: its caller writes the response");
  return stepOf(new Gate(client, options, !options.exactPaths, originOf(client, options, limitStep, 2)));
}
