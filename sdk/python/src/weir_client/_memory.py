"""What the last verdicts said, for no_answer="local". docs/no-answer.md has the rules."""

import itertools
from collections import OrderedDict
from collections.abc import Hashable, Sequence
from typing import NamedTuple

from ._count import Count
from ._known import Ask, KnownLimit, KnownPolicy, describe_by_itself, policy_of_limit, status_at
from ._verdict import Json, Verdict

MAX_DOMAINS = 1024
MAX_POLICIES = 256  # of a domain
MAX_ENTRIES = 50_000  # of each table
EVICTION_SAMPLE = 8  # entries, of which a full table evicts the least used one


class Entry(NamedTuple):
    """The counts of a policy's limits for one key, or whether a policy applies."""

    counts: Sequence[Count] = ()
    applies: bool = False
    blocked: bool = False

    def pressure(self, now: float) -> float:
        return max([2.0 if self.blocked else 0.0, *(count.pressure(now) for count in self.counts)])


class Table(OrderedDict[Hashable, Entry]):
    def put(self, id: Hashable, entry: Entry, now: float) -> None:
        if len(self) >= MAX_ENTRIES and id not in self:
            sample = list(itertools.islice(self, EVICTION_SAMPLE))
            for looked_at in sample:
                self.move_to_end(looked_at)
            del self[min(sample, key=lambda other: self[other].pressure(now))]
        self[id] = entry


class Charge(NamedTuple):
    """One limit that applies to a request, with the count of the request's key."""

    policy: KnownPolicy
    limit: KnownLimit
    counted: Count


