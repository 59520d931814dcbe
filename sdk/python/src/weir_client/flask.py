"""Limits for Flask: Limiter(client).init_app(app), or @Limiter(client, "10/m") below a route's decorator.

The check runs inside Flask, so it sees the address from ProxyFix, and after_request adds CORS fields to denials.
"""

import functools
from collections.abc import Callable
from typing import Any

from flask import Flask, Request, Response, after_this_request, current_app, g, request

from ._fields import denial
from ._gate import Admission, Gate, route_of
from ._io import run
from .wsgi import _seen


def _respond(admission: Admission, response: Response) -> Response:
    response.headers.extend(admission.fields)
    admission._respond(response.status_code, response.headers.items())
    if admission._open and response.is_streamed and response.status_code < 400:
        response.direct_passthrough = False  # Werkzeug would skip call_on_close for a file
        response.call_on_close(lambda: run(admission._end()))
    else:
        run(admission._end())
    return response


def _tear_down(error: BaseException | None) -> None:
    if error is not None:  # the response may never be made, or never be closed
        for admission in request.environ.get("weir.admissions", ()):
            run(admission._end(failed=True))


class Limiter(Gate[Request]):
    """Hooks get Flask's request, and views find their Admission in g.weir."""

    def init_app(self, app: Flask) -> None:
        """Limits all requests of an application."""
        app.before_request(self._before)
        app.teardown_request(_tear_down)

    def __call__(self, view: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(view)
        def limited(*args: Any, **kwargs: Any) -> Any:
            refusal = self._before(route_of(view))
            if refusal is not None:
                return refusal
            try:
                try:
                    return current_app.ensure_sync(view)(*args, **kwargs)
                except Exception as error:  # an error handler may turn it into a status that counts
                    return current_app.handle_user_exception(error)
            except BaseException as unhandled:
                _tear_down(unhandled)
                raise

        return limited

    def _before(self, route: str = "") -> Any:
        admission = g.weir = run(self.admit(request, _seen(request.environ), route))
        request.environ.setdefault("weir.admissions", []).append(admission)
        after_this_request(functools.partial(_respond, admission))
        if admission.verdict:
            return None
        own = run(self.own_denial(request, admission.verdict))
        status, content_type, body = denial(admission.verdict)
        return Response(body, status, content_type=content_type) if own is None else own
