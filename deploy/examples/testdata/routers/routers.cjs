// The application that routers_test.go describes, in the framework that the first argument names.
"use strict";

const http = require("node:http");
const querystring = require("node:querystring");
const sdk = require("weir-client");
const copied = require("../../../../examples/node/weir-limit.cjs");

const { PORT, NODE_URL, LIMITER } = process.env;
const ROUTES = [
  ["get", "/", "home"], ["get", "/v1/orders", "orders"], ["get", "/v1/orders/*", "orders"], ["post", "/login", "login"],
  ["get", "/projects/:project/export", "export"],
];
const address = { host: "127.0.0.1", port: Number(PORT) };
const cluster = { nodes: [NODE_URL], domain: "site", timeout: 60000 };
const weir = new sdk.Client(cluster);

/** @param {http.IncomingMessage} req */
const attributes = (req) => ({ api_key: req.headers["x-api-key"] });

/** @param {string} text */
const hex = (text) => Buffer.from(text).toString("hex");

/** @param {string} handler @param {string} [key] @param {string} [project] */
const served = (handler, key = "", project = "") =>
  ({ "X-Served": `${handler}=${hex(key)}`, "X-Project": hex(project) });

/** @returns {(req: http.IncomingMessage, res: http.ServerResponse, next: () => void) => unknown} */
function middleware() {
  if (LIMITER === "sdk") return sdk.middleware(weir, { attributes });
  if (LIMITER === "copied") return copied.limit({ ...cluster, attributes });
  return (req, res, next) => next();
}

const frameworks = {
  express() {
    const app = require("express")().use(middleware());
    for (const [method, path, name] of ROUTES) {
      app[method](path.replace("*", "*rest"), (req, res) =>
        res.set(served(name, req.get("X-Api-Key"), req.params.project)).end());
    }
    app.listen(address);
  },

  fastify() {
    const app = require("fastify")();
    if (LIMITER) app.addHook("onRequest", sdk.fastifyLimit(weir, { attributes }));
    for (const [method, path, name] of ROUTES) {
      app[method](path, (req, reply) =>
        reply.headers(served(name, req.headers["x-api-key"], req.params.project)).send());
    }
    app.listen(address);
  },

  hono() {
    const app = new (require("hono").Hono)();
    if (LIMITER) app.use(sdk.honoLimit(weir, { attributes: (c) => ({ api_key: c.req.header("X-Api-Key") }) }));
    for (const [method, path, name] of ROUTES) {
      app[method](path, (c) =>
        c.body(null, 200, served(name, c.req.header("X-Api-Key"), c.req.param("project"))));
    }
    require("@hono/node-server").createAdaptorServer(app).listen(address);
  },

  url() {
    const limit = middleware();
    http.createServer((req, res) => limit(req, res, () => {
      const url = URL.parse(req.url, `http://${req.headers.host}`); // new URL, without its exception
      const wanted = url?.pathname.replace(/^\/projects\/[^/]+\//, "/projects/:project/");
      const route = ROUTES.find(([method, path]) => method.toUpperCase() === req.method && path === wanted);
      const project = route?.[2] === "export" ? querystring.unescape(url.pathname.split("/")[2]) : "";
      res.writeHead(route ? 200 : 404, route && served(route[2], req.headers["x-api-key"], project)).end();
    })).listen(address);
  },
};

frameworks[process.argv[2]]();
