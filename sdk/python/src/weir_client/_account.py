"""Keeps what the nodes count for one request equal to its latest cost."""

import threading

from ._call import Call
from ._core import Core, settle_call
from ._errors import BadRequest
from ._outbox import Send
from ._request import Subject, encode
from ._verdict import Json, Verdict

CORRECTION_PAUSE = 0.25  # seconds in which further changes of a settled cost are collected
NOTHING: Json = {"hits": 0}
AS_RESERVED: Json = {"costs": {"=": 0}}


def empty_reservation(domain: str, subject: Subject, hits: int) -> str:
    """Returns the check that reserves no hits."""
    return encode(domain, subject, hits or 1, {"peek": True, "reserve": True} | ({} if hits else {"free": True}))


class Account:
    """One reservation. Its first cost is a settlement, and each later one corrects the one before."""

    def __init__(self, core: Core, verdict: Verdict, subject: Subject, hits: int) -> None:
        self.core, self.io, self.local, self.admitted = core, core.io, verdict.local, verdict._admitted
        # check gets a reservation for a request that was served without one.
        self.check = "" if verdict.reservation or self.admitted else empty_reservation(core.domain, subject, hits)
        self.reservation, self.revision = verdict.reservation, 0
        self.lock = threading.Lock()  # guards wanted and busy
        self.wanted: Json = {}
        self.counted: Json = {}
        self.busy = False  # it stays set after a failure, since a correction needs to know what was counted
        self.pending: tuple[Json, Call] | None = None  # the cost and the call that may have arrived

    def want(self, cost: Json) -> bool:
        """Records a cost, and reports whether the caller must now run settle."""
        with self.lock:
            if cost and (self.reservation or self.local or self.busy or cost != NOTHING):
                self.wanted = cost
            due = not self.busy and self.wanted != self.counted
            self.busy |= due
            return due

    async def settle_soon(self, cost: Json, verdict: Verdict) -> None:
        due = self.want(cost)
        if due:
            await self.core.detach(self.settle(self.core.retries_since()), verdict)

    async def settle(self, since: float) -> None:
        size = len(self.check) + 3 * len(self.reservation)  # both bodies of the pending call repeat the reservation
        await self.core.outbox.deliver(self.catch_up, size, "a cost was not settled", since)

    async def catch_up(self, send: Send) -> None:
        """Sends costs until the latest one is counted."""
        while True:
            if self.revision and not self.pending:
                await self.io.sleep(CORRECTION_PAUSE)
            cost = self.pending[0] if self.pending else self.wanted
            try:
                await self.count(cost, send)
            except BadRequest as error:
                self.core.report(BadRequest(f"a cost was not settled: {error}"))
            self.pending = None
            with self.lock:
                if self.wanted == cost:
                    self.wanted, self.busy = self.counted, False
                    return

    async def count(self, cost: Json, send: Send) -> None:
        if self.admitted:
            self.admitted.settle(cost)
            self.admitted.local.backlog.send_soon(self.core.io)
            self.counted = cost
            return
        self.reservation = self.reservation or await self.reserve_nothing(send)
        correction = {"revision": self.revision, "previous": self.counted} if self.revision else {}
        self.pending = self.pending or (cost, settle_call(self.reservation, cost | correction))
        if self.reservation:
            await send(self.pending[1])
        self.counted, self.revision = cost, self.revision + 1

    async def reserve_nothing(self, send: Send) -> str:
        """Returns a reservation for a request that was served without one. It has taken no hits."""
        call = Call("POST /v1/check", self.check, True, "allowed")
        return str((await send(call)).get("reservation", ""))
