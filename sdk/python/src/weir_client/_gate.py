"""What the middleware of all frameworks shares: from a request to its admission."""

import functools
import inspect
import ipaddress
import itertools
import re
import sys
import time
from collections.abc import Awaitable, Callable, Hashable, Iterable, Mapping, Sequence
from types import FrameType
from typing import Any, Generic, NamedTuple, TypeVar

from ._admission import Admission, Visit
from ._batch import decide
from ._client import BaseClient
from ._errors import BadRequest, WeirError
from ._key import resolved
from ._request import Attributes, Limit, Secret, Subject, Value, digest, encode, parse_rate, to_bytes
from ._verdict import Verdict
from ._watch import KeyWatch

R = TypeVar("R")  # a framework's request
Address = ipaddress.IPv4Address | ipaddress.IPv6Address
Rates = str | Sequence[str]

# Routers disagree on paths with a dot segment, a control character, or no slash in front.
AMBIGUOUS_PATH = re.compile(r"/\.\.?([/;]|$)|[\x00-\x1f]|^(?!/|\*$)")
SLASHES = re.compile("//+")
MAX_RATES = 8
MAX_COMPARED = 64  # paths in a minute


class Seen(NamedTuple):
    """A request as its framework sees it. The path is decoded."""

    address: str
    method: str
    path: str
    host: str
    forwarded_for: str
    root: str = ""  # the prefix of the path that the application's routes do not have
    doubt: str = ""  # why the path cannot be believed
    own_preflight: bool = False  # the request is a preflight that the framework answers without a handler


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


def address_key(address: str) -> str:
    """Returns the key by which a limiter with a rate and a name counts an IP address, for limit and reset."""
    parsed = parse_address(without_port(address)[:64])
    if parsed is None:
        raise BadRequest(f"{address!r:.80} is not an IP address")
    network = parsed if parsed.version == 4 else parsed.exploded[:19]  # one IPv6 client has a /64
    return f"\0{network}"  # no header can spell this key


def route_of(handler: object) -> str:
    handler = getattr(handler, "view_class", handler)
    return f"{getattr(handler, '__module__', '')}.{getattr(handler, '__qualname__', '')}"


