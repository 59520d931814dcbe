// The README's middleware for Koa, for any options.
"use strict";

const { AsyncLocalStorage } = require("node:async_hooks");
const { endWithResponse, limitStep } = require("weir-client");

const steps = new AsyncLocalStorage();

module.exports = (weir, options) => {
  const admit = limitStep(weir, options);
  return async (ctx, next) => {
    const { method, originalUrl: url, headers, ip: address } = ctx;
    const step = await admit(ctx, { method, url, headers, address, previous: steps.getStore() });
    endWithResponse(step, ctx.res);
    for (const [name, value] of step.fields) ctx.append(name, value);
    if (!step.verdict.allowed) {
      ({ status: ctx.status, contentType: ctx.type, body: ctx.body } = step.denial());
      return;
    }
    await steps.run(step, next).catch((error) => {
      step.threw(error);
      throw error;
    });
  };
};
