"""Keeps what the nodes count for one request equal to its latest cost."""

import threading

from ._core import Core
from ._errors import BadRequest, WeirError
from ._request import Subject
from ._verdict import Json, Verdict

CORRECTION_PAUSE = 0.25  # seconds in which further changes of a settled cost are collected
NOTHING: Json = {"hits": 0}


class Account:
    """One reservation. Its first cost is a settlement, and each later one corrects the one before."""

    def __init__(self, core: Core, verdict: Verdict, subject: Subject, hits: int) -> None:
        self.core, self.io, self.verdict, self.subject, self.hits = core, core.io, verdict, subject, hits
        self.reservation, self.revision = verdict.reservation, 0
        self.lock = threading.Lock()  # guards wanted and busy
        self.wanted: Json = {}
        self.counted: Json = {}
        self.busy = False

    def want(self, cost: Json) -> bool:
        """Records a cost, and reports whether the caller must now run settle."""
        with self.lock:
            if cost and (self.reservation or self.verdict.local or self.busy or cost != NOTHING):
                self.wanted = cost
            due = not self.busy and self.wanted != self.counted
            self.busy |= due
            return due

    async def settle_soon(self, cost: Json) -> None:
        due = self.want(cost)
        if due:
            await self.core.detach(self.settle(self.core.retries_since()), self.verdict)

    async def settle(self, since: float) -> None:
        while True:
            if self.revision:
                await self.io.sleep(CORRECTION_PAUSE)
            cost = self.wanted
            try:
                await self.send(cost, since)
            except WeirError as error:
                self.core.report(type(error)(f"a cost was not settled: {error}"))
                if not isinstance(error, BadRequest):
                    return  # it stays busy, since a correction needs to know what was counted
            with self.lock:
                if self.wanted == cost:
                    self.wanted, self.busy = self.counted, False
                    return
            since = self.core.retries_since()

    async def send(self, cost: Json, since: float) -> None:
        if self.verdict._admitted:
            self.verdict._admitted.settle(cost)
            self.verdict._admitted.local.backlog.send_soon(self.core.io)
            self.counted = cost
            return
        self.reservation = self.reservation or await self.core.reserve_nothing(self.subject, self.hits, since)
        correction = {"revision": self.revision, "previous": self.counted} if self.revision else {}
        await self.core.settle(self.reservation, cost | correction, since)
        self.counted, self.revision = cost, self.revision + 1
