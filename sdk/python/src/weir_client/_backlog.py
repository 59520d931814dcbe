"""The late reports of what a client has admitted without a node."""

import atexit
import itertools
import os
import re
import threading
import time
from collections import OrderedDict
from collections.abc import Callable

from ._batch import Result, decide
from ._call import Call
from ._check_id import Sent
from ._cluster import REPEAT_TIME, Cluster
from ._domain import Domain
from ._errors import BadRequest, Refused, Unavailable, WeirError
from ._io import IO, Blocking, run
from ._joining import Joining
from ._known import Ask, KnownLimit
from ._memory import MAX_DOMAINS
from ._reason import needs_upgrade
from ._request import MAX_HITS, encode, to_json

MAX_REPORTS = 100_000
MAX_SIZE = 32 << 20  # characters of their JSON
CROWDED = 0.5  # the share of those bounds from which on requests are joined more widely
MAX_BATCH, MAX_BATCH_SIZE = 500, 400 << 10
TIMEOUT = 2  # seconds for a batch, unless the client's timeout is longer
RETRY = 1  # seconds
MAX_AGE = 7 * 86400  # seconds; nodes refuse more
MAX_COST = MAX_HITS // 2  # from which on a report takes no further requests


class Report:
    """Requests that nodes count alike, or the refund of one that was reported."""

    def __init__(self, text: str, at: float, expires: float, refund: bool = False) -> None:
        self.text, self.at, self.refund, self.key = text, at, refund, os.urandom(16).hex()
        self.expires, self.join_id = expires, b""  # at expires, all limits that it is known to meet have forgotten it
        self.requests, self.hits, self.cost = 0, 0, 0.0
        self.check_id = ""  # of its only request, if a node may have counted that
        self.sent = False  # a node may have counted it, so it must not change any more

    def json(self, now: float) -> str:
        kind = '"refund":true' if self.refund else f'"age":{min(max(now - self.at, 0.001), MAX_AGE):.3f}'
        hits = min(self.hits, MAX_HITS)
        return f'{{{kind},"requests":{self.requests},"hits":{hits},"idempotency_key":"{self.key}",{self.text}'


def may_pass_later(result: Result) -> bool:
    if isinstance(result, BadRequest):
        return needs_upgrade(result)
    return isinstance(result, WeirError) or result.reason == "unavailable"


def text_of(ask: Ask, attributes: dict[str, str]) -> str:
    return encode(ask.domain, ask.limit or attributes, 1, {}).replace(',"hits":1', "", 1)[1:]


UNSENT: set["Backlog"] = set()  # those that have reports, also if the program has dropped their clients


@atexit.register
def flush_at_exit() -> None:
    for backlog in [backlog for backlog in UNSENT.copy() if backlog.exit_io.pid == os.getpid()]:
        run(backlog.flush(backlog.exit_io, "exited"))


