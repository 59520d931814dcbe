"""Small Python applications that use their framework in one particular way. They are called without a server."""

import asyncio
import contextlib
import functools
import gc
import time
import uuid
import weakref
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from fastapi import APIRouter, Depends, FastAPI, HTTPException, Request, Security, routing
from fastapi.middleware.cors import CORSMiddleware
from fastapi.responses import PlainTextResponse
from flask import Blueprint, Flask, copy_current_request_context, g, make_response
from flask.views import MethodView, View
from stage import eventually
from weir_client import AsyncClient, Client, Limit, address_key, asgi, fastapi, flask, wsgi
from weir_client.testing import AsyncUnlimitedClient, UnlimitedClient
from werkzeug import exceptions
from werkzeug.test import Client as Browser

Fresh = Callable[[type], Any]


def served_of_twenty(resolve: Callable[[], Any]) -> int:
    """Calls a function as GraphQL calls a resolver: an exception fails only that call."""
    served = 0
    for _ in range(20):
        with contextlib.suppress(exceptions.HTTPException):
            served += resolve() == "served"
    return served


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


def call(app, path="/", method="GET", headers=()):
    """Returns the status of an ASGI application's response."""
    sent = []

    async def send(message):
        sent.append(message)

    asyncio.run(app({"type": "http", "method": method, "path": path, "query_string": b"", "client": ("192.0.2.1", 1),
                     "headers": [(name.lower().encode(), value.encode()) for name, value in dict(headers).items()]},
                    None, send))
    return sent[0]["status"]


PREFLIGHT = {"Origin": "https://shop.example", "Access-Control-Request-Method": "POST"}


@pytest.mark.parametrize("options, message", [
    ({"rate": "99/h", "key": lambda request: getattr(request.state, "user", None)}, "key had no value"),
    ({"attributes": lambda request: {"user": None, "plan": "free"}}, "user had no value"),
])
def test_a_key_that_is_never_there_is_reported(fresh, options, message):
    app, weir = FastAPI(), fresh(AsyncClient)
    app.get("/", dependencies=[Depends(fastapi.Limiter(weir, **options))])(lambda: "served")
    for _ in range(25):
        call(app)
    assert str(weir.errors).count(message) == 1


def test_attributes_from_a_dependency(node):
    app, weir, user = FastAPI(), AsyncClient(node, domain="site", timeout=10), uuid.uuid4()
    limiter = fastapi.Limiter(weir, attributes=Depends(lambda: {"user": user}))
    app.get("/two", dependencies=[Depends(limiter)])(home)
    assert [call(app, "/two") for _ in range(3)] == [200, 200, 429]
    assert "parameters" not in app.openapi()["paths"]["/two"]["get"]


def test_equal_rates_on_a_router_and_its_route_count_apart(fresh):
    app, weir = FastAPI(), fresh(AsyncClient)
    router = APIRouter(dependencies=[Depends(fastapi.Limiter(weir, "6/h"))])
    router.get("/", dependencies=[Depends(fastapi.Limiter(weir, ["6/hour", "99/d"]))])(lambda: "served")
    app.include_router(router)
    assert [call(app) for _ in range(7)] == [200] * 6 + [429]
    assert not weir.errors


def test_a_count_keeps_the_name_that_releases_gave_it(fresh):
    app, weir = Flask("shop"), fresh(Client)
    app.add_url_rule("/", "home", flask.Limiter(weir, "6/h", key=lambda request: "ann")(home))
    app.test_client().get("/")
    assert weir.peek(Limit("test_layouts.home shop home ann", "6/h")).remaining == 5


def stacked(weir, *limiters):
    """Returns a function that sends a user's request through limiters with these options, and returns its status."""
    app, view = Flask("shop"), home
    for options in reversed(limiters):
        view = flask.Limiter(weir, **{"rate": "2/h", **options})(view)
    app.add_url_rule("/", "home", view, methods=["GET", "POST"])
    return lambda user, method="GET": app.test_client().open("/", method=method, headers={"User": user}).status_code


BY_USER = {"key": lambda request: request.headers["User"]}


