"""The address of a node, and as much of HTTP/1.1 as its answers need. asyncio has no HTTP client of its own."""

import re
import ssl
from urllib.parse import urlsplit

MAX_ANSWER = 9 << 20  # bytes; the body of a node's answer has at most 8 MiB
STATUS = re.compile(rb"http/1\.[01] (\d{3})")
LENGTH = re.compile(rb"\r\ncontent-length:[ \t]*(\d{1,10})")
USUAL_HEAD = re.compile(rb"HTTP/1\.1 200 OK\r\nContent-Type: application/json\r\nDate: [^\r]*\r\n"
                        rb"Content-Length: (\d{1,4})\r\n\r\n")
CHUNKED = re.compile(rb"\r\ntransfer-encoding:[ \t]*chunked")
NOT_A_NODE = "the answer is not a node's: check the port, and whether it needs https://"
CHUNK = re.compile(rb"([0-9a-fA-F]{1,8})[^\r]*\r\n")


class Node:
    """A node's address and health. Times are those of time.monotonic."""

    def __init__(self, url: str, has_key: bool, tls: ssl.SSLContext | None, plaintext_key: bool) -> None:
        if not re.fullmatch(r"https?://([\w.-]+|\[[\da-fA-F:.]+\])(:\d+)?/?", url, re.ASCII):
            raise ValueError(f"weir: {url!r} is not the URL of a node: write one as http://127.0.0.1:7072")
        parts = urlsplit(url)
        self.url, self.host = url, parts.hostname or ""
        self.address = self.host  # or one of the several addresses of that name
        self.tls = (tls or ssl.create_default_context()) if parts.scheme == "https" else None
        self.port = parts.port or (443 if self.tls else 80)
        if has_key and not (self.tls or plaintext_key or re.fullmatch(r"localhost|::1|127(\.\d+){3}", self.host)):
            raise ValueError(f"weir: a key is not sent to {url} without TLS: use https://, or set plaintext_key")
        self.fields = f"Host: {parts.netloc}\r\nContent-Type: application/json\r\n"
        self.paused_until = 0.0  # after it has refused a call for overload
        self.timeouts = 0  # in a row
        self.heard = 0.0  # when it last answered a call
        self.skipped_until = 0.0
        self.probed_until = 0.0  # a probe renews it, so that it runs out in a forked child
        self.held_until, self.hold = 0.0, 0.0  # the client does not move here before, and the length of that hold

    def at(self, address: str) -> "Node":
        """Returns a new node for another address of the same URL."""
        node = Node(self.url, False, self.tls, False)
        node.address = address
        return node

    def message(self, route: str, body: str, key: str, tags: str = "") -> bytes:
        fields = f"{self.fields}Authorization: Bearer {key}\r\n" if key else self.fields
        fields += f"Weir-Rules: {tags}\r\n" if tags else ""
        return f"{route} HTTP/1.1\r\n{fields}Content-Length: {len(body)}\r\n\r\n{body}".encode("ascii")


class Answer:
    """An answer that arrives in parts."""

    def __init__(self) -> None:
        self.status = 0
        self.body = bytearray()
        self.reusable = False  # whether the connection can take another request
        self.length: int | None = None  # None if the body comes in chunks, or ends with the connection
        self.chunked = False
        self.unread = bytearray()

    def feed(self, data: bytes) -> bool:
        """Takes the next bytes, or none at the end of the connection, and reports whether the answer is complete."""
        usual = None if self.status or self.unread else USUAL_HEAD.match(data)
        if usual and usual.end() + int(usual[1]) == len(data):  # nearly every verdict arrives whole
            self.status, self.body, self.reusable = 200, bytearray(data[usual.end():]), True
            return True
        if not data:
            return self.end()
        if len(self.unread) + len(self.body) + len(data) > MAX_ANSWER:
            raise ConnectionError("the answer is too long")
        self.unread += data
        while self.status < 200:  # interim answers are skipped
            if not self.read_head():
                return False
        if self.chunked:
            return self.read_chunks()
        if self.length is None or len(self.unread) < self.length:
            return False
        self.body = self.unread
        return True

    def end(self) -> bool:
        if self.status < 200 or self.chunked or self.length is not None:
            raise ConnectionError("the connection was closed")
        if not self.unread.startswith(b"{"):
            raise ConnectionError(NOT_A_NODE)
        self.body, self.reusable = self.unread, False
        return True

    def read_head(self) -> bool:
        if not b"HTTP/".startswith(self.unread[:5]):
            raise ConnectionError("the answer is not HTTP/1: use the node's HTTP port")
        end = self.unread.find(b"\r\n\r\n")
        if end < 0:
            return False
        head = self.unread[:end].lower()
        del self.unread[:end + 4]
        status, length = STATUS.match(head), LENGTH.search(head)
        if not status:
            raise ConnectionError(NOT_A_NODE)
        self.chunked = bool(CHUNKED.search(head))
        self.status, self.length = int(status[1]), int(length[1]) if length else None
        self.reusable = head.startswith(b"http/1.1") and b"\r\nconnection: close" not in head
        return True

    def read_chunks(self) -> bool:
        while chunk := CHUNK.match(self.unread):
            start, size = chunk.end(), int(chunk[1], 16)
            if size == 0:
                return self.unread.endswith(b"\r\n\r\n")
            if len(self.unread) < start + size + 2:
                break
            self.body += self.unread[start:start + size]
            del self.unread[:start + size + 2]
        return False
