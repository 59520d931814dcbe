"""A verdict in HTTP, as the Go package httpverdict writes it. sdk/test/cases.json keeps the two equal."""

from collections.abc import Sequence
from math import ceil
from typing import NamedTuple

from ._request import to_json
from ._verdict import Json, LimitStatus, Verdict

MAX_LIMITS = 8
MAX_FIELD = 800  # bytes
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
    return Denial(status, "application/problem+json", to_json(body).encode() + b"\n")


MALFORMED = problem(400, "about:blank", "Bad request", "the path or an attribute of the request is malformed")
UNAVAILABLE = problem(503, PROBLEM_TYPES + "temporary-reduced-capacity", "Temporarily reduced capacity",
                      "the request cannot be counted at the moment, and its policy admits nothing uncounted")


def named_limits(verdict: Verdict) -> list[tuple[str, LimitStatus]]:
    """Returns the enforcing limits, with names that are unique in any letter case."""
    limits = [s for s in (verdict, *verdict.others) if s.policy and s.mode != "shadow"]
    names = [f"{s.policy}/{s.limit_name}" if any(o.policy == s.policy and o.limit_name != s.limit_name for o in limits)
             else s.policy for s in limits]
    seen: list[str] = []
    for i in sorted(range(len(limits)), key=lambda i: (limits[i].window, limits[i].limit, names[i])):
        seen.append(names[i].lower())
        if seen.count(seen[-1]) > 1:
            names[i] += f"#{seen.count(seen[-1])}"
    return list(zip(names, limits))[:MAX_LIMITS]


def seconds(time: float) -> int:
    return max(ceil(round(time, 9)), 1)


def retry_after(verdict: Verdict) -> int:
    return 0 if verdict.allowed or not verdict.policy or verdict.retry_after < 0 else seconds(verdict.retry_after)


def policy_item(s: LimitStatus) -> str:
    if s.window <= 0:
        return f";q={s.limit}" + (';qu="concurrent-requests"' if s.algorithm == "concurrency" else "")
    quota = s.limit * (ceil(s.window) / s.window)
    rounding = quota / (s.window * 1e9)  # the window is rounded to a nanosecond
    return f";q={ceil(quota) if ceil(quota) - quota <= rounding else int(quota)};w={ceil(s.window)}"


def next_quota(s: LimitStatus) -> int:
    """Returns the seconds until there is more quota, or 0 if that is not known."""
    if not s.allowed and s.retry_after >= 0:
        return seconds(s.retry_after)
    if s.remaining < s.limit and s.algorithm == "fixed_window":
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


def fields(verdict: Verdict) -> Fields:
    if verdict.reason == "unavailable":
        return [("Retry-After", "1")]
    policies, limits, retry = "", "", retry_after(verdict)
    for name, status in named_limits(verdict):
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
    return found


def denial(verdict: Verdict) -> Denial:
    if verdict.reason in ("malformed", "unavailable"):
        return MALFORMED if verdict.reason == "malformed" else UNAVAILABLE
    own = verdict.response or {}
    if own.get("body"):
        return Denial(own["status"], own["content_type"], own["body"].encode())
    limit = f'limit "{verdict.limit_name}" of policy "{verdict.policy}"'
    if verdict.limit == 0:
        detail = "requests like this one are not admitted: it will not help to repeat it"
    elif verdict.retry_after < 0:
        detail = f"{limit} admits {verdict.limit} at once, less than this request needs: it will not help to repeat it"
    else:
        detail = f"{limit} has no room: try again in {retry_after(verdict)} s"
    violated = [name for name, status in named_limits(verdict) if not status.allowed]
    return problem(own.get("status", 429), PROBLEM_TYPES + "quota-exceeded", "Too many requests", detail, violated)
