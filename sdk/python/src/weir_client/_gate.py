"""What the middleware of all frameworks shares: from a request to its verdict, and from a response to its cost."""

import functools
import inspect
import ipaddress
import math
import re
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, Generic, NamedTuple, TypeVar, cast

from . import _fields
from ._client import BaseClient
from ._core import Costs, settlement
from ._errors import BadRequest, WeirError
from ._request import MAX_HITS, Attributes, Limit, Subject, Value, parse_rate, to_bytes
from ._verdict import Json, Verdict

R = TypeVar("R")  # a framework's request
T = TypeVar("T")
Address = ipaddress.IPv4Address | ipaddress.IPv6Address

# Routers disagree on paths with a dot segment, a control character, or no slash in front.
AMBIGUOUS_PATH = re.compile(r"/\.\.?(/|$)|[\x00-\x1f]|^(?!/|\*$)")
COST = re.compile(r"[0-9]{1,20}(\.[0-9]{1,20})?")


class Seen(NamedTuple):
    """A request as its framework sees it. The path is decoded."""

    address: str
    method: str
    path: str
    host: str
    forwarded_for: str


def without_port(text: str) -> str:
    if text.startswith("["):
        return text[1:].partition("]")[0]
    return text if parse_address(text[:64]) else text.partition(":")[0]


@functools.lru_cache(maxsize=1024)
def parse_address(text: str) -> Address | None:
    try:
        address = ipaddress.ip_address(text.partition("%")[0])
    except ValueError:
        return None
    return getattr(address, "ipv4_mapped", None) or address


def route_of(handler: object) -> str:
    handler = getattr(handler, "view_class", handler)
    return f"{getattr(handler, '__module__', '')}.{getattr(handler, '__qualname__', '')}"


async def resolved(value: T | Awaitable[T]) -> T:
    return cast(T, await value if inspect.isawaitable(value) else value)