@pytest.mark.parametrize("limiters", [({}, BY_USER), (BY_USER, {})])
def test_limiters_by_address_and_by_key_keep_their_names(fresh, limiters):
    weir = fresh(Client)
    send = stacked(weir, *limiters)
    assert send("ann") == 200
    for key in ("ann", "\x00127.0.0.1"):
        assert weir.peek(Limit(f"test_layouts.home shop home {key}", "2/h")).remaining == 1
    assert [send(""), send("")] == [200, 429]  # both now count by address, and a request still counts once
    # If the limiter with the key comes first, it has just used the count that the other uses for users.
    assert ("several limiters share the count" in str(weir.errors)) == (limiters[0] is BY_USER)


def test_rates_that_differ_keep_their_names(fresh):
    weir = fresh(Client)
    rates = ["2/h", ["2/h", "9/d"], lambda request: "3/m", lambda request: "4/h"]
    assert stacked(weir, *({"rate": rate, **BY_USER} for rate in rates))("ann") == 200
    for rate, name, left in ("2/h", "", 1), ("9/d", "", 8), ("4/h", "sliding_window:3600000ms", 3):
        assert weir.peek(Limit("test_layouts.home shop home ann", rate, name=name)).remaining == left
    assert not weir.errors


def test_equal_values_of_two_keys_count_apart(fresh):
    send = stacked(fresh(Client), BY_USER, {"key": lambda request: {"1": "2", "2": "1"}[request.headers["User"]]})
    assert [send(user) for user in "121212"] == [200] * 4 + [429] * 2


def test_a_missing_key_does_not_use_the_count_of_other_methods(fresh):
    send = stacked(fresh(Client), {"methods": ["POST"], **BY_USER}, {"methods": ["GET"]})
    assert [send("", method) for method in ["GET", "POST"] * 3] == [200] * 4 + [429] * 2


@pytest.mark.parametrize("made", ["once", "at each call", "with its client"])
@pytest.mark.parametrize("options", [{}, BY_USER, {"reserve": True}, {"rate": lambda request: ["3/h", "9/d"]}])
def test_each_call_of_a_limiter_in_a_request_counts(node: str, made: str, options: dict[str, Any]) -> None:
    app, domain = Flask("shop"), uuid.uuid4().hex
    weir = Client(node, domain=domain, timeout=10)

    def limited() -> Callable[[], str]:
        client = Client(node, domain=domain, timeout=10) if made == "with its client" else weir
        return flask.Limiter(client, **{"rate": "3/h", **options})(home)

    resolve = limited() if made == "once" else lambda: limited()()
    app.get("/")(lambda: str(served_of_twenty(resolve)))
    assert [app.test_client().get("/", headers={"User": "ann"}).text for _ in range(2)] == ["3", "0"]


def test_each_call_of_a_limiter_keeps_its_cost(fresh: Fresh) -> None:
    app, weir = Flask("shop"), fresh(Client)
    limiter = flask.Limiter(weir, "100/h", name="rows", key=lambda request: "ann", reserve=True)
    resolve = limiter(lambda cost: g.weir.set_cost(cost))
    app.get("/")(lambda: [resolve(40), resolve(2)])
    app.test_client().get("/")
    assert weir.peek(Limit("ann", "100/h", name="rows")).remaining == 58


def test_stacked_limiters_of_a_module_that_is_loaded_late_keep_their_counts(fresh: Fresh) -> None:
    app, weir = Flask("late"), fresh(Client)
    assert stacked(weir, {})("ann") == 200
    outer = flask.Limiter(weir, "2/h", **BY_USER)
    inner = flask.Limiter(weir, "2/h", **BY_USER)
    app.get("/")(outer(inner(home)))
    app.test_client().get("/", headers={"User": "ann"})
    for count in ("home", "home+key1"):
        assert weir.peek(Limit(f"test_layouts.home late {count} ann", "2/h")).remaining == 1
    assert not weir.errors


