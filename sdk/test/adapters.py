"""Drives the adapter of each client. docs/internals/writing-a-client.md describes what an adapter reads and writes."""

import contextlib
import itertools
import json
import os
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import pytest
from cable import Cable
from stage import eventually, free_address, get, running

Json = dict[str, Any]

COMMANDS = {
    "go": ["goadapter"],
    "python": [sys.executable, "testdata/adapter.py", "Client"],
    "asyncio": [sys.executable, "testdata/adapter.py", "AsyncClient"],
    "node": ["node", "testdata/adapter.cjs", "weir-client"],
    "web": ["node", "testdata/adapter.cjs", "weir-client/web"],
}
LIBRARIES = list(COMMANDS)
FRONTS = [*LIBRARIES, "proxy"]
WITH_HINTS = {"go": "go+hints", "proxy": "proxy+hints"}
USES_GRPC = ("go", "proxy", *WITH_HINTS.values())
PATIENCE = 90  # seconds after which a call counts as hung


class Pending(Future[Json]):
    """A call that was sent to an adapter."""

    def __init__(self, id: int) -> None:
        super().__init__()
        self.id = id

    def outcome(self) -> Json:
        return self.result(PATIENCE)

    def passed(self) -> int:
        """Returns how many of its requests were allowed. An error fails the test."""
        outcome = self.outcome()
        assert not outcome.get("error"), outcome
        return int(outcome["passed"])


class Adapter:
    """The process of an adapter, which can have many clients."""

    def __init__(self, front: str, stack: contextlib.ExitStack, hosts: str = "") -> None:
        """hosts is the path of a file like /etc/hosts, in which the adapter looks names up."""
        self.ids, self.lock = itertools.count(1), threading.Lock()
        self.pending: dict[int, Pending] = {}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        front, _, hints = front.partition("+")
        env = {**os.environ, "HOSTS": hosts, "ASK_OWNER": hints}
        self.process = stack.enter_context(running(COMMANDS[front], text=True, env=env, **pipes))
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        with contextlib.suppress(ValueError):  # the pipe was closed
            for line in self.process.stdout:
                outcome = json.loads(line)
                self.pending.pop(outcome["id"]).set_result(outcome)
        for call in list(self.pending.values()):
            call.set_result({"error": "the adapter has exited"})

    def start(self, calls: Sequence[Json]) -> list[Pending]:
        with self.lock:
            started = [Pending(next(self.ids)) for _ in calls]
            self.pending.update((call.id, call) for call in started)
            line = json.dumps([{"id": own.id, **call} for own, call in zip(started, calls)])
            print(line, file=self.process.stdin, flush=True)
        return started


class Proxies:
    """Stands in for an adapter: each client is a weir proxy, and each check is a request to it."""

    def __init__(self, stack: contextlib.ExitStack, hints: bool = False) -> None:
        self.stack, self.upstream, self.hints = stack, free_address(), hints
        self.proxies: dict[str, tuple[str, subprocess.Popen[bytes]]] = {}
        stack.enter_context(running(["goapp", self.upstream], env={**os.environ, "NODES": ""}))
        eventually(lambda: get(self.upstream, "/").status > 0, True)

    def start(self, calls: Sequence[Json]) -> list[Pending]:
        def run(pending: Pending, call: Json) -> None:
            try:
                pending.set_result(getattr(self, call["op"])(call))
            except Exception as error:
                pending.set_exception(error)

        started = [Pending(0) for _ in calls]
        for pair in zip(started, calls):
            threading.Thread(target=run, args=pair, daemon=True).start()
        return started

    def open(self, call: Json) -> Json:
        listen = free_address()
        command = (f"weir proxy --listen {listen} --upstream http://{self.upstream} --addr {','.join(call['nodes'])} "
                   f"--domain outage --timeout {call['timeout']}s "
                   "--attribute client=header:X-Client --attribute client.tier=header:X-Tier "
                   "--attribute api_key=header:X-Api-Key --trusted-proxies 127.0.0.1/32")
        if call["mode"] != "local":  # that is the default
            command += f" --no-answer {call['mode']}"
        if self.hints:
            command += " --ask-owner"
        if call["reserves"]:
            command += " --attribute tokens=header:X-Estimate --cost-field tokens=X-Tokens"
        self.proxies[call["client"]] = listen, self.stack.enter_context(running(command.split()))
        eventually(lambda: get(listen, "/").status > 0, True)
        return {"passed": 0}

    def check(self, call: Json) -> Json:
        sent = call["attributes"]
        target = f"{sent['path']}?tokens={call['cost']}" if call.get("cost") else sent["path"]
        fields = {"X-Client": sent["client"], "X-Estimate": sent.get("tokens", ""),
                  "X-Tier": sent.get("client.tier", ""), "X-Api-Key": sent.get("api_key", ""),
                  "X-Forwarded-For": sent.get("client_ip", "192.0.2.1")}
        return {"passed": int(get(self.proxies[call["client"]][0], target, fields).status == 200)}

    reserve = check

    def close(self, call: Json) -> Json:
        self.proxies[call["client"]][1].kill()
        return {"passed": 0}


class Caller:
    """One client of an adapter, with a cable for each of its addresses."""

    names = itertools.count()

    def __init__(self, adapter: Adapter | Proxies, cables: Sequence[Cable], mode: str, timeout: float,
                 reserves: bool = False) -> None:
        """With reserves, a proxy makes a reservation of each check."""
        self.adapter, self.cables, self.name = adapter, cables, f"c{next(self.names):04}"
        nodes = [cable.address for cable in cables]
        self.start("open", nodes=nodes, mode=mode, timeout=timeout, reserves=reserves).passed()

    def start(self, op: str, **fields: object) -> Pending:
        return self.adapter.start([{"op": op, "client": self.name, **fields}])[0]

    def check_all(self, subjects: Sequence[Json]) -> list[Pending]:
        """Starts checks at the same moment, so that the client may send them in one call."""
        return self.adapter.start([{"op": "check", "client": self.name, "attributes": one} for one in subjects])

    def await_node(self) -> None:
        """Returns once a node has given the client a verdict."""
        eventually(lambda: self.start("check", attributes={"client": "probe", "path": "/"}).passed(), 1)

    def each(self, fault: Callable[[Cable], None]) -> None:
        for cable in self.cables:
            fault(cable)


def adapter_of(front: str, stack: contextlib.ExitStack) -> Adapter | Proxies:
    return Proxies(stack, front != "proxy") if front.startswith("proxy") else Adapter(front, stack)


@contextlib.contextmanager
def side_by_side(request: pytest.FixtureRequest,
                 play: Callable[..., None]) -> Iterator[dict[str, Future[None]]]:
    """Starts play with the parameters of each selected test that uses the fixture. It yields the runs by test name."""
    tests = [test for test in request.session.items if request.fixturename in test.fixturenames]
    with ThreadPoolExecutor(len(tests)) as pool:
        yield {test.name: pool.submit(play, **test.callspec.params) for test in tests}
