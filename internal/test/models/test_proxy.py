"""The policy of docs/models.md on three nodes. The tests print their figures, and the last one kills a node."""

import collections
import contextlib
import http.client
import json
import re
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

import pytest
from processes import CALLS, CHAT, HI, ROOT, billed, ledger, model_server, official, post, posted, proxy, weir
from stage import eventually, free_address, get, three_nodes

STREAM = CALLS[CHAT] | {"stream": True}
CALL_OF_4096 = {"model": "smol", "max_tokens": 4096, "messages": HI}
USED = 35  # tokens of that call
ESTIMATE = len(json.dumps(CALLS[CHAT])) // 4 + 16 + 4


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SimpleNamespace]:
    policy = tmp_path_factory.mktemp("policy") / "llm.yaml"
    policy.write_text((ROOT / "docs/models.md").read_text("utf-8").split("```")[1].removeprefix("yaml"), "utf-8")
    with (model_server() as model, model_server("./replay.py") as replay,
          three_nodes(tmp_path_factory, "--check-timeout=5s --forward-timeout=2s") as cluster):
        weir(cluster.grpc, "policy", "apply", "--yes", str(policy))
        cluster.address, cluster.replay = free_address(), replay
        with proxy(cluster.address, model, cluster.grpc):
            yield cluster


def customer(site: SimpleNamespace, budget: int = 1_000_000_000) -> str:
    key = "sk-" + uuid.uuid4().hex
    record = json.dumps({"limits": {"smol": {"budget": {"rate": f"{budget}/month"}}}})
    nodes = site.urls.replace("http://", "").split(",")
    with contextlib.closing(http.client.HTTPConnection(nodes[0], timeout=30)) as connection:
        connection.request("PUT", "/v1/clients/llm/" + key, record, {"Content-Type": "application/json"})
        assert connection.getresponse().status == 200
    for node in nodes:
        eventually(lambda: get(node, "/v1/clients/llm/" + key).status, 200)
    return key


@pytest.mark.parametrize("language", ["python", "node"])
def test_the_bill_has_what_the_server_reports(site: SimpleNamespace, language: str) -> None:
    key = customer(site)
    reported = official(language, "use", site.address, key)
    eventually(lambda: billed(site.grpc, key), reported)
    print(f"{language}: {reported} tokens reported and billed")


@pytest.mark.parametrize("language", ["python", "node"])
def test_a_spent_quota_fails_with_its_reason(site: SimpleNamespace, language: str) -> None:
    key = customer(site, 60)
    assert post(site.address, key)[0] == 200
    errors = official(language, "fail", site.address, key)
    assert ["the limit of 60 a month is reached" in error for error, _ in errors] == [True, True], errors
    print(f"{language}: failed after {[round(seconds, 2) for _, seconds in errors]} s")


