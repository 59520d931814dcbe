"""The name in a node's URL. If it has several addresses, each is a node with its own health."""

import contextlib
import math
import socket
import threading
import time
from collections.abc import Callable

from ._http import Node

INTERVAL = 10  # seconds between two lookups while calls are made
SOON = 1  # the same after a failure


def has_name(node: Node) -> bool:
    return ":" not in node.host and not node.host.replace(".", "").isdigit()


class Name:
    def __init__(self, given: Node) -> None:
        self.given = given
        self.asked_at, self.awaited_until = -math.inf, 0.0
        self.lookup = threading.Thread()

    def refresh(self, failed_at: float, wait: float, found: Callable[[Node, list[str]], None]) -> None:
        """Starts a lookup if one is due. failed_at is when a node last failed.

        Calls wait for it for wait seconds, if they know no recent addresses.
        """
        now = time.monotonic()
        age = now - self.asked_at
        if age < (SOON if failed_at > self.asked_at else INTERVAL) or self.lookup.is_alive():
            return
        self.asked_at, self.awaited_until = now, now + wait if age > 2 * INTERVAL else 0
        self.lookup = threading.Thread(target=self.look_up, args=[found], daemon=True)
        try:
            self.lookup.start()
        except RuntimeError:  # the interpreter is exiting
            self.awaited_until = 0

    def look_up(self, found: Callable[[Node, list[str]], None]) -> None:
        with contextlib.suppress(OSError):  # the last addresses stay; without any, calls report the failure
            entries = socket.getaddrinfo(self.given.host, self.given.port, type=socket.SOCK_STREAM)
            addresses = list(dict.fromkeys(str(entry[4][0]) for entry in entries))
            found(self.given, addresses if len(addresses) > 1 else [self.given.host])
        self.awaited_until = 0
