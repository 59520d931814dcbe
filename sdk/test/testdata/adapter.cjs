// The adapter of the Node.js clients for the conformance suite. Its argument is weir-client or weir-client/web.
"use strict";

const { once } = require("node:events");
const { createInterface } = require("node:readline");
const { Client, Denied, Limit } = require(process.argv[2]);

const [clients, aborts, held] = [new Map(), new Map(), new Map()];

/** Each operation gets a client, a subject, the call and its signal. It returns the verdicts, if it has any. */
const operations = {
  open(_, __, { client, nodes, timeout, mode }) {
    clients.set(client, new Client({
      nodes: nodes.map((node) => `http://${node}`), domain: "outage", timeout: 1000 * timeout, noAnswer: mode,
      beforeFirstVerdict: mode === "local" ? "closed" : "open", onError() {},
    }));
  },
  async check(weir, subject) {
    const verdict = await weir.check(subject);
    await weir.release(verdict);
    return verdict;
  },
  batch: (weir, subject, { size, together }) => weir.batch(Array(size).fill({ subject }), { together }),
  wait: (weir, subject, _, signal) => weir.wait(subject, { signal }),
  async reserve(weir, subject, { wait = 0, cost }, signal) {
    const reservation = await weir.reserve(subject, { wait: 1000 * wait, signal });
    if (cost) await reservation.settle({ tokens: cost });
    return reservation.verdict;
  },
  hold: (weir, subject, { id, wait = 0 }) => new Promise((resolve, reject) => {
    const done = weir.withPermit(subject, (verdict) => new Promise((end) => {
      held.set(id, { verdict, release: () => Promise.all([end(), done]) });
      resolve(verdict);
    }), { wait: 1000 * wait }).catch(reject);
  }),
  async release(_, __, { of }) {
    await held.get(of).release();
  },
  async lost(_, __, { of }) {
    const { lost } = held.get(of).verdict;
    if (!lost.aborted) await once(lost, "abort");
  },
  cancel: (_, __, { of }) => aborts.get(of).abort(),
  close: (weir) => weir.close(),
};

async function answer(call) {
  const { id, op, client, attributes, per_hour: perHour } = call;
  const subject = perHour ? new Limit(attributes.client, `${perHour}/h`, { name: "code" }) : attributes;
  let [verdicts, failure] = [[], ""];
  aborts.set(id, new AbortController());
  try {
    verdicts = [await operations[op](clients.get(client), subject, call, aborts.get(id).signal) ?? []].flat();
  } catch (error) {
    if (error instanceof Denied) verdicts = [error.verdict];
    else failure = String(error);
  }
  const passed = verdicts.filter((verdict) => verdict.allowed).length;
  console.log(JSON.stringify({ id, passed, local: verdicts.some((verdict) => verdict.local), error: failure }));
}

createInterface({ input: process.stdin }).on("line", (line) => JSON.parse(line).forEach(answer));
