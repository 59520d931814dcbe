"""Requests and their JSON."""

import functools
import hashlib
import json
import re
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass
from decimal import Decimal
from typing import Literal
from uuid import UUID

from ._errors import BadRequest
from ._verdict import Json

MAX_VALUE = 2048  # bytes of an attribute or a key
MAX_ATTRIBUTES = 32
MAX_HITS = 2**32 - 1

Value = str | bytes | int | float | Decimal | UUID | None
Attributes = Mapping[str, Value]
Algorithm = Literal["token_bucket", "leaky_bucket", "fixed_window", "sliding_window", "sliding_log", "concurrency"]

MILLISECONDS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000, "w": 604_800_000}
MILLISECONDS |= {"sec": 1000, "min": 60_000, "hr": 3_600_000}
RATE = re.compile(r"(\d+(?:_\d+)*)/(?:(second|minute|hour|day|week|sec|min|hr|[smhdw])"
                  r"|((?:\d+(?:ms|sec|min|hr|[smhdw]))+))", re.ASCII)
COST = re.compile(r"([0-9]{1,40}(\.[0-9]{0,40})?|\.[0-9]{1,40})([eE][-+]?[0-9]{1,3})?")
CREDENTIAL_WORDS = re.compile("apikey|token|session|password|authorization|cookie|secret")

to_json = json.JSONEncoder(separators=(",", ":"), allow_nan=False).encode


class Secret(str):
    """The value of a header that holds a credential. Middleware has nodes show only its hash."""

    __slots__ = ()


@functools.lru_cache(maxsize=256)
def holds_credential(header: str) -> bool:
    """Reports whether a header's name is that of a credential, by the rule of weir proxy."""
    name = header.lower()
    return name.endswith(("key", "auth")) or bool(CREDENTIAL_WORDS.search(re.sub("[-_.:]", "", name)))


@dataclass
class Limit:
    """A limit in code, as Limit("ann", "10/m"). Limits with the same name and key share one count.

    The default name is made of the algorithm and the rate. For concurrency, "2/m" is two permits that expire after
    a minute. With anchor="first_hit", a fixed_window begins with the key's first hit, and not on the clock's grid.
    """

    key: Value
    rate: str
    _: KW_ONLY
    name: str = ""
    algorithm: Algorithm = "sliding_window"
    burst: int = 0
    anchor: Literal["first_hit"] | None = None


Subject = Attributes | Limit


@dataclass
class Request:
    """One request of a batch. Without a domain, it has the client's."""

    subject: Subject
    hits: int = 1
    peek: bool = False
    domain: str = ""


@functools.lru_cache(maxsize=256)
def parse_rate(rate: str) -> tuple[int, int]:
    """Returns the count and the period in milliseconds."""
    found = RATE.fullmatch(rate)
    if found:
        parts = [("1", found[2][0])] if found[2] else re.findall(r"(\d+)(\D+)", found[3])
        period = sum(int(number) * MILLISECONDS[unit] for number, unit in parts)
        if period > 0:
            return int(found[1]), period
    raise BadRequest(f"{rate!r:.60} is not a rate: write 10/s, 100/15m or 1000/day, and use a policy for months")


def to_bytes(name: str, value: Value) -> bytes:
    if isinstance(value, str):
        return value.encode(errors="surrogatepass")
    if value is None or isinstance(value, bytes):
        return value or b""
    if isinstance(value, (int, UUID)):
        return str(value).lower().encode()  # True is "true", as in policies
    if isinstance(value, (float, Decimal)):
        return format(Decimal(str(value)).normalize(), "f").encode()
    raise TypeError(f"weir: {name} is a {type(value).__name__}: give a string or a number")


def digest(raw: bytes) -> bytes:
    return b"sha256:" + hashlib.sha256(raw).hexdigest().encode()


def is_value(raw: bytes) -> bool:
    return len(raw) <= MAX_VALUE and (raw.isascii() or raw.decode(errors="ignore").encode() == raw)


