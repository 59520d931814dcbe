"""Both Python clients. The last tests run those of the Node.js package against the same nodes."""

import asyncio
import contextlib
import enum
import json
import os
import ssl
import subprocess
import time
import uuid
from datetime import datetime, timedelta, timezone
from concurrent.futures import ThreadPoolExecutor

import pytest
from stage import eventually, free_address
from weir_client import AsyncClient, BadRequest, Client, Denied, Limit, Refused, Request, UnknownOutcome, asgi, wsgi
from weir_client.testing import serve


class Awaited:
    """Gives an AsyncClient and its reservations the methods of the synchronous ones."""

    def __init__(self, target, run):
        self.target, self.run = target, run

    def __getattr__(self, name):
        def call(*args, **options):
            result = self.run(getattr(self.target, name)(*args, **options))
            return Awaited(result, self.run) if name == "reserve" else result

        return call


@pytest.fixture(params=["threads", "asyncio"])
def connect(request):
    def connect(*nodes, **options):
        errors = []
        options = {"domain": "site", "timeout": 10, "on_error": errors.append, **options}
        threads = request.param == "threads"
        client = Client(nodes, **options) if threads else Awaited(AsyncClient(nodes, **options), runner.run)
        client.errors = errors
        clients.append(client)
        return client

    clients = []
    with asyncio.Runner() as runner:
        yield connect
        for client in clients:
            client.close()


@pytest.fixture
def budget():
    return {"user": uuid.uuid4().hex, "path": "/budget"}


def test_limit_in_code(connect, node):
    weir, key = connect(node), uuid.uuid4()
    assert [bool(weir.limit(key, rate)) for rate in ("2/m", "2/minute", "2/60s", "2/h")] == [True, True, False, True]
    assert weir.limit("\ud800" * 3000, "1_000/1h30m").window == 5400
    assert [weir.limit("ann", rate).window for rate in ("9/min", "9/1hr1min5sec")] == [60, 3665]
    for bad in [(key, "2/month"), (key, "2/M"), (key, "0.5/s"), (key, "1/0s"), (None, "1/s"), (key, "1/s", 0),
                (key, "1/s", True)]:
        with pytest.raises(BadRequest):
            weir.limit(*bad)
    with pytest.raises(TypeError, match="user is a dict"):
        weir.check({"user": {}})


def test_any_text_reaches_the_node(connect, relay):
    weir, long = connect(relay.url), "n" * 60
    for text in ['"', "\\", "a\n", "é😀"]:
        assert weir.limit(text, "9/s") and weir.check({"user": text})
        assert [relay.calls[-2]["limit"]["key"], relay.calls[-1]["attributes"]] == [text, {"user": text}]
    assert weir.check({long + "a": "a" * 3000, long + "b": "b" * 3000})  # the names of their ends are cut to one


def test_limits_of_one_rate_keep_their_options(connect, node):
    weir, key = connect(node), uuid.uuid4()
    for options, want in [({"name": "a"}, ("a", "sliding_window", 7)), ({"name": "b"}, ("b", "sliding_window", 7)),
                          ({"name": "b", "algorithm": "token_bucket"}, ("b", "token_bucket", 7)),
                          ({"name": "b", "algorithm": "token_bucket", "burst": 3}, ("b", "token_bucket", 3))]:
        verdict = weir.peek(Limit(key, "7/h", **options))
        assert (verdict.limit_name, verdict.algorithm, verdict.limit) == want


def test_hits_may_be_members_of_an_enum(connect, node):
    for cost in enum.IntEnum("Cost", {"SEARCH": 3}), enum.Enum("Cost", {"SEARCH": 3}, type=int):
        assert connect(node).limit(uuid.uuid4(), "7/h", cost.SEARCH).remaining == 4


def test_an_unhashable_option_is_a_bad_request(connect, node):
    with pytest.raises(BadRequest, match="limit.name"):
        connect(node).check(Limit("ann", "7/h", name=["a"]))


