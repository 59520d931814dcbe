"""Processes and requests for the tests."""

import contextlib
import http.client
import itertools
import random
import signal
import socket
import subprocess
import time

PORTS = itertools.count(random.randrange(12_000, 30_000))  # below the range of outgoing connections


def free_address():
    for port in PORTS:
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return f"127.0.0.1:{port}"


@contextlib.contextmanager
def running(command, stop=signal.SIGKILL, **options):
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.send_signal(stop)


def eventually(read, want, patience=30):
    deadline = time.monotonic() + patience
    while time.monotonic() < deadline:
        with contextlib.suppress(ConnectionError):
            if read() == want:
                return
        time.sleep(0.02)
    assert read() == want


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
