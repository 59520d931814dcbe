"""The shops of testdata/shops.py against three nodes. The ledger must equal their own books.

The last tests suspend and kill nodes.
"""

import collections
import contextlib
import re
import signal
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from types import SimpleNamespace

import pytest
from servers import OLDEST, command_of, selected, serving, workerd_command
from stage import eventually, free_address, get, opened, three_nodes
from weir_client import Client, Unavailable

PACKAGES = ["fastapi", "flask", "django", "django-asgi", *OLDEST, "express", "express-oldest", "fastify", "hono", "koa",
            "workerd"]
ALL = [*PACKAGES, "go", "unary", "proxy"]
CLIENTS = ["fastapi", "flask", "django", "express", "workerd", "go", "unary", "proxy"]  # which meet failing nodes
TIMEOUT = 2  # seconds, of the shops' clients
ONE_ESTIMATE = 50_000  # microdollars; a request whose owner failed may be missing, or count twice


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with three_nodes(tmp_path_factory, "--policies=shop.yaml") as nodes:
        yield nodes


@pytest.fixture(scope="module")
def shops(request, cluster, tmp_path_factory):
    names, folder = selected(request, ALL), tmp_path_factory.mktemp("shops")
    at = {name: free_address() for name in names + ["upstream"] * ("proxy" in names)}
    (folder / "books").touch()

    def command(name):
        if name == "proxy":
            return (f"weir proxy --listen {at['proxy']} --upstream http://{at['upstream']} --addr {cluster.grpc} "
                    f"--domain shop --timeout {TIMEOUT}s --attribute customer=header:X-Customer "
                    "--attribute usd=value:0.05 --cost-field usd=X-Usd").split()
        if name == "workerd":
            return workerd_command("shop-worker.mjs", at[name], folder, {"NODES": cluster.urls})
        return command_of("shops", name, at[name]) if name in PACKAGES else ["goapp", at[name]]

    with contextlib.ExitStack() as stack:
        for name in at:
            env = {"BOOKS": str(folder / "books"), "UNARY": "yes" if name == "unary" else "",
                   "NODES": {"go": cluster.grpc, "unary": cluster.grpc, "upstream": ""}.get(name, cluster.urls)}
            log = stack.enter_context((folder / name).open("w"))
            stack.enter_context(serving(command(name), env, stdout=log, stderr=log))
        for address in at.values():
            eventually(lambda: get(address, "/nowhere").status, 404, patience=120)
        yield SimpleNamespace(at=at, folder=folder, client=Client(cluster.urls, domain="shop", timeout=10))


def new_customer(app):
    return f"{app}-{uuid.uuid4().hex[:12]}"


def differences(shops, customers, inexact=0):
    """Returns the customers whose microdollars in the ledger are not those in the books, with both and the marks."""
    books, found = collections.Counter(), {}
    for file in {shops.folder / "books", shops.folder / "workerd"} & set(shops.folder.iterdir()):
        for customer, usd in re.findall(r"(?m)^(\S+-[0-9a-f]{12}) (\S+)$", file.read_text()):
            books[customer] += int(Decimal(usd) * 1_000_000)
    for customer in customers:
        try:
            rows = shops.client.usage(customer, by="month").rows
        except Unavailable as error:
            return {customer: error}
        slack = inexact if any(row.mark for row in rows) else 0
        if abs(sum(row.used for row in rows) - books[customer]) > slack:
            found[customer] = books[customer], [(row.used, row.mark) for row in rows]
    return found


def assert_books(shops, customers, inexact=0):
    """A row that has a mark may be wrong by inexact microdollars."""
    for _ in range(2):  # they stay equal after what happens later
        eventually(lambda: differences(shops, customers, inexact), {})
        time.sleep(0.4)


def statuses(shops, app, visitor, *targets):
    responses = [get(shops.at[app], target, {"X-Visitor": visitor}) for target in targets]
    assert all("RateLimit" in response.headers for response in responses)
    return [response.status for response in responses]


@pytest.mark.parametrize("app", ALL)
def test_the_ledger_equals_the_books(shops, app):
    customers = []
    for target, want in [
        ("/api/chat?usd=0.0042", [200, 200]), ("/api/chat?usd=7e-06", [200]), ("/api/chat?usd=0", [200]),
        ("/api/chat?usd=0.3", [200]), ("/api/stream?usd=0.001", [200]), ("/api/later?usd=0.002", [200]),
        ("/api/never?usd=0.05", [200]), ("/api/fail?usd=0.003", [502]),
        ("/api/chat", [422 if app.startswith("fastapi") else 400]), ("/nowhere", [404]),
        ("/api/rare?usd=0.004", [200, 200 if app == "proxy" else 429]),
    ]:
        customers.append(new_customer(app))
        for status in want:
            response = get(shops.at[app], target, {"X-Customer": customers[-1]})
            assert response.status == status, target
            assert '"plan"' in response.getheader("RateLimit"), target
    if app != "proxy":  # it ends the service's request, and so never learns more than the first part's cost
        customers.append(new_customer(app))
        with opened(shops.at[app], "/api/stream?usd=0.001", {"X-Customer": customers[-1]}) as response:
            assert response.read(6) == b"served"
    assert_books(shops, customers)


