"""Clients that know their nodes by one name, while its addresses fail or change, and while the CA changes.

The clients fail closed, so each check that lacks a verdict shows. The client for the web leaves both to its runtime.
"""

import contextlib
import copy
import functools
import os
import socket
import socketserver
import subprocess
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from pathlib import Path
from types import SimpleNamespace

import pytest
from adapters import LIBRARIES, USES_GRPC, Adapter, Json, side_by_side
from cable import Cable
from stage import eventually, free_address
from weir_client.testing import serve

FRONTS = [front for front in LIBRARIES if front != "web"]
TIMEOUT = 10  # seconds
WRONG_ANSWERS = {
    "closes": b"",
    "is no node": b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\n<html>",
    "is a gateway without a node": b"HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n",
    "is unavailable": b'HTTP/1.1 503 Unavailable\r\nContent-Length: 21\r\n\r\n{"detail":"stopping"}',
}
FAULTS = {"freezes": Cable.freeze, "answers only probes": Cable.delay, "refuses": Cable.cut}


class Hosts:
    """The file in which adapters look names up."""

    def __init__(self, path: Path) -> None:
        self.path, self.lock = path, threading.Lock()
        self.lines: dict[str, str] = {}

    def set(self, name: str, cables: list[Cable]) -> None:
        with self.lock:
            self.lines[name] = "".join(f"{cable.address.split(':')[0]} {name}\n" for cable in cables)
            self.path.with_suffix(".new").write_text("".join(self.lines.values()))
            os.replace(self.path.with_suffix(".new"), self.path)


class Scene:
    """One client, and a name whose three addresses lead to a node."""

    def __init__(self, stage: SimpleNamespace, front: str, stack: contextlib.ExitStack) -> None:
        self.stage, self.stack, self.adapter = stage, stack, stage.adapters[front]
        self.name, self.port = f"n{uuid.uuid4().hex}.weir.test", free_address().split(":")[1]
        self.protocol = "grpc" if front in USES_GRPC else "http"
        self.cables = [Cable(stage.plain[self.protocol], address=f"127.0.0.{i}:{self.port}") for i in (1, 2, 3)]
        for cable in self.cables:
            stack.callback(cable.cut)

    def call(self, op: str, **fields: object) -> int:
        return int(self.adapter.start([{"op": op, "client": self.name, **fields}])[0].passed())

    def open(self, cables: list[Cable], host: str = "", **fields: object) -> None:
        host = host or self.name
        self.stage.hosts.set(host, cables)
        self.call("open", nodes=[f"{host}:{self.port}"], mode="closed", timeout=TIMEOUT, **fields)
        self.stack.callback(self.call, "close")

    def verdicts(self, checks: int, mark: str = "any") -> int:
        call: Json = {"op": "check", "client": self.name, "attributes": {"client": mark}}
        return sum(check.passed() for check in self.adapter.start([call] * checks))

    def in_use(self) -> Cable:
        mark = uuid.uuid4().hex
        assert self.verdicts(1, mark) == 1
        eventually(lambda: any(cable.requests.has_delivered(mark) for cable in self.cables), True)
        return next(cable for cable in self.cables if cable.requests.has_delivered(mark))

    def crowd(self, cables: list[Cable]) -> list["Scene"]:
        """Opens so many clients of the name that one of three addresses gets none in 1 of 200,000 runs."""
        clients = [copy.copy(self) for _ in range(33)]
        for i, client in enumerate(clients):
            client.name = f"{self.name}-{i}"
            client.open(cables, self.name)
        return clients


def redirect(cable: Cable, target: str) -> None:
    cable.cut()
    cable.target = target
    cable.mend()


def one_address_fails(scene: Scene, fault: str, warm: bool) -> None:
    scene.open(scene.cables)
    cable = scene.in_use() if warm else scene.cables[0]
    if fault in FAULTS:
        FAULTS[fault](cable)
    else:
        redirect(cable, scene.stage.wrong[fault])
    for _ in range(40 if fault == "freezes" else 3):
        assert scene.verdicts(10) == 10


def an_address_leaves(scene: Scene, addresses: int) -> None:
    scene.open(scene.cables[:addresses])
    left = scene.in_use()
    scene.stage.hosts.set(scene.name, [cable for cable in scene.cables if cable is not left][:addresses])
    eventually(lambda: scene.in_use() is left, False, patience=60, pause=0.5)


def clients_spread_again(scene: Scene) -> None:
    clients = scene.crowd(scene.cables)
    used = [client.in_use() for client in clients]
    assert set(used) == set(scene.cables)
    assert [client.in_use() for client in clients] == used
    for cable in scene.cables:
        cable.cut()
        assert all(client.verdicts(1) for client in clients)
        cable.mend()
        time.sleep(2)  # the Go client connects again within about a second
    eventually(lambda: [client.in_use() for client in clients], used, patience=60, pause=2)


