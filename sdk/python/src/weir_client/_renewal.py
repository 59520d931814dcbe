"""Renews permits for as long as their holders work."""

import math
import time
import weakref
from collections.abc import Callable
from dataclasses import dataclass

from ._call import Call
from ._cluster import Cluster
from ._errors import PermitLost, WeirError
from ._io import IO
from ._memory import LOCAL_PREFIX
from ._request import to_json
from ._verdict import Verdict

TICK = 0.02  # seconds between two looks for renewals that are due


@dataclass
class Renewal:
    verdict: "weakref.ref[Verdict]"  # the permits of a verdict that nobody has kept are left to expire
    permits: list[str]
    io: IO
    due: float
    expires: float
    on_lost: Callable[[], object] | None
    failure: str = "it has expired"


class Renewer:
    """Renews each permit after a third of its ttl. Threads share it without a lock: a race costs one more renewal."""

    def __init__(self, cluster: Cluster, report: Callable[[WeirError], None],
                 renew_locally: Callable[[list[str]], float]) -> None:
        self.cluster, self.report = cluster, report
        self.renew_locally = renew_locally  # in the counts of no_answer="local"; it returns the ttl
        self.held: dict[str, Renewal] = {}  # by the first permit of each verdict
        self.running: set[IO] = set()

    def keep(self, io: IO, verdict: Verdict, on_lost: Callable[[], object] | None = None) -> None:
        """Starts to renew the permits of a verdict that has just arrived. It must have some."""
        permits = verdict.permits
        # Each permit is the newest of its limit, so the limit is whole again when it expires.
        ttl, now = min(status.reset for status in (verdict, *verdict.others) if status.permit), time.monotonic()
        self.held[permits[0]] = Renewal(weakref.ref(verdict), permits, io, now + ttl / 3, now + ttl, on_lost)
        self.start(io)

    def stop(self, verdict: Verdict) -> None:
        for permit in verdict.permits:
            self.held.pop(permit, None)

    def close(self, io: IO) -> None:
        for renewal in self.of(io):
            self.lose(renewal, "the client is closed")

    def start(self, io: IO) -> None:
        if io not in self.running and self.of(io):
            self.running.add(io)
            io.watch(self.schedule(io))

    def of(self, io: IO) -> list[Renewal]:
        return [renewal for renewal in self.held.copy().values() if renewal.io is io]

    async def schedule(self, io: IO) -> None:
        """Starts the renewals of one IO when they are due, and ends when it holds no permit."""
        try:
            while renewals := self.of(io):
                for renewal in renewals:
                    if time.monotonic() >= renewal.due:
                        renewal.due = math.inf
                        io.watch(self.renew(renewal))
                await io.sleep(TICK)
        finally:
            self.running.discard(io)
        self.start(io)  # another thread may have added a permit just now

    async def renew(self, renewal: Renewal) -> None:
        asked, body = time.monotonic(), to_json({"permits": renewal.permits})
        if renewal.verdict() is None:
            self.held.pop(renewal.permits[0], None)
            return
        if asked >= renewal.expires:
            return self.lose(renewal, renewal.failure)
        answer = {"ttl": self.renew_locally(renewal.permits)}
        try:
            deadline = min(asked + self.cluster.timeout, renewal.expires)
            if not renewal.permits[0].startswith(LOCAL_PREFIX):
                answer = await self.cluster.call(renewal.io, Call("POST /v1/renew", body, True, "ttl"), deadline)
        except WeirError as error:
            renewal.failure = str(error)
            renewal.due = time.monotonic() + min((renewal.expires - time.monotonic()) / 4, 1)
            return
        if answer["ttl"] == 0:
            return self.lose(renewal, "it has expired, or its node has lost it")
        renewal.expires, renewal.due = asked + answer["ttl"], asked + answer["ttl"] / 3

    def lose(self, renewal: Renewal, why: str) -> None:
        """Tells the holder, unless it has released the permits meanwhile."""
        verdict, held = renewal.verdict(), self.held.pop(renewal.permits[0], None)
        if verdict is None or held is None:
            return
        verdict.lost = True
        self.report(PermitLost(f"a permit was lost, so others may have its place: {why}"))
        if renewal.on_lost:
            renewal.on_lost()
