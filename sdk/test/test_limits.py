"""The storages for the package limits, by themselves and under Flask-Limiter and slowapi."""

import asyncio
import inspect
import os
import random
import shutil
import ssl
import subprocess
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import flask
import flask_limiter
import pytest
import slowapi
import weir_client.limits  # noqa: F401
from cable import Cable
from fastapi import FastAPI, Request
from fastapi.testclient import TestClient
from limits import parse, strategies
from limits.aio import strategies as async_strategies
from limits.errors import StorageError
from limits.storage import storage_from_string
from stage import free_address, running
from weir_client import BadRequest

STRATEGIES = ["fixed-window", "moving-window", "sliding-window-counter"]
HOURLY = parse("3/hour")


def uri_of(url: str) -> str:
    return f"{url.replace('http', 'weir')}/{uuid.uuid4().hex}"


class Blocking:
    """Calls a strategy or a storage of either kind, and waits for the result."""

    def __init__(self, target: Any, runner: asyncio.Runner) -> None:
        self.target, self.runner = target, runner

    def __getattr__(self, name: str) -> Callable[..., Any]:
        def call(*args: object, **options: object) -> Any:
            result = getattr(self.target, name)(*args, **options)
            return self.runner.run(result) if inspect.iscoroutine(result) else result

        return call


Connect = Callable[..., tuple[Blocking, Blocking]]


@pytest.fixture(params=["", "async+"], ids=["sync", "async"])
def connect(request: pytest.FixtureRequest) -> Iterator[Connect]:
    """Yields a function that returns a strategy and its storage."""
    clients = []

    def make(url: str, strategy: str = "fixed-window", **options: Any) -> tuple[Blocking, Blocking]:
        storage = storage_from_string(request.param + uri_of(url), timeout=10, on_error=lambda _: None, **options)
        clients.append(Blocking(storage.client, runner))
        kind = (async_strategies if request.param else strategies).STRATEGIES[strategy]
        return Blocking(kind(storage), runner), Blocking(storage, runner)

    with asyncio.Runner() as runner:
        yield make
        for client in clients:
            client.close()


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("count", [3, 10_000, 10_001])
def test_a_strategy_counts_tests_and_clears(node: str, connect: Connect, strategy: str, count: int) -> None:
    (limiter, storage), item = connect(node, strategy), parse(f"{count}/month")
    assert storage.check() and limiter.get_window_stats(item, "a/b").remaining == count
    assert not limiter.hit(item, "large", cost=count + 1)
    assert limiter.get_window_stats(item, "large").remaining == (0 if strategy == "fixed-window" else count)
    start = time.time()
    assert limiter.hit(item, "a/b", cost=count - 1) and limiter.hit(item, "a/b", cost=0)
    assert limiter.test(item, "a/b") and not limiter.test(item, "a/b", cost=2)
    reset, remaining = limiter.get_window_stats(item, "a/b")
    is_exact = strategy == "fixed-window" or (strategy == "moving-window" and count <= 10_000)
    assert remaining == 1 and reset - start == pytest.approx(item.get_expiry(), rel=1e-4 if is_exact else 0.2)
    assert [limiter.hit(item, key) for key in ("a/b", "a/b", "other")] == [True, False, True]
    limiter.clear(item, "a/b")
    assert limiter.hit(item, "a/b", cost=count)
    assert not limiter.hit(parse("0/day")) and not limiter.test(parse("0/day"))


@pytest.mark.parametrize("strategy", STRATEGIES)
def test_a_count_above_the_largest_cost(node: str, connect: Connect, strategy: str) -> None:
    (limiter, _), item = connect(node, strategy), parse("10000000000/day")
    assert limiter.hit(item)
    reset, remaining = limiter.get_window_stats(item)
    assert remaining == item.amount - 1 and reset - time.time() == pytest.approx(item.get_expiry(), rel=0.2)


