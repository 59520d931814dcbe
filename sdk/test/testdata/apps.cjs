// The application of apps.py in the frameworks for Node.js, and as a function from Request to Response:
// apps.cjs KIND HOST:PORT
"use strict";

const http = require("node:http");
const { pipeline, Readable } = require("node:stream");
const { setTimeout: sleep } = require("node:timers/promises");
const { admissionOf, Client, fastifyLimit, honoLimit, middleware, withLimit } = require("weir-client");

const weir = new Client({ nodes: process.env.NODES, domain: "site", timeout: 10000, failOpen: false });
const counting = {
  counts: (status) => status === 200 || (status >= 400 && status < 500),
  costFields: { "": "X-Cost", tokens: "X-Tokens" },
};

function respond(query, admission, reportLate) {
  if (query.raise) throw new Error("the handler fails");
  async function* stream() {
    yield Buffer.from("served");
    while (query.endless) yield await sleep(20, Buffer.from("served"));
    if (query.late) reportLate(await sleep(20, Number(query.late)));
  }
  const headers = { "X-Remaining": admission.verdict.remaining };
  for (const name of ["cost", "tokens"]) if (query[name]) headers[`X-${name}`] = query[name];
  return { parts: stream(), status: Number(query.status || 200), headers };
}

function express(express) {
  const app = express().set("trust proxy", "loopback");
  const served = (req, res) => res.send("served");
  app.use((req, res, next) => res.set("Access-Control-Allow-Origin", "*") && next());
  app.use(middleware(weir, {
    attributes: async (req) => ({ user: req.get("X-User"), tokens: req.get("X-Estimate") }),
    skip: async (req) => req.path === "/health",
    ...counting,
  }));
  app.get("/route", middleware(weir, { rate: "1/h" }), served);
  app.get("/route2", middleware(weir, { rate: "1/h", denied: (req, res) => res.sendStatus(418) }), served);
  return app.use((req, res) => {
    const { parts, status, headers } = respond(req.query, req.weir, (cost) => res.addTrailers({ "X-Cost": cost }));
    pipeline(Readable.from(parts), res.writeHead(status, headers), () => {});
  });
}

function webResponse(url, admission) {
  const { parts, ...init } = respond(Object.fromEntries(new URL(url).searchParams), admission, admission.setCost);
  const pull = (body) => parts.next().then(({ done, value }) => (done ? body.close() : body.enqueue(value)));
  return new Response(new ReadableStream({ pull }), init);
}

const lastHop = (forwardedFor) => forwardedFor?.split(", ").pop();
const listenerOf = (fetch) => require("@hono/node-server").getRequestListener(fetch);

const fetch = () => listenerOf(withLimit(weir, {
  attributes: ({ headers }) => ({ user: headers.get("X-User"), tokens: headers.get("X-Estimate") }),
  clientIp: ({ headers }, { incoming }) => lastHop(headers.get("X-Forwarded-For")) ?? incoming.socket.remoteAddress,
  skip: ({ url }) => url.endsWith("/health"),
  ...counting,
}, ({ url }, admission) => webResponse(url, admission)));

function hono() {
  const app = new (require("hono").Hono)().use(require("hono/cors").cors());
  const [clientIp, served] = [(c) => lastHop(c.req.header("X-Forwarded-For")), (c) => c.text("served")];
  app.use(honoLimit(weir, {
    attributes: (c) => ({ user: c.req.header("X-User"), tokens: c.req.header("X-Estimate") }),
    skip: (c) => c.req.path === "/health",
    clientIp,
    ...counting,
  }));
  app.get("/route", honoLimit(weir, { rate: "1/h", clientIp }), served);
  app.get("/route2", honoLimit(weir, { rate: "1/h", clientIp, denied: (c) => c.text("tea", 418) }), served);
  return listenerOf(app.get("*", (c) => webResponse(c.req.url, admissionOf(c))).fetch);
}

const ofHeaders = {
  attributes: ({ headers }) => ({ user: headers["x-user"], tokens: headers["x-estimate"] }),
  skip: ({ url }) => url === "/health",
  ...counting,
};

async function fastify() {
  const app = require("fastify")({ trustProxy: "loopback" });
  await app.register(require("@fastify/cors"));
  const [served, denied] = [async () => "served", (request, reply) => reply.code(418).send()];
  app.addHook("onRequest", fastifyLimit(weir, ofHeaders));
  app.get("/route", { onRequest: fastifyLimit(weir, { rate: "1/h" }) }, served);
  app.get("/route2", { onRequest: fastifyLimit(weir, { rate: "1/h", denied }) }, served);
  app.get("/*", async (request, reply) => {
    const { parts, status, headers } = respond(request.query, admissionOf(request), admissionOf(request).setCost);
    return reply.code(status).headers(headers).send(Readable.from(parts));
  });
  await app.ready();
  return app.routing;
}

function koa() {
  const app = new (require("koa"))({ proxy: true, maxIpsCount: 1 });
  app.silent = true;
  return app.use(require("./koa-limit.cjs")(weir, ofHeaders)).use(async (ctx) => {
    const { parts, status, headers } = respond(ctx.query, admissionOf(ctx), admissionOf(ctx).setCost);
    Object.assign(ctx, { status, body: Readable.from(parts) }).set(headers);
  }).callback();
}

const apps = {
  "express": () => express(require("express")), "express-oldest": () => express(require("express4")),
  fetch, hono, fastify, koa,
};
Promise.resolve(apps[process.argv[2]]())
  .then((app) => http.createServer(app).listen(Number(process.argv[3].split(":")[1]), "127.0.0.1"));
