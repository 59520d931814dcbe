"""The mode "local" of every client, against a node that is cut off for a while.

client/local_test.go also runs the cases of no-answer.json with Go's Async. A case has one client, perhaps with a
record, and steps before, during and after the outage. The steps of start come first, before any node has answered.
ledger is what the client has used in the end. blocked_path is put on a block list.

A step sends n requests, of which so many pass. A # in its path or ip is the request's number, and as is another name of
the client. With batch, each request is sent so many times in one call. With hold, permits are kept, and a step with
release begins by giving the newest one back. With wait, the requests wait for their turns.
"""

import contextlib
import json
import os
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

import pytest
from adapters import FRONTS, USES_GRPC, Caller, adapter_of, side_by_side
from cable import Cable
from stage import eventually, free_address, running
from weir_client import BadRequest, Client, Limit, Request, _backlog, _memory
from weir_client.testing import serve
from weir_client.wsgi import Limiter

CASES = json.loads(Path("no-answer.json").read_text("utf-8"))


@contextlib.contextmanager
def own_node():
    """Yields the URL of a new node, a client of it, and cables to its ports."""
    grpc = free_address()
    with serve("no-answer.yaml", args=["--check-timeout=10s", f"--grpc-addr={grpc}"]) as url:
        cables = {"http": Cable(url.removeprefix("http://")), "grpc": Cable(grpc)}
        yield url, Client(url, domain="outage", timeout=10, fail_open=False), cables
        for cable in cables.values():
            cable.cut()


@pytest.fixture
def stage():
    with own_node() as parts:
        yield parts


def local_client(cable, **options):
    errors = []
    weir = Client(f"http://{cable.address}", domain="outage", timeout=10, on_error=errors.append, **options)
    return weir, errors


def start(caller, client, step, i):
    """Starts the i-th request of a step."""
    names = {"method": "method", "host": "host", "path": "path", "ip": "client_ip", "tokens": "tokens",
             "tier": "client.tier", "api_key": "api_key"}
    attributes = {name: str(step[field]).replace("#", str(i)) for field, name in names.items() if field in step}
    fields = {name: step[name] for name in ("cost", "per_hour", "together") if name in step}
    if "batch" in step:
        fields["size"] = step["batch"]
    op = "reserve" if "cost" in step else next((op for op in ("batch", "hold", "wait") if op in step), "check")
    return caller.start(op, attributes={"client": client, **attributes}, **fields)


def play(caller, url, case, phase, held):
    for step in case.get(phase, ()):
        time.sleep(step.get("sleep", 0))
        if step.get("reset"):
            key = {"domain": "outage", "attributes": {"client": case["client"], "path": step["path"]}}
            urllib.request.urlopen(url + "/v1/keys/reset", json.dumps(key).encode()).close()
        if step.get("release"):
            caller.start("release", of=held.pop()).passed()
        passed = 0
        for i in range(step["n"]):
            call = start(caller, step.get("as", case["client"]), step, i)
            if call.passed() == step.get("batch") or not step.get("together"):
                passed += call.passed()
            if call.passed() and step.get("hold"):
                held.append(call.id)
            assert call.outcome().get("local") in (None, phase in ("start", "during")), (case["name"], phase, step)
        assert passed == step.get("pass", passed), (case["name"], phase, step)


def play_all(front):
    cases = [case for case in CASES if front != "proxy" or case.get("needs") in (None, "settle", "reset")]
    with own_node() as (url, admin, cables), contextlib.ExitStack() as stack:
        for case in (case for case in cases if "record" in case):
            admin.set_client(case["client"], **case["record"])
        entries = [{"value": case["blocked_path"]} for case in cases if "blocked_path" in case]
        blocked = json.dumps({"attribute": "path", "action": "block", "entries": entries}).encode()
        put = urllib.request.Request(url + "/v1/lists/outage/closed", blocked, {"Content-Type": "application/json"},
                                     method="PUT")
        urllib.request.urlopen(put).close()
        cable, held = cables["grpc" if front in USES_GRPC else "http"], []
        caller = Caller(adapter_of(front, stack), [cable], "local", 10, reserves=True)
        cable.cut()

        def play_phase(phase):
            for case in cases:
                play(caller, url, case, phase, held)

        if front != "proxy":  # it serves nothing without rules
            play_phase("start")
        cable.mend()
        caller.await_node()
        play_phase("before")
        cable.cut()
        play_phase("during")
        start(caller, "last", {"path": "/fixed"}, 0).passed()  # it is reported after all others
        cable.mend()
        eventually(lambda: admin.peek({"client": "last", "path": "/fixed"}).remaining, 4)
        eventually(lambda: admin.peek({"client": "fixed", "path": "/fixed"}).remaining, 0)
        play_phase("after")
        for case in (case for case in cases if "ledger" in case):
            eventually(lambda: (case["name"], used(admin, case["client"])), (case["name"], case["ledger"]))


