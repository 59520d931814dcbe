"""What the last verdicts said, for no_answer="local". docs/sdks.md has the rules."""

import copy
import os
from collections import OrderedDict
from collections.abc import Hashable, Sequence
from typing import NamedTuple

from ._count import Count, Permit
from ._domain import Domain
from ._known import TIER, Ask, KnownLimit, KnownPolicy, caller_id, policy_of_limit, status_at
from ._rules_file import RulesFiles
from ._verdict import LimitStatus, Verdict

MAX_DOMAINS = 1024
MAX_DEPENDENCIES = 64  # of a domain
MONTH_SPREAD = 0.2  # the share by which two windows of one calendar unit may differ
MAX_ENTRIES = 50_000  # of each table
EVICTION_SAMPLE = 8  # entries, of which a full table evicts the least used one
LOW_PRESSURE = 0.05  # an entry that has used less of its limits ends the sample
LOCAL_PREFIX = "local:"  # begins a permit that the client has given by itself, of which no node is told
LEAST_TTL = 1  # seconds of such a permit; a denial shows only a part of a limit's ttl

Choice = tuple[KnownPolicy, bool]  # a policy that applies, and whether a node might choose another one or none


class Entry(NamedTuple):
    """The counts of a key by the names of their limits, or what verdicts have shown of a caller, or a permit."""

    counts: dict[str, Count] = {}
    applies: dict[Hashable, bool] = {}  # by the ids of partial policies
    blocked: bool = False
    tier: str | None = None
    permit: Permit | None = None

    def pressure(self, now: float) -> float:
        held = self.permit is not None and self.permit.expires > now
        return max([2.0 if self.blocked or held else 0.0, *(count.pressure(now) for count in self.counts.values())])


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
    assumed: bool  # a node might choose another policy

    @property
    def needs_node(self) -> bool:
        """Whether the limit denies every request while no node responds."""
        return self.policy.fail_mode == "closed" or (self.limit.prepaid and self.policy.fail_mode != "open")