class Memory:
    """Its user holds a lock."""

    def __init__(self) -> None:
        self.policies: dict[str, list[KnownPolicy]] = {}  # of each domain, in the order of their ranks
        # The counts that nodes gave are apart from those of other keys, which therefore cannot evict them.
        self.told, self.assumed = Table(), Table()
        self.applies = Table()  # whether a partial policy applied, by the attributes that it depends on

    def learn(self, ask: Ask, verdict: Verdict, asked: float, now: float) -> None:
        if verdict.reason == "unavailable":
            return
        if ask.limit:
            return self.learn_counts(policy_of_limit(ask.domain, ask.limit), [{"place": 0}], ask, verdict, asked, now)
        description, applied = verdict._description, []
        for described in description["policies"] if description else describe_by_itself(ask, verdict):
            policy = self.learn_policy(ask.domain, described, verdict)
            policy.seen_at = now
            applied.append(policy)
            if not verdict and verdict.policy == policy.name:
                policy.response = dict(verdict.response) if verdict.response else None
            if policy.partial:
                self.applies.put(policy.id_by(policy.depends_on, ask), Entry((), True, policy.access == "block"), now)
            if policy.limits:
                self.learn_counts(policy, described["limits"], ask, verdict, asked, now)
        if description:
            self.learn_absent(ask, applied, now)

    def learn_policy(self, domain: str, described: Json, verdict: Verdict) -> KnownPolicy:
        id = domain, described.get("group"), described["name"], described.get("access")
        known, limits = self.policies.get(domain, []), described.get("limits", ())
        earlier = next((policy for policy in known if policy.id == id), None)
        shape = verdict.policy_version, len(limits), described.get("key", [])
        if earlier and (earlier.version, len(earlier.limits), earlier.key) == shape:
            return earlier
        statuses = [status_at(verdict, limit["place"]) for limit in limits]
        own = [KnownLimit(limit, status.limit_name, status.algorithm) for limit, status in zip(limits, statuses)]
        policy = KnownPolicy(id, described, own, verdict.policy_version)
        if earlier:
            policy.optional, policy.response = earlier.optional, earlier.response
        elif len(known) == MAX_POLICIES:
            earlier = min(known, key=lambda other: other.seen_at)
        if domain not in self.policies and len(self.policies) == MAX_DOMAINS:
            del self.policies[next(iter(self.policies))]
        self.policies[domain] = sorted([*(p for p in known if p is not earlier), policy], key=lambda p: p.rank)
        return policy

    def learn_counts(self, policy: KnownPolicy, limits: Sequence[Json], ask: Ask, verdict: Verdict, asked: float,
                     now: float) -> None:
        id = policy.id_by(policy.key, ask)
        entry = self.told.get(id)
        if not entry or len(entry.counts) != len(limits):
            entry = Entry([Count() for _ in limits])
            self.assumed.pop(id, None)
            self.told.put(id, entry, now)
        for count, limit, described in zip(entry.counts, policy.limits, limits):
            count.learn(status_at(verdict, described["place"]), limit.cost(ask), asked, now)

    def learn_absent(self, ask: Ask, applied: list[KnownPolicy], now: float) -> None:
        """Draws conclusions from the known policies that fit a request and were not applied to it."""
        for policy in [p for p in self.policies.get(ask.domain, ()) if p not in applied]:
            outranked = any(p.access or (p.group == policy.group and p.rank < policy.rank) for p in applied)
            if policy.access:
                self.applies.pop(policy.id_by(policy.depends_on, ask), None)
            elif outranked or not policy.fits(ask):
                continue
            elif policy.partial and not policy.undescribed:
                policy.optional |= not any(p.partial for p in applied)
                self.applies.put(policy.id_by(policy.depends_on, ask), Entry(), now)
            else:
                self.policies[ask.domain].remove(policy)

    def choose(self, ask: Ask) -> list[KnownPolicy]:
        """Returns the known policies that apply to a request. A record or list that decides is the only one."""
        if ask.limit:
            return [policy_of_limit(ask.domain, ask.limit)]
        chosen: dict[str, KnownPolicy] = {}  # by group
        uncertain = []
        for policy in self.policies.get(ask.domain, ()):
            if policy.group in chosen or not policy.fits(ask):
                continue
            applies = self.applies_to(policy, ask)
            if applies and policy.access:
                return [policy]
            if applies:
                chosen[policy.group] = policy
            elif applies is None and policy.limits and not policy.undescribed:
                uncertain.append(policy)
        possible = [policy for policy in uncertain if self.may_replace(policy, chosen.get(policy.group), ask)]
        if possible and not any(policy.partial for policy in chosen.values()):
            best = max(possible, key=lambda policy: policy.generosity)
            chosen[best.group] = best
        return list(chosen.values())

    def applies_to(self, policy: KnownPolicy, ask: Ask) -> bool | None:
        """Reports whether a policy applies to a request that fits it, or None if no verdict has shown that."""
        if not policy.partial:
            return True
        entry = self.applies.get(policy.id_by(policy.depends_on, ask))
        if not entry and policy.access == "block":
            entry = self.applies.get(policy.id_by(policy.depends_on, ask, strip_path=True))
        return entry.applies if entry else self.counted(policy, ask) or None

    def counted(self, policy: KnownPolicy, ask: Ask) -> bool:
        return bool(policy.key) and policy.id_by(policy.key, ask) in self.told

    def may_replace(self, policy: KnownPolicy, other: KnownPolicy | None, ask: Ask) -> bool:
        """Reports whether a caller whose plan is not known may get a policy in place of the other one of its group."""
        if other is None:
            return not policy.optional
        return not self.counted(other, ask) and policy.generosity > other.generosity

    def charges(self, policies: Sequence[KnownPolicy], ask: Ask, now: float) -> list[Charge]:
        charges = []
        for policy in (policy for policy in policies if policy.limits):
            id = policy.id_by(policy.key, ask)
            entry = self.told.get(id)
            if not entry or len(entry.counts) != len(policy.limits):
                entry = self.assumed.get(id)
            if not entry or len(entry.counts) != len(policy.limits):
                entry = Entry([Count() for _ in policy.limits])
                self.assumed.put(id, entry, now)
            for limit, count in zip(policy.limits, entry.counts):
                if ask.limit or not count.told_at:  # the newest numbers decide
                    count.renumber(limit.algorithm, limit.limit, limit.window)
                charges.append(Charge(policy, limit, count))
        return charges

    def forget(self, ask: Ask) -> None:
        for policy in self.choose(ask):
            for table in self.told, self.assumed:
                table.pop(policy.id_by(policy.key, ask), None)
