// A Worker with Hono. With FORM=close it calls close after each request, and gives its client no waitUntil.
import { waitUntil } from "cloudflare:workers";
import { Hono } from "hono";
import { admissionOf, Client, honoLimit, withLimit } from "weir-client";

const closes = process.env.FORM === "close";
const weir = new Client({
  nodes: process.env.NODES, domain: "site", timeout: 1000, noAnswer: "local", ...closes && { waitUntil: undefined },
});
const sleep = (time) => new Promise((resolve) => setTimeout(resolve, time));
const userOf = (request) => new URL(request.url).searchParams.get("user");
const byPolicy = honoLimit(weir, {
  attributes: (c) => ({ user: c.req.query("user"), tokens: 90 }), clientIp: () => "192.0.2.1", reserve: true,
});

const zipped = withLimit(weir, { rate: "9/h", key: userOf }, () => {
  const body = new Response("served").body.pipeThrough(new CompressionStream("gzip"));
  return new Response(body, { headers: { "Content-Encoding": "gzip" }, encodeBody: "manual" });
});

const app = new Hono()
  .get("/daily", honoLimit(weir, { rate: "5/d", name: "daily", key: (c) => c.req.query("user") }), (c) => c.text(""))
  .get("/zipped", (c) => zipped(c.req.raw))
  .get("/brief", byPolicy, (c) => sleep(Number(c.req.query("sleep") ?? 0)).then(() => c.text("served")))
  .get("/budget", byPolicy, (c) => {
    waitUntil(sleep(300).then(() => admissionOf(c).setCost(40)));
    return c.text("served");
  })
  .get("/slot", byPolicy, (c) => c.body(new ReadableStream({
    pull: (body) => sleep(20).then(() => body.enqueue(new TextEncoder().encode("served"))),
  })));

export default {
  async fetch(request) {
    const response = await app.fetch(request);
    if (closes) waitUntil(weir.close());
    return response;
  },
};
