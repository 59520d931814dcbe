"""Small Python applications that use their framework in one particular way. They are called without a server."""

import asyncio
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
from fastapi import Depends, FastAPI, HTTPException
from fastapi.responses import PlainTextResponse
from flask import Flask, copy_current_request_context
from weir_client import AsyncClient, Client, Limit, fastapi, flask, wsgi


async def headers_of(app):
    """Returns the headers of an ASGI application's response to GET /."""
    sent = []

    async def send(message):
        sent.append(message)

    await app({"type": "http", "method": "GET", "path": "/", "query_string": b"", "headers": []}, None, send)
    return sent[0]["headers"]


@pytest.mark.parametrize("path, policy", [("/users/", "signup"), ("/login/", "login"), ("/reset/", "reset")])
def test_a_missed_policy_is_named_after_its_form_was_shown(node, path, policy):
    errors = []
    with Client(node, domain="forms", timeout=10, on_error=errors.append) as weir:
        app = wsgi.Limiter(weir)(lambda environ, start: start("200 OK", []))
        for method in ("GET", "POST"):
            app({"REQUEST_METHOD": method, "SCRIPT_NAME": "/app", "PATH_INFO": path}, lambda *response: None)
    assert f"policy {policy} matches" in str(errors)


def test_a_missed_policy_leaves_room_in_the_log(node):
    errors = []
    with Client(node, domain="forms", timeout=10, on_error=errors.append) as weir:
        app = wsgi.Limiter(weir)(lambda environ, start: start("200 OK", []))
        for user in range(18):
            app({"REQUEST_METHOD": "GET", "SCRIPT_NAME": "/app", "PATH_INFO": f"/users/{user}"}, lambda *response: None)
            weir.close()  # it waits for the comparison
    assert str(errors).count("policy users matches") == 1


@pytest.mark.parametrize("keeps_headers", [False, True])
def test_a_denial_has_its_fields_once_after_an_error_handler(node, keeps_headers):
    app, weir = FastAPI(), AsyncClient(node, domain="site", timeout=10)
    app.get("/", dependencies=[Depends(fastapi.Limiter(weir, "1/h", name=uuid.uuid4().hex))])(lambda: "served")

    @app.exception_handler(HTTPException)
    def failed(request, error):
        return PlainTextResponse(error.detail, error.status_code, error.headers if keeps_headers else None)

    asyncio.run(headers_of(app))
    names = [name for name, _ in asyncio.run(headers_of(app))]
    assert [names.count(name) for name in (b"ratelimit", b"ratelimit-policy", b"retry-after")] == [1, 1, 1]


def test_a_dependency_keeps_its_cost_to_itself(node):
    app, weir, name = FastAPI(), AsyncClient(node, domain="site", timeout=10), uuid.uuid4().hex
    tokens, images = (fastapi.Limiter(weir, "100/h", name=name, key=lambda request, key=key: key, reserve=True)
                      for key in ("tokens", "images"))

    @app.get("/")
    def chat(text=Depends(tokens), image=Depends(images)):
        text.set_cost(40)

    asyncio.run(headers_of(app))
    with Client(node, domain="site", timeout=10) as reader:
        assert [reader.peek(Limit(key, "100/h", name=name)).remaining for key in ("tokens", "images")] == [60, 99]


def test_a_copy_of_the_request_context_does_not_end_the_admission(node):
    app, weir = Flask(__name__), Client(node, domain="site", timeout=10)
    slot = {"user": uuid.uuid4(), "path": "/slot"}

    @app.get("/")
    @flask.Limiter(weir, attributes=lambda request: slot)
    def view():
        with ThreadPoolExecutor() as pool:
            pool.submit(copy_current_request_context(lambda: None)).result()
        return f"{weir.peek(slot).remaining} free"

    assert app.test_client().get("/").text == "0 free"
    assert weir.peek(slot).remaining == 1


def test_renewing_a_key_does_not_use_up_the_timeout(node):
    with Client(node, domain="site", timeout=1, key=lambda: time.sleep(1.1) or "") as weir:
        assert weir.limit(uuid.uuid4(), "1/h").reason == "ok"
