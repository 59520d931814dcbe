"""Runs the guides word for word, but on free ports. In a block of text, … stands for any text."""

import contextlib
import csv
import json
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from itertools import product
from pathlib import Path
from types import SimpleNamespace

import jwt
from processes import CALLS, CHAT, MODEL, ROOT, ledger, official, post, posted, send, weir
from stage import eventually, free_address, get, running

PREFLIGHT = {"Origin": "https://app.example.com", "Access-Control-Request-Method": "POST"}
BLOCK = re.compile(r"(?:Save this as `([\w.]+)`:\n\n)?```(\w+)\n(.*?)```", re.DOTALL)


@contextlib.contextmanager
def guide(page: str, folder: Path, *changes: tuple[str, str]) -> Iterator[SimpleNamespace]:
    """Yields the addresses of the guide's servers while they still run. Each change replaces a text of the page."""
    ports = {port: free_address().split(":")[1] for port in ("8000", "8001", "8080", "8081")}
    text = re.sub("|".join(ports), lambda port: ports[port[0]], (ROOT / page).read_text("utf-8"))
    for old, new in changes:
        assert old in text, old
        text = text.replace(old, new)
    script, expected = "", []
    for file, kind, block in BLOCK.findall(text):
        if file:
            (folder / file).write_text(block, "utf-8")
        elif kind == "sh":
            script += re.sub(r"(?m)^weir (serve|proxy) (?:.*\\\n)*.*&$", r"\g<0> echo $! >> \1.pids", block)
        else:
            expected += [re.escape(line).replace("…", ".*") for line in block.splitlines()]
    env = os.environ | {f"WEIR_{name}_ADDR": free_address() for name in ("GRPC", "HTTP", "PEER", "GOSSIP")}
    env["WEIR_ADDR"] = env["WEIR_GRPC_ADDR"]
    with (folder / "output").open("w") as output:
        shell = subprocess.Popen(["bash", "-ec", script], cwd=folder, env=env, stdout=output, start_new_session=True)

    def kill(command: str, number: int = signal.SIGKILL) -> None:
        for pid in (folder / f"{command}.pids").read_text("utf-8").split():
            os.kill(int(pid), number)

    try:
        assert shell.wait(120) == 0
        printed = (folder / "output").read_text("utf-8")
        assert re.search("(?m)^" + "$(?s:.*)^".join(expected) + "$", printed), printed
        yield SimpleNamespace(address="127.0.0.1:" + ports["8000"], shop="127.0.0.1:" + ports["8001"],
                              node=env["WEIR_ADDR"], env=env, kill=kill)
    finally:
        os.killpg(shell.pid, signal.SIGKILL)


def bearer(key: str) -> dict[str, str]:
    return {"Authorization": "Bearer " + key}


def test_models(tmp_path: Path) -> None:
    (tmp_path / "smol.gguf").symlink_to(MODEL)
    with guide("docs/models.md", tmp_path) as site:
        address, ann = site.address, bearer("sk-ann")
        assert send(address, "POST " + CHAT, ann, CALLS[CHAT] | {"max_tokens": 99_950})[0] == 200
        for path in ("/completion", "/completions", "/chat/completions", "/infill", "/embedding", "/v1/rerank"):
            assert post(address, "sk-ann", path=path)[0] == 404, path
        for change in ({"model": "smol:latest"}, {"model": None}, {"n": 2}):
            assert post(address, "sk-ann", CALLS[CHAT] | change)[0] == 404, change
        assert send(address, "OPTIONS " + CHAT, PREFLIGHT)[0] == 200
        assert post(address, "") == (401, b"the request has no API key")
        assert ["not admitted" in error for error, _ in official("node", "fail", address, "sk-bob")] == [True, True]
        check_paying_customers(site, tmp_path)

        site.kill("serve")
        for proxy, key in product((address, site.shop), ("sk-bob", read_key(tmp_path, "ann-0"))):
            for path in (CHAT, "/completion"):
                lacks_token = (proxy, key, path) == (site.shop, "sk-bob", CHAT)
                assert post(proxy, key, path=path)[0] == (401 if lacks_token else 503), (proxy, key, path)


def read_key(folder: Path, name: str) -> str:
    return (folder / f"{name}.key").read_text("utf-8").strip()


