// This compiles against the installed package's types, and runs as an ES module.
import type { RequestListener } from "node:http";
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

// What express-rate-limit calls on a store.
export const store: {
  init?: (options: { windowMs: number; limit: number }) => void;
  increment: (key: string) => Promise<{ totalHits: number; resetTime: Date | undefined }>;
  decrement: (key: string) => Promise<void> | void;
  resetKey: (key: string) => Promise<void> | void;
} = new RateLimitStore(weir);