@pytest.mark.parametrize("layout", ["two calls of a factory", "one line", "a loop over keys"])
def test_late_limiters_from_one_line_count_apart(fresh: Fresh, layout: str) -> None:
    app, weir = Flask("late"), fresh(Client)
    assert stacked(weir, {})("ann") == 200

    def by(header: str) -> flask.Limiter:
        return flask.Limiter(weir, "2/h", key=lambda request: request.headers[header])

    if layout == "two calls of a factory":
        outer, inner = by("User"), by("Team")
    elif layout == "one line":
        outer, inner = flask.Limiter(weir, "2/h"), flask.Limiter(weir, "2/h")
    else:
        keys = [lambda request: request.headers["User"], lambda request: request.headers["Team"]]
        outer, inner = [flask.Limiter(weir, "2/h", key=key) for key in keys]
    app.get("/")(outer(inner(home)))
    headers = {"User": "7", "Team": "7"}
    assert [app.test_client().get("/", headers=headers).status_code for _ in range(3)] == [200, 200, 429]
    assert not weir.errors


@pytest.mark.parametrize("by_policy", [False, True])
def test_a_denied_call_gives_no_other_call_back(node: str, by_policy: bool) -> None:
    app, weir, user = Flask("shop"), Client(node, domain="site", timeout=10), uuid.uuid4().hex
    options = {"attributes": lambda request: {"user": user}} if by_policy else {"rate": "2/h", "name": user}

    def resolve() -> Any:
        return flask.Limiter(weir, reserve=True, **options)(home)()

    app.get("/two")(lambda: str(served_of_twenty(resolve)))
    assert [app.test_client().get("/two").text for _ in range(3)] == ["2", "0", "0"]


@pytest.mark.parametrize("counted, third", [(200, 500), (201, 500), (299, 500), (302, 429), (401, 429)])
def test_an_exception_counts_only_if_no_success_does(fresh: Fresh, counted: int, third: int) -> None:
    app = Flask("shop")
    app.get("/")(flask.Limiter(fresh(Client), "2/h", counts=lambda status: status == counted)(lambda: 1 / 0))
    assert [app.test_client().get("/").status_code for _ in range(3)] == [500, 500, third]


def home():
    return "served"


@pytest.mark.parametrize("reserve, unsettled", [(False, 0), (True, 10)])
def test_a_counted_request_is_settled_unless_it_has_an_estimate(node: str, reserve: bool, unsettled: int) -> None:
    app, user, errors = Flask("shop"), uuid.uuid4().hex, list[Exception]()
    weir = Client(node, domain="site", timeout=10, on_error=errors.append)
    limiter = flask.Limiter(weir, attributes=lambda _: {"user": user, "tokens": 10}, reserve=reserve,
                            counts=lambda status: status == 200)
    app.get("/budget")(limiter(home))
    with app.test_client().get("/budget") as response:
        assert response.status_code == 200
    eventually(lambda: [(row.used, row.unsettled) for row in weir.usage(user).rows], [(10, unsettled)])
    assert not errors


@pytest.mark.skipif(not hasattr(routing, "iter_route_contexts"), reason="older routers do not pass mounts on")
def test_mounts_in_an_included_router_count_apart(fresh):
    app, router, limiter = FastAPI(), APIRouter(), fastapi.Limiter(fresh(AsyncClient), "1/h")
    for prefix in ("/a", "/b"):
        mounted = FastAPI(dependencies=[Depends(limiter)])
        mounted.get("/")(home)
        router.mount(prefix, mounted)
    app.include_router(router, prefix="/v1")
    assert [call(app, path) for path in ("/v1/a/", "/v1/b/", "/v1/a/", "/v1/b/")] == [200, 200, 429, 429]


@pytest.mark.parametrize("layout", ["plain", "included", "below an application"])
def test_mounted_routers_from_one_factory_count_apart(fresh, layout):
    app, limiter = FastAPI(), fastapi.Limiter(fresh(AsyncClient), "1/h")
    parent, root = (FastAPI(), "/v1") if layout == "below an application" else (app, "")
    for prefix in ("/a", "/b/{tenant}"):
        router = APIRouter(dependencies=[Depends(limiter)])
        router.get("/")(home)
        if layout == "included":
            inner, router = router, APIRouter()
            router.include_router(inner)
        parent.mount(prefix, router)
    if root:
        app.mount(root, parent)
    assert [call(app, root + path) for path in ("/a/", "/b/1/", "/a/", "/b/2/")] == [200, 200, 429, 429]


