// Middleware in Node.js, in layouts of its own. test_client.py starts the nodes, and names them in STAGE.
"use strict";

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { once } = require("node:events");
const http = require("node:http");
const { test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const esbuild = require("esbuild");
const express = require("express");
const { rateLimit } = require("express-rate-limit");
const fastify = require("fastify");
const { Hono } = require("hono");
const { cors } = require("hono/cors");
const { HTTPException } = require("hono/http-exception");
const { timeout } = require("hono/timeout");
const Koa = require("koa");
const {
  admissionOf, Client, endWithResponse, fastifyLimit, honoLimit, Limit, limitStep, middleware, RateLimitStore,
  withLimit,
} = require("weir-client");
const { serve, UnlimitedClient } = require("weir-client/testing");
const koaLimit = require("./testdata/koa-limit.cjs");

const { node, relay } = JSON.parse(process.env.STAGE);
const PREFLIGHT = { "Origin": "https://shop.example", "Access-Control-Request-Method": "POST" };
const clientIp = () => "192.0.2.1";
const served = (req, res) => res.send("served");
const setFaults = (faults) => fetch(relay, { method: "PUT", body: JSON.stringify(faults) }).then((r) => r.text());

/** Returns a client whose limits in code begin anew, unless the options name a domain. */
function connect(options) {
  const errors = [];
  const onError = (error) => errors.push(error.message);
  const client = new Client({ nodes: node, domain: randomUUID(), timeout: 10000, onError, ...options });
  return Object.assign(client, { errors });
}

async function eventually(read, want) {
  for (const deadline = Date.now() + 10000; await read() !== want && Date.now() < deadline;) await sleep(20);
  assert.equal(await read(), want);
}

/** Sends requests such as "POST /a" one after the other, and returns their statuses. */
async function statuses(send, requests) {
  const got = [];
  for (const request of requests) {
    const [method, path] = request.split(" ");
    const response = await send(path, { method, headers: PREFLIGHT });
    await response.text();
    await sleep(30); // some frameworks settle after the response
    got.push(response.status);
  }
  return got;
}

/** Each of these makes twenty calls as GraphQL does for aliases, and returns how many ran the function they got. */
const TWENTY_CALLS = [oneByOne, allAtOnce, overlapping];

async function oneByOne(call) {
  let ran = 0;
  for (let i = 0; i < 20; i++) await call(async () => ran++, i);
  return ran;
}

async function allAtOnce(call) {
  let ran = 0;
  await Promise.all(times(20, async () => ran++).map(call));
  return ran;
}

/** Begins each call while the functions of the earlier ones are still running. */
async function overlapping(call) {
  const running = [];
  for (let i = 0; i < 20; i++) {
    await new Promise((decided) => call(() => new Promise((end) => decided(running.push(end)))).then(decided));
  }
  for (const end of running) end();
  return running.length;
}

async function listen(t, handler) {
  const server = http.createServer(handler).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return (path, init) => fetch(`http://127.0.0.1:${server.address().port}${path}`, init);
}

const times = (count, ...items) => Array(count).fill(items).flat();

test("a thrown value has its status, and one without a status keeps the hit of a login", async () => {
  for (const [thrown, counts, left] of [
    [new HTTPException(401), (s) => s === 401, 2], [new Response("", { status: 403 }), (s) => s === 401, 3],
    [{ statusCode: 422 }, (s) => s < 400, 3], [new Error(), (s) => s === 401, 2], [null, (s) => s < 500, 3],
    [new Error(), (s) => s === 201, 3], [new Error(), async (s) => s === 299, 3], [new Error(), (s) => s === 302, 2],
  ]) {
    const weir = connect();
    const handler = withLimit(weir, { rate: "3/h", name: "a", key: () => "ann", counts }, () => Promise.reject(thrown));
    await handler(new Request("http://shop/")).then(assert.fail, (error) => assert.equal(error, thrown));
    assert.equal((await weir.peek(new Limit("ann", "3/h", { name: "a" }))).remaining, left, String(counts));
  }
});

test("in Express, an exception keeps the hit of a login, and a status 500 that is returned does not", async (t) => {
  const fails = () => assert.fail("the login fails");
  const handled = (error, req, res, next) => (res.headersSent ? next(error) : res.sendStatus(500));
  for (const make of [express, require("express4")]) {
    for (const [second, ...handlers] of [[429, fails], [429, fails, handled], [500, (_, res) => res.sendStatus(500)]]) {
      const limit = middleware(connect(), { rate: "1/h", counts: (status) => status === 401 });
      const send = await listen(t, make().set("env", "test").use(limit, ...handlers));
      assert.deepEqual(await statuses(send, times(2, "GET /")), [500, second]);
    }
  }
});

test("a response that Hono's timeout drops ends its admission", async () => {
  const [weir, user] = [connect({ domain: "site" }), randomUUID()];
  const limit = (path) => honoLimit(weir, { attributes: () => ({ user, path, tokens: 90 }), clientIp, reserve: true });
  const app = new Hono().get("/", timeout(200), limit("/slot"), limit("/budget"), async (c) => {
    admissionOf(c).setCost(7);
    return c.text(await sleep(400, "served"));
  });
  assert.equal((await app.request("/")).status, 504);
  await eventually(async () => (await weir.peek({ user, path: "/budget" })).remaining, 93);
  await eventually(async () => (await weir.peek({ user, path: "/slot" })).remaining, 1);
});

test("a key that is never there is reported once", async () => {
  for (const [options, message] of [
    [{ rate: "99/h", key: (c) => c.get("user") }, "key had no value"],
    [{ attributes: (c) => ({ user: c.get("user"), plan: "free" }) }, "user had no value"],
  ]) {
    const weir = connect();
    const app = new Hono().use(honoLimit(weir, { ...options, clientIp }));
    for (let i = 0; i < 25; i++) await app.request("/");
    assert.equal(weir.errors.filter((error) => error.startsWith(message)).length, 1, message);
  }
});

test("limiters of one route count apart, and the first keeps the name that releases gave it", async (t) => {
  const weir = connect();
  const limit = (options) => middleware(weir, { rate: "2/h", key: () => "ann", ...options });
  const app = express().get("/stacked", limit(), limit(), served);
  app.route("/methods").get(limit(), served).post(limit(), served);
  app.all("/listed", limit({ methods: ["get"] }), limit({ methods: ["POST"] }), served);
  const send = await listen(t, app);
  assert.deepEqual(await statuses(send, times(3, "GET /stacked")), [200, 200, 429]);
  assert.deepEqual(await statuses(send, times(3, "GET /methods", "POST /methods")), [...times(4, 200), 429, 429]);
  assert.deepEqual(await statuses(send, times(3, "HEAD /listed", "POST /listed", "PUT /listed")),
    [...times(6, 200), 429, 429, 200]);
  assert(!(await weir.peek(new Limit("get /stacked ann", "2/h"))).allowed);
  assert.deepEqual(weir.errors, []);
});

test("limiters by address and by key keep their names, and so do rates that differ", async (t) => {
  const byUser = { key: (req) => req.query.user };
  const [ann, address] = ["ann", "\u0000127.0.0.1"];
  for (const order of [[{}, byUser], [byUser, {}]]) {
    const weir = connect();
    const limits = () => order.map((options) => middleware(weir, { rate: "2/h", ...options }));
    const rates = ["2/h", ["2/h", "9/d"], () => "3/m", () => "4/h"]
      .map((rate) => middleware(weir, { rate, ...byUser }));
    const app = express().get("/stacked", limits(), served).get("/rates", rates, served);
    const [first, second] = limits();
    app.route("/methods").get(first, served).post(second, served);
    const send = await listen(t, app);
    const requests = ["GET /stacked", "GET /rates", "GET /methods", "POST /methods"];
    await statuses(send, requests.map((one) => `${one}?user=ann`));
    for (const [key, rate, left, name] of [
      [`get /stacked ${ann}`, "2/h", 1], [`get /stacked ${address}`, "2/h", 1],
      [`get,post /methods ${ann}`, "2/h", 1], [`get,post /methods ${address}`, "2/h", 1],
      [`get /rates ${ann}`, "2/h", 1], [`get /rates ${ann}`, "9/d", 8],
      [`get /rates ${ann}`, "4/h", 3, "sliding_window:3600000ms"],
    ]) assert.equal((await weir.peek(new Limit(key, rate, { name }))).remaining, left, `${key} ${rate}`);
    // Without a user, both count by address, and a request still counts once.
    assert.deepEqual(await statuses(send, times(2, "GET /stacked")), [200, 429]);
    // If the limiter with the key comes first, it has just used the count that the other uses for users.
    assert.equal(weir.errors.join().includes("several limiters share the count"), order[0] === byUser);
  }
});

test("limiters that are made while serving share a count, and warn", async (t) => {
  const weir = connect();
  const send = await listen(t, express().use((...args) => middleware(weir, { rate: "1/h" })(...args), served));
  assert.deepEqual(await statuses(send, times(2, "GET /")), [200, 429]);
  assert.match(weir.errors.join(), /several limiters share the count/);
});

for (const made of ["once", "at each call", "with its client"]) {
  test(`each call of a limiter in a request counts, if it is made ${made}`, async (t) => {
    for (const options of [
      {}, { key: () => "ann" }, { reserve: true }, { reserve: true, name: "rows" }, { rate: () => ["3/h", "9/d"] },
    ]) {
      const domain = randomUUID();
      const weir = connect({ domain });
      const client = () => (made === "with its client" ? connect({ domain }) : weir);
      const make = () => limitStep(client(), { rate: "3/h", ...options });
      const admit = made === "once" ? make() : (...args) => make()(...args);
      const send = await listen(t, express().use(async (req, res) => {
        const incoming = { method: req.method, url: req.url, headers: req.headers, address: req.ip };
        const steps = await Promise.all(times(20, req).map((context) => admit(context, incoming)));
        await Promise.all(steps.map((step) => step.end(200)));
        res.json(steps.filter((step) => step.verdict.allowed).length);
      }));
      for (const want of [3, 0]) assert.equal(await (await send("/")).json(), want, `with [${Object.keys(options)}]`);
    }
  });
}

test("late limiters from one line count apart", async (t) => {
  const weir = connect();
  const app = express().get("/", middleware(weir, { rate: "2/h" }), served);
  const send = await listen(t, app);
  await statuses(send, ["GET /"]);
  const by = (name) => middleware(weir, { rate: "2/h", key: (req) => req.query[name] });
  const keys = [(req) => req.query.user, (req) => req.query.team];
  app.get("/factory", by("user"), by("team"), served);
  app.get("/loop", keys.map((key) => middleware(weir, { rate: "2/h", key })), served);
  for (const path of ["/factory", "/loop"]) {
    assert.deepEqual(await statuses(send, times(3, `GET ${path}?user=7&team=7`)), [200, 200, 429], path);
  }
  assert.deepEqual(weir.errors, []);
});

test("a limiter that stands twice on a route takes one hit", async (t) => {
  const options = { rate: "4/h", clientIp };
  const twice = (make) => times(2, make(connect(), options));
  const withHooks = await fastify().get("/", { onRequest: twice(fastifyLimit) }, async () => "served").ready();
  for (const send of [
    await listen(t, express().get("/", twice(middleware), served)),
    await listen(t, withHooks.routing),
    new Hono().get("/", ...twice(honoLimit), (c) => c.text("served")).request,
  ]) assert.deepEqual(await statuses(send, times(5, "GET /")), [...times(4, 200), 429]);
});

test("one limiter on several routers of Express takes one hit", async (t) => {
  const paths = ["/users", "/orders", "/items"];
  for (const make of [express, require("express4")]) {
    const routers = (limit) => make().use("/api", paths.map((path) => make.Router().use(limit).get(path, served)));
    const mounted = (limit) => make().use(limit).use("/api", make().use(limit).get("/items", served));
    const routes = (limit) => make().all("/api/:any", limit).get("/api/items", limit, served);
    // OpenTelemetry wraps next in this way.
    const traced = (limit) => routers((req, res, next) => limit(req, res, (error) => next(error)));
    for (const layout of [routers, mounted, routes, traced]) {
      for (const options of [{}, { name: "api" }, { counts: (status) => status === 200 }]) {
        const send = await listen(t, layout(middleware(connect(), { rate: "2/h", ...options })));
        assert.deepEqual(await statuses(send, times(3, "GET /api/items")), [200, 200, 429], layout.name);
      }
    }
  }
});

test("one limiter on several routers of Hono and Fastify takes one hit", async (t) => {
  const options = { rate: "2/h", clientIp };
  const [limit, hook, hono] = [honoLimit(connect(), options), fastifyLimit(connect(), options), new Hono()];
  for (const path of ["/users", "/items"]) hono.route("/api", new Hono().use(limit).get(path, (c) => c.text("served")));
  const plugins = fastify().addHook("onRequest", hook).register(async (api) => {
    api.addHook("preParsing", hook).get("/api/items", { preHandler: hook }, async () => "served");
  });
  for (const send of [hono.request, await listen(t, (await plugins.ready()).routing)]) {
    assert.deepEqual(await statuses(send, times(3, "GET /api/items")), [200, 200, 429]);
  }
});

test("a counted request is settled, and one with an estimate is not", async (t) => {
  const weir = connect({ domain: "site" });
  const billed = async (user) =>
    (await weir.usage(user)).rows.map(({ used, unsettled }) => `${used} ${unsettled ?? 0}`).join();
  for (const [reserve, want] of [[false, "10 0"], [true, "10 10"]]) {
    const budget = { user: randomUUID(), path: "/budget", tokens: 10 };
    const limit = middleware(weir, { attributes: () => budget, counts: (status) => status === 200, reserve });
    assert.deepEqual(await statuses(await listen(t, express().use(limit, served)), ["GET /"]), [200]);
    await eventually(() => billed(budget.user), want);
  }
  assert.deepEqual(weir.errors, []);
});

test("a policy counts a request once for each limiter", async (t) => {
  const weir = connect({ domain: "site" });
  for (const limiters of [1, 2]) {
    const budget = { user: randomUUID(), path: "/budget", tokens: 1 };
    const limits = times(limiters, 0).map(() => middleware(weir, { attributes: () => budget }));
    const send = await listen(t, express().use(times(3, 0).map(() => express.Router().use(limits)), served));
    assert.deepEqual(await statuses(send, ["GET /"]), [200]);
    assert.equal((await weir.peek(budget)).remaining, 100 - limiters);
  }
});

test("a limiter with costs bills once inside the application's own hooks", async (t) => {
  const weir = connect({ domain: "site" });
  let budget;
  const options = { attributes: () => budget, clientIp, reserve: true };
  const [limit, hook] = [honoLimit(weir, options), fastifyLimit(weir, options)];
  const ownHooks = times(2, 0).map(() => async (request, reply) => hook(request, reply));
  for (const send of [
    await listen(t, (await fastify().get("/", { onRequest: ownHooks }, async () => "served").ready()).routing),
    new Hono().get("/", (c, next) => limit(c, () => limit(c, next)), (c) => c.text("served")).request,
  ]) {
    budget = { user: randomUUID(), path: "/budget", tokens: 10 };
    assert.deepEqual(await statuses(send, ["GET /"]), [200]);
    assert.equal((await weir.peek(budget)).remaining, 90);
  }
});

test("each call from a handler of Express, Hono or Fastify counts", async (t) => {
  const options = { rate: "9/h", name: "rows", clientIp };
  const [limit, inHono, hook] = [middleware, honoLimit, fastifyLimit].map((make) => make(connect(), options));
  const leftAfterFour = async (context, call) => {
    for (let i = 0; i < 4; i++) await call();
    return admissionOf(context).verdict.remaining;
  };
  const app = express();
  app.route("/").post(limit).get(async (req, res) => {
    res.json(await leftAfterFour(req, () => new Promise((resolve) => limit(req, res, resolve))));
  });
  const withHooks = fastify().get("/", (request, reply) => leftAfterFour(request, () => hook(request, reply)));
  for (const send of [
    await listen(t, app),
    await listen(t, (await withHooks.ready()).routing),
    new Hono().get("/", async (c) => c.json(await leftAfterFour(c, () => inHono(c, async () => {})))).request,
  ]) assert.equal(await (await send("/")).json(), 5);
});

test("a Koa limiter that a resolver calls twenty times lets five calls run", async (t) => {
  // This is the middleware that the READMEs of v0.8.0 and v0.9.0 show, without its headers.
  const withInChain = (weir, options) => {
    const admit = limitStep(weir, options);
    return async (ctx, next) => {
      const step = await admit(ctx, { method: ctx.method, url: ctx.url, headers: ctx.headers, inChain: true });
      endWithResponse(step, ctx.res);
      if (step.verdict.allowed) await next();
    };
  };
  for (const [make, mounts, want] of [[withInChain, 0, 5], [withInChain, 1, 4], [koaLimit, 0, 5], [koaLimit, 2, 5]]) {
    for (const callAll of TWENTY_CALLS) {
      const [app, limit] = [new Koa(), make(connect(), { rate: "5/h", clientIp })];
      for (const mounted of times(mounts, limit)) app.use(mounted);
      app.use(async (ctx) => Object.assign(ctx, { body: await callAll((run) => limit(ctx, run)), status: 200 }));
      const response = await (await listen(t, app.callback()))("/");
      assert.equal(await response.json(), want, `${make.name} with ${mounts} mounts, ${callAll.name}`);
    }
  }
});

test("a Koa limiter that is mounted around another one and within it takes one hit", async (t) => {
  const [limit, other] = ["2/h", "9/h"].map((rate) => koaLimit(connect(), { rate }));
  const send = await listen(t, new Koa().use(limit).use(other).use(limit).use((ctx) => (ctx.body = "")).callback());
  assert.deepEqual(await statuses(send, times(3, "GET /")), [200, 200, 429]);
});

test("a limit applies if a handler of Express calls a router twenty times", async (t) => {
  for (const make of [express, require("express4")]) {
    const byRouter = (router) => (req, res, run, i) => new Promise((resolve) => {
      Object.assign(req, { url: i % 2 ? "/a" : "/b", run: () => run().then(resolve), deny: resolve });
      router(req, res, resolve);
    });
    const mounted = (limit) => byRouter(make.Router().use(limit, (req) => req.run()));
    const routes = (limit) =>
      byRouter(make.Router().get("/a", limit, (req) => req.run()).get("/b", limit, (req) => req.run()));
    // The first call of the second route looks like a second mount, so it takes no hit.
    for (const [layout, want] of [[mounted, 5], [routes, 6]]) {
      const options = { rate: "5/h", name: "logins", denied: (req) => req.deny() };
      const call = layout(middleware(connect(), options));
      const send = await listen(t, make().use(middleware(connect(), { rate: "9/h" }), async (req, res) => {
        const ran = await oneByOne((run, i) => call(req, res, run, i));
        res.status(200).json(ran);
      }));
      assert.equal(await (await send("/")).json(), want, layout.name);
    }
  }
});

test("a request that passes two mounts of one router of Express takes one hit", async (t) => {
  for (const make of [express, require("express4")]) {
    const ok = (req, res) => res.end();
    for (const [name, layout] of Object.entries({
      "two prefixes": (guard) => make().use("/api", guard).use("/api/v1", guard, ok),
      "two routers": (guard) => make().use("/api", make.Router().use(guard)).use("/api", make.Router().use(guard, ok)),
      "two applications": (guard) => make().use(guard).use("/api", make().use(guard, ok)),
      "a router within itself": (guard) => make().use("/api", guard.get("/a", ok).use("/v1", guard)),
    })) {
      const send = await listen(t, layout(make.Router().use(middleware(connect(), { rate: "2/h" }))));
      assert.deepEqual(await statuses(send, times(3, "GET /api/v1/a")), [200, 200, 429], name);
    }
  }
});

test("a request that passes two hooks of a minified Fastify takes one hit", async (t) => {
  const entry = require.resolve("fastify");
  const options = { entryPoints: [entry], bundle: true, minify: true, platform: "node", write: false };
  const bundle = { exports: {} };
  new Function("module", "require", esbuild.buildSync(options).outputFiles[0].text)(bundle, require);
  const hook = fastifyLimit(connect(), { rate: "2/h" });
  const app = bundle.exports().addHook("onRequest", hook).addHook("preParsing", hook);
  app.get("/", { preHandler: hook }, async () => "");
  assert.deepEqual(await statuses(await listen(t, (await app.ready()).routing), times(3, "GET /")), [200, 200, 429]);
});

test("each call counts if a handler of Fastify passes a callback", async (t) => {
  const hook = fastifyLimit(connect(), { rate: "9/h" });
  const app = fastify().get("/", async function (request, reply) {
    const next = (error) => assert.ifError(error);
    for (const done of [next, next, () => {}, assert.ifError]) await hook.call(this, request, reply, done);
    return admissionOf(request).verdict.remaining;
  });
  assert.equal(await (await (await listen(t, (await app.ready()).routing))("/")).json(), 5);
});

test("each function of withLimit that a handler calls counts", async () => {
  const options = { rate: "9/h", name: "rows", key: () => "ann" };
  const left = async (weir) => (await weir.peek(new Limit("ann", "9/h", { name: "rows" }))).remaining;
  const inTurn = (parts, request) => parts.reduce((earlier, part) => earlier.then(() => part(request)), sleep(0));
  const atOnce = (parts, request) => Promise.all(parts.map((part) => part(request)));
  for (const callAll of [inTurn, atOnce]) {
    const weir = connect();
    const parts = times(4, 0).map(() => withLimit(weir, options, () => new Response()));
    const batch = withLimit(weir, options, (request) => callAll(parts, request).then(() => new Response()));
    await batch(new Request("http://shop/"));
    assert.equal(await left(weir), 5, callAll.name);
  }
  const weir = connect();
  const recursive = withLimit(weir, options, (request, _, n) => (n > 1 ? recursive(request, n - 1) : new Response()));
  await recursive(new Request("http://shop/"), 4);
  assert.equal(await left(weir), 5);
});

test("a handler's own calls of middleware count, also below the same middleware", async (t) => {
  const limit = middleware(connect(), { rate: "9/h", name: "rows", reserve: true });
  const send = await listen(t, express().use(limit).get("/", limit, async (req, res) => {
    for (let i = 0; i < 3; i++) await new Promise((resolve) => limit(req, res, resolve));
    res.json(req.weir.verdict.remaining);
  }));
  assert.equal(await (await send("/")).json(), 5);
});

test("code reaches a count by address", async (t) => {
  const [weir, { addressKey }] = [connect(), require("weir-client")];
  const send = await listen(t, express().use(middleware(weir, { rate: "2/h", name: "login" }), served));
  await weir.limit(addressKey("::ffff:127.0.0.1"), "2/h", { name: "login" });
  assert.deepEqual(await statuses(send, times(2, "GET /")), [200, 429]);
  assert.throws(() => addressKey("ann"), /not an IP address/);
});

test("each call of a limiter keeps its cost", async (t) => {
  const weir = connect();
  const admit = limitStep(weir, { rate: "100/h", name: "rows", key: () => "ann", reserve: true });
  const send = await listen(t, express().use(async (req, res) => {
    for (const cost of [40, 2]) {
      const step = await admit(req, { method: req.method, url: req.url, headers: req.headers });
      endWithResponse(step, res);
      step.setCost(cost);
    }
    served(req, res);
  }));
  await statuses(send, ["GET /"]);
  await eventually(async () => (await weir.peek(new Limit("ann", "100/h", { name: "rows" }))).remaining, 58);
});

test("a preflight that the framework answers uses up no rate", async (t) => {
  const options = { rate: "3/h", clientIp };
  const withCors = fastify().addHook("onRequest", fastifyLimit(connect(), { ...options, name: "all" }));
  await withCors.register(require("@fastify/cors")).post("/", async () => "served").ready();
  for (const send of [
    await listen(t, express().use(middleware(connect(), options)).post("/", served)),
    await listen(t, withCors.routing),
    new Hono().use(honoLimit(connect(), options), cors()).post("/", (c) => c.text("served")).request,
  ]) {
    const got = await statuses(send, [...times(3, "OPTIONS /", "POST /"), "POST /"]);
    assert.deepEqual(got.map((status) => status === 429), [...times(6, false), true]);
  }
  const own = await listen(t, express().use(middleware(connect(), options), served));
  assert.deepEqual(await statuses(own, times(4, "OPTIONS /")), [200, 200, 200, 429]);
});

test("Fastify's inject, its HEAD routes, and a router that ignores case", async () => {
  const [weir, user] = [connect({ domain: "site" }), randomUUID()];
  const app = fastify({ routerOptions: { caseSensitive: false } });
  app.addHook("onRequest", fastifyLimit(weir, { attributes: () => ({ user }) }));
  app.get("/slot", async () => "served").get("/own", async () => "served");
  app.get("/once", { onRequest: fastifyLimit(weir, { rate: "1/h", key: () => user }) }, async () => "served");
  for (const [method, url, status] of [["GET", "/OWN", 402], ["GET", "/once", 200], ["HEAD", "/once", 429]]) {
    assert.equal((await app.inject({ method, url })).statusCode, status, url);
  }
  assert.equal((await app.inject("/slot")).statusCode, 200);
  await eventually(async () => (await weir.peek({ user, path: "/slot" })).remaining, 1);
});

test("Fastify runs no handler if the client leaves while its denial is on the way", async (t) => {
  const [app, leave] = [fastify(), new AbortController()];
  let handled = 0;
  app.addHook("onRequest", async (request, reply) => {
    reply.then = (resolve) => reply.raw.once("close", resolve); // as in Fastify 5.6, even if nothing was sent
  });
  app.addHook("onSend", async (request, reply) => {
    leave.abort();
    await once(reply.raw, "close");
    await sleep(20);
  });
  app.get("/", { preHandler: fastifyLimit(connect(), { rate: "1/h", hits: () => 2 }) }, async () => ++handled);
  const send = await listen(t, (await app.ready()).routing);
  await assert.rejects(send("/", { signal: leave.signal }));
  await sleep(100);
  assert.equal(handled, 0);
});

test("options that cannot work are refused", () => {
  assert.throws(() => limitStep(connect(), { denied() {} }), /no option denied/);
  assert.throws(() => honoLimit(connect(), { methods: ["GET, POST"] }), /give methods/);
  assert.throws(() => admissionOf({}), /has passed a limiter/);
});

test("express-rate-limit gives correct logins back, also without a node", async (t) => {
  const weir = connect({ nodes: relay, noAnswer: "local" });
  const store = new RateLimitStore(weir);
  const app = express().use(rateLimit({ limit: 2, windowMs: 2e9, skipSuccessfulRequests: true, store }));
  const send = await listen(t, app.get("/right", served));
  assert.deepEqual(await statuses(send, ["GET /right"]), [200]);
  await weir.close();
  await setFaults(times(1000, "overloaded"));
  assert.deepEqual(await statuses(send, [...times(4, "GET /right"), "GET /wrong"]), [...times(4, 200), 404]);
  await setFaults([]);
  await sleep(200);
  await weir.close();
  assert.deepEqual(await statuses(send, ["GET /right", "GET /wrong", "GET /right"]), [200, 404, 429]);
  await store.resetKey("127.0.0.1");
  assert.equal(await store.get("127.0.0.1"), undefined);
});

test("checks overlap under fake timers", { timeout: 20000 }, async (t) => {
  const weir = connect();
  t.mock.timers.enable({ apis: ["setTimeout", "setImmediate"] });
  const checks = [];
  for (let i = 0; i < 6; i++) {
    checks.push(weir.limit("ann", "9/h"));
    await new Promise(process.nextTick);
  }
  assert((await Promise.all(checks)).every((verdict) => verdict.reason === "ok"));
});

test("the unlimited client needs no node", async (t) => {
  const [weir, warn] = [new UnlimitedClient(), t.mock.method(console, "warn")];
  const app = express().use(middleware(weir, { rate: ["1/h", "1/d"], reserve: true }), middleware(weir));
  app.use(rateLimit({ limit: 1, store: new RateLimitStore(weir) }), (req, res) => res.send(req.weir.setCost(3)));
  assert.deepEqual(await statuses(await listen(t, app), times(21, "GET /")), times(21, 200));
  assert.equal(await weir.send({}, async () => "served", { policy: "any", cost: () => 1 }), "served");
  assert.equal(warn.mock.callCount(), 0);
});

test("a node for tests ignores the WEIR_ variables", async (t) => {
  process.env.WEIR_CONFIG = "missing.yaml";
  t.after(() => delete process.env.WEIR_CONFIG);
  const { url, stop } = await serve();
  t.after(stop);
  assert.equal((await connect({ nodes: url }).limit("ann", "1/h")).reason, "ok");
});
