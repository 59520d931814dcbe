"""Every middleware, in a real server, against three nodes. The last tests kill the nodes.

Each case of cases.json is a list of requests by one user. A request has its target (get), its headers (send), the
verdict's reason, and the expected status, fields and body. left is what the limit has left once it is settled.
A request may be sent several times. served then lists how often the handler may have run, and the last response counts.
testdata/apps.py describes the routes. examples/frameworks and sdk/java run the same cases.
"""

import contextlib
import json
import re
import subprocess
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from servers import MODULES, OLDEST, blocks_of, command_of, selected, serving
from stage import eventually, free_address, get, opened, three_nodes
from weir_client import Client, Limit

CASES = json.loads(Path("cases.json").read_text("utf-8"))
FRAMEWORKS = ["fastapi", "flask", "django", *OLDEST, "express", "express-oldest", "fastify", "hono"]
LAMBDAS = ["serverless-express", "serverless-http", "fastify-lambda", "mangum"]
PACKAGES = [*FRAMEWORKS, "wsgi", "fetch", "koa", "nest", *LAMBDAS]
ALL = [*PACKAGES, "go", "proxy"]
IN_CODE = {"/code/twice": "100/h", "/code/login": "3/h"}
# weir proxy has no limits in code. For Go's middleware, examples/frameworks runs those cases.
CELLS = [(case, app) for case in CASES for app in (PACKAGES if CASES[case][0]["get"].startswith("/code/") else ALL)]


def compile_nest_guard() -> None:
    """Makes a module of the guard that the README shows."""
    [example] = [block for block in blocks_of("sdk/node/README.md", "ts") if "nestLimit" in block]
    guard = re.sub(r'import .*"\./.*\n', "", example.partition("@Controller")[0])
    guard = guard.replace("function nestLimit(", "export function nestLimit(weir, ")
    module = subprocess.check_output([MODULES / ".bin/esbuild", "--loader=ts", "--format=cjs"], input=guard.encode())
    Path("testdata/nest-limit.cjs").write_bytes(module)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with three_nodes(tmp_path_factory, "--policies=policies.yaml --check-timeout=5s --forward-timeout=2s") as nodes:
        nodes.client = Client(nodes.urls, domain="site", timeout=10, fail_open=False)
        yield nodes


@pytest.fixture(scope="module")
def apps(request, cluster):
    names = selected(request, ALL)
    compile_nest_guard()
    at = {name: free_address() for name in names + ["upstream"] * ("proxy" in names)}

    def command(name):
        if name == "proxy":
            return (f"weir proxy --listen {at['proxy']} --upstream http://{at['upstream']} --addr {cluster.grpc} "
                    "--domain site --timeout 10s --no-answer closed --trusted-proxies loopback "
                    "--attribute user=header:X-User --attribute tokens=header:X-Estimate "
                    "--count-status 200,4xx --cost-field X-Cost --cost-field tokens=X-Tokens").split()
        return command_of("apps", name, at[name]) if name in PACKAGES else ["goapp", at[name]]

    with contextlib.ExitStack() as stack:
        for name in at:
            nodes = {"go": cluster.grpc, "upstream": ""}.get(name, cluster.urls)
            stack.enter_context(serving(command(name), {"NODES": nodes}))
        for address in at.values():
            eventually(lambda: get(address, "/other").status, 200, patience=120)
        yield at


@pytest.fixture
def user():
    return {"X-User": uuid.uuid4().hex}


def left(cluster, user, target):
    path, key = target.partition("?")[0], user["X-User"]
    if path in IN_CODE:
        return cluster.client.peek(Limit(key, IN_CODE[path], name=path.removeprefix("/code/"))).remaining
    return cluster.client.peek({"user": key, "path": path}).remaining


def expand(text):
    return text.replace("<long>", "a" * 3000).replace("<deep>", "/a" * 1500)


def matches(got, want):
    if got is None or want is None:
        return got == want
    return re.fullmatch(re.escape(want).replace("<n>", r"\d+").replace("<any>", ".*"), got, re.DOTALL)


def in_nest(step: dict[str, Any]) -> dict[str, Any]:
    """Nest's exception filter writes a denial, always as application/json."""
    fields = {name: want for name, want in step.get("fields", {}).items() if name != "Content-Type"}
    return step | {"fields": fields, "body": f"<any>{step.get('body', '').strip()}<any>"}


@pytest.mark.parametrize("case, app", CELLS)
def test_case(cluster, apps, app, case, user):
    for step in CASES[case]:
        headers = {name: expand(value) for name, value in step.get("send", {}).items()}
        responses = [get(apps[app], expand(step["get"]), user | headers) for _ in range(step.get("times", 1))]
        response = responses[-1]
        step = in_nest(step) if app == "nest" else step
        if app in ("fastify", "fastify-lambda", "nest") and "%ff" in step["get"]:  # the router refuses the path first
            step = {"status": 400, "verdict": "malformed"}
        assert response.status == step.get("status", response.status), step
        if "served" in step:
            assert sum(one.text.count("served") for one in responses) in step["served"], step
        if "verdict" in step and response.status != 500:
            assert (response.text == "served") == (step["verdict"] in ("ok", "no_policy")), step
            assert ("RateLimit" in response.headers) == (step["verdict"] in ("ok", "limited")), step
        for name, want in step.get("fields", {}).items():
            assert matches(response.getheader(name), want), (name, response.getheader(name))
        assert matches(response.text, step.get("body", "<any>"))
        if "left" in step:
            eventually(lambda: left(cluster, user, step["get"]), step["left"])


