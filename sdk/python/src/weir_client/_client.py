"""The synchronous client and the one for asyncio."""

import contextlib
import math
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from datetime import datetime
from os import PathLike
from typing import Literal, Self, TypeVar

from . import _wait
from ._account import Account
from ._cluster import Cluster
from ._core import Core, Cost, Costs, settlement
from ._errors import ErrorLog, WeirError
from ._http import Node
from ._io import run
from ._key import KeyFile, KeyFunction, checked
from ._request import Attributes, Limit, Request, Subject, Value
from ._rules_file import RulesFiles
from ._verdict import LimitStatus, RecordChange, Usage, Verdict
from ._wait import FoundCost

T = TypeVar("T")


class AsyncReservation:
    """Reservation for asyncio."""

    def __init__(self, core: Core, verdict: Verdict, subject: Subject | None = None, hits: int = 1) -> None:
        self.verdict, self._core, self._sent = verdict, core, False
        unanswered = verdict.degraded_reason == "no_answer"
        self._owed = Account(core, verdict, subject, hits) if unanswered and subject is not None else None

    async def settle(self, hits: Cost | None = None, *, costs: Costs | None = None) -> list[LimitStatus]:
        """Sets the real cost, releases permits and returns what is left. It is retried for 15 s and counts once.

        If no node has answered the reservation, the cost is counted in the background and nothing is returned.
        """
        try:
            cost, repeat = settlement(hits, costs), self._sent
            self._sent = True
            if self._owed and not repeat:
                await self._owed.settle_soon(cost, self.verdict)
            return await self._core.settle(self.verdict.reservation, cost, repeat)
        finally:
            await self._core.finish(self.verdict)

    async def cancel(self) -> list[LimitStatus]:
        """Gives everything back."""
        return await self.settle(0)


class Reservation:
    """Hits that were taken as an estimate. They stay taken unless the reservation is settled."""

    def __init__(self, core: Core, verdict: Verdict, subject: Subject | None = None, hits: int = 1) -> None:
        self.verdict, self._inner = verdict, AsyncReservation(core, verdict, subject, hits)

    def settle(self, hits: Cost | None = None, *, costs: Costs | None = None) -> list[LimitStatus]:
        """Sets the real cost, releases permits and returns what is left. It is retried for 15 s and counts once.

        If no node has answered the reservation, the cost is counted in the background and nothing is returned.
        """
        return run(self._inner.settle(hits, costs=costs))

    def cancel(self) -> list[LimitStatus]:
        """Gives everything back."""
        return self.settle(0)


