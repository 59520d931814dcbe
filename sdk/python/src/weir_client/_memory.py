"""What the last verdicts said, for no_answer="local". docs/sdks.md has the rules."""

import os
from collections import OrderedDict
from collections.abc import Hashable, Sequence
from typing import NamedTuple

from ._count import Count, Permit
from ._known import Ask, KnownLimit, KnownPolicy, describe_by_itself, policy_of_limit, status_at
from ._verdict import Json, Verdict

MAX_DOMAINS = 1024
MAX_POLICIES = 256  # of a domain
MAX_ENTRIES = 50_000  # of each table
EVICTION_SAMPLE = 8  # entries, of which a full table evicts the least used one
LOW_PRESSURE = 0.05  # an entry that has used less of its limits ends the sample
LOCAL_PREFIX = "local:"  # begins a permit that the client has given by itself, of which no node is told
LEAST_TTL = 1  # seconds of such a permit; a denial shows only a part of a limit's ttl


class Entry(NamedTuple):
    """The counts of a policy's limits for one key, or whether a policy applies, or a permit."""

    counts: Sequence[Count] = ()
    applies: bool = False
    blocked: bool = False
    permit: Permit | None = None

    def pressure(self, now: float) -> float:
        held = self.permit is not None and self.permit.expires > now
        return max([2.0 if self.blocked or held else 0.0, *(count.pressure(now) for count in self.counts)])


class Table(OrderedDict[Hashable, Entry]):
    def put(self, id: Hashable, entry: Entry, now: float) -> None:
        if len(self) >= MAX_ENTRIES and id not in self:
            self.evict(now)
        self[id] = entry

    def evict(self, now: float) -> None:
        """The entries of the sample that stay become the newest, so that the next sample has others."""
        sample: dict[Hashable, float] = {}
        while len(sample) < EVICTION_SAMPLE:
            id, entry = next(iter(self.items()))
            self.move_to_end(id)
            sample[id] = entry.pressure(now)
            if sample[id] < LOW_PRESSURE:
                break
        del self[min(sample, key=sample.__getitem__)]


class Charge(NamedTuple):
    """One limit that applies to a request, with the count of the request's key."""

    policy: KnownPolicy
    limit: KnownLimit
    counted: Count

    @property
    def needs_node(self) -> bool:
        """Whether the limit denies every request while no node responds."""
        return self.policy.fail_mode == "closed" or (self.limit.prepaid and self.policy.fail_mode != "open")


