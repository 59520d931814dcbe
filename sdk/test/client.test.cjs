// The Node.js client. test_client.py starts the nodes and the relay of conftest.py, and names them in STAGE.
"use strict";

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { once } = require("node:events");
const { readFileSync, writeFileSync } = require("node:fs");
const http = require("node:http");
const { test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { inspect } = require("node:util");
const express = require("express");
const { BadRequest, Client, Denied, Limit, middleware, RateLimitStore, Refused, UnknownOutcome, withLimit } =
  require("weir-client");
const { serve } = require("weir-client/testing");

const { node, relay, secure, dead } = JSON.parse(process.env.STAGE);
const newBudget = () => ({ user: randomUUID(), path: "/budget" });
const setFaults = (...faults) => fetch(relay, { method: "PUT", body: JSON.stringify(faults) }).then((r) => r.text());
const calls = () => fetch(relay).then((response) => response.json());

function connect(nodes, options) {
  const errors = [];
  const onError = (error) => errors.push(error.message);
  const client = new Client({ nodes, domain: "site", timeout: 10000, onError, rulesFile: "", ...options });
  return Object.assign(client, { errors });
}

async function eventually(holds) {
  for (const deadline = Date.now() + 20000; !(await holds()); await sleep(20)) assert(Date.now() < deadline, holds);
}

async function listening(handler, use) {
  const server = http.createServer(handler).listen(0, "127.0.0.1");
  await once(server, "listening");
  try {
    await use(`http://127.0.0.1:${server.address().port}`);
  } finally {
    server.close().closeAllConnections();
  }
}

test("a limit in code", async () => {
  const [weir, key] = [connect(node), randomUUID()];
  for (const [rate, allowed] of [["2/m", true], ["2/minute", true], ["2/60s", false], ["2/h", true]]) {
    assert.equal((await weir.limit(key, rate)).allowed, allowed, rate);
  }
  for (const odd of ["\ud800", "é".repeat(3000)]) assert.equal((await weir.limit(odd, "1_000/1h30m")).window, 5400);
  for (const [rate, window] of [["9/min", 60], ["9/1hr1min5sec", 3665]]) {
    assert.equal((await weir.limit("ann", rate)).window, window);
  }
  for (const bad of [[key, "2/month"], [key, "1/0s"], [null, "1/s"], [{}, "1/s"], [key, "1/s", { hits: NaN }]]) {
    await assert.rejects(weir.limit(...bad), BadRequest);
  }
  await assert.rejects(weir.check(Promise.resolve({})), /await a promise/);
});

test("any text reaches the node", async () => {
  const [weir, long] = [connect(relay), "n".repeat(60)];
  for (const text of ['"', "\\", "a\n", "é😀"]) {
    await setFaults();
    await weir.limit(text, "9/s");
    await weir.check({ user: text });
    const [{ limit }, { attributes }] = await calls();
    assert.deepEqual([limit.key, attributes], [text, { user: text }]);
  }
  const cutToOneName = { [`${long}a`]: "a".repeat(3000), [`${long}b`]: "b".repeat(3000) };
  assert.equal((await weir.check(cutToOneName)).reason, "no_policy");
});

test("limits of one rate keep their options", async () => {
  const [weir, key, bucket] = [connect(node), randomUUID(), { name: "b", algorithm: "token_bucket" }];
  for (const [options, want] of [
    [{ name: "a" }, "a sliding_window 7"], [{ name: "b" }, "b sliding_window 7"],
    [bucket, "b token_bucket 7"], [{ ...bucket, burst: 3 }, "b token_bucket 3"],
  ]) {
    const { limitName, algorithm, limit } = await weir.peek(new Limit(key, "7/h", options));
    assert.equal(`${limitName} ${algorithm} ${limit}`, want);
  }
});

test("a domain that is no string is refused, and not taken for one without policies", async () => {
  for (const domain of [false, 1]) {
    await assert.rejects(connect(node).batch([{ subject: newBudget(), domain }]), /domain: is not a string/);
  }
});

test("what a library adds to all objects is not sent", async (t) => {
  Object.prototype.extend = () => {};
  t.after(() => delete Object.prototype.extend);
  assert.equal((await connect(node).limit(randomUUID(), "7/h")).remaining, 6);
});

test("long answers on several connections do not mix", async () => {
  const [url, ca, key] = secure;
  const clients = [connect(node), connect(node), connect(url, { key, tls: { ca: readFileSync(ca) } })];
  await Promise.all(clients.map(async (weir) => {
    const subject = new Limit(randomUUID(), "1000/h", { name: randomUUID() });
    const verdicts = await weir.batch(Array(1000).fill({ subject }));
    assert(verdicts.every((v, i) => v.limitName === subject.options.name && v.remaining === 999 - i));
  }));
});

test("costs and usage", async () => {
  const [weir, budget] = [connect(node), newBudget()];
  const reservation = await weir.reserve({ ...budget, tokens: 70 });
  await assert.rejects(weir.reserve(budget, { hits: 70 }), Denied);
  for (let i = 0; i < 2; i++) assert.equal((await reservation.settle({ tokens: 40 }))[0].remaining, 60);
  await (await weir.reserve(budget, { hits: 50 })).cancel();
  assert.equal((await weir.report(budget, { hits: 10 })).remaining, 50);
  assert.equal((await weir.refund(budget, { hits: 5 })).remaining, 55);
  assert.equal((await weir.usage(budget.user)).rows.reduce((sum, row) => sum + row.used, 0), 45);
  for (const repeated of [undefined, true]) {
    assert.equal((await weir.report(budget, { hits: 5, idempotencyKey: "job" })).repeated, repeated);
  }
  await weir.reserve(budget, { hits: 7 });
  assert.equal((await weir.usage(budget.user)).rows.reduce((sum, row) => sum + row.unsettled, 0), 7);
});

test("records and grants", async () => {
  const [weir, client] = [connect(node, { domain: "plans" }), `é/${randomUUID()}?`];
  const made = await weir.setClient(client, { tier: "gold", labels: { name: "Ünal" }, month: { day: 17 } });
  assert(made.created && made.changes.includes("+ labels.name: Ünal") && made.warnings[0].includes("gold"));
  assert.deepEqual((await weir.setClient(client, { tier: null })).changes, ["- tier: gold"]);
  assert.match(made.period, /-17\.\..*-16$/);
  for (const lines of [1, 0]) {
    assert.equal((await weir.grant(client, "plan/budget", 20, { id: "pay" })).changes.length, lines);
  }
  await weir.grant(client, "plan/budget", 3, { id: "gift", until: new Date(Date.now() + 3600000) });
  assert.equal((await weir.check({ client })).limit, 123);
  await assert.rejects(weir.grant(client, "plan/none", 1, { id: "typo" }), BadRequest);
});

test("batches", async () => {
  const [weir, subject] = [connect(node), newBudget()];
  await weir.batch([{ subject }, { subject: { path: "/closed/a" } }], { together: true });
  const verdicts = await weir.batch([...Array(500).fill({ subject }), { subject: { ...subject, tokens: "many" } }]);
  assert.deepEqual([99, 100, 500].map((i) => verdicts[i].reason), ["ok", "limited", "malformed"]);
});

test("concurrent checks share a batch that a bad check does not fail", async () => {
  await setFaults();
  const [weir, budget] = [connect(relay), newBudget()];
  const verdicts = await Promise.all(Array.from({ length: 50 }, () => weir.check(budget)));
  assert(verdicts.every((verdict, i) => verdict.remaining === 99 - i));
  assert.equal((await calls()).length, 1);
  const [good, bad] = await Promise.allSettled([weir.check(budget), weir.limit("a", "1/s", { algorithm: "none" })]);
  assert(good.value.remaining === 49 && bad.reason instanceof BadRequest);
});

for (const fault of ["breaks", "drips", "foreign", "overloaded", "cut off"]) {
  test(`checks leave a node: ${fault}`, async () => {
    await setFaults(fault);
    const weir = connect([dead, relay, node], { timeout: 2000, failOpen: false });
    for (let i = 0; i < 3; i++) assert((await weir.check(newBudget())).allowed);
    assert.equal((await calls()).length, 1);
  });
}

test("only safe calls are repeated", async () => {
  await setFaults("breaks", "breaks");
  const [weir, budget] = [connect(relay), newBudget()];
  await assert.rejects(connect([relay, node]).report(budget), UnknownOutcome);
  await assert.rejects(connect([relay, node], { failOpen: false }).reserve(budget, { hits: 2 }), Denied);
  await eventually(async () => (await connect(node).peek(budget)).remaining === 99); // the other node cancels it
  await setFaults("breaks", "", "", "breaks");
  await weir.report(budget, { hits: 4, idempotencyKey: "a" });
  await (await weir.reserve(budget, { hits: 50 })).settle(8);
  assert.deepEqual((await calls()).slice(-2).map((call) => call.hits), [8, 8]);
  assert.equal((await weir.peek(budget)).remaining, 100 - 1 - 4 - 8);
});

test("overload pauses, and the connection is kept", async () => {
  await setFaults("overloaded");
  const [weir, began] = [connect(relay), Date.now()];
  for (const reason of ["no_answer", ""]) assert.equal((await weir.check(newBudget())).degradedReason, reason);
  assert(Date.now() - began >= 45);
  assert.equal(new Set((await calls()).map((call) => call.port)).size, 1);
  await weir.close(); // its late report would take the fault of a later test
});

test("a silent node is skipped and found again", async () => {
  await setFaults(...Array(20).fill("drips"));
  const weir = connect(relay, { timeout: 100 });
  for (let i = 0; i < 20; i++) assert((await weir.check(newBudget())).allowed);
  assert((await calls()).length < 10);
  assert.match(weir.errors[0], /pass without a limit, because the client has no rules.*timed out/);
  await setFaults();
  await eventually(async () => (await weir.check(newBudget())).reason === "ok");
  await weir.close();
});

test("permits are released after an error or an abort", async () => {
  const [weir, slot] = [connect(relay), new Limit(randomUUID(), "1/h", { algorithm: "concurrency" })];
  await assert.rejects(weir.withPermit(slot, () => weir.withPermit(slot, assert.fail)), Denied);
  await setFaults("slow");
  const caller = new AbortController();
  const call = weir.withPermit(slot, assert.fail, { signal: caller.signal });
  caller.abort();
  await assert.rejects(call, { name: "AbortError" });
  await eventually(async () => (await calls()).some((sent) => sent.permits) && (await weir.peek(slot)).allowed);
});

test("a reservation that is not answered in time costs what is settled", async () => {
  const kinds = [Client, require("weir-client/web").Client];
  for (const [Kind, fault] of kinds.flatMap((Kind) => [[Kind, "late"], [Kind, "breaks"]])) {
    await setFaults(fault);
    const [weir, budget] = [new Kind({ nodes: relay, domain: "site", timeout: 100, onError() {} }), newBudget()];
    const reservation = await weir.reserve(budget, { hits: 60 });
    assert.equal(reservation.verdict.degradedReason, "no_answer");
    await reservation.settle(7);
    await eventually(async () => (await weir.peek(budget)).remaining === 93);
    await weir.close();
  }
});

test("a key is renewed", async () => {
  const [url, ca, key] = secure;
  const [tls, keyFile] = [{ ca: readFileSync(ca) }, `${ca}.key`];
  writeFileSync(keyFile, "expired");
  const clients = [{ key: async () => readFileSync(keyFile, "utf8") }, { keyFile }]
    .map((source) => connect(url, { tls, ...source }));
  await Promise.all(clients.map((weir) => assert.rejects(weir.check(newBudget()), Refused)));
  writeFileSync(keyFile, key);
  const accepts = (weir) => weir.check(newBudget()).then(({ reason }) => reason === "ok", () => false);
  await Promise.all(clients.map((weir) => eventually(() => accepts(weir))));
});

test("limiters without a route count by themselves, in all processes", async () => {
  const key = () => process.pid;
  for (const status of [200, 429]) {
    const weir = connect(node); // of one process
    const limits = [1, 2].map(() => middleware(weir, { rate: "1/h", key }));
    limits.push((...args) => middleware(weir, { rate: "1/h", key })(...args)); // each request makes another
    await listening((req, res) => limits[req.url[1]](req, res, () => res.end()), async (url) => {
      for (const i of limits.keys()) assert.equal((await fetch(`${url}/${i}`)).status, status);
    });
  }
  assert.equal(await withLimit(connect(node), { rate: "1/h", key }, () => {})(new Request("http://shop")), undefined);
});

test("TLS and keys", async () => {
  const [url, ca, key] = secure;
  const tls = { ca: readFileSync(ca) };
  assert.equal((await connect(url, { key, tls }).check(newBudget())).remaining, 99);
  await assert.rejects(connect(url, { key: "wrong", tls }).report(newBudget()), Refused);
  await assert.rejects(connect(url, { key }).report(newBudget()), /certificate/);
  assert.throws(() => connect("http://weir.invalid", { key }), /without TLS/);
  assert(!inspect(connect(url, { key }), { depth: 9 }).includes(key.trim()));
});

test("the store of express-rate-limit", async () => {
  const store = new RateLimitStore(connect(node), { prefix: randomUUID() });
  store.init({ windowMs: 3e10 });
  for (const hits of [1, 2, 3]) assert.equal((await store.increment("a")).totalHits, hits);
  await store.decrement("a");
  const { totalHits, resetTime } = await store.get("a");
  assert(totalHits === 2 && resetTime > new Date());
  await store.resetKey("a");
  assert.equal(await store.get("a"), undefined);
  assert.equal((await new RateLimitStore(connect(dead)).increment("a")).totalHits, 1);
  await assert.rejects(new RateLimitStore(connect(dead, { failOpen: false })).increment("a"));
});

test("a window may begin with the first hit", async () => {
  const weir = connect(relay, { noAnswer: "local" });
  const [key, algorithm, anchor] = [randomUUID(), "fixed_window", "first_hit"];
  await setFaults();
  assert((await weir.check(new Limit(key, "1/300d", { algorithm }))).reset < 300 * 86400);
  const verdict = await weir.check(new Limit(key, "1/300d", { algorithm, anchor }));
  assert.deepEqual([verdict.allowed, verdict.reset], [true, 300 * 86400]);
  assert.equal(verdict.limitName, "first_hit:1:25920000000ms");
  await assert.rejects(weir.check(new Limit(key, "1/h", { anchor })), /limit.anchor: sliding_window has no anchor/);

  const store = new RateLimitStore(weir, { prefix: key, anchor });
  store.init({ windowMs: 3e10 });
  const start = Date.now();
  assert((await store.increment("a")).resetTime >= start + 3e10);

  const short = new Limit(key, "1/200ms", { algorithm, anchor });
  await weir.check(short);
  await setFaults(...Array(100).fill("overloaded"));
  await sleep(300);
  const { local, reset } = await weir.check(short);
  assert(local && Math.abs(reset - 0.2) < 1e-6, `${reset}`);
  await setFaults();
  await weir.close();
});

test("what would leave requests unlimited is reported", async () => {
  const weir = connect(node);
  assert.throws(() => middleware(weir, { max: 5 }), /max is not an option/);
  const limit = middleware(weir, { skip: async (req) => assert.notEqual(req.url, "/fails") });
  await listening((req, res) => limit(req, res, () => res.end()), async (url) => {
    await fetch(`${url}/getReport`, { headers: { "X-Forwarded-For": "203.0.113.7" } });
    assert.equal((await fetch(`${url}/OWN/`)).status, 402);
    assert.equal((await fetch(`${url}/fails`)).status, 500);
  });
  const handler = withLimit(weir, { rate: "1/h", name: randomUUID() }, () => Response.redirect("http://shop.example"));
  for (const status of [302, 429]) assert.equal((await handler(new Request("http://shop.example"))).status, status);
  for (const text of ["policy capitals was not applied", "X-Forwarded-For is ignored", "address is not known"]) {
    await eventually(() => weir.errors.join().includes(text));
  }
  const typo = connect(node, { domain: "typo" });
  for (let i = 0; i < 30; i++) await typo.check(newBudget());
  assert(typo.errors.length === 1 && typo.errors[0].includes("domain typo"));
});

test("a client that leaves is not refunded, and a later cost is settled", async () => {
  const [weir, budget, caller] = [connect(node), newBudget(), new AbortController()];
  const limit = middleware(weir, { attributes: () => budget, hits: () => 30, counts: (status) => status === 401 });
  await listening((req, res) => limit(req, res, () => {
    res.on("close", () => setTimeout(req.weir.setCost, 20, 60));
    caller.abort();
  }), (url) => assert.rejects(fetch(url, { signal: caller.signal })));
  await eventually(async () => (await weir.peek(budget)).remaining === 40);
});

test("a visitor's spelling of a path does not change the policies of others", async () => {
  const weir = connect(node, { domain: "forms" });
  await listening(express().use(middleware(weir), (req, res) => res.end()), async (url) => {
    await fetch(`${url}/users/`);
    await eventually(() => weir.errors.join().includes("policy users was not applied"));
    assert.equal((await fetch(`${url}/users`, { method: "POST" })).status, 429);
  });
});

test("a missed policy is named after its form was shown", async () => {
  const weir = connect(node, { domain: "forms" });
  const app = express().use("/app", middleware(weir, { exactPaths: true }), (req, res) => res.end());
  await listening(app, async (url) => {
    for (let user = 0; user < 18; user++) await fetch(`${url}/app/users/${user}`);
    for (const [path, policy] of [["/users/", "signup"], ["/login/", "login"], ["/reset/", "reset"]]) {
      for (const method of ["GET", "POST"]) await fetch(`${url}/app${path}`, { method });
      await eventually(() => weir.errors.join().includes(`policy ${policy} matches`));
    }
  });
  assert.equal(weir.errors.filter((text) => text.includes("policy users matches")).length, 1);
});

test("a route that a request has left does not name a limiter", async () => {
  const [weir, key] = [connect(node), randomUUID()];
  const api = express.Router().all(/.*/, (req, res, next) => next());
  for (const path of ["/orders", "/invoices"]) api.use(path, middleware(weir, { rate: "1/h", key: () => key }));
  await listening(express().use("/api", api, (req, res) => res.end()), async (url) => {
    for (const [path, status] of [["orders", 200], ["invoices", 200], ["orders", 429]]) {
      assert.equal((await fetch(`${url}/api/${path}`)).status, status, path);
    }
  });
});

test("each call with the same Request has its own cost", async () => {
  const [weir, budget, request] = [connect(node), newBudget(), new Request("http://shop")];
  const handler = withLimit(weir, { attributes: () => budget, reserve: true }, (_, admission, cost) => {
    admission.setCost(cost);
    return new Response(null);
  });
  for (const cost of [30, 5]) await handler(request, cost);
  await weir.close();
  assert.equal((await weir.peek(budget)).remaining, 65);
});

test("the fixture says why a node does not start", async () => {
  await assert.rejects(serve("missing.yaml"), /missing.yaml/);
  await assert.rejects(serve({ binary: "./missing" }), /ENOENT/);
});

test("a rate function keeps its count, and can be reset", async () => {
  const [weir, key] = [connect(node), randomUUID()];
  const options = { rate: (request) => request.headers.get("rate"), key: () => key };
  const handler = withLimit(weir, options, async (request, own) => {
    if (request.headers.has("solved")) await own.reset();
    return new Response("");
  });
  const passed = async (n, headers) => {
    let sum = 0;
    for (let i = 0; i < n; i++) sum += (await handler(new Request("http://shop.example/", { headers }))).ok;
    return sum;
  };
  assert.equal(await passed(6, { rate: "3/h" }), 3);
  assert.equal(await passed(6, { rate: "5/h" }), 2);
  assert.equal(await passed(1, { rate: "6/h", solved: "yes" }), 1);
  assert.equal(await passed(6, { rate: "5/h" }), 5);
});

test("weir-client/web fails over for reservations and reports", async () => {
  const web = require("weir-client/web");
  const newClient = (...nodes) => new web.Client({ nodes, domain: "site", timeout: 3000, failOpen: false });
  const limit = new Limit(randomUUID(), "10/h");
  assert.equal((await newClient(dead, node).report(limit, { hits: 4 })).remaining, 6);
  assert.equal((await newClient(dead, node).reserve(limit)).verdict.remaining, 5);
  await listening(() => {}, async (silent) => assert.equal((await newClient(silent, node).report(limit)).remaining, 4));
  await assert.rejects(newClient(dead).report(limit),
    (error) => !(error instanceof UnknownOutcome) && error.message.includes("ECONNREFUSED"));
});
