// The Node.js service of BenchmarkDefaults. It asks the nodes in NODES, or else the Redis in REDIS.
"use strict";

const { createServer } = require("node:http");
const { Client, middleware } = require("weir-client");

function byWeir(nodes) {
  const weir = new Client({ nodes: nodes.split(",").map((node) => `http://${node}`), domain: "bench" });
  const limit = middleware(weir, {
    attributes: ({ headers }) => ({
      client_ip: headers["x-forwarded-for"], client: headers["x-client"], tier: headers["x-tier"],
    }),
  });
  return (req, res) => limit(req, res, () => res.end("ok"));
}

function byScript(address, script) {
  const store = require("redis").createClient({ url: `redis://${address}` });
  store.connect();
  return async (req, res) => {
    const keys = [req.headers["x-forwarded-for"]];
    const result = await store.evalSha(script, { keys, arguments: ["600000", "100"] });
    res.statusCode = result[0] === 1 ? 200 : 429;
    res.end("ok");
  };
}

const { NODES, REDIS, SCRIPT } = process.env;
const [host, port] = process.argv[2].split(":");
createServer({ keepAliveTimeout: 600000 }, NODES ? byWeir(NODES) : byScript(REDIS, SCRIPT)).listen(Number(port), host);
