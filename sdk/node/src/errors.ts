import type { Verdict } from "./verdict.js";

/** The base of this package's errors. */
export class WeirError extends Error {
  override name = this.constructor.name;
}

/** The request is malformed. It never fails open, because a visitor may have caused it. */
export class BadRequest extends WeirError {}

/** The nodes do not accept the credential, or it lacks the role or the domain. */
export class Refused extends WeirError {}

/** The function for the key has failed, so no node was asked. */
export class KeyFailed extends Refused {}

/** No node answered in time. */
export class Unavailable extends WeirError {}

/** A call that is not safe to repeat got no answer. It may have had its effect. */
export class UnknownOutcome extends Unavailable {}

/** Requests pass without a limit, because no node responds and the client has no rules. It goes to onError. */
export class NoRules extends Unavailable {}

/** There is no room for a reservation or a permit. */
export class Denied extends WeirError {
  constructor(readonly verdict: Verdict) {
    super(`denied: ${verdict.reason} ${verdict.policy}`.trim());
  }
}

/** A permit could not be renewed within its ttl, so others may have its place. It goes to onError. */
export class PermitLost extends WeirError {}

export const messageOf = (error: unknown): string => (error instanceof Error && error.message) || String(error);

/** Returns a function that logs each message once a minute, and at most 16 different ones. */
export function errorLog(): (error: WeirError) => void {
  const seen = new Set<string>();
  let until = 0;
  return (error) => {
    const { message } = error;
    if (performance.now() >= until) {
      seen.clear();
      until = performance.now() + 60_000;
    }
    if (!seen.has(message) && seen.size < 16) {
      seen.add(message);
      console[error instanceof NoRules ? "error" : "warn"](`weir: ${message}`);
    }
  };
}
