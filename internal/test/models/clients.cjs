// The official clients for Node.js. clients.py explains the functions.
"use strict";

const assert = require("node:assert");
const { createMCPClient } = require("@ai-sdk/mcp");
const { Anthropic } = require("@anthropic-ai/sdk");
const { Client } = require("@modelcontextprotocol/sdk/client/index.js");
const { StreamableHTTPClientTransport } = require("@modelcontextprotocol/sdk/client/streamableHttp.js");
const { OpenAI } = require("openai");

const [name, url, apiKey] = process.argv.slice(2);
const client = new OpenAI({ baseURL: `${url}/v1`, apiKey });
const { messages } = new Anthropic({ baseURL: url, apiKey });
const headers = { Authorization: `Bearer ${apiKey}` };
const chat = { model: "smol", max_tokens: 4, temperature: 0, messages: [{ role: "user", content: "Hi" }] };

/** @type {(route: any, call: object) => Promise<any[]>} */
const events = async (route, call) => Array.fromAsync(await route.create({ ...call, stream: true }));

/** @returns {Promise<number>} */
async function use() {
  const completion = { model: "smol", prompt: "One, two,", max_tokens: 4 };
  const response = { model: "smol", input: "Hi", max_output_tokens: 4 };
  assert.equal((await client.models.list()).data[0].id, "smol");
  const whole = await client.chat.completions.create(chat);
  const unasked = await events(client.chat.completions, { ...chat, stream_options: { include_usage: false } });
  assert(unasked.map((chunk) => chunk.choices[0].delta.content).join(""));
  const results = [
    whole, whole, // the stream without usage has the same prompt and maximum
    (await events(client.chat.completions, { ...chat, stream_options: { include_usage: true } })).at(-1),
    await client.completions.create(completion), (await events(client.completions, completion)).at(-1),
    await client.responses.create(response), (await events(client.responses, response)).at(-1).response,
    await client.embeddings.create({ model: "smol", input: "Hi there" }),
  ];
  const usages = [(await messages.stream(chat).finalMessage()).usage, (await messages.create(chat)).usage];
  return results.reduce((sum, result) => sum + result.usage.total_tokens, 0) +
    usages.reduce((sum, u) => sum + u.input_tokens + u.cache_read_input_tokens + u.output_tokens, 0);
}

/** @returns {Promise<[string, number][]>} */
async function fail() {
  const errors = [];
  for (const route of [client.chat.completions, messages]) {
    const began = Date.now();
    await route.create(chat).catch((error) => errors.push([error.message, (Date.now() - began) / 1000]));
  }
  return errors;
}

/** @type {(session: any) => Promise<string[]>} */
async function searchIn(session) {
  const results = [];
  for (let i = 0; i < 3; i++) {
    const result = await session.callTool({ name: "search", arguments: { words: "dams ".repeat(100000) } });
    results.push(result.content[0].text);
  }
  results.push((await session.listTools()).tools[0].name);
  await session.close();
  return results;
}

/** @returns {Promise<string[]>} */
async function search() {
  const session = new Client({ name: "test", version: "1" });
  await session.connect(new StreamableHTTPClientTransport(new URL(`${url}/mcp`), { requestInit: { headers } }));
  return searchIn(session);
}

/** @returns {Promise<string[]>} */
async function searchWithVercel() {
  return searchIn(await createMCPClient({ transport: { type: "http", url: `${url}/mcp`, headers } }));
}

({ use, fail, search, searchWithVercel })[name]().then((result) => process.stdout.write(JSON.stringify(result)));