def position_of(frame: FrameType) -> str:
    """Returns the file, lines and columns of the call that a frame is making."""
    positions = itertools.islice(frame.f_code.co_positions(), max(frame.f_lasti, 0) // 2, None)  # one for two bytes
    return f"{frame.f_code.co_filename} {next(positions, None)}"


def read_rates(rates: Rates) -> dict[int, str]:
    """Returns rates by their periods."""
    listed = list(rates) if isinstance(rates, (list, tuple)) else [rates]
    by_period = {parse_rate(str(rate))[1]: str(rate) for rate in listed}
    if not 0 < len(by_period) == len(listed) <= MAX_RATES:
        raise BadRequest(f"give 1 to {MAX_RATES} rates, each with another period")
    return by_period


def read_methods(methods: str | Iterable[str]) -> frozenset[str]:
    """Returns the methods in upper case. GET includes HEAD, since frameworks serve both by one handler."""
    listed = frozenset(method.upper() for method in ([methods] if isinstance(methods, str) else methods))
    if not listed or not all(re.fullmatch("[A-Z-]+", method) for method in listed):
        raise ValueError('weir: give methods as a list such as ["POST", "PUT"]')
    return listed | {"HEAD"} if "GET" in listed else listed


def policies_of(verdict: Verdict) -> set[str]:
    return {status.policy for status in (verdict, *verdict.others) if status.policy}


def malformed() -> list[Verdict]:
    return [Verdict(allowed=False, reason="malformed")]


class Gate(Generic[R]):
    blocking = True  # whether the framework needs Client or AsyncClient
    shares_costs = True  # whether handlers find the admission in a place that a further limiter overwrites

    def __init__(self, client: BaseClient, rate: Rates | Callable[[R], Rates | Awaitable[Rates]] | None = None, *,
                 name: str = "",
                 key: Callable[[R], Value | Awaitable[Value]] | None = None,
                 attributes: Callable[[R], Attributes | Awaitable[Attributes]] | None = None,
                 hits: Callable[[R], int | Awaitable[int]] | None = None,
                 skip: Callable[[R], bool | Awaitable[bool]] | None = None,
                 denied: Callable[[R, Verdict], Any] | None = None,
                 counts: Callable[[int], bool] | None = None, cost_fields: Mapping[str, str] | None = None,
                 reserve: bool = False, methods: Iterable[str] | None = None) -> None:
        """Limits requests by the policies of the client's domain, or by a rate such as "10/m".

        rate         may also be a list of rates, or a function that returns either
        key, name    with a rate: whom to count, by default the address; routes with the same name share a count
        attributes   with policies: adds to client_ip, method, path and host, or replaces them
        hits         what a request costs, or an estimate of it
        methods      the HTTP methods that are limited, by default all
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
        hooks = {"hits": hits, "skip": skip, "denied": denied, "counts": counts}
        for option, hook in hooks.items():
            if hook and not callable(hook):
                raise TypeError(f"weir: give {option} as a function")
        if inspect.iscoroutinefunction(counts):
            raise TypeError("weir: counts cannot be async")
        # These identify the counts of fixed rates, by their periods. A function has one count for each period.
        self.rate_ids: Mapping[int, Hashable] = {}
        if rate is not None and not callable(rate):
            self.rate_ids = {period: parse_rate(one) for period, one in read_rates(rate).items()}
        self.methods = None if methods is None else read_methods(methods)
        self.core, self.rate, self.name, self.key, self.attributes = client._core, rate, name, key, attributes
        self.hits, self.skip, self.denied, self.counts = hits, skip, denied, counts
        self.cost_fields = cost_fields or {}
        self.reserve = bool(reserve or counts or cost_fields)
        self.takes_costs, self.estimates = reserve, bool(reserve or cost_fields)
        self.place = self.own_name() if rate and not name else ""
        self.identity = self.own_identity()
        self.compared: set[tuple[str, str]] = set()  # methods and paths
        self.missed: set[str] = set()  # the policies that were reported; the log has room for few messages
        self.compared_until = 0.0
        self.keys = KeyWatch(self.core.report)
        self.prepare()

    def prepare(self) -> None:
        """Does what a framework needs before its first request."""

    def own_name(self) -> str:
        """Names this limiter after the code that makes it, so that the name is the same in all processes."""
        frame = sys._getframe(2)
        module = str(frame.f_globals.get("__name__")).replace("__mp_main__", "__main__")
        place = f"{module}.{frame.f_code.co_qualname}"
        return place + self.next_number(f"{place} {'' if callable(self.rate) else self.rate}")

    def own_identity(self) -> str:
        """Tells the limiters of a request apart. A limiter that is made again for each call keeps its identity.

        It includes two callers, since the first may be a helper that makes several limiters.
        """
        frame = sys._getframe(2)
        calls = [position_of(caller) for caller in (frame, frame.f_back) if caller]
        hooks = [getattr(hook, "__code__", None) for hook in (self.rate, self.key, self.attributes)]
        alike = f"{calls} {self.core.domain} {self.name} {self.rate_ids} {hooks}"
        return alike + self.next_number(alike)

    def next_number(self, alike: str) -> str:
        """Returns a suffix such as "#1" if an earlier limiter had the same description.

        Limiters that are made once requests are served get no number, since each request may make another.
        """
        if self.core.serving:
            return ""
        earlier = self.core.places.get(alike, 0)
        self.core.places[alike] = earlier + 1
        return f"#{earlier}" if earlier else ""

    async def admit(self, request: R, visit: Visit, seen: Seen, route: str = "", guarded: object = None) -> Admission:
        """guarded stands for the application, router or view behind the limiter. Without it, the call always counts."""
        self.core.serving = True
        if AMBIGUOUS_PATH.search(seen.path):
            return Admission(self, visit, malformed())
        if seen.doubt and not self.rate:
            self.core.report(WeirError(seen.doubt))
            return Admission(self, visit, malformed())
        route = route or self.place
        skip = (self.methods is not None and seen.method.upper() not in self.methods) or \
            (seen.own_preflight and bool(self.rate))
        if self.skip and not skip:
            skip = await resolved(self.skip(request))
        if skip:
            for rate in () if self.name else self.rate_ids.values():  # later limiters keep their numbers
                self.count_name(visit, route, rate, by_address=not self.key)
            return Admission(self, visit, [Verdict(reason="exempt")])
        subjects = await self.subjects(request, visit, seen, route)
        cost: int | None = await resolved(self.hits(request)) if self.hits else None
        hits = 1 if cost is None else cost
        for outer in visit.everyone if guarded is not None else ():
            if outer._covers(self, subjects, hits, guarded) and self._leads_to(outer, guarded):
                outer._guarded.append(guarded)
                return outer
        try:
            verdicts = await self.decide(subjects, hits)
        except BadRequest as error:
            self.core.report(error)
            verdicts = malformed()
        if not isinstance(subjects[0], Limit) and verdicts[0].reason in ("ok", "no_policy"):
            self.compare_paths(subjects[0], seen, verdicts[0])
        if verdicts[0]:
            await self.core.await_turn(verdicts[0])
        admission = Admission(self, visit, verdicts, subjects, hits)
        if guarded is not None:
            admission._guarded.append(guarded)
        return admission

    def _leads_to(self, outer: Admission, guarded: Any) -> bool:
        """Reports whether an admission may lie on the way to what the limiter guards now."""
        return True

    def count_name(self, visit: Visit, route: str, rate: Hashable, by_address: bool) -> str:
        """Returns the route, with a number if an earlier limiter of the request could have the same count.

        A limiter keeps its number if the request calls it again.
        No key equals an address, so the two kinds are numbered apart. Two keys may be equal in different requests.
        """
        name = f"{route} {','.join(sorted(self.methods))}" if self.methods else route
        for kind, applies in ("key", self.key), ("address", by_address):
            if applies:
                numbers = visit.counts.setdefault((name, (kind, rate)), {})
                earlier = numbers.setdefault(self.identity, len(numbers))
                name += f"+{kind}{earlier}" if earlier else ""
        self.core.counts.claim(name, (by_address, rate), self)
        return name

    async def decide(self, subjects: Sequence[Subject], hits: int) -> list[Verdict]:
        if hits == 0:
            return await self.core.together(subjects, 1, reserve=self.reserve, free=True)
        return await self.core.together(subjects, hits, reserve=self.reserve)

    def counted(self, status: int, raised: bool) -> bool:
        """A limiter that counts only failures, as of logins, also counts an exception that ends in status 500."""
        try:
            if not self.counts or self.counts(status):
                return True
            return raised and status == 500 and not any(map(self.counts, range(200, 300)))
        except Exception as error:
            self.core.report(WeirError(f"counts has failed, so the request stays counted: {error!r:.200}"))
            return True

    def compare_paths(self, attributes: Attributes, seen: Seen, verdict: Verdict) -> None:
        """Reports a policy that would apply without the path's prefix or its final slash, or without both."""
        path = str(attributes["path"])
        if not seen.root and (path == "/" or not path.endswith("/")):  # as for most requests
            return
        inner = path.removeprefix(seen.root) or "/"
        others = sorted({inner, inner.removesuffix("/"), path.removesuffix("/")} - {path, ""})
        if not others or verdict.degraded_reason == "no_answer":
            return
        if time.monotonic() >= self.compared_until:
            self.compared, self.missed, self.compared_until = set(), set(), time.monotonic() + 60
        if (seen.method, path) in self.compared or len(self.compared) >= MAX_COMPARED:
            return
        self.compared.add((seen.method, path))
        core = self.core

        async def compare(other: str) -> None:
            try:
                peek = encode(core.domain, {**attributes, "path": other}, 1, {"peek": True})
                [would] = await decide(core.cluster, core.io, [peek], True)
            except WeirError:
                return  # the checks themselves report that
            for policy in policies_of(would) - policies_of(verdict) - self.missed if isinstance(would, Verdict) else ():
                self.missed.add(policy)
                core.report(WeirError(f"policy {policy} matches {other!r:.200}, and was not applied to {path!r:.200}: "
                                      "if both have one route, add that path to the policy"))

        for other in others:
            core.io.start(compare(other))

    async def own_denial(self, request: R, verdict: Verdict) -> Any:
        """Returns the response of the hook denied, or None if the usual one is due."""
        if self.denied and verdict.reason not in ("malformed", "unavailable"):
            return await resolved(self.denied(request, verdict))
        return None

    async def subjects(self, request: R, visit: Visit, seen: Seen, route: str) -> Sequence[Subject]:
        if self.rate:
            rates = read_rates(await resolved(self.rate(request)) if callable(self.rate) else self.rate)
            caller = await resolved(self.key(request)) if self.key else None
            key = digest(caller.encode()) if isinstance(caller, Secret) else to_bytes("the key", caller)
            if self.key:
                self.keys.see({"key": key}, "they were counted by address")
            by_address = not key
            if by_address:
                key = address_key(str(self.address(seen.address, seen.forwarded_for))).encode()

            def key_in(period: int) -> bytes:
                rate = self.rate_ids.get(period, period)
                return key if self.name else self.count_name(visit, route, rate, by_address).encode() + b" " + key

            # The default name has the count. That of a function must not, or each new rate would begin a new count.
            name = self.name or ("sliding_window" if callable(self.rate) else "")
            by_period = name and (len(rates) > 1 or not self.name)
            return [Limit(key_in(period), rate, name=f"{name}:{period}ms" if by_period else name)
                    for period, rate in rates.items()]
        given: Attributes = await resolved(self.attributes(request)) if self.attributes else {}
        if self.attributes:
            self.keys.see(given, "the policies that need it did not apply")
        own = {name: value for name, value in given.items() if value not in (None, "", b"")}
        secrets = [name for name, value in own.items() if isinstance(value, Secret)]
        if secrets:
            own["weir.secret"] = ",".join([*secrets, str(own.get("weir.secret", ""))]).rstrip(",")
        if "client_ip" in own:
            address = self.address(to_bytes("client_ip", own["client_ip"]).decode("latin-1"), "")
        else:
            address = self.address(seen.address, seen.forwarded_for)
        host = without_port(seen.host).lower().removesuffix(".")
        return [{"method": seen.method.upper(), "path": SLASHES.sub("/", seen.path), "host": host, **own,
                 "client_ip": str(address)}]

    def address(self, given: str, forwarded_for: str) -> Address:
        address = parse_address(without_port(given)[:64])
        if address is None:
            self.core.report(WeirError("the client's address is not known, as on a unix socket, so all such clients "
                                       "share one limit: make the framework trust your proxy, or set client_ip"))
            return ipaddress.IPv4Address("127.0.0.1")
        if forwarded_for and given not in forwarded_for and not address.is_global:
            self.core.report(WeirError("X-Forwarded-For is ignored, so all clients of the proxy share one limit: "
                                       "make the framework trust your proxy before this middleware runs"))
        return address
