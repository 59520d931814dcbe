"""The calls of both clients."""

import asyncio
import dataclasses
import json
import math
import os
import time
from collections.abc import Callable, Mapping, Sequence
from datetime import datetime
from decimal import Decimal
from urllib.parse import quote, urlencode

from ._backlog import Backlog
from ._batch import Batcher, Result, decide
from ._call import Call
from ._cluster import Cluster
from ._errors import BadRequest, Denied, Refused, Unavailable, UnknownOutcome, WeirError
from ._io import IO, Blocking, Job, Looping
from ._known import ask_of
from ._local import Local
from ._memory import Memory
from ._outbox import Outbox
from ._renewal import Renewer
from ._request import COST, MAX_HITS, Limit, Request, Subject, encode, to_json
from ._rules_file import RulesFiles
from ._verdict import Json, LimitStatus, RecordChange, Usage, UsageRow, Verdict, read_verdict
from ._watch import CountWatch

FIRST_CHECKS = 20  # if no policy applies to any of them, that is reported
MAX_JOBS = 10_000  # in the background; further ones are not retried

Cost = float | Decimal | str
Costs = Mapping[str, Cost]


def cost_number(cost: Cost) -> float:
    if isinstance(cost, (Decimal, str)) and COST.fullmatch(str(cost)):
        cost = float(cost)
    if not isinstance(cost, (int, float)) or not 0 <= cost < 2**63:
        raise BadRequest(f"a cost is {cost!r:.40}: give a number that is not negative")
    return int(cost) if cost == int(cost) else cost  # 40.0 is sent as 40


def settlement(hits: Cost | None, costs: Costs | None) -> Json:
    body: Json = {} if hits is None else {"hits": cost_number(hits)}
    if costs:
        body["costs"] = {name: cost_number(cost) for name, cost in costs.items()}
    if not body:
        raise BadRequest("give hits or costs")
    return body


def settle_call(reservation: str, cost: Json, repeat: bool = False) -> Call:
    body = to_json({"reservation": reservation, **cost})
    return Call("POST /v1/settle", body, True, sent=repeat)


def verdict_of(result: Result) -> Verdict:
    if isinstance(result, WeirError):
        raise result
    return result


