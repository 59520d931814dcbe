"""The examples of both READMEs and of docs/outgoing.md: their types are checked, and they run."""

import json
import os
import subprocess
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from servers import MODULES, blocks_of
from weir_client import Client
from weir_client.testing import serve

FOLDER = Path("testdata/examples")
# Each example is known by a word that no earlier one of its page has.
PYTHON = {"fastapi": "current_user_id", "flask": "load_user", "django": "HttpRequest"}
NODE = {"limits": "// limits.ts", "express": "middleware(", "fastify": "fastifyLimit", "hono": "honoLimit",
        "next": "const GET", "koa": "koaLimit", "nest": "nestLimit", "worker": "weir-client/web",
        "unlimited": "UnlimitedClient"}
BY_USER = [200] * 5 + [429, 200]  # six requests of one user, and one of another


def with_word(blocks, word):
    return next(block for block in blocks if word in block)


@pytest.fixture(scope="module")
def python_examples(node):
    blocks = [block.replace("http://127.0.0.1:7072", node).replace('no_answer="local"', 'no_answer="local", timeout=10')
              for block in blocks_of("sdk/python/README.md", "python")]
    for i, block in enumerate(blocks):
        name = next((name for name, word in PYTHON.items() if word in block), i)
        is_whole = "Client(" in block or "storage_uri" in block
        (FOLDER / f"with_{name}.py").write_text(block if is_whole else blocks[i - 1] + block)
    (FOLDER / "paced.py").write_text(with_word(blocks_of("docs/outgoing.md", "python"), "httpx2"))


@pytest.fixture(scope="module")
def node_examples(node):
    """Compiles the examples with the newest TypeScript."""
    blocks = [block.replace('"http://127.0.0.1:7072"', f'"{node}", timeout: 10000')
              for block in blocks_of("sdk/node/README.md", "ts")]
    assert len(blocks) == len(NODE)
    for name, word in NODE.items():
        (FOLDER / f"{name}.ts").write_text(with_word(blocks, word))
    (FOLDER / "paced.ts").write_text(with_word(blocks_of("docs/outgoing.md", "ts"), "OpenAI"))
    subprocess.run([MODULES / "typescript/bin/tsc", "--project", FOLDER], check=True)


def test_python_types(python_examples):
    files = [file.name for file in FOLDER.glob("with_*.py")]
    cache = Path(os.environ["CHECKOUT"], "dist/mypy")  # the linter has use for it too
    subprocess.run([sys.executable, "-m", "mypy", "--strict", f"--cache-dir={cache}", *files], cwd=FOLDER, check=True)


@pytest.mark.parametrize("framework", PYTHON)
def test_python_limits_by_user(python_examples, framework):
    assert json.loads(subprocess.check_output([sys.executable, "drive.py", framework], cwd=FOLDER)) == BY_USER


@pytest.mark.parametrize("framework", ["express", "fastify", "hono", "next", "koa", "nest"])
def test_node_limits_by_user(node_examples, framework):
    output = subprocess.check_output(["node", "drive.mjs", framework], cwd=FOLDER, timeout=60)
    assert json.loads(output.splitlines()[-1]) == BY_USER


def test_the_examples_of_tests_need_no_node(node_examples: None) -> None:
    example = with_word(blocks_of("sdk/python/README.md", "python"), "UnlimitedClient")
    subprocess.run([sys.executable, "-c", example], check=True, timeout=60)
    subprocess.run(["node", "unlimited.js"], cwd=FOLDER, check=True, timeout=60)


def test_the_guard_for_nest_counts_each_call_of_a_resolver(node_examples: None) -> None:
    output = subprocess.check_output(["node", "drive.mjs", "nest", "resolver"], cwd=FOLDER, timeout=60)
    assert json.loads(output.splitlines()[-1]) == [200] * 5 + [429] * 15


class Models(BaseHTTPRequestHandler):
    """Answers as OpenAI or Anthropic does, with 30 tokens. Each first attempt gets 429."""

    def do_POST(self):
        asked = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.arrivals.append(time.monotonic())
        usage = {"input_tokens": 10, "output_tokens": 20} if "messages" in self.path else {"total_tokens": 30}
        refused, streams = len(self.server.arrivals) % 2 == 1, asked.get("stream")
        self.send_response_only(429 if refused else 200)
        self.send_header("Retry-After", "0.5")
        self.send_header("Retry-After-Ms", "1")  # the libraries prefer it, so only weir makes them wait
        self.send_header("Content-Type", "text/event-stream" if streams and not refused else "application/json")
        self.end_headers()
        self.wfile.write(b"data: {}\n\n" if streams and not refused else json.dumps({"usage": usage}).encode())


@pytest.mark.parametrize("language", ["python", "node"])
def test_the_libraries_of_openai_and_anthropic(request, tmp_path, language):
    command = [sys.executable, "drive.py"] if language == "python" else ["node", "drive.mjs"]
    request.getfixturevalue(f"{language}_examples")
    (tmp_path / "policies.yaml").write_text(blocks_of("docs/outgoing.md", "yaml")[0].replace("90000/m", "100/d"))
    with serve(tmp_path / "policies.yaml") as url, ThreadingHTTPServer(("127.0.0.1", 0), Models) as models:
        models.arrivals, api = [], f"http://127.0.0.1:{models.server_port}"
        threading.Thread(target=models.serve_forever, args=[0.01], daemon=True).start()
        env = {"LIMITER_URL": url, "OPENAI_BASE_URL": api, "ANTHROPIC_BASE_URL": api, "OPENAI_API_KEY": "test",
               "ANTHROPIC_API_KEY": "test", "PATH": os.environ["PATH"], "PYTHONPATH": os.environ["PYTHONPATH"],
               "XDG_CACHE_HOME": os.environ["XDG_CACHE_HOME"]}
        try:
            subprocess.run([*command, "paced"], cwd=FOLDER, env=env, check=True, timeout=120)
        finally:
            models.shutdown()
        verdict = Client(url, domain="outgoing", timeout=10).peek({"api": "llm"})
    waits = [retry - refusal for refusal, retry in zip(models.arrivals[::2], models.arrivals[1::2])]
    assert len(waits) == 4 and min(waits) >= 0.49
    [tokens] = [limit for limit in (verdict, *verdict.others) if limit.limit_name == "tokens"]
    assert 88_000 - tokens.remaining == 2 * 30 + 2 * 16_000  # each library makes a call, and one that streams
