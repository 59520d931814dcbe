"""ASGI middleware, for FastAPI, Starlette and others: app.add_middleware(Limiter(client))."""

import copy
import functools
import sys
from collections.abc import Awaitable, Callable, Iterable, MutableMapping
from typing import Any

from ._admission import VISIT, Visit
from ._gate import Gate, Seen
from ._request import Secret, holds_credential

Scope = MutableMapping[str, Any]
Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]
App = Callable[[Scope, Receive, Send], Awaitable[None]]

_HEADS = ("http.response.start", "http.response.trailers", "websocket.accept", "websocket.http.response.start")

_STATE_USED = "weir.used"  # the key that marks the state of a request


def header(scope: Scope, name: str) -> str:
    """Returns the first value of a request header, as Starlette does, or "".

    If the header has the name of a credential, nodes show only a hash of the attribute or key that is this value.
    """
    wanted = name.lower().encode()
    for field, value in scope["headers"]:
        if field.lower() == wanted:
            text = str(value, "latin-1")
            return Secret(text) if text and holds_credential(name) else text
    return ""


def _seen(scope: Scope) -> Seen:
    root, path = scope.get("root_path", ""), scope["path"]
    if not (path + "/").startswith(root + "/"):  # older servers and routers cut the prefix off
        path = root + path
    address = (scope.get("client") or [""])[0] or ""
    return Seen(address, scope.get("method", "GET"), path, header(scope, "host"), header(scope, "x-forwarded-for"),
                root)


def _encoded(fields: Iterable[tuple[str, str]]) -> list[tuple[bytes, bytes]]:
    return [(name.lower().encode(), value.encode("latin-1")) for name, value in fields]


def _with_fields(headers: list[Any], fields: Iterable[tuple[str, str]]) -> list[Any]:
    """Adds the fields that a response lacks. An error handler may have copied or dropped those of a denial."""
    present = {(bytes(name).lower(), bytes(value)) for name, value in headers}
    has_wait = any(name == b"retry-after" for name, _ in present)
    lacking = [field for field in _encoded(fields) if field not in present]
    return headers + [(name, value) for name, value in lacking if not (has_wait and name == b"retry-after")]


def _cors_in(inner: Any) -> Any:
    """Returns the application's CORSMiddleware if that comes after this middleware, or else None."""
    for _ in range(64):
        if inner is None or type(inner).__name__ == "CORSMiddleware":
            return inner
        inner = getattr(inner, "app", None)
    return None


def _with_cors(inner: Any, response: App) -> App:
    cors = copy.copy(_cors_in(inner))
    if cors:
        cors.app, response = response, cors
    return response


def _is_preflight(scope: Scope) -> bool:
    """A browser sends a preflight without cookies and without a body."""
    if scope.get("method") != "OPTIONS" or header(scope, "cookie"):
        return False
    has_body = header(scope, "content-length") not in ("", "0") or header(scope, "transfer-encoding")
    return not has_body and bool(header(scope, "origin") and header(scope, "access-control-request-method"))


def _watched(send: Send, visit: Visit, ends: bool) -> Send:
    last = "http.response.body"

    async def watched(message: Message) -> None:
        nonlocal last
        if visit.admissions and message["type"] in _HEADS:
            headers = list(message.get("headers") or ())
            fields = visit.respond(message.get("status", visit.status),
                                   ((str(name, "latin-1"), str(value, "latin-1")) for name, value in headers))
            visit.raised |= sys.exception() is not None  # Starlette sends its 500 while it handles the exception
            message = {**message, "headers": _with_fields(headers, fields)}
            if message.get("trailers"):
                last = "http.response.trailers"
        if ends and message["type"] == last and not (message.get("more_body") or message.get("more_trailers")):
            await visit.end()  # before the client can send its next request
        await send(message)

    return watched


def _own_state(scope: Scope) -> None:
    """Copies a state that an earlier request has used. Hypercorn 0.17 gives one to all requests of a connection.

    Any other state stays, since middleware around the application may hold it.
    """
    state = scope.get("state", {})
    if _STATE_USED in state:
        scope["state"] = {name: value for name, value in state.items() if name != "weir"}
    state[_STATE_USED] = True


async def _follow(app: App, scope: Scope, receive: Receive, send: Send) -> None:
    """Serves a request that has a Visit. The outermost call sees what the client gets, and ends the visit."""
    if scope["type"] not in ("http", "websocket"):
        return await app(scope, receive, send)
    if VISIT in scope:
        return await app(scope, receive, _watched(send, scope[VISIT], False))
    visit = scope[VISIT] = Visit(scope.get("method", "GET"))
    _own_state(scope)
    left = failed = False

    async def listen() -> Message:
        nonlocal left
        message = await receive()
        left = left or message["type"].endswith(".disconnect")
        return message

    try:
        await app(scope, listen, _watched(send, visit, True))
    except Exception:
        failed = not left and scope["type"] == "http"
        raise
    finally:
        scope.pop(VISIT, None)
        await visit.end(failed)
        visit.dispose()


@functools.cache
def _follow_starlette() -> None:
    """Puts _follow around Starlette's applications. Neither middleware nor a dependency sees all their responses."""
    starlette = sys.modules["starlette.applications"].Starlette
    call = starlette.__call__

    @functools.wraps(call)
    async def followed(self: Any, scope: Scope, receive: Receive, send: Send) -> None:
        await _follow(functools.partial(call, self), scope, receive, send)

    starlette.__call__ = followed


class Limiter(Gate[Scope]):
    """Wraps an ASGI application. Hooks get the scope, and handlers find their Admission in request.state.weir."""

    blocking = False

    def prepare(self) -> None:
        if "starlette.applications" in sys.modules:
            _follow_starlette()

    def __call__(self, app: App) -> App:
        async def limited(scope: Scope, receive: Receive, send: Send) -> None:
            if scope["type"] in ("http", "websocket"):
                await _follow(functools.partial(self._serve, app), scope, receive, send)
            else:
                await app(scope, receive, send)

        setattr(limited, "app", app)  # for _with_cors of a limiter further out
        return limited

    async def _serve(self, app: App, scope: Scope, receive: Receive, send: Send) -> None:
        seen = _seen(scope)
        if _is_preflight(scope) and _cors_in(app):
            seen = seen._replace(own_preflight=True)
        admission = scope.setdefault("state", {})["weir"] = await self.admit(scope, scope[VISIT], seen, guarded=app)

        async def deny(scope: Scope, receive: Receive, send: Send) -> None:
            status, content_type, body = admission._denial()
            headers = _encoded([("content-type", content_type), ("content-length", str(len(body)))])
            await send({"type": "http.response.start", "status": status, "headers": headers})
            await send({"type": "http.response.body", "body": body})

        if not admission.verdict:
            if scope["type"] == "websocket":
                return await send({"type": "websocket.close", "code": 1013})  # the server answers 403
            app = _with_cors(app, await self.own_denial(scope, admission.verdict) or deny)
        with admission._calling():
            await app(scope, receive, send)
