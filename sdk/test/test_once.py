"""A check counts once, however slowly its answers come. Three cables to one node stand for three nodes."""

import contextlib
import json
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest
from stage import eventually, get
from test_no_answer import Cable, node_js, python
from weir_client import AsyncClient
from weir_client.testing import serve

TIMEOUT = 1  # seconds


class SlowCable(Cable):
    delay = 0.0  # seconds for which each answer is held back

    def copy(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            answers = source.getpeername()[1] == int(self.target.split(":")[1])
            while data := source.recv(65536):
                time.sleep(self.delay if answers else 0)
                sink.sendall(data)


FRONTS = {"python": python, "asyncio": lambda cables, **options: python(cables, AsyncClient, **options),
          "node": node_js, "web": lambda cables, **options: node_js(cables, "weir-client/web", **options)}


@pytest.fixture(scope="module")
def address():
    with serve("once.yaml", args=["--check-timeout=10s"]) as url:
        time.sleep(3)  # until then, the node cannot rule out that another one has counted a first attempt
        yield url.removeprefix("http://")


def bill(address: str, client: str) -> list[tuple[int, list[str]]]:
    rows = json.loads(get(address, f"/v1/ledger?domain=outage&key={client}").text)["rows"]
    return [(row["used"], row["marks"]) for row in rows if row["key"]["client"] == client]


@pytest.mark.parametrize("front", FRONTS)
def test_slow_nodes_count_a_check_once(address: str, front: str) -> None:
    """Only the bill is checked, since a stall of the machine can make any answer too late."""

    def play(slow: int, delay: float) -> None:
        cables, client = [SlowCable(address) for _ in range(3)], f"{front}-{slow}-{delay}"
        with FRONTS[front]({"http": cables[0]}, others=cables[1:], timeout=TIMEOUT) as decide:
            eventually(lambda: decide(client=f"{client}-warm", path="/first")[1], False)  # a node has answered
            for cable in cables[:slow]:
                cable.delay = delay * TIMEOUT
            allowed, _ = decide(client=client, path="/first")
            assert allowed, client  # the limit is 1/h, so a second count would deny it
            for cable in cables:
                cable.delay = 0
            # The second request's report follows that of the first, so both are in the ledger once it is.
            for cable in cables:
                cable.cut()
            assert decide(client=f"{client}-last", path="/first")[0]
            for cable in cables:
                cable.mend()
            eventually(lambda: bill(address, f"{client}-last") != [], True)
            assert bill(address, client) == [(1, [])], client
        for cable in cables:
            cable.cut()

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(play, [1, 3, 1, 3], [0.7, 0.7, 1.5, 1.5]))


@pytest.mark.parametrize("front", FRONTS)
def test_older_node_gets_no_ids(relay, front: str) -> None:
    relay.faults = ["no check_id"]
    with FRONTS[front]({"http": SimpleNamespace(address=relay.url.removeprefix("http://"))}) as decide:
        assert [tuple(decide(client="ann", path="/")) for _ in range(2)] == [(True, False)] * 2
    assert ["check_id" in call for call in relay.calls] == [True, False, False]