def test_costs_and_usage(connect, node, budget):
    weir = connect(node)
    reservation = weir.reserve(budget | {"tokens": 70.0})
    with pytest.raises(Denied):
        weir.reserve(budget, 70)
    assert [reservation.settle(costs={"tokens": 40.0})[0].remaining for _ in range(2)] == [60, 60]
    weir.reserve(budget, 50).cancel()
    assert weir.report(budget, 10).remaining == 50
    assert weir.refund(budget, 5).remaining == 55
    rows = weir.usage(budget["user"]).rows
    assert (sum(row.used for row in rows), sum(row.denied for row in rows)) == (45, 1)
    assert weir.refund(budget, 5, idempotency_key="late", age=0.001).remaining == 60
    with pytest.raises(BadRequest, match="age"):
        weir.refund(budget, 5, age=60)
    assert [weir.report(budget, 5, idempotency_key="job").repeated for _ in range(2)] == [False, True]
    weir.reserve(budget, 7)
    assert sum(row.unsettled for row in weir.usage(budget["user"]).rows) == 7


def test_records_and_grants(connect, node):
    weir, client = connect(node, domain="plans"), f"é/{uuid.uuid4().hex}?"
    made = weir.set_client(client, tier="gold", labels={"name": "Ünal"}, month={"day": 17})
    assert made.created and "+ labels.name: Ünal" in made.changes and "gold" in made.warnings[0]
    assert weir.set_client(client, tier=None).changes == ["- tier: gold"]
    assert [len(weir.grant(client, "plan/budget", 20, id="pay").changes) for _ in range(2)] == [1, 0]
    assert made.period.endswith("-16")
    assert weir.grant(client, "plan/budget", 20, id="pay").available == {"plan/budget": 120}
    weir.grant(client, "plan/budget", 3, id="gift", until=datetime.now(timezone.utc) + timedelta(hours=1))
    assert weir.check({"client": client}).limit == 123
    with pytest.raises(BadRequest, match="no limit"):
        weir.grant(client, "plan/none", 1, id="typo")


def test_batch(connect, node, budget):
    weir = connect(node)
    assert not all(weir.batch([Request(budget), Request({"path": "/closed/a"})], together=True))
    verdicts = weir.batch([Request(budget)] * 500 + [Request(budget | {"tokens": "many"})])
    assert [v.reason for v in verdicts] == ["ok"] * 100 + ["limited"] * 400 + ["malformed"]


@pytest.mark.parametrize("fault", ["breaks", "drips", "foreign", "overloaded"])
def test_a_check_fails_over_and_stays(connect, node, relay, budget, fault):
    relay.faults = [fault]
    weir = connect("http://" + free_address(), relay.url, node, timeout=2)
    assert [weir.check(budget).reason for _ in range(3)] == ["ok"] * 3
    assert len(relay.calls) == 1


def test_a_node_that_is_cut_off_is_left(connect, node, relay, budget):
    relay.faults = ["cut off"] * 2
    weir = connect(relay.url, node)
    assert [weir.check(budget).degraded_reason for _ in range(2)] == ["own_right", ""]


def test_only_safe_calls_are_repeated(connect, node, relay, budget):
    relay.faults = ["breaks", "breaks"]
    with pytest.raises(UnknownOutcome):
        connect(relay.url, node).report(budget, 1)
    with pytest.raises(Denied):
        connect(relay.url, node, fail_open=False).reserve(budget, 2)
    eventually(lambda: connect(node).peek(budget).remaining, 99)  # the reservation is cancelled at the other node
    relay.faults = ["breaks", "", "", "breaks"]
    weir = connect(relay.url)
    weir.report(budget, 4, idempotency_key="a")
    weir.reserve(budget, 50).settle(8)
    assert [call.get("hits") for call in relay.calls[-2:]] == [8, 8]
    assert weir.peek(budget).remaining == 100 - 1 - 4 - 8


def test_overload_pauses_and_the_connection_is_kept(connect, relay, budget):
    relay.faults = ["overloaded"]
    weir, began = connect(relay.url), time.monotonic()
    assert [weir.check(budget).degraded_reason for _ in range(2)] == ["no_answer", ""]
    assert time.monotonic() - began >= 0.05
    assert len({call["port"] for call in relay.calls}) == 1


def test_a_silent_node_is_skipped_and_found_again(connect, relay, budget):
    relay.faults = ["drips"] * 20
    weir = connect(relay.url, timeout=0.1)
    assert all(weir.check(budget) for _ in range(20)) and len(relay.calls) < 10
    assert "pass without a limit, because the client has no rules" in str(weir.errors[0])
    relay.faults = []
    eventually(lambda: weir.check(budget).reason, "ok")


