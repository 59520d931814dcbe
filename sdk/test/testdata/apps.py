"""One application in each framework. It fails closed, and counts the statuses 200 and 4xx.

The query chooses the response: status, cost and tokens (headers), late (a cost at the end), endless, and raise.
/route and /route2 have a limit in code, and /health is skipped. The routes below /code have limits by user:

/code/login      counts the status 401, three times
/code/calls      calls a limiter of three requests twenty times
/code/twice      has one limiter with costs twice
/code/routers    has one limiter of six requests three times
/code/a, /code/b admit one request each, by limiters and routers that a loop has made
/code/wrapped    admits one request, below code that takes the handler's result for data
/code/principal  admits one request, and its key is a new object each time
"""

import asyncio
import base64
import contextlib
import functools
import os
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import parse_qsl

from weir_client import AsyncClient, Client

CLIENT = dict(nodes=os.environ["NODES"], domain="site", timeout=10, fail_open=False)
COUNTING = dict(counts=lambda status: status == 200 or status // 100 == 4,
                cost_fields={"": "X-Cost", "tokens": "X-Tokens"})


def attributes(headers):
    return {"user": headers.get("X-User"), "tokens": headers.get("X-Estimate")}


def respond(query, admission):
    if "raise" in query:
        raise RuntimeError("the handler fails")

    def stream():
        yield b"served"
        while "endless" in query:
            time.sleep(0.02)
            yield b"served"
        admission.set_cost(int(query["late"]))

    headers = {"X-" + name: query[name] for name in ("cost", "tokens") if name in query}
    headers["X-Remaining"] = str(admission.verdict.remaining)
    return stream() if "late" in query or "endless" in query else [b"served"], int(query.get("status", 200)), headers


def in_code(limiter: type, weir: Any, user: Callable[[Any], Any] = lambda r: r.headers["X-User"]) -> dict[str, Any]:
    """Returns the limiters of each route below /code."""
    return {
        "login": [limiter(weir, "3/h", key=user, name="login", counts=lambda status: status == 401)],
        "calls": [limiter(weir, "3/h", key=user)],
        "twice": [limiter(weir, "100/h", key=user, name="twice", reserve=True, cost_fields={"": "X-Cost"})] * 2,
        "routers": [limiter(weir, "6/h", key=user, name="routers")] * 3,
        **{name: [limiter(weir, "1/h", key=user)] for name in ("a", "b", "wrapped")},
        "principal": [limiter(weir, "1/h", key=lambda request: object())],
    }


def decorated(handler: Any, limiters: list[Any]) -> Any:
    return functools.reduce(lambda inner, limiter: limiter(inner), limiters, handler)


def mangum() -> Any:
    """Hands each request to the application as an event of AWS's API Gateway."""
    from mangum import Mangum
    from werkzeug import Request, Response

    app = fastapi()

    @functools.cache
    def handler() -> Any:  # each worker needs an event loop of its own
        asyncio.set_event_loop(asyncio.new_event_loop())
        return Mangum(app, lifespan="off")

    @Request.application
    def gateway(request: Request) -> Response:
        path, _, query = request.environ["RAW_URI"].partition("?")
        http = {"method": request.method, "path": path, "sourceIp": request.access_route[-1]}
        result = handler()({"version": "2.0", "rawPath": path, "rawQueryString": query,
                            "headers": dict(request.headers), "requestContext": {"http": http}}, None)
        body = base64.b64decode(result["body"]) if result.get("isBase64Encoded") else result["body"]
        return Response(body, result["statusCode"], result["headers"])

    return gateway


def fastapi():
    from fastapi import APIRouter, Depends, FastAPI, HTTPException, Request
    from fastapi.middleware.cors import CORSMiddleware
    from fastapi.responses import StreamingResponse
    from weir_client import asgi
    from weir_client.fastapi import Limiter

    async def lookup(scope):
        return attributes(Request(scope).headers)

    app, weir = FastAPI(), AsyncClient(**CLIENT)
    app.add_middleware(CORSMiddleware, allow_origins=["*"])  # it runs after the limiter
    app.add_middleware(asgi.Limiter(weir, attributes=lookup, skip=lambda scope: scope["path"] == "/health", **COUNTING))

    @app.get("/route", dependencies=[Depends(Limiter(weir, "1/h"))])
    def route():
        return "served"

    @app.get("/route2")
    def route2(admission=Depends(Limiter(weir, "1/h", denied=lambda request, verdict: HTTPException(418)))):
        return admission.verdict.remaining

    def anything(request: Request):
        body, status, headers = respond(request.query_params, request.state.weir)
        return StreamingResponse(iter(body), status, headers)

    routes = in_code(Limiter, weir)
    resolve = contextlib.asynccontextmanager(routes.pop("calls")[0].__call__)

    @app.get("/code/calls")
    async def calls(request: Request) -> str:
        body = ""
        for _ in range(20):
            with contextlib.suppress(HTTPException):
                async with resolve(request, None):
                    body += "served"
        return body

    for name, limiters in routes.items():
        router = APIRouter(prefix=f"/code/{name}", dependencies=[Depends(limiter) for limiter in limiters])
        router.get("")(anything)
        app.include_router(router)
    app.get("/{path:path}")(anything)
    return app


