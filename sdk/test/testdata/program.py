"""A program with one client, for test_rules.py. Its arguments are Client or AsyncClient, and the options as JSON.

Each line of input is a JSON list of attributes, which it checks in turn. The lines "serve" and "close" send a request
through middleware, and close the client. An AsyncClient gets a new event loop for each line.
"""

import asyncio
import json
import logging
import ssl
import sys
from typing import Any

import httpx
import weir_client
from flask import Flask
from starlette.applications import Starlette
from weir_client import _backlog, asgi, flask

logging.basicConfig()
options = json.loads(sys.argv[2])
_backlog.MAX_REPORTS = options.pop("reports", _backlog.MAX_REPORTS)
if "ca" in options:
    options["tls"] = ssl.create_default_context(cafile=options.pop("ca"))
weir = getattr(weir_client, sys.argv[1])(**options)


async def done(result: Any) -> Any:
    return await result if asyncio.iscoroutine(result) else result


async def serve() -> int:
    if isinstance(weir, weir_client.Client):
        site = Flask(__name__)
        flask.Limiter(weir).init_app(site)
        with httpx.Client(transport=httpx.WSGITransport(site)) as blocking:
            return blocking.get("http://shop/").status_code
    app = Starlette()
    app.add_middleware(asgi.Limiter(weir))
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app, raise_app_exceptions=False)) as web:
        return (await web.get("http://shop/")).status_code


async def answer(asked: Any) -> object:
    if asked in ("serve", "close"):
        return await (serve() if asked == "serve" else done(weir.close()))
    verdicts = [await done(weir.peek(one) if one.pop("peek", False) else weir.check(one)) for one in asked]
    return [{"allowed": v.allowed, "local": v.local, "retry": v.retry_after, "policy": v.policy} for v in verdicts]


for line in sys.stdin:
    print(json.dumps(asyncio.run(answer(json.loads(line)))), flush=True)
