"""A shop in each framework, laid out as real applications are. It writes what it has spent into its own books.

One limiter reserves an estimate for every request of a customer, and routes have limits in code beside it.

/api/chat?usd=     costs that much, and is rejected without the parameter
/api/stream?usd=   has five parts, each of which costs that much
/api/later?usd=    costs that much, and as much again after the response
/api/never?usd=    sets no cost, and costs the estimate
/api/shutdown?usd= costs that much, closes the client, and streams until the caller leaves
/api/fail?usd=     costs that much, and raises an exception that an error handler answers with 502
/api/rare?usd=     admits one request of a customer
/orders/, /invoices/, /users/ID/posts/, /live (a WebSocket)   admit two requests each, by one limiter
/mine              admits two requests of the user whom the application's authentication has found
/login             admits two failures: a 401 that is returned, one from an error handler, or an unhandled exception
/plans             has rates and hits that the query chooses
"""

import asyncio
import os
import threading
import time
from decimal import Decimal

from weir_client import AsyncClient, Client

CLIENT = dict(nodes=os.environ["NODES"], domain="shop", timeout=2)
ESTIMATE = "0.05"


class WrongPassword(Exception):
    pass


class ModelFailed(Exception):
    pass


class Tab:
    """What one request has spent so far."""

    def __init__(self, admission, headers, usd):
        self.admission, self.customer, self.usd, self.total = admission, headers["X-Customer"], Decimal(usd), 0

    def spend(self):
        self.total += self.usd
        self.admission.set_cost(costs={"usd": self.total})
        return self.record(self.usd)

    def record(self, usd):
        with open(os.environ["BOOKS"], "a") as books:
            books.write(f"{self.customer} {usd}\n")
        return "served"

    def never(self):
        return self.record(ESTIMATE)

    def shutdown(self, weir):
        yield self.spend()
        weir.close()
        while True:
            time.sleep(0.05)
            yield "."

    async def shutdown_async(self, close):
        yield self.spend()
        await close()
        await asyncio.Event().wait()

    def stream(self):
        for _ in range(5):
            yield self.spend()
            time.sleep(0.03)

    def later(self):
        threading.Timer(0.1, self.spend).start()
        return self.spend()

    def fail(self):
        raise ModelFailed(self.spend())


def log_in(password, wrong=WrongPassword):
    """Returns the status of a login, or raises an exception."""
    if password in ("wrong", "crash"):
        raise wrong if password == "wrong" else RuntimeError("the login fails")
    return 200 if password == "right" else 401


def limiters(module, weir, headers=lambda request: request.headers, query=lambda request: request.args):
    def customer(request):
        return headers(request).get("X-Customer") or headers(request).get("X-Visitor")

    return dict(
        busy=module.Limiter(weir, "1000/m", key=customer, counts=lambda status: status < 500),
        rare=module.Limiter(weir, "1/h", key=customer),
        two=module.Limiter(weir, "2/h", key=customer),
        failures=module.Limiter(weir, "2/h", key=customer, counts=lambda status: status == 401),
        plans=module.Limiter(weir, lambda request: query(request)["rates"].split(","), key=customer,
                             hits=lambda request: int(query(request).get("hits", 1))),
    ).values()


def estimate(customer):
    return {"customer": customer, "usd": ESTIMATE}


def fastapi():
    from fastapi import APIRouter, BackgroundTasks, Depends, FastAPI, Request, WebSocket
    from fastapi.responses import PlainTextResponse, StreamingResponse
    from weir_client import asgi, fastapi

    app, weir = FastAPI(), AsyncClient(**CLIENT)
    busy, rare, two, failures, plans = limiters(fastapi, weir, query=lambda request: request.query_params)
    app.add_middleware(asgi.Limiter(weir, attributes=lambda s: estimate(asgi.header(s, "X-Customer")), reserve=True))
    app.add_exception_handler(WrongPassword, lambda request, error: PlainTextResponse("wrong", 401))
    app.add_exception_handler(Exception, lambda request, error: PlainTextResponse("failed", 500))
    app.add_exception_handler(ModelFailed, lambda request, error: PlainTextResponse("failed", 502))
    api = APIRouter(prefix="/api")

    def tab(request: Request, usd: str, admission=Depends(busy)):
        return Tab(admission, request.headers, usd)

    @api.get("/chat")
    @api.get("/rare", dependencies=[Depends(rare)])
    async def chat(tab=Depends(tab)):
        return PlainTextResponse(tab.spend())

    @api.get("/stream")
    def stream(tab=Depends(tab)):
        return StreamingResponse(tab.stream())

    @api.get("/never")
    def never(tab=Depends(tab)):
        return tab.never()

    @api.get("/shutdown")
    def shutdown(tab=Depends(tab)):
        return StreamingResponse(tab.shutdown_async(weir.close))

    def authenticate(request: Request):
        return request.headers["X-Visitor"]

    @app.get("/mine", dependencies=[Depends(fastapi.Limiter(weir, "2/h", key=Depends(authenticate)))])
    def mine(user=Depends(authenticate)):
        return user

    @api.get("/later")
    def later(tasks: BackgroundTasks, tab=Depends(tab)):
        tasks.add_task(tab.spend)
        return tab.spend()

    @api.get("/fail")
    def fail(tab=Depends(tab)):
        tab.fail()

    @app.get("/login", dependencies=[Depends(failures)])
    def login(password: str):
        return PlainTextResponse("", log_in(password))

    @app.websocket("/live")
    async def live(websocket: WebSocket, admission=Depends(two)):
        await websocket.accept()
        await websocket.close()

    app.include_router(api)
    app.get("/plans", dependencies=[Depends(plans)])(lambda: "served")
    for path in ("/orders", "/invoices", "/users/{user}/posts"):
        mounted = FastAPI(dependencies=[Depends(two)])
        mounted.get("/")(lambda: "served")
        app.mount(path, mounted)
    return app


