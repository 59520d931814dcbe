"""A FastAPI dependency that limits each route by itself: Depends(Limiter(client, "10/m"))."""

import inspect
import itertools
import json
import re
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from typing import Any

from fastapi import HTTPException, Response, params, routing
from fastapi.exceptions import RequestValidationError
from starlette.exceptions import WebSocketException
from starlette.requests import HTTPConnection

from ._admission import VISIT, Admission, Visit
from ._gate import Gate, route_of
from .asgi import Scope, _follow_starlette, _seen

_RESOLVED = "weir.resolved"  # the key in the scope of what the dependency of key or attributes has returned
_WAYS = "_weir_ways"  # the attribute of a route that has the ways to it, for each application that has served it

_Way = tuple[str, ...]  # the patterns of the mounts and hosts that lead to a router; those of hosts begin with no slash


def _expanded(routes: Iterable[Any]) -> Iterable[Any]:
    # In recent versions of FastAPI, only this function leads into included routers.
    expanded: Iterable[Any] = getattr(routing, "iter_route_contexts", iter)(routes)
    return expanded


def _ways(routes: Iterable[Any], is_target: Callable[[Iterable[Any]], bool], *outer: object) -> Iterator[_Way]:
    """Yields each way from some routes to a list of routes. An application may be mounted in itself."""
    if is_target(routes):
        yield ()
    for route in _expanded(routes):
        inner = getattr(route, "routes", None)
        if inner is None or any(inner is seen for seen in (routes, *outer)):
            continue
        for below in _ways(inner, is_target, routes, *outer):
            yield getattr(route, "path", None) or getattr(route, "host", ""), *below


def _ways_to_route(scope: Scope) -> list[_Way]:
    """Returns the ways to the request's application, and from there to its router."""
    outermost, app, route = scope.get("router"), scope.get("app"), scope.get("route")
    known: dict[tuple[int, int], list[_Way]] = getattr(route, "__dict__", {}).setdefault(_WAYS, {})
    place, own = (id(outermost), id(app)), getattr(app, "routes", ())
    if place not in known:
        to_app = list(_ways(getattr(outermost, "routes", ()), lambda routes: routes is own))
        to_router = list(_ways(own, lambda routes: any(
            getattr(each, "original_route", each) is route for each in _expanded(routes))))
        known[place] = [first + second for first, second in itertools.product(to_app or [()], to_router or [()])]
    return known[place]


def _matches(pattern: str, text: str) -> bool:
    return re.fullmatch("[^/]+".join(map(re.escape, re.split(r"\{[^}]*\}", pattern))), text) is not None


def _has_taken(scope: Scope, way: _Way) -> bool:
    root, host = scope.get("root_path", ""), HTTPConnection(scope).headers.get("host", "")
    path = "".join(pattern for pattern in way if pattern.startswith("/"))
    hosts = [re.sub(r":\d+$", "", pattern) for pattern in way if pattern and not pattern.startswith("/")]
    return (_matches(path, root.removeprefix(scope.get("app_root_path", root)))
            and all(_matches(pattern, host.split(":")[0]) for pattern in hosts))


def _prefix(scope: Scope) -> str:
    """Returns the patterns of the mounts and hosts that have led a request to its route."""
    ways = _ways_to_route(scope)
    return "".join(next((way for way in ways if len(ways) > 1 and _has_taken(scope, way)), ways[0]))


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
