// Workers of outgoing.py, which call the provider until they are killed.
"use strict";

const { Client } = require("weir-client");

const job = JSON.parse(process.argv[2]);
const weir = new Client({ nodes: job.nodes, domain: "outgoing" });

async function work() {
  for (;;) {
    const tokens = job.sizes[Math.floor(Math.random() * job.sizes.length)];
    const body = JSON.stringify({ tokens, asked: Date.now() / 1000 });
    const call = () => fetch(job.api, { method: "POST", body });
    await (await weir.send({ api: job.key }, call, { policy: "provider", hits: tokens })).text();
  }
}

// The first fetch loads its module, which would delay the first turn.
fetch("data:,").then(() => Promise.all(Array.from({ length: job.workers }, work)));