# Routers in Python get a decoded path, so it has one reading there.
@pytest.mark.parametrize("app", ["express", "express-oldest", "fastify", "hono", "fetch", "koa", "go", "proxy"])
def test_a_long_path_counts_with_the_slash_in_its_segment(apps: dict[str, str], app: str, user: dict[str, str]) -> None:
    for target, status in {
        "/projects/a%2F<long>/export": 429,
        "/projects/a%2f<long>/%65xport": 429,
        "/projects/a%2F<long>/%2565xport": 200,
        "/projects/a%2F" + "%25" * 1000 + "/export": 429,
        "/projects" + "/" * 3000 + "a%2Fb/export": 429,
        "/projects/a%2Fb/export;<long>": 429,
        "/files/a%2F<long>.json": 429,
        "/files/a%2F<long>.css": 200,
    }.items():
        assert get(apps[app], expand(target), user).status == status, target[:40]


@pytest.mark.parametrize("app", ALL)
def test_a_prepaid_balance_asks_for_credit_and_promises_no_time(cluster, apps, app, user):
    cluster.client.grant(user["X-User"], "wallet/credit", 10, id="pay")
    eventually(lambda: left(cluster, user, "/wallet"), 10)
    served, denied = (get(apps[app], "/wallet", user | {"X-Estimate": "6"}) for _ in range(2))
    assert (served.status, denied.status, denied.getheader("Retry-After")) == (200, 429, None)
    detail = json.loads(denied.text)["detail"]
    assert detail == "the prepaid balance has 4 left, less than this request needs: add credit"
    assert [response.getheader("RateLimit") for response in (served, denied)] == ['"wallet";r=4;a=4'] * 2


def test_all_count_a_long_key_in_one_bucket(apps, user):
    statuses = [get(apps[app], "/two", {"X-User": user["X-User"] * 100}).status for app in ALL]
    assert statuses == [200] * 2 + [429] * (len(ALL) - 2)


@pytest.mark.parametrize("app", [app for app in ALL if app not in LAMBDAS])  # those send whole responses
def test_a_stream_holds_its_permit_until_the_client_leaves(cluster, apps, app, user):
    with opened(apps[app], "/slot?endless=1", user) as response:
        assert response.read(12) == b"served" * 2
        busy = get(apps[app], "/slot", user)
        assert (busy.status, busy.getheader("Retry-After"), busy.getheader("X-Should-Retry")) == (429, "2", None)
    eventually(lambda: left(cluster, user, "/slot"), 1)


@pytest.mark.parametrize("app", ALL)
def test_a_leaky_bucket_delays(apps, app, user):
    began = time.monotonic()
    assert [get(apps[app], "/shaped", user).status for _ in range(2)] == [200, 200]
    assert time.monotonic() - began > 0.19


@pytest.mark.parametrize("app", PACKAGES)
def test_verdict_and_skip(apps, app, user):
    assert get(apps[app], "/budget", user).getheader("X-Remaining") == "99"
    assert get(apps[app], "/health").status == 200


@pytest.mark.parametrize("app", FRAMEWORKS)
def test_cors_fields_reach_a_denial(apps, app):
    response = get(apps[app], "/closed/a", {"Origin": "https://shop.example"})
    assert (response.status, response.getheader("Access-Control-Allow-Origin")) == (429, "*")


@pytest.mark.parametrize("app", FRAMEWORKS)
def test_routes_count_separately_by_network(apps, app):
    for target, address, status in [
        ("/route", "2001:db8::1", 200),
        ("/route", "2001:db8::5:0:0:2", 429),
        ("/route", "2001:db8:0:1::1", 200),
        ("/route2", "2001:db8::1", 200),
        ("/route2", "2001:db8::1", 418),
    ]:
        address = address.replace("db8", f"d{ALL.index(app)}")  # two versions of a framework share their counts
        response = get(apps[app], target, {"X-Forwarded-For": address})
        assert response.status == status, (target, address)
        assert status == 418 or ";r=0" in response.getheader("RateLimit")


def test_a_node_is_killed(cluster, apps, user):
    assert [get(apps["go"], "/two", user).status for _ in range(2)] == [200, 200]
    subjects = [{"user": uuid.uuid4(), "path": "/budget"} for _ in range(20)]
    reservations = [cluster.client.reserve(subject, 60) for subject in subjects]
    done = threading.Event()

    def traffic(app):
        statuses = []
        while not done.wait(0.02):
            statuses.append(get(apps[app], "/closed/a").status)
        return statuses

    with ThreadPoolExecutor(len(ALL)) as pool:
        results = pool.map(traffic, ALL)
        try:
            time.sleep(1)  # the counts reach their replicas
            cluster.nodes[0].kill()
            for reservation in reservations:
                reservation.settle(25)
            eventually(lambda: {cluster.client.peek(subject).remaining for subject in subjects}, {75})
            eventually(lambda: {get(apps[app], "/two", user).status for app in ALL}, {429})
        finally:
            done.set()
    for app, statuses in zip(ALL, results):
        assert set(statuses) - {503} == {429}, app
        assert get(apps[app], "/other").status == 200, app


@pytest.mark.parametrize("app", ALL)
def test_no_node_is_left(cluster, apps, app):
    for node in cluster.nodes:
        node.kill()
        node.wait()
    response = get(apps[app], "/other")
    assert (response.status, response.getheader("Retry-After")) == (503, "1")
    assert json.loads(response.text)["title"] == "Temporarily reduced capacity"
