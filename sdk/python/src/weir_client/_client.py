"""The synchronous client and the one for asyncio."""

import contextlib
import ssl
import time
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from datetime import datetime
from os import PathLike
from typing import Self

from ._account import Account
from ._cluster import Cluster
from ._core import Core, Cost, Costs, settlement
from ._errors import ErrorLog, WeirError
from ._http import Node
from ._io import run
from ._key import KeyFile, KeyFunction, checked
from ._request import Limit, Request, Subject, Value
from ._verdict import LimitStatus, RecordChange, Usage, Verdict


class AsyncReservation:
    """Reservation for asyncio."""

    def __init__(self, core: Core, verdict: Verdict, subject: Subject | None = None, hits: int = 1) -> None:
        self.verdict, self._core, self._sent = verdict, core, False
        unanswered = verdict.degraded_reason == "no_answer"
        self._owed = Account(core, verdict, subject, hits) if unanswered and subject is not None else None

    async def settle(self, hits: Cost | None = None, *, costs: Costs | None = None) -> list[LimitStatus]:
        try:
            cost, repeat = settlement(hits, costs), self._sent
            self._sent = True
            if self._owed and not repeat:
                await self._owed.settle_soon(cost)
            return await self._core.settle(self.verdict.reservation, cost, time.monotonic(), repeat)
        finally:
            await self._core.finish(self.verdict)

    async def cancel(self) -> list[LimitStatus]:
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
    def __init__(self, nodes: str | Sequence[str], *, domain: str, timeout: float = 1.0, fail_open: bool = True,
                 key: str | KeyFunction | None = None, key_file: str | PathLike[str] | None = None,
                 tls: ssl.SSLContext | None = None, plaintext_key: bool = False,
                 on_error: Callable[[WeirError], None] | None = None) -> None:
        """Makes a client, which connects at its first call.

        nodes          URLs of the nodes' HTTP ports, as a list or separated by commas
        timeout        seconds for a verdict, over all nodes
        fail_open      whether a check is allowed if no node answers or the key is refused
        key            an API key or a token, or a function that returns it for each call
        key_file       a file with the key, which is read again once a second
        tls            the authorities of the nodes, and perhaps a client certificate
        plaintext_key  allows sending the key beyond loopback without TLS
        on_error       gets the errors that are not raised; by default they go to the logger "weir"
        """
        urls = nodes.split(",") if isinstance(nodes, str) else nodes
        if not urls or not domain or not timeout > 0:
            raise ValueError("weir: give nodes, a domain and a positive timeout")
        if key and key_file:
            raise ValueError("weir: give only one of key and key_file")
        source: str | KeyFunction = key if callable(key) else checked(key or "")
        if key_file:
            source = KeyFile(key_file)
        cluster = Cluster([Node(url.strip(), bool(source), tls, plaintext_key) for url in urls], timeout, source)
        self._core = Core(cluster, isinstance(self, Client), domain, fail_open, on_error or ErrorLog())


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

    def reserve(self, subject: Subject, hits: int = 1) -> Reservation:
        """Takes an estimated cost, or raises Denied."""
        return Reservation(self._core, run(self._core.acquire(subject, hits, True)), subject, hits)

    @contextlib.contextmanager
    def permit(self, subject: Subject, hits: int = 1) -> Iterator[Verdict]:
        """Waits for the turn at a leaky bucket and holds concurrency permits during the block, or raises Denied."""
        verdict = run(self._core.acquire(subject, hits, False))
        try:
            yield verdict
        finally:
            self.release(verdict)

    def release(self, verdict: Verdict) -> None:
        """Gives back the permits of a verdict."""
        run(self._core.finish(verdict))

    def report(self, subject: Subject, hits: int, *, idempotency_key: str = "") -> Verdict:
        """Counts hits that have happened, even beyond the limit. It is retried only with an idempotency key."""
        return run(self._core.adjust("report", subject, hits, idempotency_key))

    def refund(self, subject: Subject, hits: int, *, idempotency_key: str = "") -> Verdict:
        """Gives hits back. It is retried only with an idempotency key."""
        return run(self._core.adjust("refund", subject, hits, idempotency_key))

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
        """Waits for settlements in the background, and closes the connections."""
        run(self._core.close())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()


class AsyncClient(BaseClient):
    """Client for asyncio, with the same calls. A cancelled check gives back its permits and its reservation."""

    async def check(self, subject: Subject, hits: int = 1) -> Verdict:
        return await self._core.check(subject, hits)

    async def limit(self, key: Value, rate: str, hits: int = 1, *, name: str = "") -> Verdict:
        return await self._core.check(Limit(key, rate, name=name), hits)

    async def peek(self, subject: Subject, hits: int = 1) -> Verdict:
        return await self._core.check(subject, hits, peek=True)

    async def batch(self, requests: Sequence[Request], *, together: bool = False) -> list[Verdict]:
        return await self._core.batch(requests, together)

    async def reserve(self, subject: Subject, hits: int = 1) -> AsyncReservation:
        return AsyncReservation(self._core, await self._core.acquire(subject, hits, True), subject, hits)

    @contextlib.asynccontextmanager
    async def permit(self, subject: Subject, hits: int = 1) -> AsyncIterator[Verdict]:
        verdict = await self._core.acquire(subject, hits, False)
        try:
            yield verdict
        finally:
            await self.release(verdict)

    async def release(self, verdict: Verdict) -> None:
        await self._core.finish(verdict)

    async def report(self, subject: Subject, hits: int, *, idempotency_key: str = "") -> Verdict:
        return await self._core.adjust("report", subject, hits, idempotency_key)

    async def refund(self, subject: Subject, hits: int, *, idempotency_key: str = "") -> Verdict:
        return await self._core.adjust("refund", subject, hits, idempotency_key)

    async def usage(self, customer: str, *, period: str = "", by: str = "") -> Usage:
        return await self._core.usage(customer, period, by)

    async def set_client(self, client: str, **fields: object) -> RecordChange:
        return await self._core.set_client(client, fields)

    async def grant(
        self, client: str, limit: str, amount: int, *, id: str, until: datetime | None = None
    ) -> RecordChange:
        return await self._core.grant(client, limit, amount, id, until)

    async def close(self) -> None:
        await self._core.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()
