"""The adapter of the Python clients for the conformance suite. Its argument is Client or AsyncClient."""

import asyncio
import contextlib
import json
import os
import socket
import ssl
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import weir_client
from weir_client import Denied, Limit, Request, Verdict, asgi, wsgi

BLOCKING = sys.argv[1] == "Client"
clients: dict[str, Any] = {}
tasks: dict[int, asyncio.Task[None]] = {}
held: dict[int, tuple[Any, Verdict]] = {}
trusted: dict[str, ssl.SSLContext] = {}


def look_up(host: str, port: int, *args: object, **options: object) -> list[Any]:
    with open(os.environ["HOSTS"]) as hosts:
        found = [address for address, name in map(str.split, hosts) if name == host]
    return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (address, port)) for address in found or [host]]


async def invoke(method: Callable[..., Any], *args: object, **options: object) -> Any:
    return await (asyncio.to_thread(method, *args, **options) if BLOCKING else method(*args, **options))


@contextlib.contextmanager
def wsgi_request(weir: Any, call: dict[str, Any]) -> Iterator[Verdict]:
    """Serves a request, whose response ends with the block."""

    def app(environ: dict[str, Any], start: Any) -> list[bytes]:
        environ["weir"].set_cost(call["cost"])
        start("200 OK", [])
        return []

    limit = wsgi.Limiter(weir, attributes=lambda _: call["attributes"], hits=lambda _: call["hits"], reserve=True)
    environ = {"REQUEST_METHOD": "GET", "PATH_INFO": call["attributes"]["path"], "REMOTE_ADDR": "192.0.2.1"}
    with contextlib.closing(limit(app)(environ, lambda *_: None)):
        yield environ["weir"].verdict


@contextlib.asynccontextmanager
async def asgi_request(weir: Any, call: dict[str, Any]) -> AsyncIterator[Verdict]:
    """Serves a request, whose handler returns at the end of the block."""
    admitted, ended = asyncio.Future(), asyncio.Event()

    async def app(scope: dict[str, Any], *_: object) -> None:
        scope["state"]["weir"].set_cost(call["cost"])
        admitted.set_result(scope["state"]["weir"].verdict)
        await ended.wait()

    limit = asgi.Limiter(weir, attributes=lambda _: call["attributes"], hits=lambda _: call["hits"], reserve=True)
    scope = {"type": "http", "path": call["attributes"]["path"], "headers": [], "client": ["192.0.2.1"]}
    request = asyncio.create_task(limit(app)(scope, None, None))
    yield await admitted
    ended.set()
    await request


async def perform(call: dict[str, Any]) -> list[Verdict]:
    weir, subject, wait = clients.get(call["client"]), call.get("attributes"), call.get("wait", 0)
    if "per_hour" in call:
        subject = Limit(subject["client"], f"{call['per_hour']}/h", name="code")
    match call["op"]:
        case "trust":
            trusted[call["client"]].load_verify_locations(call["ca"])
        case "open":
            scheme = "https" if "ca" in call else "http"
            if "ca" in call:
                trusted[call["client"]] = ssl.create_default_context(cafile=call["ca"])
            clients[call["client"]] = getattr(weir_client, sys.argv[1])(
                [f"{scheme}://{node}" for node in call["nodes"]], domain="outage", timeout=call["timeout"],
                no_answer=None if call["mode"] == "local" else call["mode"],  # "local" is the default
                before_first_verdict="closed" if call["mode"] == "local" else "open",
                on_error=lambda _: None, rules_file="", tls=trusted.get(call["client"]))
        case "check":
            verdict = await invoke(weir.check, subject)
            await invoke(weir.release, verdict)
            return [verdict]
        case "batch":
            return await invoke(weir.batch, [Request(subject)] * call["size"], together=call.get("together", False))
        case "wait":
            return [await invoke(weir.wait, subject)]
        case "reserve":
            reservation = await invoke(weir.reserve, subject, wait=wait)
            if "cost" in call:
                await invoke(reservation.settle, costs={"tokens": call["cost"]})
            return [reservation.verdict]
        case "hold" | "serve":
            request = wsgi_request if BLOCKING else asgi_request
            block = weir.permit(subject, wait=wait) if call["op"] == "hold" else request(weir, call)
            held[call["id"]] = block, await invoke(block.__enter__ if BLOCKING else block.__aenter__)
            return [held[call["id"]][1]]
        case "release":
            block, _ = held.pop(call["of"])
            await invoke(block.__exit__ if BLOCKING else block.__aexit__, None, None, None)
        case "lost":
            while not held[call["of"]][1].lost:
                await asyncio.sleep(0.05)
        case "cancel":
            tasks[call["of"]].cancel()
        case "close":
            await invoke(weir.close)
    return []


async def answer(call: dict[str, Any]) -> None:
    verdicts, failure = [], ""
    try:
        verdicts = await perform(call)
    except Denied as denied:
        verdicts = [denied.verdict]
    except (Exception, asyncio.CancelledError) as error:
        failure = repr(error)
    outcome = {"passed": sum(map(bool, verdicts)), "local": any(v.local for v in verdicts), "error": failure}
    print(json.dumps({"id": call["id"], **outcome}), flush=True)


async def main() -> None:
    loop = asyncio.get_running_loop()
    loop.set_default_executor(ThreadPoolExecutor(1000))
    with contextlib.suppress(EOFError):
        while True:
            for call in json.loads(await asyncio.to_thread(input)):
                tasks[call["id"]] = loop.create_task(answer(call))


if os.environ.get("HOSTS"):
    socket.getaddrinfo = look_up
asyncio.run(main())
