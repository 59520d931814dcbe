"""no_answer="local": deciding by the rules and the last verdicts, as docs/internals/writing-a-client.md describes."""

import math
import os
import threading
import time
from collections.abc import Awaitable, Callable, Sequence
from decimal import Decimal

from ._backlog import Backlog, Report
from ._batch import Result
from ._check_id import Sent, sent_in
from ._errors import NoRules, Refused, Unavailable
from ._fetcher import Fetcher
from ._io import IO
from ._known import Ask
from ._memory import Charge, Choice, Memory
from ._verdict import Json, LimitStatus, Verdict

MARKED: Json = {"degraded": True, "degraded_reason": "no_answer"}
ASSUMED_RETRY = 5  # most seconds to wait after a denial by a policy that may not be the caller's

Send = Callable[[Json], Awaitable[Sequence[Result]]]  # it sends requests with further flags


class Admitted:
    """A request that was admitted without a node. A settlement changes what is reported of it."""

    def __init__(self, local: "Local", ask: Ask, charges: Sequence[Charge], at: float, sent: Sent | None) -> None:
        self.local, self.estimate, self.ask, self.charges, self.at = local, ask, ask, charges, at
        self.report = self.owe(sent)

    def owe(self, sent: Sent | None = None) -> Report | None:
        only_permits = self.charges and all(charge.limit.algorithm == "concurrency" for charge in self.charges)
        domain, limits = self.local.memory.domain(self.ask.domain), [charge.limit for charge in self.charges]
        return None if only_permits else self.local.backlog.add(domain, self.ask, limits, self.at, sent)

    def settle(self, cost: Json) -> None:
        with self.local.lock:
            settled, now = self.settled(cost), time.monotonic()
            for _, limit, count, _ in self.charges:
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


def without_counts(chosen: Sequence[Choice], charges: Sequence[Charge]) -> Verdict | None:
    """Returns the verdict on a request that no count decides."""
    if chosen and (first := chosen[0][0]).access:
        blocked = first.access == "block"
        return Verdict(allowed=not blocked, reason="blocked" if blocked else "exempt", by=first.name, **MARKED)
    if any(charge.needs_node for charge in charges):
        return Verdict(allowed=False, reason="unavailable", **MARKED)
    return None if charges else Verdict(reason="exempt" if chosen else "no_policy", **MARKED)


def by_counts(charges: Sequence[Charge], waits: Sequence[float], permits: Sequence[str], now: float) -> Verdict:
    """Returns the verdict of the longest denial, or else of the limit with the least room."""
    statuses = []
    for (policy, limit, count, _), wait, permit in zip(charges, waits, permits):
        status = LimitStatus(not wait, policy.name, limit.name, retry_after=wait, permit=permit, **MARKED)
        count.describe(status, now)
        statuses.append((status, policy))
    statuses.sort(key=lambda pair: (pair[0].retry_after >= 0, -pair[0].retry_after, pair[0].remaining))
    (first, policy), *rest = statuses
    return Verdict(**vars(first), reason="ok" if first.allowed else "limited", others=[status for status, _ in rest],
                   response=None if first.allowed else policy.response)


