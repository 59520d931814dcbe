// What "weir-client" is in Cloudflare's workerd, whose sockets cannot serve the client for Node.js.

export * from "./workerd-web.mjs";
export { middleware } from "./express.js";
export type { MiddlewareOptions } from "./express.js";
export { fastifyLimit } from "./fastify.js";
export type { FastifyOptions } from "./fastify.js";
export { endWithResponse } from "./server-response.js";
export { RateLimitStore } from "./store.js";
