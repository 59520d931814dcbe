"""Waiting for a turn, and pauses that all callers of someone else's API share."""

import contextlib
import math
import random
import time
from collections.abc import Awaitable, Callable, Mapping
from email.utils import parsedate_to_datetime
from typing import TypeVar

from ._account import Account
from ._call import Call
from ._cluster import REPEAT_TIME
from ._core import Core, Cost, Costs, settlement
from ._errors import BadRequest, Denied, Unavailable, WeirError
from ._key import resolved
from ._request import Attributes, Limit, Subject, encode_attributes, to_json
from ._verdict import Json, Verdict

T = TypeVar("T")
FoundCost = Cost | Costs | None

# All times are in seconds.
LEAST_SLEEP = 0.01
LONGEST_POLL = 0.16  # between two attempts to get a permit, whose release no verdict can predict
LONGEST_TURN = 600  # nodes book no further ahead
LATEST_START = 0.25  # after its time, at which a turn is still used if a call had to be repeated
LONGEST_PAUSE = 3600
DEFAULT_PAUSE = 1  # after a status 429 without a Retry-After that can be read


async def acquire(core: Core, subject: Subject, hits: int, reserve: bool, timeout: float,
                  on_lost: Callable[[], object] | None = None) -> Verdict:
    """Waits for at most timeout seconds, or makes one check if that is 0."""
    if timeout == 0:
        return await core.acquire(subject, hits, reserve, on_lost)
    return await wait(core, subject, hits, reserve, timeout, on_lost)


async def wait(core: Core, subject: Subject, hits: int, reserve: bool, timeout: float,
               on_lost: Callable[[], object] | None = None, falls_back: bool = False) -> Verdict:
    """Returns the verdict that allows a request once its turn has come. Its permits are being renewed.

    With falls_back, the client's mode decides while no node answers.
    """
    if not timeout >= 0:
        raise BadRequest(f"the time to wait is {timeout!r:.40}: give seconds from 0 on")
    deadline, poll = time.monotonic() + timeout, LEAST_SLEEP
    verdict: Verdict | None = None

    def book() -> Awaitable[Verdict]:
        max_wait = min(max(deadline - time.monotonic(), 1e-6), LONGEST_TURN)
        ask = core.book_or_fall_back if falls_back else core.book
        return ask(subject, hits, {"reserve": reserve, "max_wait": max_wait})

    while True:
        verdict = await (book() if verdict is None else repeat(core, book, deadline))
        if not verdict:
            await core.io.sleep(time_to_retry(verdict, poll, deadline))
            poll = min(2 * poll, LONGEST_POLL)
        else:
            await core.await_turn(verdict, on_lost)
            if verdict.wait <= 0 or await is_usable(core, subject, verdict, deadline, falls_back):
                return verdict


async def repeat(core: Core, call: Callable[[], Awaitable[T]], deadline: float) -> T:
    """Repeats a call of a wait that has had a verdict while no node answers, for up to REPEAT_TIME."""
    end, backoff = min(time.monotonic() + REPEAT_TIME, deadline), 0.05
    while True:
        sleep = backoff * random.uniform(0.5, 1.5)
        try:
            return await call()
        except Unavailable:
            if time.monotonic() + sleep > end:
                raise
        await core.io.sleep(sleep)
        backoff = min(2 * backoff, 1)


def time_to_retry(verdict: Verdict, poll: float, deadline: float) -> float:
    """Returns when a denied request is worth asking for again, or raises Denied if that is not before the deadline."""
    refusing = [s for s in (verdict, *verdict.others) if not s.allowed and s.mode != "shadow"]
    times = [random.uniform(poll / 2, poll) if s.algorithm == "concurrency" else s.retry_after for s in refusing]
    sleep = max(LEAST_SLEEP, *times)
    never = verdict.retry_after < 0 or (verdict.reason == "blocked" and verdict.retry_after == 0)
    if never or time.monotonic() + sleep > deadline:
        raise Denied(verdict)
    return sleep - LONGEST_TURN if sleep > LONGEST_TURN else sleep  # by then the turn can be booked