class Gate(Generic[R]):
    blocking = True  # whether the framework needs Client or AsyncClient

    def __init__(self, client: BaseClient, rate: str | None = None, *, name: str = "",
                 key: Callable[[R], Value | Awaitable[Value]] | None = None,
                 attributes: Callable[[R], Attributes | Awaitable[Attributes]] | None = None,
                 hits: Callable[[R], int | Awaitable[int]] | None = None,
                 skip: Callable[[R], bool | Awaitable[bool]] | None = None,
                 denied: Callable[[R, Verdict], Any] | None = None,
                 counts: Callable[[int], bool] | None = None, cost_fields: Mapping[str, str] | None = None,
                 reserve: bool = False) -> None:
        """Limits requests by the policies of the client's domain, or by a rate such as "10/m".

        key, name    with a rate: whom to count, by default the address; routes with the same name share a count
        attributes   with policies: adds to client_ip, method, path and host, or replaces them
        hits         what a request costs, or an estimate of it
        skip         exempts a request
        denied       returns the framework's response to a denied request
        counts       says by the status whether a request counts; the others are given back
        cost_fields  response headers with the real cost, by cost attribute or "" for hits
        reserve      lets the handler call Admission.set_cost
        """
        if client._core.blocking != self.blocking:
            raise TypeError(f"weir: this middleware needs {'a Client' if self.blocking else 'an AsyncClient'}")
        if (key or name) if rate is None else attributes:
            raise ValueError("weir: give key and name only with a rate, and attributes only without one")
        if inspect.iscoroutinefunction(counts):
            raise TypeError("weir: counts cannot be async")
        if rate is not None:
            parse_rate(rate)
        self.core, self.rate, self.name, self.key, self.attributes = client._core, rate, name, key, attributes
        self.hits, self.skip, self.denied, self.counts = hits, skip, denied, counts
        self.cost_fields = cost_fields or {}
        self.reserve = bool(reserve or counts or cost_fields)

    async def admit(self, request: R, seen: Seen, route: str = "") -> "Admission":
        if AMBIGUOUS_PATH.search(seen.path):
            return Admission(self, Verdict(allowed=False, reason="malformed"))
        skip: bool = await resolved(self.skip(request)) if self.skip else False
        if skip:
            return Admission(self, Verdict(reason="exempt"))
        subject = await self.subject(request, seen, route)
        hits: int = await resolved(self.hits(request)) if self.hits else 1
        try:
            verdict = await self.core.check(subject, hits or 1, reserve=self.reserve)
        except BadRequest as error:
            self.core.report(error)
            verdict = Verdict(allowed=False, reason="malformed")
        if verdict:
            await self.core.await_turn(verdict)
        return Admission(self, verdict)

    async def own_denial(self, request: R, verdict: Verdict) -> Any:
        """Returns the response of the hook denied, or None if the usual one is due."""
        if self.denied and verdict.reason not in ("malformed", "unavailable"):
            return await resolved(self.denied(request, verdict))
        return None

    async def subject(self, request: R, seen: Seen, route: str) -> Subject:
        if self.rate:
            key = to_bytes("the key", await resolved(self.key(request)) if self.key else None)
            if not key:
                address = self.address(seen)
                network = address if address.version == 4 else address.exploded[:19]  # one IPv6 client has a /64
                key = f"\0{network}".encode()  # no header can spell this key
            return Limit(key if self.name or not route else route.encode() + b" " + key, self.rate, name=self.name)
        given: Attributes = await resolved(self.attributes(request)) if self.attributes else {}
        own = {name: value for name, value in given.items() if value not in (None, "", b"")}
        if "client_ip" in own:
            seen = seen._replace(address=to_bytes("client_ip", own["client_ip"]).decode("latin-1"), forwarded_for="")
        return {"method": seen.method.upper(), "path": re.sub("//+", "/", seen.path),
                "host": without_port(seen.host).lower().removesuffix("."), **own, "client_ip": str(self.address(seen))}

    def address(self, seen: Seen) -> Address:
        address = parse_address(without_port(seen.address)[:64])
        if address is None:
            self.core.report(WeirError("the client's address is not known, as on a unix socket, so all such clients "
                                       "share one limit: make the framework trust your proxy, or set client_ip"))
            return ipaddress.IPv4Address("127.0.0.1")
        if seen.forwarded_for and seen.address not in seen.forwarded_for and not address.is_global:
            self.core.report(WeirError("X-Forwarded-For is ignored, so all clients of the proxy share one limit: "
                                       "make the framework trust your proxy before this middleware runs"))
        return address


class Admission:
    """What a handler knows of its request's limits."""

    def __init__(self, gate: Gate[Any], verdict: Verdict) -> None:
        self.verdict = verdict
        self.fields = _fields.fields(verdict)
        self._gate, self._status = gate, 0
        self._cost: Json = {}
        self._open = bool(verdict.permits or verdict.reservation and (verdict.policy or verdict.others))

    def set_cost(self, hits: int | None = None, *, costs: Costs | None = None) -> None:
        """Sets what the request has cost so far. The last value is settled when the response ends."""
        if not self._gate.reserve:
            raise WeirError("set_cost needs the middleware's option reserve=True")
        self._cost = settlement(hits, costs)

    def _respond(self, status: int, headers: Iterable[tuple[str, str]]) -> None:
        self._status = status
        values = {name.lower(): value.strip() for name, value in headers} if self._gate.cost_fields else {}
        for name, field in self._gate.cost_fields.items():
            text = values.get(field.lower(), "")
            if COST.fullmatch(text):
                cost = min(math.ceil(float(text)), MAX_HITS)
                (self._cost.setdefault("costs", {}) if name else self._cost)[name or "hits"] = cost
            elif text:
                self._gate.core.report(WeirError(f"the response's {field} is not a cost: the estimate stays counted"))

    async def _end(self, failed: bool = False) -> None:
        """A request without a status stays counted, or a client could avoid the limit by disconnecting."""
        if self._open:
            self._open = False
            status, counts = self._status or (500 if failed else 0), self._gate.counts
            free = status and counts and not counts(status)
            await self._gate.core.finish(self.verdict, {"hits": 0} if free else self._cost)
