"""Policies as rules and verdicts describe them, and requests as nodes see them."""

import functools
import hashlib
import ipaddress
import math
import re
import time
from collections.abc import Callable, Hashable, Sequence
from typing import NamedTuple

from ._count import BUCKETS, TOLERANCE
from ._request import COST, Limit, Subject, encode_attributes, limit_name, parse_rate, to_bytes
from ._verdict import Json, LimitStatus, Verdict

MAX_ID = 128  # characters of values, beyond which an id has their hash
TIER = "client.tier"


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


class Expression:
    """A regular expression for whole values. It is compiled at its first use, and an invalid one matches nothing."""

    def __init__(self, text: str) -> None:
        self.text = str(text)

    @functools.cached_property
    def meets(self) -> Callable[[str], re.Match[str] | None]:
        try:
            return re.compile(self.text, re.DOTALL).fullmatch
        except re.error:
            return lambda _: None


class Route(NamedTuple):
    """The routes of a policy that share a method and a rank. An empty method stands for every method."""

    method: str
    path: Expression
    rank: int


class KnownLimit:
    """A limit with the numbers that it has for a key without overrides. A description leaves its names to a status."""

    def __init__(self, described: Json, status: LimitStatus | None) -> None:
        self.name = str(described["name"]) if status is None else status.limit_name
        self.algorithm = str(described["algorithm"]) if status is None else status.algorithm
        self.limit, self.window = int(described.get("limit", 0)), float(described.get("window", 0))
        self.prepaid, self.metered = bool(described.get("prepaid")), bool(described.get("metered"))
        self.fixed_cost = int(described["fixed_cost"]) if "fixed_cost" in described else None
        self.weights: dict[str, float] = {name: float(price) for name, price in described.get("weights", {}).items()}
        self.ttl = float(described.get("ttl", 0))  # without rules, the longest for which a verdict's permit has lasted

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


def policy_id(domain: str, described: Json) -> Hashable:
    """Leaves out the name of the group, so that an edit of that keeps the counts."""
    return domain, described.get("group", "").partition("/")[0], described["name"], described.get("access")