@pytest.mark.parametrize("mode", ["open", "local"])
@pytest.mark.parametrize("fault", ["late", "breaks"])
def test_a_reservation_that_is_not_answered_in_time_costs_what_is_settled(connect, node, relay, budget, fault, mode):
    relay.faults = [fault]
    weir = connect(relay.url, timeout=0.1, no_answer=mode)
    weir.reserve(budget, 60).settle(7)
    assert ("pass without a limit:" if mode == "open" else "because the client has no rules:") in str(weir.errors)
    eventually(lambda: weir.peek(budget).remaining, 93)


def test_a_key_is_renewed(connect, secure, budget, tmp_path):
    url, ca, key = secure
    tls, file = ssl.create_default_context(cafile=ca), tmp_path / "key"
    file.write_text("expired")
    clients = [connect(url, tls=tls, key=file.read_text), connect(url, tls=tls, key_file=file, rules_file="")]
    for weir in clients:
        with pytest.raises(Refused, match="has no rules"):
            weir.check(budget)
    file.write_text(key)

    def reason(weir):
        with contextlib.suppress(Refused):
            return weir.check(budget).reason

    for weir in clients:
        eventually(lambda: reason(weir), "ok")
    file.unlink()
    assert [weir.check(budget).degraded_reason for weir in clients] == ["no_answer", ""]
    assert "the function for the key has failed" in str(clients[0].errors[-1])


def test_tls_and_keys(connect, secure, budget):
    url, ca, key = secure
    tls = ssl.create_default_context(cafile=ca)
    weir = connect(url, key=key, tls=tls)
    assert [weir.check(budget).remaining for _ in range(2)] == [99, 98]
    with pytest.raises(Refused):
        connect(url, key="wrong", tls=tls).report(budget, 1)
    for address, cause in [(url, "verify"), (url.replace("https", "http"), "no node answered")]:
        weir = connect(address, key=key, fail_open=False)
        assert weir.check(budget).reason == "unavailable" and cause in str(weir.errors)
    with pytest.raises(ValueError, match="without TLS"):
        connect("http://weir.invalid", key=key)


def test_an_unknown_domain_is_reported(connect, node, budget):
    weir = connect(node, domain="typo")
    assert all(weir.check(budget) for _ in range(30))
    assert len(weir.errors) == 1 and "domain typo" in str(weir.errors)


def test_threads_share_batches(relay, budget):
    relay.faults = ["slow"] * 20
    with Client(relay.url, domain="site", timeout=10) as weir, ThreadPoolExecutor(100) as pool:
        assert sorted(v.remaining for v in pool.map(weir.check, [budget] * 100)) == list(range(100))
    assert len(relay.calls) < 100


def test_tasks_share_a_batch_that_a_bad_check_does_not_fail(relay, budget):
    weir = AsyncClient(relay.url, domain="site", timeout=10)

    async def gather(subjects):
        return await asyncio.gather(*map(weir.check, subjects), return_exceptions=True)

    assert [v.remaining for v in asyncio.run(gather([budget] * 50))] == list(range(99, 49, -1))
    assert len(relay.calls) == 1
    for i, subject in enumerate([{"a b": 1}, {f"a{i}": 1 for i in range(40)}, Limit("a", "1/s", algorithm="none"),
                                 Limit("a", "1/s", burst=-1), {"\ud800": 1}]):
        good, bad = asyncio.run(gather([budget, subject]))  # each in another event loop
        assert good.remaining == 49 - i and isinstance(bad, BadRequest), subject


def test_permits_are_released_after_an_error_or_a_cancellation(node, relay):
    slot, weir = Limit(uuid.uuid4(), "1/h", algorithm="concurrency"), Client(node, domain="site", timeout=10)
    with pytest.raises(Denied), weir.permit(slot), weir.permit(slot):
        pass

    async def cancel():
        async with AsyncClient(relay.url, domain="site", timeout=10) as other:
            for relay.faults in (["slow"], []):  # during the check, and during the work
                with pytest.raises(TimeoutError):
                    async with asyncio.timeout(0.1), other.permit(slot):
                        await asyncio.sleep(10)
                await other.close()

    asyncio.run(cancel())
    assert weir.peek(slot) and sum("permits" in call for call in relay.calls) == 2


