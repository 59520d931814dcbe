// The application of apps.py for Express, and as a function from Request to Response: apps.cjs KIND HOST:PORT
"use strict";

const http = require("node:http");
const { pipeline, Readable } = require("node:stream");
const { setTimeout: sleep } = require("node:timers/promises");
const { Client, middleware, withLimit } = require("weir-client");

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

function express() {
  const app = require("express")().set("trust proxy", "loopback");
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

function fetch() {
  const handler = withLimit(weir, {
    attributes: ({ headers }) => ({ user: headers.get("X-User"), tokens: headers.get("X-Estimate") }),
    clientIp: ({ headers }, socket) => (headers.get("X-Forwarded-For") || socket.remoteAddress).split(", ").pop(),
    skip: ({ url }) => url.endsWith("/health"),
    ...counting,
  }, ({ url }, admission) => {
    const { parts, ...init } = respond(Object.fromEntries(new URL(url).searchParams), admission, admission.setCost);
    const pull = (body) => parts.next().then(({ done, value }) => (done ? body.close() : body.enqueue(value)));
    return new Response(new ReadableStream({ pull }), init);
  });
  return async (req, res) => {
    const left = new AbortController();
    res.on("close", () => left.abort());
    const request = new Request(`http://${req.headers.host}${req.url}`, { headers: req.headers, signal: left.signal });
    const response = await handler(request, req.socket).catch(() => new Response("failed", { status: 500 }));
    pipeline(response.body, res.writeHead(response.status, Object.fromEntries(response.headers)), () => {});
  };
}

http.createServer({ express, fetch }[process.argv[2]]()).listen(Number(process.argv[3].split(":")[1]), "127.0.0.1");
