// The shop of shops.py in the frameworks for Node.js: shops.cjs KIND HOST:PORT
"use strict";

const { createHash } = require("node:crypto");
const { appendFileSync } = require("node:fs");
const http = require("node:http");
const { Readable } = require("node:stream");
const { admissionOf, Client, fastifyLimit, honoLimit, middleware } = require("weir-client");
const { bodyOf, failure, limits, logIn, tab } = require("./shop-parts.cjs");

const HANDSHAKE_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"; // RFC 6455
const weir = new Client({ nodes: process.env.NODES, domain: "shop", timeout: 2000 });
const record = (line) => appendFileSync(process.env.BOOKS, `${line}\n`);

function tabOf(request, customer, usd) {
  if (!usd) throw failure(400);
  return tab({ weir, admission: admissionOf(request), customer, usd, record });
}

/** Returns a limiter for each set of options. */
const limiters = (make, options) =>
  Object.fromEntries(Object.entries(options).map(([name, own]) => [name, make(weir, own)]));

const nodeLimits = () => limits((req, name) => req.headers[name], (req, name) => req.query[name], (req) => req.user);

function express(express) {
  const { budget, busy, rare, two, mine, failures, plans } = limiters(middleware, nodeLimits());
  const [app, api, served] = [express(), express.Router(), (req, res) => res.send("served")];
  const work = (req) => tabOf(req, req.get("x-customer"), req.query.usd);
  const authenticate = (req, res, next) => {
    req.user = req.get("x-visitor");
    next();
  };
  api.use("/rare", rare);
  for (const name of ["stream", "shutdown"]) {
    api.get(`/${name}`, busy, (req, res) => work(req)[name]((part) => res.write(part)).then(() => res.end()));
  }
  api.get("/:work", busy, (req, res) => res.send(work(req)[req.params.work]()));
  app.use(budget).use("/api", api).get("/plans", plans, served).get("/mine", authenticate, mine, served);
  app.get("/login", failures, (req, res) => res.sendStatus(logIn(req.query.password)));
  app.use("/orders", express.Router().get("/", two, served));
  app.use("/invoices", express().get("/", two, served));
  app.use("/users/:user", express.Router().use("/posts", express.Router().get("/", two, served)));
  app.use((error, req, res, next) => (error.status ? res.sendStatus(error.status) : next(error)));
  return http.createServer(app).on("upgrade", (req, socket) => {
    const res = new http.ServerResponse(req);
    res.assignSocket(socket);
    two(req, res, () => {
      const proof = createHash("sha1").update(req.headers["sec-websocket-key"] + HANDSHAKE_SUFFIX);
      res.writeHead(101, { "Upgrade": "websocket", "Sec-WebSocket-Accept": proof.digest("base64") }).end();
    });
  });
}

async function fastify() {
  const { budget, busy, rare, two, mine, failures, plans } = limiters(fastifyLimit, nodeLimits());
  const [app, served] = [require("fastify")().addHook("onRequest", budget), async () => "served"];
  const work = async (request) => {
    const name = request.params.work ?? "rare";
    return bodyOf(tabOf(request, request.headers["x-customer"], request.query.usd), name);
  };
  const authenticate = async (request) => void (request.user = request.headers["x-visitor"]);
  app.get("/api/rare", { onRequest: [rare, busy] }, work).get("/api/:work", { onRequest: busy }, work);
  app.get("/plans", { onRequest: plans }, served).get("/mine", { onRequest: authenticate, preHandler: mine }, served);
  app.get("/login", { onRequest: failures }, async ({ query }, reply) => reply.code(logIn(query.password)).send());
  for (const prefix of ["/orders", "/invoices", "/users/:user/posts"]) {
    app.register(async (plugin) => void plugin.addHook("onRequest", two).get("/", served), { prefix });
  }
  await app.ready();
  return app.server;
}

function hono() {
  const [{ Hono }, { HTTPException }] = [require("hono"), require("hono/http-exception")];
  const options = limits((c, name) => c.req.header(name), (c, name) => c.req.query(name), (c) => c.get("user"));
  const { budget, busy, rare, mine, failures, plans } = limiters(honoLimit, options);
  const [app, served] = [new Hono().use(budget), (c) => c.text("served")];
  const authenticate = (c, next) => {
    c.set("user", c.req.header("x-visitor"));
    return next();
  };
  app.use("/api/rare", rare).get("/api/:work", busy, (c) =>
    c.body(bodyOf(tabOf(c, c.req.header("x-customer"), c.req.query("usd")), c.req.param("work"))));
  app.get("/plans", plans, served).get("/mine", authenticate, mine, served);
  app.get("/login", failures, (c) => c.text("", logIn(c.req.query("password"), (status) => new HTTPException(status))));
  for (const path of ["/orders/", "/invoices/", "/users/:user/posts/"]) {
    app.get(path, honoLimit(weir, options.two), served);
  }
  app.onError((error, c) => c.text("failed", error.status ?? 500));
  return require("@hono/node-server").createAdaptorServer(app);
}

function koa() {
  const [Koa, koaLimit, options] = [require("koa"), require("./koa-limit.cjs"), nodeLimits()];
  const { budget, busy, rare, mine, failures, plans } = limiters(koaLimit, options);
  const app = new Koa().use((ctx, next) => next().catch((error) => (ctx.status = error.status ?? 500))).use(budget);
  const at = (prefix, ...layers) =>
    layers.forEach((layer) => app.use((ctx, next) => (ctx.path.startsWith(prefix) ? layer(ctx, next) : next())));
  const served = async (ctx) => (ctx.body = "served");
  const authenticate = (ctx, next) => {
    ctx.user = ctx.get("x-visitor");
    return next();
  };
  at("/api/rare", rare);
  at("/api/", busy, async (ctx) => {
    const body = bodyOf(tabOf(ctx, ctx.get("x-customer"), ctx.query.usd), ctx.path.split("/")[2]);
    ctx.body = typeof body === "string" ? body : Readable.fromWeb(body);
  });
  at("/plans", plans, served);
  at("/mine", authenticate, mine, served);
  at("/login", failures, async (ctx) => (ctx.status = logIn(ctx.query.password)));
  for (const prefix of ["/orders/", "/invoices/", "/users/"]) at(prefix, koaLimit(weir, options.two), served);
  return http.createServer(app.callback());
}

const shops = {
  "express": () => express(require("express")), "express-oldest": () => express(require("express4")),
  fastify, hono, koa,
};
Promise.resolve(shops[process.argv[2]]())
  .then((server) => server.listen(Number(process.argv[3].split(":")[1]), "127.0.0.1"));
