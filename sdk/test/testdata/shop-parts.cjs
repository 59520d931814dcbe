// What the shops of shops.cjs and shop-worker.mjs share. It uses nothing of Node.js.
"use strict";

const sleep = (time) => new Promise((resolve) => setTimeout(resolve, time));
const failure = (status) => Object.assign(new Error("the request fails"), { status });

/** Returns the work of the routes below /api, which record writes into the books. Its sums are whole microdollars. */
function tab({ weir, admission, customer, usd, record }) {
  let total = 0;
  const spend = () => {
    total += Math.round(usd * 1e6);
    admission.setCost({ usd: total / 1e6 });
    record(`${customer} ${usd}`);
    return "served";
  };
  return {
    chat: spend,
    rare: spend,
    later: () => setTimeout(spend, 100) && spend(),
    never() {
      record(`${customer} 0.05`);
      return "served";
    },
    fail() {
      spend();
      throw failure(502);
    },
    async stream(write) { // the model is read to its end, even if the client has left
      for (let part = 0; part < 5; part++) {
        write(spend());
        await sleep(30);
      }
    },
    async shutdown(write) {
      write(spend());
      await weir.close();
      await new Promise(() => {});
    },
  };
}

/** Returns what a route below /api answers with: a text, or a stream. */
function bodyOf(work, name) {
  if (name !== "stream" && name !== "shutdown") return work[name]();
  let open = true;
  const writeTo = (body) => (part) => open && body.enqueue(new TextEncoder().encode(part));
  return new ReadableStream({
    start: (body) => void work[name](writeTo(body)).then(() => open && body.close()),
    cancel: () => void (open = false),
  });
}

/** Returns the status of a login, or throws. */
function logIn(password, thrown = failure) {
  if (password === "wrong") throw thrown(401);
  if (password === "crash") throw new Error("the login fails");
  return password === "right" ? 200 : 401;
}

/** Returns the options of the limiters. user reads what the application's authentication has left on a request. */
function limits(header, query, user) {
  const key = (req) => header(req, "x-customer") || header(req, "x-visitor");
  return {
    budget: { attributes: (req) => ({ customer: header(req, "x-customer"), usd: 0.05 }), reserve: true },
    busy: { rate: "1000/m", key, counts: (status) => status < 500 },
    rare: { rate: "1/h", key },
    two: { rate: "2/h", key },
    mine: { rate: "2/h", key: user },
    failures: { rate: "2/h", key, counts: (status) => status === 401 },
    plans: { rate: (req) => query(req, "rates").split(","), key, hits: (req) => Number(query(req, "hits") ?? 1) },
  };
}

module.exports = { bodyOf, failure, limits, logIn, sleep, tab };
