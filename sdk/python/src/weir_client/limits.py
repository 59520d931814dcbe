"""Storages for the package limits, and so for Flask-Limiter and slowapi.

Importing this module registers the URIs weir://HOST:PORT/DOMAIN and async+weir://HOST:PORT/DOMAIN. With weirs in place
of weir, they use TLS. Several nodes are separated by commas. A storage's options are those of Client.
"""

import time
from typing import Any
from urllib.parse import urlsplit

from limits import storage
from limits.aio import storage as async_storage
from limits.limits import GRANULARITIES

from ._client import AsyncClient, BaseClient, Client
from ._errors import BadRequest, Refused, WeirError
from ._io import run
from ._request import MAX_HITS, Limit, parse_rate
from ._verdict import Verdict

__all__ = ["AsyncWeirStorage", "WeirStorage"]

_MAX_LOG = 10_000  # hits that a sliding_log holds
_NO_RESET = "weir cannot clear all keys: clear single ones, or use a new domain"


def _client_options(uri: str, options: dict[str, Any]) -> dict[str, Any]:
    parts = urlsplit(uri)
    domain = parts.path.strip("/")
    if not parts.netloc or not domain or "@" in parts.netloc or parts.query or parts.fragment:
        raise ValueError("weir: write the storage's URI as weir://HOST:PORT/DOMAIN, and give a key in its options")
    scheme = "https" if parts.scheme.endswith("weirs") else "http"
    return {"nodes": [f"{scheme}://{node}" for node in parts.netloc.split(",")], "domain": domain, **options}


def _rate(key: str) -> str:
    """Returns the rate with which each key of limits ends. Calls such as get and clear give no other."""
    match key.rsplit("/", 3):
        case [_, count, multiples, unit] if count.isdecimal() and multiples.isdecimal() and unit in GRANULARITIES:
            return f"{count}/{int(multiples) * GRANULARITIES[unit].GRANULARITY.seconds}s"
    raise BadRequest("the key does not end with its rate, as in /10/1/minute: make it with RateLimitItem.key_for")


def _count(limit: Limit) -> int:
    return parse_rate(limit.rate)[0]


def _fixed(key: str) -> Limit:
    return Limit(key, _rate(key), algorithm="fixed_window", anchor="first_hit")


def _moving(key: str) -> Limit:
    limit = Limit(key, _rate(key), algorithm="sliding_log")
    return limit if _count(limit) <= _MAX_LOG else _sliding(key)


def _sliding(key: str) -> Limit:
    return Limit(key, _rate(key))


def _used(limit: Limit, verdict: Verdict) -> int:
    if not verdict.policy:  # no count has decided, as when the client fails open or closed
        return 0 if verdict else _count(limit)
    return max(_count(limit) - verdict.remaining, 0)


class _Counts:
    """The calls of both storages. With a Client, its coroutines never suspend."""

    def __init__(self, client: BaseClient) -> None:
        self.core = client._core

    async def peek(self, limit: Limit) -> tuple[int, float]:
        """Returns the used hits, and the seconds until all are back."""
        verdict = await self.core.check(limit, 1, peek=True)
        return _used(limit, verdict), verdict.reset

    async def acquire(self, limit: Limit, amount: int) -> bool:
        return amount == 0 or (await self.core.check(limit, amount)).allowed

    async def incr(self, key: str, amount: int) -> int:
        """Returns the new count, which limits compares with the rate.

        Redis also counts an amount that is denied, and a cost that is deducted after its request relies on that.
        Nodes do not count denied hits, so further checks use up the rest of the window.
        """
        limit = _fixed(key)
        if amount == 0:
            return (await self.peek(limit))[0]
        verdict = await self.core.check(limit, amount)
        used = _used(limit, verdict)
        if verdict:
            return used
        rest = amount
        while not verdict and 0 < verdict.remaining < rest:  # it repeats if another caller takes hits meanwhile
            rest = verdict.remaining
            verdict = await self.core.check(limit, rest)
        return max(used + amount, _count(limit) + 1)

    async def expiry(self, key: str) -> float:
        _, reset = await self.peek(_fixed(key))
        return time.time() + reset

    async def moving_window(self, key: str, expiry: int) -> tuple[float, int]:
        """Returns the time of the oldest hit, and the used hits."""
        limit = _moving(key)
        verdict = await self.core.check(limit, 1, peek=True)
        used = _used(limit, verdict)
        if not used:
            return time.time(), 0
        if verdict.remaining >= MAX_HITS:  # no check is large enough to be denied, so the newest hit stands in
            return time.time() + verdict.reset - expiry, used
        if verdict:  # only a denial tells when the oldest hit ends
            verdict = await self.core.check(limit, verdict.remaining + 1, peek=True)
        return time.time() + max(verdict.retry_after, 0) - expiry, used

    async def sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        """Returns all used hits as those of the current window, since a verdict has only their sum."""
        limit = _sliding(key)
        verdict = await self.core.check(limit, 1, peek=True)
        wait = verdict.retry_after if verdict.retry_after > 0 else verdict.reset
        return 0, 0.0, _used(limit, verdict), min(wait, expiry - 0.001)  # limits takes it modulo expiry

    async def clear(self, key: str) -> None:
        await self.core.reset(_fixed(key))
        await self.core.reset(_moving(key))

    async def is_answered(self) -> bool:
        try:
            return (await self.core.check(Limit("health", "1/s"), 1, peek=True)).degraded_reason != "no_answer"
        except Refused:
            return False