class Core:
    def __init__(self, cluster: Cluster, blocking: bool, domain: str, fail_open: bool,
                 report: Callable[[WeirError], None], files: RulesFiles | None = None,
                 starts_closed: bool = False) -> None:
        """files is given in the mode "local"."""
        self.cluster, self.blocking, self.domain = cluster, blocking, domain
        self.fail_open, self.report = fail_open, report
        self.own_local = Local(Backlog(cluster, report), starts_closed, Memory(files, {})) if files else None
        self.batchers: dict[asyncio.AbstractEventLoop | None, Batcher] = {}
        self.renewer = Renewer(cluster, report, self.renew_locally)
        self.unmatched = 0
        self.places: dict[str, int] = {}  # how many limiters were made at each place in the code
        self.serving = False  # whether one of them has had a request
        self.counts = CountWatch(report)

    def batcher(self) -> Batcher:
        """Returns the state of this process and event loop. A forked child must not use its parent's."""
        try:
            loop = None if self.blocking else asyncio.get_running_loop()
        except RuntimeError:
            raise RuntimeError("weir: AsyncClient needs an event loop of asyncio, and does not run on trio") from None
        batcher = self.batchers.get(loop)
        if batcher is None or batcher.io.pid != os.getpid():
            batcher = Batcher(self.cluster, Looping() if loop else Blocking(), self.abandon, self.report)
            running = {other: kept for other, kept in self.batchers.items() if not (other and other.is_closed())}
            self.batchers = {**running, loop: batcher}
        return batcher

    @property
    def io(self) -> IO:
        return self.batcher().io

    @property
    def outbox(self) -> Outbox:
        return self.batcher().outbox

    @property
    def local(self) -> Local | None:
        """What decides without a node, if no_answer is "local". A forked child gets one of its own."""
        if self.own_local and self.own_local.pid != os.getpid():
            self.own_local = self.own_local.forked()
        return self.own_local

    def renew_locally(self, permits: Sequence[str]) -> float:
        return self.local.renew(permits) if self.local else 0

    async def ask(self, subjects: Sequence[Subject], hits: int, flags: Json) -> list[Verdict]:
        """Decides subjects together. Reservations get an id, by which they are cancelled if no answer comes."""
        repeatable = not flags.get("reserve")
        parts = [(one, flags if repeatable else flags | {"reservation_id": os.urandom(16).hex()}) for one in subjects]
        checks = [encode(self.domain, subject, hits, own) for subject, own in parts]

        def cancel_by_id() -> None:
            for subject, own in parts if not repeatable and len(self.io.jobs) < MAX_JOBS else ():
                self.io.start(self.cancel(encode(self.domain, subject, hits, own | {"refund": True})))

        # The id refunds hits, whose time a later turn may have. So a cancelled wait gives back its answer's turn.
        books = bool(flags.get("max_wait"))
        try:
            if len(checks) == 1:
                return [await self.batcher().check(checks[0], repeatable, cancel_by_id if books else None)]
            return list(map(verdict_of, await decide(self.cluster, self.io, checks, repeatable, 0, True, self.abandon)))
        except UnknownOutcome:
            cancel_by_id()
            raise
        except asyncio.CancelledError:
            if not books:
                cancel_by_id()
            raise

    async def book(self, subject: Subject, hits: int, flags: Json) -> Verdict:
        """Has a node decide a request that waits. The mode "local" remembers the verdict, but never gives one."""
        if self.local:
            asks = [ask_of(self.domain, subject, hits, flags)]
            [result] = await self.local.remembered(asks, lambda more: self.ask([subject], hits, flags | more))
        else:
            [result] = await self.ask([subject], hits, flags)
        verdict = verdict_of(result)
        if self.unmatched < FIRST_CHECKS and verdict.policy != "_inline":
            self.watch(verdict)
        return verdict

    async def book_or_fall_back(self, subject: Subject, hits: int, flags: Json) -> Verdict:
        """Is book, but the mode decides if no node answers. A mode that fails closed raises Unavailable."""
        try:
            return await self.book(subject, hits, flags)
        except Unavailable as error:
            # The new error has no check id, because a late answer is given back and the report must then count.
            async def unanswered(_: Json) -> Sequence[Result]:
                return [Unavailable(str(cause))]

            cause, asks = error, [ask_of(self.domain, subject, hits, flags)]
            [result] = await self.local.check(self.io, asks, unanswered, True) if self.local else [error]
            verdict = self.item(result)
            if verdict.reason == "unavailable":
                raise
            return verdict

    async def cancel(self, body: str) -> None:
        call = Call("POST /v1/check", body, True, "allowed")
        failure = "a reservation without an answer was not cancelled"
        await self.outbox.deliver_call(call, failure, time.monotonic())

    async def check(self, subject: Subject, hits: int, **flags: bool) -> Verdict:
        try:
            if local := self.local:
                [verdict] = await self.or_locally(local, [subject], hits, flags)
            elif flags.get("reserve"):
                [verdict] = await self.ask([subject], hits, flags)
            else:
                verdict = await self.batcher().check(encode(self.domain, subject, hits, flags), True)
        except (Unavailable, Refused) as error:
            return self.no_answer(error)
        if self.unmatched < FIRST_CHECKS and verdict.policy != "_inline" and not verdict.local:
            self.watch(verdict)
        return verdict

    async def or_locally(self, local: Local, subjects: Sequence[Subject], hits: int, flags: Json) -> list[Verdict]:
        """Decides subjects together, by the last verdicts if no node answers."""
        asks = [ask_of(self.domain, subject, hits, flags) for subject in subjects]
        results = await local.check(self.io, asks, lambda more: self.ask(subjects, hits, flags | more), True)
        return list(map(verdict_of, results))

    def watch(self, verdict: Verdict) -> None:
        """Reports a client that limits nothing. Nodes allow all requests of a domain that they do not know."""
        self.unmatched += 1
        if verdict.reason != "no_policy" or verdict.others:
            self.unmatched = FIRST_CHECKS
        elif self.unmatched == FIRST_CHECKS:
            self.report(WeirError(f"no policy applied to the first {FIRST_CHECKS} checks: "
                                  f"check the domain {self.domain} and the names of the attributes"))

    def no_answer(self, error: WeirError) -> Verdict:
        if self.local:  # that mode decides all requests but those of a key that nodes have never accepted
            raise error
        self.report(type(error)(f"requests {'pass without a limit' if self.fail_open else 'are denied'}: {error}"))
        return Verdict(allowed=self.fail_open, reason="no_policy" if self.fail_open else "unavailable",
                       degraded=True, degraded_reason="no_answer")

    async def batch(self, requests: Sequence[Request], together: bool) -> list[Verdict]:
        async def send(more: Json) -> Sequence[Result]:
            checks = [encode(r.domain or self.domain, r.subject, r.hits, {"peek": r.peek} | more) for r in requests]
            return await decide(self.cluster, self.io, checks, True, together=together) if checks else []

        try:
            if self.local:
                asks = [ask_of(r.domain or self.domain, r.subject, r.hits, {"peek": r.peek}) for r in requests]
                results = await self.local.check(self.io, asks, send, together)
            else:
                results = await send({})
        except (Unavailable, Refused) as error:
            return [self.no_answer(error)] * len(requests)
        return [self.item(result) for result in results]

    async def together(self, subjects: Sequence[Subject], hits: int, **flags: bool) -> list[Verdict]:
        """Takes hits of all subjects or of none."""
        if len(subjects) == 1:
            return [await self.check(subjects[0], hits, **flags)]
        if self.local:
            return await self.or_locally(self.local, subjects, hits, flags)
        try:
            return await self.ask(subjects, hits, flags)
        except (Unavailable, Refused) as error:
            return [self.no_answer(error)] * len(subjects)

    def item(self, result: Result) -> Verdict:
        if isinstance(result, BadRequest):  # raising it would lose the verdicts and permits of the other requests
            self.report(result)
            return Verdict(allowed=False, reason="malformed", retry_after=-1)
        return result if isinstance(result, Verdict) else self.no_answer(result)

    async def acquire(self, subject: Subject, hits: int, reserve: bool,
                      on_lost: Callable[[], object] | None = None) -> Verdict:
        verdict = await self.check(subject, hits, reserve=reserve)
        if not verdict:
            raise Denied(verdict)
        await self.await_turn(verdict, on_lost)
        return verdict

    async def await_turn(self, verdict: Verdict, on_lost: Callable[[], object] | None = None) -> None:
        """Sleeps until the turn of an allowed request, and renews its permits from now on until finish."""
        if verdict.permits:
            self.renewer.keep(self.io, verdict, on_lost)
        if verdict.wait > 0:
            try:
                await self.io.sleep(verdict.wait)
            except BaseException:
                await self.abandon(verdict)
                raise

    async def adjust(self, kind: str, subject: Subject, hits: int, idempotency_key: str, age: float = 0) -> Verdict:
        own: Json = {kind: True, "age": age} if age else {kind: True}
        if not idempotency_key:
            return await self.batcher().check(encode(self.domain, subject, hits, own), False)
        body = encode(self.domain, subject, hits, own | {"idempotency_key": idempotency_key})
        call = Call("POST /v1/check", body, True, "allowed")
        return read_verdict(await self.cluster.persist(self.io, call, time.monotonic()))

    async def reset(self, limit: Limit) -> None:
        if not isinstance(limit, Limit):
            raise BadRequest("only a Limit can be reset here: for a policy, use weir keys reset")
        if self.local:
            self.local.forget(ask_of(self.domain, limit, 1, {}))
        await self.adjust("refund", limit, MAX_HITS, "")

    async def settle(self, reservation: str, cost: Json, repeat: bool) -> list[LimitStatus]:
        if not reservation:
            return []
        data = await self.cluster.persist(self.io, settle_call(reservation, cost, repeat), time.monotonic())
        return [LimitStatus.from_json(limit) for limit in data.get("limits", ())]

    async def finish(self, verdict: Verdict, cost: Json | None = None, waits: bool = True) -> None:
        """Releases permits and settles a cost. It may wait for one attempt, and retries go on in the background."""
        if not (verdict.permits or cost and verdict.reservation):
            return
        self.renewer.stop(verdict)
        if local := self.local:
            local.release(verdict.permits)
        if verdict.local:  # no node knows its permits
            return
        since = self.retries_since()

        async def job() -> None:
            try:
                if verdict.permits:
                    await self.cluster.release(self.io, verdict.permits, since)
            except WeirError as error:
                self.report(type(error)(f"a permit was not released: {error}"))
            if cost and verdict.reservation:
                call = settle_call(verdict.reservation, cost)
                await self.outbox.deliver_call(call, "a cost was not settled", since)

        await (self.detach(job(), verdict) if waits else self.io.detach(job(), 0))

    def retries_since(self) -> float:
        """Returns the time from which the retries of a new job count. While there are too many jobs, it gets none."""
        return time.monotonic() if len(self.io.jobs) < MAX_JOBS else -math.inf

    async def detach(self, job: Job, verdict: Verdict) -> None:
        """Runs a job in the background, and waits for one attempt unless nodes were failing at the verdict."""
        if len(self.io.jobs) >= MAX_JOBS:
            return await job
        failing = verdict.degraded and verdict.degraded_reason not in ("cold", "region")
        await self.io.detach(job, 0 if failing else self.cluster.timeout)

    async def abandon(self, verdict: Verdict) -> None:
        """Gives back what a cancelled caller holds."""
        await self.finish(dataclasses.replace(verdict, reservation=verdict.turn or verdict.reservation), {"hits": 0})

    async def usage(self, customer: str, period: str, by: str) -> Usage:
        if not customer:
            raise BadRequest("give a customer: an empty one would match all")
        usage, query = Usage([], False), {"domain": self.domain, "key": customer, "period": period, "by": by}
        while True:
            route = "GET /v1/ledger?" + urlencode({name: value for name, value in query.items() if value})
            page = await self.cluster.call(self.io, Call(route, "", True), time.monotonic() + 30)
            usage.rows += map(UsageRow.from_json, page.get("rows", ()))
            usage.lossy |= page.get("lossy", False)
            query["cursor"] = page.get("next_cursor", "")
            if not query["cursor"]:
                return usage

    async def set_client(self, client: str, fields: Mapping[str, object]) -> RecordChange:
        if not client:
            raise BadRequest("give the id of a client")
        route = f"PATCH /v1/clients/{quote(self.domain, safe='')}/{quote(client, safe='')}"
        body = json.dumps(fields, default=moment)
        answer = await self.cluster.call(self.io, Call(route, body, True, "policy_version"), time.monotonic() + 30)
        return RecordChange.from_json(answer)

    async def grant(self, client: str, limit: str, amount: int, id: str, until: datetime | None) -> RecordChange:
        if not id:
            raise BadRequest("give the grant an id, such as that of the payment")
        return await self.set_client(client, {"grants": {id: {"limit": limit, "amount": amount, "until": until}}})

    async def close(self) -> None:
        for reference in self.io.admissions.valuerefs():
            admission = reference()
            if admission:
                await admission._end_at_close()
        self.renewer.close(self.io)
        while self.io.jobs:
            await self.io.sleep(0.01)
        await self.outbox.flush("closed")
        if self.local:
            self.local.fetcher.stop()
            await self.local.backlog.flush(self.io)
        for node in list(self.io.idle):
            self.io.disconnect(node)


def moment(value: object) -> str:
    """Returns a time as records have it."""
    if not isinstance(value, datetime) or value.tzinfo is None:
        raise TypeError(f"{value!r} cannot be a field of a record: give JSON values, or a datetime with a zone")
    return value.isoformat()
