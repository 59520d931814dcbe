"""WSGI middleware that asks weir about each request. Copy this file; it needs only Python 3.15 or later.

    app.wsgi_app = Limit(app.wsgi_app, domain="site", nodes=["http://127.0.0.1:7072"])

It is safe for threads. Put ProxyFix and CORS middleware around it. Add the service's address to the nodes'
--trusted-proxies, or they do not accept its client_ip. The package in sdk/python of weir does more, such as ASGI.
"""

import collections
import contextlib
import http.client
import inspect
import json
import logging
import queue
import random
import re
import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode, urlsplit
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

MAX_QUESTION = 32 << 10  # bytes of all attributes; a node reads 64 KiB of fields
MAX_ANSWER = 64 << 10  # bytes of a denial's body
MAX_SILENCES = 3  # timeouts in a row, after which a node is asked only once in REST
REST = 1.0  # seconds
PAUSE = 0.1  # mean seconds for which a node is not asked after it has said that it is overloaded
FIRST_REQUESTS = 20  # if no limit applies to any of them, that is reported

CONTROL = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")
# Frameworks disagree on paths with a dot segment, a backslash, a control character, or no slash in front.
AMBIGUOUS_PATH = re.compile(r"/\.\.?([/;]|$)|[\\\x00-\x1f]|^(?!/|\*$)")
PRIVATE = re.compile(r"(::ffff:)?(127|10|192\.168|172\.(1[6-9]|2\d|3[01]))\.|::1$|f[cd]")  # where proxies usually are
QUOTA_FIELDS = {"ratelimit", "ratelimit-policy"}
CONNECTION_FIELDS = {"connection", "content-length", "date", "keep-alive", "transfer-encoding"}


class Answer(NamedTuple):
    """An HTTP answer of a node, or one for the client. The names of its fields are in lower case."""

    status: int
    fields: dict[str, str]
    body: bytes

    def is_verdict(self) -> bool:
        """The status does not tell, since a policy may deny with 401, 403 or 503."""
        return "ratelimit" in self.fields or self.fields.get("cache-control") == "no-store"


def problem(status: int, detail: str, fields: Mapping[str, str]) -> Answer:
    body = {"type": "about:blank", "title": http.client.responses[status], "status": status, "detail": detail}
    return Answer(status, {"content-type": "application/problem+json", **fields}, json.dumps(body).encode())


MALFORMED = problem(400, "the request is ambiguous, malformed or too large", {})
UNAVAILABLE = problem(503, "the request cannot be counted at the moment", {"retry-after": "1"})


class Node:
    """One node and its idle connections. http.client follows no redirect and uses no proxy of the environment."""

    def __init__(self, url: str, tls: ssl.SSLContext | None, has_key: bool) -> None:
        parts = urlsplit(url)
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.path.strip("/") or parts.username:
            raise ValueError(f"weir: {url!r} is not the URL of a node: write one as http://127.0.0.1:7072")
        if has_key and parts.scheme == "http" and not re.fullmatch(r"localhost|::1|127(\.\d+){3}", parts.hostname):
            raise ValueError(f"weir: a key is not sent to {url} without TLS: use https://")
        self.url, self.host = url, parts.hostname
        self.tls = (tls or ssl.create_default_context()) if parts.scheme == "https" else None
        self.port = parts.port or (443 if self.tls else 80)
        self.idle: collections.deque[http.client.HTTPConnection] = collections.deque(maxlen=64)
        self.failed_at = 0.0  # by time.monotonic
        self.paused_until = 0.0
        self.silences = 0

    def may_ask(self) -> bool:
        if self.silences >= MAX_SILENCES:
            if time.monotonic() < self.failed_at + REST:
                return False
            self.failed_at = time.monotonic()  # other requests do not wait with this one
        return True

    def ask(self, target: str, fields: Mapping[str, str], timeout: float) -> Answer:
        deadline = time.monotonic() + timeout
        # The node may have closed an idle connection, which is no failure.
        with contextlib.suppress(IndexError, ConnectionError, ssl.SSLError):
            return self.exchange(self.idle.pop(), target, fields, deadline)
        if self.tls:
            return self.exchange(http.client.HTTPSConnection(self.host, self.port, timeout=timeout, context=self.tls),
                                 target, fields, deadline)
        return self.exchange(http.client.HTTPConnection(self.host, self.port, timeout), target, fields, deadline)

    def exchange(self, conn: http.client.HTTPConnection, target: str, fields: Mapping[str, str],
                 deadline: float) -> Answer:
        """Asks in a thread: a socket's timeout bounds neither DNS nor an answer that comes byte by byte."""
        results: queue.SimpleQueue[Answer | Exception] = queue.SimpleQueue()

        def run() -> None:
            try:
                if conn.sock is None:
                    conn.connect()
                left = deadline - time.monotonic()
                if conn.sock is None or left <= 0:
                    raise TimeoutError("timed out")
                conn.sock.settimeout(left)
                conn.request("GET", target, headers=fields)
                with conn.getresponse() as got:
                    body = got.read(MAX_ANSWER)
                    if got.length or not got.isclosed():
                        raise http.client.HTTPException("the answer is cut off or too long")
                results.put(Answer(got.status, {name.lower(): value for name, value in got.getheaders()}, body))
            except Exception as error:
                conn.close()
                results.put(error)

        threading.Thread(target=run, daemon=True).start()
        try:
            result = results.get(timeout=max(deadline - time.monotonic(), 0))
        except queue.Empty:
            with contextlib.suppress(AttributeError, OSError):  # there may be no socket yet, or any more
                conn.sock.shutdown(socket.SHUT_RDWR)
            raise TimeoutError("timed out") from None
        if isinstance(result, Exception):
            raise result
        self.idle.append(conn)
        return result


