"""Django applications that use their framework in one particular way. They are called without a server."""

import asyncio
import contextlib
import io
import threading
import types
import uuid
from collections.abc import Callable

import django
import pytest
from django.conf import settings
from django.conf.urls.i18n import i18n_patterns
from django.core.handlers.asgi import ASGIHandler
from django.http import FileResponse, HttpRequest, HttpResponse, StreamingHttpResponse
from django.test import Client as Browser
from django.test import override_settings
from django.urls import path
from django.utils import translation
from django.utils.decorators import method_decorator
from django.utils.functional import lazy
from django.views import View
from stage import eventually
from weir_client import Client, Limit
from weir_client.django import Limiter, admission_of

settings.configure(SECRET_KEY="test", ALLOWED_HOSTS=["*"])
django.setup()
LOCALE = "django.middleware.locale.LocaleMiddleware"


@contextlib.contextmanager
def site(patterns, *middleware, **handlers):
    urls = types.ModuleType(uuid.uuid4().hex)
    vars(urls).update(urlpatterns=patterns, **handlers)
    with override_settings(ROOT_URLCONF=urls, MIDDLEWARE=middleware), translation.override("en-us"):
        yield Browser()


def home(request):
    return HttpResponse("served")


def test_each_call_of_a_limiter_in_a_request_counts(fresh: Callable[[type], Client]) -> None:
    resolve = Limiter(fresh(Client), "3/h")(home)

    def batch(request: HttpRequest) -> HttpResponse:
        return HttpResponse([resolve(request).status_code for _ in range(20)].count(200))

    with site([path("", batch)]) as browser:
        assert [browser.get("/").content for _ in range(2)] == [b"3", b"0"]


def test_a_route_has_one_count_in_all_languages(fresh):
    weir = fresh(Client)
    login = lazy(lambda: "anmelden" if translation.get_language() == "de" else "login", str)()
    with site(i18n_patterns(path(login, Limiter(weir, "2/h", key=lambda request: "ann")(home))), LOCALE) as browser:
        statuses = [browser.get(target).status_code for target in ("/de/anmelden", "/fr/login", "/en/login")]
    assert statuses == [200, 200, 429]
    assert not weir.peek(Limit("test_django.home en/login test_django.home ann", "2/h"))  # the name that releases gave


def test_a_policy_that_a_language_misses_is_named(node):
    errors = []
    with Client(node, domain="site", timeout=10, on_error=errors.append) as weir:
        with site(i18n_patterns(path("own", Limiter(weir)(home))), LOCALE) as browser:
            assert browser.get("/de/own").status_code == 200
    assert "policy own matches '/own'" in str(errors)


@pytest.mark.parametrize("form", ["function", "as_view", "dispatch", "get"])
@pytest.mark.parametrize("server", ["wsgi", "asgi"])
def test_async_views(fresh, form, server):
    limiter = Limiter(fresh(Client), "2/h")

    async def function(request):
        await asyncio.sleep(0)
        return HttpResponse(str(admission_of(request).verdict.remaining))

    class Page(View):
        async def get(self, request):
            return await function(request)

    if form in ("dispatch", "get"):
        view = method_decorator(limiter, name=form)(Page).as_view()
    else:
        view = limiter(function if form == "function" else Page.as_view())
    with site([path("", view)]) as browser:
        def get():
            return browser.get("/") if server == "wsgi" else asyncio.run(django.test.AsyncClient().get("/"))

        assert [get().content, get().content, get().status_code] == [b"1", b"0", 429]


def test_a_stream_that_is_replaced_ends(node):
    weir, user = Client(node, domain="site", timeout=10), uuid.uuid4()
    budget, slot = {"user": user, "path": "/budget", "tokens": 90}, {"user": user, "path": "/slot"}

    @Limiter(weir, attributes=lambda request: slot)
    @Limiter(weir, attributes=lambda request: budget, reserve=True)
    def view(request):
        request.weir.set_cost(7)
        return FileResponse(io.BytesIO(b"served"), headers={"ETag": '"a"'})

    with site([path("", view)], "django.middleware.http.ConditionalGetMiddleware") as browser:
        assert browser.get("/", HTTP_IF_NONE_MATCH='"a"').status_code == 304
    assert (weir.peek(budget).remaining, weir.peek(slot).remaining) == (93, 1)


