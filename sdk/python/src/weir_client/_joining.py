"""Decides which requests share a late report, so that the backlog grows with keys and not with requests."""

import hashlib
import math
import time
from collections.abc import Iterable

from ._domain import Domain
from ._known import Ask, KnownLimit, KnownPolicy
from ._request import encode

# The shares of the backlog's bounds up to which a request gets a new report, by the limits that it may meet.
# So a flood under short limits displaces no quota, and one under quotas no bill.
NO_LIMIT, SHORT_LIMIT, QUOTA, METERED = 0.5, 1, 1.5, 2
PERIOD = 900  # seconds, which divide the days of all time zones; no report has requests of two such periods


def room_for(limits: Iterable[KnownLimit]) -> float:
    return max((METERED if one.metered else QUOTA if one.prepaid or one.window >= 86400 else SHORT_LIMIT
                for one in limits), default=NO_LIMIT)


def candidates(domain: Domain, ask: Ask) -> list[KnownPolicy]:
    """Returns the policies that a request fits, in each group up to the first that applies for certain."""
    found, decided = [], set[str]()
    for policy in (p for p in domain.fitting(ask) if p.access or p.group not in decided):
        found.append(policy)
        if not (policy.access or policy.partial or policy.tier or policy.shadow or policy.start or policy.until):
            decided.add(policy.group)
    return found


class Joining:
    """How a request that was admitted at a time is reported."""

    def __init__(self, domain: Domain, ask: Ask, limits: list[KnownLimit], crowded: bool, at: float) -> None:
        unknown = not ask.limit and not (domain.tag or (domain.rules and crowded))  # it may meet any policy
        policies = [] if unknown or ask.limit else candidates(domain, ask)
        limits = limits + [limit for policy in policies for limit in policy.limits]
        self.room, self.attributes = room_for(limits), ask.attributes  # of a new report
        self.may_be_metered = unknown or self.room == METERED
        lasts = max((max(limit.window, 1) for limit in limits), default=PERIOD)
        self.expires = math.inf if unknown or self.room >= QUOTA else at + lasts  # its hits matter until then
        narrows = crowded and self.room >= QUOTA and bool(policies)
        lasting = {policy.group for policy in policies if room_for(policy.limits) >= QUOTA}
        policies = [policy for policy in policies if not narrows or policy.group in lasting]
        compared = [*domain.rules.get("report_by", ()), *(name for policy in policies for name in policy.depends_on),
                    *(name for policy in policies for limit in policy.limits for name in limit.weights)]
        if narrows:
            kept = set(compared).union(*(policy.reads() for policy in policies))
            self.attributes = {n: v for n, v in ask.attributes.items() if n in kept or n.startswith("weir.")}
        alike = encode(ask.domain, ask.limit or ask.attributes, 1, {}) if unknown or ask.limit else (
            [(p.key_id(ask), p.rank_for(ask)) for p in policies], [ask.attributes.get(name) for name in compared])
        period = (time.time() - time.monotonic() + at) // PERIOD
        self.id = hashlib.blake2b(ascii((period, ask.domain, alike)).encode(), digest_size=16).digest()