@pytest.mark.parametrize("kind", [APIRouter, FastAPI])
def test_one_router_that_is_mounted_twice_counts_apart(fresh, kind):
    app, router = FastAPI(), kind(dependencies=[Depends(fastapi.Limiter(fresh(AsyncClient), "1/h"))])
    router.get("/")(home)
    for prefix in ("/a", "/b/{tenant}"):
        app.mount(prefix, router)
    assert [call(app, path) for path in ("/a/", "/b/1/", "/a/", "/b/2/")] == [200, 200, 429, 429]


@pytest.mark.parametrize("kind", [APIRouter, FastAPI])
@pytest.mark.parametrize("one_router", [False, True])
def test_the_routers_of_two_hosts_count_apart(fresh, kind, one_router):
    app, limiter = FastAPI(), fastapi.Limiter(fresh(AsyncClient), "1/h")
    routers = [kind(dependencies=[Depends(limiter)]) for _ in range(2)]
    for host, router in ("a.example", routers[0]), ("{tenant}.b.example", routers[0 if one_router else 1]):
        router.get("/")(home)
        app.host(host, router)

    def at(host):
        return call(lambda scope, *rest: app({**scope, "headers": [(b"host", host.encode())]}, *rest), "/")

    assert list(map(at, ["a.example", "1.b.example:8443", "a.example:8443", "2.b.example"])) == [200, 200, 429, 429]


@pytest.mark.parametrize("kind", [Flask, Blueprint])
@pytest.mark.parametrize("between", [lambda view: view, lambda view: functools.wraps(view)(lambda: view())])
def test_a_limiter_above_its_route_is_refused_in_flask(kind, between):
    app = Flask("shop") if kind is Flask else Blueprint("shop", __name__)
    with pytest.raises(TypeError, match="report without its limit: put the limiter below"):
        @flask.Limiter(UnlimitedClient(), "1/h")
        @between
        @app.get("/")
        def report():
            return "served"


def test_a_flask_view_may_have_routes_with_and_without_a_limit(fresh):
    app, limiter = Flask("shop"), flask.Limiter(fresh(Client), "1/h")

    @app.get("/free")
    def report():
        return "served"

    app.get("/limited", endpoint="limited")(limiter(report))
    assert [app.test_client().get(path).status_code for path in ["/free", "/limited"] * 2] == [200, 200, 200, 429]


def test_limiters_that_are_made_while_serving_share_a_count_and_warn(fresh):
    weir, statuses = fresh(Client), []
    for _ in range(3):
        app = wsgi.Limiter(weir, "1/h")(lambda environ, start: start("200 OK", []))
        app({"REQUEST_METHOD": "GET", "REMOTE_ADDR": "192.0.2.1"}, lambda status, *rest: statuses.append(status[:3]))
    assert statuses == ["200", "429", "429"] and "several limiters share the count" in str(weir.errors)


@pytest.mark.parametrize("status", [200, 500])
@pytest.mark.parametrize("use", [lambda result: result, lambda result: {"data": result.upper()}, lambda _: "other"])
def test_a_denial_passes_the_decorators_of_a_flask_view(fresh, use, status):
    cross_origin = pytest.importorskip("flask_cors", reason="the oldest frameworks lack it").cross_origin

    def catching(view):
        @functools.wraps(view)
        def catch():
            try:
                return use(view())
            except Exception:
                return "failed", status
        return catch

    app = Flask(__name__)
    app.get("/")(catching(cross_origin()(flask.Limiter(fresh(Client), "1/h")(home))))
    _, denied = [app.test_client().get("/") for _ in range(2)]
    assert (denied.status_code, denied.headers["Access-Control-Allow-Origin"]) == (429, "*")
    assert len(denied.headers.getlist("Retry-After")) == 1