@pytest.fixture(scope="module")
def local_runs(request):
    with side_by_side(request, play_all) as runs:
        yield runs


@pytest.mark.parametrize("front", FRONTS)
def test_cases(local_runs, request, front):
    local_runs[request.node.name].result()


def used(admin, client):
    return sum(row.used for row in admin.usage(client).rows if row.key["client"] == client)


def test_a_flood_of_new_callers_frees_no_known_one(stage, monkeypatch):
    monkeypatch.setattr(_memory, "MAX_ENTRIES", 50)
    monkeypatch.setattr(_backlog, "MAX_REPORTS", 100)
    weir, errors = local_client(stage[2]["http"])
    known = {"client": "known", "path": "/fixed"}
    assert sum(weir.check(known).allowed for _ in range(6)) == 5
    for phase in range(2):
        for i in range(300):
            assert weir.check({"client": f"{phase}-{i}", "path": "/fixed"})
        stage[2]["http"].cut()
    assert not weir.check(known)
    weir.close()
    assert any("requests will not be reported" in str(error) for error in errors)
    assert "closed before 200 requests" in str(errors[-1])


def test_a_flood_displaces_no_metered_hits(stage, monkeypatch):
    monkeypatch.setattr(_backlog, "MAX_REPORTS", 100)
    _, admin, cables = stage
    weir, _ = local_client(cables["http"])
    assert weir.check({"client": "ann", "path": "/login"}) and weir.check({"client": "ann", "path": "/fixed"})
    cables["http"].cut()
    for i in range(300):
        weir.check({"client": i, "path": "/login"})
    assert weir.check({"client": "ann", "path": "/fixed"})
    cables["http"].mend()
    weir.close()
    assert used(admin, "ann") == 2


def test_a_forked_child_keeps_denials_but_no_reports_or_permits(stage):
    _, admin, cables = stage
    weir, _ = local_client(cables["http"], before_first_verdict="closed")
    denied, billed, job = [{"client": path, "path": path} for path in ("/api/a", "/fixed", "/short")]
    assert sum(weir.check(denied).allowed for _ in range(6)) == 5
    assert weir.check(billed) and weir.check(job)
    cables["http"].cut()
    assert weir.check(billed)
    child = os.fork()
    if child == 0:
        os._exit(not (not weir.check(denied) and weir.check(job) and not weir._core.local.backlog.reports))
    assert os.waitpid(child, 0)[1] == 0
    cables["http"].mend()
    weir.close()
    assert used(admin, "/fixed") == 2


EXITING_PYTHON = """
import asyncio, sys, weir_client
async def main():
    weir = getattr(weir_client, sys.argv[1])(sys.argv[2], domain="outage", timeout=10)
    for line in sys.stdin:
        verdict = weir.check({"client": "ann", "path": "/fixed"})
        print(bool(await verdict if sys.argv[1] == "AsyncClient" else verdict), flush=True)
asyncio.run(main())
"""
EXITING_NODE = """
const { Client } = require(process.argv[1]);
const weir = new Client({ nodes: process.argv[2], domain: "outage", timeout: 10000 });
require("node:readline").createInterface({ input: process.stdin })
  .on("line", async () => console.log((await weir.check({ client: "ann", path: "/fixed" })).allowed));
"""


