"""The life of an admission, which all frameworks share. docs/sdks.md has its rules as a table."""

import contextlib
import dataclasses
import math
import time
from collections.abc import Hashable, Iterable, Iterator, Sequence
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any

from . import _fields
from ._account import AS_RESERVED, NOTHING, Account
from ._core import Cost, Costs, cost_number, settlement
from ._errors import WeirError
from ._io import run
from ._request import COST, MAX_HITS, Limit, Subject
from ._verdict import Json, LimitStatus, Verdict

if TYPE_CHECKING:
    from ._gate import Gate

VISIT = "weir.visit"  # the key of a request's Visit in its scope or environ

# This has a token for each limited application or view that the running code was called from.
_callers: ContextVar[tuple[object, ...]] = ContextVar("weir.callers", default=())


def merged(verdicts: Sequence[Verdict]) -> Verdict:
    """Returns the verdict of several rates: the denial that lasts longest, or else the rate with the least room."""
    if len(verdicts) == 1 or not verdicts[0].policy:
        return verdicts[0]
    first, *rest = sorted(verdicts, key=lambda v: (v.allowed, v.retry_after >= 0, -v.retry_after, v.remaining))
    others: list[LimitStatus] = [*rest]
    return dataclasses.replace(first, others=others)


class Admission:
    """What a handler knows of its request's limits."""

    def __init__(self, gate: "Gate[Any]", visit: "Visit", verdicts: Sequence[Verdict],
                 subjects: Sequence[Subject] = (), hits: int = 1) -> None:
        self.verdict = merged(verdicts)
        beside = "".join(dict(other.fields).get("RateLimit", "") for other in visit.everyone)
        self.fields: _fields.Fields = _fields.fields(self.verdict, beside)
        self._gate, self._visit = gate, visit
        self._asked = subjects, hits
        self._guarded: list[object] = []  # the applications, routers and views that it has let the request into
        self._caller: object = None  # the token of the last of those, if the limiter has called it
        self._cost: Json = {}
        self._set_among = 0  # how many admissions the request had when set_cost was last called on this one
        self._bad_cost = self._told = self._ended = False
        self._limits = [subject for subject in subjects if isinstance(subject, Limit)]
        self._io = gate.core.io if self._limits else None
        no_answer = self.verdict.degraded_reason == "no_answer"
        self._unanswered = no_answer and not self.verdict.local  # nothing has been counted
        settles = gate.reserve and self.verdict and (self.verdict.policy or self.verdict.others or no_answer)
        self._accounts = [Account(gate.core, *part, hits) for part in zip(verdicts, subjects)] if settles else []
        visit.admissions.append(self)
        visit.everyone.append(self)
        self._holds = bool(self._accounts or self.verdict.permits)
        if self._holds:
            gate.core.io.admissions[id(self)] = self

    def set_cost(self, hits: Cost | None = None, *, costs: Costs | None = None) -> None:
        """Sets what the request has cost so far. The last value counts, also if it comes after the response.

        It reaches every limiter of the request with reserve=True, except one whose own admission was given a cost.
        A FastAPI dependency with reserve=True shares no cost with another such limiter.
        """
        everyone = self._visit.everyone
        billed = [a for a in everyone if a._gate.takes_costs and (a is self or self._speaks_for(a))]
        billed = billed or [a for a in (self, *reversed(everyone)) if a._gate.reserve][:1]
        if not billed:
            raise WeirError("set_cost needs the middleware's option reserve=True")
        cost, self._set_among = settlement(hits, costs), len(everyone)
        for admission in billed:
            admission._cost = cost
            for account in admission._due() if admission._ended else ():
                account.io.start(account.settle(time.monotonic()))

    def reset(self) -> None:
        """Clears what the request's key has used of the limiter's rate, as after a correct login.

        With a Client it has taken effect on return, and with an AsyncClient soon after. A failure goes to on_error.
        """
        core = self._gate.core
        if not self._gate.rate:
            raise WeirError("reset needs a limiter with a rate: for a policy, use weir keys reset")

        async def job() -> None:
            try:
                for limit in self._limits:
                    await core.reset(limit)
            except WeirError as error:
                core.report(type(error)(f"a limit was not reset: {error}"))

        if core.blocking:
            run(job())
        elif self._io:
            self._io.start(job())

    def _covers(self, gate: "Gate[Any]", subjects: Sequence[Subject], hits: int, guarded: object) -> bool:
        """Reports whether the same limiter stands again on the way to the handler, and would count a request twice."""
        nested = self._caller is None or self._caller in _callers.get()
        on_the_way = nested and bool(self._guarded) and guarded not in self._guarded and not (self._cost or self._ended)
        return gate is self._gate and on_the_way and self.verdict.allowed and self._asked == (subjects, hits)

    @contextlib.contextmanager
    def _calling(self) -> Iterator[None]:
        """Wraps the call of an application or a view. Limiters that run beside it or after it count again."""
        self._caller = object()
        earlier = _callers.get()
        _callers.set((*earlier, self._caller))
        try:
            yield
        finally:
            _callers.set(earlier)

    def _speaks_for(self, other: "Admission") -> bool:
        """Reports whether a cost that is set on this admission is meant for another one too."""
        same_limiter = other._gate.identity == self._gate.identity
        has_own_cost = other._set_among == len(self._visit.everyone) or (same_limiter and other._set_among > 0)
        shared = self._gate.shares_costs and other._gate.shares_costs
        return not has_own_cost and (shared or not self._gate.takes_costs)

    def _denial(self) -> _fields.Denial:
        gate = self._gate
        return _fields.denial(self.verdict, requests=bool(gate.rate) and not gate.hits and not gate.estimates)

    def _read_costs(self, values: dict[str, str]) -> None:
        for name, field in self._gate.cost_fields.items():
            text = values.get(field.lower(), "")
            if COST.fullmatch(text) and float(text) <= MAX_HITS:
                named: Json = {"costs": {**self._cost.get("costs", {}), name: cost_number(text)}}
                self._cost = self._cost | (named if name else {"hits": math.ceil(float(text))})
            elif text:
                self._bad_cost = True
                self._gate.core.report(WeirError(
                    f"the response's {field} is not a cost from 0 to {MAX_HITS}: the estimate stays counted"))

    def _final_cost(self) -> Json:
        """Returns what the request costs as far as is known now. An empty result leaves the estimate."""
        gate, visit = self._gate, self._visit
        # A request without a status stays counted, or a client could avoid the limit by disconnecting.
        if visit.status and not gate.counted(visit.status, visit.raised):
            return NOTHING
        if self._cost or self._bad_cost or self._unanswered:
            return self._cost
        if not gate.estimates:  # metered hits would show as an estimate without a settlement
            return AS_RESERVED if self.verdict.metered else {}
        if visit.handler_skipped():
            return NOTHING
        if visit.turned_away():
            return {"costs": {"*": 0}} | (NOTHING if gate.hits and not gate.counts else {})
        return {}

    def _due(self) -> list[Account]:
        cost = self._final_cost() if self._accounts else {}
        return [account for account in self._accounts if account.want(cost)]

    async def _end_at_close(self) -> None:
        """Starts the jobs that end the admission, and waits for none of them."""
        first, self._ended = not self._ended, True
        for account in self._due():
            account.io.start(account.settle(time.monotonic()))
        if first:
            await self._gate.core.finish(self.verdict, waits=False)

    async def _end(self) -> None:
        core, first, self._ended = self._gate.core, not self._ended, True
        due = self._due()
        try:
            if first:
                await core.finish(self.verdict)
            while due:
                await core.detach(due.pop().settle(core.retries_since()), self.verdict)
        finally:
            for account in due:  # the request's task was cancelled
                account.io.start(account.settle(time.monotonic()))


