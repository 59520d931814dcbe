"""The settlements that the Python clients keep in an outage. The last test runs those of the Node.js client."""

import asyncio
import gc
import http.server
import inspect
import json
import os
import subprocess
import sys
import threading
import tracemalloc
import urllib.request
import uuid
from types import SimpleNamespace

import pytest
from cable import Cable
from stage import free_address, running
from weir_client import AsyncClient, Client, Limit, _cluster, _outbox

COUNT = 1_000_000


@pytest.fixture
def cable(node):
    """A cable to the node, which is cut."""
    cable = Cable(node.removeprefix("http://"))
    cable.cut()
    yield cable
    cable.cut()


@pytest.fixture
def admin(node):
    with Client(node, domain="site", timeout=10) as client:
        yield client


@pytest.fixture
def limit():
    return Limit(uuid.uuid4().hex, f"{COUNT}/d", algorithm="fixed_window", anchor="first_hit")


async def result(value):
    return await value if inspect.isawaitable(value) else value


class Outage:
    """A client of either kind behind a cable, with the errors that tell of lost settlements."""

    def __init__(self, kind, cable, run, mode="open"):
        self.lost, self.run = [], run
        self.weir = kind(f"http://{cable.address}", domain="site", timeout=10, no_answer=mode, on_error=self.record)

    def record(self, error):
        if not str(error).startswith(("requests pass", "requests are limited")):
            self.lost.append(str(error))

    def settle(self, subjects, *hits, **costs):
        async def settle_all():
            for subject in subjects:
                reservation = await result(self.weir.reserve(subject))
                await result(reservation.settle(*hits, costs=costs))

        self.run(settle_all())

    def await_retries(self):
        async def wait():
            while self.weir._core.io.jobs:
                await asyncio.sleep(0.01)

        self.run(wait())

    def close(self):
        self.run(result(self.weir.close()))


@pytest.fixture(params=[Client, AsyncClient])
def outage(request, cable):
    with asyncio.Runner() as runner:
        yield Outage(request.param, cable, runner.run)


@pytest.fixture
def brief_retries(monkeypatch):
    for module in _cluster, _outbox:
        monkeypatch.setattr(module, "REPEAT_TIME", 0.2, raising=False)


@pytest.mark.usefixtures("brief_retries")
def test_more_than_10000_kept_settlements_are_billed_once(outage, cable, admin, limit):
    outage.settle([limit] * 10_500, 3)
    outage.await_retries()
    cable.mend()
    outage.close()
    assert (len(outage.lost), COUNT - admin.peek(limit).remaining) == (0, 31_500)


@pytest.mark.usefixtures("brief_retries")
def test_settlements_beyond_64_mib_are_reported(outage, cable, admin):
    padding = {f"a{i}": "x" * 2000 for i in range(28)}
    budgets = [{"user": uuid.uuid4().hex, "path": "/budget", **padding} for _ in range(20)]
    outage.settle(budgets * 65, tokens=1)
    outage.await_retries()
    cable.mend()
    outage.close()
    billed = sum(100 - admin.peek(budget).remaining for budget in budgets)
    assert 1100 < billed < 1198  # 64 MiB hold the attributes of 1,198
    assert billed + len(outage.lost) == 1300
    assert outage.lost[0].startswith("a cost was not settled: no node answered")
    assert outage.run(outbox_size(outage.weir)) == 0


async def outbox_size(weir):
    return weir._core.outbox.size


@pytest.mark.usefixtures("brief_retries")
def test_a_kept_settlement_does_not_hold_its_attributes(outage):
    tracemalloc.start()
    try:
        outage.settle(({"user": "ann", "path": "/budget", "long": f"{i:20000}"} for i in range(300)), tokens=1)
        outage.await_retries()
        gc.collect()
        each = tracemalloc.get_traced_memory()[0] / 300
    finally:
        tracemalloc.stop()
    outage.close()
    assert each < 6000
    assert outage.lost == ["closed before 300 settlements were sent, so their estimates stay counted"]


@pytest.mark.parametrize("mode", ["open", "local"])
@pytest.mark.parametrize("kind", [Client, AsyncClient])
def test_close_waits_for_a_node_that_returns_within_15_s(cable, admin, limit, kind, mode):
    with asyncio.Runner() as runner:
        outage = Outage(kind, cable, runner.run, mode)
        outage.settle([limit] * 50, 3)
        threading.Timer(2, cable.mend).start()
        outage.close()
    assert (outage.lost, COUNT - admin.peek(limit).remaining) == ([], 150)


@pytest.mark.usefixtures("brief_retries")
@pytest.mark.parametrize("kind", [Client, AsyncClient])
def test_settlements_that_keep_failing_do_not_block_others_at_close(node, admin, limit, kind):
    failing, refuses = Limit("failing", limit.rate), [lambda body: True]

    class Gateway(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            if refuses[0](body):
                return self.send_error(503)
            request = urllib.request.Request(node + self.path, body, {"Content-Type": "application/json"})
            with urllib.request.urlopen(request) as response:
                answer = response.read()
            self.send_response(200)
            self.send_header("Content-Length", str(len(answer)))
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(answer)

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Gateway) as gateway, asyncio.Runner() as runner:
        threading.Thread(target=gateway.serve_forever, daemon=True).start()
        outage = Outage(kind, SimpleNamespace(address=f"127.0.0.1:{gateway.server_port}"), runner.run)
        outage.settle([failing] * 60, 3)
        outage.await_retries()
        outage.settle([limit] * 20, 3)
        outage.await_retries()
        refuses[0] = lambda body: b"failing" in body
        outage.close()
        gateway.shutdown()
    assert COUNT - admin.peek(limit).remaining == 60
    # Each failing request has a settlement, and a cancel of its unanswered reservation.
    assert outage.lost == ["closed before 120 settlements were sent, so their estimates stay counted"]


EXITING = """
import sys, weir_client
weir = weir_client.Client(sys.argv[1], domain="site", timeout=10, no_answer="open")
limit = weir_client.Limit(sys.argv[2], sys.argv[3], algorithm="fixed_window", anchor="first_hit")
for _ in range(50):
    weir.reserve(limit).settle(3)
print("settled", flush=True)
"""


@pytest.mark.parametrize("node_returns", [True, False])
def test_an_exit_sends_or_reports_what_is_kept(cable, admin, limit, node_returns):
    command = [sys.executable, "-c", EXITING, f"http://{cable.address}", limit.key, limit.rate]
    with running(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout.readline() == "settled\n"
        if node_returns:
            cable.mend()
        log = process.communicate(timeout=60)[1]
    assert COUNT - admin.peek(limit).remaining == (150 if node_returns else 0), log
    assert ("exited before 50 settlements" in log) != node_returns, log


def test_node_outbox(node):
    stage = {"node": node, "freePorts": [int(free_address().split(":")[1]) for _ in range(12)]}
    subprocess.run(["node", "outbox.test.cjs"], env={**os.environ, "STAGE": json.dumps(stage)}, check=True, timeout=300)
