// One call to the nodes, and how its answers are read.

import { BadRequest, Refused, WeirError } from "./errors.js";
import type { Node, Reply } from "./node.js";
import { itemsOf, parseVerdicts } from "./parse.js";
import { errorOf } from "./reason.js";
import type { Json } from "./verdict.js";

export interface Call {
  route: string;
  body: string; // it is not used if identified is set
  repeatable?: boolean; // whether it may be sent again after it may have arrived
  expect?: string; // a field that the answer must have
  sent?: boolean;
  optional?: boolean; // whether status 404, of a node that lacks the call, counts as an empty answer
  background?: boolean; // whether the process may end while it waits
  late?: (data: Json) => void; // gets an answer that comes after the call has timed out
  early?: (data: Json) => void; // gets the answer of a repeat whose denials wait for the earlier attempt
  together?: boolean; // whether it is a batch whose checks count all or none
  /** Returns the body with the ids of its checks. It gets the seconds since an attempt that may have counted, or 0. */
  identified?: (age: number) => string;
  unanswered?: boolean; // whether an attempt may have counted although it brought no answer
  answeredBy?: Node[]; // if it is set, it collects nodes that the call skips when it is made again
}

const ERRORS: Record<number, typeof WeirError> =
  { 400: BadRequest, 413: BadRequest, 401: Refused, 403: Refused, 409: WeirError };

/** Returns the JSON of an answer. It throws a plain Error if another node may do better. */
export function read({ status, body }: Reply, expect?: string): Json {
  const hasVerdicts = status === 200 && (expect === "allowed" || expect === "responses");
  const parse = hasVerdicts ? parseVerdicts : JSON.parse;
  const data: Json | undefined = body.startsWith("{") ? parse(body) : undefined;
  if (data && status === 200 && (!expect || expect in data)) return data;
  if (!data?.detail) throw new Error(`status ${status}, and the answer is not a node's`);
  throw errorOf(ERRORS[status] ?? Error, data);
}

/** Reports whether an answer has a check that is denied or was not decided. */
export const denies = (data: Json): boolean => itemsOf(data).some((item) => item.error || item.allowed === false);

/** Returns the answer of the earlier attempt, with the allows of the later one. */
export function combined(call: Call, earlier: Json, later: Json): Json {
  if (call.together || !earlier.responses) return earlier;
  const repeats = itemsOf(later);
  return { responses: itemsOf(earlier).map((first, i) => (repeats[i]?.allowed || first.error ? repeats[i] : first)) };
}
