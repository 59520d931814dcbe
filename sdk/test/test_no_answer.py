"""The mode "local" of both SDKs and of weir proxy, against a node that is cut off for a while.

client/local_test.go runs the same cases of no-answer.json with the Go client. A case has one client, perhaps with a
record, and steps before, during and after the outage. The steps of start come first, before any node has answered.
ledger is what the client has used in the end. blocked_path is put on a block list.

A step sends n requests, of which so many pass. A # in its path or ip is the request's number, and as is another name of
the client. With batch, each request is sent so many times in one call. With hold, permits are kept, and a step with
release begins by giving the newest one back.
"""

import asyncio
import contextlib
import json
import os
import socket
import subprocess
import sys
import threading
import time
import urllib.request
from pathlib import Path

import pytest
from stage import eventually, free_address, get, running
from weir_client import AsyncClient, Client, Denied, Limit, Request, _backlog, _memory
from weir_client.testing import serve
from weir_client.wsgi import Limiter

CASES = json.loads(Path("no-answer.json").read_text("utf-8"))


class Cable:
    """Passes connections on to an address. While it is cut, its port refuses them."""

    def __init__(self, target):
        self.target, self.address, self.sockets = target, free_address(), []
        self.mend()

    def mend(self):
        listener = socket.create_server(("127.0.0.1", int(self.address.split(":")[1])))
        self.sockets.append(listener)
        threading.Thread(target=self.accept, args=[listener], daemon=True).start()

    def accept(self, listener):
        with contextlib.suppress(OSError):
            while True:
                pair = listener.accept()[0], socket.create_connection(tuple(self.target.split(":")))
                self.sockets += pair
                for ends in pair, pair[::-1]:
                    ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)

    def cut(self):
        for one in self.sockets:
            with contextlib.suppress(OSError), one:
                one.shutdown(socket.SHUT_RDWR)
        self.sockets = []


@pytest.fixture
def stage():
    """A node of its own: its URL, a client of it, and cables to its ports."""
    grpc = free_address()
    with serve("no-answer.yaml", args=["--check-timeout=10s", f"--grpc-addr={grpc}"]) as url:
        cables = {"http": Cable(url.removeprefix("http://")), "grpc": Cable(grpc)}
        yield url, Client(url, domain="outage", timeout=10, fail_open=False), cables
        for cable in cables.values():
            cable.cut()


def urls(*cables):
    return ",".join(f"http://{cable.address}" for cable in cables)


def local_client(cable, kind=Client, others=(), timeout=10, **options):
    errors = []
    weir = kind(urls(cable, *others), domain="outage", timeout=timeout, no_answer="local", on_error=errors.append,
                **options)
    return weir, errors


@contextlib.contextmanager
def python(cables, kind=Client, **options):
    weir, _ = local_client(cables["http"], kind, before_first_verdict="closed", **options)
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()

    def done(call):
        return call if kind is Client else asyncio.run_coroutine_threadsafe(call, loop).result()

    held = []

    def release_newest():
        block = held.pop()
        done((block.__exit__ if kind is Client else block.__aexit__)(None, None, None))

    def decide(client, path=None, ip=None, tokens=None, cost=None, per_hour=None, wait=False, hold=False, release=False,
               batch=0, together=False):
        attributes = {"client": client, "path": path, "client_ip": ip, "tokens": tokens}
        if release:
            release_newest()
        if batch:
            verdicts = done(weir.batch([Request(attributes)] * batch, together=together))
            return batch * all(verdicts) if together else sum(map(bool, verdicts)), verdicts[0].local
        try:
            if hold:
                block = weir.permit(attributes)
                verdict = done(block.__enter__() if kind is Client else block.__aenter__())
                held.append(block)
            elif cost:
                reservation = done(weir.reserve(attributes))
                done(reservation.settle(costs={"tokens": cost}))
                verdict = reservation.verdict
            elif wait:
                verdict = done(weir.wait(attributes))
            else:
                verdict = done(weir.check(Limit(client, f"{per_hour}/h", name="code") if per_hour else attributes))
                done(weir.release(verdict))
        except Denied as denied:
            verdict = denied.verdict
        return verdict.allowed, verdict.local

    yield decide
    while held:
        release_newest()
    done(weir.close())
    loop.call_soon_threadsafe(loop.stop)


