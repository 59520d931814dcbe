// The shop of shops.py for Express, and as functions from Request to Response: shops.cjs KIND HOST:PORT
// The kind "web" runs weir-client/web as a bundle, in a context that has web APIs and nothing of Node.js.
"use strict";

const { execFileSync } = require("node:child_process");
const { createHash } = require("node:crypto");
const { appendFileSync } = require("node:fs");
const http = require("node:http");
const { pipeline } = require("node:stream");
const { setTimeout: sleep } = require("node:timers/promises");
const { runInNewContext } = require("node:vm");

const CLIENT = { nodes: process.env.NODES, domain: "shop", timeout: 2000 };
const HANDSHAKE_SUFFIX = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"; // RFC 6455

/** Returns the work of the routes below /api. Its sums are made of whole microdollars. */
function tab(admission, customer, usd) {
  let total = 0;
  const spend = () => {
    total += Math.round(usd * 1e6);
    admission.setCost({ usd: total / 1e6 });
    appendFileSync(process.env.BOOKS, `${customer} ${usd}\n`);
    return "served";
  };
  return {
    chat: spend,
    rare: spend,
    later: () => setTimeout(spend, 100) && spend(),
    fail() {
      throw Object.assign(new Error(spend()), { status: 502 });
    },
    async stream(write) { // the model is read to its end, even if the client has left
      for (let part = 0; part < 5; part++) await sleep(30, write(spend()));
    },
  };
}

function limits(header, query) {
  const key = (req) => header(req, "x-customer") || header(req, "x-visitor");
  return {
    budget: { attributes: (req) => ({ customer: header(req, "x-customer"), usd: 0.05 }), reserve: true },
    busy: { rate: "1000/m", key, counts: (status) => status < 500 },
    rare: { rate: "1/h", key },
    two: { rate: "2/h", key },
    failures: { rate: "2/h", key, counts: (status) => status === 401 },
    plans: { rate: (req) => query(req, "rates").split(","), key, hits: (req) => Number(query(req, "hits") ?? 1) },
  };
}

function express() {
  const express = require("express");
  const { Client, middleware } = require("weir-client");
  const weir = new Client(CLIENT);
  const options = limits((req, name) => req.headers[name], (req, name) => req.query[name]);
  const [budget, busy, rare, two, failures, plans] = Object.values(options).map((own) => middleware(weir, own));
  const [app, api, served] = [express(), express.Router(), (req, res) => res.send("served")];
  const work = (req) => tab(req.weir, req.get("x-customer"), req.query.usd);
  api.use((req, res, next) => next(req.query.usd ? undefined : { status: 400 }));
  api.use("/rare", rare);
  api.get("/stream", busy, (req, res) => work(req).stream((part) => res.write(part)).then(() => res.end()));
  api.get("/:work", busy, (req, res) => res.send(work(req)[req.params.work]()));
  app.use(budget).use("/api", api).get("/plans", plans, served);
  app.get("/login", failures, (req, res, next) => next(req.query.password === "right" ? undefined : { status: 401 }),
    served);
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

function web() {
  const bundle = execFileSync(`${process.env.TOOLS}/node_modules/.bin/esbuild`,
    ["--bundle", "--platform=browser", "--global-name=weir"],
    { input: 'export * from "weir-client/web";', encoding: "utf8" });
  const apis = ["fetch", "Request", "Response", "Headers", "ReadableStream", "AbortController", "URL",
    "URLSearchParams", "TextEncoder", "TextDecoder", "performance", "console", "clearTimeout"];
  const context = Object.fromEntries(apis.map((name) => [name, global[name]]));
  context.setTimeout = (run, time) => Number(setTimeout(run, time));
  const { Client, withLimit } = runInNewContext(`${bundle}; weir`, context);

  const weir = new Client(CLIENT);
  const query = (request, name) => new URL(request.url).searchParams.get(name);
  const { budget, busy, rare, two, failures, plans } = limits((request, name) => request.headers.get(name), query);
  const answer = (status) => new Response("served", { status });
  const api = withLimit(weir, busy, (request, admission, name) => {
    const work = tab(admission, request.headers.get("x-customer"), query(request, "usd"));
    if (!query(request, "usd")) return answer(400);
    if (name !== "stream") return new Response(work[name]());
    let open = true;
    return new Response(new ReadableStream({
      start: (body) => void work.stream((part) => open && body.enqueue(part)).then(() => open && body.close()),
      cancel: () => (open = false),
    }));
  });
  const routes = {
    api: (request, name) => api(request, name),
    rare: withLimit(weir, rare, (request) => api(request, "rare")),
    login: withLimit(weir, failures, (request) => answer(query(request, "password") === "right" ? 200 : 401)),
    plans: withLimit(weir, plans, () => answer(200)),
  };
  for (const name of ["orders", "invoices", "users"]) routes[name] = withLimit(weir, two, () => answer(200));
  const app = withLimit(weir, { ...budget, clientIp: () => "127.0.0.1" }, async (request) => {
    const [, first, second] = new URL(request.url).pathname.split("/");
    const route = routes[second] ?? routes[first] ?? (async () => answer(404));
    return route(request, second).catch((error) => answer(error.status ?? 500));
  });
  return http.createServer(async (req, res) => {
    const left = new AbortController();
    res.on("close", () => left.abort());
    const response = await app(new Request(`http://shop${req.url}`, { headers: req.headers, signal: left.signal }));
    pipeline(response.body, res.writeHead(response.status, Object.fromEntries(response.headers)), () => {});
  });
}

({ express, web })[process.argv[2]]().listen(Number(process.argv[3].split(":")[1]), "127.0.0.1");
