"""The late reports of what a client has admitted without a node."""

import atexit
import itertools
import os
import re
import threading
import time
from collections import OrderedDict
from collections.abc import Callable, Sequence

from ._batch import Result, decide
from ._check_id import Sent
from ._cluster import REPEAT_TIME, Cluster
from ._errors import BadRequest, WeirError
from ._io import IO, Blocking, run
from ._known import Ask
from ._memory import Charge
from ._reason import needs_upgrade
from ._request import MAX_HITS, encode

MAX_REPORTS = 100_000
MAX_SIZE = 32 << 20  # characters of their JSON
MAX_BATCH, MAX_BATCH_SIZE = 500, 400 << 10
TIMEOUT = 2  # seconds for a batch, unless the client's timeout is longer
RETRY = 1  # seconds
MAX_AGE = 7 * 86400  # seconds; nodes refuse more
MAX_COST = MAX_HITS // 2  # from which on a report takes no further requests


class Report:
    """Requests with the same attributes, or the refund of one that was reported."""

    def __init__(self, text: str, at: float, refund: bool = False) -> None:
        self.text, self.at, self.refund, self.key = text, at, refund, os.urandom(16).hex()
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


def room_for(charges: Sequence[Charge]) -> float:
    """Returns the share of the bounds that a request may fill. A flood must not displace hits that are billed."""
    if any(charge.limit.metered for charge in charges):
        return 2
    return 1 if charges else 0.5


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
        self.latest: dict[str, Report] = {}  # by their texts
        self.size, self.lost, self.sending = 0, 0, False
        self.retry_until = 0.0  # flush retries until then
        self.exit_io = Blocking()  # no event loop runs at the exit

    def add(self, ask: Ask, charges: Sequence[Charge], at: float, sent: Sent | None = None) -> Report | None:
        """Returns the report that has the request, or None if there is no room."""
        text = encode(ask.domain, ask.limit or ask.attributes, 1, {}).replace(',"hits":1', "", 1)[1:]
        cost = max([ask.hits, 1, *(charge.limit.cost(ask) for charge in charges)])
        with self.lock:
            filled, report = max(len(self.reports) / MAX_REPORTS, self.size / MAX_SIZE), self.latest.get(text)
            apart = report and filled < 0.5 and abs(at - report.at) >= 1
            if sent and filled < room_for(charges):  # it shares no report, unless there is no room
                report = self.push(Report(text, sent.at))
                report.check_id = sent.id
            elif not report or report.sent or apart or report.cost + cost > MAX_COST:
                if filled >= room_for(charges):
                    self.lost += 1
                    return None
                report = self.latest[text] = self.push(Report(text, at))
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
        if self.latest.get(report.text) is report:
            del self.latest[report.text]
        if not self.reports:
            UNSENT.discard(self)

    def withdraw(self, report: Report, hits: int) -> None:
        """Takes one request out of its report, or refunds it if that may have been counted."""
        with self.lock:
            if report.sent:
                refund = self.push(Report(report.text, 0, refund=True))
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
            if self.sending or not self.reports:
                return
            self.sending = True
        io.watch(self.send_all(io))

    async def send_all(self, io: IO) -> None:
        try:
            confirmed = False
            while self.reports:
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
        while self.reports:
            if await self.send(io):
                continue
            if time.monotonic() >= retry_until:
                break
            await io.sleep(RETRY)
        with self.lock:
            left = sum(report.requests for report in self.reports.values())
            self.reports, self.latest, self.size = OrderedDict(), {}, 0
            UNSENT.discard(self)
        if left:
            self.report(WeirError(f"{ending} before {left} requests that were admitted without a node were reported"))

    def oldest(self) -> list[Report]:
        with self.lock:
            reports = list(itertools.islice(self.reports.values(), MAX_BATCH))
            sizes = itertools.accumulate((len(report.text) for report in reports), initial=0)
            reports = [report for report, before in zip(reports, sizes) if before < MAX_BATCH_SIZE]
            for report in reports:
                report.sent = True
            lost, self.lost = self.lost, 0
        if lost:
            self.report(WeirError(f"{lost} requests will not be reported: too many others wait for a node"))
        return reports

    async def send(self, io: IO) -> bool:
        """Sends the oldest reports, and reports whether none of them has to be sent again."""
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
        return not any(map(may_pass_later, results))