async def is_usable(core: Core, subject: Subject, verdict: Verdict, deadline: float, falls_back: bool) -> bool:
    """Gives a turn back and reports False if its key was paused, or its permit lost, while its caller slept.

    It also does so if the turn has passed while no node answered, or all turns of an outage would begin together.
    """
    usable, turn, attempts = False, time.monotonic(), 0

    async def is_paused() -> bool:
        nonlocal attempts
        attempts += 1
        if isinstance(subject, Limit):
            return False
        return bool((await core.cluster.call(core.io, pause_call(core, subject, "", 0)))["paused"])

    try:
        paused = await (is_paused() if falls_back else repeat(core, is_paused, deadline))
        missed = attempts > 1 and time.monotonic() - turn > LATEST_START
        usable = not (paused or missed or verdict.lost)
    except Unavailable:
        if not falls_back:
            raise
    finally:
        if not usable:
            await core.abandon(verdict)
    return usable


def pause_call(core: Core, attributes: Attributes, policy: str, seconds: float) -> Call:
    if isinstance(attributes, Limit) or not 0 <= seconds < math.inf:
        raise BadRequest("a pause needs the attributes of a policy's key, and seconds from 0 on")
    body = to_json({"domain": core.domain, "attributes": encode_attributes(attributes), "policy": policy,
                    "seconds": seconds})
    return Call("POST /v1/pause", body, True, "paused")


async def pause(core: Core, attributes: Attributes, policy: str, seconds: float) -> float:
    answer = await core.cluster.persist(core.io, pause_call(core, attributes, policy, seconds), time.monotonic())
    return float(answer["paused"])


def pause_after(response: object) -> float:
    """Returns for how long a response of requests, httpx, aiohttp or urllib asks its callers to pause, or 0."""
    status = getattr(response, "status_code", None) or getattr(response, "status", None)
    if not isinstance(status, int) or status < 400:
        return 0
    headers = getattr(response, "headers", None)
    fields = headers.items() if headers is not None and hasattr(headers, "items") else ()
    field = next((str(value) for name, value in fields if str(name).lower() == "retry-after"), "")
    with contextlib.suppress(ValueError):
        if float(field) >= 0:
            return min(float(field), LONGEST_PAUSE)
    with contextlib.suppress(ValueError, OverflowError):
        return min(max(parsedate_to_datetime(field).timestamp() - time.time(), 0), LONGEST_PAUSE)
    return DEFAULT_PAUSE if status == 429 else 0


async def read_cost(core: Core, cost: Callable[[T], FoundCost | Awaitable[FoundCost]], response: T) -> Json | None:
    """Returns the settlement of a response, or None if the estimate stays. The caller gets its response in any case."""
    try:
        found: FoundCost = await resolved(cost(response))
        if found is None:
            return None
        return settlement(None, found) if isinstance(found, Mapping) else settlement(found, None)
    except Exception as error:
        core.report(WeirError(f"cost has failed, so the estimate stays counted: {error!r:.200}"))
        return None


async def send(core: Core, attributes: Attributes, call: Callable[[], Awaitable[T]], policy: str, hits: int,
               timeout: float, cost: Callable[[T], FoundCost | Awaitable[FoundCost]] | None) -> T:
    async def share_pause(response: object) -> None:
        seconds = pause_after(response)
        try:
            if seconds > 0:
                await pause(core, attributes, policy, seconds)
        except WeirError as error:
            core.report(type(error)(f"a pause was not shared: {error}"))

    verdict = await wait(core, attributes, hits, cost is not None, timeout, falls_back=core.fail_open)
    unanswered = verdict.degraded_reason == "no_answer"
    if verdict.reason == "no_policy" and not verdict.others and not unanswered:
        core.report(WeirError(f"policy {policy} does not apply to a call of send, so it did not wait: "
                              f"check the domain {core.domain} and the names of the attributes"))
    settled = None
    try:
        response = await call()
    except Exception as error:  # many libraries raise the response, or an error that has it
        attached = getattr(error, "response", None)
        await share_pause(error if attached is None else attached)
        raise
    else:
        await share_pause(response)
        settled = await read_cost(core, cost, response) if cost else None
        if settled and unanswered:
            await Account(core, verdict, attributes, hits).settle_soon(settled, verdict)
        return response
    finally:
        await core.finish(verdict, settled)
