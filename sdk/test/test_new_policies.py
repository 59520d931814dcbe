"""The mode "local" after a stateless cluster has started over: an equal policy version comes with other policies."""

import contextlib
from collections.abc import Iterator
from concurrent.futures import Future

import pytest
from adapters import FRONTS, USES_GRPC, Caller, adapter_of, side_by_side
from cable import Cable
from stage import eventually, free_address
from weir_client import Client
from weir_client.testing import serve

# Each policy keeps its name, its rank, its key's attributes and its number of limits.
BEFORE = """
domain: outage
policies:
  - {name: rate, match: {path: /rate}, key: [client], limits: [{algorithm: token_bucket, rate: 5/h}]}
  - {name: cost, match: {path: /cost}, key: [client], limits: [{algorithm: token_bucket, rate: 6/h, cost: 2}]}
  - {name: match, match: {path: /match/a*}, key: [client], limits: [{algorithm: token_bucket, rate: 2/h}]}
  - {name: steps, match: {path: /steps/*}, key: [client, path], limits: [{algorithm: token_bucket, rate: 2/h}]}
  - {name: marker, match: {path: /marker}, key: [client], limits: [{algorithm: token_bucket, rate: 1000000/s}]}
"""
AFTER = (BEFORE.replace("5/h", "2/h").replace("cost: 2", "cost: 3").replace("/match/a*", "/match/**b")
         .replace("[client, path]", "[client, {path: [lower]}]").replace("1000000/s", "0/s"))
SEEN = ["/rate", "/cost", "/match/ab", "/steps/x"]
# Of six requests of a new caller to these paths in turn, so many pass under the later policies.
PASSED = {"/rate": 2, "/cost": 2, "/match/b": 2, "/match/a": 6, "/steps/a /steps/A": 2}


@pytest.fixture(scope="module")
def runs(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, Future[None]]]:
    nodes, versions = [], set()

    def play(front: str) -> None:
        first, second = (node["grpc" if front in USES_GRPC else "http"] for node in nodes)
        with contextlib.ExitStack() as own:
            cable = Cable(first)
            own.callback(cable.cut)
            caller = Caller(adapter_of(front, own), [cable], "local", 10)

            def check(client: str, path: str) -> int:
                return caller.start("check", attributes={"client": f"{front} {client}", "path": path}).passed()

            caller.await_node()
            assert all(check("ann", path) for path in SEEN)
            cable.cut()
            cable.target = second
            cable.mend()
            eventually(lambda: check("ann", "/marker"), 0)
            assert all(check("ann", path) for path in SEEN)
            cable.cut()
            assert {paths: sum(check("bob", path) for path in (paths.split() * 6)[:6]) for paths in PASSED} == PASSED

    with contextlib.ExitStack() as stack:
        for policies in BEFORE, AFTER:
            file, grpc = tmp_path_factory.mktemp("policies") / "outage.yaml", free_address()
            file.write_text(policies)
            url = stack.enter_context(serve(file, args=["--check-timeout=10s", f"--grpc-addr={grpc}"]))
            nodes.append({"http": url.removeprefix("http://"), "grpc": grpc})
            versions.add(Client(url, domain="outage", timeout=10).peek({"client": "a", "path": "/rate"}).policy_version)
        assert versions == {1}
        yield stack.enter_context(side_by_side(request, play))


@pytest.mark.parametrize("front", FRONTS)
def test_the_new_description_holds(runs: dict[str, Future[None]], request: pytest.FixtureRequest, front: str) -> None:
    runs[request.node.name].result()
