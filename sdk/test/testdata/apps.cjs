// The application of apps.py in the frameworks for Node.js, and as a function from Request to Response:
// apps.cjs KIND HOST:PORT
"use strict";

const http = require("node:http");
const { pipeline, Readable } = require("node:stream");
const { text } = require("node:stream/consumers");
const { setTimeout: sleep } = require("node:timers/promises");
const { admissionOf, Client, fastifyLimit, honoLimit, limitStep, middleware, withLimit } = require("weir-client");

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

/** Returns the paths below /code with their limiters. make returns the limiter of some options. */
function inCode(make, key = ({ headers }) => headers["x-user"]) {
  const twice = make(weir, { rate: "100/h", key, name: "twice", reserve: true, costFields: { "": "X-Cost" } });
  const routers = make(weir, { rate: "6/h", key, name: "routers" });
  return [
    ["/code/login", make(weir, { rate: "3/h", key, name: "login", counts: (status) => status === 401 })],
    ["/code/twice", twice, twice],
    ["/code/routers", routers, routers, routers],
    ...["a", "b", "wrapped"].map((name) => [`/code/${name}`, make(weir, { rate: "1/h", key })]),
    ["/code/principal", make(weir, { rate: "1/h", key: () => ({ toString: () => String(Math.random()) }) })],
  ];
}

const admitCall = limitStep(weir, { rate: "3/h", key: (context) => context.caller });

/** Returns the body of /code/calls. */
async function calls(context, caller) {
  const incoming = { method: "GET", url: "/code/calls", headers: {} };
  context.caller = caller;
  const steps = await Promise.all(Array.from({ length: 20 }, () => admitCall(context, incoming)));
  return "served".repeat(steps.filter((step) => step.verdict.allowed).length);
}

function serve(req, res) {
  const reportLate = (cost) => res.addTrailers({ "X-Cost": cost });
  const { parts, status, headers } = respond(req.query, admissionOf(req), reportLate);
  pipeline(Readable.from(parts), res.writeHead(status, headers), () => {});
}

/** A response of AWS Lambda is sent whole, and has no trailers. */
async function serveWhole(req, res) {
  const { parts, status, headers } = respond(req.query, req.weir, req.weir.setCost);
  res.status(status).set(headers).send(await text(parts));
}

function express(express, handler = serve) {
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
  app.get("/code/calls", async (req, res) => res.send(await calls(req, req.get("X-User"))));
  for (const [path, inner, ...outer] of inCode(middleware)) {
    app.use(path, ...outer, express.Router().get("/", inner, handler));
  }
  return app.use(handler);
}

function webResponse(url, admission) {
  const { parts, ...init } = respond(Object.fromEntries(new URL(url).searchParams), admission, admission.setCost);
  const pull = (body) => parts.next().then(({ done, value }) => (done ? body.close() : body.enqueue(value)));
  return new Response(new ReadableStream({ pull }), init);
}

const lastHop = (forwardedFor) => forwardedFor?.split(", ").pop();
const listenerOf = (fetch) => require("@hono/node-server").getRequestListener(fetch);

function webRouter() {
  const handler = ({ url }, admission) => webResponse(url, admission);
  const routes = new Map(inCode((_, options) => options, ({ headers }) => headers.get("X-User"))
    .map(([path, ...layers]) => [path, layers.reduce((inner, options) => withLimit(weir, options, inner), handler)]));
  routes.set("/code/calls", async (request) => new Response(await calls(request, request.headers.get("X-User"))));
  return (request, admission) => (routes.get(new URL(request.url).pathname) ?? handler)(request, admission);
}

const fetch = () => listenerOf(withLimit(weir, {
  attributes: ({ headers }) => ({ user: headers.get("X-User"), tokens: headers.get("X-Estimate") }),
  clientIp: ({ headers }, { incoming }) => lastHop(headers.get("X-Forwarded-For")) ?? incoming.socket.remoteAddress,
  skip: ({ url }) => url.endsWith("/health"),
  ...counting,
}, webRouter()));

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
  app.get("/code/calls", async (c) => c.text(await calls(c, c.req.header("X-User"))));
  for (const [path, ...limiters] of inCode(honoLimit, (c) => c.req.header("X-User"))) {
    app.route(path, new (require("hono").Hono)().use(...limiters));
  }
  return listenerOf(app.get("*", (c) => webResponse(c.req.url, admissionOf(c))).fetch);
}

const ofHeaders = {
  attributes: ({ headers }) => ({ user: headers["x-user"], tokens: headers["x-estimate"] }),
  skip: ({ url }) => url === "/health",
  ...counting,
};

