"""Keeps settlements and cancels until a node responds."""

import asyncio
import atexit
import functools
import math
import os
import threading
import time
from collections import deque
from collections.abc import Awaitable, Callable

from ._call import Call
from ._cluster import REPEAT_TIME, Cluster
from ._errors import Unavailable, WeirError
from ._io import IO, Blocking, run
from ._verdict import Json

MAX_SIZE = 64 << 20  # estimated bytes of all kept deliveries
OVERHEAD = 1024  # estimated bytes of a kept delivery without its strings
MAX_RETRYING = 16  # deliveries with retries of their own; further ones are kept after one attempt
SENDERS = 8  # that send the kept deliveries once a node responds
RETRY = 1  # seconds after a failed attempt
LAST_ATTEMPTS_TIME = 2  # seconds for which a closing client goes on with its last attempts while no node responds

Send = Callable[[Call], Awaitable[Json]]
# A Delivery makes its calls with the given function. It is called again if it raises Unavailable.
# It may be kept for long, so it must not refer to the request that has caused it.
Delivery = Callable[[Send], Awaitable[object]]

SENDING: set["Outbox"] = set()  # those that have deliveries, also if the program has dropped their clients


@atexit.register
def flush_at_exit() -> None:
    for outbox in SENDING.copy():
        if isinstance(outbox.io, Blocking) and outbox.io.pid == os.getpid():
            run(outbox.flush("exited"))


class Outbox:
    """The deliveries of one process and event loop. While no node responds, one kept one is attempted per second."""

    def __init__(self, cluster: Cluster, io: IO, report: Callable[[WeirError], None]) -> None:
        self.cluster, self.io, self.report = cluster, io, report
        self.retrying, self.senders = threading.Semaphore(MAX_RETRYING), threading.Semaphore(SENDERS)
        self.lock = threading.Lock()  # guards the fields below, and the outbox's place in SENDING
        self.kept: deque[tuple[Delivery, int, str]] = deque()
        self.size = 0  # of the kept deliveries, including those that are being sent
        self.retry_until = 0.0  # flush retries until then, for the deliveries that had no retries of their own

    async def deliver(self, delivery: Delivery, size: int, failure: str, since: float) -> None:
        """Sends a delivery whose strings have size bytes. Its retries end REPEAT_TIME after since, and it is kept."""
        retries = self.retrying.acquire(blocking=False)
        try:
            await delivery(functools.partial(self.cluster.persist, self.io, since=since if retries else -math.inf))
        except WeirError as error:
            retry_until = 0 if retries else since + REPEAT_TIME
            if not (isinstance(error, Unavailable) and self.keep(delivery, OVERHEAD + size, failure, retry_until)):
                self.report(type(error)(f"{failure}: {error}"))
        finally:
            if retries:
                self.retrying.release()

    async def deliver_call(self, call: Call, failure: str, since: float) -> None:
        await self.deliver(lambda send: send(call), len(call.body), failure, since)

    def keep(self, delivery: Delivery, size: int, failure: str, retry_until: float) -> bool:
        """Reports whether there was room for the delivery."""
        with self.lock:
            if self.size + size > MAX_SIZE:
                return False
            self.kept.append((delivery, size, failure))
            self.size += size
            self.retry_until = max(self.retry_until, retry_until)
            if self in SENDING:
                return True
            SENDING.add(self)
        self.io.watch(self.keep_sending())
        return True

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
                if self.size == 0:
                    return SENDING.discard(self)

    async def send_kept(self) -> None:
        """Attempts the oldest delivery. If a node responds, several senders go on, each until an attempt fails."""
        if await self.send_oldest():
            for _ in range(SENDERS - 1):
                await self.io.detach(self.send_until_failure(), 0)
            await self.send_until_failure()

    async def send_until_failure(self) -> None:
        if self.senders.acquire(blocking=False):
            try:
                while await self.send_oldest():
                    pass
            finally:
                self.senders.release()

    async def send_oldest(self) -> bool:
        """Reports whether a delivery has ended. One to which no node responds goes behind the others."""
        with self.lock:
            if not self.kept:
                return False
            delivery, size, failure = oldest = self.kept.popleft()
        ended = True
        try:
            await delivery(functools.partial(self.cluster.call, self.io))
        except Unavailable:
            ended = False
        except asyncio.CancelledError:
            ended = False
            raise
        except WeirError as error:
            self.report(type(error)(f"{failure}: {error}"))
        finally:
            with self.lock:
                if ended:
                    self.size -= size
                else:
                    self.kept.append(oldest)
        return ended

    async def flush(self, ending: str) -> None:
        """Sends what nodes take, with retries until each delivery is REPEAT_TIME old, and gives up the rest."""
        retry_until = self.retry_until
        while True:
            await self.send_kept()
            while self.io.jobs:
                await self.io.sleep(0.01)
            if self.size == 0 or time.monotonic() >= retry_until:
                break
            await self.io.sleep(RETRY)
        await self.send_last()
        self.give_up(ending)

    async def send_last(self) -> None:
        """Attempts each delivery once, so that those which keep failing do not hold up the others."""
        responded = time.monotonic()
        for _ in range(len(self.kept)):
            if await self.send_oldest():
                responded = time.monotonic()
            elif time.monotonic() - responded >= LAST_ATTEMPTS_TIME:
                return

    def give_up(self, ending: str) -> None:
        with self.lock:
            self.size -= sum(size for _, size, _ in self.kept)
            lost, self.kept = len(self.kept), deque()
        if lost:
            self.report(WeirError(f"{ending} before {lost} settlements were sent, so their estimates stay counted"))
