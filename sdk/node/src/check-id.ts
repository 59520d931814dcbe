// The ids by which the key's owner counts the attempts of a check, and its late report, once.

/** A check without a verdict that a node may have counted. */
export interface Sent {
  id: string;
  at: number; // the seconds of performance.now before its first attempt
}

const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

function randomHalf(): string {
  const bits = (Math.random() * 2 ** 32) >>> 0;
  return HEX[bits >>> 24] + HEX[(bits >>> 16) & 255] + HEX[(bits >>> 8) & 255] + HEX[bits & 255];
}

export const newCheckId = (): string => randomHalf() + randomHalf();

/** Adds their ids to checks in JSON. age is the seconds since their first attempt, or 0. An empty id is left out. */
export function withIds(checks: string[], ids: string[], age: number): string[] {
  const repeat = age ? `"check_age":${age.toFixed(3)},` : "";
  return checks.map((check, i) => (ids[i] ? `{"check_id":"${ids[i]}",${repeat}${check.slice(1)}` : check));
}

/** It has, for an error, which of the checks of its call may have been counted. */
export const sentChecks = new WeakMap<object, (Sent | undefined)[]>();