async function fastify(listenerFor = (app) => app.routing) {
  const app = require("fastify")({ trustProxy: "loopback" });
  await app.register(require("@fastify/cors"));
  const [served, denied] = [async () => "served", (request, reply) => reply.code(418).send()];
  app.addHook("onRequest", fastifyLimit(weir, ofHeaders));
  app.get("/route", { onRequest: fastifyLimit(weir, { rate: "1/h" }) }, served);
  app.get("/route2", { onRequest: fastifyLimit(weir, { rate: "1/h", denied }) }, served);
  const handler = async (request, reply) => {
    const { parts, status, headers } = respond(request.query, admissionOf(request), admissionOf(request).setCost);
    return reply.code(status).headers(headers).send(Readable.from(parts));
  };
  app.get("/*", handler).get("/code/calls", (request) => calls(request, request.headers["x-user"]));
  for (const [prefix, ...onRequest] of inCode(fastifyLimit)) {
    app.register(async (plugin) => void plugin.get("/", { onRequest }, handler), { prefix });
  }
  const listener = listenerFor(app);
  await app.ready();
  return listener;
}

function koa() {
  const app = new (require("koa"))({ proxy: true, maxIpsCount: 1 });
  app.silent = true;
  const koaLimit = require("./koa-limit.cjs");
  const at = (path, layer) => app.use((ctx, next) => (ctx.path === path ? layer(ctx, next) : next()));
  app.use(koaLimit(weir, ofHeaders));
  at("/code/calls", async (ctx) => (ctx.body = await calls(ctx, ctx.get("X-User"))));
  for (const [path, ...limiters] of inCode(koaLimit)) limiters.forEach((limiter) => at(path, limiter));
  return app.use(async (ctx) => {
    const { parts, status, headers } = respond(ctx.query, admissionOf(ctx), admissionOf(ctx).setCost);
    Object.assign(ctx, { status, body: Readable.from(parts) }).set(headers);
  }).callback();
}

async function nest() {
  const { Controller, Get, Module, Req, Res, UseGuards } = require("@nestjs/common");
  const { nestLimit } = require("./nest-limit.cjs"); // test_middleware.py takes it from the README
  const controllers = [...inCode(nestLimit), ["/{*path}"]].map(([path, ...guards]) => {
    class Route {
      async get(req, res) {
        return req.path === "/code/calls" ? res.send(await calls(req, req.get("X-User"))) : serve(req, res);
      }
    }
    [Req(), Res()].forEach((decorate, place) => decorate(Route.prototype, "get", place));
    Get()(Route.prototype, "get", Object.getOwnPropertyDescriptor(Route.prototype, "get"));
    return Reflect.decorate([Controller(path), UseGuards(...guards)], Route);
  });
  const root = Reflect.decorate([Module({ controllers })], class {});
  const app = await require("@nestjs/core").NestFactory.create(root, { logger: false });
  await app.useGlobalGuards(nestLimit(weir, ofHeaders)).init();
  return app.getHttpAdapter().getInstance().set("trust proxy", "loopback");
}

/** Hands each request to a function for AWS Lambda, as an event of the API Gateway. */
const gateway = (handler) => async ({ url, method, headers }, res) => {
  const [rawPath, rawQueryString = ""] = url.split("?");
  const sourceIp = lastHop(headers["x-forwarded-for"]) ?? "127.0.0.1";
  const result = await handler({
    version: "2.0", rawPath, rawQueryString, headers, requestContext: { http: { method, path: rawPath, sourceIp } },
    queryStringParameters: Object.fromEntries(new URLSearchParams(rawQueryString)),
  }, {});
  res.writeHead(result.statusCode, result.headers);
  res.end(Buffer.from(result.body, result.isBase64Encoded ? "base64" : "utf8"));
};

const apps = {
  "express": () => express(require("express")), "express-oldest": () => express(require("express4")),
  fetch, hono, fastify, koa, nest,
  "serverless-express": () =>
    gateway(require("@codegenie/serverless-express")({ app: express(require("express"), serveWhole) })),
  "serverless-http": () => gateway(require("serverless-http")(express(require("express"), serveWhole))),
  "fastify-lambda": () => fastify((app) => gateway(require("@fastify/aws-lambda")(app))),
};
Promise.resolve(apps[process.argv[2]]())
  .then((app) => http.createServer(app).listen(Number(process.argv[3].split(":")[1]), "127.0.0.1"));
