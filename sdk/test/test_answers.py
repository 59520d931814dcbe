"""The forms of HTTP that a load balancer may give to a node's answer, each split at every byte.

The verdicts of answers.json allow a request. The clients fail closed, so a request passes only if its answer was read.
"""

import contextlib
import json
import socket
import time
from collections.abc import Iterator
from concurrent.futures import Future
from pathlib import Path

import pytest
from adapters import LIBRARIES, PATIENCE, USES_GRPC, Adapter, side_by_side

ANSWERS = json.loads(Path("answers.json").read_text("utf-8"))


def answer_once(server: socket.socket, first: bytes, rest: bytes) -> None:
    with server.accept()[0] as connection, contextlib.suppress(ConnectionError):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        request = b""
        while not request.endswith(b"}"):
            part = connection.recv(65536)
            assert part, "the client has sent no request"
            request += part
        connection.sendall(first)
        time.sleep(0.001)
        connection.sendall(rest)


def passed(adapter: Adapter, first: bytes, rest: bytes) -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(PATIENCE)
        nodes = [f"127.0.0.1:{server.getsockname()[1]}"]
        adapter.start([{"op": "open", "client": "c", "nodes": nodes, "mode": "closed", "timeout": 30}])[0].passed()
        [check] = adapter.start([{"op": "check", "client": "c", "attributes": {"a": "b"}}])
        answer_once(server, first, rest)
        count = check.passed()
        adapter.start([{"op": "close", "client": "c"}])[0].passed()
        return count


def play(front: str) -> None:
    with contextlib.ExitStack() as stack:
        adapter = Adapter(front, stack)
        for kind, want in ("verdicts", 1), ("failures", 0):
            for form, text in ANSWERS[kind].items():
                answer = text.encode()
                for at in range(len(answer)):
                    assert passed(adapter, answer[:at], answer[at:]) == want, (form, at)


@pytest.fixture(scope="module")
def answer_runs(request: pytest.FixtureRequest) -> Iterator[dict[str, Future[None]]]:
    with side_by_side(request, play) as runs:
        yield runs


@pytest.mark.parametrize("front", [front for front in LIBRARIES if front not in USES_GRPC])
def test_each_answer_is_read_however_it_is_split(request: pytest.FixtureRequest, answer_runs: dict[str, Future[None]],
                                                 front: str) -> None:
    answer_runs[request.node.name].result()
