// The adapter of the Node.js clients for the conformance suite. Its argument is weir-client or weir-client/web.
"use strict";

const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { Client, Denied, Limit, limitStep } = require(process.argv[2]);

const [clients, aborts, held, trusted] = [new Map(), new Map(), new Map(), new Map()];

if (process.env.HOSTS) {
  require("node:dns").lookup = (host, { all }, done) => {
    const found = readFileSync(process.env.HOSTS, "utf8").split("\n").map((line) => line.split(" "))
      .filter(([, name]) => name === host).map(([address]) => ({ address, family: 4 }));
    setImmediate(done, null, all ? found : found[0].address, 4);
  };
}

/** Each operation gets a client, a subject, the call and its signal. It returns the verdicts, if it has any. */
const operations = {
  open(_, __, { client, nodes, timeout, mode, ca }) {
    if (ca) trusted.set(client, { ca: readFileSync(ca) });
    clients.set(client, new Client({
      nodes: nodes.map((node) => `${ca ? "https" : "http"}://${node}`), ...(ca && { tls: trusted.get(client) }),
      domain: "outage", timeout: 1000 * timeout, noAnswer: mode === "local" ? undefined : mode,
      beforeFirstVerdict: mode === "local" ? "closed" : "open", onError() {}, rulesFile: "",
    }));
  },
  trust(_, __, { client, ca }) {
    trusted.get(client).ca = readFileSync(ca);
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
  async serve(weir, subject, { id, hits, cost }) {
    const admit = limitStep(weir, { attributes: () => subject, hits: () => hits, reserve: true });
    const step = await admit({}, { method: "GET", url: subject.path, headers: {}, address: "192.0.2.1" });
    step.setCost(cost);
    held.set(id, { release: () => step.end(200) });
    return step.verdict;
  },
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
