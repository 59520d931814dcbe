"""Concurrent checks share one call."""

import asyncio
import contextlib
import copy
import itertools
import threading
import time
from collections.abc import Awaitable, Callable, Sequence

from ._call import Call, items_of
from ._check_id import Sent, new_ids, remember_sent, sent_in, with_ids
from ._cluster import Cluster
from ._errors import BadRequest, Refused, Unavailable, UnknownOutcome, WeirError
from ._io import IO, Blocking, Job, Looping
from ._outbox import Outbox
from ._reason import OVERLOADED, error_of, reason_in
from ._request import to_json
from ._verdict import Json, Verdict, read_verdict

MAX_CHECKS = 256
MAX_BYTES = 512 << 10  # a node reads 1 MiB
BUSY = 4  # calls in flight, from which on a new batch waits for more checks
LINGER = 0.001  # seconds of that wait
DEADLINE_EXCEEDED = 4  # the code of an item's error after which its hits may count
BOOKS = '"max_wait":'  # is in the JSON of a check that books a turn

Result = Verdict | WeirError


def read_item(item: Json, repeatable: bool) -> Result:
    if "error" not in item:
        return read_verdict(item)
    error = item["error"]
    otherwise = Unavailable if repeatable or reason_in(error) == OVERLOADED else UnknownOutcome
    kinds: dict[int, type[WeirError]] = {3: BadRequest, 8: BadRequest, 7: Refused, 16: Refused}  # by gRPC codes
    return error_of(kinds.get(error["code"], otherwise), error)


def late_handler(call: Call, abandon: Callable[[Verdict], Job]) -> Callable[[Json], Job]:
    """Returns what gives back the reservations and turns of late answers, unless a caller holds the same ones."""
    claimed: dict[int, Json] = {}  # by their places; both attempts may be answered late

    async def late(data: Json) -> None:
        items = items_of(data)
        held = {i for i, item in enumerate(items_of(call.answer or {})) if item.get("allowed")}
        taken = [i for i, item in enumerate(items) if (item.get("reservation") or item.get("turn")) and i not in held]
        if call.together and len(taken) < len(items):
            return
        for i in taken:
            first = claimed.setdefault(i, items[i]) is items[i]
            if first:
                await abandon(read_verdict(items[i]))

    return late


async def decide(cluster: Cluster, io: IO, checks: Sequence[str], repeatable: bool, deadline: float = 0,
                 together: bool = False, abandon: Callable[[Verdict], Job] | None = None,
                 ids: Sequence[str] | None = None, batch: "Batch | None" = None) -> list[Result]:
    """Sends checks in one call. abandon gets the reservations and turns of an answer that comes too late.

    Checks that are safe to repeat get new ids, unless ids has theirs. batch is given if they have different callers.
    If its rest is set afterwards, only the allows are final.
    """

    def join(parts: Sequence[str]) -> str:
        return parts[0] if len(parts) == 1 else f'{{"together":{to_json(together)},"requests":[{",".join(parts)}]}}'

    def results_of(data: Json) -> list[Result]:
        items = items_of(data)
        if len(items) != len(checks):
            raise UnknownOutcome(f"got {len(items)} verdicts for {len(checks)} checks")
        results = [read_item(item, repeatable) for item in items]
        if errors := [result for result in results if isinstance(result, WeirError)]:
            counted = [call.unanswered or item.get("error", {}).get("code") == DEADLINE_EXCEEDED for item in items]
            sent = [Sent(one, began) if may_count else None for one, may_count in zip(own, counted)]
            for result in errors:
                remember_sent(result, sent)
        return results

    route, expect = ("POST /v1/check", "allowed") if len(checks) == 1 else ("POST /v1/check/batch", "responses")
    body, began = join(checks), time.monotonic()
    if repeatable:
        own = new_ids(len(checks)) if ids is None else ids
        call = Call(route, body, True, expect, together=together, shared=batch is not None and len(checks) > 1,
                    identified=lambda age: join(with_ids(checks, own, age)))
    else:
        own, call = [], Call(route, body, False, expect, together=together)
    if abandon and (not repeatable or BOOKS in body):
        call.late = late_handler(call, abandon)
    try:
        data = await cluster.call(io, call, deadline)
    except WeirError as error:
        remember_sent(error, [Sent(one, began) for one in own] if call.unanswered else ())
        raise
    if batch and call.rest:
        final_answer = call.rest

        async def rest() -> list[Result]:
            return results_of(await final_answer())

        batch.rest = rest
    return results_of(data)


class Batch:
    def __init__(self, repeatable: bool) -> None:
        self.repeatable, self.deadline = repeatable, 0.0
        self.checks: list[str] = []
        self.size = 0
        self.results: Sequence[Result] = ()
        self.wakers: list[Callable[[], object]] = []
        self.rest: Callable[[], Awaitable[list[Result]]] | None = None  # the results once the earlier attempt has ended

    def result(self, place: int) -> Result:
        result = self.results[place] if self.results else UnknownOutcome("the call was interrupted")
        if isinstance(result, WeirError):
            result = copy.copy(result)  # each caller gets its own traceback
            remember_sent(result, [sent_in(result, place)])
        return result


