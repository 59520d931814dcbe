// Decides which requests share a late report, so that the backlog grows with keys and not with requests.

import type { Domain } from "./domain.js";
import { Ask, bounded, KnownLimit, KnownPolicy } from "./known.js";
import { encode } from "./request.js";

// The shares of the backlog's bounds up to which a request gets a new report, by the limits that it may meet.
// So a flood under short limits displaces no quota, and one under quotas no bill.
const [NO_LIMIT, SHORT_LIMIT, QUOTA, METERED] = [0.5, 1, 1.5, 2];
const PERIOD = 900; // seconds, which divide the days of all time zones; no report has requests of two such periods

const roomFor = (limits: KnownLimit[]): number => Math.max(NO_LIMIT,
  ...limits.map(({ metered, prepaid, window }) => (metered ? METERED : prepaid || window >= 86400 ? QUOTA : SHORT_LIMIT)));

/** Returns the end of a report's JSON. */
export const textOf = ({ domain, limit, attributes }: Ask, sent: Iterable<[string, string]> = attributes): string =>
  encode(domain, limit ?? {}, 1, {}, sent).slice(1);

/** Returns the policies that a request fits, in each group up to the first that applies for certain. */
function candidates(domain: Domain, ask: Ask): KnownPolicy[] {
  const decided = new Set<string>();
  return domain.fitting(ask).filter(({ access, group, partial, tier, shadow, from, until }) => {
    const outranked = decided.has(group) && !access;
    if (!(access || partial || tier || shadow || from || until)) decided.add(group);
    return !outranked;
  });
}

/** Returns how a request that was admitted at a time is reported. Its hits matter until expires. */
export function joiningOf(domain: Domain, ask: Ask, charged: KnownLimit[], crowded: boolean, at: number) {
  const unknown = !ask.limit && !(domain.tag || (domain.rules && crowded)); // it may meet any policy
  const all = unknown || ask.limit ? [] : candidates(domain, ask);
  const limits = charged.concat(...all.map((policy) => policy.limits));
  const room = roomFor(limits);
  const narrows = crowded && room >= QUOTA && all.length > 0;
  const lasting = new Set(all.filter((policy) => roomFor(policy.limits) >= QUOTA).map(({ group }) => group));
  const policies = all.filter(({ group }) => !narrows || lasting.has(group));
  const costs = policies.flatMap((policy) => policy.limits).flatMap(({ weights }) => weights.map(([name]) => name));
  const compared = costs.concat(domain.rules?.report_by ?? [], ...policies.map(({ dependsOn }) => dependsOn));
  const kept = narrows ? compared.concat(...policies.map((policy) => policy.reads())) : undefined;
  const alike = unknown || ask.limit ? textOf(ask) :
    [policies.map((policy) => [policy.keyId(ask), policy.rankFor(ask)]), compared.map((name) => ask.attributes.get(name))];
  const period = Math.floor(((Date.now() - performance.now()) / 1000 + at) / PERIOD);
  const lasts = limits.length > 0 ? Math.max(1, ...limits.map(({ window }) => window)) : PERIOD;
  return {
    id: bounded(JSON.stringify([period, ask.domain, alike])), room, mayBeMetered: unknown || room === METERED,
    expires: unknown || room >= QUOTA ? Infinity : at + lasts,
    attributes: [...ask.attributes].filter(([name]) => !kept || kept.includes(name) || name.startsWith("weir.")),
  };
}