class KnownPolicy:
    """A policy of some rules or of a verdict, the record or list that allowed or blocked a request, or a Limit."""

    def __init__(self, id: Hashable, described: Json, rules: Json = {}, verdict: Verdict | None = None) -> None:
        get, self.id, self.described = described.get, id, described
        self.limits = [KnownLimit(one, None if verdict is None else status_at(verdict, one["place"]))
                       for one in get("limits", ())]
        self.name, self.group, self.rank = str(described["name"]), str(get("group", "")), int(get("rank", 0))
        self.key, self.depends_on = tuple(map(str, get("key", ()))), tuple(map(str, get("depends_on", ())))
        self.match = {name: Expression(text) for name, text in get("match", {}).items()}
        self.tier = self.match.pop(TIER, None)
        self.routes = [Route(one.get("method", ""), Expression(one["path"]), int(one.get("rank", 0)))
                       for one in get("routes", ())]
        self.partial, self.shadow = bool(get("partial") and not get("exact")), bool(get("shadow"))
        self.access, self.fail_mode = str(get("access", "")), str(get("fail_mode", ""))
        self.assume, self.assume_if = bool(get("assume")), dict(get("assume_if", {}))
        self.preference, self.start, self.until = int(get("preference", 0)), int(get("from", 0)), int(get("until", 0))
        self.steps = {name: Steps(words.split(", ")) for name, words in get("steps", {}).items()}
        self.templates = {name: Expression(text) for name, text in get("templates", {}).items()}
        self.sources = {name: str(source) for name, source in rules.get("sources", {}).items() if name in self.key}
        self.response: Json | None = {"status": 429} | get("response", {}) if "response" in described else None
        self.is_newer = False  # it is described and replaces its rule, because the rules are outdated

    def fits(self, ask: Ask) -> bool:
        """Reports whether a request has the key and meets the conditions, apart from its tier and the time."""
        values = ask.attributes
        for name, expr in self.match.items():
            if name not in values or not self.matches(expr, name, values[name]):
                return False
        return (all(name in values or self.sources.get(name) in values for name in self.key)
                and all(self.key_value(name, ask) for name in self.templates)
                and (not self.routes or self.route_of(ask) is not None))

    def is_on(self, tier: str | None) -> bool:
        """Reports whether the policy may apply now to a caller with a tier, which is None if it is not known."""
        on_time = self.start <= time.time() < (self.until or math.inf)
        return on_time and (not self.tier or tier is None or bool(tier and self.tier.meets(tier)))

    def reads(self) -> list[str]:
        """Returns the attributes by which a request fits. Without its method, a path would fit further routes."""
        route = ("method", "path") if self.routes or "path" in self.match else ()
        return [*self.key, *self.match, *self.sources.values(), *route]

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

    def displaces(self, other: "KnownPolicy", ask: Ask) -> bool:
        """Reports whether a verdict with this policy leaves open whether a request meets the conditions of another."""
        if self.id == other.id or other.access:
            return self.id == other.id or self.access == "block"
        return bool(self.access) or (self.group == other.group and self.rank_for(ask) < other.rank_for(ask))

    def matches(self, expr: Expression, name: str, value: str) -> bool:
        """Reports whether a value meets its condition. As on a node, a path may do so as sent or without parameters.

        For an unlimited policy it must do both, unless the condition names the semicolon. A method may also
        meet it in upper case, and a host in lower case.
        """
        meets = expr.meets
        if name in ("method", "host"):
            return bool(meets(value) or meets(value.upper() if name == "method" else value.lower()))
        if name != "path" or ";" not in value:
            return bool(meets(value))
        as_sent, stripped = bool(meets(value)), bool(meets(without_parameters(value)))
        if self.limits:
            return as_sent or stripped
        names_semicolon = not meets(value.replace(";", "\0"))
        return as_sent and (stripped or names_semicolon)

    def key_value(self, name: str, ask: Ask) -> str:
        """Returns an attribute of the key, normalised. It is empty if no template fits."""
        value = ask.attributes.get(name) or ask.attributes.get(self.sources.get(name, ""), "")
        value = without_parameters(value) if name == "path" else value
        value = self.steps[name].apply(value) if name in self.steps else value
        if name not in self.templates:
            return value
        found = self.templates[name].meets(value)
        return str(found.lastindex) if found else ""

    def key_id(self, ask: Ask) -> Hashable:
        return self.id, short(tuple([self.key_value(name, ask) for name in self.key]))

    def is_current(self, described: Json, verdict: Verdict) -> bool:
        """Reports whether a verdict describes the policy as it is known."""
        if described != self.described and without_places(described) != without_places(self.described):
            return False
        for limit, newer in zip(self.limits, described.get("limits", ())):
            status = status_at(verdict, newer["place"])
            if limit.name != status.limit_name or limit.algorithm != status.algorithm:
                return False
        return True


def policy_of_limit(domain: str, limit: Limit) -> KnownPolicy:
    count, period = parse_rate(limit.rate)
    name, most, window = limit_name(limit.rate, limit.name, limit.algorithm, limit.anchor), count, period / 1000
    if limit.algorithm == "concurrency":
        window = 0
    elif limit.algorithm in BUCKETS and count and limit.burst:
        most, window = limit.burst, window * limit.burst / count
    id = domain, name, short((to_bytes("the key", limit.key).decode("latin-1"),))
    numbers = {"name": name, "algorithm": limit.algorithm, "limit": most, "window": window, "ttl": period / 1000}
    return KnownPolicy(id, {"name": "_inline", "limits": [numbers]})


def caller_id(names: tuple[str, ...], ask: Ask, strip_path: bool = False) -> Hashable:
    """Returns the id of some attributes of a request, perhaps without the parameters of its path."""
    values = [ask.attributes.get(name, "") for name in names]
    if strip_path:
        values = [without_parameters(value) if name == "path" else value for name, value in zip(names, values)]
    return ask.domain, names, short(tuple(values))
