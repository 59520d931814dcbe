"""Turns, pauses and permits in Python, and the recipe of docs/outgoing.md. The last test runs those of Node.js."""

import gc
import json
import os
import subprocess
import sys
import threading
import time
import urllib.error
import urllib.request
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from email.utils import format_datetime

import httpx2
import pytest
from outgoing import provider, recipe
from stage import eventually, free_address
from weir_client import BadRequest, Client, Denied, Limit, PermitLost, Unavailable, wsgi
from weir_client.testing import serve

POLICIES = """---
domain: out
policies:
  - {name: slow, group: slow, key: [slow], limits: [{algorithm: token_bucket, rate: 10/m}]}
  - {name: second, group: second, key: [second], limits: [{algorithm: leaky_bucket, rate: 1/s}]}
  - {name: budget, group: budget, key: [payer], limits: [{algorithm: sliding_log, rate: 100/d}]}
  - {name: jobs, group: jobs, key: [job], limits: [{algorithm: concurrency, permits: 1, ttl: 3s}]}
  - {name: open, group: open, key: [open], fail_mode: open, limits: [{algorithm: token_bucket, rate: 1/d}]}
  - {name: closed, group: closed, key: [closed], fail_mode: closed, limits: [{algorithm: token_bucket, rate: 9/d}]}
"""


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    policies = tmp_path_factory.mktemp("policies") / "policies.yaml"
    policies.write_text(recipe("yaml") + POLICIES)
    with serve(policies, args=["--check-timeout=10s"]) as url:
        yield url


@pytest.fixture
def weir(node):
    errors = []
    with Client(node, domain="out", timeout=10, on_error=errors.append) as client:
        client.errors = errors
        yield client


@pytest.fixture
def key():
    return uuid.uuid4().hex


@pytest.mark.parametrize("language, command", [("python", [sys.executable, "-c"]), ("js", ["node", "-e"])])
def test_recipe(node, language, command):
    with provider(closes_at=1, closed_for=0.5) as api:
        env = {**os.environ, "LIMITER_URL": node, "API_URL": api.url}
        assert subprocess.check_output([*command, recipe(language)], env=env, timeout=60) == b"200\n"
        assert [call.refused for call in api.log] == [True, False]


def test_a_pause_reaches_a_sleeper(weir, key):
    weir.report({"second": key}, 3)
    with ThreadPoolExecutor() as pool:
        sleeper = pool.submit(weir.reserve, {"second": key, "payer": key}, wait=60)
        eventually(lambda: weir.peek({"payer": key}).remaining, 99)
        began = time.monotonic()
        assert all(weir.pause({"second": key}, "second", 4) <= 4.001 for _ in range(20))
        assert sleeper.result().verdict and time.monotonic() - began >= 4
    assert weir.peek({"payer": key}).remaining == 99


def test_wait_fails_instead_of_passing(weir, key):
    with pytest.raises(Unavailable), Client("http://" + free_address(), domain="out", fail_open=True) as dead:
        dead.wait({"slow": key})
    with pytest.raises(Denied):
        weir.wait({"slow": key}, 11)
    for bad in (lambda: weir.wait({"slow": key}, timeout=-1), lambda: weir.pause({"slow": key}, "slow", 4000),
                lambda: weir.pause({"slow": key}, "none", 1)):
        with pytest.raises(BadRequest):
            bad()
    assert [weir.wait(Limit(key, "5/s", algorithm="leaky_bucket")).allowed for _ in range(2)] == [True, True]


def test_a_wait_repeats_failed_calls_and_books_a_missed_turn_again(relay, weir, key):
    weir.report({"second": key}, 2)
    relay.faults = ["", *["overloaded"] * 4, "", "", "overloaded"]  # the question for a pause, and the next booking
    with Client(relay.url, domain="out", timeout=10) as other:
        assert other.wait({"second": key, "payer": key})
    assert sum("max_wait" in call for call in relay.calls) == 3
    assert weir.peek({"payer": key}).remaining == 99


