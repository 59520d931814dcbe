"""A TCP relay between a client and a node, which delays, drops and freezes."""

import contextlib
import socket
import threading

from stage import free_address


class Direction:
    """The requests or the answers of all connections of a cable."""

    def __init__(self) -> None:
        self.flowing = threading.Event()
        self.flowing.set()
        self.delivered = bytearray()

    def has_delivered(self, text: str) -> bool:
        """Reports whether a string has passed. Strings look the same in JSON and in protobuf."""
        return text.encode() in self.delivered


class Cable:
    """Passes connections on to an address. While it is cut, its port refuses them."""

    def __init__(self, target: str, grpc: bool = False, address: str = "") -> None:
        self.target, self.grpc, self.address = target, grpc, address or free_address()
        self.requests, self.answers = Direction(), Direction()
        self.sockets: list[socket.socket] = []
        self.mend()

    def delay(self) -> None:
        """Holds back the answers until resume, except those to probes over HTTP. The node still counts requests."""
        self.answers.flowing.clear()

    def freeze(self) -> None:
        """Holds back the requests and the answers until resume."""
        self.requests.flowing.clear()
        self.delay()

    def resume(self) -> None:
        self.requests.flowing.set()
        self.answers.flowing.set()

    def cut(self) -> None:
        """Closes all connections, and drops what they hold back."""
        sockets, self.sockets = self.sockets, []
        for one in sockets:
            with contextlib.suppress(OSError), one:
                one.shutdown(socket.SHUT_RDWR)
        self.resume()

    def mend(self) -> None:
        host, port = self.address.split(":")
        listener = socket.create_server((host, int(port)))
        self.sockets.append(listener)
        threading.Thread(target=self.accept, args=[listener, self.sockets], daemon=True).start()

    def accept(self, listener: socket.socket, sockets: list[socket.socket]) -> None:
        host, port = self.target.split(":")
        with contextlib.suppress(OSError):
            while True:
                near, far = listener.accept()[0], socket.create_connection((host, int(port)))
                sockets += near, far
                if sockets is not self.sockets:  # it was cut meanwhile
                    near.close()
                    return far.close()
                probing = threading.Event()
                for ends in (near, far, self.requests, probing), (far, near, self.answers, probing):
                    ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source: socket.socket, sink: socket.socket, direction: Direction, probing: threading.Event) -> None:
        """probing is set while the last request of the connection is a probe."""
        with contextlib.suppress(OSError):
            if self.grpc and direction is self.answers:  # without the node's greeting, a client would send nothing
                sink.sendall(source.recv(65536))
            while data := source.recv(65536):
                if direction is self.requests:
                    (probing.set if data.startswith(b"GET /healthz") else probing.clear)()
                if direction is self.requests or not probing.is_set():
                    direction.flowing.wait()
                sink.sendall(data)
                direction.delivered += data
            direction.flowing.wait()
            sink.shutdown(socket.SHUT_WR)
