// Middleware for node:http, Express and Connect that asks weir about each request. Copy this file; it needs only
// Node.js 26 or later. Options lists its settings. The package in sdk/node of weir does more.
// Add the service's address to the nodes' --trusted-proxies, or they do not accept its client_ip.
//
//   app.use(limit({ domain: "site", nodes: ["http://127.0.0.1:7072"] }));
"use strict";

const http = require("node:http");
const https = require("node:https");
const { performance } = require("node:perf_hooks");

const MAX_QUESTION = 32 << 10; // bytes of all attributes; a node reads 64 KiB of fields
const MAX_ANSWER = 64 << 10; // bytes of a denial's body
const MAX_SILENCES = 3; // timeouts in a row, after which a node is asked only once in REST
const REST = 1000; // milliseconds
const PAUSE = 100; // mean milliseconds for which a node is not asked after it has said that it is overloaded
const FIRST_REQUESTS = 20; // if no limit applies to any of them, that is reported

const CONTROL = /[^\t\x20-\x7e\x80-\xff]/;
// Routers and `new URL` disagree on paths with a dot segment, a backslash, a "#", or not one slash in front.
const AMBIGUOUS_PATH = /(\/|%2f)(\.|%2e){1,2}([/;]|%2f|%3b|$)|[\\#]|^\/\/|^(?!\/|\*$)/i;
const ORIGIN = /^https?:\/\/([\w.-]+|\[[\da-f:.]+\])(:\d+)?(?=\/|$)/i; // of a target that is a whole URL
const PRIVATE = /^(::ffff:)?(127|10|192\.168|172\.(1[6-9]|2\d|3[01]))\.|^(::1$|f[cd])/; // where proxies usually are
const QUOTA_FIELDS = ["ratelimit", "ratelimit-policy"];
const CONNECTION_FIELDS = ["connection", "content-length", "date", "keep-alive", "transfer-encoding"];
const TIMED_OUT = new Error("timed out");

/** @typedef {http.IncomingMessage & {originalUrl?: string, ip?: string}} Request */
/** @typedef {Record<string, string | string[] | number | null | undefined>} Attributes */
/** @typedef {{status: number, fields: http.IncomingHttpHeaders, body: Buffer}} Answer */

/**
 * @template {Request} R
 * @typedef {object} Options
 * @property {string} domain of the policies
 * @property {string[]} nodes URLs of the nodes' HTTP ports
 * @property {(req: R) => Attributes | Promise<Attributes>} [attributes] returns more
 *   attributes of a request, or replaces client_ip, method, path or host; null and undefined set nothing
 * @property {number} [timeout] milliseconds for a verdict, over all nodes; default 1000
 * @property {boolean} [failOpen] whether a request without a verdict is served (the default), or answered 503
 * @property {boolean} [exactPaths] keep a path's capitals and final slash, which Express ignores; default false
 * @property {string} [key] an API key with the role limiter
 * @property {https.AgentOptions} [tls] as `{ca}`, the authorities of nodes; by default those of Node.js
 * @property {(message: string) => void} [onError] is told each failure; by default they go to console.warn
 */

/** @type {(status: number, detail: string, fields: http.IncomingHttpHeaders) => Answer} */
const problem = (status, detail, fields) => ({
  status,
  fields: { "content-type": "application/problem+json", ...fields },
  body: Buffer.from(JSON.stringify({ type: "about:blank", title: http.STATUS_CODES[status], status, detail })),
});
const MALFORMED = problem(400, "the request is ambiguous, malformed or too large", {});
const UNAVAILABLE = problem(503, "the request cannot be counted at the moment", { "retry-after": "1" });

/**
 * The status does not tell, since a policy may deny with 401, 403 or 503.
 * @param {Answer} answer
 */
const isVerdict = ({ fields }) => "ratelimit" in fields || fields["cache-control"] === "no-store";

/** One node and its connections. An agent of its own follows no redirect and uses no proxy of the environment. */
class Node {
  /** @param {string} url @param {https.AgentOptions | undefined} tls @param {boolean} hasKey */
  constructor(url, tls, hasKey) {
    if (!/^https?:\/\/[^/@?#]+\/?$/.test(url)) {
      throw new Error(`weir: "${url}" is not the URL of a node: write one as http://127.0.0.1:7072`);
    }
    this.url = new URL(url);
    const secure = this.url.protocol === "https:";
    if (hasKey && !secure && !/^(localhost|\[::1\]|127(\.\d+){3})$/.test(this.url.hostname)) {
      throw new Error(`weir: a key is not sent to ${url} without TLS: use https://`);
    }
    this.agent = secure ? new https.Agent({ keepAlive: true, ...tls }) : new http.Agent({ keepAlive: true });
    this.get = secure ? https.get : http.get;
    this.failedAt = 0; // by performance.now
    this.pausedUntil = 0;
    this.silences = 0;
  }

  mayAsk() {
    if (this.silences >= MAX_SILENCES) {
      if (performance.now() < this.failedAt + REST) return false;
      this.failedAt = performance.now(); // other requests do not wait with this one
    }
    return true;
  }

  /**
   * @param {string} path @param {Record<string, string>} headers @param {number} deadline by performance.now
   * @returns {Promise<Answer>}
   */
  async ask(path, headers, deadline) {
    const question = this.get(this.url, { path, headers, agent: this.agent });
    let timer;
    try {
      return await new Promise((resolve, reject) => {
        // setImmediate lets an answer be read that came while the event loop was busy.
        timer = setTimeout(() => setImmediate(reject, TIMED_OUT), deadline - performance.now());
        question.on("error", reject).on("response", (got) => {
          let body = Buffer.alloc(0);
          got.on("error", reject).on("data", (part) => {
            body = Buffer.concat([body, part]);
            if (body.length > MAX_ANSWER) reject(new Error("the answer is too long"));
          });
          got.on("end", () => resolve({ status: got.statusCode || 0, fields: got.headers, body }));
        });
      });
    } catch (error) {
      question.destroy();
      // The node may have closed an idle connection, which is no failure.
      if (question.reusedSocket && error instanceof Error && "code" in error) return this.ask(path, headers, deadline);
      throw error;
    } finally {
      clearTimeout(timer);
    }
  }
}

/** Returns a function that logs each message once a minute, and at most 16 different ones. */
function errorLog() {
  const seen = new Set();
  let until = 0;
  return (/** @type {string} */ message) => {
    if (performance.now() >= until) {
      seen.clear();
      until = performance.now() + 60000;
    }
    if (!seen.has(message) && seen.size < 16) {
      seen.add(message);
      console.warn(`weir: ${message}`);
    }
  };
}

/**
 * Returns a path in lower case, escaped letters too, and without a final slash.
 * @param {string} path
 */
function folded(path) {
  let end = path.length;
  while (end > 1 && path[end - 1] === "/") end--;
  return path.slice(0, end).replace(/[A-Z]/g, (letter) => letter.toLowerCase())
    .replace(/%(4[1-9a-f]|5[0-9a])/g, (_, hex) => `%${(parseInt(hex, 16) + 0x20).toString(16)}`);
}

/**
 * Returns the attributes of a request with one character for each byte, as fields are written; null if the request
 * could get around a limit or fail the question.
 * @template {Request} R
 * @param {R} req @param {Options<R>} options @param {Cluster} cluster
 */
async function describe(req, { attributes, exactPaths }, cluster) {
  const target = req.originalUrl || req.url || ""; // a mounted router has cut its prefix off req.url
  const path = target.split("?")[0].replace(ORIGIN, "") || "/";
  if (AMBIGUOUS_PATH.test(path)) return null;
  if (!exactPaths && !cluster.toldOfCapitals && /[A-Z]/.test(path.replace(/%../g, ""))) {
    cluster.toldOfCapitals = true;
    cluster.report("paths are checked in lower case: write policies that way, or set exactPaths");
  }
  const address = (req.ip === undefined ? req.socket.remoteAddress : req.ip) || ""; // req.ip honours "trust proxy"
  /** @type {Record<string, string>} */
  const values = {
    client_ip: address,
    method: req.method || "",
    path: exactPaths ? path : folded(path),
    host: String(req.headers[":authority"] || req.headers.host || ""),
  };
  for (const [name, value] of Object.entries(attributes ? await attributes(req) : {})) {
    if (value !== undefined && value !== null) values[name] = Buffer.from(String(value)).toString("latin1");
  }
  const forwarded = String(req.headers["x-forwarded-for"] || address);
  if (!values.client_ip) {
    cluster.report("the client's address is not known, so all clients share one limit: set client_ip in attributes");
  } else if (values.client_ip === address && PRIVATE.test(address) && !forwarded.includes(address)) {
    cluster.report('X-Forwarded-For is ignored, so all clients of the proxy share one limit: set "trust proxy"');
  }
  const whole = Object.values(values).join("");
  return whole.length > MAX_QUESTION || CONTROL.test(whole) ? null : values;
}

/** The nodes of one middleware. */
class Cluster {
  /** @param {Omit<Options<Request>, "attributes">} options */
  constructor({ domain, nodes, timeout = 1000, failOpen = true, key = "", tls, onError = errorLog() }) {
    if (!domain || !Array.isArray(nodes) || nodes.length === 0 || !(timeout > 0)) {
      throw new Error("weir: give a domain, a list of nodes and a positive timeout");
    }
    if (key && !/^[!-~]+$/.test(key.trim())) throw new Error("weir: the key is not one word of ASCII");
    this.domain = domain;
    this.nodes = nodes.map((url) => new Node(url, tls, Boolean(key)));
    this.timeout = timeout;
    this.failOpen = failOpen;
    this.key = key.trim();
    this.report = onError;
    this.toldOfCapitals = false;
    this.unlimited = 0; // verdicts so far; Infinity once a limit has applied
  }

  /**
   * Returns the answer to a request; null if it is served without a verdict.
   * @param {Record<string, string>} attributes
   * @returns {Promise<Answer | null>}
   */
  async decide(attributes) {
    const query = new URLSearchParams({ domain: this.domain });
    /** @type {Record<string, string>} */
    const fields = this.key ? { authorization: `Bearer ${this.key}` } : {};
    Object.entries(attributes).forEach(([name, value], i) => {
      query.set(`header.${name}`, `Weir-${i}`);
      fields[`Weir-${i}`] = value;
    });
    const deadline = performance.now() + this.timeout;
    const nodes = [...this.nodes].sort((a, b) => a.failedAt - b.failedAt);
    for (const node of nodes) {
      const pause = node.pausedUntil - performance.now();
      if (pause > 0) {
        if (pause > (deadline - performance.now()) / 2) continue;
        await new Promise((resolve) => setTimeout(resolve, pause));
      }
      const left = deadline - performance.now();
      if (left <= 0 || !node.mayAsk()) continue;
      const spared = node === nodes[nodes.length - 1] ? 0 : left / 2; // for the other nodes
      let answer;
      try {
        answer = await node.ask(`/v1/decide?${query}`, fields, deadline - spared);
      } catch (error) {
        node.failedAt = performance.now();
        node.silences = error === TIMED_OUT ? node.silences + 1 : 0;
        this.report(`${node.url.origin}: ${error}`);
        continue;
      }
      node.silences = 0;
      if (isVerdict(answer)) {
        this.note(answer);
        return answer;
      }
      const said = JSON.stringify(answer.body.toString("utf8", 0, 400));
      this.report(`${node.url.origin}: status ${answer.status}: ${said}`);
      // A client may have caused these, so they never fail open.
      if ([400, 414, 431].includes(answer.status)) return MALFORMED;
      node.failedAt = performance.now();
      if (answer.status === 503 && said.includes("overloaded: ")) { // another attempt would add to the load
        node.pausedUntil = node.failedAt + PAUSE * (0.5 + Math.random());
        break;
      }
      if ([401, 403].includes(answer.status)) break; // all nodes know the same keys
    }
    this.report(`no verdict: requests ${this.failOpen ? "pass without a limit" : "are answered 503"}`);
    return this.failOpen ? null : UNAVAILABLE;
  }

  /**
   * Reports a limiter that limits nothing. A node allows all requests of a domain that it does not know.
   * @param {Answer} verdict
   */
  note({ status, fields }) {
    this.unlimited = status !== 200 || "ratelimit" in fields ? Infinity : this.unlimited + 1;
    if (this.unlimited === FIRST_REQUESTS) {
      this.report(`no limit applied to the first ${FIRST_REQUESTS} requests: ` +
        `check the domain ${this.domain} and the names of attributes`);
    }
  }
}

/**
 * Returns middleware that calls next if the policies of a domain allow a request, and otherwise answers it.
 * @template {Request} R
 * @param {Options<R>} options
 * @returns {(req: R, res: http.ServerResponse, next: (error?: unknown) => void) => void}
 */
function limit(options) {
  const cluster = new Cluster(options);
  return (req, res, next) => {
    if (req.socket.destroyed) return; // the client has left, and its address is no longer known
    void describe(req, options, cluster).then((found) => (found ? cluster.decide(found) : MALFORMED)).then((answer) => {
      if (res.headersSent) return; // as by a timeout of another middleware
      if (!answer) return next();
      for (const [name, value = ""] of Object.entries(answer.fields)) {
        if (QUOTA_FIELDS.includes(name)) {
          res.setHeader(name, res.hasHeader(name) ? `${res.getHeader(name)}, ${value}` : value);
        } else if (answer.status !== 200 && !CONNECTION_FIELDS.includes(name)) {
          res.setHeader(name, value);
        }
      }
      if (answer.status === 200) return next();
      res.statusCode = answer.status;
      res.end(answer.body);
    }, (error) => {
      if (next.length > 0) return next(error || new Error("weir: attributes has failed"));
      // A callback without a parameter would serve the request without a limit.
      cluster.report(`attributes has failed: ${error}`);
      res.statusCode = 500;
      res.end();
    });
  };
}

module.exports = { limit };