def test_send_reads_responses(weir):
    date = format_datetime(datetime.now(timezone.utc) + timedelta(minutes=10), usegmt=True)
    for status, field, least, most in [(200, "60", 0, 0), (503, None, 0, 0), (429, "nan", 0, 1), (429, "60", 30, 60),
                                       (503, "1e99", 3500, 3600), (429, date, 500, 600), (403, "60", 30, 60),
                                       (529, "60", 30, 60), (403, None, 0, 0)]:
        subject = {"slow": uuid.uuid4()}
        response = httpx2.Response(status, headers={"retry-AFTER": field} if field else {})
        assert weir.send(subject, lambda sent=response: sent, policy="slow") is response
        assert least <= weir.pause(subject, "", 0) <= most + 0.001, (status, field)
    subject = {"slow": uuid.uuid4()}
    with provider(closes_at=1, closed_for=60) as api, pytest.raises(urllib.error.HTTPError):
        weir.send(subject, lambda: urllib.request.urlopen(api.url, b'{"tokens":1}'), policy="slow")
    assert weir.pause(subject, "", 0) > 30


def test_send_holds_its_permit_until_the_function_returns(weir, key):
    assert not weir.send({"job": key}, lambda: weir.peek({"job": key}), policy="jobs")
    assert weir.peek({"job": key})


def test_send_settles_the_cost_of_its_result(weir, key):
    for cost, left in [(len, 94), (lambda text: None, 44), (int, 0)]:  # int fails, so the estimate stays
        hits = min(50, weir.peek({"payer": key}).remaining)
        assert weir.send({"payer": key}, lambda: "served", policy="budget", hits=hits, cost=cost) == "served"
        assert weir.peek({"payer": key}).remaining == left
    assert len(weir.errors) == 1 and "cost has failed" in str(weir.errors[0])


def test_send_follows_the_mode_in_an_outage(relay, weir, key):
    def send(client, policy, attribute, **options):
        return client.send({attribute: key}, lambda: "served", policy=policy, **options)

    with Client(relay.url, domain="out", timeout=10, on_error=lambda _: None) as other:
        for policy, attribute in [("open", "open"), ("closed", "closed"), ("budget", "payer"), ("second", "second")]:
            send(other, policy, attribute)
        relay.faults = ["", *["foreign"] * 1000]  # the outage begins once the next call has its turn
        assert send(other, "second", "second") == "served"
        assert send(other, "open", "open", timeout=5) == "served"
        with pytest.raises(Unavailable):
            send(other, "closed", "closed")
        with pytest.raises(Denied):
            send(other, "budget", "payer", hits=100, timeout=5)
        assert send(other, "budget", "payer", hits=50, cost=len) == "served"
        relay.faults = []
        eventually(lambda: weir.peek({"payer": key}).remaining, 93)
    with Client("http://" + free_address(), domain="out", no_answer="open") as dead:
        assert send(dead, "closed", "closed") == "served"
    with pytest.raises(Unavailable), Client("http://" + free_address(), domain="out", no_answer="closed") as dead:
        send(dead, "open", "open")


def test_calls_that_no_policy_matches_are_reported(weir):
    for _ in range(20):
        weir.wait({"typo": "a"})
    weir.send({"typo": "a"}, str, policy="slow")
    assert [str(error)[:26] for error in weir.errors] == ["no policy applied to the f", "policy slow does not apply"]


def test_a_permit_lasts_as_long_as_the_work(node, weir, key):
    lost = threading.Event()
    weir.reserve({"job": "dropped" + key})
    gc.collect()
    with weir.permit({"job": key}, on_lost=lost.set) as verdict:
        with pytest.raises(Denied), weir.permit({"job": key}, wait=4):
            pass
        assert not verdict.lost and weir.peek({"job": "dropped" + key})
        with Client(node, domain="out") as other:
            other.release(verdict)
        assert lost.wait(30) and verdict.lost
    assert [type(error) for error in weir.errors] == [PermitLost]


def test_middleware_tells_when_a_block_ends(weir, key):
    weir.set_client(key, access="block", access_until=datetime.now(timezone.utc) + timedelta(minutes=10))
    app, heads = wsgi.Limiter(weir, attributes=lambda _: {"client": key})(None), []
    environ = {"REQUEST_METHOD": "GET", "PATH_INFO": "/", "REMOTE_ADDR": "192.0.2.1", "SERVER_NAME": "a"}
    body = b"".join(app(environ, lambda _, fields, *more: heads.append(dict(fields))))
    assert 500 < int(heads[0]["Retry-After"]) <= 600 and b"not admitted at present: try again in" in body


def test_node_waits(node, relay):
    stage = {"node": node, "relay": relay.url, "dead": "http://" + free_address()}
    subprocess.run(["node", "wait.test.cjs"], env={**os.environ, "STAGE": json.dumps(stage)}, check=True, timeout=120)