@pytest.fixture(scope="module")
def redis_uri() -> Iterator[str]:
    if not shutil.which("redis-server") and os.environ.get("CI") != "true":
        pytest.skip("install redis-server to compare the storage with that of Redis")
    host, port = free_address().split(":")
    with running(["redis-server", "--bind", host, "--port", port, "--save", ""], stdout=subprocess.PIPE) as server:
        assert any(b"Ready to accept" in line for line in server.stdout)
        yield f"redis://{host}:{port}"


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("seed, count", [(1, 1), (2, 10), (3, 1000)])
def test_random_calls_have_the_results_of_redis(node: str, redis_uri: str, connect: Connect, strategy: str,
                                                seed: int, count: int) -> None:
    ours, _ = connect(node, strategy)
    theirs = strategies.STRATEGIES[strategy](storage_from_string(redis_uri))
    item, draw, user = parse(f"{count}/month"), random.Random(seed), uuid.uuid4().hex  # no hit expires in the test
    calls = []
    for _ in range(100):
        [method], key = draw.choices(["hit", "test", "clear"], [6, 3, 1]), draw.choice("ab")
        left = theirs.get_window_stats(item, user, key).remaining
        cost = draw.choice([1, draw.randint(1, count // 3 + 1), draw.randint(1, count), max(left, 1), left + 1])
        options = {} if method == "clear" else {"cost": cost}
        calls.append((method, key, options))
        got, want = ((getattr(limiter, method)(item, user, key, **options),
                      limiter.get_window_stats(item, user, key).remaining) for limiter in (ours, theirs))
        assert got == want, calls


def test_the_longest_period(node: str, connect: Connect) -> None:
    limiter, _ = connect(node)
    assert limiter.hit(parse("1/366 days"))
    with pytest.raises(BadRequest):
        limiter.hit(parse("1/367 days"))


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("options, passed", [({}, 2), ({"no_answer": "open"}, 5), ({"fail_open": False}, 0)])
def test_without_a_node(node: str, connect: Connect, strategy: str, options: dict[str, Any], passed: int) -> None:
    cable = Cable(node.removeprefix("http://"))
    limiter, storage = connect(f"http://{cable.address}", strategy, **options)
    assert limiter.hit(HOURLY)
    cable.cut()
    assert not storage.check() and limiter.test(HOURLY) == (passed > 0)
    assert sum(limiter.hit(HOURLY) for _ in range(5)) == passed
    assert limiter.get_window_stats(HOURLY).remaining == (3 if passed == 5 else 0)


def test_tls_and_a_key(secure: tuple[str, str, str], connect: Connect) -> None:
    url, authority, key = secure
    limiter, storage = connect(url, tls=ssl.create_default_context(cafile=authority), key=key)
    assert storage.check() and sum(limiter.hit(HOURLY) for _ in range(5)) == 3


def test_errors(node: str, connect: Connect) -> None:
    with pytest.raises(BadRequest, match="does not end with its rate"):
        connect(node)[1].incr("own", 60)
    with pytest.raises(StorageError):
        connect(node, wrap_exceptions=True)[1].get("own")
    with pytest.raises(NotImplementedError, match="cannot clear all keys"):
        connect(node)[1].reset()


@pytest.mark.parametrize("uri", ["weir://127.0.0.1:1", "weir:///site", "weir://:secret@127.0.0.1:1/site",
                                 "weir://127.0.0.1:1/site?timeout=1"])
def test_a_malformed_uri(uri: str) -> None:
    with pytest.raises(ValueError, match="weir://HOST:PORT/DOMAIN") as raised:
        storage_from_string(uri)
    assert "secret" not in str(raised.value)


def flask_app(**options: Any) -> Any:
    app = flask.Flask(__name__)
    app.limiter = flask_limiter.Limiter(lambda: "ann", app=app, default_limits=["3/month"], **options)
    app.get("/")(lambda: "served")
    return app.test_client()


def slowapi_app(**options: Any) -> Any:
    app = FastAPI()
    app.state.limiter = limiter = slowapi.Limiter(lambda: "ann", **options)

    @app.get("/")
    @limiter.limit("3/month")
    def index(request: Request) -> str:
        return "served"

    return TestClient(app)


@pytest.mark.parametrize("strategy", STRATEGIES)
@pytest.mark.parametrize("make", [flask_app, slowapi_app])
def test_two_applications_share_a_limit(node: str, make: Callable[..., Any], strategy: str) -> None:
    uri = uri_of(f"{node},{node.removeprefix('http://')}")
    apps = [make(storage_uri=uri, storage_options={"timeout": 10}, strategy=strategy) for _ in range(2)]
    assert [apps[i % 2].get("/").status_code for i in range(5)] == [200, 200, 200, 429, 429]


def test_a_cost_that_is_known_after_the_request_reaches_the_limit(node: str) -> None:
    app = flask.Flask(__name__)
    limiter = flask_limiter.Limiter(lambda: "ann", app=app, storage_uri=uri_of(node), storage_options={"timeout": 10})

    @app.get("/")
    @limiter.limit("1000/hour", cost=lambda: flask.g.get("used", 1), deduct_when=lambda r: r.status_code == 200)
    def complete() -> str:
        flask.g.used = 300
        return "served"

    assert [app.test_client().get("/").status_code for _ in range(6)] == [200, 200, 200, 200, 429, 429]