class Backlog:
    def __init__(self, cluster: Cluster, report: Callable[[WeirError], None]) -> None:
        self.cluster, self.report = cluster, report
        self.lock = threading.Lock()  # guards all below, and the reports
        self.reports: OrderedDict[str, Report] = OrderedDict()  # by their keys, until a node has confirmed them
        self.latest: dict[bytes, Report] = {}  # those that further requests may join
        self.unbilled: dict[str, tuple[float, float]] = {}  # the first and last lost request that may be metered
        self.size, self.lost, self.sending = 0, 0, False
        self.retry_until = 0.0  # flush retries until then
        self.exit_io = Blocking()  # no event loop runs at the exit

    def filled(self) -> float:
        return max(len(self.reports) / MAX_REPORTS, self.size / MAX_SIZE)

    def add(self, domain: Domain, ask: Ask, limits: list[KnownLimit], at: float, sent: Sent | None) -> Report | None:
        """Returns the report that has the request, or None if there is no room."""
        cost = max([ask.hits, 1, *(limit.cost(ask) for limit in limits)])
        with self.lock:
            filled = self.filled()
            joining = Joining(domain, ask, limits, filled >= CROWDED, at)
            report = self.latest.get(joining.id)
            apart = report and abs(at - report.at) >= 1 and (filled < CROWDED or at >= report.expires)
            if sent and filled < min(joining.room, 1):  # it shares no report, unless there is no room
                report = self.push(Report(text_of(ask, ask.attributes), sent.at, joining.expires))
                report.check_id = sent.id
            elif not report or report.sent or apart or report.cost + cost > MAX_COST:
                if filled >= joining.room:
                    self.lost += 1
                    first, last = self.unbilled.get(ask.domain, (at, at))
                    if joining.may_be_metered and (ask.domain in self.unbilled or len(self.unbilled) < MAX_DOMAINS):
                        self.unbilled[ask.domain] = min(first, at), max(last, at)
                    return None
                report = self.push(Report(text_of(ask, joining.attributes), at, joining.expires))
                report.join_id, self.latest[joining.id] = joining.id, report
            report.requests, report.hits, report.cost = report.requests + 1, report.hits + ask.hits, report.cost + cost
            return report

    def push(self, report: Report) -> Report:
        self.reports[report.key] = report
        self.size += len(report.text)
        UNSENT.add(self)
        return report

    def drop(self, report: Report) -> None:
        if self.reports.pop(report.key, None):
            self.size -= len(report.text)
        if self.latest.get(report.join_id) is report:
            del self.latest[report.join_id]
        if not self.reports:
            UNSENT.discard(self)

    def withdraw(self, report: Report, hits: int) -> None:
        """Takes one request out of its report, or refunds it if that may have been counted."""
        with self.lock:
            if report.sent:
                refund = self.push(Report(report.text, 0, report.expires, refund=True))
                refund.requests, refund.hits = 1, hits
                return
            report.requests, report.hits = report.requests - 1, report.hits - hits
            if not report.requests:
                self.drop(report)

    def settled(self, now: float) -> None:
        """Has flush retry for as long as a settlement is retried."""
        self.retry_until = now + REPEAT_TIME

    def send_soon(self, io: IO) -> None:
        with self.lock:
            if self.sending or not (self.reports or self.unbilled):
                return
            self.sending = True
        io.watch(self.send_all(io))

    async def send_all(self, io: IO) -> None:
        try:
            confirmed = False
            while self.reports or self.unbilled:
                await io.sleep(0 if confirmed else RETRY)
                confirmed = await self.send(io)
        except BaseException:  # its event loop ends, and the next check starts it again
            self.sending = False
            raise
        self.sending = False
        self.send_soon(io)  # another thread may have added a report just now

    async def flush(self, io: IO, ending: str = "closed") -> None:
        """Sends what nodes take, with retries until the last settlement is REPEAT_TIME old, and gives up the rest."""
        retry_until = self.retry_until
        while self.reports or self.unbilled:
            if await self.send(io):
                continue
            if time.monotonic() >= retry_until:
                break
            await io.sleep(RETRY)
        with self.lock:
            left = sum(report.requests for report in self.reports.values())
            self.reports, self.latest, self.unbilled, self.size = OrderedDict(), {}, {}, 0
            UNSENT.discard(self)
        if left:
            self.report(WeirError(f"{ending} before {left} requests that were admitted without a node were reported"))

    def oldest(self) -> list[Report]:
        with self.lock:
            now = time.monotonic()
            for report in [r for r in self.reports.values() if r.expires <= now] if self.filled() >= CROWDED else ():
                self.drop(report)  # it would change no count
            reports = list(itertools.islice(self.reports.values(), MAX_BATCH))
            sizes = itertools.accumulate((len(report.text) for report in reports), initial=0)
            reports = [report for report, before in zip(reports, sizes) if before < MAX_BATCH_SIZE]
            for report in reports:
                report.sent = True
            lost, self.lost = self.lost, 0
        if lost:
            self.report(WeirError(f"{lost} requests will not be reported: too many others wait for a node"))
        return reports

    async def report_losses(self, io: IO) -> None:
        """Has nodes mark the rows that lack requests."""
        for domain, (first, last) in self.unbilled.copy().items():
            now = time.monotonic()
            body = to_json({"domain": domain, "first_age": now - first, "last_age": now - last})
            call = Call("POST /v1/loss", body, True, optional=True)
            try:
                await self.cluster.call(io, call, now + max(self.cluster.timeout, TIMEOUT))
            except WeirError as error:
                if isinstance(error, (Unavailable, Refused)):  # any other error would recur
                    return
            with self.lock:
                if self.unbilled.get(domain) == (first, last):
                    del self.unbilled[domain]

    async def send(self, io: IO) -> bool:
        """Sends the oldest reports, and reports whether none of them has to be sent again."""
        await self.report_losses(io)  # first, so that nobody reads the rows as complete
        reports, now = self.oldest(), time.monotonic()
        checks, deadline = [report.json(now) for report in reports], now + max(self.cluster.timeout, TIMEOUT)
        try:
            ids = [report.check_id for report in reports]
            results = await decide(self.cluster, io, checks, True, deadline, ids=ids) if checks else []
        except BadRequest as error:  # one malformed report can make a node refuse the batch, which has had no effect
            place = re.match(r"requests\[(\d+)\]", str(error))
            reports, results = [reports[int(place[1]) if place else 0]], [error]
        except WeirError:
            return False  # the checks themselves report that
        with self.lock:
            for report, result in zip(reports, results):
                if not may_pass_later(result):
                    self.drop(report)
                elif report.key in self.reports:
                    self.reports.move_to_end(report.key)
        for error_text in {str(result) for result in results if isinstance(result, WeirError)}:
            self.report(WeirError(f"a late report was refused: {error_text}"))
        return not any(map(may_pass_later, results)) if reports else not self.unbilled
