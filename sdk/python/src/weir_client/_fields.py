"""A verdict in HTTP, as the Go package httpverdict writes it. sdk/test/cases.json keeps the two equal."""

import functools
from collections.abc import Sequence
from math import ceil
from typing import NamedTuple

from ._request import to_json
from ._verdict import Json, LimitStatus, Verdict

MAX_LIMITS = 8
MAX_FIELD = 800  # bytes
PERMIT_WAIT = 2  # seconds to wait for a permit that another request will release
LONGEST_RETRY = 120  # seconds for which a client should sleep at most
UNITS = [(86400, "a", "day"), (3600, "an", "hour"), (60, "a", "minute"), (1, "a", "second")]
PROBLEM_TYPES = "https://iana.org/assignments/http-problem-types#"

Fields = list[tuple[str, str]]


class Denial(NamedTuple):
    status: int
    content_type: str
    body: bytes


def problem(status: int, kind: str, title: str, detail: str, violated: Sequence[str] = ()) -> Denial:
    body: Json = {"type": kind, "title": title, "status": status, "detail": detail}
    if violated:
        body["violated-policies"] = violated
    body["error"] = {"message": detail}
    return Denial(status, "application/problem+json", to_json(body).encode() + b"\n")


MALFORMED = problem(400, "about:blank", "Bad request", "the path or an attribute of the request is malformed")
UNAVAILABLE = problem(503, PROBLEM_TYPES + "temporary-reduced-capacity", "Temporarily reduced capacity",
                      "the request cannot be counted at the moment, and its policy admits nothing uncounted")


def named_limits(verdict: Verdict) -> list[tuple[str, LimitStatus]]:
    """Returns the enforcing limits, with names that are unique in any letter case."""
    limits = [s for s in (verdict, *verdict.others) if s.policy and s.mode != "shadow"]
    return list(zip(unique_names(*[(s.policy, s.limit_name, s.window, s.limit) for s in limits]), limits))


@functools.lru_cache(maxsize=256)
def unique_names(*limits: tuple[str, str, float, int]) -> Sequence[str]:
    """Names the first MAX_LIMITS limits. Each is given by its policy, its name, its window and its number of hits."""
    names = [f"{policy}/{name}" if any(other[0] == policy and other[1] != name for other in limits) else policy
             for policy, name, _, _ in limits]
    seen: list[str] = []
    for i in sorted(range(len(limits)), key=lambda i: (limits[i][2:], names[i])):
        seen.append(names[i].lower())
        if seen.count(seen[-1]) > 1:
            names[i] += f"#{seen.count(seen[-1])}"
    return names[:MAX_LIMITS]


def seconds(time: float) -> int:
    return max(ceil(round(time, 9)), 1)


def has_permits(s: LimitStatus) -> bool:
    return s.algorithm == "concurrency" and s.limit > 0


def retry_after(verdict: Verdict) -> int:
    has_no_end = verdict.retry_after < 0 or (not verdict.policy and verdict.retry_after == 0)
    if verdict.allowed or has_no_end:
        return 0
    if verdict.reason != "limited" or not has_permits(verdict):
        return seconds(verdict.retry_after)
    others = [s.retry_after for s in verdict.others if not s.allowed and s.mode != "shadow" and not has_permits(s)]
    return seconds(max([min(verdict.retry_after, PERMIT_WAIT), *others]))


def quota(s: LimitStatus) -> int:
    """Returns the hits that come back in a window of whole seconds."""
    exact = s.limit * (ceil(s.window) / s.window)
    rounding = exact / (s.window * 1e9)  # the window is rounded to a nanosecond
    return ceil(exact) if ceil(exact) - exact <= rounding else int(exact)


def policy_item(s: LimitStatus) -> str:
    if s.window <= 0:
        return f";q={s.limit}" + (';qu="concurrent-requests"' if s.algorithm == "concurrency" else "")
    return f";q={quota(s)};w={ceil(s.window)}"


def next_quota(s: LimitStatus) -> int:
    """Returns the seconds until there is more quota, or 0 if that is not known."""
    if not s.allowed and s.retry_after >= 0:
        return seconds(s.retry_after)
    if s.remaining < s.limit and s.algorithm == "fixed_window" and s.reset > 0:  # a prepaid balance has no reset
        return seconds(s.reset)
    if s.remaining < s.limit and s.algorithm.endswith("_bucket") and s.window > 0:
        return seconds(s.reset - s.window / s.limit * (s.limit - s.remaining - 1))
    return 0


