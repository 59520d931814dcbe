// Runs an example that test_examples.py has compiled here: drive.mjs NAME
import assert from "node:assert";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";

const name = process.argv[2];
const example = await import(`./${name}.js`);

async function listen(listener) {
  const server = createServer(listener).listen(0, "127.0.0.1").unref();
  await once(server, "listening");
  return ({ headers }) => fetch(`http://127.0.0.1:${server.address().port}/report`, { headers });
}

const handlers = {
  express: () => listen(example.app),
  fastify: () => example.app.ready().then(() => listen(example.app.routing)),
  hono: () => example.app.fetch,
  next: () => example.GET,
  koa: () => listen(example.app.callback()),
  async nest() {
    const { NestFactory } = await import("@nestjs/core");
    const app = await (await NestFactory.create(example.App, { logger: false })).init();
    return listen(app.getHttpAdapter().getInstance());
  },
};

if (name === "paced") {
  const asked = { model: "any", messages: [{ role: "user", content: "Hello" }], max_tokens: 100 };
  for (const api of [example.openai.chat.completions, example.anthropic.messages]) {
    assert((await api.create(asked)).usage);
    for await (const part of await api.create({ ...asked, stream: true })) assert(part);
  }
} else {
  const [handle, statuses] = [await handlers[name](), []];
  for (const user of [...Array(6).fill(randomUUID()), randomUUID()]) {
    const response = await handle(new Request("http://shop.example/report", { headers: { Authorization: user } }));
    assert(response.headers.has("RateLimit") && await response.text());
    statuses.push(response.status);
  }
  console.log(JSON.stringify(statuses));
  process.exit(); // idle connections would keep it for some seconds
}
