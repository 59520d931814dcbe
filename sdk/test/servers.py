"""Starts the applications of testdata in real servers."""

import contextlib
import os
import re
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import pytest
from stage import running

TOOLS = Path(os.environ["TOOLS"])
MODULES = TOOLS / "node_modules"
OLDEST = ["fastapi-oldest", "flask-oldest", "django-oldest"]


def selected(request: pytest.FixtureRequest, names: Sequence[str]) -> list[str]:
    """Returns the applications that the selected tests of a fixture need. A test without the parameter needs all."""
    tests = [test for test in request.session.items if request.fixturename in test.fixturenames]
    wanted = {getattr(test, "callspec", None) and test.callspec.params.get("app") for test in tests}
    return [name for name in names if name in wanted or None in wanted]


def command_of(module: str, app: str, address: str) -> list[str]:
    """Returns the command that serves an application of testdata/MODULE.py or testdata/MODULE.cjs."""
    kind, _, variant = app.partition("-")
    python = str(TOOLS / "oldest/bin/python") if variant == "oldest" else sys.executable
    if kind == "fastapi" or variant == "asgi":
        factory = "django_asgi" if variant == "asgi" else kind
        return [python, "-m", "uvicorn", "--factory", f"{module}:{factory}", "--port", address.split(":")[1]]
    if kind in ("flask", "django", "wsgi", "mangum"):
        return [python, "-m", "gunicorn", "--preload", "--workers=2", "--bind", address, f"{module}:{kind}()"]
    return ["node", f"{module}.cjs", app, address]


def workerd_command(script: str, address: str, folder: Path, variables: Mapping[str, str]) -> list[str]:
    """Bundles a Worker of testdata as Cloudflare's tools do, and returns the command that serves it."""
    defines = [f'--define:process.env.{name}="{value}"' for name, value in variables.items()]
    subprocess.run([MODULES / ".bin/esbuild", f"testdata/{script}", "--bundle", "--format=esm", "--log-level=error",
                    "--conditions=workerd,worker,browser", "--external:cloudflare:*", f"--outfile={folder}/worker.js",
                    *defines], check=True)
    (folder / "worker.capnp").write_text(f"""using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "main", worker = (modules = [(name = "worker.js", esModule = embed "worker.js")],
                              compatibilityDate = "2026-12-01", compatibilityFlags = ["enable_request_signal"])),
    (name = "internet", network = (allow = ["127.0.0.1/32"])),
  ],
  sockets = [(name = "http", address = "{address}", http = (), service = "main")],
);""")
    [binary] = MODULES.glob("@cloudflare/workerd-*/bin/workerd")
    return [str(binary), "serve", str(folder / "worker.capnp")]


def serving(command: Sequence[str], env: Mapping[str, str], **options: Any) -> contextlib.AbstractContextManager[Any]:
    stop = signal.SIGQUIT if "gunicorn" in command else signal.SIGKILL  # gunicorn must stop its workers
    return running(command, stop, cwd="testdata", env={**os.environ, **env}, **options)


def blocks_of(page: str, language: str) -> list[str]:
    """Returns the blocks of code in a language that a page of the repository has."""
    return re.findall(f"(?s)```{language}\n(.*?)```", Path(os.environ["CHECKOUT"], page).read_text())
