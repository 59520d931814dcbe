"""Every client against the rules of docs/internals/writing-a-client.md.

test_no_answer.py has the cases of the mode "local".

Three cables to one node stand for three nodes, because a stall of the machine would rightly mark the bills of a
cluster. A cable holds traffic back until something has happened, and never for a set time. All cases run at once.
"""

import contextlib
import json
import re
import resource
import time
import urllib.request
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from functools import partial
from typing import Any

import pytest
from adapters import (
    FRONTS,
    LIBRARIES,
    USES_GRPC,
    WITH_HINTS,
    Adapter,
    Caller,
    Json,
    Pending,
    Proxies,
    adapter_of,
    side_by_side,
)
from cable import Cable
from stage import eventually, free_address
from weir_client import Client
from weir_client.testing import serve

TIMEOUT = 30  # seconds; a check moves on after 18, which leaves 12 for a stall
SHORT_TIMEOUT = 2  # of the cases in which no answer comes in time
REQUESTS = 20  # the whole limit of /billed, so that a request which counts twice also denies another
TURN = 150  # seconds between two turns of /turns
OUTAGE = 21  # seconds, which is longer than a client retries a call that its caller awaits
SETTLING = 1  # seconds in which a wrong call would arrive; a stall can only hide such a call

Node = dict[str, str]  # its addresses, by protocol


class Scene:
    """One case for one kind of client."""

    def __init__(self, front: str, adapter: Adapter | Proxies, node: Node, locked: Node,
                 stack: contextlib.ExitStack) -> None:
        self.front, self.adapter, self.node, self.locked, self.stack = front, adapter, node, locked, stack
        self.ledger = stack.enter_context(Client(f"http://{node['http']}", domain="outage"))

    def connect(self, mode: str = "closed", timeout: float = TIMEOUT, others: Node | None = None,
                reserves: bool = False) -> None:
        """Makes a client that has used only its first address. A stall can make a new client move on at once."""
        grpc, protocol = (True, "grpc") if self.front in USES_GRPC else (False, "http")

        def stays_at_first() -> bool:
            cables = [Cable(node[protocol], grpc) for node in (self.node, *[others or self.node] * 2)]
            self.first, *self.others = cables
            self.caller = caller = Caller(self.adapter, cables, mode, timeout, reserves)
            self.stack.callback(caller.each, Cable.cut)
            self.stack.callback(lambda: caller.start("close").outcome())
            self.stack.callback(caller.each, Cable.resume)
            self.key = f"key-{caller.name}"
            answered = caller.start("check", attributes={"client": "probe", "path": "/"}).passed()
            return bool(answered) and not self.is_repeated("outage")

        eventually(stays_at_first, True, 60)

    def subject(self, path: str, suffix: str = "") -> Json:
        return {"client": self.key + suffix, "path": path}

    def start(self, op: str, path: str, **fields: object) -> Pending:
        return self.caller.start(op, attributes=self.subject(path), **fields)

    def ask(self, path: str, **flags: object) -> Json:
        """Makes a check at the node itself."""
        body = json.dumps({"domain": "outage", "attributes": self.subject(path), **flags}).encode()
        with urllib.request.urlopen(f"http://{self.node['http']}/v1/check", body) as response:
            return dict(json.load(response))

    def is_repeated(self, text: str) -> bool:
        return any(cable.requests.has_delivered(text) for cable in self.others)

    def await_repeat(self) -> None:
        eventually(lambda: self.is_repeated(self.key), True, 60, pause=0.1)

    def bill(self, suffix: str = "") -> tuple[int, list[str]]:
        key = self.key + suffix
        own = [row for row in self.ledger.usage(key).rows if row.key["client"] == key]
        return sum(row.used for row in own), [row.mark for row in own if row.mark]

    def expect_bill(self, hits: int) -> None:
        eventually(self.bill, (hits, []), 60, pause=0.1)
        time.sleep(SETTLING)
        assert self.bill() == (hits, [])


def passed(calls: list[Pending]) -> int:
    return sum(call.passed() for call in calls)


def one_node_fails(scene: Scene, fault: Callable[[Cable], None]) -> None:
    """A frozen node gets the first attempts after their repeats have been answered."""
    scene.connect()
    fault(scene.first)
    assert passed(scene.caller.check_all([scene.subject("/billed")] * REQUESTS)) == REQUESTS
    scene.first.resume()
    scene.expect_bill(REQUESTS)


