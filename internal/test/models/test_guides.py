"""Runs the guides word for word, but on free ports. In a block of text, … stands for any text."""

import contextlib
import os
import re
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from processes import CALLS, CHAT, MODEL, ROOT, official, post
from stage import free_address

BLOCK = re.compile(r"(?:Save this as `([\w.]+)`:\n\n)?```(\w+)\n(.*?)```", re.DOTALL)


@contextlib.contextmanager
def guide(page: str, folder: Path) -> Iterator[str]:
    """Yields the address of the guide's proxy, while its servers still run."""
    address, script, expected = free_address(), "", []
    text = (ROOT / page).read_text("utf-8").replace("8080", free_address().split(":")[1])
    for file, kind, block in BLOCK.findall(text.replace("127.0.0.1:8000", address)):
        if file:
            (folder / file).write_text(block, "utf-8")
        elif kind == "sh":
            script += block
        else:
            expected += [re.escape(line).replace("…", ".*") for line in block.splitlines()]
    env = os.environ | {f"WEIR_{name}_ADDR": free_address() for name in ("GRPC", "HTTP", "PEER", "GOSSIP")}
    env["WEIR_ADDR"] = env["WEIR_GRPC_ADDR"]
    with (folder / "output").open("w") as output:
        shell = subprocess.Popen(["bash", "-ec", script], cwd=folder, env=env, stdout=output, start_new_session=True)
    try:
        assert shell.wait(120) == 0
        printed = (folder / "output").read_text("utf-8")
        assert re.search("(?m)^" + "$(?s:.*)^".join(expected) + "$", printed), printed
        yield address
    finally:
        os.killpg(shell.pid, signal.SIGKILL)


def test_models(tmp_path: Path) -> None:
    (tmp_path / "smol.gguf").symlink_to(MODEL)
    with guide("docs/models.md", tmp_path) as address:
        for path in ("/completion", "/completions", "/chat/completions", "/infill", "/embedding", "/v1/rerank"):
            assert post(address, "sk-ann", path=path)[0] == 429, path
        for change in ({"model": "other"}, {"model": None}, {"n": 2}):
            assert post(address, "sk-ann", CALLS[CHAT] | change)[0] == 429, change
        assert post(address, "")[0] == 429
        assert ["not admitted" in error for error, _ in official("node", "fail", address, "sk-bob")] == [True, True]


def test_mcp(tmp_path: Path) -> None:
    with guide("docs/mcp.md", tmp_path) as address:
        for language in ("python", "node"):
            first, second, third, tool = official(language, "search", address, "sk-" + language)
            assert first == second == "found " + "dams " * 4
            assert "the limit of 2 an hour is reached: try again in" in third
            assert tool == "search"