@contextlib.contextmanager
def node_js(cables, package="weir-client", others=(), timeout=10):
    command = ["node", "testdata/no-answer.cjs", package, urls(cables["http"], *others), str(timeout)]
    with running(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        def decide(**request):
            print(json.dumps(request), file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())

        yield decide


@contextlib.contextmanager
def proxy(cables):
    listen, upstream = free_address(), free_address()
    command = (f"weir proxy --listen {listen} --upstream http://{upstream} --addr {cables['grpc'].address} "
               "--domain outage --timeout 10s --no-answer local --attribute client=header:X-Client "
               "--attribute tokens=header:X-Estimate --cost-field tokens=X-Tokens --before-first-verdict closed "
               "--trusted-proxies 127.0.0.1/32")

    def decide(client, path, ip="192.0.2.1", tokens="", cost=None):
        target = f"{path}?tokens={cost}" if cost else path
        fields = {"X-Client": client, "X-Estimate": str(tokens), "X-Forwarded-For": ip}
        return get(listen, target, fields).status == 200, None

    with running(["goapp", upstream], env={**os.environ, "NODES": ""}), running(command.split()):
        eventually(lambda: get(listen, "/").status, 503)
        yield decide


FRONTS = {"python": python, "asyncio": lambda cables: python(cables, AsyncClient), "node": node_js,
          "web": lambda cables: node_js(cables, "weir-client/web"), "proxy": proxy}


def request_of(step, i):
    names = ["tokens", "cost", "per_hour", "hold", "batch", "together", *(["release"] if i == 0 else [])]
    numbered = {name: step[name].replace("#", str(i)) for name in ("path", "ip") if name in step}
    return numbered | {name: step[name] for name in names if name in step}


def play(decide, url, case, phase):
    for step in case.get(phase, ()):
        time.sleep(step.get("sleep", 0))
        if step.get("reset"):
            key = {"domain": "outage", "attributes": {"client": case["client"], "path": step["path"]}}
            urllib.request.urlopen(url + "/v1/keys/reset", json.dumps(key).encode()).close()
        outcomes = [decide(client=step.get("as", case["client"]), **request_of(step, i)) for i in range(step["n"])]
        passed = sum(allowed for allowed, _ in outcomes)
        assert passed == step.get("pass", passed), (case["name"], phase, step)
        assert all(local in (None, phase in ("start", "during")) for _, local in outcomes), (case["name"], phase, step)


@pytest.mark.parametrize("front", FRONTS)
def test_cases(stage, front):
    url, admin, cables = stage
    cases = [case for case in CASES if front != "proxy" or case.get("needs") in (None, "settle", "reset")]
    for case in (case for case in cases if "record" in case):
        admin.set_client(case["client"], **case["record"])
    entries = [{"value": case["blocked_path"]} for case in cases if "blocked_path" in case]
    blocked = json.dumps({"attribute": "path", "action": "block", "entries": entries}).encode()
    head = {"Content-Type": "application/json"}
    urllib.request.urlopen(urllib.request.Request(url + "/v1/lists/outage/closed", blocked, head, method="PUT")).close()
    for cable in cables.values():
        cable.cut()
    with FRONTS[front](cables) as decide:
        for case in cases:
            play(decide, url, case, "start")
        for cable in cables.values():
            cable.mend()
        eventually(lambda: decide(client="probe", path="/")[0], True)
        for case in cases:
            play(decide, url, case, "before")
        for cable in cables.values():
            cable.cut()
        for case in cases:
            play(decide, url, case, "during")
        decide(client="last", path="/fixed")  # it is reported after all others
        for cable in cables.values():
            cable.mend()
        eventually(lambda: admin.peek({"client": "last", "path": "/fixed"}).remaining, 4)
        eventually(lambda: admin.peek({"client": "fixed", "path": "/fixed"}).remaining, 0)
        for case in cases:
            play(decide, url, case, "after")
        for case in (case for case in cases if "ledger" in case):
            eventually(lambda: (case["name"], used(admin, case["client"])), (case["name"], case["ledger"]))


@pytest.mark.parametrize("front", ["python", "node"])
def test_the_verdicts_of_wait_are_remembered(stage, front):
    cables = stage[2]
    with FRONTS[front](cables) as decide:
        assert all(decide(client="ann", path="/api/a", wait=True)[0] for _ in range(3))
        cables["http"].cut()
        assert sum(decide(client="ann", path="/api/a")[0] for _ in range(10)) == 2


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
    weir = getattr(weir_client, sys.argv[1])(sys.argv[2], domain="outage", timeout=10, no_answer="local")
    for line in sys.stdin:
        verdict = weir.check({"client": "ann", "path": "/fixed"})
        print(bool(await verdict if sys.argv[1] == "AsyncClient" else verdict), flush=True)
asyncio.run(main())
"""
EXITING_NODE = """
const { Client } = require(process.argv[1]);
const weir = new Client({ nodes: process.argv[2], domain: "outage", timeout: 10000, noAnswer: "local" });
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


def test_an_older_node_that_becomes_overloaded(relay):
    weir = Client(relay.url, domain="site", timeout=10, no_answer="local", on_error=lambda _: None)
    budget = {"user": os.urandom(8).hex(), "path": "/budget"}
    relay.faults = ["no describe", "", "overloaded", "no age"]
    left = weir.check(budget).remaining
    verdict = weir.check(budget)
    assert (verdict.local, verdict.remaining) == (True, left - 1)
    eventually(lambda: len(relay.calls), 5)  # the late report is kept until the node knows it
    assert ["describe" in call for call in relay.calls] == [True, False, False, False, False]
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
