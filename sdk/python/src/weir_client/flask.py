"""Limits for Flask: Limiter(client).init_app(app), or @Limiter(client, "10/m") below a route's decorator.

The check runs inside Flask, so it sees the address from ProxyFix, and after_request adds CORS fields to denials.
"""

import functools
import inspect
import threading
import weakref
from collections.abc import Callable
from typing import Any, TypeVar, cast

from flask import Blueprint, Flask, Request, Response, abort, after_this_request, current_app, g, request
from werkzeug.exceptions import HTTPException

from ._admission import VISIT, Visit
from ._gate import Gate, route_of
from ._io import run
from .wsgi import _seen

_View = TypeVar("_View", bound=Callable[..., Any])
_OWN_VISIT = "weir.flask"  # the key in the environ of the Visit that this module ends
_DENIAL = "weir.flask.denial"  # the key in the environ of a denial that was returned
_RAISED = "weir.flask.raised"  # the key in the environ of a denial that was raised
_following = threading.Lock()
_routed: weakref.WeakSet[Any] = weakref.WeakSet()  # the functions that routes have taken as their views


def _record_views(scaffold: Any) -> None:
    """Has Flask or Blueprint add the view of each route to _routed."""
    add = scaffold.add_url_rule

    @functools.wraps(add)
    def add_url_rule(self: Any, rule: str, endpoint: Any = None, view_func: Any = None, *args: Any,
                     **kwargs: Any) -> Any:
        if inspect.isfunction(view_func):
            _routed.add(view_func)
        return add(self, rule, endpoint, view_func, *args, **kwargs)

    scaffold.add_url_rule = add_url_rule


_record_views(Flask)
_record_views(Blueprint)


def _is_above_its_route(view: Callable[..., Any]) -> bool:
    """Reports whether a route has taken a function whose decorators are still being applied.

    A function that has its name already may serve one route with a limit and another without.
    """
    taken = inspect.unwrap(view, stop=_routed.__contains__)
    if taken not in _routed:
        return False
    function, frame = inspect.unwrap(taken), inspect.currentframe()
    if not inspect.isfunction(function) or function.__name__ == "<lambda>":
        return False
    while frame and not any(constant is function.__code__ for constant in frame.f_code.co_consts):
        frame = frame.f_back
    if not frame:
        return False
    named = frame.f_locals.get(function.__name__, frame.f_globals.get(function.__name__))
    return not callable(named) or inspect.unwrap(named) is not function


def _respond(visit: Visit, response: Response) -> Response:
    response.headers.extend(visit.respond(response.status_code, response.headers.items()))
    return response


def _innermost(function: Callable[..., Any]) -> object:
    function = inspect.unwrap(function)
    return getattr(function, "__func__", function)


def _makes_response(function: Callable[..., Any]) -> bool:
    """Reports whether a function is the request's view, the method of a view class that serves it, or a hook whose
    result Flask takes as the response."""
    app = current_app
    routed = app.view_functions.get(request.endpoint or "")
    view_class = getattr(routed, "view_class", None)
    method = request.method.lower()
    if method == "head" and not hasattr(view_class, method):
        method = "get"
    known = [routed, getattr(view_class, "dispatch_request", None), getattr(view_class, method, None)]
    for scope in (None, *request.blueprints):
        known += app.after_request_funcs.get(scope, ())
        for handlers in app.error_handler_spec.get(scope, {}).values():
            known += handlers.values()
    return any(other is not None and _innermost(other) is _innermost(function) for other in known)


def _deny(function: Callable[..., Any], denial: Response) -> Response:
    """Returns the denial of a view or an error handler. Raises any other, since a caller could take it for data."""
    if not _makes_response(function):
        request.environ[_RAISED] = denial
        abort(denial)
    request.environ[_DENIAL] = denial
    return denial


def _is_raised_denial(error: Exception) -> bool:
    denial = request.environ.get(_RAISED)
    return denial is not None and isinstance(error, HTTPException) and error.response is denial