def all_nodes_are_slow(scene: Scene) -> None:
    """The first attempts are answered after the checks have moved on, and before the repeats."""
    scene.connect()
    scene.caller.each(Cable.delay)
    calls = scene.caller.check_all([scene.subject("/billed")] * REQUESTS)
    scene.await_repeat()
    scene.first.resume()
    eventually(lambda: any(call.done() for call in calls), True)
    scene.caller.each(Cable.resume)
    assert passed(calls) == REQUESTS
    scene.expect_bill(REQUESTS)


def an_answer_is_dropped(scene: Scene) -> None:
    scene.connect()
    scene.first.delay()
    call = scene.start("check", "/billed")
    eventually(scene.bill, (1, []), pause=0.1)
    scene.first.cut()
    assert call.passed() == 1
    scene.expect_bill(1)


def no_answer_comes_in_time(scene: Scene, fault: Callable[[Cable], None], batch: bool = False) -> None:
    """The client admits the requests by itself, and reports them with the ids of their checks."""
    scene.connect("local", SHORT_TIMEOUT)
    scene.caller.each(fault)
    calls = ([scene.start("batch", "/billed", size=REQUESTS)] if batch else
             scene.caller.check_all([scene.subject("/billed")] * REQUESTS))
    assert passed(calls) == REQUESTS
    scene.caller.each(Cable.resume)
    time.sleep(SETTLING)
    scene.caller.each(Cable.cut)
    assert passed(scene.caller.check_all([scene.subject("/billed", "-last")])) == 1
    scene.caller.each(Cable.mend)
    eventually(lambda: scene.bill("-last")[0], 1, 60, pause=0.1)  # its report follows all others
    scene.expect_bill(REQUESTS)


def a_repeat_gets_the_same_take(scene: Scene, op: str, path: str) -> None:
    """The repeat is not denied by the first attempt, whose late answer then gives nothing back."""
    scene.connect()
    scene.first.delay()
    began = time.monotonic()
    assert scene.start(op, path).passed() == 1
    time.sleep(max(began + TIMEOUT + 1 - time.monotonic(), 0))
    scene.first.resume()
    time.sleep(SETTLING)
    assert not scene.ask(path, peek=True)["allowed"]
    if op == "wait":
        scene.expect_bill(1)


def a_denied_repeat_waits(scene: Scene, op: str, **fields: object) -> None:
    scene.connect()
    scene.first.delay()
    call = scene.start(op, "/minute", **fields)
    eventually(lambda: any(cable.answers.has_delivered("minute") for cable in scene.others), True, 60, pause=0.1)
    time.sleep(SETTLING)
    scene.first.resume()
    assert call.passed() == 1


def a_refused_repeat_waits(scene: Scene) -> None:
    scene.connect(others=scene.locked)
    scene.first.delay()
    call = scene.start("check", "/billed")
    eventually(lambda: any(cable.answers.delivered for cable in scene.others), True, 60, pause=0.1)
    time.sleep(SETTLING)
    scene.first.resume()
    assert call.passed() == 1


def a_denial_holds_up_no_other_check(scene: Scene) -> None:
    """The first attempts are answered only once the allowed repeats have returned."""
    scene.connect()
    scene.first.delay()
    subjects = [scene.subject(path, f"-{i}") for i in range(10) for path in ("/hourly", "/minute")]
    calls = scene.caller.check_all(subjects)
    assert passed(calls[::2]) == 10
    scene.first.resume()
    assert passed(calls[1::2]) == 10


def a_batch_moves_on(scene: Scene, together: bool) -> None:
    scene.connect()
    scene.first.delay()
    assert scene.start("batch", "/billed", size=REQUESTS, together=together).passed() == REQUESTS
    scene.first.resume()
    scene.expect_bill(REQUESTS)


def a_lost_reservation_is_cancelled(scene: Scene, wait: float) -> None:
    scene.connect(reserves=True)
    scene.first.delay()
    call = scene.start("reserve", "/billed", wait=wait)
    eventually(scene.bill, (1, []), pause=0.1)
    scene.first.cut()
    assert call.outcome()["passed"] == 0  # it is not sent on
    scene.expect_bill(0)


def a_cancelled_reservation_without_an_answer_is_not_billed(scene: Scene) -> None:
    scene.connect()
    scene.first.delay()
    call = scene.start("reserve", "/billed", wait=600)
    eventually(scene.bill, (1, []), pause=0.1)
    scene.caller.start("cancel", of=call.id).passed()
    scene.expect_bill(0)


