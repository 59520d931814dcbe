// As program.py. Its first argument is weir-client or weir-client/web, which gets the text of rules_file as its rules.
"use strict";

const { once } = require("node:events");
const { readFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { createInterface } = require("node:readline");
const { middleware } = require("weir-client");

const { Client } = require(process.argv[2]);
const { bounds } = require(join(dirname(require.resolve("weir-client")), "backlog.js"));
const { rules_file: rulesFile, key_file: keyFile, ca, reports = bounds.reports, timeout, ...options } =
  JSON.parse(process.argv[3]);

bounds.reports = reports;
const isWeb = process.argv[2].endsWith("web");
const own = isWeb ? { rules: rulesFile && readFileSync(rulesFile, "utf8") } : { rulesFile, keyFile };
const weir = new Client({ ...options, ...own, timeout: 1000 * timeout, ...(ca && { tls: { ca: readFileSync(ca) } }) });

async function serve() {
  const server = require("express")().use(middleware(weir)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { status } = await fetch(`http://127.0.0.1:${server.address().port}`);
  server.close().closeAllConnections();
  return status;
}

async function answer(asked) {
  if (typeof asked === "string") return await (asked === "serve" ? serve() : weir.close()) ?? null;
  const verdicts = [];
  for (const { peek, ...one } of asked) verdicts.push(await (peek ? weir.peek(one) : weir.check(one)));
  return verdicts.map(({ allowed, local = false, retryAfter: retry, policy }) => ({ allowed, local, retry, policy }));
}

async function main() {
  for await (const line of createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await answer(JSON.parse(line))));
  }
}

void main();
