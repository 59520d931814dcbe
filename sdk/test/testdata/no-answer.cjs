// Decides the requests of test_no_answer.py: a line of JSON in, and a line with the outcome out.
"use strict";

const { createInterface } = require("node:readline");
const { Client, Denied, Limit } = require(process.argv[2]);

const timeout = 1000 * process.argv[4];
const weir = new Client({ nodes: process.argv[3], domain: "outage", timeout, noAnswer: "local", onError() {} });

async function decide({ client, path, tokens, cost, per_hour: perHour, wait }) {
  if (wait) return weir.wait({ client, path });
  if (perHour) return weir.check(new Limit(client, `${perHour}/h`, { name: "code" }));
  if (!cost) return weir.check({ client, path, tokens });
  try {
    const reservation = await weir.reserve({ client, path, tokens });
    await reservation.settle({ tokens: cost });
    return reservation.verdict;
  } catch (error) {
    if (error instanceof Denied) return error.verdict;
    throw error;
  }
}

(async () => {
  for await (const line of createInterface({ input: process.stdin })) {
    const { allowed, local = false } = await decide(JSON.parse(line));
    console.log(JSON.stringify([allowed, local]));
  }
})();
