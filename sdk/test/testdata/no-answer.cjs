// Decides the requests of test_no_answer.py: a line of JSON in, and a line with the outcome out.
"use strict";

const { createInterface } = require("node:readline");
const { Client, Denied, Limit } = require(process.argv[2]);

const weir = new Client({
  nodes: process.argv[3], domain: "outage", timeout: 1000 * process.argv[4], noAnswer: "local",
  beforeFirstVerdict: "closed", onError() {},
});
const held = [];

async function decideBatch(subject, size, together) {
  const verdicts = await weir.batch(Array(size).fill({ subject }), { together });
  const passed = verdicts.filter((verdict) => verdict.allowed).length;
  return { allowed: together && passed < size ? 0 : passed, local: verdicts[0].local };
}

/** Resolves when the work has begun, and adds a function that ends it to held. */
function startWork(subject) {
  return new Promise((resolve, reject) => {
    const done = weir.withPermit(subject, (verdict) => new Promise((end) => {
      held.push(() => Promise.all([end(), done]));
      resolve(verdict);
    })).catch(reject);
  });
}

async function decide({ client, path, ip, tokens, cost, per_hour: perHour, wait, hold, release, batch, together }) {
  const subject = { client, path, client_ip: ip, tokens };
  if (release) await held.pop()();
  if (batch) return decideBatch(subject, batch, together);
  if (wait) return weir.wait(subject);
  if (!cost && !hold) {
    const verdict = await weir.check(perHour ? new Limit(client, `${perHour}/h`, { name: "code" }) : subject);
    await weir.release(verdict);
    return verdict;
  }
  try {
    if (hold) return await startWork(subject);
    const reservation = await weir.reserve(subject);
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
