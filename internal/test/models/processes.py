"""The servers of the tests, and plain requests to them."""

import contextlib
import csv
import http.client
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from stage import eventually, free_address, get, running

ROOT = Path(__file__).resolve().parents[3]
TOOLS = ROOT / "dist/model-tools"
MODEL = TOOLS / "smol.gguf"
CHAT = "/v1/chat/completions"
HI = [{"role": "user", "content": "Hi"}]
BASE = {"model": "smol", "temperature": 0}
CALLS: dict[str, dict[str, Any]] = {
    CHAT: {**BASE, "messages": HI, "max_tokens": 4},
    "/v1/completions": {**BASE, "prompt": "One, two,", "max_tokens": 4},
    "/v1/responses": {**BASE, "input": "Hi", "max_output_tokens": 4},
    "/v1/messages": {**BASE, "messages": HI, "max_tokens": 4},
    "/v1/embeddings": {"model": "smol", "input": "Hi there", "encoding_format": "base64"},
}


@contextlib.contextmanager
def model_server(program: str = "llama-server") -> Iterator[str]:
    address = free_address()
    flags = f"--alias smol --embeddings --pooling mean --log-disable --port {address.split(':')[1]}"
    with running([program, "--model", MODEL, *flags.split()]):
        eventually(lambda: get(address, "/health").status, 200, patience=120)
        yield address


@contextlib.contextmanager
def proxy(address: str, upstream: str, nodes: str, flags: str = "") -> Iterator[subprocess.Popen[str]]:
    command = f"weir proxy --listen {address} --upstream http://{upstream} --addr {nodes} --domain llm --api llm"
    with running([*command.split(), "--timeout=5s", *flags.split()], stderr=subprocess.PIPE, text=True) as process:
        assert any("proxy started" in line for line in process.stderr)
        yield process


@contextlib.contextmanager
def posted(address: str, key: str, body: Any, path: str = CHAT, **headers: str) -> Iterator[http.client.HTTPResponse]:
    """Sends the whole request before it reads, as urllib does. The keyword pause gives the header X-Pause."""
    fields = {"Authorization": "Bearer " + key} | {"X-" + name: value for name, value in headers.items()}
    with contextlib.closing(http.client.HTTPConnection(address, timeout=120)) as connection:
        connection.request("POST", path, json.dumps(body) if isinstance(body, dict) else body, fields)
        with connection.getresponse() as response:
            yield response


def post(address: str, key: str, body: Any = CALLS[CHAT], path: str = CHAT) -> tuple[int, bytes]:
    with posted(address, key, body, path) as response:
        return response.status, response.read()


def weir(nodes: str, *arguments: str) -> str:
    return subprocess.check_output(["weir", *arguments, "--addr", nodes], text=True)


def send(address: str, request: str, headers: dict[str, str], body: Any = None) -> tuple[int, str]:
    """Sends a request such as "GET /" to a public host name. Returns the status, and the header and the body."""
    fields = {"Host": "api.example.com"} | ({"Content-Type": "application/json"} if body else {}) | headers
    with contextlib.closing(http.client.HTTPConnection(address, timeout=120)) as connection:
        connection.request(*request.split(), body and json.dumps(body), fields)
        response = connection.getresponse()
        return response.status, str(response.headers) + response.read().decode()


def ledger(nodes: str, key: str) -> list[dict[str, str]]:
    rows = csv.DictReader(weir(nodes, "usage", "--domain=llm", "--customer", key, "--format=csv").splitlines())
    return [row for row in rows if row["used"]]  # the others are notes


def billed(nodes: str, key: str) -> int:
    """Returns the tokens that are settled."""
    return sum(int(row["used"]) - int(row["unsettled"]) for row in ledger(nodes, key))


def official(language: str, function: str, address: str, key: str) -> Any:
    """Runs a function of clients.py, clients.cjs or adapter.py. A client that sleeps meets the timeout."""
    command = {"python": "python clients.py", "node": "node clients.cjs", "langchain": "python adapter.py"}[language]
    env = dict(os.environ)
    if language == "langchain":
        env["PYTHONPATH"] = f"{TOOLS}/langchain:{env['PYTHONPATH']}"
    arguments = [*command.split(), function, "http://" + address, key]
    return json.loads(subprocess.check_output(arguments, env=env, timeout=120))