class Local:
    """The memory and the backlog of one client in one process."""

    def __init__(self, backlog: Backlog, starts_closed: bool, memory: Memory) -> None:
        self.pid, self.memory, self.backlog = os.getpid(), memory, backlog
        self.peeks = Memory(memory.files, memory.domains)  # a peek may have other numbers than the key's checks
        self.starts_closed = starts_closed  # the requests of a domain are denied until it has rules or a verdict
        self.lock = threading.RLock()  # guards the memories; on_error may be called while it is held
        self.fetcher = Fetcher(backlog.cluster, memory, self.lock)

    def forked(self) -> "Local":
        """Returns that of a child process, which keeps policies and counts. Reports and permits stay the parent's."""
        for token in list(self.memory.permits):
            self.memory.release(token)
        return Local(Backlog(self.backlog.cluster, self.backlog.report), self.starts_closed, self.memory)

    async def check(self, io: IO, asks: Sequence[Ask], send: Send, together: bool) -> Sequence[Result]:
        """Has nodes decide requests and remembers their verdicts. It decides those that get no answer.

        It raises Refused for a key that was never accepted. If that holds only for some requests, those are denied.
        """
        try:
            results = list(await self.remembered(asks, send))
        except (Unavailable, Refused) as error:
            results = [error] * len(asks)
        errors = {i: result for i, result in enumerate(results) if isinstance(result, (Unavailable, Refused))}
        refused = [i for i, error in errors.items() if type(error) is Refused and self.is_new(asks[i])]
        for i in refused:
            self.backlog.report(mistake := Refused(f"the key is refused, and the client has no rules: {errors.pop(i)}"))
            if len(refused) == len(asks):
                raise mistake
            results[i] = Verdict(allowed=False, reason="unavailable", **MARKED)
        for group in [list(errors)] if together and errors else [[i] for i in errors]:
            cause, unlimited = errors[group[0]], not self.starts_closed and self.lacks_policies(asks[group[0]])
            self.backlog.report(NoRules(f"requests pass without a limit, because the client has no rules: {cause}")
                                if unlimited else type(cause)(f"requests are limited by the last verdicts: {cause}"))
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
                if isinstance(result, Verdict) and result.reason != "unavailable":
                    (self.peeks if ask.peek else self.memory).learn(ask, result, asked, time.monotonic())
                    if not ask.limit:
                        self.fetcher.see(self.memory.domain(ask.domain), result._description)
        return results

    def is_new(self, ask: Ask) -> bool:
        with self.lock:
            return not (domain := self.memory.domain(ask.domain)).rules and not domain.accepted

    def lacks_policies(self, ask: Ask) -> bool:
        with self.lock:
            return not ask.limit and not (domain := self.memory.domain(ask.domain)).rules and domain.version is None

    def forget(self, ask: Ask) -> None:
        with self.lock:
            self.memory.forget(ask)
            self.peeks.forget(ask)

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
            uncounted, charged = zip(*(self.choose(ask, now) for ask in asks))
            waits = self.waits(asks, charged, now)
            fit = [not any(own) if verdict is None else verdict.allowed for verdict, own in zip(uncounted, waits)]
            taken = all(fits or ask.peek for fits, ask in zip(fit, asks))
            verdicts = []
            for ask, charges, verdict, own, check in zip(asks, charged, uncounted, waits, sent):
                counts = taken and not ask.peek
                permits = [self.memory.take(one, one.limit.cost(ask), now) if counts else "" for one in charges]
                verdict = by_counts(charges, own, permits, now) if verdict is None else verdict
                verdict.local, verdict._admitted = True, Admitted(self, ask, charges, now, check) if counts else None
                verdict.policy_version = 0 if ask.limit else self.memory.domain(ask.domain).version or 0
                verdicts.append(verdict)
            return verdicts

    def choose(self, ask: Ask, now: float) -> tuple[Verdict | None, list[Charge]]:
        """Returns the verdict on a request if no count decides it, and its limits.

        Earlier peeks decide a peek that checks would allow, if they deny it or if checks have told nothing.
        """
        if self.starts_closed and self.lacks_policies(ask):
            return Verdict(allowed=False, reason="unavailable", **MARKED), []
        found = []
        for memory in (self.memory, self.peeks) if ask.peek else (self.memory,):
            charges = memory.charges(chosen := memory.choose(ask), ask, now)
            found.append((verdict := without_counts(chosen, charges), charges))
            if ask.peek and (any(self.waits([ask], [charges], now)[0]) if verdict is None else
                             not verdict and (memory is self.memory or verdict.reason == "blocked")):
                return found[-1]
        return next((one for one in found if any(charge.counted.told_at for charge in one[1])), found[0])

    def waits(self, asks: Sequence[Ask], charged: Sequence[Sequence[Charge]], now: float) -> list[list[float]]:
        """Returns the retry time of each charge. The costs of requests that meet one count add up."""
        sums: dict[int, float] = {}
        waits: list[list[float]] = []
        for ask, charges in zip(asks, charged):
            waits.append([])
            for policy, limit, count, assumed in charges:
                cost = limit.cost(ask)
                if not ask.peek:
                    cost = sums[id(count)] = sums.get(id(count), 0) + cost
                fails_open = policy.fail_mode == "open" and math.isfinite(cost)
                wait = 0 if fails_open else count.retry_after(cost, now)
                waits[-1].append(ASSUMED_RETRY if assumed and not 0 <= wait <= ASSUMED_RETRY else wait)
        return waits
