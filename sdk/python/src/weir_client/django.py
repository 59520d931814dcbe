"""Limits for Django: name a Limiter(client) in MIDDLEWARE, or put @Limiter(client, "10/m") before a view."""

import asyncio
import functools
from collections.abc import Callable
from typing import Any

from django.core.handlers import exception
from django.http import HttpResponse

from ._admission import VISIT, Visit
from ._gate import Gate, route_of
from ._io import run
from .wsgi import _seen

_SERVING = "weir.django"  # the key in META of the Visit whose outermost limiter has not returned yet
_FAILED = "weir.django.failed"  # the key of a Visit whose view has raised an exception


def _respond(visit: Visit, response: Any) -> Any:
    for name, value in visit.respond(response.status_code, response.items()):
        stacked = name.startswith("RateLimit") and name in response
        response[name] = f"{response[name]}, {value}" if stacked else value
    return response


def _end(visit: Visit, response: Any) -> Any:
    _respond(visit, response)
    close = response.close

    def close_and_end() -> None:
        try:
            close()
        finally:
            run(visit.end())

    if response.streaming:
        response.close = close_and_end
    else:
        run(visit.end())
    return response


def _ending(make_response: Callable[..., Any]) -> Callable[..., Any]:
    """Wraps a function that makes the response to a failed request, so that counts sees its status."""

    @functools.wraps(make_response)
    def ending(request: Any, /, *args: Any, **kwargs: Any) -> Any:
        response = make_response(request, *args, **kwargs)
        visit = request.META.pop(_FAILED, None)
        return _end(visit, response) if visit else response

    return ending


@functools.cache
def _follow_exceptions() -> None:
    exception.response_for_exception = _ending(exception.response_for_exception)


def _route(request: Any, view: object) -> str:
    match = request.resolver_match
    if match is None:  # middleware runs before the URL is resolved
        return ""
    # Patterns with one name, as for the suffixes of Django REST framework, are one route.
    return f"{route_of(match.func)} {match.view_name if match.url_name else match.route} {route_of(view)}"


class Limiter(Gate[Any]):
    """Hooks get Django's request, and views find their Admission in request.weir. List it after CORS middleware."""

    def prepare(self) -> None:
        _follow_exceptions()

    def __call__(self, view: Callable[..., Any]) -> Callable[..., Any]:
        if asyncio.iscoroutinefunction(view):
            raise TypeError("weir: limit async views through MIDDLEWARE or weir_client.asgi")

        @functools.wraps(view)
        def limited(request: Any, /, *args: Any, **kwargs: Any) -> Any:
            meta = request.META
            if _SERVING in meta:
                return _respond(meta[_SERVING], self._serve(meta[_SERVING], view, request, args, kwargs))
            outer = meta.get(VISIT) or getattr(request, "scope", {}).get(VISIT)
            visit = meta[_SERVING] = meta[VISIT] = Visit(request.method, outer)
            try:
                return _end(visit, self._serve(visit, view, request, args, kwargs))
            except BaseException:
                visit.status, meta[_FAILED] = 0, visit
                api_view = getattr(request, "parser_context", {}).get("view")  # of Django REST framework
                if api_view:
                    api_view.finalize_response = _ending(api_view.finalize_response)
                run(visit.end())  # the request stays counted unless its status becomes known
                raise
            finally:
                del meta[_SERVING]

        return limited

    def _serve(self, visit: Visit, view: Callable[..., Any], request: Any, args: Any, kwargs: Any) -> Any:
        seen = _seen(request.META, request.path, request.path.removesuffix(request.path_info))
        admission = request.weir = run(self.admit(request, visit, seen, _route(request, view)))
        if admission.verdict:
            return view(request, *args, **kwargs)
        status, content_type, body = admission._denial()
        return run(self.own_denial(request, admission.verdict)) or HttpResponse(body, content_type, status)
