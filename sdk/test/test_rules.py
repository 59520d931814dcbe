"""How the Python and Node.js clients get, keep and use the rules of their domain."""

import contextlib
import json
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from cable import Cable
from stage import eventually, free_address, get, running
from weir_client import Client
from weir_client.testing import serve

POLICIES = """
domain: shop
policies:
  - {name: login, match: {path: /login}, key: [client], limits: [{rate: 2/h}], response: {body: later}}
  - {name: free, group: plan, match: {path: /plan}, key: [client], limits: [{rate: 1/30d}]}
  - {name: pro, group: plan, match: {path: /plan, client.tier: pro}, key: [client], limits: [{rate: 3/30d}]}
  - {name: visitors, match: {path: /api/**}, key: [client_ip, path], limits: [{rate: 1000/h}]}
  - {name: bill, match: {path: /api/**}, key: [client], meter: true, limits: [{rate: 1000000/d}]}
"""
COMMANDS = {
    "python": [sys.executable, Path("testdata/program.py").absolute(), "Client"],
    "asyncio": [sys.executable, Path("testdata/program.py").absolute(), "AsyncClient"],
    "node": ["node", Path("testdata/program.cjs").absolute(), "weir-client"],
    "web": ["node", Path("testdata/program.cjs").absolute(), "weir-client/web"],
}
LOGINS, HOME = [{"client": "ann", "path": "/login"}] * 6, [{"client": "ann", "path": "/"}]
with_files = pytest.mark.parametrize("front", ["python", "asyncio", "node"])
each_sdk = pytest.mark.parametrize("front", ["python", "node"])
each_front = pytest.mark.parametrize("front", COMMANDS)


class Program:
    def __init__(self, process: subprocess.Popen[str], log: Path) -> None:
        self.process, self.log = process, log

    def ask(self, line: object) -> Any:
        print(json.dumps(line), file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline() or pytest.fail(self.log.read_text()))

    def passed(self, requests: list[dict[str, Any]]) -> int:
        return sum(verdict["allowed"] for verdict in self.ask(requests))

    def end(self) -> str:
        """Returns its log. It must exit by itself."""
        self.process.communicate(timeout=30)
        assert self.process.returncode == 0, self.log.read_text()
        return self.log.read_text()


Start = Callable[..., Program]


@pytest.fixture
def start(front: str, tmp_path: Path) -> Iterator[Start]:
    def start(address: str, cwd: Path = tmp_path, **options: object) -> Program:
        options = {"nodes": f"http://{address}", "domain": "shop", "timeout": 10, **options}
        log, pipes = tmp_path / "log", dict.fromkeys(["stdin", "stdout"], subprocess.PIPE)
        with log.open("w") as errors:
            command = [*COMMANDS[front], json.dumps(options, default=str)]
            return Program(stack.enter_context(running(command, text=True, cwd=cwd, stderr=errors, **pipes)), log)

    with contextlib.ExitStack() as stack:
        yield start


@pytest.fixture
def policies(tmp_path: Path) -> Path:
    (tmp_path / "shop.yaml").write_text(POLICIES)
    return tmp_path / "shop.yaml"


@pytest.fixture
def rules(policies: Path) -> Path:
    policies.with_name("shop.json").write_bytes(subprocess.check_output(["weir", "policy", "rules", policies]))
    return policies.with_name("shop.json")


@contextlib.contextmanager
def cable_to(policies: Path) -> Iterator[Cable]:
    with serve(policies, args=["--check-timeout=10s"]) as url:
        cable = Cable(url.removeprefix("http://"))
        yield cable
        cable.cut()


@pytest.fixture
def cable(policies: Path) -> Iterator[Cable]:
    with cable_to(policies) as cable:
        yield cable


def await_rules(program: Program, cable: Cable) -> None:
    eventually(lambda: program.passed(HOME) and cable.requests.has_delivered("Weir-Rules: "), True)


@with_files
def test_a_restart_in_an_outage_limits_but_not_in_another_project(start: Start, cable: Cable, cache: Path) -> None:
    first = start(cable.address)
    assert first.passed(HOME) == 1
    eventually(lambda: [file.stat().st_mode & 0o777 for file in cache.glob("weir/rules/*-shop.json")], [0o600])
    cable.cut()
    assert first.passed(LOGINS) == 2
    assert "no rules" not in first.end()
    assert start(cable.address).passed(LOGINS) == 2
    other = start(cable.address, cwd=cache)
    assert other.passed(LOGINS) == 6
    assert other.end().count("requests pass without a limit, because the client has no rules") == 1


@each_front
def test_a_new_process_limits_by_the_rules_of_the_command(start: Start, rules: Path, front: str) -> None:
    program = start(free_address(), rules_file=rules if front == "web" else rules.with_name("{domain}.json"))
    assert program.passed(LOGINS) == 2


