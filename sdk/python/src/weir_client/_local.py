"""no_answer="local": deciding by the last verdicts. docs/sdks.md has the rules."""

import math
import os
import threading
import time
from collections.abc import Awaitable, Callable, Sequence
from decimal import Decimal

from ._backlog import Backlog, Report
from ._batch import Result
from ._check_id import Sent, sent_in
from ._errors import Refused, Unavailable
from ._io import IO
from ._known import Ask, KnownPolicy
from ._memory import Charge, Memory
from ._verdict import Json, LimitStatus, Verdict

MARKED: Json = {"degraded": True, "degraded_reason": "no_answer"}

Send = Callable[[Json], Awaitable[Sequence[Result]]]  # it sends requests with further flags


class Admitted:
    """A request that was admitted without a node. A settlement changes what is reported of it."""

    def __init__(self, local: "Local", ask: Ask, charges: Sequence[Charge], at: float, sent: Sent | None) -> None:
        self.local, self.estimate, self.ask, self.charges, self.at = local, ask, ask, charges, at
        self.report = self.owe(sent)

    def owe(self, sent: Sent | None = None) -> Report | None:
        only_permits = self.charges and all(charge.limit.algorithm == "concurrency" for charge in self.charges)
        return None if only_permits else self.local.backlog.add(self.ask, self.charges, self.at, sent)

    def settle(self, cost: Json) -> None:
        with self.local.lock:
            settled, now = self.settled(cost), time.monotonic()
            for _, limit, count in self.charges:
                count.take(limit.cost(settled) - limit.cost(self.ask), now)
            if self.report:
                self.local.backlog.withdraw(self.report, self.ask.hits)
            self.local.backlog.settled(now)
            self.ask = settled
            self.report = self.owe()

    def settled(self, cost: Json) -> Ask:
        """Returns the request that would have had a cost."""
        ask, amounts, hits = self.estimate, dict(cost.get("costs", {})), cost.get("hits")
        weights = [charge.limit.weights for charge in self.charges]
        prices = {name: price for one in weights for name, price in one.items()
                  if name in amounts or name in ask.attributes}
        if hits is not None and not amounts and prices:  # one number is the cost of the attributes
            amounts = {"*": 0, min(prices): hits / max(prices[min(prices)], 1e-9)}
            hits = None if hits else 0
        if "*" in amounts:
            amounts = dict.fromkeys(prices, amounts.pop("*")) | amounts
        texts = {name: str(math.ceil(amount)) if {name: 1} in weights else
                 format(Decimal(f"{amount:.9f}").normalize(), "f") for name, amount in amounts.items()}
        return ask._replace(attributes=ask.attributes | texts, hits=ask.hits if hits is None else math.ceil(hits))


def without_counts(policies: Sequence[KnownPolicy], charges: Sequence[Charge]) -> Verdict | None:
    """Returns the verdict on a request that no count decides."""
    if policies and policies[0].access:
        blocked = policies[0].access == "block"
        return Verdict(allowed=not blocked, reason="blocked" if blocked else "exempt", by=policies[0].name, **MARKED)
    if any(charge.needs_node for charge in charges):
        return Verdict(allowed=False, reason="unavailable", **MARKED)
    return None if charges else Verdict(reason="exempt" if policies else "no_policy", **MARKED)


def by_counts(charges: Sequence[Charge], waits: Sequence[float], permits: Sequence[str], now: float) -> Verdict:
    """Returns the verdict of the longest denial, or else of the limit with the least room."""
    statuses = []
    for (policy, limit, count), wait, permit in zip(charges, waits, permits):
        status = LimitStatus(not wait, policy.name, limit.name, retry_after=wait, permit=permit, **MARKED)
        count.describe(status, now)
        statuses.append((status, policy))
    statuses.sort(key=lambda pair: (pair[0].retry_after >= 0, -pair[0].retry_after, pair[0].remaining))
    (first, policy), *rest = statuses
    return Verdict(**vars(first), reason="ok" if first.allowed else "limited", policy_version=policy.version,
                   others=[status for status, _ in rest], response=None if first.allowed else policy.response)