def limit_item(s: LimitStatus, retry: int) -> str:
    def time(name: str, value: int) -> str:
        return f";{name}={value}" if value > 0 and (not retry or value <= retry) else ""

    left, more, window = max(min(s.remaining, s.limit), 0), next_quota(s), 0
    if s.algorithm != "concurrency" and s.limit > 0:
        window = max(more or ceil(s.reset), ceil(s.window * left / s.limit)) if s.allowed else more
    return f";r={left}{time('t', more)};a={left}{time('w', window)}"


def unused_name(name: str, lists: str) -> str:
    plain, number = name.partition("#")[0], 1
    while f'"{name.lower()}"' in lists.lower():
        number += 1
        name = f"{plain}#{number}"
    return name


def fields(verdict: Verdict, beside: str = "") -> Fields:
    """beside is the value of RateLimit that other limiters give the response. Its names are not used again."""
    if verdict.reason == "unavailable":
        return [("Retry-After", "1")]
    policies, limits, retry = "", "", retry_after(verdict)
    for name, status in named_limits(verdict):
        name = unused_name(name, beside + limits) if beside else name
        item = f', "{name}"' if policies else f'"{name}"'
        longer = policies + item + policy_item(status), limits + item + limit_item(status, retry)
        if max(map(len, longer)) > MAX_FIELD:
            break
        policies, limits = longer
    found = [("RateLimit-Policy", policies), ("RateLimit", limits)] if policies else []
    if retry:
        found.append(("Retry-After", str(retry)))
    if verdict.response and not verdict.allowed:  # servers send each character as one byte
        found += [(name, text.encode().decode("latin-1")) for name, text in verdict.response.get("headers", {}).items()]
    is_final = not verdict.allowed and verdict.reason != "malformed" and not 0 < retry <= LONGEST_RETRY
    if is_final and all(name.lower() != "x-should-retry" for name, _ in found):
        found.append(("X-Should-Retry", "false"))
    return found


def limit_in_words(s: LimitStatus, requests: bool) -> str:
    window, count = ceil(s.window), quota(s) if s.window > 0 else s.limit
    amount = f"{count} request{'' if count == 1 else 's'}" if requests else str(count)
    if window <= 0:
        return f"{amount} at once"
    if s.algorithm == "fixed_window" and 27 * 86400 <= window <= 32 * 86400:
        return f"{amount} a month"
    size, article, name = next(unit for unit in UNITS if window % unit[0] == 0)
    return f"{amount} {article} {name}" if window == size else f"{amount} in {window // size} {name}s"


def wait_in_words(wait: int) -> str:
    size, _, name = next((unit for unit in UNITS if wait >= 2 * unit[0]), UNITS[-1])
    return f"{ceil(wait / size)} {name}{'' if wait == 1 else 's'}"


def denial(verdict: Verdict, requests: bool = False) -> Denial:
    """requests says that the limit is known to count requests."""
    if verdict.reason in ("malformed", "unavailable"):
        return MALFORMED if verdict.reason == "malformed" else UNAVAILABLE
    own = verdict.response or {}
    if own.get("body"):
        return Denial(own["status"], own["content_type"], own["body"].encode())
    if verdict.limit == 0 and retry_after(verdict):
        detail = ("requests like this one are not admitted at present: "
                  f"try again in {wait_in_words(retry_after(verdict))}")
    elif verdict.limit == 0:
        detail = "requests like this one are not admitted: it will not help to repeat it"
    elif verdict.retry_after < 0 and verdict.algorithm == "fixed_window" and verdict.window == 0:
        detail = f"the prepaid balance has {verdict.remaining} left, less than this request needs: add credit"
    elif verdict.retry_after < 0:
        detail = (f"the limit admits {verdict.limit} at once, less than this request needs: "
                  "it will not help to repeat it")
    else:
        detail = (f"the limit of {limit_in_words(verdict, requests)} is reached: "
                  f"try again in {wait_in_words(retry_after(verdict))}")
    violated = [name for name, status in named_limits(verdict) if not status.allowed]
    return problem(own.get("status", 429), PROBLEM_TYPES + "quota-exceeded", "Too many requests", detail, violated)