class Visit:
    """One request in one framework, and the admissions that its limiters have given it."""

    def __init__(self, method: str, outer: "Visit | None" = None) -> None:
        self.method = method
        self.admissions: list[Admission] = []
        # everyone also has the admissions of the frameworks around and within this one.
        self.everyone: list[Admission] = outer.everyone if outer else []
        # counts numbers those limiters by their identities, for each route, kind of key and rate.
        self.counts: dict[tuple[str, Hashable], dict[str, int]] = outer.counts if outer else {}
        self.status = 0  # it is 0 while it is not known
        self.raised = False  # the handler has raised an exception
        self.invalid = False  # the framework has rejected the request in place of the handler

    @property
    def open(self) -> bool:
        """Whether anything may have to be done when the response ends."""
        return any(a._holds for a in self.admissions)

    def handler_skipped(self) -> bool:
        """A limiter that has denied only some of its calls has let the handler run for the others."""
        passed = {a._gate.identity for a in self.everyone if a.verdict}
        return self.invalid or any(a._gate.identity not in passed for a in self.everyone)

    def turned_away(self) -> bool:
        """Reports whether the response is of the kind that routers and guards send in place of the handler's."""
        preflight = self.status != 0 and self.method == "OPTIONS"
        return preflight or self.status // 100 == 4 or self.status in (301, 307, 308)

    def respond(self, status: int, headers: Iterable[tuple[str, str]]) -> _fields.Fields:
        """Records a response on its way out, and returns the fields that it still lacks. The last status counts."""
        self.status = status
        if any(a._gate.cost_fields for a in self.admissions):
            values = {name.lower(): value.strip() for name, value in headers}
            for admission in self.admissions:
                admission._read_costs(values)
        fields: _fields.Fields = []
        for admission in self.admissions:
            if not admission._told:
                admission._told = True
                fields = fields + admission.fields if admission.verdict else admission.fields + fields
        return fields

    async def end(self, failed: bool = False) -> None:
        """Releases permits and settles costs. It may be called again when more is known."""
        if failed and not self.status:
            self.status, self.raised = 500, True
        rest = self.admissions[::-1]
        try:
            while rest:
                await rest.pop()._end()
        finally:
            for admission in rest:  # the request's task was cancelled
                admission._gate.core.io.start(admission._end())

    def dispose(self) -> None:
        """Breaks the reference cycles of a request that has been served, unless it may still get a cost."""
        if not any(a._gate.reserve for a in self.everyone):
            self.admissions.clear()
            self.everyone.clear()
