"""WSGI middleware: application = Limiter(client)(application). Flask and Django have modules of their own."""

from collections.abc import Iterable, Iterator
from http.client import responses
from typing import Any
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

from ._fields import Fields, denial
from ._gate import Admission, Gate, Seen
from ._io import run


def _seen(environ: WSGIEnvironment, path: str | None = None) -> Seen:
    if path is None:
        raw = environ.get("SCRIPT_NAME", "") + environ.get("PATH_INFO", "") or "/"
        path = raw.encode("latin-1").decode(errors="replace")
    if "HTTP_SCRIPT_NAME" in environ:  # with this header, gunicorn lets a client put a prefix before any path
        path = ""
    return Seen(environ.get("REMOTE_ADDR") or "", environ["REQUEST_METHOD"], path, environ.get("HTTP_HOST", ""),
                environ.get("HTTP_X_FORWARDED_FOR", ""))


class _Body:
    """Ends an admission when the server closes the response, which it also does if the client has left."""

    def __init__(self, body: Iterable[bytes], admission: Admission) -> None:
        self.body, self.admission = body, admission

    def __iter__(self) -> Iterator[bytes]:
        return iter(self.body)

    def close(self) -> None:
        try:
            if hasattr(self.body, "close"):
                self.body.close()
        finally:
            run(self.admission._end(failed=True))  # without a status by now, the server answers 500


class Limiter(Gate[WSGIEnvironment]):
    """Wraps a WSGI application, which finds its Admission in environ["weir"]. Put ProxyFix and CORS around it."""

    def __call__(self, app: WSGIApplication) -> WSGIApplication:
        def limited(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
            admission = environ["weir"] = run(self.admit(environ, _seen(environ)))

            def start(status: str, headers: Fields, exc_info: Any = None) -> Any:
                admission._respond(int(status[:3]), headers)
                return start_response(status, [*headers, *admission.fields], exc_info)

            answer = app if admission.verdict else run(self.own_denial(environ, admission.verdict))
            if answer is None:
                status, content_type, text = denial(admission.verdict)
                start(f"{status} {responses.get(status, 'Denied')}",
                      [("Content-Type", content_type), ("Content-Length", str(len(text)))])
                return [] if environ["REQUEST_METHOD"] == "HEAD" else [text]
            try:
                body: Iterable[bytes] = answer(environ, start)
            except BaseException:
                admission._status = 500
                run(admission._end())
                raise
            return _Body(body, admission) if admission._open else body

        return limited
