"""Policies as verdicts have described them, and requests as nodes see them."""

import hashlib
import ipaddress
import math
import re
from collections.abc import Hashable, Sequence
from typing import NamedTuple

from ._count import BUCKETS, TOLERANCE
from ._request import COST, Limit, Subject, encode_attributes, limit_name, parse_rate, to_bytes
from ._verdict import Json, LimitStatus, Verdict

MAX_ID = 128  # characters of values, beyond which an id has their hash


class Ask(NamedTuple):
    """One request. Its hits are 0 if it is free."""

    domain: str
    attributes: dict[str, str]
    limit: Limit | None
    hits: int
    peek: bool


def ask_of(domain: str, subject: Subject, hits: int, flags: Json) -> Ask:
    hits, peek = 0 if flags.get("free") else hits, bool(flags.get("peek"))
    if isinstance(subject, Limit):
        return Ask(domain, {}, subject, hits, peek)
    return Ask(domain, encode_attributes(subject), None, hits, peek)


def status_at(verdict: Verdict, place: int) -> LimitStatus:
    return verdict.others[place - 1] if place else verdict


def without_places(described: Json) -> Json:
    """Returns the description of a policy without the places of its limits, which differ among verdicts."""
    return described | {"limits": [limit | {"place": 0} for limit in described.get("limits", ())]}


def short(values: tuple[str, ...]) -> Hashable:
    return values if sum(map(len, values)) <= MAX_ID else hashlib.sha256(ascii(values).encode()).digest()


def without_parameters(path: str) -> str:
    """Returns a path without parameters such as ";v=1". A segment that has only parameters leaves no doubled slash."""
    return re.sub("/;[^/]*(?=/)|;[^/]*", "", path) if ";" in path and path.startswith("/") else path


class Steps:
    """The steps of a key's attribute that all clients can follow: the segments of a path, lower, and the networks."""

    def __init__(self, words: Sequence[str]) -> None:
        self.lower = "lower" in words
        self.positions = [int(word.removeprefix("segment/")) for word in words if word.startswith("segment/")]
        self.networks = {int(word[3]): int(word[5:]) for word in words if word.startswith("ipv")}  # bits by version

    def apply(self, value: str) -> str:
        if self.positions:
            segments = dict(enumerate(without_parameters(value).split("/")))
            value = "/".join(segments.get(position, "") for position in self.positions)
        if self.lower:
            return "".join(letter.lower()[0] for letter in value)  # letter by letter, as on a node
        return self.network_of(value) if 4 in self.networks or (self.networks and ":" in value) else value

    def network_of(self, value: str) -> str:
        try:
            address = ipaddress.ip_address(value)
        except ValueError:
            return value
        address = getattr(address, "ipv4_mapped", None) or address
        bits = self.networks.get(address.version)
        if bits is None:
            return str(address) if address.version == 4 else value
        return f"ipv{address.version}/{bits} {int(address) >> (address.max_prefixlen - bits)}"


class Route(NamedTuple):
    """The routes of a policy that share a method and a rank. An empty method stands for every method."""

    method: str
    path: re.Pattern[str]
    rank: int


class KnownLimit:
    """A limit with the numbers that it has for a key without overrides."""

    def __init__(self, described: Json, name: str, algorithm: str) -> None:
        self.name, self.algorithm = name, algorithm
        self.limit: int = described["limit"]
        self.window: float = described["window"]
        self.prepaid: bool = described.get("prepaid", False)
        self.fixed_cost: int | None = described.get("fixed_cost")
        self.weights: dict[str, float] = described.get("weights", {})
        self.metered: bool = described.get("metered", False)
        self.ttl: float = described.get("ttl", 0)  # the longest for which verdicts have shown a permit to last

    def cost(self, ask: Ask) -> float:
        """Returns what a request costs the limit. A cost that nodes would refuse is infinite."""
        if self.fixed_cost is not None:
            return self.fixed_cost
        if not self.weights:
            return ask.hits
        sent = [(ask.attributes[name], price) for name, price in self.weights.items() if name in ask.attributes]
        if not sent:
            return ask.hits
        total = sum(float(text) * price if COST.fullmatch(text) else math.inf for text, price in sent)
        return max(math.ceil(total - TOLERANCE), 0) if math.isfinite(total) else math.inf