@pytest.mark.parametrize("app", [app for app in PACKAGES if app != "workerd"])  # see test_workerd.py
def test_close_settles_an_open_stream(shops, app):
    customer = new_customer(app)
    with opened(shops.at[app], "/api/shutdown?usd=0.007", {"X-Customer": customer}) as response:
        assert response.read(6) == b"served"
        eventually(lambda: differences(shops, [customer]), {})


@pytest.mark.parametrize("app", PACKAGES)
def test_a_limit_by_user(shops, app):
    for user in (new_customer(app), new_customer(app)):  # they have one address
        assert statuses(shops, app, user, *["/mine"] * 3) == [200, 200, 429]


@pytest.mark.parametrize("app", PACKAGES)
def test_each_route_has_its_own_count(shops, app):
    targets = ["/orders/", "/invoices/", "/users/1/posts/", "/orders/", "/users/2/posts/", "/invoices/"]
    got = statuses(shops, app, new_customer(app), *targets, "/orders/", "/invoices/", "/users/3/posts/")
    assert got == [200] * 6 + [429] * 3


@pytest.mark.parametrize("app", PACKAGES)
@pytest.mark.parametrize("failure, status", [("returned", 401), ("wrong", 401), ("crash", 500)])
def test_only_failed_logins_count(shops, app, failure, status):
    visitor = new_customer(app)
    for password, want in [("right", 200)] * 2 + [(failure, status)] * 2 + [("right", 429)]:
        assert get(shops.at[app], f"/login?password={password}", {"X-Visitor": visitor}).status == want
        time.sleep(0.1)  # some frameworks settle after the response
    text = get(shops.at[app], "/login?password=right", {"X-Visitor": visitor}).text
    assert "the limit of 2 requests an hour is reached: try again in " in text


@pytest.mark.parametrize("app", PACKAGES)
def test_rates_and_hits_by_function(shops, app):
    visitor, both = new_customer(app), "/plans?rates=5/h,2/d"
    assert statuses(shops, app, visitor, *[both + "&hits=0"] * 3, both, both, both) == [200] * 5 + [429]
    assert statuses(shops, app, visitor, both + "&hits=0", *["/plans?rates=5/h"] * 4) == [200] * 4 + [429]


@pytest.mark.parametrize("app", PACKAGES)
def test_stacked_limits_have_names_of_their_own(shops, app):
    response = get(shops.at[app], "/api/rare?usd=0", {"X-Customer": new_customer(app)})
    assert sorted(response.getheader("RateLimit").split('"')[1::2]) == ["_inline", "_inline#2", "plan"]


@pytest.mark.parametrize("app", ["fastapi", "fastapi-oldest", "express"])
def test_websockets_connect_and_count(shops, app):
    headers = {"X-Visitor": new_customer(app), "Upgrade": "websocket", "Connection": "Upgrade",
               "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": "A" * 22 + "=="}
    for status in (101, 101, 429 if app == "express" else 403):
        with opened(shops.at[app], "/live", headers) as response:
            assert response.status == status
            assert status == 403 or "RateLimit" in response.headers


@pytest.mark.parametrize("app", ALL)
def test_a_policy_that_a_final_slash_misses_is_named(shops, app):
    response = get(shops.at[app], "/export/")
    if app in ("express", "express-oldest", "koa"):  # they check paths without the slash
        assert '"inner"' in response.getheader("RateLimit")
    else:
        eventually(lambda: "policy inner" in (shops.folder / app).read_text().replace("=", " "), True)


def traffic(shops, seconds):
    """Has customers buy at all shops at once. It returns them, and how many requests of each shop were delayed."""

    def buy(app):
        customers, delayed, end = [new_customer(app) for _ in range(6)], 0, time.monotonic() + seconds
        for i in range(300):
            began = time.monotonic()
            if i >= 24 and began > end:
                break
            assert get(shops.at[app], "/api/chat?usd=0.0042", {"X-Customer": customers[i % 6]}).status == 200, app
            delayed += time.monotonic() - began > 0.9 * TIMEOUT
            time.sleep(0.05)
        return customers, delayed

    with ThreadPoolExecutor(len(CLIENTS)) as pool:
        results = dict(zip(CLIENTS, pool.map(buy, CLIENTS)))
    return [c for customers, _ in results.values() for c in customers], {app: n for app, (_, n) in results.items()}


@contextlib.contextmanager
def suspended(node):
    node.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.send_signal(signal.SIGCONT)


def test_a_node_hangs(cluster, shops):
    with suspended(cluster.nodes[0]):
        customers, delayed = traffic(shops, 4)
    assert max(delayed.values()) <= 8, delayed
    assert_books(shops, customers, ONE_ESTIMATE)


def test_a_node_is_killed(cluster, shops):
    cluster.nodes[1].kill()
    customers, delayed = traffic(shops, 4)
    assert max(delayed.values()) <= 8, delayed
    assert_books(shops, customers, ONE_ESTIMATE)
