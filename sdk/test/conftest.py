"""Nodes for the tests of both clients, and a relay that makes a node fail."""

import contextlib
import http.client
import json
import os
import re
import subprocess
import tempfile
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from stage import eventually, free_address, get
from weir_client.testing import serve

# These variables configure weir, or the servers and libraries that the tests run.
SETTINGS = re.compile(r"(WEIR|OTEL|XDG|DJANGO|FLASK|GUNICORN|UVICORN|NEXT)_.*|NODE_(ENV|OPTIONS)|WEB_CONCURRENCY|"
                      r"NOTIFY_SOCKET|.*_PROXY", re.IGNORECASE)


def pytest_configure(config: pytest.Config) -> None:
    """Gives the tests and their processes an empty home folder, and none of the user's settings."""
    for name in filter(SETTINGS.fullmatch, list(os.environ)):
        del os.environ[name]
    home = tempfile.TemporaryDirectory()
    config.add_cleanup(home.cleanup)
    os.environ.update(HOME=home.name, XDG_CACHE_HOME=f"{home.name}/cache", XDG_STATE_HOME=f"{home.name}/state")


@pytest.fixture(autouse=True)
def cache(tmp_path_factory, monkeypatch):
    """The cache directory of one test, so that no other test's clients get the rules that are saved there."""
    folder = tmp_path_factory.mktemp("cache")
    monkeypatch.setenv("XDG_CACHE_HOME", str(folder))
    return folder


@pytest.fixture(scope="session")
def node():
    with serve("policies.yaml", args=["--check-timeout=10s"]) as url:
        yield url


@pytest.fixture
def fresh(node):
    """Returns a function that makes a client of a class, whose limits in code begin anew. It collects its errors."""

    def connect(kind):
        errors = []
        client = kind(node, domain=uuid.uuid4().hex, timeout=10, on_error=errors.append)
        client.errors = errors
        return client

    return connect


@pytest.fixture(scope="session")
def secure(tmp_path_factory):
    """A node with TLS and keys: its URL, the file of its authority, and a key."""
    folder, grpc = tmp_path_factory.mktemp("certs"), free_address()

    def weir(command):
        return subprocess.check_output(["weir", *command.split()], text=True)

    weir(f"cert ca --dir {folder}")
    weir(f"cert node --dir {folder} --node-id n --host 127.0.0.1")
    flags = f"--auth on --grpc-addr {grpc} --tls-ca {folder}/ca.crt --tls-cert {folder}/n.crt --tls-key {folder}/n.key"
    with serve("policies.yaml", args=flags.split()) as url:
        key = weir(f"auth bootstrap --addr {grpc} --tls-ca {folder}/ca.crt")
        yield url.replace("http:", "https:"), f"{folder}/ca.crt", key


class Relay(BaseHTTPRequestHandler):
    """Passes calls on to a node. PUT sets the faults of the next calls, and GET lists the POSTs since then."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def body(self):
        return self.rfile.read(int(self.headers["Content-Length"]))

    def answer(self, status, body, pause=0):
        self.send_response_only(status)
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        with contextlib.suppress(ConnectionError):
            for start in range(0, len(body), 7):
                self.wfile.write(b"%x\r\n%s\r\n" % (len(body[start:start + 7]), body[start:start + 7]))
                if pause:
                    time.sleep(pause)
            self.wfile.write(b"0\r\n\r\n")

    def do_PUT(self):
        self.server.faults, self.server.calls = json.loads(self.body()), []
        self.answer(200, b"")

    def do_GET(self):
        if self.path.startswith("/v1/rules"):
            rules = get(self.server.node, self.path)
            return self.answer(rules.status, rules.text.encode())
        self.answer(200, json.dumps(self.server.calls).encode())

    def do_POST(self):
        body = self.body()
        self.server.calls.append({"port": self.client_address[1], **json.loads(body)})
        calls, place = self.server.calls, len(self.server.calls)
        fault = self.server.faults.pop(0) if self.server.faults else ""
        if fault == "overloaded":
            return self.answer(503, b'{"detail":"overloaded: too many calls wait","reason":"overloaded"}')
        if fault == "no age":
            return self.answer(400, b'{"field":"age","detail":"is not a field of a check","reason":"unknown_field"}')
        if fault == "drips":
            return self.answer(200, b" " * 7000, 0.02)
        if fault in ("foreign", "cut off"):
            return self.answer(200, b"{}" if fault == "foreign" else b'{"allowed":true,"degraded_reason":"own_right"}')
        with contextlib.closing(http.client.HTTPConnection(self.server.node)) as connection:
            connection.request("POST", self.path, body)
            response = connection.getresponse()
            self.close_connection = fault == "breaks"  # after the node has counted the call
            time.sleep(0.2 if fault == "slow" else 0)
            if fault == "late":  # the client has given up once it makes another call
                eventually(lambda: len(calls) > place, True)
            if not self.close_connection:
                self.answer(response.status, response.read())


class RelayServer(ThreadingHTTPServer):
    request_queue_size = 128


@pytest.fixture
def relay(node):
    with RelayServer(("127.0.0.1", 0), Relay) as server:
        server.node, server.faults, server.calls = node.removeprefix("http://"), [], []
        server.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.shutdown()