def test_preflights_use_up_no_rate_in_flask(fresh):
    app = Flask(__name__)
    flask.Limiter(fresh(Client), "4/h").init_app(app)
    app.post("/")(home)
    app.add_url_rule("/own", "own", home, methods=["OPTIONS"])
    statuses = [app.test_client().open("/", method=method, headers=PREFLIGHT).status_code
                for method in ["OPTIONS", "POST"] * 5]
    assert statuses == [200] * 9 + [429]
    assert app.test_client().options("/own", headers=PREFLIGHT).status_code == 429


@pytest.mark.parametrize("cors, want", [(True, [200] * 9 + [429]), (False, [405, 200] * 2 + [429] * 6)])
def test_preflights_use_up_no_rate_in_asgi(fresh, cors, want):
    app = FastAPI()
    app.post("/")(home)
    if cors:
        app.add_middleware(CORSMiddleware, allow_origins=["*"], allow_methods=["*"])
    app.add_middleware(asgi.Limiter(fresh(AsyncClient), "4/h"))
    assert [call(app, "/", method, PREFLIGHT) for method in ["OPTIONS", "POST"] * 5] == want


@pytest.mark.parametrize("header, second", [
    ({"Cookie": "session=1"}, 429), ({"Content-Length": "3"}, 429), ({"Transfer-Encoding": "chunked"}, 429),
    ({"Content-Length": "0"}, 200),
])
def test_a_request_with_a_cookie_or_a_body_is_no_preflight(fresh: Fresh, header: dict[str, str], second: int) -> None:
    app = FastAPI()
    app.post("/")(home)
    app.add_middleware(CORSMiddleware, allow_origins=["*"], allow_methods=["*"])
    app.add_middleware(asgi.Limiter(fresh(AsyncClient), "1/h"))
    assert [call(app, "/", "OPTIONS", PREFLIGHT | header), call(app, "/", "POST")] == [200, second]


def test_middleware_around_the_application_shares_its_state(fresh):
    app, found = FastAPI(), []

    @app.get("/", dependencies=[Depends(fastapi.Limiter(fresh(AsyncClient), "1/h"))])
    def sign_in(request: Request):
        request.state.user = "ann"

    async def logged(scope, receive, send):
        state = Request(scope).state
        await app(scope, receive, send)
        found.append(state.user)

    assert (call(logged), found) == (200, ["ann"])


def test_methods(fresh):
    app, weir = Flask(__name__), fresh(Client)
    view = flask.Limiter(weir, "1/h", methods=["get"])(flask.Limiter(weir, "1/h", methods=["POST"])(home))
    app.add_url_rule("/", "home", view, methods=["GET", "POST", "PUT"])
    methods = ["PUT", "PUT", "GET", "POST", "HEAD", "POST"]
    assert [app.test_client().open("/", method=method).status_code for method in methods] == [200] * 4 + [429] * 2
    with pytest.raises(ValueError, match="give methods"):
        flask.Limiter(weir, "1/h", methods=["GET, POST"])


def test_unlimited_clients_need_no_node(caplog):
    weir, subject, app = UnlimitedClient(), {"user": "ann"}, FastAPI()
    limiter = fastapi.Limiter(AsyncUnlimitedClient(), ["1/h", "1/d"], counts=lambda status: False, reserve=True)
    app.get("/")(lambda admission=Depends(limiter): admission.set_cost(5))
    assert {call(app) for _ in range(25)} == {200}
    assert all(weir.limit("ann", "1/h") and weir.check(subject) for _ in range(25))
    assert weir.send(subject, home, policy="any", cost=len) == "served"
    assert weir.reserve(subject).settle(1) == weir.usage("ann").rows == [] and weir.pause(subject, "any", 1) == 0
    weir.close()
    assert not caplog.text


@pytest.mark.parametrize("address", ["192.0.2.1", "::ffff:192.0.2.1", "2001:DB8::7"])
def test_code_reaches_a_count_by_address(fresh: Fresh, address: str) -> None:
    app, weir = Flask("shop"), fresh(Client)
    app.get("/")(flask.Limiter(weir, "1/h", name="login")(home))
    for change, want in (weir.check, 429), (weir.reset, 200):
        change(Limit(address_key(address), "1/h", name="login"))
        assert app.test_client().get("/", environ_base={"REMOTE_ADDR": address}).status_code == want