def test_a_stream_ends_if_the_client_has_left_before_the_view_returns(node):
    weir, user = Client(node, domain="site", timeout=10), uuid.uuid4()
    budget, slot = {"user": user, "path": "/budget", "tokens": 90}, {"user": user, "path": "/slot"}
    began, left = threading.Event(), threading.Event()

    @Limiter(weir, attributes=lambda request: slot)
    @Limiter(weir, attributes=lambda request: budget, reserve=True)
    def view(request):
        request.weir.set_cost(7)
        began.set()
        left.wait(30)
        return StreamingHttpResponse(iter([b"served"]))

    messages = [{"type": "http.request"}]

    async def receive():
        if messages:
            return messages.pop()
        await asyncio.to_thread(began.wait, 30)
        asyncio.get_running_loop().call_later(0.1, left.set)
        return {"type": "http.disconnect"}

    with site([path("", view)]):
        asyncio.run(ASGIHandler()({"type": "http", "method": "GET", "path": "/", "headers": []}, receive, None))
    eventually(lambda: (weir.peek(budget).remaining, weir.peek(slot).remaining), (93, 1), patience=5)


def test_operations_of_ninja_count_apart(fresh):
    pytest.importorskip("ninja", reason="it needs Pydantic 2, which the oldest frameworks lack")
    from ninja import NinjaAPI, Router
    from ninja.decorators import decorate_view

    weir, api = fresh(Client), NinjaAPI(urls_namespace=uuid.uuid4().hex)
    limiter = Limiter(weir, "1/h")
    for prefix in ("a", "b"):
        router = Router()
        for method in (router.get, router.post):
            method("/")(decorate_view(limiter)(lambda request: "served"))
        api.add_router(prefix, router)
    with site([path("", api.urls)]) as browser:
        for status in (200, 429):
            assert {send(target).status_code for send in (browser.get, browser.post) for target in ("/a/", "/b/")} == \
                {status}


def test_the_options_of_a_view_use_up_no_rate(fresh):
    class Page(View):
        post = staticmethod(home)

    with site([path("", Limiter(fresh(Client), "2/h")(Page.as_view()))]) as browser:
        assert [browser.generic(method, "/").status_code for method in ["OPTIONS", "POST"] * 3] == [200] * 5 + [429]


@pytest.mark.parametrize("server", ["wsgi", "asgi"])
def test_one_limiter_in_middleware_and_on_a_class_counts_once(fresh, monkeypatch, server):
    limiter = Limiter(fresh(Client), "4/h", name="api")
    monkeypatch.setitem(globals(), "limiter", limiter)

    @method_decorator(limiter, name="dispatch")
    class Page(View):
        @method_decorator(limiter)
        def get(self, request):
            return home(request)

    with site([path("", limiter(Page.as_view()))], f"{__name__}.limiter") as browser:
        def get():
            return browser.get("/") if server == "wsgi" else asyncio.run(django.test.AsyncClient().get("/"))

        assert [get().status_code for _ in range(5)] == [200] * 4 + [429]


def test_each_view_that_a_view_calls_counts(fresh):
    limiter = Limiter(fresh(Client), "3/h", name="rows")
    parts = [limiter(lambda request: home(request)) for _ in range(20)]

    @limiter
    def batch(request):
        return HttpResponse([part(request).status_code for part in parts].count(200))

    with site([path("", batch)]) as browser:
        assert browser.get("/").content == b"3"


@pytest.mark.parametrize("handler, target, status", [("handler404", "/unknown", 404), ("handler500", "/fails", 500)])
def test_a_limited_error_handler_denies(fresh, handler, target, status):
    page = Limiter(fresh(Client), "2/h")(lambda request, exception=None: HttpResponse(status=status))
    with site([path("fails", lambda request: 1 / 0)], **{handler: page}) as browser:
        browser.raise_request_exception = False
        assert [browser.get(target).status_code for _ in range(3)] == [status, status, 429]
