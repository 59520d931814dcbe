// This compiles against the installed package's types, and runs as an ES module.
import type { RequestListener } from "node:http";
import type { Store } from "express-rate-limit";
import type { Context } from "hono";
import { Client, middleware, RateLimitStore, withLimit } from "weir-client";
import { serve } from "weir-client/testing";

const node = await serve();
const weir = new Client({ nodes: node.url, domain: "site", timeout: 10000 });
const remaining: number = (await weir.limit("ann", "10/m")).remaining;
await node.stop();
console.log(remaining);

const limit = middleware(weir, { attributes: async (req) => ({ api_key: req.headers["x-api-key"] }) });
export const listener: RequestListener = (req, res) => limit(req, res, () => res.end(req.weir?.verdict.policy));

// The signature of a route handler in Next.js.
export const GET: (request: Request, context: { params: { id: string } }) => Promise<Response> =
  withLimit(weir, { rate: "1/s" }, (_request, { verdict }, { params }) => new Response(params.id + verdict.limit));

export const store: Store = new RateLimitStore(weir);

// The handler alone says what the further arguments are, or else a hook does.
const inHono = withLimit(weir, { rate: "1/s", clientIp: (request) => request.headers.get("X-Real-IP") },
  (_request, _admission, c: Context) => c.text("served"));
export const route = (c: Context) => inHono(c.req.raw, c);
const byHook = withLimit(weir, { clientIp: (_request, address: string) => address }, () => new Response());
export const serveFrom = (request: Request) => byHook(request, "192.0.2.1");
