/** An object of a node's JSON. */
export type Json = Record<string, any>;

/** What one limit says of a request. Times are in seconds. */
export interface LimitStatus {
  allowed: boolean;
  /** It is empty if no limit applied. */
  policy: string;
  limitName: string;
  algorithm: string;
  limit: number;
  remaining: number;
  reset: number;
  /** It is -1 if the request can never be admitted. */
  retryAfter: number;
  /** The time until the request's turn at a leaky bucket. */
  wait: number;
  window: number;
  degraded: boolean;
  degradedReason: string;
  mode: "enforce" | "shadow";
  permit: string;
}

/** The answer to a request, with the numbers of the deciding limit. */
export interface Verdict extends LimitStatus {
  reason: "ok" | "limited" | "no_policy" | "blocked" | "exempt" | "unavailable" | "malformed";
  policyVersion: number;
  /** It is true if the client has decided by itself, as noAnswer: "local" does. */
  local?: boolean;
  /** It is true if the request is allowed beyond one of its limits, because a cap had room to spare. */
  borrowed?: boolean;
  /** A limit knew the idempotency key, perhaps from a retry, and did not count the call again. */
  repeated?: boolean;
  /** It is true if the ledger shows the reservation as unsettled until it is settled. */
  metered?: boolean;
  others: LimitStatus[];
  by: string;
  response?: { status: number; contentType: string; body: string; headers: Record<string, string> };
  reservation: string;
  /** The token of a turn that was booked. */
  turn?: string;
  /** It is there while permits are renewed, and aborts if that fails, so that others may have their places. */
  lost?: AbortSignal;
}

/** What one key used of one limit in a day or month. */
export interface UsageRow {
  period: string;
  policy: string;
  limitName: string;
  key: Record<string, string>;
  client: Record<string, string>;
  used: number;
  unit: string;
  denied: number;
  /** The row is exact if this is empty and unsettled is 0. */
  mark: string;
  id: string;
  /** The part of used that is the estimate of open reservations. */
  unsettled?: number;
}

/** A customer's rows of the ledger. If lossy is set, counts were lost and rows may be missing. */
export interface Usage {
  rows: UsageRow[];
  lossy: boolean;
}

/** What a call has done to a client's record. changes has a line for each field, and is empty after a repetition. */
export interface RecordChange {
  created: boolean;
  changes: string[];
  warnings: string[];
  /** The billing period of a client that has a month of its own, as "2027-01-17..2027-02-16". */
  period?: string;
  /** What the client can use after a grant or a withdrawal, by "POLICY/LIMIT". */
  available?: Record<string, number>;
}

export const readStatus = (j: Json): LimitStatus => ({
  allowed: j.allowed ?? true, policy: j.policy ?? "", limitName: j.limit_name ?? "", algorithm: j.algorithm ?? "",
  limit: j.limit ?? 0, remaining: j.remaining ?? 0, reset: j.reset ?? 0, retryAfter: j.retry_after ?? 0,
  wait: j.wait ?? 0, window: j.window ?? 0, degraded: j.degraded ?? false, degradedReason: j.degraded_reason ?? "",
  mode: j.mode ?? "enforce", permit: j.permit ?? "",
});

/** It repeats the fields of readStatus, because an object is made fastest from one literal. */
export const readVerdict = (j: Json): Verdict => ({
  allowed: j.allowed ?? true, policy: j.policy ?? "", limitName: j.limit_name ?? "", algorithm: j.algorithm ?? "",
  limit: j.limit ?? 0, remaining: j.remaining ?? 0, reset: j.reset ?? 0, retryAfter: j.retry_after ?? 0,
  wait: j.wait ?? 0, window: j.window ?? 0, degraded: j.degraded ?? false, degradedReason: j.degraded_reason ?? "",
  mode: j.mode ?? "enforce", permit: j.permit ?? "",
  reason: j.reason, policyVersion: j.policy_version ?? 0, others: (j.others ?? []).map(readStatus), by: j.by ?? "",
  reservation: j.reservation ?? "", turn: j.turn, borrowed: j.borrowed, repeated: j.repeated, metered: j.metered,
  response: j.response && {
    status: j.response.status, contentType: j.response.content_type ?? "", body: j.response.body ?? "",
    headers: j.response.headers ?? {},
  },
});

/** @internal The descriptions of the verdicts that have one. */
export const descriptions = new WeakMap<Verdict, Json>();

/** @internal The verdicts whose limits may be those of other readings of the path. */
export const reread = new WeakSet<Verdict>();

/** @internal It is readVerdict for an answer that may have a description. */
export function readDescribed(j: Json): Verdict {
  const verdict = readVerdict(j);
  if (j.description) descriptions.set(verdict, j.description);
  if (j.path_readings) reread.add(verdict);
  return verdict;
}

export const readRow = (j: Json): UsageRow => ({
  period: j.period, policy: j.policy ?? "", limitName: j.limit_name ?? "", key: j.key ?? {}, client: j.client ?? {},
  used: Number(j.used ?? 0), unit: j.unit ?? "", denied: Number(j.denied ?? 0), mark: j.mark ?? "", id: j.id ?? "",
  unsettled: Number(j.unsettled ?? 0),
});

export const malformed = (): Verdict => readVerdict({ allowed: false, reason: "malformed", retry_after: -1 });

export const limitsOf = (v: Verdict): LimitStatus[] => [v, ...v.others].filter((status) => status.policy);