class KnownPolicy:
    """A policy, the record or list that allowed or blocked a request, or a Limit."""

    def __init__(self, id: Hashable, described: Json, limits: list[KnownLimit], version: int = 0) -> None:
        self.id, self.limits, self.version, self.seen_at = id, limits, version, 0.0
        self.name: str = described["name"]
        self.group: str = described.get("group", "")
        self.rank: int = described.get("rank", 0)
        self.key: list[str] = described.get("key", [])
        self.match = {name: re.compile(expr, re.DOTALL) for name, expr in described.get("match", {}).items()}
        self.routes = [Route(one.get("method", ""), re.compile(one["path"], re.DOTALL), one.get("rank", 0))
                       for one in described.get("routes", [])]
        self.partial: bool = described.get("partial", False) and not described.get("exact", False)
        self.depends_on: list[str] = described.get("depends_on", [])
        self.access: str = described.get("access", "")
        self.fail_mode: str = described.get("fail_mode", "")
        self.undescribed: bool = described.get("undescribed", False)  # the verdict had no description
        self.steps = {name: Steps(words.split(", ")) for name, words in described.get("steps", {}).items()}
        self.optional = False  # a verdict on a request that fits it has had no policy of its group
        self.callers = 0  # those that have had it
        self.planless = 0  # the callers that fitted it, and had neither a plan nor a policy of its group
        self.response: Json | None = None  # of its last denial
        self.described = described

    def fits(self, ask: Ask) -> bool:
        """Reports whether a request has the key and meets the conditions that the client can evaluate."""
        values = ask.attributes
        return (all(name in values for name in self.key)
                and all(name in values and self.matches(expr, name, values[name]) for name, expr in self.match.items())
                and (not self.routes or self.route_of(ask) is not None))

    def route_of(self, ask: Ask) -> Route | None:
        """Returns the first of the described routes that a request matches."""
        method, path = ask.attributes.get("method", ""), ask.attributes.get("path", "")
        for route in self.routes:
            has_method = route.method in ("", method, method.upper()) or (not method and bool(self.limits))
            if has_method and self.matches(route.path, "path", path):
                return route
        return None

    def rank_for(self, ask: Ask) -> int:
        """Returns the policy's rank in its group for a request."""
        route = self.route_of(ask)
        return route.rank if route else self.rank

    def outranks(self, other: "KnownPolicy", ask: Ask) -> bool:
        return bool(self.access) or (self.group == other.group and self.rank_for(ask) < other.rank_for(ask))

    def matches(self, expr: re.Pattern[str], name: str, value: str) -> bool:
        """Reports whether a value meets its condition. As on a node, a path may do so as sent or without parameters.

        For an unlimited policy it must do both, unless the condition names the semicolon. A method may also
        meet it in upper case, and a host in lower case.
        """
        meets = expr.fullmatch
        if name in ("method", "host"):
            return bool(meets(value) or meets(value.upper() if name == "method" else value.lower()))
        if name != "path" or ";" not in value:
            return bool(meets(value))
        as_sent, stripped = bool(meets(value)), bool(meets(without_parameters(value)))
        if self.limits:
            return as_sent or stripped
        names_semicolon = not meets(value.replace(";", "\0"))
        return as_sent and (stripped or names_semicolon)

    def id_by(self, names: Sequence[str], ask: Ask, strip_path: bool = False, normalise: bool = False) -> Hashable:
        """Returns an id for some attributes. A path loses its parameters if the policy has limits, or on request."""
        values = []
        for name in names:
            value = ask.attributes.get(name, "")
            if normalise and name in self.steps:
                value = self.steps[name].apply(value)
            values.append(without_parameters(value) if name == "path" and (strip_path or self.limits) else value)
        return self.id, short(tuple(values))

    def key_id(self, ask: Ask) -> Hashable:
        """Returns the id of a request's key, whose attributes it normalises."""
        return self.id_by(self.key, ask, normalise=True)

    def is_current(self, described: Json, verdict: Verdict) -> bool:
        """Reports whether a verdict describes the policy as it is known.

        An equal version does not show that: a stateless cluster that starts over numbers its versions from 1 again.
        """
        if self.version != verdict.policy_version:
            return False
        if described != self.described and without_places(described) != without_places(self.described):
            return False
        for limit, newer in zip(self.limits, described.get("limits", ())):
            status = status_at(verdict, newer["place"])
            if limit.name != status.limit_name or limit.algorithm != status.algorithm:
                return False
        return True

    @property
    def is_plan(self) -> bool:
        return "client.tier" in self.depends_on

    @property
    def admits_nothing(self) -> bool:
        """Whether one of its limits is 0. A balance is not: it depends on the caller's grants."""
        return any(one.limit == 0 and not one.prepaid for one in self.limits)

    @property
    def generosity(self) -> float:
        """The lowest rate of its limits, in hits a second. It is 0 if it has a balance or fails closed."""
        if self.fail_mode == "closed":
            return 0
        rates = [one.limit / one.window if one.window else 0 for one in self.limits if one.algorithm != "concurrency"]
        return min(rates, default=math.inf)


def policy_of_limit(domain: str, limit: Limit) -> KnownPolicy:
    count, period = parse_rate(limit.rate)
    name, most, window = limit_name(limit.rate, limit.name, limit.algorithm, limit.anchor), count, period / 1000
    if limit.algorithm == "concurrency":
        window = 0
    elif limit.algorithm in BUCKETS and count and limit.burst:
        most, window = limit.burst, window * limit.burst / count
    id = domain, name, short((to_bytes("the key", limit.key).decode("latin-1"),))
    numbers = {"limit": most, "window": window, "ttl": period / 1000}
    return KnownPolicy(id, {"name": "_inline"}, [KnownLimit(numbers, name, limit.algorithm)])


def describe_by_itself(ask: Ask, verdict: Verdict) -> list[Json]:
    """Stands in for a description that the node has omitted: a limit holds for exactly these attributes."""
    names = list(ask.attributes)
    return [{"name": s.policy, "group": f"{s.policy}/{s.limit_name}", "key": names, "partial": True,
             "depends_on": names, "undescribed": True,
             "limits": [{"place": place, "limit": s.limit, "window": s.window,
                         "prepaid": s.algorithm == "fixed_window" and not s.window and s.limit > 0}]}
            for place, s in enumerate((verdict, *verdict.others)) if s.policy and s.mode != "shadow"]