class WeirStorage(storage.Storage, storage.MovingWindowSupport, storage.SlidingWindowCounterSupport):
    """The synchronous storage."""

    STORAGE_SCHEME = ["weir", "weirs"]

    def __init__(self, uri: str, wrap_exceptions: bool = False, **options: Any) -> None:
        super().__init__(uri, wrap_exceptions)
        self.client = Client(**_client_options(uri, options))
        self._counts = _Counts(self.client)

    @property
    def base_exceptions(self) -> type[Exception]:
        return WeirError

    def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        return run(self._counts.incr(key, amount))

    def get(self, key: str) -> int:
        return run(self._counts.peek(_fixed(key)))[0]

    def get_expiry(self, key: str) -> float:
        return run(self._counts.expiry(key))

    def acquire_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        return run(self._counts.acquire(_moving(key), amount))

    def get_moving_window(self, key: str, limit: int, expiry: int) -> tuple[float, int]:
        return run(self._counts.moving_window(key, expiry))

    def acquire_sliding_window_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        return run(self._counts.acquire(_sliding(key), amount))

    def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        return run(self._counts.sliding_window(key, expiry))

    def clear_sliding_window(self, key: str, expiry: int) -> None:
        self.client.reset(_sliding(key))

    def clear(self, key: str) -> None:
        run(self._counts.clear(key))

    def check(self) -> bool:
        return run(self._counts.is_answered())

    def reset(self) -> int | None:
        raise NotImplementedError(_NO_RESET)


class AsyncWeirStorage(async_storage.Storage, async_storage.MovingWindowSupport,
                       async_storage.SlidingWindowCounterSupport):
    """WeirStorage for limits.aio."""

    STORAGE_SCHEME = ["async+weir", "async+weirs"]

    def __init__(self, uri: str, wrap_exceptions: bool = False, **options: Any) -> None:
        super().__init__(uri, wrap_exceptions)
        self.client = AsyncClient(**_client_options(uri, options))
        self._counts = _Counts(self.client)

    @property
    def base_exceptions(self) -> type[Exception]:
        return WeirError

    async def incr(self, key: str, expiry: int, amount: int = 1) -> int:
        return await self._counts.incr(key, amount)

    async def get(self, key: str) -> int:
        return (await self._counts.peek(_fixed(key)))[0]

    async def get_expiry(self, key: str) -> float:
        return await self._counts.expiry(key)

    async def acquire_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        return await self._counts.acquire(_moving(key), amount)

    async def get_moving_window(self, key: str, limit: int, expiry: int) -> tuple[float, int]:
        return await self._counts.moving_window(key, expiry)

    async def acquire_sliding_window_entry(self, key: str, limit: int, expiry: int, amount: int = 1) -> bool:
        return await self._counts.acquire(_sliding(key), amount)

    async def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        return await self._counts.sliding_window(key, expiry)

    async def clear_sliding_window(self, key: str, expiry: int) -> None:
        await self.client.reset(_sliding(key))

    async def clear(self, key: str) -> None:
        await self._counts.clear(key)

    async def check(self) -> bool:
        return await self._counts.is_answered()

    async def reset(self) -> int | None:
        raise NotImplementedError(_NO_RESET)