@pytest.mark.parametrize("front", ["python", "node", "web"])
@pytest.mark.parametrize("text", ["{", '{"domain":"other","tag":1}', '{"domain":"shop","tag":1,"policies":[null]}'])
def test_unusable_rules_are_ignored_with_one_line(start: Start, tmp_path: Path, text: str) -> None:
    (tmp_path / "rules.json").write_text(text)
    program = start(free_address(), rules_file="rules.json")
    assert program.passed(LOGINS) == 6
    assert program.end().count(" is ignored: ") == 1


@each_sdk
def test_clients_may_have_no_file(start: Start, cable: Cable, cache: Path) -> None:
    program = start(cable.address, rules_file="")
    await_rules(program, cable)
    assert (program.end(), list(cache.iterdir())) == ("", [])


@each_sdk
def test_a_change_of_policies_reaches_an_idle_client(start: Start, cable: Cable, policies: Path) -> None:
    saved = policies.with_name("saved.json")
    program = start(cable.address, rules_file=saved)
    await_rules(program, cable)
    policies.with_name("next.yaml").write_text(POLICIES.replace("2/h", "4/h"))
    with cable_to(policies.with_name("next.yaml")) as later:
        cable.cut()
        cable.target = later.target
        cable.mend()
        eventually(lambda: '"limit":4,' in saved.read_text(), True)
    cable.cut()
    assert program.passed(LOGINS) == 4


@each_sdk
def test_only_the_denial_of_an_assumed_plan_ends_in_seconds(start: Start, rules: Path) -> None:
    program = start(free_address(), rules_file=rules)
    verdicts = program.ask([{"client": "unknown", "path": "/plan"}] * 4)
    assert [(v["policy"], v["allowed"], v["retry"]) for v in verdicts] == [("pro", True, 0)] * 3 + [("pro", False, 5)]
    assert program.ask([{"client": "named", "client.tier": "pro", "path": "/plan"}] * 4)[3]["retry"] == 5


@each_sdk
def test_a_peek_changes_no_later_check(start: Start, cable: Cable) -> None:
    program, bob = start(cable.address), {"client": "bob", "path": "/plan"}
    await_rules(program, cable)
    assert program.passed([bob, bob | {"peek": True}]) == 1
    assert program.passed([bob | {"client": "cy", "peek": True}]) == 1
    cable.cut()
    assert program.passed([bob | {"peek": True}, bob]) == 0
    assert program.passed([bob | {"client": "cy"}] * 4) == 3


@with_files
def test_a_refused_key_gives_500_until_it_has_been_accepted(start: Start, secure: tuple[str, str, str],
                                                            tmp_path: Path) -> None:
    (url, ca, key), file = secure, tmp_path / "key"
    file.write_text("wrong")
    program = start("", nodes=url, domain="site", ca=ca, key_file=file)
    assert program.ask("serve") == 500
    file.write_text(key)
    eventually(lambda: program.ask("serve"), 404, pause=0.2)
    file.write_text("wrong")
    eventually(lambda: program.ask(HOME)[0]["local"], True)
    assert program.passed([{"user": "ann", "path": "/two"}] * 6) == 2
    assert "the key is refused, and the client has no rules" in program.end()


def flood(start: Start, cable: Cable, requests: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Has a client with room for 100 reports admit requests in an outage, and returns the rows of the ledger."""
    program = start(cable.address, reports=100)
    await_rules(program, cable)
    cable.cut()
    assert program.passed(requests) == len(requests)
    cable.mend()
    program.ask("close")
    return json.loads(get(cable.target, "/v1/ledger?domain=shop&limit=1000").text)["rows"]


@each_front
def test_an_account_is_billed_in_full_after_a_flood_of_visitors(start: Start, cable: Cable) -> None:
    visitors = [{"client_ip": f"10.0.{i // 256}.{i % 256}", "path": "/api/a"} for i in range(300)]
    account = [{"client": "acme", "client_ip": "192.0.2.1", "path": f"/api/{i}"} for i in range(500)]
    rows = flood(start, cable, visitors + account)
    assert [(row["key"], row["used"], row.get("mark", "")) for row in rows] == [({"client": "acme"}, 500, "")]


@each_sdk
def test_dropped_metered_requests_mark_the_rows(start: Start, cable: Cable) -> None:
    rows = flood(start, cable, [{"client": f"c{i}", "path": "/api/a"} for i in range(300)])
    assert [row.get("mark") for row in rows] == ["lost"] * 200
    assert '"cause":"client"' in get(cable.target, "/v1/ledger?domain=shop").text


def test_a_client_of_the_testing_module_saves_no_rules(policies: Path, cache: Path) -> None:
    with serve(policies) as url, Client(url, domain="shop", timeout=10) as weir:
        assert weir.check(HOME[0])
        eventually(lambda: bool(weir._core.cluster.tags), True)
        assert weir.check(HOME[0])
    assert list(cache.iterdir()) == []
