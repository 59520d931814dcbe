// The shop of shops.py as a Worker, made of functions from Request to Response. Its log has its books.
import { waitUntil } from "cloudflare:workers";
import { Client, withLimit } from "weir-client";
import { bodyOf, limits, logIn, sleep, tab } from "./shop-parts.cjs";

const weir = new Client({ nodes: process.env.NODES, domain: "shop", timeout: 2000, waitUntil });
const header = (request, name) => request.headers.get(name);
const query = (request, name) => new URL(request.url).searchParams.get(name);
const { budget, busy, rare, two, mine, failures, plans } = limits(header, query, (request, user) => user);
const answer = (status) => new Response("served", { status });

const api = withLimit(weir, busy, (request, admission, name) => {
  const [customer, usd] = [header(request, "x-customer"), query(request, "usd")];
  if (!usd) return answer(400);
  waitUntil(sleep(300)); // the shop's own work goes on after the response
  return new Response(bodyOf(tab({ weir, admission, customer, usd, record: console.log }), name));
});
const byUser = withLimit(weir, mine, () => answer(200));
const routes = {
  api,
  rare: withLimit(weir, rare, (request) => api(request, "rare")),
  mine: (request) => byUser(request, header(request, "x-visitor")),
  login: withLimit(weir, failures, (request) => answer(logIn(query(request, "password")))),
  plans: withLimit(weir, plans, () => answer(200)),
};
for (const name of ["orders", "invoices", "users"]) routes[name] = withLimit(weir, two, () => answer(200));

export default {
  fetch: withLimit(weir, { ...budget, clientIp: () => "127.0.0.1" }, async (request) => {
    const [, first, second] = new URL(request.url).pathname.split("/");
    const route = routes[second] ?? routes[first] ?? (async () => answer(404));
    return route(request, second).catch((error) => answer(error.status ?? 500));
  }),
};