def flask():
    from flask import Blueprint, Flask, Response, g, request
    from weir_client.flask import Limiter
    from werkzeug.exceptions import HTTPException
    from werkzeug.middleware.proxy_fix import ProxyFix

    app, weir = Flask(__name__), Client(**CLIENT)
    weir.peek({})  # gunicorn forks after this, with an open connection
    app.wsgi_app = ProxyFix(app.wsgi_app)
    Limiter(weir, attributes=lambda r: attributes(r.headers), skip=lambda r: r.path == "/health",
            **COUNTING).init_app(app)

    @app.after_request
    def cors(response):
        response.access_control_allow_origin = "*"
        return response

    @app.get("/route")
    @Limiter(weir, "1/h")
    def route():
        return "served"

    @app.get("/route2")
    @Limiter(weir, "1/h", denied=lambda request, verdict: ("tea", 418))
    def route2():
        return "served"

    @app.get("/<path:path>")
    def anything(path):
        return Response(*respond(request.args, g.weir))

    routes = in_code(Limiter, weir)
    resolve = decorated(lambda: "served", routes.pop("calls"))
    record = decorated(lambda: {"name": "served"}, routes.pop("wrapped"))

    @app.get("/code/calls")
    def calls() -> str:
        body = ""
        for _ in range(20):
            with contextlib.suppress(HTTPException):
                body += resolve()
        return body

    @app.get("/code/wrapped")
    def marshalled() -> dict[str, Any]:  # as marshal_with of Flask-RESTX does
        data = record()
        return {"name": data["name"] if isinstance(data, dict) else None}

    for name, (outer, *inner) in routes.items():
        blueprint = Blueprint(name, __name__, url_prefix=f"/code/{name}")
        outer.init_app(blueprint)
        blueprint.get("", defaults={"path": ""})(decorated(anything, inner))
        app.register_blueprint(blueprint)
    return app


def django_cors(get_response):
    def middleware(request):
        response = get_response(request)
        response["Access-Control-Allow-Origin"] = "*"
        return response

    return middleware


def django():
    from django.conf import settings
    from django.core.wsgi import get_wsgi_application
    from django.http import HttpResponse, StreamingHttpResponse
    from django.urls import include, path
    from django.views.decorators.cache import never_cache
    from weir_client.django import Limiter
    from werkzeug.middleware.proxy_fix import ProxyFix

    global limit, urlpatterns
    settings.configure(ROOT_URLCONF="apps", SECRET_KEY="test", MIDDLEWARE=["apps.django_cors", "apps.limit"])
    weir = Client(**CLIENT)
    limit = Limiter(weir, attributes=lambda r: attributes(r.headers), skip=lambda r: r.path == "/health", **COUNTING)

    @Limiter(weir, "1/h")
    def route(request):
        return HttpResponse("served")

    @Limiter(weir, "1/h", denied=lambda request, verdict: HttpResponse(status=418))
    def route2(request):
        return HttpResponse("served")

    def anything(request, rest=""):
        body, status, headers = respond(request.GET, request.weir)
        return (HttpResponse if isinstance(body, list) else StreamingHttpResponse)(body, status=status, headers=headers)

    views = {name: never_cache(decorated(anything, limiters)) for name, limiters in in_code(Limiter, weir).items()}
    resolve = views["calls"]
    views["calls"] = lambda request: HttpResponse([resolve(request).content for _ in range(20)])
    urlpatterns = [path(f"code/{name}", include([path("", view)])) for name, view in views.items()]
    urlpatterns += [path("route", route), path("route2", route2), path("<path:rest>", anything)]
    return ProxyFix(get_wsgi_application())


def wsgi():
    from weir_client.wsgi import Limiter
    from werkzeug.datastructures import EnvironHeaders
    from werkzeug.middleware.proxy_fix import ProxyFix

    def app(environ, start_response):
        body, status, headers = respond(dict(parse_qsl(environ["QUERY_STRING"])), environ["weir"])
        start_response(f"{status} Served", list(headers.items()))
        return body

    weir = Client(**CLIENT)
    routes = {f"/code/{name}": decorated(app, limiters)
              for name, limiters in in_code(Limiter, weir, lambda environ: environ["HTTP_X_USER"]).items()}

    def router(environ: dict[str, Any], start_response: Any) -> Any:
        route = routes.get(environ["PATH_INFO"], app)
        if environ["PATH_INFO"] != "/code/calls":
            return route(environ, start_response)
        start_response("200 Served", [])
        return [part for _ in range(20) for part in route(environ, lambda *head: None)]

    return ProxyFix(Limiter(weir, attributes=lambda environ: attributes(EnvironHeaders(environ)),
                            skip=lambda environ: environ["PATH_INFO"] == "/health", **COUNTING)(router))
