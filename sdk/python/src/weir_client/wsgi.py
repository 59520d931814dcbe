"""WSGI middleware: application = Limiter(client)(application). Flask and Django have modules of their own."""

from collections.abc import Iterable, Iterator
from http.client import responses
from typing import Any
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from ._admission import VISIT, Visit
from ._fields import Fields
from ._gate import Gate, Seen
from ._io import run

# With this header, gunicorn lets a client put a prefix before any path, and so avoid the path's policies.
_SCRIPT_NAME = ("requests with the header SCRIPT_NAME get 400, since a client can send it to avoid a policy: "
                "remove it from your proxy, and set the variable SCRIPT_NAME for the server instead")


def _decoded(raw: str) -> str:
    return raw.encode("latin-1", "replace").decode(errors="replace")


def _seen(environ: WSGIEnvironment, path: str | None = None, root: str = "") -> Seen:
    if path is None:
        root = _decoded(environ.get("SCRIPT_NAME", ""))
        path = root + _decoded(environ.get("PATH_INFO", "")) or "/"
    return Seen(environ.get("REMOTE_ADDR") or "", environ["REQUEST_METHOD"], path, environ.get("HTTP_HOST", ""),
                environ.get("HTTP_X_FORWARDED_FOR", ""), root, _SCRIPT_NAME if "HTTP_SCRIPT_NAME" in environ else "")


class _Body:
    """Ends a visit when the server closes the response, which it also does if the client has left."""

    def __init__(self, body: Iterable[bytes], visit: Visit) -> None:
        self.body, self.visit = body, visit

    def __iter__(self) -> Iterator[bytes]:
        return iter(self.body)

    def close(self) -> None:
        try:
            if hasattr(self.body, "close"):
                self.body.close()
        finally:
            run(self.visit.end(failed=True))  # without a status by now, the server answers 500


class Limiter(Gate[WSGIEnvironment]):
    """Wraps a WSGI application, which finds its Admission in environ["weir"]. Put ProxyFix and CORS around it."""

    def __call__(self, app: WSGIApplication) -> WSGIApplication:
        def limited(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
            visit = environ[VISIT] = Visit(environ["REQUEST_METHOD"], environ.get(VISIT))
            admission = environ["weir"] = run(self.admit(environ, visit, _seen(environ), guarded=app))
            fields = admission.fields if admission in visit.admissions else []  # the same limiter may stand further out

            def start(status: str, headers: Fields, exc_info: Any = None) -> Any:
                admission._guarded.clear()  # the handler has been reached, so later calls count
                visit.raised |= exc_info is not None
                visit.respond(int(status[:3]), headers)
                return start_response(status, [*headers, *fields], exc_info)

            answer = app if admission.verdict else run(self.own_denial(environ, admission.verdict))
            if answer is None:
                status, content_type, text = admission._denial()
                start(f"{status} {responses.get(status, 'Denied')}",
                      [("Content-Type", content_type), ("Content-Length", str(len(text)))])
                return [] if environ["REQUEST_METHOD"] == "HEAD" else [text]
            try:
                body: Iterable[bytes] = answer(environ, start)
            except BaseException:
                visit.status, visit.raised = 500, True
                run(visit.end())
                raise
            return _Body(body, visit) if visit.open else body

        return limited