def check_paying_customers(site: SimpleNamespace, folder: Path) -> None:
    key = read_key(folder, "bob-1")
    assert send(site.shop, "POST /v1/messages", {"X-Api-Key": key}, CALLS["/v1/messages"])[0] == 200
    assert send(site.shop, "OPTIONS " + CHAT, PREFLIGHT)[0] == 200
    assert post(site.shop, "sk-invented")[0] == 401
    assert post(site.shop, key, path="/completion")[0] == post(site.shop, "", path="/completion")[0] == 404
    eventually(lambda: "r=4999796" in send(site.shop, "GET /v1/models", bearer(key))[1], True)

    usage = weir(site.node, "usage", "--domain=shop", "--policy=tokens", "--format=csv").splitlines()
    assert sum(int(row["used"] or 0) for row in csv.DictReader(usage)) == 4 * 35

    def logged() -> list[tuple[str, int]]:
        lines = map(json.loads, (folder / "calls.jsonl").read_text("utf-8").splitlines())
        return sorted((c["client"], c["input"] + c["cached"] + c["output"]) for c in lines if c["output"])

    eventually(logged, [("ann", 35), ("ann", 35), ("bob", 35), ("bob", 35)])


def test_a_crash_during_a_stream_bills_little(tmp_path: Path) -> None:
    stream = CALLS[CHAT] | {"stream": True, "max_tokens": 32_000}
    with guide("docs/models.md", tmp_path, ("llama-server", str(Path("replay.py").resolve()))) as site:
        with posted(site.address, "sk-eve", stream, pause="60") as response:
            assert response.status == 200
            site.kill("proxy")
            site.kill("serve", signal.SIGTERM)  # which saves the reservation, while a crash may lose it
        eventually(lambda: has_ended(tmp_path / "serve.pids"), True)
        with running(["weir", "serve", "--data-dir", tmp_path / "data"], env=site.env):
            eventually(lambda: get(site.env["WEIR_HTTP_ADDR"], "/readyz?settled=1").status, 200)
            [row] = ledger(site.node, "sk-eve")
    print("after the crash:", row["used"], "used and", row["unsettled"], "unsettled")
    assert int(row["used"]) == int(row["unsettled"]) == len(json.dumps(stream)) // 4 + 16 + 1024


def has_ended(pid_file: Path) -> bool:
    ps = ["ps", "-o", "stat=", "-p", pid_file.read_text("utf-8").strip()]
    return subprocess.run(ps, capture_output=True, text=True).stdout[:1] in ("", "Z")


def search(address: str, headers: dict[str, str]) -> tuple[int, str]:
    params = {"name": "search", "arguments": {"words": "a"}}
    call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params}
    return send(address, "POST /mcp", headers | {"Accept": "*/*"}, call)


def test_mcp(tmp_path: Path) -> None:
    with guide("docs/mcp.md", tmp_path) as site:
        for language, function in (("langchain", "search"), ("python", "search"), ("node", "search"),
                                   ("node", "searchWithVercel")):
            first, second, third, tool = official(language, function, site.address, f"sk-{language}-{function}")
            assert first == second == "found " + "dams " * 4
            assert third.startswith("the limit of 2 an hour is reached: try again in")
            assert tool == "search"
        assert "found a" in search(site.address, bearer("sk-bob"))[1]
        assert "has no API key" in search(site.address, {})[1]

        site.kill("serve")
        status, response = search(site.address, bearer("sk-bob"))
        assert status == 200 and '"isError":true' in response, response


def test_mcp_for_paying_customers(tmp_path: Path) -> None:
    secret = "s" * 32
    (tmp_path / "jwt.secret").write_text(secret, "utf-8")
    ann, other, bob = (jwt.encode({"sub": name, "jti": str(i), "exp": 2**32}, jwt.Key.load(secret, "HS256"))
                       for i, name in enumerate(("ann", "ann", "bob")))
    flags = "--jwt-secret-file jwt.secret --require-token '/**' --attribute client=jwt:sub"
    changes = (("--api mcp --", f"{flags} --api mcp --"), ("sk-ann", ann), ("api_key}", "client}"),
               ("[api_key],", "[client], meter: true,"))
    with guide("docs/mcp.md", tmp_path, *changes) as site:
        assert search(site.address, bearer("sk-invented"))[0] == 401
        assert "is reached" in search(site.address, bearer(other))[1]
        assert "found a" in search(site.address, bearer(bob))[1]
        usage = weir(site.node, "usage", "--domain=mcp", "--policy=search", "--format=csv").splitlines()
        assert sorted(row["used"] for row in csv.DictReader(usage) if row["used"]) == ["1", "2"]
