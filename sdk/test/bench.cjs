// The part of bench.py for Node.js: bench.cjs WEIR_URL REDIS_URL
"use strict";

const assert = require("node:assert");
const { performance } = require("node:perf_hooks");
const { Client } = require("weir-client");

async function main() {
  const weir = new Client({ nodes: process.argv[2], domain: "bench", failOpen: false, onError: assert.fail });
  const redis = require("redis").createClient({ url: process.argv[3] });
  await redis.connect();
  const calls = [() => weir.limit("ann", "1000000/s"), () => redis.incr("ann")];
  for (const length of [1, 32]) {
    const times = [[], []];
    for (let i = 0; i < (length === 1 ? 40000 : 4000); i++) {
      const turn = Math.floor(i / 100) % 2;
      const began = performance.now();
      await Promise.all(Array.from({ length }, calls[turn]));
      times[turn].push(performance.now() - began);
    }
    const [check, incr] = times.map((own) => Math.round(own.sort((a, b) => a - b)[own.length / 2] * 1000));
    console.log(`Node.js, ${length} at once: check ${check} µs, INCR ${incr} µs, ratio ${(check / incr).toFixed(2)}`);
  }
  await redis.quit();
}

main();