def flask():
    from flask import Blueprint, Flask, Response, g, request
    from flask.views import MethodView
    from weir_client import flask

    app, weir, api = Flask(__name__), Client(**CLIENT), Blueprint("api", __name__, url_prefix="/api")
    busy, rare, two, failures, plans = limiters(flask, weir)
    flask.Limiter(weir, attributes=lambda r: estimate(r.headers.get("X-Customer")), reserve=True).init_app(app)
    app.register_error_handler(WrongPassword, lambda error: ("wrong", 401))
    app.register_error_handler(ModelFailed, lambda error: ("failed", 502))
    app.before_request(lambda: setattr(g, "user", request.headers.get("X-Visitor")))
    app.add_url_rule("/mine", "mine", flask.Limiter(weir, "2/h", key=lambda request: g.user)(lambda: "served"))

    def tab():
        return Tab(g.weir, request.headers, request.args["usd"])

    for name, view in dict(chat=lambda: tab().spend(), stream=lambda: Response(tab().stream()),
                           later=lambda: tab().later(), fail=lambda: tab().fail(),
                           never=lambda: tab().never(), shutdown=lambda: Response(tab().shutdown(weir)),
                           rare=rare(lambda: tab().spend())).items():
        api.add_url_rule(f"/{name}", name, busy(view))

    class Listing(MethodView):
        decorators = [two]

        def get(self, user=None):
            return "served"

    @app.get("/login")
    @failures
    def login():
        return "", log_in(request.args["password"])

    app.register_blueprint(api)
    app.add_url_rule("/plans", "plans", plans(lambda: "served"))
    for name, path in dict(orders="/orders", invoices="/invoices", posts="/users/<user>/posts").items():
        blueprint = Blueprint(name, __name__, url_prefix=path)
        blueprint.add_url_rule("/", view_func=Listing.as_view("index"))
        app.register_blueprint(blueprint)
    return app


def django_asgi():
    from django.core.asgi import get_asgi_application

    django(asynchronous=True)
    return get_asgi_application()


def django(asynchronous=False):
    from asgiref.sync import sync_to_async
    from django.conf import settings
    from django.core.wsgi import get_wsgi_application
    from django.http import HttpResponse, StreamingHttpResponse
    from django.urls import include, path
    from django.utils.decorators import method_decorator
    from django.views import View
    from weir_client import django

    global budget, handler500, urlpatterns
    settings.configure(ROOT_URLCONF="shops", SECRET_KEY="test", MIDDLEWARE=["shops.budget"], REST_FRAMEWORK={
        "UNAUTHENTICATED_USER": None, "DEFAULT_AUTHENTICATION_CLASSES": [],
        "DEFAULT_RENDERER_CLASSES": ["rest_framework.renderers.JSONRenderer"]})
    weir = Client(**CLIENT)
    busy, rare, two, failures, plans = limiters(django, weir, query=lambda request: request.GET)
    limit = django.Limiter(weir, attributes=lambda r: estimate(r.headers.get("X-Customer")), reserve=True)

    def budget(get_response):  # a visitor's requests meet only the limiters of their views
        limited = limit(get_response)
        return lambda request: (get_response if "X-Visitor" in request.headers else limited)(request)

    def handler500(request):
        return HttpResponse("failed", status=502 if request.path == "/api/fail" else 500)

    application = get_wsgi_application()
    from rest_framework.authentication import BaseAuthentication
    from rest_framework.exceptions import APIException, ValidationError
    from rest_framework.views import APIView

    class Unauthorized(APIException):
        status_code = 401

    @method_decorator(busy, name="get")
    class Model(APIView):
        work = "spend"

        def get(self, request):
            if "usd" not in request.GET:
                raise ValidationError("usd is missing")
            result = getattr(Tab(request.weir, request.headers, request.GET["usd"]), self.work)()
            return (StreamingHttpResponse if self.work == "stream" else HttpResponse)(result)

    class Login(APIView):
        @method_decorator(failures)
        def get(self, request):
            return HttpResponse(status=log_in(request.GET["password"], Unauthorized))

    class Authentication(BaseAuthentication):
        def authenticate(self, request):
            return request.headers["X-Visitor"], None

    class Mine(APIView):
        authentication_classes = [Authentication]

        @method_decorator(django.Limiter(weir, "2/h", key=lambda request: request.user))
        def get(self, request):
            return HttpResponse("served")

    def shutdown(request):
        tab = Tab(request.weir, request.headers, request.GET["usd"])
        close = sync_to_async(weir.close)
        return StreamingHttpResponse(tab.shutdown_async(close) if asynchronous else tab.shutdown(weir))

    @method_decorator(two, name="dispatch")
    class Listing(View):
        def get(self, request, user=None):
            return HttpResponse("served")

    api = [path("chat", Model.as_view()), path("rare", rare(Model.as_view())), path("shutdown", shutdown),
           *(path(work, Model.as_view(work=work)) for work in ("stream", "later", "never", "fail"))]
    urlpatterns = [
        path("mine", Mine.as_view()),
        path("api/", include(api)), path("login", Login.as_view()), path("plans", plans(lambda r: HttpResponse())),
        *(path(at, include([path("", Listing.as_view())])) for at in ("orders/", "invoices/", "users/<user>/posts/")),
    ]
    return application
