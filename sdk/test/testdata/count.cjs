// Replays the steps of test_count.py from standard input, and prints what the count says after each.
"use strict";

const { readFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { Count } = require(join(dirname(require.resolve("weir-client")), "count.js"));

let count;
console.log(JSON.stringify(JSON.parse(readFileSync(0, "utf8")).map(({ op, at, cost, asked, given }) => {
  if (op === "new") count = new Count();
  if (op === "learn") count.learn({ ...given, retryAfter: given.retry_after }, cost, asked, at);
  else if (op === "take") count.take(cost, at);
  else count.renumber(given);
  const { remaining, reset } = count.describe(at);
  return [remaining, reset, count.retryAfter(1, at), count.retryAfter(3, at)];
})));
