"""One application in each framework. It fails closed, and counts the statuses 200 and 4xx.

The query chooses the response: status, cost and tokens (headers), late (a cost at the end), endless, and raise.
/route and /route2 have a limit in code, and /health is skipped.
"""

import os
import time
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


def fastapi():
    from fastapi import Depends, FastAPI, HTTPException, Request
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

    @app.get("/{path:path}")
    def anything(request: Request):
        body, status, headers = respond(request.query_params, request.state.weir)
        return StreamingResponse(iter(body), status, headers)

    return app


def flask():
    from flask import Flask, Response, g, request
    from weir_client.flask import Limiter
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
    from django.urls import path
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

    def anything(request, rest):
        body, status, headers = respond(request.GET, request.weir)
        return (HttpResponse if isinstance(body, list) else StreamingHttpResponse)(body, status=status, headers=headers)

    urlpatterns = [path("route", route), path("route2", route2), path("<path:rest>", anything)]
    return ProxyFix(get_wsgi_application())


def wsgi():
    from weir_client.wsgi import Limiter
    from werkzeug.datastructures import EnvironHeaders
    from werkzeug.middleware.proxy_fix import ProxyFix

    def app(environ, start_response):
        body, status, headers = respond(dict(parse_qsl(environ["QUERY_STRING"])), environ["weir"])
        start_response(f"{status} Served", list(headers.items()))
        return body

    return ProxyFix(Limiter(Client(**CLIENT), attributes=lambda environ: attributes(EnvironHeaders(environ)),
                            skip=lambda environ: environ["PATH_INFO"] == "/health", **COUNTING)(app))