@pytest.mark.parametrize("command", [
    [sys.executable, "-c", EXITING_PYTHON, "Client"], [sys.executable, "-c", EXITING_PYTHON, "AsyncClient"],
    ["node", "-e", EXITING_NODE, "weir-client"], ["node", "-e", EXITING_NODE, "weir-client/web"],
], ids=["python", "asyncio", "node", "web"])
def test_an_exit_reports_or_logs(stage, command):
    _, admin, cables = stage
    cable, pipes = cables["http"], dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
    for node_is_back, billed in (True, 2), (False, 3):
        with running([*command, f"http://{cable.address}"], text=True, **pipes) as process:
            for _ in range(2):
                print(file=process.stdin, flush=True)
                assert process.stdout.readline().lower() == "true\n"
                cable.cut()
            if node_is_back:
                cable.mend()
            log = process.communicate(timeout=60)[1]
        assert (process.returncode, used(admin, "ann")) == (0, billed), log
        assert ("exited before 1 requests" in log) != node_is_back, log


def test_requests_together_and_a_settlement_after_the_report(stage):
    _, admin, cables = stage
    weir, _ = local_client(cables["http"])
    ann = {"client": "ann", "path": "/tokens", "tokens": 30}
    assert weir.check(ann)
    cables["http"].cut()
    assert [v.allowed for v in weir.batch([Request(ann)] * 3, together=True)] == [True, True, False]
    assert weir.peek(ann).remaining == 70
    reservation = weir.reserve(ann)
    cables["http"].mend()
    eventually(lambda: used(admin, "ann"), 60)
    reservation.settle(12)
    weir.close()
    assert used(admin, "ann") == 42


def test_a_window_may_begin_with_the_first_hit(stage):
    cable = stage[2]["http"]
    weir, _ = local_client(cable)
    assert weir.check(Limit("ann", "1/300d", algorithm="fixed_window")).reset < 300 * 86400
    verdict = weir.check(Limit("ann", "1/300d", algorithm="fixed_window", anchor="first_hit"))
    assert (verdict.allowed, verdict.reset, verdict.limit_name) == (True, 300 * 86400, "first_hit:1:25920000000ms")
    with pytest.raises(BadRequest, match="limit.anchor: sliding_window has no anchor"):
        weir.check(Limit("ann", "1/h", anchor="first_hit"))
    short = Limit("ann", "1/200ms", algorithm="fixed_window", anchor="first_hit")
    assert weir.check(short)
    cable.cut()
    time.sleep(0.3)
    verdict = weir.check(short)
    assert verdict.local and verdict.reset == pytest.approx(0.2)
    weir.close()


def test_a_late_report_waits_for_an_upgrade(relay):
    weir = Client(relay.url, domain="site", timeout=10, on_error=lambda _: None)
    budget = {"user": os.urandom(8).hex(), "path": "/budget"}
    relay.faults = ["", "overloaded", "no age"]
    left = weir.check(budget).remaining
    verdict = weir.check(budget)
    assert (verdict.local, verdict.remaining) == (True, left - 1)
    eventually(lambda: len(relay.calls), 4)  # the late report is kept until the node knows it
    assert ["describe" in call for call in relay.calls] == [True, True, False, False]
    eventually(lambda: weir.peek(budget).remaining, left - 1)


def test_a_rate_function_keeps_its_count_and_can_be_reset(node):
    def app(environ, start_response):
        if environ["PATH_INFO"] == "/solved":
            environ["weir"].reset()
        start_response("200 OK", [])
        return [b""]

    key, weir = os.urandom(8).hex(), Client(node, domain="site", timeout=10)
    limited = Limiter(weir, lambda environ: environ["rate"], key=lambda _: key)(app)

    def passed(rate, n, path="/"):
        statuses = []
        for _ in range(n):
            environ = {"REQUEST_METHOD": "GET", "PATH_INFO": path, "REMOTE_ADDR": "192.0.2.1", "rate": rate}
            list(limited(environ, lambda status, *_: statuses.append(status)))
        return statuses.count("200 OK")

    assert [passed("3/h", 6), passed("5/h", 6), passed("6/h", 1, "/solved"), passed("5/h", 6)] == [3, 2, 1, 5]
    limit = Limit(key, "1/h")
    assert weir.check(limit) and not weir.check(limit)
    weir.reset(limit)
    assert weir.check(limit)