class Batcher:
    """Collects the checks of one IO. Checks that are safe to repeat do not share a batch with others."""

    def __init__(self, cluster: Cluster, io: Blocking | Looping, abandon: Callable[[Verdict], Job],
                 report: Callable[[WeirError], None]) -> None:
        self.cluster, self.io, self.abandon = cluster, io, abandon
        self.outbox = Outbox(cluster, io, report)
        self.lock = threading.Lock()  # guards open, its batches and in_flight
        self.open: dict[bool, Batch] = {}
        self.in_flight = 0

    async def check(self, check: str, repeatable: bool, unanswered: Callable[[], object] | None = None) -> Verdict:
        """unanswered is called if the caller was cancelled, and its check then ends with UnknownOutcome."""
        if not isinstance(self.io, Blocking):
            batch, result = await self.in_loop(self.io, check, repeatable, unanswered)
        elif self.in_flight < BUSY:
            return await self.alone(check, repeatable)
        else:
            batch, result = await self.in_thread(check, repeatable)
        if isinstance(result, Verdict):
            return result
        # One malformed check can make a node refuse the whole batch, which then has had no effect.
        if isinstance(result, BadRequest) and str(result).startswith("requests["):
            [result] = await decide(self.cluster, self.io, [check], repeatable, batch.deadline, abandon=self.abandon)
            if isinstance(result, Verdict):
                return result
        raise result

    async def alone(self, check: str, repeatable: bool) -> Verdict:
        """Sends a thread's check at once. No other could join a batch that does not wait."""
        with self.lock:
            self.in_flight += 1
        try:
            [result] = await decide(self.cluster, self.io, [check], repeatable, abandon=self.abandon)
        finally:
            with self.lock:
                self.in_flight -= 1
        if isinstance(result, WeirError):
            raise result
        return result

    async def in_thread(self, check: str, repeatable: bool) -> tuple[Batch, Result]:
        done = threading.Lock()
        done.acquire()
        batch, place = self.join(check, repeatable, done.release)
        if place == 0:
            await self.send(batch)
        done.acquire(timeout=2 * self.cluster.timeout)
        return batch, batch.result(place)

    async def in_loop(self, io: Looping, check: str, repeatable: bool,
                      unanswered: Callable[[], object] | None) -> tuple[Batch, Result]:
        done: asyncio.Future[None] = io.loop.create_future()

        def give_back() -> None:
            result = batch.result(place)
            if isinstance(result, Verdict):
                io.spawn(self.abandon(result))
            elif unanswered and isinstance(result, UnknownOutcome):
                unanswered()

        def wake() -> None:
            if done.cancelled():
                give_back()
            else:
                done.set_result(None)

        batch, place = self.join(check, repeatable, wake)
        if place == 0:
            io.spawn(self.send(batch))  # in a task of its own, since this caller may be cancelled
        try:
            await done
        except asyncio.CancelledError:
            if not done.cancelled():
                give_back()
            raise
        return batch, batch.result(place)

    def join(self, check: str, repeatable: bool, wake: Callable[[], object]) -> tuple[Batch, int]:
        with self.lock:
            batch = self.open.get(repeatable)
            if batch is None or len(batch.checks) == MAX_CHECKS or batch.size + len(check) > MAX_BYTES:
                batch = self.open[repeatable] = Batch(repeatable)
            batch.checks.append(check)
            batch.wakers.append(wake)
            batch.size += len(check)
            return batch, len(batch.checks) - 1

    async def send(self, batch: Batch) -> None:
        try:
            try:
                if self.in_flight >= BUSY:
                    await self.io.sleep(LINGER)
            finally:
                with self.lock:
                    self.in_flight += 1
                    if self.open.get(batch.repeatable) is batch:
                        del self.open[batch.repeatable]
            batch.deadline = time.monotonic() + self.cluster.timeout  # a busy event loop must not use up the time
            batch.results = await decide(self.cluster, self.io, batch.checks, batch.repeatable, batch.deadline,
                                         abandon=self.abandon, batch=batch)
        except WeirError as error:
            batch.results = [error] * len(batch.checks)
        finally:
            with self.lock:
                self.in_flight -= 1
            waiting = []
            wakers, batch.wakers = batch.wakers, []  # they refer to the batch, and a cycle waits for the collector
            for wake, result in itertools.zip_longest(wakers, batch.results):
                if batch.rest and not (isinstance(result, Verdict) and result.allowed):
                    waiting.append(wake)
                else:
                    wake()
            if batch.rest:
                self.io.watch(self.finish(batch, batch.rest, waiting))

    async def finish(self, batch: Batch, rest: Callable[[], Awaitable[list[Result]]],
                     waiting: Sequence[Callable[[], object]]) -> None:
        """Wakes the callers whose repeats were not allowed, once the earlier attempt has ended."""
        try:
            with contextlib.suppress(WeirError):  # the results of the repeat stand
                batch.results = await rest()
        finally:
            for wake in waiting:
                wake()
