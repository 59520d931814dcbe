export { admissionOf } from "./admission.js";
export type { Admission, Step } from "./admission.js";
export type {
  AdjustOptions, BatchRequest, CallOptions, HoldOptions, Reservation, SendOptions, WaitOptions,
} from "./client.js";
export { BadRequest, Denied, PermitLost, Refused, Unavailable, UnknownOutcome, WeirError } from "./errors.js";
export { middleware } from "./express.js";
export type { MiddlewareOptions } from "./express.js";
export { fastifyLimit } from "./fastify.js";
export type { FastifyOptions } from "./fastify.js";
export { withLimit } from "./fetch.js";
export type { FetchOptions } from "./fetch.js";
export type { LimitOptions } from "./gate.js";
export { honoLimit } from "./hono.js";
export type { HonoOptions } from "./hono.js";
export { addressKey } from "./normalise.js";
export { Limit } from "./request.js";
export type { Algorithm, Attributes, Cost, Subject } from "./request.js";
export { endWithResponse } from "./server-response.js";
export { Client } from "./sockets.js";
export type { ClientOptions } from "./sockets.js";
export { RateLimitStore } from "./store.js";
export { limitStep } from "./step.js";
export type { Incoming, StepOptions } from "./step.js";
export type { LimitStatus, RecordChange, Usage, UsageRow, Verdict } from "./verdict.js";