def a_cancelled_wait_returns_its_turn(scene: Scene, op: str, in_flight: bool) -> None:
    """The next caller gets that turn. A refund of hits would give it the turn of the caller behind."""
    scene.connect()
    scene.ask("/turns")
    if in_flight:
        scene.first.delay()
    call = scene.start(op, "/turns", wait=600)
    eventually(scene.bill, (2, []), pause=0.1)
    assert scene.ask("/turns", max_wait=600)["allowed"]
    scene.caller.start("cancel", of=call.id).passed()
    assert call.outcome()["error"]
    time.sleep(SETTLING)
    scene.first.resume()
    scene.expect_bill(2)
    assert scene.ask("/turns", max_wait=600)["wait"] <= TURN
    assert scene.ask("/turns", max_wait=600)["wait"] > 2 * TURN


def a_late_turn_is_returned(scene: Scene) -> None:
    scene.connect(timeout=SHORT_TIMEOUT)
    scene.ask("/turns")
    scene.caller.each(Cable.delay)
    assert scene.start("wait", "/turns").outcome()["error"]
    time.sleep(SETTLING)
    scene.caller.each(Cable.resume)
    scene.expect_bill(1)
    assert scene.ask("/turns", max_wait=600)["wait"] <= TURN


def a_wait_outlasts_an_outage(scene: Scene) -> None:
    scene.connect()
    scene.ask("/paced")
    call = scene.start("wait", "/paced")
    eventually(lambda: scene.first.answers.has_delivered("paced"), True)
    scene.caller.each(Cable.cut)
    time.sleep(4)  # the turn passes
    scene.caller.each(Cable.mend)
    assert call.passed() == 1


def a_wait_never_passes_without_a_node(scene: Scene) -> None:
    scene.connect("local")
    scene.caller.each(Cable.cut)
    assert scene.start("wait", "/paced").outcome()["error"]


def a_permit_is_renewed_at_another_node(scene: Scene) -> None:
    scene.connect()
    holder = scene.start("hold", "/renewed")
    assert holder.passed() == 1
    scene.first.cut()
    lost = scene.caller.start("lost", of=holder.id)
    time.sleep(15)  # its ttl
    waiter = scene.start("hold", "/renewed", wait=600)
    time.sleep(SETTLING)
    assert not waiter.done() and not lost.done()
    scene.caller.start("release", of=holder.id).passed()
    assert waiter.passed() == 1


def a_release_goes_on_until_its_permit_is_freed(scene: Scene, freed_before: bool) -> None:
    """A node on another side of a split frees nothing, and neither does one that has freed the permit before."""
    scene.connect()
    holder = scene.start("hold", "/job")
    assert holder.passed() == 1
    if freed_before:
        eventually(lambda: scene.first.answers.has_delivered('"permit"'), True)
        [permit] = re.findall(rb'"permit":("[^"]+")', bytes(scene.first.answers.delivered))
        urllib.request.urlopen(f"http://{scene.node['http']}/v1/release", b'{"permits":[%s]}' % permit).close()
    scene.caller.start("release", of=holder.id).passed()

    def releases() -> list[int]:
        return [cable.requests.delivered.count(b"POST /v1/release") for cable in scene.caller.cables]

    want = [1, 1, 1] if freed_before else [1, 0, 0]
    eventually(releases, want)
    time.sleep(SETTLING)
    assert releases() == want


def a_holder_learns_of_a_loss(scene: Scene) -> None:
    scene.connect()
    holder = scene.start("hold", "/brief")
    assert holder.passed() == 1
    scene.caller.each(Cable.freeze)
    scene.caller.start("lost", of=holder.id).passed()


def a_settlement_outlasts_an_outage(scene: Scene, closes: bool) -> None:
    """The client may be closed before its next attempt."""
    scene.connect()
    request = scene.start("serve", "/tokens", hits=1000, cost=40)
    assert request.passed() == 1
    scene.caller.each(Cable.cut)
    scene.caller.start("release", of=request.id).passed()
    time.sleep(OUTAGE)
    assert scene.bill() == (1000, [])
    scene.caller.each(Cable.mend)
    if closes:
        scene.caller.start("close").passed()
    scene.expect_bill(40)


def a_kept_settlement_does_not_hold_up_closing(scene: Scene) -> None:
    scene.connect()
    request = scene.start("serve", "/tokens", hits=1000, cost=40)
    assert request.passed() == 1
    scene.caller.each(Cable.cut)
    scene.caller.start("release", of=request.id).passed()
    scene.caller.start("close").passed()
    assert scene.bill() == (1000, [])


