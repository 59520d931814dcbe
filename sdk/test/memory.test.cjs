// The tables in which the Node.js client remembers counts.
"use strict";

const assert = require("node:assert/strict");
const { dirname, join } = require("node:path");
const { test } = require("node:test");
const { Limit } = require("weir-client");

const { Memory } = require(join(dirname(require.resolve("weir-client")), "memory.js"));

test("a full table evicts expired keys before a new caller", () => {
  const memory = new Memory();
  const admits = (key, hits, now) => {
    const ask = { domain: "site", attributes: new Map(), limit: new Limit(key, "100/m"), hits };
    const [charge] = memory.charges(memory.choose(ask), ask, now);
    if (charge.count.retryAfter(hits, now) > 0) return false;
    memory.take(charge, hits, now);
    return true;
  };
  for (let i = 0; i < 57130; i++) admits(`old ${i}`, i % 8 ? 10 : 1, 1);
  let admitted = 0;
  for (let i = 0; i < 300; i++) {
    if (admits("busy", 1, 1000)) admitted++;
    for (let j = 0; j < 30; j++) admits(`new ${i} ${j}`, 1, 1000);
  }
  assert.equal(admitted, 100);
});
