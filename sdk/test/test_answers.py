"""Forms of HTTP that a load balancer may give to a node's answer."""

import contextlib
import socket
import threading

import pytest
from adapters import Adapter

BODY = b'{"allowed":false,"reason":"limited"}'
LENGTH = b"Content-Length: %d\r\n\r\n%s" % (len(BODY), BODY)
ANSWERS = {
    "interim": b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 200 OK\r\n" + LENGTH,
    "until the end": b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n" + BODY,
    "no space": b"HTTP/1.1 200 OK\r\nTransfer-Encoding:chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n" % (len(BODY), BODY),
}


def answer_once(server: socket.socket, answer: bytes) -> None:
    connection, _ = server.accept()
    with connection:
        request = b""
        while not request.endswith(b"}"):
            request += connection.recv(65536)
        connection.sendall(answer)


@pytest.mark.parametrize("front", ["python", "asyncio", "node", "web"])
def test_a_denial_is_read_in_each_form(front: str) -> None:
    with contextlib.ExitStack() as stack:
        adapter = Adapter(front, stack)
        for form, answer in ANSWERS.items():
            server = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
            threading.Thread(target=answer_once, args=(server, answer), daemon=True).start()
            nodes = [f"127.0.0.1:{server.getsockname()[1]}"]
            adapter.start([{"op": "open", "client": form, "nodes": nodes, "mode": "open", "timeout": 10}])[0].passed()
            assert adapter.start([{"op": "check", "client": form, "attributes": {"a": "b"}}])[0].passed() == 0, form
