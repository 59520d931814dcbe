"""Limits for Django: name a Limiter(client) in MIDDLEWARE, or put @Limiter(client, "10/m") before a view."""

import functools
import inspect
import threading
from collections.abc import Callable
from typing import Any, TypeVar, cast

from asgiref.sync import async_to_sync, sync_to_async
from django.core.handlers import exception
from django.core.signals import request_finished
from django.http import HttpRequest, HttpResponse

from ._admission import VISIT, Admission, Visit
from ._django_routes import answers_preflight, language_prefix, route_name
from ._gate import Gate
from ._io import run
from .wsgi import _seen

_View = TypeVar("_View", bound=Callable[..., Any])
_SERVING = "weir.django"  # the key in META of the Visit whose outermost limiter has not returned yet
_FAILED = "weir.django.failed"  # the key of a Visit whose view has raised an exception
_thread = threading.local()  # its visits are those with a stream; under ASGI, each request has a thread of its own


def admission_of(request: HttpRequest) -> Admission:
    """Returns request.weir, which type checkers do not know."""
    return cast(Admission, getattr(request, "weir"))


def _respond(visit: Visit, response: Any) -> Any:
    for name, value in visit.respond(response.status_code, response.items()):
        stacked = name.startswith("RateLimit") and name in response
        response[name] = f"{response[name]}, {value}" if stacked else value
    return response


def _end(visit: Visit, request: Any, response: Any) -> Any:
    _respond(visit, response)
    if not (response.streaming and visit.open):
        run(visit.end())
        return response
    # Other middleware may replace the response, but Django closes the request with the one that it sends.
    for closed in (response, getattr(request, "_request", request)):
        closed.close = functools.partial(_close_and_end, closed.close, visit)
    if hasattr(request, "scope"):  # Django closes neither if the client has left
        vars(_thread).setdefault("visits", []).append(visit)
    return response


def _close_and_end(close: Callable[[], None], visit: Visit) -> None:
    try:
        close()
    finally:
        run(visit.end())


def _finished(**signal: Any) -> None:
    for visit in vars(_thread).pop("visits", ()):
        run(visit.end())


def _ending(make_response: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps a function that makes the response to a failed request, so that counts sees its status."""

    @functools.wraps(make_response)
    def ending(request: Any, /, *args: Any, **kwargs: Any) -> Any:
        response = make_response(request, *args, **kwargs)
        if _SERVING in request.META:
            request.META[_SERVING].raised = True
        visit = request.META.pop(_FAILED, None)
        return _end(visit, request, response) if visit else response

    return ending


@functools.cache
def _follow_django() -> None:
    exception.response_for_exception = _ending(exception.response_for_exception)
    request_finished.connect(_finished)


def _is_async(view: Any) -> bool:
    """Reports whether a view returns a coroutine, as dispatch does in a class with async methods."""
    method = getattr(view, "func", view)  # method_decorator makes a partial
    of_async_class = getattr(getattr(method, "__self__", None), "view_is_async", False)
    return inspect.iscoroutinefunction(view) or (of_async_class and method.__name__ == "dispatch")


class Limiter(Gate[Any]):
    """Hooks get Django's request, and views find their Admission in request.weir. List it after CORS middleware."""

    def prepare(self) -> None:
        _follow_django()

    def __call__(self, view: _View) -> _View:
        if not _is_async(view):
            @functools.wraps(view)
            def limited(request: Any, /, *args: Any, **kwargs: Any) -> Any:
                return self._visit(request, view, lambda: view(request, *args, **kwargs))

            return cast(_View, limited)

        @functools.wraps(view)
        async def limited_async(request: Any, /, *args: Any, **kwargs: Any) -> Any:
            async def respond() -> Any:
                return await view(request, *args, **kwargs)

            # The limiter and its hooks run in the request's thread, where they may use the database.
            return await sync_to_async(self._visit)(request, view, lambda: async_to_sync(respond)())

        return cast(_View, limited_async)

    def _visit(self, request: Any, view: object, respond: Callable[[], Any]) -> Any:
        meta = request.META
        if _SERVING in meta:
            return _respond(meta[_SERVING], self._serve(meta[_SERVING], request, view, respond))
        outer = meta.get(VISIT) or getattr(request, "scope", {}).get(VISIT)
        visit = meta[_SERVING] = meta[VISIT] = Visit(request.method, outer)
        try:
            return _end(visit, request, self._serve(visit, request, view, respond))
        except BaseException:
            visit.status, visit.raised, meta[_FAILED] = 0, True, visit
            api_view = getattr(request, "parser_context", {}).get("view")  # of Django REST framework
            if api_view:
                api_view.finalize_response = _ending(api_view.finalize_response)
            run(visit.end())  # the request stays counted unless its status becomes known
            raise
        finally:
            del meta[_SERVING]

    def _serve(self, visit: Visit, request: Any, view: object, respond: Callable[[], Any]) -> Any:
        root = request.path.removesuffix(request.path_info)
        seen = _seen(request.META, request.path, root if self.rate else root + language_prefix(request))
        if self.rate and answers_preflight(request):
            seen = seen._replace(own_preflight=True)
        route = route_name(request, view) if self.rate and not self.name else ""
        admission = request.weir = run(self.admit(request, visit, seen, route, view))
        if admission.verdict:
            with admission._calling():
                return respond()
        status, content_type, body = admission._denial()
        return run(self.own_denial(request, admission.verdict)) or HttpResponse(body, content_type, status)