class BaseClient:
    def __init__(self, nodes: str | Sequence[str], *, domain: str, timeout: float = 1.0, fail_open: bool | None = None,
                 key: str | KeyFunction | None = None, key_file: str | PathLike[str] | None = None,
                 tls: ssl.SSLContext | None = None, plaintext_key: bool = False,
                 on_error: Callable[[WeirError], None] | None = None,
                 no_answer: Literal["open", "closed", "local"] | None = None,
                 before_first_verdict: Literal["open", "closed"] = "open",
                 rules_file: str | PathLike[str] | None = None) -> None:
        """Makes a client, which connects at its first call.

        nodes          URLs of the nodes' HTTP ports, as a list or separated by commas
        timeout        seconds for a verdict, over all nodes
        no_answer      what happens if no node answers or the key is refused: "local", the default, goes on limiting by
                       the domain's rules and reports later what it has admitted; "open" allows, "closed" denies
        fail_open      in place of no_answer: True is "open", and False is "closed"
        before_first_verdict
                       with "local": whether requests pass ("open") or are denied ("closed") without rules or a verdict
        rules_file     with "local": the file that keeps the rules for a start in an outage, in which {domain} stands
                       for the domain; the default is in the user's cache directory, and "" turns it off
        key            an API key or a token, or a function that returns it for each call
        key_file       a file with the key, which is read again once a second
        tls            the authorities of the nodes, and perhaps a client certificate
        plaintext_key  allows sending the key beyond loopback without TLS
        on_error       gets the errors that are not raised; by default they go to the logger "weir"
        """
        urls = nodes.split(",") if isinstance(nodes, str) else nodes
        if not urls or not domain or not timeout > 0:
            raise ValueError("weir: give nodes, a domain and a positive timeout")
        no_answer = no_answer or ("local" if fail_open is None else "open" if fail_open else "closed")
        if no_answer not in (("open", "closed", "local") if fail_open or fail_open is None else ("closed",)):
            raise ValueError('weir: give no_answer as "open", "closed" or "local", and leave fail_open out')
        if before_first_verdict not in (("open", "closed") if no_answer == "local" else ("open",)):
            raise ValueError('weir: give before_first_verdict as "open" or "closed", and only with no_answer="local"')
        if key and key_file:
            raise ValueError("weir: give only one of key and key_file")
        source: str | KeyFunction = key if callable(key) else checked(key or "")
        if key_file:
            source = KeyFile(key_file)
        urls, blocking, report = [url.strip() for url in urls], isinstance(self, Client), on_error or ErrorLog()
        in_loop = not blocking and callable(key)
        cluster = Cluster([Node(url, bool(source), tls, plaintext_key) for url in urls], timeout, source, in_loop)
        files = RulesFiles(rules_file, urls, report) if no_answer == "local" else None
        self._core = Core(cluster, blocking, domain, no_answer != "closed", report, files,
                          before_first_verdict == "closed")