def test_a_call_that_times_out_costs_no_output(site: SimpleNamespace) -> None:
    key, address = customer(site), free_address()
    with proxy(address, site.replay, site.grpc):
        assert official("python", "time_out", address, key) == 3
        eventually(lambda: [row["unsettled"] for row in ledger(site.grpc, key)], ["0"])
    print("three timeouts:", billed(site.grpc, key), "tokens")
    assert billed(site.grpc, key) == 3 * (len(json.dumps(CALL_OF_4096, separators=",:")) // 4 + 16)


def test_parallel_calls_stay_in_the_budget(site: SimpleNamespace) -> None:
    key = customer(site, 5 * ESTIMATE)
    with ThreadPoolExecutor(50) as pool:
        statuses = collections.Counter(pool.map(lambda _: post(site.address, key)[0], range(50)))
    assert set(statuses) == {200, 429} and 5 * USED <= statuses[200] * USED <= 5 * ESTIMATE, statuses
    eventually(lambda: billed(site.grpc, key), statuses[200] * USED)
    print(f"{statuses[200]} of 50 calls passed, and used {statuses[200] * USED} of {5 * ESTIMATE} tokens")


def test_a_new_proxy_takes_over(site: SimpleNamespace) -> None:
    key, address, status, done = customer(site), free_address(), free_address(), threading.Event()
    arguments = address, site.replay, site.grpc, f"--reuse-port --grace=1m --status-listen={status}"

    def ask(connection_field: str) -> list[object]:
        results: list[object] = []
        with contextlib.closing(http.client.HTTPConnection(address, timeout=30)) as connection:
            while not done.wait(0.005):
                try:
                    connection.request("GET", "/v1/models", headers={"Connection": connection_field})
                    response = connection.getresponse()
                    response.read()
                    results.append(response.status)
                except OSError as error:
                    connection.close()
                    results.append(type(error))
        return results

    with (proxy(*arguments) as old, posted(address, key, STREAM, pause="0.5") as stream, proxy(*arguments),
          ThreadPoolExecutor(8) as pool):
        asking = pool.map(ask, ["close", "keep-alive"] * 4)
        try:
            stream.readline()
            old.terminate()
            assert stream.read().endswith(b"data: [DONE]\n\n")
            assert (get(status, "/readyz").status, old.wait(30)) == (200, 0)
        finally:
            done.set()
        results = collections.Counter(result for some in asking for result in some)
    print(f"during the restart: {dict(results)}")
    assert results.pop(ConnectionResetError, 0) <= 1  # the kernel resets a handshake that meets the close
    assert set(results) == {200}
    assert billed(site.grpc, key) == USED


def test_a_stream_that_outlasts_the_grace_is_settled(site: SimpleNamespace) -> None:
    key, address = customer(site), free_address()
    with proxy(address, site.replay, site.grpc, "--grace=100ms") as old, posted(address, key, STREAM, pause="60"):
        old.terminate()
        assert old.wait(30) == 0
    assert billed(site.grpc, key) == len(json.dumps(STREAM)) // 4 + 16


@pytest.mark.skipif(sys.platform != "linux", reason="the peak of memory comes from /proc")
def test_memory_is_bounded(site: SimpleNamespace) -> None:
    key, address = customer(site), free_address()
    large = json.dumps(STREAM | {"messages": [{"role": "user", "content": "word " * (6 << 20)}]}).encode()

    def read_endless(call: object) -> int:
        with posted(address, key, call, endless="1") as response:
            return sum(len(response.read(1 << 20)) for _ in range(600))

    with proxy(address, site.replay, site.grpc) as process, ThreadPoolExecutor(202) as pool:
        endless = pool.map(read_endless, [STREAM, CALLS[CHAT]])
        calls = [pool.submit(post, address, key, large) for _ in range(200)]
        small = [post(address, key)[0]]
        while not all(call.done() for call in calls):
            small.append(post(address, key)[0])
            time.sleep(0.05)
        assert list(endless) == [600 << 20] * 2
        peak = int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{process.pid}/status").read_text())[0]) >> 10
    statuses = collections.Counter(call.result()[0] for call in calls)
    print(f"large calls: {dict(statuses)}; {len(small)} small ones; peak of {peak} MiB")
    assert all(status == 200 or b"too many bodies" in body for status, body in (call.result() for call in calls))
    assert statuses[200] > 0 and set(small) == {200} and peak < 1024


def test_a_killed_node_leaves_rows_exact_or_marked(site: SimpleNamespace) -> None:
    keys = [customer(site) for _ in range(6)]
    with ThreadPoolExecutor(len(keys)) as pool:
        calls = [(key, pool.submit(post, site.address, key, STREAM)) for key in keys * 6]
        calls[8][1].result()
        site.nodes[0].kill()
    assert {call.result()[0] for _, call in calls} == {200}

    def is_right(key: str) -> bool:
        with contextlib.suppress(subprocess.CalledProcessError):  # the ledger is out of reach during the failover
            is_lost = any("lost" in row["marks"] for row in ledger(site.grpc, key))
            return is_lost or billed(site.grpc, key) == 6 * USED
        return False

    eventually(lambda: all(map(is_right, keys)), True, patience=60, pause=0.5)
    print(f"of {6 * USED}:", [(row["used"], row["marks"]) for key in keys for row in ledger(site.grpc, key)])
