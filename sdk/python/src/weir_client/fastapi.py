"""A FastAPI dependency that limits each route by itself: Depends(Limiter(client, "10/m"))."""

import inspect
import json
from collections.abc import AsyncIterator, Iterable
from typing import Any

from fastapi import HTTPException, Response, params, routing
from fastapi.exceptions import RequestValidationError
from starlette.exceptions import WebSocketException
from starlette.requests import HTTPConnection

from ._admission import VISIT, Admission, Visit
from ._gate import Gate, route_of
from .asgi import Scope, _follow_starlette, _seen

_RESOLVED = "weir.resolved"  # the key in the scope of what the dependency of key or attributes has returned


def _mounts(routes: Iterable[Any], router: object) -> str | None:
    """Returns the patterns of the mounts that lead to an application, or None if it is not below these routes."""
    # In recent versions of FastAPI, only this function leads into included routers.
    for route in getattr(routing, "iter_route_contexts", iter)(routes):
        inner = getattr(route, "routes", None)
        if inner is not None:
            below = "" if inner is getattr(router, "routes", None) else _mounts(inner, router)
            if below is not None:
                return f"{getattr(route, 'path', None) or getattr(route, 'host', '')}{below}"
    return None


def _route(scope: Scope) -> str:
    # In recent versions of FastAPI, only this context has the prefixes of the routers that include a route.
    route = scope.get("fastapi", {}).get("effective_route_context") or scope.get("route")
    outermost, app = scope.get("router"), scope.get("app")
    mounts = None if getattr(app, "router", None) is outermost else _mounts(getattr(outermost, "routes", ()), app)
    methods = ",".join(sorted(getattr(route, "methods", None) or ()))
    return f"{route_of(scope.get('endpoint'))} {methods} {mounts or ''}{getattr(route, 'path', '')}"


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