@pytest.mark.parametrize("reserve", [False, True])
def test_calls_below_the_same_limiter_count(fresh: Fresh, reserve: bool) -> None:
    app, limiter = Flask("shop"), flask.Limiter(fresh(Client), "3/h", name="rows", reserve=reserve)
    limiter.init_app(app)
    app.get("/")(lambda: str(served_of_twenty(limiter(home))))
    assert app.test_client().get("/").text == "3"


@pytest.mark.parametrize("options", [{}, {"name": "api"}, {"counts": lambda status: status == 200}])
@pytest.mark.parametrize("layout", ["nested blueprints", "application and blueprint", "application twice"])
def test_one_limiter_on_several_blueprints_counts_once(fresh: Fresh, options: dict[str, Any], layout: str) -> None:
    app, api, items = Flask("shop"), Blueprint("api", __name__), Blueprint("items", __name__)
    limiter = flask.Limiter(fresh(Client), "4/h", **options)
    for level in {"nested blueprints": (api, items), "application and blueprint": (app, api)}.get(layout, (app, app)):
        limiter.init_app(level)
    items.get("/")(home)
    api.register_blueprint(items)
    app.register_blueprint(api)
    assert [app.test_client().get("/").status_code for _ in range(5)] == [200] * 4 + [429]


@pytest.mark.parametrize("limiters, left", [(1, 99), (2, 98)])
def test_a_policy_counts_once_for_each_limiter(node: str, limiters: int, left: int) -> None:
    app, weir = Flask("shop"), Client(node, domain="site", timeout=10)
    budget = {"user": uuid.uuid4(), "path": "/budget", "tokens": 1}
    view = home
    for _ in range(limiters):
        limiter = flask.Limiter(weir, attributes=lambda request: budget)
        limiter.init_app(app)
        view = limiter(view)
    app.get("/")(view)
    assert (app.test_client().get("/").status_code, weir.peek(budget).remaining) == (200, left)


@pytest.mark.parametrize("options", [{}, {"name": "api"}])
@pytest.mark.parametrize("again", [
    Depends, lambda limiter: Depends(limiter, use_cache=False), lambda limiter: Security(limiter, scopes=["read"]),
])
def test_one_dependency_on_a_router_and_its_route_counts_once(fresh: Fresh, options: dict[str, Any], again) -> None:
    app, limiter = FastAPI(), fastapi.Limiter(fresh(AsyncClient), "4/h", **options)
    router = APIRouter(dependencies=[Depends(limiter)])
    router.get("/", dependencies=[again(limiter)])(home)
    app.include_router(router)
    assert [call(app) for _ in range(5)] == [200] * 4 + [429]


def test_calls_below_the_same_dependency_count(fresh: Fresh) -> None:
    app, limiter, left = FastAPI(), fastapi.Limiter(fresh(AsyncClient), "9/h"), []

    @app.get("/", dependencies=[Depends(limiter)])
    async def batch(request: Request) -> None:
        for _ in range(3):
            async with contextlib.asynccontextmanager(limiter.__call__)(request, None) as admission:
                left.append(admission.verdict.remaining)

    assert (call(app), left) == (200, [7, 6, 5])


def test_a_long_raw_path_keeps_its_segments(node: str) -> None:
    long = "x" * 3000
    with Client(node, domain="site", timeout=10) as weir:
        for last, allowed in [("export", False), ("issues", True)]:
            attributes = {"path": f"/projects/a/{long}/{last}", "weir.raw_path": f"/projects/a%2F{long}/{last}"}
            assert weir.check(attributes).allowed == allowed