def short_path(raw: bytes) -> bytes:
    """Hashes the long segments of a path, and then its middle, so that policies for its prefix still apply."""
    size = len(digest(b""))

    def short(text: bytes, most: int) -> bytes:
        return text if len(text) <= most and is_value(text) else digest(text)

    for most in (MAX_VALUE, size):
        # Parameters get a hash of their own, so that they cannot hide the name of their segment from policies.
        segments = (segment.partition(b";") for segment in raw.split(b"/"))
        raw = b"/".join(short(name, most) + semicolon + short(rest, size) for name, semicolon, rest in segments)
        if len(raw) <= MAX_VALUE:
            return raw
    half = (MAX_VALUE - size) // 2
    head, tail = raw.rindex(b"/", 0, half) + 1, raw.index(b"/", -half)
    return raw[:head] + digest(raw[head:tail]) + raw[tail:]


def ends(raw: bytes) -> str:
    """Returns the start and the end of a hashed value, which nodes compare with globs."""
    raw, half = re.sub("[\udc80-\udcff]+", "?", raw.decode(errors="surrogateescape")).encode(), (MAX_VALUE - 1) // 2
    if len(raw) > MAX_VALUE:
        raw = raw[:half] + (b"/" if b"/" in raw[half:-half] else b"?") + raw[-half:]
    return raw.decode(errors="ignore")


def encode_attributes(attributes: Attributes) -> dict[str, str]:
    """Leaves out empty values, and hashes those that a node would refuse, as the Go package httpattr does."""
    values, hashed = {}, []
    for name, value in attributes.items():
        if type(value) is str and value.isascii() and 0 < len(value) <= MAX_VALUE:  # as most are
            values[name] = value
            continue
        raw = to_bytes(name, value)
        if not is_value(raw):
            hashed.append((f"weir.ends:{name}"[:64], ends(raw)))
            raw = short_path(raw) if name in ("path", "weir.raw_path") else digest(raw)
        if raw:
            values[name] = raw.decode()
    values.update(hashed[:max(MAX_ATTRIBUTES - len(values), 0)])
    return values


def limit_name(rate: str, name: str, algorithm: str, anchor: str | None = None) -> str:
    count, period = parse_rate(rate)
    return name or f"{anchor or algorithm}:{count}:{period}ms"


@functools.lru_cache(maxsize=256, typed=True)
def limit_fields(rate: str, name: str, algorithm: str, burst: int, anchor: str | None) -> str:
    """Returns the JSON of a limit without its key and its braces."""
    count, period = parse_rate(rate)
    return to_json({"name": limit_name(rate, name, algorithm, anchor), "algorithm": algorithm, "count": count,
                    "period": period / 1000, "burst": burst, **({"anchor": anchor} if anchor else {})})[1:-1]


def encode(domain: str, subject: Subject, hits: int, flags: Json) -> str:
    whole = isinstance(hits, int) and not isinstance(hits, bool)
    if not whole or not 1 <= hits <= MAX_HITS:  # a node would read 0 as 1; the flag free means 0
        raise BadRequest(f"hits is {hits!r:.40}: give a whole number from 1 to {MAX_HITS}")
    start = f'{{"domain":{to_json(domain)},"hits":{int(hits)}'
    for name, value in flags.items():
        if value:
            start += f',"{name}":{"true" if value is True else to_json(value)}'
    if not isinstance(subject, Limit):
        return f'{start},"attributes":{to_json(encode_attributes(subject))}}}'
    options = subject.rate, subject.name, subject.algorithm, subject.burst, subject.anchor
    try:
        limit = limit_fields(*options)
    except TypeError:  # an option cannot be hashed, so the node judges it
        limit = limit_fields.__wrapped__(*options)
    key = to_bytes("the key", subject.key)
    return f'{start},"limit":{{"key":{to_json((key if is_value(key) else digest(key)).decode())},{limit}}}}}'