def test_a_forked_child_has_its_own_connection(relay, budget):
    weir = Client(relay.url, domain="site", timeout=10)
    weir.check(budget)
    child = os.fork()
    if child == 0:
        try:
            weir.check(budget)
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    assert weir.check(budget).remaining == 97
    first, forked, last = (call["port"] for call in relay.calls)
    assert first == last != forked


@pytest.mark.parametrize("environ, message", [
    ({"REMOTE_ADDR": ""}, "address is not known"),
    ({"REMOTE_ADDR": "10.0.0.1", "HTTP_X_FORWARDED_FOR": "203.0.113.7"}, "X-Forwarded-For is ignored"),
])
def test_a_doubtful_address_is_limited_and_logged(node, caplog, environ, message):
    limiter = wsgi.Limiter(Client(node, domain="site", timeout=10), "1/h", name=uuid.uuid4().hex)
    app, statuses = limiter(lambda environ, start: start("200 OK", [])), []
    for _ in range(2):
        app({"REQUEST_METHOD": "GET", **environ}, lambda status, *rest: statuses.append(status[:3]))
    assert statuses == ["200", "429"] and caplog.text.count(message) == 1


def test_a_prefix_before_the_path_is_named(node):
    errors, statuses = [], []
    weir = Client(node, domain="site", timeout=10, on_error=errors.append)
    below = {"REQUEST_METHOD": "GET", "REMOTE_ADDR": "203.0.113.7", "SCRIPT_NAME": "/wiki", "PATH_INFO": "/own"}
    for rate, header in [(None, {}), (None, {"HTTP_SCRIPT_NAME": "/wiki"}), ("9/s", {"HTTP_SCRIPT_NAME": "/wiki"})]:
        app = wsgi.Limiter(weir, rate)(lambda environ, start: start("200 OK", []))
        app(below | header, lambda status, *rest: statuses.append(status[:3]))
    weir.close()
    assert statuses == ["200", "400", "200"]
    assert "policy own matches '/own'" in str(errors) and "the header SCRIPT_NAME" in str(errors)


def test_limiters_without_a_route_count_by_themselves_in_all_processes(node):
    def statuses():  # of one process
        weir, got = Client(node, domain="site", timeout=10), []
        for limiter in [wsgi.Limiter(weir, "1/h", key=lambda environ: key) for _ in range(2)]:
            app = limiter(lambda environ, start: start("200 OK", []))
            app({"REQUEST_METHOD": "GET"}, lambda status, *rest: got.append(status[:3]))
        return got

    key = uuid.uuid4()
    assert [statuses(), statuses()] == [["200", "200"], ["429", "429"]]


def test_asgi_trailers_and_websockets(node, budget):
    sent = []

    async def send(message):
        sent.append(message["type"])

    async def app(scope, receive, send):
        await send({"type": "http.response.start", "status": 200, "trailers": True})
        await send({"type": "http.response.body"})
        await send({"type": "http.response.trailers", "headers": [(b"x-cost", b"100")]})

    limiter = asgi.Limiter(AsyncClient(node, domain="site", timeout=10), attributes=lambda scope: budget,
                           cost_fields={"": "X-Cost"})
    for kind in ("http", "websocket"):
        asyncio.run(limiter(app)({"type": kind, "path": "/", "headers": []}, None, send))
    assert sent[3:] == ["websocket.close"]


def test_the_fixture_says_why_a_node_does_not_start():
    with pytest.raises(RuntimeError, match="missing.yaml"), serve("missing.yaml"):
        pass


@pytest.mark.parametrize("file", ["client.test.cjs", "middleware.test.cjs"])
def test_node_client(node, relay, secure, file):
    stage = {"node": node, "relay": relay.url, "secure": secure, "dead": "http://" + free_address()}
    subprocess.run(["node", file], env={**os.environ, "STAGE": json.dumps(stage)}, check=True, timeout=120)


def test_node_types_and_es_module():
    options = {"strict": True, "module": "nodenext", "target": "es2025", "skipLibCheck": True, "types": ["node"],
               "rootDir": "."}
    with open("tsconfig.json", "w") as config:
        json.dump({"compilerOptions": options, "files": ["testdata/consumer.mts"]}, config)
    subprocess.run(["node", os.environ["TOOLS"] + "/node_modules/typescript/bin/tsc"], check=True)
    assert subprocess.check_output(["node", "testdata/consumer.mjs"], timeout=60) == b"9\n"