class Local:
    """The memory and the backlog of one client in one process."""

    def __init__(self, backlog: Backlog, starts_closed: bool, memory: Memory | None = None) -> None:
        self.pid, self.memory, self.backlog = os.getpid(), memory or Memory(), backlog
        self.starts_closed = starts_closed  # the requests of a domain are denied until it has had a verdict
        self.lock = threading.Lock()  # guards the memory

    def forked(self) -> "Local":
        """Returns that of a child process, which keeps policies and counts. Reports and permits stay the parent's."""
        for token in list(self.memory.permits):
            self.memory.release(token)
        return Local(Backlog(self.backlog.cluster, self.backlog.report), self.starts_closed, self.memory)

    async def check(self, io: IO, asks: Sequence[Ask], send: Send, together: bool) -> Sequence[Result]:
        """Has nodes decide requests and remembers their verdicts. It decides those that get no answer."""
        try:
            results = list(await self.remembered(asks, send))
        except (Unavailable, Refused) as error:
            results = [error] * len(asks)
        errors = {i: result for i, result in enumerate(results) if isinstance(result, (Unavailable, Refused))}
        for group in [list(errors)] if together and errors else [[i] for i in errors]:
            cause = errors[group[0]]
            self.backlog.report(type(cause)(f"requests are limited by the last verdicts: {cause}"))
            sent = [sent_in(errors[i], i) for i in group]
            for i, verdict in zip(group, self.decide([asks[i] for i in group], sent)):
                results[i] = verdict
        self.backlog.send_soon(io)
        return results

    async def remembered(self, asks: Sequence[Ask], send: Send) -> Sequence[Result]:
        """Has nodes decide requests, and remembers their verdicts."""
        asked = time.monotonic()
        results = await send({"describe": True})
        with self.lock:
            for ask, result in zip(asks, results):
                if isinstance(result, Verdict):
                    self.memory.learn(ask, result, asked, time.monotonic())
        return results

    def forget(self, ask: Ask) -> None:
        with self.lock:
            self.memory.forget(ask)

    def release(self, permits: Sequence[str]) -> None:
        with self.lock:
            for permit in permits:
                self.memory.release(permit)

    def renew(self, permits: Sequence[str]) -> float:
        """Counts permits for another ttl. Returns the time until the first expires, or 0 if one is no longer held."""
        with self.lock:
            return min([self.memory.renew(permit, time.monotonic()) for permit in permits])

    def decide(self, asks: Sequence[Ask], sent: Sequence[Sent | None]) -> list[Verdict]:
        """Takes the hits of all requests or of none."""
        with self.lock:
            now = time.monotonic()
            chosen = [self.memory.choose(ask) for ask in asks]
            charged = [self.memory.charges(policies, ask, now) for policies, ask in zip(chosen, asks)]
            uncounted = list(map(self.without_counts, asks, chosen, charged))
            waits = self.waits(asks, charged, now)
            fit = [not any(own) if verdict is None else verdict.allowed for verdict, own in zip(uncounted, waits)]
            taken = all(fits or ask.peek for fits, ask in zip(fit, asks))
            verdicts = []
            for ask, charges, verdict, own, check in zip(asks, charged, uncounted, waits, sent):
                counts = taken and not ask.peek
                permits = [self.memory.take(one, one.limit.cost(ask), now) if counts else "" for one in charges]
                verdict = by_counts(charges, own, permits, now) if verdict is None else verdict
                verdict.local, verdict._admitted = True, Admitted(self, ask, charges, now, check) if counts else None
                verdicts.append(verdict)
            return verdicts

    def without_counts(self, ask: Ask, policies: Sequence[KnownPolicy], charges: Sequence[Charge]) -> Verdict | None:
        if self.starts_closed and not ask.limit and ask.domain not in self.memory.policies:
            return Verdict(allowed=False, reason="unavailable", **MARKED)
        return without_counts(policies, charges)

    def waits(self, asks: Sequence[Ask], charged: Sequence[Sequence[Charge]], now: float) -> list[list[float]]:
        """Returns the retry time of each charge. The costs of requests that meet one count add up."""
        sums: dict[int, float] = {}
        waits: list[list[float]] = []
        for ask, charges in zip(asks, charged):
            waits.append([])
            for policy, limit, count in charges:
                cost = limit.cost(ask)
                if not ask.peek:
                    cost = sums[id(count)] = sums.get(id(count), 0) + cost
                fails_open = policy.fail_mode == "open" and math.isfinite(cost)
                waits[-1].append(0 if fails_open else count.retry_after(cost, now))
        return waits
