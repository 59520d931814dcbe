"""A FastAPI dependency that limits each route by itself: Depends(Limiter(client, "10/m"))."""

import inspect
import json
from collections.abc import AsyncIterator, Callable, Iterable
from typing import Any

from fastapi import HTTPException, Response, params, routing
from fastapi.exceptions import RequestValidationError
from starlette.exceptions import WebSocketException
from starlette.requests import HTTPConnection

from ._admission import VISIT, Admission, Visit
from ._gate import Gate, route_of
from .asgi import Scope, _follow_starlette, _seen

_RESOLVED = "weir.resolved"  # the key in the scope of what the dependency of key or attributes has returned


def _expanded(routes: Iterable[Any]) -> Iterable[Any]:
    # In recent versions of FastAPI, only this function leads into included routers.
    expanded: Iterable[Any] = getattr(routing, "iter_route_contexts", iter)(routes)
    return expanded


def _mounts(routes: Iterable[Any], is_target: Callable[[Iterable[Any]], bool]) -> str | None:
    """Returns the patterns of the mounts that lead to a list of routes, or None if it is not below these routes."""
    if is_target(routes):
        return ""
    for route in _expanded(routes):
        inner = getattr(route, "routes", None)
        below = None if inner is None else _mounts(inner, is_target)
        if below is not None:
            return f"{getattr(route, 'path', None) or getattr(route, 'host', '')}{below}"
    return None


def _prefix(scope: Scope) -> str:
    """Returns the patterns of the mounts that lead to the request's application, and from there to its router."""
    outermost, app, route = scope.get("router"), scope.get("app"), scope.get("route")
    own = getattr(app, "routes", ())
    to_app = to_router = None
    if getattr(app, "router", None) is not outermost:
        to_app = _mounts(getattr(outermost, "routes", ()), lambda routes: routes is own)
    if "app_root_path" in scope:  # a mount sets it
        to_router = _mounts(own, lambda routes: any(
            getattr(each, "original_route", each) is route for each in _expanded(routes)))
    return f"{to_app or ''}{to_router or ''}"


def _route(scope: Scope) -> str:
    # In recent versions of FastAPI, only this context has the prefixes of the routers that include a route.
    route = scope.get("fastapi", {}).get("effective_route_context") or scope.get("route")
    methods = ",".join(sorted(getattr(route, "methods", None) or ()))
    return f"{route_of(scope.get('endpoint'))} {methods} {_prefix(scope)}{getattr(route, 'path', '')}"


class _Token:
    """One call of a limiter by FastAPI. The dependencies of a route share a request, and a subrequest has another."""

    def __init__(self, request: HTTPConnection) -> None:
        self.request = request


async def _new_token(request: HTTPConnection) -> _Token:
    return _Token(request)


class Limiter(Gate[Any]):
    """Yields the request's Admission. Hooks get the Request or the WebSocket.

    key or attributes may be a dependency, as in key=Depends(user_id). It then runs before the limiter.
    A denial is an HTTPException, or the exception that denied returns. A WebSocket is closed instead.
    """

    blocking = False
    shares_costs = False

    def prepare(self) -> None:
        _follow_starlette()
        signature = inspect.signature(self.__call__)
        *parameters, _ = signature.parameters.values()
        # Only FastAPI passes this argument, so a handler's own calls lack it.
        parameters.append(inspect.Parameter("guarded", inspect.Parameter.KEYWORD_ONLY,
                                            default=params.Depends(_new_token, use_cache=False)))
        for option in ("key", "attributes"):
            dependency = getattr(self, option)
            if isinstance(dependency, params.Depends):
                parameters.append(inspect.Parameter("value", inspect.Parameter.KEYWORD_ONLY, default=dependency))
                setattr(self, option, lambda request: request.scope[_RESOLVED])
        self.__signature__ = signature.replace(parameters=parameters)  # FastAPI reads it

    async def __call__(self, request: HTTPConnection, response: Response, **resolved: Any) -> AsyncIterator[Admission]:
        request.scope[_RESOLVED] = resolved.get("value")
        followed = VISIT in request.scope  # it is not if this limiter was made during the first request
        visit = request.scope[VISIT] if followed else Visit(request.scope.get("method", "GET"))
        try:
            seen, route = _seen(request.scope), _route(request.scope)
            admission = await self.admit(request, visit, seen, route, resolved.get("guarded"))
            if not admission.verdict:
                raise await self._refusal(request, admission)
            for name, value in () if followed else admission.fields:
                response.headers.append(name, value)
            yield admission
        except RequestValidationError:
            visit.invalid = True
            raise
        finally:
            if not followed:
                await visit.end()

    def _leads_to(self, outer: Admission, guarded: _Token) -> bool:
        return any(isinstance(token, _Token) and token.request is guarded.request for token in outer._guarded)

    async def _refusal(self, request: HTTPConnection, admission: Admission) -> Exception:
        if request.scope["type"] == "websocket":
            return WebSocketException(1013)  # the server answers 403
        own: Exception | None = await self.own_denial(request, admission.verdict)
        if own:
            return own
        status, _, body = admission._denial()
        detail = (admission.verdict.response or {}).get("body") or json.loads(body)["detail"]
        return HTTPException(status, detail, dict(admission.fields))
