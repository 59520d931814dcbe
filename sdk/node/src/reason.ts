// The stable reasons of a node's errors.

import type { Json } from "./verdict.js";

export const OVERLOADED = "overloaded"; // the call was refused and had no effect
const UNKNOWN_FIELD = "unknown_field";
const UPGRADE_PENDING = "upgrade_pending";

const reasons = new WeakMap<object, string>();

/** Returns the reason of a problem document or of an item's error. */
export const reasonIn = (problem: Json): string => problem.reason ?? "";

/** Returns an error that remembers the reason of a problem document or of an item's error. */
export function errorOf<E extends Error>(Kind: new (message: string) => E, problem: Json): E {
  const { field = "", detail, message = detail } = problem;
  const error = new Kind(field ? `${field}: ${message}` : message);
  reasons.set(error, reasonIn(problem));
  return error;
}

export const reasonOf = (error: unknown): string => reasons.get(error as object) ?? "";

/** Reports whether a call was refused because a node does not know a field yet. */
export const needsUpgrade = (error: unknown): boolean => [UNKNOWN_FIELD, UPGRADE_PENDING].includes(reasonOf(error));
