// The Node.js client keeps parsed descriptions to save processor time.
"use strict";

const assert = require("node:assert/strict");
const { dirname, join } = require("node:path");
const { test } = require("node:test");

const { parseVerdicts } = require(join(dirname(require.resolve("weir-client")), "parse.js"));

const verdict = (name, limit = 1) => ({ allowed: true, description: { policies: [{ name, limits: [{ limit }] }] } });
const descriptionOf = (name) => parseVerdicts(JSON.stringify(verdict(name))).description;

test("verdicts are parsed as by JSON.parse, also after a description has changed", () => {
  const quoting = { allowed: false, response: { body: JSON.stringify(verdict("a")) } };
  const items = [verdict("a"), verdict("a", 10), verdict("b"), quoting, { error: { code: 3 } }, verdict("a")];
  const bodies = [...items, { responses: items }].map((data) => JSON.stringify(data));
  bodies.push(JSON.stringify(verdict("<")).replace("<", "\\u003c"), JSON.stringify({ responses: items }, null, 1));
  for (const body of [...bodies, ...bodies]) assert.deepEqual(parseVerdicts(body), JSON.parse(body));
  assert.throws(() => parseVerdicts(bodies[0].slice(0, -1)), SyntaxError);
});

test("a description is kept until 16 others have come", () => {
  const first = descriptionOf("first");
  for (let i = 0; i < 15; i++) descriptionOf(`other ${i}`);
  assert.equal(descriptionOf("first"), first);
  const { responses } = parseVerdicts(JSON.stringify({ responses: [verdict("last"), verdict("first")] }));
  assert.deepEqual(responses, [verdict("last"), verdict("first")]);
  assert.notEqual(descriptionOf("first"), first);
});

test("a long description is not kept", () => {
  const name = "n".repeat(16 << 10);
  assert.notEqual(descriptionOf(name), descriptionOf(name));
});

test("a description in another server's response is not kept", () => {
  const matching = { allowed: true, description: { policies: [{ name: "m", match: { description: "2" } }] } };
  for (const data of [{ description: 502 }, { description: "2" }, matching]) {
    assert.deepEqual(parseVerdicts(JSON.stringify(data)), data);
  }
});
