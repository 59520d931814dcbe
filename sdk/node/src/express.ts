import type { IncomingMessage, ServerResponse } from "node:http";
import { Admission, estimates, Visit } from "./admission.js";
import type { BaseClient } from "./client.js";
import { Gate, LimitOptions, Seen } from "./gate.js";
import { originOf } from "./place.js";
import { endWithResponse } from "./server-response.js";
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

type Middleware<Req, Res> = (req: Req, res: Res, next: (error?: unknown) => void) => void;

interface Route {
  path: unknown;
  methods?: object;
  stack?: { handle: object; method?: string }[];
}

interface Router {
  stack?: { route?: Route; handle?: Router; regexp?: RegExp }[];
}

type ExpressRequest = IncomingMessage & {
  ip?: string;
  hostname?: string;
  originalUrl?: string;
  baseUrl?: string;
  route?: Route;
  next?: unknown;
  app?: { _router?: Router; router?: Router; path?: () => string };
};

/** Returns the routers that lead to a route: their patterns in Express 4, and their positions in Express 5. */
function mountsOf(route: Route, router?: Router): string | undefined {
  for (const [i, layer] of router?.stack?.entries() ?? []) {
    const below = layer.route === route ? "" : mountsOf(route, layer.handle);
    if (below !== undefined) return layer.route ? "" : `${layer.regexp?.source ?? i} ${below}`;
  }
  return undefined;
}

const mounts = new WeakMap<Route, string>();

/** The rates of each middleware, each with its kind of key. */
const rateIds = new WeakMap<object, string[]>();

/** Returns a limiter's method if the route has an earlier one with its rate, as in route(path).get(a).post(b). */
function methodApart({ stack = [] }: Route, own: object): string {
  const rates = rateIds.get(own) ?? [];
  const alike = stack.filter(({ handle }) => rateIds.get(handle)?.some((rate) => rates.includes(rate)));
  const method = alike.find(({ handle }) => handle === own)?.method;
  return method && method !== alike[0].method ? ` ${method}` : "";
}

/** Returns the name of a request's route. req.baseUrl cannot serve, since clients choose its parameters and case. */
function routeOf(req: ExpressRequest, next: unknown, place: string, own: object): string {
  const { route, app, baseUrl } = req;
  // req.route stays set when a request leaves a route. Only middleware outside of routes gets the router's own next.
  if (!route || next === req.next) return place;
  if (baseUrl && !mounts.has(route)) {
    mounts.set(route, `${app?.path?.() ?? ""}${mountsOf(route, app?._router ?? app?.router) ?? ""}`);
  }
  const mount = baseUrl ? mounts.get(route) || `${place} ` : "";
  return `${Object.keys(route.methods ?? {})} ${mount}${route.path}${methodApart(route, own)}`;
}

/** Returns the layers of a request's route that serve its method. Those of GET serve HEAD if that has none. */
function layersOf({ route, method = "" }: ExpressRequest) {
  const layers = route?.stack ?? [];
  const servedByGet = method === "HEAD" && !layers.some((layer) => layer.method === "head");
  const wanted = servedByGet ? "get" : method.toLowerCase();
  return layers.filter((layer) => !layer.method || layer.method === wanted);
}

const watchedLayers = new WeakSet<object>();

/** Tells the limiters of each error that Express passes to a handler. It offers no hook, so its Layer is wrapped. */
function noticeErrors({ app }: ExpressRequest): void {
  const layer = Object.getPrototypeOf((app?._router ?? app?.router)?.stack?.[0] ?? {});
  const method = ["handleError", "handle_error"].find((name) => name in layer);
  if (!method || watchedLayers.has(layer)) return;
  watchedLayers.add(layer);
  const handle = layer[method];
  layer[method] = function (error: unknown, req: IncomingMessage, ...rest: unknown[]) {
    if (req.weir) for (const ticket of Visit.of(req).tickets) ticket.threw(error);
    return handle.call(this, error, req, ...rest);
  };
}

const trackedLayers = new WeakSet<object>();
const LAYER = Symbol("weir.layer");

/**
 * Returns the Layer of Express that is serving a request. Express offers no hook for that either. The result is undefined
 * for the first call in a process, and without Express.
 */
function layerOf(req: ExpressRequest): unknown {
  const layer = Object.getPrototypeOf((req.app?._router ?? req.app?.router)?.stack?.[0] ?? {});
  const method = trackedLayers.has(layer) ? undefined : ["handleRequest", "handle_request"].find((name) => name in layer);
  if (method) {
    trackedLayers.add(layer);
    const handle = layer[method];
    layer[method] = function (request: Record<symbol, unknown>, res: unknown, next: unknown) {
      request[LAYER] = this;
      return handle.call(this, request, res, next);
    };
  }
  return Reflect.get(req, LAYER);
}

