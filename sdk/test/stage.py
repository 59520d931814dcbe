"""Processes and requests for the tests."""

import contextlib
import http.client
import itertools
import random
import signal
import socket
import subprocess
import time
from types import SimpleNamespace

PORTS = itertools.count(random.randrange(12_000, 30_000))  # below the range of outgoing connections


def free_address():
    for port in PORTS:
        with socket.socket() as probe, contextlib.suppress(OSError):
            # A process that another thread is starting has a copy of the socket, which must not keep the port.
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind(("127.0.0.1", port))
            return f"127.0.0.1:{port}"


@contextlib.contextmanager
def running(command, stop=signal.SIGKILL, **options):
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.send_signal(stop)


def eventually(read, want, patience=30, pause=0.02):
    deadline = time.monotonic() + patience
    while time.monotonic() < deadline:
        with contextlib.suppress(ConnectionError):
            if read() == want:
                return
        time.sleep(pause)
    got = read()
    assert got == want, (got, want)


@contextlib.contextmanager
def opened(address, target, headers=()):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=30)) as connection:
        connection.request("GET", target, headers=dict(headers))
        with connection.getresponse() as response:
            yield response


def get(address, target, headers=()):
    with opened(address, target, headers) as response:
        response.text = response.read().decode()
        return response


@contextlib.contextmanager
def three_nodes(tmp_path_factory, flags):
    addresses = [{name: free_address() for name in ("grpc", "http", "peer", "gossip")} for _ in range(3)]
    command = ["weir", "serve", "--bootstrap-expect=3", "--join", addresses[0]["gossip"], *flags.split()]
    with contextlib.ExitStack() as stack:
        nodes = [stack.enter_context(running([*command, f"--node-id=n{i}",
                                              "--data-dir", tmp_path_factory.mktemp("node"),
                                              *(f"--{name}-addr={address}" for name, address in own.items())]))
                 for i, own in enumerate(addresses)]
        for own in addresses:
            eventually(lambda: get(own["http"], "/readyz?settled=1").status, 200)
        yield SimpleNamespace(nodes=nodes, urls=",".join("http://" + own["http"] for own in addresses),
                              grpc=",".join(own["grpc"] for own in addresses))