class ErrorLog:
    """Logs each message once a minute, and at most 16 different ones."""

    def __init__(self) -> None:
        self.seen: set[str] = set()
        self.until = 0.0

    def __call__(self, message: str) -> None:
        if time.monotonic() >= self.until:
            self.seen, self.until = set(), time.monotonic() + 60
        if message not in self.seen and len(self.seen) < 16:
            self.seen.add(message)
            logging.getLogger("weir").warning("weir: %s", message)


class Limit:
    """A WSGI application that passes on to app what the policies of a domain allow.

    nodes       URLs of the nodes' HTTP ports
    attributes  returns more attributes of a request, or replaces client_ip, method, path or host; None sets nothing
    timeout     seconds for a verdict, over all nodes
    fail_open   whether a request without a verdict is served, or answered 503
    key, tls    an API key with the role limiter; the authorities of nodes, by default the system's
    on_error    is told each failure; by default they go to the logger "weir"
    """

    def __init__(self, app: WSGIApplication, *, domain: str, nodes: Sequence[str],
                 attributes: Callable[[WSGIEnvironment], Mapping[str, str | None]] = lambda environ: {},
                 timeout: float = 1.0, fail_open: bool = True, key: str | None = None,
                 tls: ssl.SSLContext | None = None, on_error: Callable[[str], None] | None = None) -> None:
        if inspect.iscoroutinefunction(app) or inspect.iscoroutinefunction(getattr(app, "__call__", None)):
            raise TypeError("weir: this is WSGI middleware: for FastAPI and Starlette, use the package weir-client")
        if not domain or not nodes or isinstance(nodes, str) or not timeout > 0:
            raise ValueError("weir: give a domain, a list of nodes and a positive timeout")
        if key and not re.fullmatch(r"[!-~]+", key.strip()):
            raise ValueError("weir: the key is not one word of ASCII")
        self.app, self.domain, self.attributes = app, domain, attributes
        self.timeout, self.fail_open, self.report = timeout, fail_open, on_error or ErrorLog()
        self.nodes = [Node(url, tls, bool(key)) for url in nodes]
        self.credential = {"Authorization": "Bearer " + key.strip()} if key else {}
        self.unlimited: int | None = 0  # verdicts so far; None once a limit has applied

    def __call__(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        attributes = self.describe(environ)
        answer = MALFORMED if attributes is None else self.decide(attributes)
        if answer is None and self.fail_open:
            return self.app(environ, start_response)
        status, fields, body = answer or UNAVAILABLE
        if status == 200:
            quota = [field for field in fields.items() if field[0] in QUOTA_FIELDS]

            def with_quota(status: str, headers: list[tuple[str, str]], exc_info: Any = None) -> Any:
                return start_response(status, headers + quota, exc_info)

            return self.app(environ, with_quota)
        start_response(f"{status} {http.client.responses.get(status, 'Denied')}",
                       [field for field in fields.items() if field[0] not in CONNECTION_FIELDS]
                       + [("content-length", str(len(body)))])
        return [] if environ["REQUEST_METHOD"] == "HEAD" else [body]

    def describe(self, environ: WSGIEnvironment) -> dict[str, str] | None:
        """Returns the attributes of a request, or None if it could get around a limit or fail the question."""
        path = environ.get("SCRIPT_NAME", "") + environ.get("PATH_INFO", "") or "/"
        path = re.sub("^/+", "/", path)  # a node refuses //a/b, in which only other servers read a host
        # gunicorn takes SCRIPT_NAME from a field of that name, by which a client could put a prefix before any path.
        if AMBIGUOUS_PATH.search(path) or "HTTP_SCRIPT_NAME" in environ:
            return None
        texts = {
            "client_ip": environ.get("REMOTE_ADDR") or None,
            "method": environ["REQUEST_METHOD"].upper(),  # as Flask and Django read it
            "path": quote(path, safe="/*", encoding="latin-1"),  # WSGI has decoded it, and the node decodes once
            "host": environ.get("HTTP_HOST") or None,
            **{name: text for name, text in self.attributes(environ).items() if text is not None},
        }
        address = texts["client_ip"]
        if not address:
            self.report("the client's address is not known, so all clients share one limit: put ProxyFix around Limit")
        elif (address == environ.get("REMOTE_ADDR") and PRIVATE.match(address)
              and address not in environ.get("HTTP_X_FORWARDED_FOR", address)):
            self.report("X-Forwarded-For is ignored, so the proxy's clients share one limit: put ProxyFix around Limit")
        values = {name: str(text).encode(errors="surrogatepass").decode("latin-1")  # http.client sends Latin-1
                  for name, text in texts.items() if text is not None}
        whole = "".join(values.values())
        return None if len(whole) > MAX_QUESTION or CONTROL.search(whole) else values

    def decide(self, attributes: Mapping[str, str]) -> Answer | None:
        """Returns the answer to a request, or None if no node gave a verdict."""
        query, fields = {"domain": self.domain}, dict(self.credential)
        for i, (name, value) in enumerate(attributes.items()):
            query[f"header.{name}"], fields[f"Weir-{i}"] = f"Weir-{i}", value
        deadline = time.monotonic() + self.timeout
        nodes = sorted(self.nodes, key=lambda node: node.failed_at)
        for node in nodes:
            pause = node.paused_until - time.monotonic()
            if pause > 0:
                if pause > (deadline - time.monotonic()) / 2:
                    continue
                time.sleep(pause)
            left = deadline - time.monotonic()
            if left <= 0 or not node.may_ask():
                continue
            try:
                answer = node.ask("/v1/decide?" + urlencode(query), fields, left if node is nodes[-1] else left / 2)
            except (OSError, http.client.HTTPException) as error:
                node.failed_at = time.monotonic()
                node.silences = node.silences + 1 if isinstance(error, TimeoutError) else 0
                self.report(f"{node.url}: {error}")
                continue
            node.silences = 0
            if answer.is_verdict():
                self.note(answer)
                return answer
            self.report(f"{node.url}: status {answer.status}: {answer.body[:400]!r}")
            if answer.status in (400, 414, 431):  # a client may have caused it, so it never fails open
                return MALFORMED
            node.failed_at = time.monotonic()
            if answer.status == 503 and b"overloaded: " in answer.body:  # another attempt would add to the load
                node.paused_until = node.failed_at + PAUSE * random.uniform(0.5, 1.5)
                break
            if answer.status in (401, 403):  # all nodes know the same keys
                break
        self.report("no verdict: requests " + ("pass without a limit" if self.fail_open else "are answered 503"))
        return None

    def note(self, verdict: Answer) -> None:
        """Reports a limiter that limits nothing. A node allows all requests of a domain that it does not know."""
        count = self.unlimited
        if count is None or verdict.status != 200 or "ratelimit" in verdict.fields:
            self.unlimited = None
            return
        self.unlimited = count + 1
        if count + 1 == FIRST_REQUESTS:
            self.report(f"no limit applied to the first {FIRST_REQUESTS} requests: "
                        f"check the domain {self.domain} and the names of attributes")
