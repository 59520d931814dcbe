"""What only a real server or runtime shows: Python's servers, the oldest frameworks, workerd and Next.js."""

import asyncio
import contextlib
import gzip
import os
import signal
import subprocess
import sys
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
import trio
from servers import MODULES, TOOLS, serving, workerd_command
from stage import eventually, free_address, get, opened, three_nodes
from weir_client import AsyncClient, Client, Limit


@pytest.fixture
def user():
    return uuid.uuid4().hex


@pytest.fixture(scope="module")
def left(node):
    """Returns a function that says what a user has left of the policy of a path."""
    with Client(node, domain="site", timeout=10) as weir:
        yield lambda user, path: weir.peek({"user": user, "path": path}).remaining


@contextlib.contextmanager
def started(command, address, env=(), **options):
    with serving(command, dict(env), **options) as process:
        eventually(lambda: get(address, "/nowhere").status, 404, patience=120)
        yield process


def test_layouts_in_the_oldest_frameworks():
    subprocess.run([TOOLS / "oldest/bin/python", "-m", "pytest", "-q", "test_layouts.py", "test_django.py"], check=True)


def test_uvicorn_stops_with_open_streams(node, left, user):
    address = free_address()
    command = [sys.executable, "-m", "uvicorn", "gateway:app", "--timeout-graceful-shutdown=1", "--port", address[10:]]
    with started(command, address, {"NODES": node}) as server, contextlib.ExitStack() as streams:
        for _ in range(5):
            assert streams.enter_context(opened(address, f"/stream?user={user}&cost=7")).read(6) == b"served"
        server.send_signal(signal.SIGTERM)
        server.wait(60)
    assert left(user, "/budget") == 100 - 35


def test_requests_of_one_connection_keep_their_costs_under_hypercorn(node, left, user):
    async def send_all():
        async with httpx.AsyncClient(http1=False, http2=True, timeout=30, trust_env=False) as web:
            await asyncio.gather(*(web.get(f"http://{address}/slow?user={user}{i}&cost={i}") for i in range(1, 7)))

    address = free_address()
    with started([sys.executable, "-m", "hypercorn", "--workers=0", "--bind", address, "gateway:app"], address,
                 {"NODES": node}):
        asyncio.run(send_all())
        eventually(lambda: [100 - left(f"{user}{i}", "/budget") for i in range(1, 7)], [1, 2, 3, 4, 5, 6], patience=5)


def test_the_test_client_of_starlette_leaves_no_socket_open(node, user):
    program = f"""import gc, gateway, starlette.testclient
for _ in range(3):
    assert starlette.testclient.TestClient(gateway.app).get("/slow?user={user}&cost=1").status_code == 200
gc.collect()"""
    result = subprocess.run([sys.executable, "-W", "always::ResourceWarning", "-c", program], cwd="testdata",
                            env={**os.environ, "NODES": node}, capture_output=True, text=True, check=True)
    assert "ResourceWarning" not in result.stderr


def test_the_error_under_trio_names_asyncio(node):
    with pytest.raises(RuntimeError, match="needs an event loop of asyncio"):
        trio.run(AsyncClient(node, domain="site").check, {})


@pytest.fixture(params=["waitUntil", "close"])
def worker(request, relay, tmp_path):
    """A Worker whose client has the runtime's waitUntil by default, or one that calls close after each request."""
    address = free_address()
    with started(workerd_command("edge.mjs", address, tmp_path, {"NODES": relay.url, "FORM": request.param}), address):
        yield address


def test_workerd_reports_what_it_admitted_in_an_outage(node, relay, worker, user):
    assert get(worker, f"/daily?user={user}").status == 200
    relay.faults = ["overloaded"] * 10_000
    assert [get(worker, f"/daily?user={user}").status for _ in range(5)] == [200] * 4 + [429]
    relay.faults = []
    time.sleep(3)  # the reports are due
    get(worker, "/daily?user=another")
    with Client(node, domain="site", timeout=10) as weir:
        eventually(lambda: weir.peek(Limit(user, "5/d", name="daily")).remaining, 0, patience=5)


def test_workerd_renews_a_permit_while_other_requests_end(worker, left, user):
    with ThreadPoolExecutor() as pool:
        slow = pool.submit(get, worker, f"/brief?user={user}&sleep=5500")
        eventually(lambda: left(user, "/brief"), 0)
        for _ in range(4):
            assert get(worker, f"/brief?user={user}").status == 429
            time.sleep(1.2)
        assert slow.result().status == 200
    eventually(lambda: left(user, "/brief"), 1, patience=1)


@pytest.mark.parametrize("worker", ["waitUntil"], indirect=True)
def test_workerd_settles_late_costs_and_keeps_bodies(worker, left, user):
    assert get(worker, f"/budget?user={user}").status == 200
    eventually(lambda: left(user, "/budget"), 60, patience=5)
    with opened(worker, f"/zipped?user={user}", {"Accept-Encoding": "gzip"}) as response:
        assert "RateLimit" in response.headers and gzip.decompress(response.read()) == b"served"
    with opened(worker, f"/slot?user={user}") as response:
        assert response.read(6) == b"served" and left(user, "/slot") == 0
    eventually(lambda: left(user, "/slot"), 1, patience=5)


@pytest.fixture(scope="module")
def next_js(node, tmp_path_factory):
    """A production build of testdata/next: its address, and the file of its log."""
    address, log = free_address(), tmp_path_factory.mktemp("next") / "log"
    env, program = {"NODES": node, "NEXT_TELEMETRY_DISABLED": "1"}, ["node", str(MODULES / "next/dist/bin/next")]
    subprocess.run([*program, "build", "next"], cwd="testdata", env={**os.environ, **env}, check=True)
    command = [*program, "start", "next", "--hostname", "127.0.0.1", "--port", address[10:]]
    with log.open("w") as output, started(command, address, env, stdout=output, stderr=output):
        yield address, log


def test_next_routes_count_apart(next_js, user):
    statuses = [get(next_js[0], f"/{route}?user={user}").status for route in ["orders"] * 4 + ["invoices"] * 4]
    assert statuses == [200, 200, 200, 429] * 2


def test_next_statuses_that_are_thrown(next_js, user):
    outcomes = ["redirect"] * 3 + ["missing"] * 3
    assert [get(next_js[0], f"/login?user={user}&do={do}").status for do in outcomes] == [307] * 3 + [404, 404, 429]


def test_next_proxy_keeps_the_hit_and_warns(next_js, user):
    assert [get(next_js[0], f"/guarded?user={user}").status for _ in range(4)] == [404] * 3 + [429]
    assert "the limiter does not see the response" in next_js[1].read_text()


def test_the_store_counts_while_an_owner_is_unreachable(tmp_path_factory):
    program = """const { Client, RateLimitStore } = require("weir-client");
const client = new Client({ nodes: process.argv[1], domain: "site", timeout: 5000 });
const store = new RateLimitStore(client, { anchor: "first_hit" });
const third = async (key) => (await store.increment(key), await store.increment(key), store.increment(key));
Promise.all([...Array(30).keys()].map(third))
  .then((counts) => console.log(...new Set(counts.map((count) => count.totalHits))));"""
    with three_nodes(tmp_path_factory, "") as cluster:
        for node in cluster.nodes[1:]:  # no majority is left to move their keys
            node.kill()
        counts = subprocess.check_output(["node", "-e", program, cluster.urls.split(",")[0]], text=True)
    assert counts.split() == ["3"]
