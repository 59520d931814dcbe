"""Limits for Django: name a Limiter(client) in MIDDLEWARE, or put @Limiter(client, "10/m") before a view."""

import asyncio
import functools
from collections.abc import Callable
from typing import Any

from django.core.exceptions import BadRequest, PermissionDenied, SuspiciousOperation
from django.http import Http404, HttpResponse

from ._fields import denial
from ._gate import Admission, Gate, route_of
from ._io import run
from .wsgi import _seen

# The statuses that Django gives to the exceptions of a view.
_STATUSES = {Http404: 404, PermissionDenied: 403, BadRequest: 400, SuspiciousOperation: 400, BaseException: 500}


def _respond(admission: Admission, response: Any) -> Any:
    for name, value in admission.fields:
        stacked = name.startswith("RateLimit") and name in response
        response[name] = f"{response[name]}, {value}" if stacked else value
    admission._respond(response.status_code, response.items())
    close = response.close

    def close_and_end() -> None:
        try:
            close()
        finally:
            run(admission._end())

    if response.streaming:
        response.close = close_and_end
    else:
        run(admission._end())
    return response


class Limiter(Gate[Any]):
    """Hooks get Django's request, and views find their Admission in request.weir. List it after CORS middleware."""

    def __call__(self, view: Callable[..., Any]) -> Callable[..., Any]:
        if asyncio.iscoroutinefunction(view):
            raise TypeError("weir: limit async views through MIDDLEWARE or weir_client.asgi")

        @functools.wraps(view)
        def limited(request: Any, /, *args: Any, **kwargs: Any) -> Any:
            route = route_of(view) if request.resolver_match else ""
            admission = request.weir = run(self.admit(request, _seen(request.META, request.path), route))
            if not admission.verdict:
                own = run(self.own_denial(request, admission.verdict))
                status, content_type, body = denial(admission.verdict)
                return _respond(admission, own or HttpResponse(body, content_type, status))
            try:
                return _respond(admission, view(request, *args, **kwargs))
            except BaseException as error:
                admission._status = next(status for kind, status in _STATUSES.items() if isinstance(error, kind))
                run(admission._end())
                raise

        return limited
