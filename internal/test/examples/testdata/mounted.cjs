// Mounts the middleware under the first segment of the path, as Express does, and takes the attribute user from the
// query. The head of a request may be larger than a node's.
"use strict";

const http = require("node:http");
const { limit } = require("../../../../examples/node/weir-limit.cjs");

const limited = limit({
  domain: "site",
  nodes: [process.env.WEIR_NODES],
  timeout: 60000,
  attributes: async (req) => ({ user: decodeURIComponent(req.url.split("?")[1] || "") || null }),
});

const server = http.createServer({ maxHeaderSize: 1 << 20 }, (req, res) => {
  req.ip = req.headers["x-address"];
  req.originalUrl = req.url;
  req.url = req.url.replace(/^\/[^/]*/, "");
  limited(req, res, () => res.end("hello\n"));
});
server.listen(0, "127.0.0.1", () => console.log(`http://127.0.0.1:${server.address().port}`));