class Client(BaseClient):
    """A client that threads and forked processes can share. A subject is a mapping of attributes, or a Limit."""

    def check(self, subject: Subject, hits: int = 1) -> Verdict:
        """Counts a request if there is room. For leaky buckets and concurrency limits, use permit."""
        return run(self._core.check(subject, hits))

    def limit(self, key: Value, rate: str, hits: int = 1, *, name: str = "") -> Verdict:
        """Checks a key against a sliding window such as "10/m", without a policy."""
        return self.check(Limit(key, rate, name=name), hits)

    def peek(self, subject: Subject, hits: int = 1) -> Verdict:
        """Says whether there is room, and counts nothing."""
        return run(self._core.check(subject, hits, peek=True))

    def batch(self, requests: Sequence[Request], *, together: bool = False) -> list[Verdict]:
        """Checks requests in one call; with together, all count or none. A bad one has the reason "malformed"."""
        return run(self._core.batch(requests, together))

    def wait(self, subject: Subject, hits: int = 1, *, timeout: float = math.inf) -> Verdict:
        """Returns when it is the request's turn, and has counted it then. It never passes without a node's answer.

        It raises Denied at once if the hits never fit or the turn is more than timeout seconds away, and Unavailable if
        no node answers. Once it has had a verdict, it first repeats a failed call for up to 15 s. For concurrency
        limits, use permit with wait.
        """
        return run(_wait.wait(self._core, subject, hits, False, timeout))

    def pause(self, attributes: Attributes, policy: str, seconds: float) -> float:
        """Holds back a key of a policy in all processes, and returns for how many seconds. The later end wins."""
        return run(_wait.pause(self._core, attributes, policy, seconds))

    def send(self, attributes: Attributes, call: Callable[[], T], *, policy: str, hits: int = 1,
             timeout: float = math.inf, cost: Callable[[T], FoundCost] | None = None) -> T:
        """Waits as wait does, and returns what call returns: an HTTP response of someone else's API.

        After a status 429, or any error status with Retry-After, it pauses the key in policy. It does not repeat the
        call. Permits are held until call returns, so read a streamed body inside it. With cost, hits is an estimate:
        that function reads the real hits or named costs from the response, or returns None to leave the estimate.
        While no node answers, no_answer and the policy's fail_mode decide.
        """

        async def blocking_call() -> T:
            return call()

        return run(_wait.send(self._core, attributes, blocking_call, policy, hits, timeout, cost))

    def reserve(self, subject: Subject, hits: int = 1, *, wait: float = 0) -> Reservation:
        """Takes an estimated cost, or raises Denied. With wait, it waits for up to so many seconds as wait does."""
        return Reservation(self._core, run(_wait.acquire(self._core, subject, hits, True, wait)), subject, hits)

    @contextlib.contextmanager
    def permit(self, subject: Subject, hits: int = 1, *, wait: float = 0,
               on_lost: Callable[[], object] | None = None) -> Iterator[Verdict]:
        """Waits for the turn at a leaky bucket and holds concurrency permits during the block, or raises Denied.

        With wait, it waits for up to so many seconds as wait does. The permits are renewed. If that fails, the
        verdict's lost becomes true, and on_lost is called in the background.
        """
        verdict = run(_wait.acquire(self._core, subject, hits, False, wait, on_lost))
        try:
            yield verdict
        finally:
            self.release(verdict)

    def release(self, verdict: Verdict) -> None:
        """Gives back the permits of a verdict."""
        run(self._core.finish(verdict))

    def report(self, subject: Subject, hits: int, *, idempotency_key: str = "", age: float = 0) -> Verdict:
        """Counts hits that have happened, even beyond the limit. It is retried only with an idempotency key."""
        return run(self._core.adjust("report", subject, hits, idempotency_key, age))

    def refund(self, subject: Subject, hits: int, *, idempotency_key: str = "", age: float = 0) -> Verdict:
        """Gives back hits of `age` seconds ago. An age needs an idempotency key, and so does a retry."""
        return run(self._core.adjust("refund", subject, hits, idempotency_key, age))

    def reset(self, limit: Limit) -> None:
        """Clears what a key has used of a limit in code. It leaves concurrency limits alone."""
        run(self._core.reset(limit))

    def usage(self, customer: str, *, period: str = "", by: str = "") -> Usage:
        """Reads a customer's use of metered policies, in a period such as "2027-01", by "day" or "month"."""
        return run(self._core.usage(customer, period, by))

    def set_client(self, client: str, **fields: object) -> RecordChange:
        """Changes some fields of a client's record, or creates it. Dicts are merged, and None removes a field."""
        return run(self._core.set_client(client, fields))

    def grant(self, client: str, limit: str, amount: int, *, id: str, until: datetime | None = None) -> RecordChange:
        """Adds credit to a limit such as "plan/budget", by default until the period ends. An id counts only once."""
        return run(self._core.grant(client, limit, amount, id, until))

    def close(self) -> None:
        """Ends open admissions, waits for their settlements, sends the late reports, and closes the connections."""
        run(self._core.close())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()


