// Runs an example that test_examples.py has compiled here: drive.mjs NAME [resolver]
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
} else if (process.argv[3] === "resolver") {
  // One request calls the handler 20 times, as @nestjs/graphql does for aliases.
  const { ExternalContextCreator, NestFactory } = await import("@nestjs/core");
  const app = await NestFactory.create(example.App, { logger: false });
  const reports = app.get(Reflect.getMetadata("controllers", example.App)[0]);
  const defaults = Array(5).fill(undefined);
  const resolve = app.get(ExternalContextCreator).create(reports, reports.report, "report", ...defaults, "graphql");
  const send = await listen(app.getHttpAdapter().getInstance().use(async (req, res) => {
    const call = () => resolve(undefined, {}, { req }, {}).then(() => 200, (error) => error.status ?? error.message);
    res.json((await Promise.all(Array.from({ length: 20 }, call))).sort());
  }));
  console.log(await (await send({ headers: { Authorization: randomUUID() } })).text());
  process.exit();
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