def _tear_down(error: BaseException | None) -> None:
    # A context of copy_current_request_context is torn down while the request goes on. It has another g.
    visit = request.environ.get(_OWN_VISIT) if "weir" in g else None
    if visit and (error is not None or not visit.status):  # the response may never be made, or never be closed
        run(visit.end(failed=error is not None))


def _follow(app: Flask) -> None:
    """Ends each visit with the response as it is after the error handlers and the functions of after_request."""
    finalize, handle = app.finalize_request, app.handle_exception

    def handle_or_deny(error: Exception) -> Response:
        """Responds with a denial that was raised in an error handler or a hook. Flask would respond with 500."""
        if not _is_raised_denial(error):
            try:
                return handle(error)
            except HTTPException as raised:
                if not _is_raised_denial(raised):
                    raise
        return app.finalize_request(request.environ[_RAISED], from_error_handler=True)

    def finalize_and_end(rv: Any, *args: Any, **kwargs: Any) -> Response:
        if _DENIAL in request.environ:  # a decorator may have taken it for data, or have failed on it
            made = app.make_response(rv)
            rv = made if 300 <= made.status_code < 500 else request.environ[_DENIAL]
        elif _RAISED in request.environ and not kwargs.get("from_error_handler"):  # a decorator may have caught it
            made = app.make_response(rv)
            rv = request.environ[_RAISED] if made.status_code == 500 else made
        response = finalize(rv, *args, **kwargs)
        if _OWN_VISIT not in request.environ:
            return response
        visit: Visit = request.environ[_OWN_VISIT]
        visit.raised |= bool(kwargs.get("from_error_handler"))
        _respond(visit, response)
        if visit.open and response.is_streamed and response.status_code < 400:
            response.direct_passthrough = False  # Werkzeug would skip call_on_close for a file
            response.call_on_close(lambda: run(visit.end()))
        else:
            run(visit.end())
        return response

    with _following:
        if __name__ not in app.extensions:
            app.teardown_request_funcs.setdefault(None, []).append(_tear_down)
            setattr(app, "finalize_request", finalize_and_end)
            setattr(app, "handle_exception", handle_or_deny)
            app.extensions[__name__] = True


class Limiter(Gate[Request]):
    """Hooks get Flask's request, and views find their Admission in g.weir."""

    def init_app(self, app: Flask | Blueprint) -> None:
        """Limits all requests of an application, or of a blueprint."""
        guarded = object()
        app.before_request(lambda: self._before(guarded))

    def __call__(self, view: _View) -> _View:
        if _is_above_its_route(view):
            raise TypeError(f"weir: the route has taken {route_of(view)} without its limit: "
                            "put the limiter below the route's decorator")

        @functools.wraps(view)
        def limited(*args: Any, **kwargs: Any) -> Any:
            refusal = self._before(view, f"{route_of(view)} {current_app.name} {request.endpoint}")
            if refusal is not None:
                return _deny(view, current_app.make_response(refusal))
            with g.weir._calling():
                return current_app.ensure_sync(view)(*args, **kwargs)

        return cast(_View, limited)

    def _before(self, guarded: object, route: str = "") -> Any:
        environ = request.environ
        if __name__ not in current_app.extensions:
            _follow(getattr(current_app, "_get_current_object")())
        if _OWN_VISIT not in environ:
            environ[_OWN_VISIT] = environ[VISIT] = Visit(request.method, environ.get(VISIT))
            after_this_request(functools.partial(_respond, environ[VISIT]))  # after_request may remove a cost's field
        seen = _seen(environ)
        if request.method == "OPTIONS" and getattr(request.url_rule, "provide_automatic_options", False):
            seen = seen._replace(own_preflight=True)
        admission = g.weir = run(self.admit(request, environ[_OWN_VISIT], seen, route, guarded))
        if admission.verdict:
            return None
        own = run(self.own_denial(request, admission.verdict))
        status, content_type, body = admission._denial()
        return Response(body, status, content_type=content_type) if own is None else own
