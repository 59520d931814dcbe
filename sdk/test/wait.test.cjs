// Turns, pauses and permits in Node.js. test_wait.py starts the node and the relay, and names them in STAGE.
"use strict";

const assert = require("node:assert/strict");
const { randomUUID } = require("node:crypto");
const { once } = require("node:events");
const { test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { BadRequest, Client, Denied, PermitLost, Unavailable, withLimit } = require("weir-client");

const { node, relay, dead } = JSON.parse(process.env.STAGE);

function connect(nodes = node) {
  const errors = [];
  const onError = (error) => errors.push(error);
  return Object.assign(new Client({ nodes, domain: "out", timeout: 10000, onError }), { errors });
}

async function budgetBecomes(weir, payer, want) {
  const deadline = Date.now() + 20000;
  for (; (await weir.peek({ payer })).remaining !== want; await sleep(20)) assert(Date.now() < deadline, `${want}`);
}

test("a pause reaches a sleeper", async () => {
  const [weir, key] = [connect(), randomUUID()];
  await weir.report({ second: key }, { hits: 3 });
  const sleeper = weir.reserve({ second: key, payer: key }, { wait: Infinity });
  await budgetBecomes(weir, key, 99);
  const began = performance.now();
  for (let i = 0; i < 20; i++) assert(await weir.pause({ second: key }, "second", 4) <= 4.001);
  await sleeper;
  assert(performance.now() - began >= 4000);
  await budgetBecomes(weir, key, 99);
});

test("wait fails instead of passing", async () => {
  const subject = { slow: randomUUID() };
  await assert.rejects(connect(dead).wait(subject), Unavailable);
  await assert.rejects(connect().wait(subject, { hits: 11 }), Denied);
  await assert.rejects(connect().wait(subject, { timeout: -1 }), BadRequest);
  await assert.rejects(connect().pause(subject, "none", 1), BadRequest);
});

test("a wait repeats failed calls, and books a missed turn again", async () => {
  const [weir, key] = [connect(), randomUUID()];
  await weir.report({ second: key }, { hits: 2 });
  // The question for a pause fails four times, and the next booking once.
  const faults = ["", ...Array(4).fill("overloaded"), "", "", "overloaded"];
  await (await fetch(relay, { method: "PUT", body: JSON.stringify(faults) })).text();
  assert((await connect(relay).wait({ second: key, payer: key })).allowed);
  assert.equal((await (await fetch(relay)).json()).filter((call) => "max_wait" in call).length, 3);
  await budgetBecomes(weir, key, 99);
});

test("send reads responses", async () => {
  const [weir, date] = [connect(), new Date(Date.now() + 600000).toUTCString()];
  for (const [status, field, least, most] of [
    [200, "60", 0, 0], [503, "", 0, 0], [429, "-5", 0, 1], [429, "60", 30, 60], [503, "99999", 3500, 3600],
    [429, date, 500, 600], [403, "60", 30, 60], [529, "60", 30, 60], [403, "", 0, 0],
  ]) {
    const subject = { slow: randomUUID() };
    const response = new Response("", { status, headers: { "Retry-After": field } });
    assert.equal(await weir.send(subject, async () => response, { policy: "slow" }), response);
    const paused = await weir.pause(subject, "", 0);
    assert(least <= paused && paused <= most + 0.001, `${status} ${field}: ${paused}`);
  }
  const [subject, response] = [{ slow: randomUUID() }, { status: 429, headers: { "Retry-After": "60" } }];
  const fails = () => Promise.reject(Object.assign(new Error(), { response }));
  await assert.rejects(weir.send(subject, fails, { policy: "slow" }));
  assert(await weir.pause(subject, "", 0) > 30);
});

test("send holds its permit until the function returns", async () => {
  const [weir, subject] = [connect(), { job: randomUUID() }];
  assert(!(await weir.send(subject, () => weir.peek(subject), { policy: "jobs" })).allowed);
  assert((await weir.peek(subject)).allowed);
});

test("send settles the cost of its result", async () => {
  const [weir, payer] = [connect(), randomUUID()];
  for (const [cost, left] of [[(text) => text.length, 94], [() => undefined, 64], [JSON.parse, 34]]) {
    assert.equal(await weir.send({ payer }, async () => "served", { policy: "budget", hits: 30, cost }), "served");
    assert.equal((await weir.peek({ payer })).remaining, left);
  }
  assert.deepEqual(weir.errors.map(({ message }) => message.slice(0, 15)), ["cost has failed"]);
});

test("send follows the mode in an outage", async () => {
  const [weir, key] = [connect(relay), randomUUID()];
  const send = (client, policy, name, more) => client.send({ [name]: key }, async () => "served", { policy, ...more });
  const fail = async (faults) => (await fetch(relay, { method: "PUT", body: JSON.stringify(faults) })).text();
  for (const policy of ["open", "closed", "second"]) await send(weir, policy, policy);
  await send(weir, "budget", "payer");
  await fail(["", ...Array(1000).fill("foreign")]); // the outage begins once the next call has its turn
  assert.equal(await send(weir, "second", "second"), "served");
  assert.equal(await send(weir, "open", "open", { timeout: 5000 }), "served");
  await assert.rejects(send(weir, "closed", "closed"), Unavailable);
  await assert.rejects(send(weir, "budget", "payer", { hits: 100, timeout: 5000 }), Denied);
  assert.equal(await send(weir, "budget", "payer", { hits: 50, cost: (text) => text.length }), "served");
  await fail([]);
  await budgetBecomes(connect(), key, 93);
  await weir.close();
  const without = (noAnswer) => new Client({ nodes: dead, domain: "out", noAnswer, onError() {} });
  assert.equal(await send(without("open"), "closed", "closed"), "served");
  await assert.rejects(send(without("closed"), "open", "open"), Unavailable);
});

test("calls that no policy matches are reported", async () => {
  const weir = connect();
  for (let i = 0; i < 20; i++) await weir.wait({ typo: "a" });
  await weir.send({ typo: "a" }, async () => {}, { policy: "slow" });
  assert.match(weir.errors.join(), /no policy applied to the first 20.*policy slow does not apply/);
});

test("a permit lasts as long as the work", async () => {
  const [weir, subject] = [connect(), { job: randomUUID() }];
  let next;
  await weir.withPermit(subject, async (verdict) => {
    await assert.rejects(weir.withPermit(subject, () => {}, { wait: 4000 }), Denied);
    assert(!verdict.lost.aborted);
    next = weir.withPermit(subject, () => "got it", { wait: 30000 });
    await connect().release(verdict);
    const keepsAlive = setTimeout(() => {}, 30000);
    if (!verdict.lost.aborted) await once(verdict.lost, "abort");
    clearTimeout(keepsAlive);
  });
  assert.equal(await next, "got it");
  assert.deepEqual(weir.errors.map((error) => error.constructor), [PermitLost]);
});

test("middleware tells when a block ends", async () => {
  const [weir, client] = [connect(), randomUUID()];
  await weir.setClient(client, { access: "block", access_until: new Date(Date.now() + 600000) });
  const options = { attributes: () => ({ client }), clientIp: () => "192.0.2.1" };
  const handler = withLimit(weir, options, () => new Response());
  const response = await handler(new Request("http://shop.example/"));
  assert(Number(response.headers.get("Retry-After")) > 500);
  assert.match(await response.text(), /not admitted at present: try again in/);
});