class Memory:
    """Its user holds a lock."""

    def __init__(self, files: RulesFiles, domains: dict[str, Domain]) -> None:
        self.files, self.domains = files, domains
        # The counts that nodes gave are apart from those of other keys, which therefore cannot evict them.
        self.told, self.assumed = Table(), Table()
        self.applies = Table()  # whether partial policies applied, by the attributes that they depend on
        self.tiers = Table()  # the callers that have had a verdict, with the tiers of their records
        self.permits = Table()  # those that the client holds

    def domain(self, name: str) -> Domain:
        """Returns what is known of a domain. A new one begins with the rules of its file, and may evict another."""
        if name not in self.domains:
            if len(self.domains) == MAX_DOMAINS:
                del self.domains[next(iter(self.domains))]
            self.files.load(self.domains.setdefault(name, Domain(name)))
        return self.domains[name]

    def learn(self, ask: Ask, verdict: Verdict, asked: float, now: float) -> None:
        domain, description = self.domain(ask.domain), verdict._description or {}
        domain.accepted, tag = True, description.get("rules", 0)
        if ask.limit:
            inline = policy_of_limit(ask.domain, ask.limit)
            return self.learn_count(inline, inline.limits[0], ask, verdict, asked, now)
        domain.version, applied, places = verdict.policy_version, [], set()
        for described in description.get("policies", ()):
            policy = domain.learn_policy(described, verdict, tag)
            applied.append(domain.policy(policy.id) or policy)
            for limit, numbers in zip(policy.limits, described.get("limits", ())):
                places.add(numbers["place"])
                self.learn_count(policy, limit, ask, status_at(verdict, numbers["place"]), asked, now)
        for place, status in enumerate(() if verdict._path_readings else (verdict, *verdict.others)):
            if place not in places and status.mode != "shadow" and (rule := domain.by_name.get(status.policy)):
                applied.append(rule)
                for limit in (limit for limit in rule.limits if limit.name == status.limit_name):
                    self.learn_count(rule, limit, ask, status, asked, now)
        if tag:
            domain.client_attribute = description.get("client_attribute", "")
        elif description:  # a node of v0.11.0 has no rules that would show the removal of a policy
            domain.described = {id: policy for id, policy in domain.described.items()
                                if policy.partial or not self.passed_over(domain, policy, ask, applied)}
        if domain.client_attribute in ask.attributes and (tag or not description):
            self.tiers.put(caller_id((domain.client_attribute,), ask), Entry(tier=description.get("tier")), now)
        self.learn_conditions(domain, ask, applied, now)

    def learn_count(self, policy: KnownPolicy, limit: KnownLimit, ask: Ask, status: LimitStatus, asked: float,
                    now: float) -> None:
        id = policy.key_id(ask)
        if not (entry := self.told.get(id)):
            self.told.put(id, entry := self.assumed.pop(id, None) or Entry({}), now)  # it may have permits
        count = entry.counts.get(limit.name) or entry.counts.setdefault(limit.name, Count())
        count.learn(status, limit.cost(ask), asked, now)
        count.stated = limit.limit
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

    def learn_conditions(self, domain: Domain, ask: Ask, applied: list[KnownPolicy], now: float) -> None:
        """Records which partial policies have applied. Of the others, it looks only at those that it would apply."""
        for policy in (policy for policy in applied if policy.partial):
            self.record(domain, policy, ask, True, now)
        shown = [domain.policy(id) for names in domain.dependencies
                 for id, applies in self.applies.get(caller_id(names, ask), Entry()).applies.items() if applies]
        for other in (*shown, *domain.assumed):
            if other and self.passed_over(domain, other, ask, applied):
                self.record(domain, other, ask, False, now)

    def passed_over(self, domain: Domain, policy: KnownPolicy, ask: Ask, applied: list[KnownPolicy]) -> bool:
        """Reports whether a policy would be among those that applied if a request had met its conditions."""
        return (not any(other.displaces(policy, ask) for other in applied) and policy.fits(ask)
                and policy.is_on(self.tier_of(domain, ask) or ""))

    def record(self, domain: Domain, policy: KnownPolicy, ask: Ask, applies: bool, now: float) -> None:
        if applies and policy.depends_on not in domain.dependencies:
            domain.dependencies = [*domain.dependencies[1 - MAX_DEPENDENCIES:], policy.depends_on]
        caller = caller_id(policy.depends_on, ask)
        entry = self.applies.get(caller, Entry())
        if entry.applies.get(policy.id) != applies:
            shown = {id: own for id, own in entry.applies.items() if domain.policy(id)} | {policy.id: applies}
            blocked = applies if policy.access == "block" else entry.blocked
            self.applies.put(caller, Entry(applies=shown, blocked=blocked), now)

    def tier_of(self, domain: Domain, ask: Ask) -> str | None:
        """Returns the caller's tier. It is not known if the request names none, and the caller may have a record."""
        if domain.client_attribute not in ask.attributes:
            return ask.attributes.get(TIER, "")
        entry = self.tiers.get(caller_id((domain.client_attribute,), ask))
        return entry.tier if entry and entry.tier is not None else ask.attributes.get(TIER, "" if entry else None)

    def choose(self, ask: Ask) -> list[Choice]:
        """Returns the known policies that apply to a request. A record or list that decides is the only one."""
        if ask.limit:
            return [(policy_of_limit(ask.domain, ask.limit), False)]
        domain, allowed = self.domain(ask.domain), None
        tier = self.tier_of(domain, ask)
        chosen: dict[str, Choice] = {}  # by group
        plans: dict[str, KnownPolicy | None] = {}  # the preferred one of each group in which an unknown tier may matter
        for policy in domain.fitting(ask):
            if policy.shadow or not policy.is_on(tier) or (policy.group in chosen and not policy.access):
                continue
            shown, plan = self.shown(policy, ask), plans.get(policy.group)
            assumed = policy.assume and all((name in ask.attributes) == has for name, has in policy.assume_if.items())
            if not (assumed if shown is None else shown):
                continue
            if policy.access == "block":
                return [(policy, False)]
            if policy.access:
                allowed = policy
            elif policy.tier and tier is None and not self.counted(policy, ask):
                plans[policy.group] = policy if policy.preference > (plan.preference if plan else 0) else plan
            else:
                chosen[policy.group] = plan if plan and not policy.tier else policy, not shown or policy.group in plans
        rest = [(plan, True) for group, plan in plans.items() if plan and group not in chosen]
        return [(allowed, False)] if allowed else [*chosen.values(), *rest]

    def shown(self, policy: KnownPolicy, ask: Ask) -> bool | None:
        """Reports whether a policy applies to a request that fits it, or None if no verdict has shown that."""
        if not policy.partial:
            return True
        as_sent, stripped = (self.applies.get(caller_id(policy.depends_on, ask, strip), Entry()).applies.get(policy.id)
                             for strip in (False, True))
        restricts = bool(policy.limits) or policy.access == "block"  # path parameters must not avoid it
        by_key = set(policy.depends_on) <= set(policy.key) and self.counted(policy, ask)  # the record may be evicted
        return as_sent if as_sent is not None else (restricts and stripped) or by_key or None

    def counted(self, policy: KnownPolicy, ask: Ask) -> bool:
        return bool(policy.key) and policy.key_id(ask) in self.told

    def charges(self, chosen: Sequence[Choice], ask: Ask, now: float) -> list[Charge]:
        """Returns the limits of some policies with the counts of a request. A peek adds no count and changes none."""
        charges = []
        for policy, assumed in (choice for choice in chosen if choice[0].limits):
            id = policy.key_id(ask)
            entry = self.told.get(id) or self.assumed.get(id)
            if not entry and not ask.peek:
                self.assumed.put(id, entry := Entry({}), now)
            counts = entry.counts if entry else {}
            for limit in policy.limits:
                count = counts.get(limit.name) or counts.setdefault(limit.name, Count())
                edited = count.stated != limit.limit and abs(count.window - limit.window) <= MONTH_SPREAD * count.window
                if ask.limit or not count.told_at or edited:  # the newest numbers decide
                    count = copy.copy(count) if ask.peek else count
                    count.renumber(limit.algorithm, limit.limit, limit.window)
                may_be_raised = not ask.limit and limit.window >= 86400  # by a record or a policy that only nodes know
                charges.append(Charge(policy, limit, count, (assumed or may_be_raised) and not count.told_at))
        return charges

    def forget(self, ask: Ask) -> None:
        for policy, _ in self.choose(ask):
            for table in self.told, self.assumed:
                table.pop(policy.key_id(ask), None)