def an_address_is_added(scene: Scene) -> None:
    clients = scene.crowd(scene.cables[:2])
    used = [client.in_use() for client in clients]
    scene.stage.hosts.set(scene.name, scene.cables)
    eventually(lambda: scene.cables[2] in [client.in_use() for client in clients], True, patience=60, pause=2)
    assert all(client.in_use() in (before, scene.cables[2]) for client, before in zip(clients, used))


def an_address_stays_unready(scene: Scene) -> None:
    scene.open(scene.cables)
    best = scene.in_use()
    redirect(best, scene.stage.wrong["is unavailable"])
    assert scene.verdicts(1) == 1
    for _ in range(25):
        time.sleep(1)
        assert scene.in_use() is not best and scene.verdicts(1, "later") == 1
    assert not best.requests.has_delivered("later")
    redirect(best, scene.stage.plain[scene.protocol])
    eventually(lambda: scene.in_use() is best, True, pause=1)


def the_ca_changes(scene: Scene) -> None:
    old, new = scene.stage.secure
    for cable in scene.cables:
        redirect(cable, old[scene.protocol])
    scene.open(scene.cables, "secure.weir.test", ca=old["ca"])
    eventually(lambda: scene.verdicts(1), 1, patience=60)  # a runtime may be slow to load TLS
    scene.call("trust", ca=new["ca"])
    for cable in scene.cables:
        redirect(cable, new[scene.protocol])
    eventually(lambda: scene.verdicts(8), 8)


CASES: dict[str, Callable[[Scene], None]] = {
    **{f"one address {fault} {when}": functools.partial(one_address_fails, fault=fault, warm=when == "later")
       for fault in [*FAULTS, *WRONG_ANSWERS] for when in ("at the start", "later")},
    "the only address is replaced": functools.partial(an_address_leaves, addresses=1),
    "one of three addresses leaves": functools.partial(an_address_leaves, addresses=3),
    "clients spread again after a rolling restart": clients_spread_again,
    "an address is added": an_address_is_added,
    "an address stays unready": an_address_stays_unready,
    "the CA changes": the_ca_changes,
}


def start_node(stack: contextlib.ExitStack, certs: Path | None = None) -> dict[str, str]:
    grpc, flags = free_address(), []
    if certs:
        for command in "ca", "node --node-id n --host 127.0.0.1 --host secure.weir.test":
            subprocess.run(["weir", "cert", *command.split(), "--dir", certs], check=True, capture_output=True)
        flags = [f"--tls-ca={certs}/ca.crt", f"--tls-cert={certs}/n.crt", f"--tls-key={certs}/n.key"]
    url = stack.enter_context(serve("conformance.yaml", args=["--check-timeout=10s", f"--grpc-addr={grpc}", *flags]))
    return {"http": url.partition("//")[2], "grpc": grpc, "ca": f"{certs}/ca.crt"}


def start_wrong_server(stack: contextlib.ExitStack, answer: bytes) -> str:
    def handle(connection: socket.socket, *_: object) -> None:
        with contextlib.suppress(ConnectionError):
            while connection.recv(65536) and answer:
                connection.sendall(answer)

    server = stack.enter_context(socketserver.ThreadingTCPServer(("127.0.0.1", 0), handle))
    server.daemon_threads = True
    server.socket.listen(128)
    threading.Thread(target=server.serve_forever, args=[0.1], daemon=True).start()
    stack.callback(server.shutdown)
    return f"127.0.0.1:{server.server_address[1]}"


@pytest.fixture(scope="module")
def name_runs(request: pytest.FixtureRequest,
              tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Future[None]]]:
    try:
        socket.create_server(("127.0.0.3", 0)).close()
    except OSError:
        pytest.skip("this system has only one loopback address")
    folder = tmp_path_factory.mktemp("names")
    with contextlib.ExitStack() as stack:
        stage = SimpleNamespace(
            hosts=Hosts(folder / "hosts"), plain=start_node(stack),
            secure=[start_node(stack, folder / age) for age in ("old", "new")],
            wrong={fault: start_wrong_server(stack, answer) for fault, answer in WRONG_ANSWERS.items()},
            adapters={front: Adapter(front, stack, str(folder / "hosts")) for front in FRONTS})

        def play(front: str, case: str) -> None:
            with contextlib.ExitStack() as own:
                CASES[case](Scene(stage, front, own))

        with side_by_side(request, play) as runs:
            yield runs


@pytest.mark.parametrize("front", FRONTS)
@pytest.mark.parametrize("case", CASES)
def test_name(request: pytest.FixtureRequest, name_runs: dict[str, Future[None]], front: str, case: str) -> None:
    name_runs[request.node.name].result()
