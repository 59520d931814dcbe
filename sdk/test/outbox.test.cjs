// The settlements that the Node.js client keeps in an outage. test_outbox.py starts the node, and names it in STAGE.
"use strict";

const assert = require("node:assert/strict");
const { execFile } = require("node:child_process");
const { randomUUID } = require("node:crypto");
const { once } = require("node:events");
const http = require("node:http");
const net = require("node:net");
const { text } = require("node:stream/consumers");
const { describe, test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { promisify } = require("node:util");
const v8 = require("node:v8");
const vm = require("node:vm");
const { Client, Limit, withLimit } = require("weir-client");
const web = require("weir-client/web");

const { node, freePorts } = JSON.parse(process.env.STAGE);
const COUNT = 1000000;
const admin = new Client({ nodes: node, domain: "site", timeout: 10000 });
const newLimit = () => new Limit(randomUUID(), `${COUNT}/d`, { algorithm: "fixed_window", anchor: "first_hit" });
const used = async (limit) => COUNT - (await admin.peek(limit)).remaining;

/** Returns a URL that refuses connections, and leads to the node after a call of end. */
function outage(t) {
  const port = freePorts.pop();
  const server = net.createServer((near) => {
    const far = net.connect(new URL(node).port, "127.0.0.1").on("error", () => near.destroy());
    near.on("error", () => {}).on("close", () => far.destroy()).pipe(far).pipe(near);
  }).unref();
  t.after(() => server.close());
  return { url: `http://127.0.0.1:${port}`, end: () => once(server.listen(port, "127.0.0.1"), "listening") };
}

/** Returns a client with a list of the errors that tell of lost settlements. */
function connect(nodes, Kind = Client, noAnswer = "open") {
  const lost = [];
  const onError = ({ message }) => /^requests (pass|are limited)/.test(message) || lost.push(message);
  return Object.assign(new Kind({ nodes, domain: "site", timeout: 10000, noAnswer, onError }), { lost });
}

async function settle(weir, subjects, cost) {
  for (const subject of subjects) await (await weir.reserve(subject)).settle(cost);
}

test("more than 10,000 kept settlements are billed once", async (t) => {
  const [{ url, end }, limit] = [outage(t), newLimit()];
  const weir = connect(url);
  await settle(weir, Array(10500).fill(limit), 3);
  await sleep(16000); // all retries have ended
  await end();
  await weir.close();
  assert.deepEqual([weir.lost.length, await used(limit)], [0, 31500]);
});

test("settlements beyond 64 MiB are reported", async (t) => {
  const padding = Object.fromEntries(Array.from({ length: 28 }, (_, i) => [`a${i}`, "x".repeat(2000)]));
  const budgets = Array.from({ length: 20 }, () => ({ user: randomUUID(), path: "/budget", ...padding }));
  const { url, end } = outage(t);
  const weir = connect(url);
  await settle(weir, Array(65).fill(budgets).flat(), { tokens: 1 });
  await end();
  await weir.close();
  let billed = 0;
  for (const budget of budgets) billed += 100 - (await admin.peek(budget)).remaining;
  assert(billed > 1100 && billed < 1220, `${billed} were billed`); // 64 MiB hold the attributes of 1,198
  assert.equal(billed + weir.lost.length, 1300);
  assert.match(weir.lost[0], /^a cost was not settled: no node answered/);
});

test("a kept settlement does not hold its request", async (t) => {
  v8.setFlagsFromString("--expose-gc");
  const heap = () => vm.runInNewContext("gc")() ?? process.memoryUsage().heapUsed;
  const [{ url, end }, user] = [outage(t), randomUUID()];
  const weir = connect(url);
  const attributes = () => ({ user, path: "/budget", long: Buffer.alloc(20000, "x").toString() });
  const handler = withLimit(weir, { attributes, reserve: true }, (_, admission) => {
    admission.setCost({ tokens: 1 });
    return new Response(null);
  });
  const serve = async (n) => {
    for (let i = 0; i < n; i++) await handler(new Request("http://shop.example/"));
    await sleep(100);
    return heap();
  };
  const before = await serve(100);
  const each = (await serve(500) - before) / 500;
  await end();
  await weir.close();
  assert(each < 6000, `${each} bytes for each settlement`);
});

describe("the end of a client", { concurrency: true }, () => {
  for (const [name, Kind, mode] of [
    ["close", Client], ["close of weir-client/web", web.Client], ["close in the mode local", Client, "local"],
  ]) {
    test(`${name} waits for a node that returns within 15 s`, async (t) => {
      const [{ url, end }, limit] = [outage(t), newLimit()];
      const weir = connect(url, Kind, mode);
      await settle(weir, Array(50).fill(limit), 3);
      await Promise.all([weir.close(), sleep(2000).then(end)]);
      assert.deepEqual([weir.lost, await used(limit)], [[], 150]);
    });
  }

  test("close reports what no node takes", async (t) => {
    const weir = connect(outage(t).url);
    await settle(weir, Array(50).fill(newLimit()), 3);
    await weir.close();
    assert.deepEqual(weir.lost, ["closed before 50 settlements were sent, so their estimates stay counted"]);
  });

  test("settlements that keep failing do not block others", async (t) => {
    let refuses = () => true;
    const gateway = http.createServer(async (request, response) => {
      const body = await text(request);
      if (refuses(body)) return response.writeHead(503).end();
      const init = { method: request.method, body: body || undefined, headers: { "Content-Type": "application/json" } };
      response.end(await (await fetch(node + request.url, init)).text());
    }).unref();
    t.after(() => gateway.close());
    await once(gateway.listen(0, "127.0.0.1"), "listening");
    const [weir, limit] = [connect(`http://127.0.0.1:${gateway.address().port}`), newLimit()];
    await settle(weir, [...Array(60).fill(new Limit("failing", limit.rate)), ...Array(20).fill(limit)], 3);
    await sleep(100); // the last first attempt has failed
    refuses = (body) => body.includes("failing");
    await weir.close();
    assert.equal(await used(limit), 60);
    // Each failing request has a settlement, and a cancel of its unanswered reservation.
    assert.deepEqual(weir.lost, ["closed before 120 settlements were sent, so their estimates stay counted"]);
  });

  /** Starts a process that settles 50 costs and runs out of work. */
  const exiting = (url, limit) => promisify(execFile)(process.execPath, ["-e", `
    const { Client, Limit } = require("weir-client");
    const weir = new Client({ nodes: "${url}", domain: "site", timeout: 10000, noAnswer: "open" });
    const limit = new Limit(...${JSON.stringify([limit.key, limit.rate, limit.options])});
    (async () => {
      for (let i = 0; i < 50; i++) await (await weir.reserve(limit)).settle(3);
      console.log("settled");
    })();`]);

  test("an exit sends what is kept", async (t) => {
    const [{ url, end }, limit] = [outage(t), newLimit()];
    const exited = exiting(url, limit);
    await once(exited.child.stdout, "data");
    await end();
    assert.doesNotMatch((await exited).stderr, /exited before/);
    assert.equal(await used(limit), 150);
  });

  test("an exit reports what no node takes", async (t) => {
    assert.match((await exiting(outage(t).url, newLimit())).stderr, /exited before 50 settlements were sent/);
  });
});