WITHOUT_GO = [front for front in LIBRARIES if front != "go"]  # the tests of package proxy run it in virtual time
CANCELLABLE = [front for front in LIBRARIES if front != "python"]
CASES: list[tuple[Callable[..., None], list[str], list[dict[str, Any]]]] = [
    (one_node_fails, FRONTS, [{"fault": Cable.delay}, {"fault": Cable.freeze}]),
    (all_nodes_are_slow, FRONTS, [{}]),
    (an_answer_is_dropped, FRONTS, [{}]),
    (no_answer_comes_in_time, FRONTS, [{"fault": Cable.delay}, {"fault": Cable.freeze}]),
    (no_answer_comes_in_time, LIBRARIES, [{"fault": Cable.delay, "batch": True}]),
    (a_repeat_gets_the_same_take, FRONTS, [{"op": "check", "path": "/hourly"}]),
    (a_repeat_gets_the_same_take, LIBRARIES, [{"op": "hold", "path": "/job"}, {"op": "wait", "path": "/turns"}]),
    (a_denied_repeat_waits, FRONTS, [{"op": "check"}]),
    (a_denied_repeat_waits, LIBRARIES, [{"op": "batch", "size": 2}]),
    (a_refused_repeat_waits, FRONTS, [{}]),
    (a_denial_holds_up_no_other_check, FRONTS, [{}]),
    (a_batch_moves_on, LIBRARIES, [{"together": False}, {"together": True}]),
    (a_lost_reservation_is_cancelled, FRONTS, [{"wait": 0}]),
    (a_lost_reservation_is_cancelled, LIBRARIES, [{"wait": 600}]),
    (a_cancelled_reservation_without_an_answer_is_not_billed, CANCELLABLE, [{}]),
    (a_cancelled_wait_returns_its_turn, CANCELLABLE,
     [{"op": op, "in_flight": in_flight} for op in ("wait", "reserve") for in_flight in (False, True)]),
    (a_settlement_outlasts_an_outage, WITHOUT_GO, [{"closes": False}, {"closes": True}]),
    (a_kept_settlement_does_not_hold_up_closing, WITHOUT_GO, [{}]),
    (a_late_turn_is_returned, LIBRARIES, [{}]),
    (a_wait_outlasts_an_outage, LIBRARIES, [{}]),
    (a_wait_never_passes_without_a_node, LIBRARIES, [{}]),
    (a_permit_is_renewed_at_another_node, LIBRARIES, [{}]),
    (a_release_goes_on_until_its_permit_is_freed, WITHOUT_GO, [{"freed_before": False}, {"freed_before": True}]),
    (a_holder_learns_of_a_loss, LIBRARIES, [{}]),
]


def also_with_hints(fronts: list[str]) -> list[str]:
    return fronts + [WITH_HINTS[front] for front in fronts if front in WITH_HINTS]


def name_of(case: Callable[..., None], options: Json, front: str) -> str:
    words = [f"{name}={getattr(value, '__name__', value)}" for name, value in options.items()]
    return "-".join([case.__name__, *words, front])


@contextlib.contextmanager
def a_node(*flags: str) -> Iterator[Node]:
    grpc = free_address()
    with serve("conformance.yaml", args=["--check-timeout=10s", f"--grpc-addr={grpc}", *flags]) as url:
        yield {"http": url.removeprefix("http://"), "grpc": grpc}


@pytest.fixture(scope="module")
def conformance_runs(request: pytest.FixtureRequest) -> Iterator[dict[str, Future[None]]]:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 8192)), hard))  # for the cables
    with a_node() as node, a_node("--auth=on") as locked, contextlib.ExitStack() as processes:
        adapters = {front: adapter_of(front, processes) for front in also_with_hints(FRONTS)}
        time.sleep(3)  # until then, the node cannot rule out that another one has counted a first attempt

        def play(case: Callable[[Scene], None], front: str) -> None:
            with contextlib.ExitStack() as stack:
                case(Scene(front, adapters[front], node, locked, stack))

        with side_by_side(request, play) as runs:
            yield runs


@pytest.mark.parametrize("case, front", [
    pytest.param(partial(case, **options), front, id=name_of(case, options, front))
    for case, fronts, variants in CASES for options in variants for front in also_with_hints(fronts)])
def test_conformance(conformance_runs: dict[str, Future[None]], request: pytest.FixtureRequest,
                     case: Callable[[Scene], None], front: str) -> None:
    conformance_runs[request.node.name].result()
