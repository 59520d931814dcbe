// A service behind the limits of policies.yaml. Run `weir serve --data-dir= --policies policies.yaml` first.
"use strict";

const fs = require("node:fs");
const http = require("node:http");
const { limit } = require("./weir-limit.cjs");

const env = process.env;
const limited = limit({
  domain: env.WEIR_DOMAIN || "site",
  nodes: (env.WEIR_NODES || "http://127.0.0.1:7072").split(","),
  attributes: (req) => ({ api_key: req.headers["x-api-key"] }),
  timeout: Number(env.WEIR_TIMEOUT_MS || 1000),
  failOpen: env.WEIR_NO_ANSWER !== "closed",
  key: env.WEIR_KEY,
  tls: env.WEIR_TLS_CA ? { ca: fs.readFileSync(env.WEIR_TLS_CA) } : undefined,
});

const server = http.createServer((req, res) => limited(req, res, () => res.end("hello\n")));
server.listen(Number(env.PORT || 8080), "127.0.0.1", () => {
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  console.log(`http://127.0.0.1:${port}`);
});