class AsyncClient(BaseClient):
    """Client for asyncio, with the same calls. A cancelled check gives back its permits and its reservation."""

    async def check(self, subject: Subject, hits: int = 1) -> Verdict:
        """Counts a request if there is room. For leaky buckets and concurrency limits, use permit."""
        return await self._core.check(subject, hits)

    async def limit(self, key: Value, rate: str, hits: int = 1, *, name: str = "") -> Verdict:
        """Checks a key against a sliding window such as "10/m", without a policy."""
        return await self._core.check(Limit(key, rate, name=name), hits)

    async def peek(self, subject: Subject, hits: int = 1) -> Verdict:
        """Says whether there is room, and counts nothing."""
        return await self._core.check(subject, hits, peek=True)

    async def batch(self, requests: Sequence[Request], *, together: bool = False) -> list[Verdict]:
        """Checks requests in one call; with together, all count or none. A bad one has the reason "malformed"."""
        return await self._core.batch(requests, together)

    async def wait(self, subject: Subject, hits: int = 1, *, timeout: float = math.inf) -> Verdict:
        """Returns when it is the request's turn, and has counted it then. It never passes without a node's answer.

        It raises Denied at once if the hits never fit or the turn is more than timeout seconds away, and Unavailable if
        no node answers. Once it has had a verdict, it first repeats a failed call for up to 15 s. For concurrency
        limits, use permit with wait.
        """
        return await _wait.wait(self._core, subject, hits, False, timeout)

    async def pause(self, attributes: Attributes, policy: str, seconds: float) -> float:
        """Holds back a key of a policy in all processes, and returns for how many seconds. The later end wins."""
        return await _wait.pause(self._core, attributes, policy, seconds)

    async def send(self, attributes: Attributes, call: Callable[[], Awaitable[T]], *, policy: str, hits: int = 1,
                   timeout: float = math.inf,
                   cost: Callable[[T], FoundCost | Awaitable[FoundCost]] | None = None) -> T:
        """Waits as wait does, and returns what call returns: an HTTP response of someone else's API.

        After a status 429, or any error status with Retry-After, it pauses the key in policy. It does not repeat the
        call. Permits are held until call returns, so read a streamed body inside it. With cost, hits is an estimate:
        that function reads the real hits or named costs from the response, or returns None to leave the estimate.
        While no node answers, no_answer and the policy's fail_mode decide.
        """
        return await _wait.send(self._core, attributes, call, policy, hits, timeout, cost)

    async def reserve(self, subject: Subject, hits: int = 1, *, wait: float = 0) -> AsyncReservation:
        """Takes an estimated cost, or raises Denied. With wait, it waits for up to so many seconds as wait does."""
        return AsyncReservation(self._core, await _wait.acquire(self._core, subject, hits, True, wait), subject, hits)

    @contextlib.asynccontextmanager
    async def permit(self, subject: Subject, hits: int = 1, *, wait: float = 0,
                     on_lost: Callable[[], object] | None = None) -> AsyncIterator[Verdict]:
        """Waits for the turn at a leaky bucket and holds concurrency permits during the block, or raises Denied.

        With wait, it waits for up to so many seconds as wait does. The permits are renewed. If that fails, the
        verdict's lost becomes true, and on_lost is called in the background.
        """
        verdict = await _wait.acquire(self._core, subject, hits, False, wait, on_lost)
        try:
            yield verdict
        finally:
            await self.release(verdict)

    async def release(self, verdict: Verdict) -> None:
        """Gives back the permits of a verdict."""
        await self._core.finish(verdict)

    async def report(self, subject: Subject, hits: int, *, idempotency_key: str = "", age: float = 0) -> Verdict:
        """Counts hits that have happened, even beyond the limit. It is retried only with an idempotency key."""
        return await self._core.adjust("report", subject, hits, idempotency_key, age)

    async def refund(self, subject: Subject, hits: int, *, idempotency_key: str = "", age: float = 0) -> Verdict:
        """Gives back hits of `age` seconds ago. An age needs an idempotency key, and so does a retry."""
        return await self._core.adjust("refund", subject, hits, idempotency_key, age)

    async def reset(self, limit: Limit) -> None:
        """Clears what a key has used of a limit in code. It leaves concurrency limits alone."""
        await self._core.reset(limit)

    async def usage(self, customer: str, *, period: str = "", by: str = "") -> Usage:
        """Reads a customer's use of metered policies, in a period such as "2027-01", by "day" or "month"."""
        return await self._core.usage(customer, period, by)

    async def set_client(self, client: str, **fields: object) -> RecordChange:
        """Changes some fields of a client's record, or creates it. Dicts are merged, and None removes a field."""
        return await self._core.set_client(client, fields)

    async def grant(
        self, client: str, limit: str, amount: int, *, id: str, until: datetime | None = None
    ) -> RecordChange:
        """Adds credit to a limit such as "plan/budget", by default until the period ends. An id counts only once."""
        return await self._core.grant(client, limit, amount, id, until)

    async def close(self) -> None:
        """Ends open admissions, waits for their settlements, sends the late reports, and closes the connections."""
        await self._core.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()