def test_each_route_that_a_handler_calls_counts(fresh: Fresh) -> None:
    app, limiter, served = FastAPI(), fastapi.Limiter(fresh(AsyncClient), "5/h"), list[bool]()
    app.get("/login", dependencies=[Depends(limiter)])(lambda: served.append(True))

    async def ignore(message: object) -> None:
        pass

    @app.get("/")
    async def batch(request: Request) -> None:
        for _ in range(20):
            await app(dict(request.scope, path="/login"), request.receive, ignore)

    assert (call(app), len(served)) == (200, 5)


def test_one_limiter_on_an_application_and_its_mount_counts_once(fresh: Fresh) -> None:
    app, mounted, limiter = FastAPI(), FastAPI(), asgi.Limiter(fresh(AsyncClient), "4/h")
    mounted.get("/")(home)
    app.mount("/api", mounted)
    for level in (app, mounted):
        level.add_middleware(limiter)
    assert [call(app, "/api/") for _ in range(5)] == [200] * 4 + [429]


@pytest.mark.parametrize("concurrent", [False, True])
def test_each_asgi_application_that_a_handler_calls_counts(fresh: Fresh, concurrent: bool) -> None:
    app, limiter, served = FastAPI(), asgi.Limiter(fresh(AsyncClient), "3/h"), []

    async def ignore(message):
        pass

    @app.get("/")
    async def batch(request: Request) -> None:
        tasks, finish = [], asyncio.Event()
        for _ in range(20):
            decided = asyncio.Event()

            async def part(scope, receive, send):
                served.append(scope)
                decided.set()
                if concurrent:
                    await finish.wait()

            tasks.append(asyncio.create_task(limiter(part)(request.scope, None, ignore)))
            tasks[-1].add_done_callback(lambda task, decided=decided: decided.set())
            await decided.wait()
        finish.set()
        await asyncio.gather(*tasks)

    assert (call(app), len(served)) == (200, 3)


def wsgi_part():
    """Returns a new WSGI application."""

    def part(environ, start):
        start("200 OK", [])
        return [b"served"]

    return part


def test_one_limiter_around_a_wsgi_generator_counts_once(fresh: Fresh) -> None:
    limiter = wsgi.Limiter(fresh(Client), "4/h")

    def lazy(environ, start):
        yield from limiter(wsgi_part())(environ, start)

    responses = [Browser(limiter(lazy)).get("/") for _ in range(5)]
    assert [response.status_code for response in responses] == [200] * 4 + [429]
    assert len(responses[0].headers.getlist("RateLimit")) == 1


@pytest.mark.parametrize("below_the_limiter", [False, True])
def test_each_wsgi_application_that_a_handler_calls_counts(fresh: Fresh, below_the_limiter: bool) -> None:
    limiter = wsgi.Limiter(fresh(Client), "3/h")

    def batch(environ, start):
        parts = [part for _ in range(20) for part in limiter(wsgi_part())(environ, lambda *head: None)]
        start("200 OK", [])
        return parts

    assert Browser(limiter(batch) if below_the_limiter else batch).get("/").text.count("served") == 3


@pytest.mark.parametrize("handled, path, status", [
    (404, "/unknown", 404), (ZeroDivisionError, "/fails", 400), (500, "/fails", 500),
])
@pytest.mark.parametrize("form", ["handler", "helper of the handler", "handler of a blueprint"])
def test_a_limited_error_handler_denies(fresh: Fresh, handled: Any, path: str, status: int, form: str) -> None:
    app, pages = Flask("shop"), Blueprint("pages", __name__)
    app.get("/fails")(lambda: 1 / 0)
    page = flask.Limiter(fresh(Client), "2/h")(lambda error: ("failed", status))
    register = pages.app_errorhandler if form == "handler of a blueprint" else app.errorhandler
    register(handled)((lambda error: page(error)) if form == "helper of the handler" else page)
    app.register_blueprint(pages)
    responses = [app.test_client().get(path) for _ in range(4)]
    assert [response.status_code for response in responses] == [status, status, 429, 429]
    assert len(responses[-1].headers.getlist("Retry-After")) == 1