/** Counts the ways from a router to a layer. A router that is mounted within itself is entered twice. */
function waysTo(layer: unknown, router?: Router, above: Router[] = []): number {
  if (!Array.isArray(router?.stack) || above.filter((one) => one === router).length > 1) return 0;
  const path = [...above, router as Router];
  const below = (one: { route?: unknown; handle?: Router }) => waysTo(layer, (one.route ?? one.handle) as Router, path);
  return (router?.stack ?? []).reduce((ways, one) => ways + (one === layer ? 1 : below(one)), 0);
}

const seen = (req: ExpressRequest, route: () => string, inChain: boolean): Seen => ({
  address: req.ip ?? req.socket.remoteAddress ?? "",
  method: req.method ?? "",
  target: req.originalUrl ?? req.url ?? "", // a mounted router has cut its prefix off req.url
  host: String(req.hostname ?? req.headers[":authority"] ?? req.headers.host ?? ""),
  forwardedFor: String(req.headers["x-forwarded-for"] ?? ""),
  route,
  inChain,
  root: req.baseUrl ?? "",
});

/** Returns middleware for Express, Connect and node:http. Handlers find their Admission in req.weir. */
export function middleware<Req extends IncomingMessage = IncomingMessage, Res extends ServerResponse = ServerResponse>(
  client: BaseClient, options: MiddlewareOptions<Req, Res> = {},
): Middleware<Req, Res> {
  const origin = originOf(client, options, middleware, 1);
  const gate = new Gate(client, options, !options.exactPaths, origin);
  const { place } = origin;
  const callsInRoutes = new WeakMap<object, { route?: Route; calls: number }>();
  const lastRouters = new WeakMap<object, unknown>();
  const enteredLayers = new WeakMap<object, { app: unknown; layer: unknown }[]>();

  /** Tells the calls of Express from those of a handler, which all count. */
  function calledByRouter(req: ExpressRequest, next: unknown): boolean {
    const { route } = req;
    // Each router sets its own req.next. That still shows if a tracer or the application has wrapped next.
    const inNewRouter = req.next !== lastRouters.get(req);
    if (inNewRouter) lastRouters.set(req, req.next);
    if (next === req.next || (inNewRouter && !route)) return true;
    if (!route) {
      callsInRoutes.delete(req);
      return false;
    }
    const earlier = callsInRoutes.get(req);
    const calls = (earlier && earlier.route === route ? earlier.calls : 0) + 1;
    callsInRoutes.set(req, { route, calls });
    return calls <= layersOf(req).filter(({ handle }) => handle === limit).length;
  }

  /** A request reaches a layer once for each mount of its router. Further calls come from a handler. */
  function isInNewPlace(req: ExpressRequest): boolean {
    const [{ app }, layer, entered] = [req, layerOf(req), enteredLayers.get(req) ?? []];
    const earlier = entered.filter((one) => one.app === app && one.layer === layer).length;
    if (earlier > 0 && earlier >= waysTo(layer, app?._router ?? app?.router)) return false;
    enteredLayers.set(req, [...entered, { app, layer }]);
    return true;
  }

  async function passes(req: Req, res: Res, next: unknown): Promise<boolean> {
    const visit = Visit.of(req);
    const route = () => routeOf(req, next, place, limit);
    const inChain = calledByRouter(req, next) && (estimates(options) || isInNewPlace(req));
    // The address of a client that has left is no longer known.
    const ticket = req.socket.destroyed ? undefined : await gate.admit([req, res], visit, seen(req, route, inChain));
    if (!ticket || req.socket.destroyed || res.writableEnded) { // as by a timeout of another middleware
      visit.skipHandler();
      await ticket?.end(0);
      return false;
    }
    req.weir = ticket;
    endWithResponse(ticket, res);
    if (options.counts) noticeErrors(req);
    for (const [name, value] of ticket.fields) {
      const stacked = name.startsWith("RateLimit") && res.hasHeader(name);
      res.setHeader(name, stacked ? `${value}, ${res.getHeader(name)}` : value);
    }
    if (ticket.verdict.allowed) return true;
    const { status, contentType, body } = ticket.denial();
    res.statusCode = status;
    if (options.denied && ticket.limited) {
      await options.denied(req, res, ticket.verdict);
    } else {
      res.setHeader("Content-Type", contentType);
      res.end(Buffer.from(body));
    }
    return false;
  }

  const limit: Middleware<Req, Res> = (req, res, next) => void passes(req, res, next).then((passed) => {
    if (passed) next();
  }, (error) => {
    if (next.length > 0) return next(error || new Error("weir: a hook has failed"));
    // A callback without a parameter would serve the request without a limit.
    gate.warn(`a hook has failed: ${error}`);
    res.statusCode = 500;
    res.end();
  });
  const rates = gate.rateIds.size > 0 ? [...gate.rateIds.values()] : ["function"];
  if (place) rateIds.set(limit, rates.map((rate) => `${options.key ? "key" : "address"} ${rate}`));
  return limit;
}
