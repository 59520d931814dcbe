"""For the tests of an application: a real node, and clients that need none."""

import contextlib
import errno
import json
import os
import re
import shutil
import subprocess
import sysconfig
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from ._call import Call
from ._client import AsyncClient, BaseClient, Client
from ._cluster import Cluster
from ._core import Core
from ._errors import ErrorLog
from ._io import IO
from ._rules_file import TEST_URLS
from ._verdict import Json


class _NoNodes(Cluster):
    async def call(self, io: IO, call: Call, deadline: float = 0) -> Json:
        exempt = {"allowed": True, "reason": "exempt"}
        if call.expect == "responses":
            return {"responses": [exempt] * len(json.loads(call.body)["requests"])}
        return {"paused": 0} if call.expect == "paused" else exempt


class _Unlimited(BaseClient):
    def __init__(self) -> None:
        self._core = Core(_NoNodes([], 1, ""), isinstance(self, Client), "test", True, ErrorLog())


class UnlimitedClient(_Unlimited, Client):
    """A Client that allows everything without a node. Its verdicts have the reason "exempt"."""


class AsyncUnlimitedClient(_Unlimited, AsyncClient):
    """An AsyncClient that allows everything without a node. Its verdicts have the reason "exempt"."""


def _find(binary: str) -> str:
    """Looks on the PATH, and then where pip installs scripts, since the environment may not be activated."""
    scripts = [sysconfig.get_path("scripts"), sysconfig.get_path("scripts", sysconfig.get_preferred_scheme("user"))]
    found = shutil.which(binary) or shutil.which(binary, path=os.pathsep.join(scripts))
    if not found:
        advice = "No such program; install the wheel weir-bin of a release, or give the path as binary"
        raise FileNotFoundError(errno.ENOENT, advice, binary)
    return found


@contextlib.contextmanager
def serve(policies: str | Path | None = None, *, binary: str = "weir", args: Sequence[str] = ()) -> Iterator[str]:
    """Runs `weir serve` on free ports, and yields its URL once it is ready.

    policies is a file or folder, and args are further flags. The WEIR_ variables of this process are ignored.
    Clients of the URL save no rules unless they name a file.
    """
    ports = [f"--{name}-addr=127.0.0.1:0" for name in ("grpc", "http", "peer", "gossip")]
    command = [_find(binary), "serve", *ports, *(["--policies", str(policies)] if policies else []), *args]
    env = {name: value for name, value in os.environ.items() if not name.startswith("WEIR_")}
    with tempfile.TemporaryDirectory() as folder:
        log = Path(folder, "log")
        with log.open("ab") as output, subprocess.Popen(command, env=env, stdout=output, stderr=output) as process:
            try:
                deadline = time.monotonic() + 60
                while not (ready := re.search(rb"(?ms), HTTP (\S+),.*^ready$", log.read_bytes())):
                    if process.poll() is not None or time.monotonic() > deadline:
                        raise RuntimeError(f"{binary} serve did not become ready: {log.read_text('utf-8')}")
                    time.sleep(0.01)
                TEST_URLS.add(url := f"http://{ready[1].decode()}")
                yield url
            finally:
                process.kill()