@pytest.mark.parametrize("hook, function", [("before_request", lambda: None), ("after_request", lambda made: made)])
def test_a_limited_hook_denies(fresh: Fresh, hook: str, function: Any) -> None:
    app = Flask("shop")
    app.get("/")(home)
    getattr(app, hook)(flask.Limiter(fresh(Client), "2/h")(function))
    assert [app.test_client().get("/").status_code for _ in range(3)] == [200, 200, 429]


@pytest.mark.parametrize("caller", ["handler of 404", "handler of 500", "after_request", "get"])
def test_a_denied_function_stops_its_caller_in_flask(fresh: Fresh, caller: str) -> None:
    app, limiter, done = Flask("shop"), flask.Limiter(fresh(Client), "2/h"), []
    guard = limiter(lambda: None)

    def work(made: Any) -> Any:
        guard()
        done.append(True)
        return made if caller == "after_request" else ("handled", 400)

    class Orders(MethodView):
        post = limiter(lambda self: "posted")

        def get(self):
            self.post()
            done.append(True)
            return "served"

    if caller == "get":
        app.add_url_rule("/", view_func=Orders.as_view("orders"))
    elif caller == "after_request":
        app.get("/")(home)
        app.after_request(work)
    else:
        app.errorhandler(int(caller[-3:]))(work)
        if caller == "handler of 500":
            app.get("/")(lambda: 1 / 0)
    statuses = [app.test_client().get("/").status_code for _ in range(5)]
    assert (len(done), statuses[2:]) == (2, [429] * 3)


def answering_500(view):
    """Turns any exception into status 500. Unlike most decorators, it hides the function that it wraps."""

    def catch(*args):
        try:
            return view(*args)
        except Exception:
            return "failed", 500

    return catch


def with_header(view):
    @functools.wraps(view)
    def add(*args):
        response = make_response(view(*args))
        response.access_control_allow_origin = "*"
        return response

    return add


@pytest.mark.parametrize("decorator", [answering_500, with_header])
@pytest.mark.parametrize("method", ["GET", "HEAD"])
@pytest.mark.parametrize("form", ["get", "inherited get", "dispatch_request", "decorators", "bound method"])
def test_a_denial_passes_the_decorators_of_a_flask_class(fresh: Fresh, decorator: Any, method: str, form: str) -> None:
    app, limiter = Flask("shop"), flask.Limiter(fresh(Client), "2/h")

    class Orders(MethodView):
        get = decorator(limiter(lambda self: "served"))

    class Inherited(Orders):
        pass

    class Page(View):
        dispatch_request = decorator(limiter(lambda self: "served"))

    class Decorated(MethodView):
        decorators = [limiter, decorator]
        get = staticmethod(home)

    class Resource(MethodView):
        def get(self):
            return "served"

        def dispatch_request(self):  # as method_decorators of Flask-RESTful does
            return decorator(limiter(self.get))()

    views = {"get": Orders, "inherited get": Inherited, "dispatch_request": Page, "decorators": Decorated}
    app.add_url_rule("/", view_func=views.get(form, Resource).as_view("orders"))
    responses = [app.test_client().open("/", method=method) for _ in range(3)]
    assert [response.status_code for response in responses] == [200, 200, 429]
    assert decorator is answering_500 or responses[-1].access_control_allow_origin == "*"


def test_a_crash_after_a_caught_denial_stays_status_500(fresh: Fresh) -> None:
    app, resolve = Flask("shop"), flask.Limiter(fresh(Client), "2/h")(home)
    app.get("/")(lambda: served_of_twenty(resolve) / 0)
    assert app.test_client().get("/").status_code == 500


def test_a_served_request_is_freed_without_the_garbage_collector(fresh):
    weir, seen = fresh(AsyncClient), []

    async def page(scope, receive, send):
        seen.append(weakref.ref(scope["state"]["weir"].verdict))
        await PlainTextResponse("ok")(scope, receive, send)

    async def serve():
        async with weir:
            await headers_of(asgi.Limiter(weir, "4/h")(page))
            await asyncio.sleep(0)  # the event loop lets go of the batch's task
            return seen[0]()

    gc.disable()
    try:
        assert asyncio.run(serve()) is None
    finally:
        gc.enable()