class Memory:
    """Its user holds a lock."""

    def __init__(self) -> None:
        self.policies: dict[str, list[KnownPolicy]] = {}  # of each domain that has had a verdict, by their ranks
        # The counts that nodes gave are apart from those of other keys, which therefore cannot evict them.
        self.told, self.assumed = Table(), Table()
        self.applies = Table()  # whether a partial policy applied, by the attributes that it depends on
        self.permits = Table()  # those that the client holds

    def learn(self, ask: Ask, verdict: Verdict, asked: float, now: float) -> None:
        if verdict.reason == "unavailable":
            return
        if ask.limit:
            return self.learn_counts(policy_of_limit(ask.domain, ask.limit), [{"place": 0}], ask, verdict, asked, now)
        if ask.domain not in self.policies and len(self.policies) == MAX_DOMAINS:
            del self.policies[next(iter(self.policies))]
        self.policies.setdefault(ask.domain, [])
        description, applied = verdict._description, []
        for described in description["policies"] if description else describe_by_itself(ask, verdict):
            policy = self.learn_policy(ask.domain, described, verdict)
            policy.seen_at = now
            applied.append(policy)
            if not verdict and verdict.policy == policy.name:
                policy.response = dict(verdict.response) if verdict.response else None
            if policy.partial and self.learn_applies(policy, ask, True, now):
                policy.callers += 1
            if policy.limits:
                self.learn_counts(policy, described["limits"], ask, verdict, asked, now)
        if description:
            self.learn_absent(ask, applied, now)

    def learn_applies(self, policy: KnownPolicy, ask: Ask, applies: bool, now: float) -> bool:
        """Records whether a partial policy applies to the caller of a request, and reports whether that is new."""
        id = policy.id_by(policy.depends_on, ask)
        if id in self.applies and self.applies[id].applies == applies:
            return False
        self.applies.put(id, Entry((), applies, policy.access == "block"), now)
        return True

    def learn_policy(self, domain: str, described: Json, verdict: Verdict) -> KnownPolicy:
        id = domain, described.get("group"), described["name"], described.get("access")
        known, earlier = self.policies.get(domain, []), None
        for other in known:
            if other.id == id:
                if other.is_current(described, verdict):
                    return other
                earlier = other
        own = []
        for limit in described.get("limits", ()):
            status = status_at(verdict, limit["place"])
            own.append(KnownLimit(limit, status.limit_name, status.algorithm))
        policy = KnownPolicy(id, described, own, verdict.policy_version)
        if earlier:
            policy.response, policy.optional = earlier.response, earlier.optional
            policy.callers, policy.planless = earlier.callers, earlier.planless
        elif len(known) == MAX_POLICIES:
            earlier = min(known, key=lambda other: other.seen_at)
        self.policies[domain] = sorted([*(p for p in known if p is not earlier), policy], key=lambda p: p.rank)
        return policy

    def learn_counts(self, policy: KnownPolicy, limits: Sequence[Json], ask: Ask, verdict: Verdict, asked: float,
                     now: float) -> None:
        id = policy.key_id(ask)
        entry = self.told.get(id)
        if not entry or len(entry.counts) != len(limits):
            entry = self.assumed.pop(id, None)  # it may have permits
            if not entry or len(entry.counts) != len(limits):
                entry = Entry([Count() for _ in limits])
            self.told.put(id, entry, now)
        for count, limit, described in zip(entry.counts, policy.limits, limits):
            status = status_at(verdict, described["place"])
            count.learn(status, limit.cost(ask), asked, now)
            if ask.limit and ask.limit.anchor:  # its later windows follow no grid
                count.window_end = 0
            if status.algorithm == "concurrency":
                limit.ttl = max(limit.ttl, status.reset)
            if status.permit:
                self.hold(status.permit, Permit(limit.cost(ask), status.reset, now + status.reset, count), now)

    def hold(self, token: str, permit: Permit, now: float) -> None:
        """Counts a permit until it is released or expires."""
        count = permit.counted
        if count.permits and len(count.permits) >= count.limit:
            count.used(now)  # some must have expired
        count.permits = count.permits or set()
        count.permits.add(permit)
        self.permits.put(token, Entry(permit=permit), now)

    def take(self, charge: Charge, cost: float, now: float) -> str:
        """Counts a request that the client admits by itself, and returns its permit if it gets one."""
        if charge.limit.algorithm != "concurrency" or not cost:
            charge.counted.take(cost, now)
            return ""
        token, ttl = LOCAL_PREFIX + os.urandom(16).hex(), max(charge.limit.ttl, LEAST_TTL)
        self.hold(token, Permit(cost, ttl, now + ttl, charge.counted), now)
        return token

    def release(self, token: Hashable) -> None:
        permit = self.permits.pop(token, Entry()).permit
        if permit and permit.counted.permits:
            permit.counted.permits.discard(permit)

    def renew(self, token: str, now: float) -> float:
        """Counts a permit for another ttl and returns that, or 0 if it is no longer held."""
        permit = self.permits.get(token, Entry()).permit
        if not permit or permit.expires <= now:
            return 0
        permit.expires = now + permit.ttl
        return permit.ttl

    def learn_absent(self, ask: Ask, applied: list[KnownPolicy], now: float) -> None:
        """Draws conclusions from the known policies that fit a request and were not applied to it."""
        for policy in [p for p in self.policies.get(ask.domain, ()) if p not in applied]:
            if policy.access:
                self.applies.pop(policy.id_by(policy.depends_on, ask), None)
            elif not policy.fits(ask) or any(p.outranks(policy, ask) for p in applied):
                continue
            elif policy.partial and not policy.undescribed:
                policy.optional |= all(p.group != policy.group for p in applied)
                if self.learn_applies(policy, ask, False, now):
                    policy.planless += not any(p.is_plan or p.group == policy.group for p in applied)
            else:
                self.policies[ask.domain].remove(policy)

    def choose(self, ask: Ask) -> list[KnownPolicy]:
        """Returns the known policies that apply to a request. A record or list that decides is the only one."""
        if ask.limit:
            return [policy_of_limit(ask.domain, ask.limit)]
        chosen: dict[str, KnownPolicy] = {}  # by group
        uncertain = []
        fitting = [policy for policy in self.policies.get(ask.domain, ()) if policy.fits(ask)]
        for policy in sorted(fitting, key=lambda p: p.rank_for(ask)):
            if policy.group in chosen:
                continue
            applies = self.applies_to(policy, ask)
            if applies and policy.access:
                return [policy]
            if applies:
                chosen[policy.group] = policy
            elif applies is None and policy.limits and not policy.undescribed and not policy.admits_nothing:
                uncertain.append(policy)
        return self.with_most_generous(chosen, uncertain, ask)

    def with_most_generous(self, chosen: dict[str, KnownPolicy], uncertain: Sequence[KnownPolicy],
                           ask: Ask) -> list[KnownPolicy]:
        """Adds the most generous policy that may apply in each group in which the caller's plan is not known.

        A group with an optional policy is an exception for some callers, and is left out, except for its plans. Of the
        optional plans that are alone in their groups, a caller without another plan gets the most generous. Plans are
        left out too if most callers have had none.
        """
        known = {group for group, policy in chosen.items() if policy.partial or self.counted(policy, ask)}
        lacked = {policy.group for policy in uncertain if policy.optional}
        with_plan = sum(policy.callers for policy in uncertain if policy.is_plan)
        lone_plans = []
        for policy in (p for p in uncertain if p.group not in lacked or (p.is_plan and p.planless <= with_plan)):
            other = chosen.get(policy.group)
            if policy.optional and self.alone_in_group(policy, ask):
                lone_plans.append(policy)
            elif other is None or (policy.group not in known and policy.generosity > other.generosity):
                chosen[policy.group] = policy
        if lone_plans and not any(policy.is_plan for policy in chosen.values()):
            return [*chosen.values(), max(lone_plans, key=lambda plan: plan.generosity)]
        return list(chosen.values())

    def alone_in_group(self, policy: KnownPolicy, ask: Ask) -> bool:
        return not any(other is not policy and other.group == policy.group and other.fits(ask)
                       for other in self.policies[ask.domain])

    def applies_to(self, policy: KnownPolicy, ask: Ask) -> bool | None:
        """Reports whether a policy applies to a request that fits it, or None if no verdict has shown that."""
        if not policy.partial:
            return True
        entry = self.applies.get(policy.id_by(policy.depends_on, ask))
        if not entry and policy.access == "block":
            entry = self.applies.get(policy.id_by(policy.depends_on, ask, strip_path=True))
        return entry.applies if entry else self.counted(policy, ask) or None

    def counted(self, policy: KnownPolicy, ask: Ask) -> bool:
        return bool(policy.key) and policy.key_id(ask) in self.told

    def charges(self, policies: Sequence[KnownPolicy], ask: Ask, now: float) -> list[Charge]:
        charges = []
        for policy in (policy for policy in policies if policy.limits):
            id = policy.key_id(ask)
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
                table.pop(policy.key_id(ask), None)
