// The stable reasons of a node's errors.

import type { Json } from "./verdict.js";

export const OVERLOADED = "overloaded"; // the call was refused and had no effect
const UNKNOWN_FIELD = "unknown_field";
const UPGRADE_PENDING = "upgrade_pending";

const causes = new WeakMap<object, { reason: string; field: string }>();

/** Returns the reason of a problem document or of an item's error. Nodes of v0.6.0 and earlier have only a text. */
export function reasonIn({ reason, detail, message = detail }: Json): string {
  if (reason) return reason;
  if (String(message).startsWith("overloaded: ")) return OVERLOADED;
  if (String(message).startsWith("is not a field")) return UNKNOWN_FIELD;
  return String(message).endsWith("finish the upgrade first") ? UPGRADE_PENDING : "";
}

/** Returns an error that remembers the reason and the field of a problem document or of an item's error. */
export function errorOf<E extends Error>(Kind: new (message: string) => E, problem: Json): E {
  const { field = "", detail, message = detail } = problem;
  const error = new Kind(field ? `${field}: ${message}` : message);
  causes.set(error, { reason: reasonIn(problem), field: String(field).replace(/^requests\[\d+\]\./, "") });
  return error;
}

export const reasonOf = (error: unknown): string => causes.get(error as object)?.reason ?? "";

/** Reports whether a call was refused because a node does not know a field yet. The default is any field. */
export function needsUpgrade(error: unknown, field?: string): boolean {
  const named = field === undefined || causes.get(error as object)?.field === field;
  return named && [UNKNOWN_FIELD, UPGRADE_PENDING].includes(reasonOf(error));
}
