"""Keeps settlements and cancels until a node responds."""

import asyncio
import atexit
import functools
import math
import os
import threading
from collections import deque
from collections.abc import Awaitable, Callable

from ._call import Call
from ._cluster import Cluster
from ._errors import Unavailable, WeirError
from ._io import IO, Blocking, run
from ._verdict import Json

MAX_KEPT = 10_000
RETRY = 1  # seconds after a failed attempt

Send = Callable[[Call], Awaitable[Json]]
# A Delivery makes its calls with the given function. It is called again if it raises Unavailable.
Delivery = Callable[[Send], Awaitable[object]]

SENDING: set["Outbox"] = set()  # those that have deliveries, also if the program has dropped their clients


@atexit.register
def flush_at_exit() -> None:
    for outbox in SENDING.copy():
        if isinstance(outbox.io, Blocking) and outbox.io.pid == os.getpid():
            run(outbox.flush("exited"))


class Outbox:
    """The deliveries of one process and event loop. After REPEAT_TIME, they are retried one at a time."""

    def __init__(self, cluster: Cluster, io: IO, report: Callable[[WeirError], None]) -> None:
        self.cluster, self.io, self.report = cluster, io, report
        self.lock = threading.Lock()  # guards kept, and the outbox's place in SENDING
        self.kept: deque[tuple[Delivery, str]] = deque()

    async def deliver(self, delivery: Delivery, failure: str, since: float) -> bool:
        """Retries until REPEAT_TIME after since, and then keeps the delivery. It reports whether that has ended."""
        try:
            await delivery(functools.partial(self.cluster.persist, self.io, since=since))
        except WeirError as error:
            if isinstance(error, Unavailable) and len(self.kept) < MAX_KEPT:
                self.keep(delivery, failure)
                return False
            self.report(type(error)(f"{failure}: {error}"))
        return True

    def keep(self, delivery: Delivery, failure: str) -> None:
        with self.lock:
            self.kept.append((delivery, failure))
            if self in SENDING:
                return
            SENDING.add(self)
        self.io.watch(self.keep_sending())

    async def keep_sending(self) -> None:
        while True:
            try:
                await self.io.sleep(RETRY)
                self.io.jobs.add(self)  # so that close waits for the attempt
                await self.send_kept()
            except BaseException as error:
                SENDING.discard(self)
                if isinstance(error, asyncio.CancelledError):
                    self.give_up("the event loop ended")
                raise
            finally:
                self.io.jobs.discard(self)
            with self.lock:
                if not self.kept:
                    return SENDING.discard(self)

    async def send_kept(self) -> None:
        """Makes one attempt of each delivery, until one fails. That one goes behind the others."""
        while True:
            with self.lock:
                oldest = self.kept.popleft() if self.kept else None
            if not oldest or not await self.deliver(*oldest, -math.inf):
                return

    async def flush(self, ending: str) -> None:
        await self.send_kept()
        self.give_up(ending)

    def give_up(self, ending: str) -> None:
        with self.lock:
            lost, self.kept = len(self.kept), deque()
        if lost:
            self.report(WeirError(f"{ending} before {lost} settlements were sent, so their estimates stay counted"))
