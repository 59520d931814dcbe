"""Fail-over between nodes, back-off under overload, and retries."""

import contextlib
import json
import random
import time
from collections.abc import Callable
from dataclasses import dataclass

from ._errors import BadRequest, Refused, Unavailable, UnknownOutcome, WeirError
from ._http import Answer, Node
from ._io import IO, MAX_WATCHES, Connection, Job
from ._key import KeyFunction, present
from ._reason import OVERLOADED, error_of, reason_in, reason_of
from ._verdict import Json

PAUSE = 0.1  # mean seconds for which an overloaded node gets no call
MAX_TIMEOUTS = 3  # in a row, after which a node is skipped for a second even if it answers probes
MAX_PROBES = 30  # after which calls try the node again
LATE_TIME = 600  # seconds for which a late answer is awaited
REPEAT_TIME = 15  # seconds of retries, which cover the replacement of a crashed owner
PROBE = "GET /healthz"
NEWER_ROUTES = ("there is nothing at /v1/pause:", "there is nothing at /v1/renew:")  # as older nodes refuse them
CUT_OFF = {"unleased", "replica", "own_right", "open", "closed"}  # degraded reasons that another node may not have


@dataclass
class Call:
    route: str
    body: str
    again: str | None  # the body once the call may have arrived; None if it is not safe to repeat
    expect: str = ""  # a field that the answer must have
    sent: bool = False
    late: Callable[[Json], Job] | None = None  # gets an answer that comes after the call has timed out


def read(answer: Answer, expect: str) -> Json:
    """Returns the JSON of an answer. It raises OSError if another node may do better."""
    try:
        data = json.loads(answer.body.decode())
    except ValueError:
        data = None
    if isinstance(data, dict):
        if answer.status == 200 and (not expect or expect in data):
            return data
        if str(data.get("detail")).startswith(NEWER_ROUTES):
            raise error_of(BadRequest, {
                "detail": "the node runs v0.5.0 or earlier, which does not know this: finish the upgrade first"})
        if "detail" in data:
            kinds = {400: BadRequest, 413: BadRequest, 401: Refused, 403: Refused, 409: WeirError}
            raise error_of(kinds.get(answer.status, OSError), data)
    raise OSError(f"status {answer.status}, and the answer is not a node's")


async def await_late(connection: Connection, expect: str, late: Callable[[Json], Job]) -> None:
    with contextlib.suppress(OSError, WeirError), contextlib.closing(connection):
        await late(read(await connection.receive(time.monotonic() + LATE_TIME), expect))


class Cluster:
    """The nodes of a client. Threads share it without a lock: a lost update costs one more attempt."""

    def __init__(self, nodes: list[Node], timeout: float, key: str | KeyFunction) -> None:
        self.nodes, self.timeout = nodes, timeout  # the preferred node is the first
        self.key, self.next_detour = key, 0.0

    def demote(self, node: Node) -> None:
        self.nodes = sorted(self.nodes, key=lambda other: other is node)

    async def call(self, io: IO, call: Call, deadline: float = 0) -> Json:
        """Tries each node once."""
        left = deadline - time.monotonic() if deadline else self.timeout
        key = await present(self.key)
        deadline = time.monotonic() + left  # renewing a token must not count as a node's timeout
        nodes, failures = self.nodes, []
        for node in nodes:
            if not await self.ready(io, node, deadline):
                failures.append(f"{node.url}: skipped after timeouts or overload")
                continue
            sent_before = call.sent
            try:
                return await self.attempt(io, node, call, key, deadline, node is nodes[-1])
            except OSError as error:
                failures.append(f"{node.url}: {str(error) or 'timed out'}")
                node.timeouts = node.timeouts + 1 if isinstance(error, TimeoutError) else 0
                self.demote(node)
                if node.timeouts:
                    self.suspect(io, node)
                if reason_of(error) == OVERLOADED:
                    call.sent = sent_before
                    if not self.back_off(node):  # only one call moves on, so that the load does not multiply
                        break
                elif call.sent and call.again is None:
                    raise UnknownOutcome(f"the call may have arrived and is not repeated: {failures[-1]}") from error
        raise Unavailable("no node answered: " + "; ".join(sorted(failures)))

    async def persist(self, io: IO, call: Call, since: float) -> Json:
        """Repeats a call that has its effect only once, until REPEAT_TIME after since."""
        wait = 0.05
        while True:
            try:
                return await self.call(io, call)
            except Unavailable:
                if time.monotonic() + wait > since + REPEAT_TIME:
                    raise
            await io.sleep(wait * random.uniform(0.5, 1.5))
            wait = min(2 * wait, 1)

    async def ready(self, io: IO, node: Node, deadline: float) -> bool:
        now = time.monotonic()
        pause = node.paused_until - now
        if now >= deadline or pause > (deadline - now) / 2 or now < node.skipped_until:
            return False
        if pause > 0:
            await io.sleep(pause + random.uniform(0, PAUSE / 4))
        return True

    def suspect(self, io: IO, node: Node) -> None:
        """Starts a probe of a node that has timed out, unless one is running."""
        now = time.monotonic()
        if node.timeouts >= MAX_TIMEOUTS:
            node.skipped_until = max(node.skipped_until, now + 1)
        if now >= node.probed_until:
            node.probed_until = now + 1
            io.watch(self.probe(io, node))

    async def probe(self, io: IO, node: Node) -> None:
        """Keeps calls away from a node from the first probe that it does not answer until the first that it does."""
        silent = False
        try:
            for _ in range(MAX_PROBES):
                deadline = time.monotonic() + (max(self.timeout, 1) if silent else self.timeout / 2)
                node.probed_until = deadline + 1
                if silent:
                    node.skipped_until = node.probed_until
                with contextlib.suppress(TimeoutError):
                    await self.attempt(io, node, Call(PROBE, "", ""), "", deadline, True)
                    break
                silent = True
        except (OSError, WeirError):
            pass  # the node no longer makes calls wait
        finally:
            node.probed_until = 0
            if silent:
                node.skipped_until = 0

    def back_off(self, node: Node) -> bool:
        """Starts a pause of the node, and reports False if one is running."""
        now = time.monotonic()
        if now < node.paused_until:
            return False
        node.paused_until = now + PAUSE * random.uniform(0.5, 1.5)
        return True

    async def attempt(self, io: IO, node: Node, call: Call, key: str, deadline: float, last: bool) -> Json:
        patience = deadline if last else deadline - (deadline - time.monotonic()) * 0.4
        kept = io.take(node)
        connection = kept or await io.connect(node, patience)
        message = node.message(call.route, call.again if call.sent and call.again else call.body, key)
        call.sent = True
        try:
            answer = await connection.exchange(message, deadline if call.again is None else patience)
        except BaseException as error:
            if call.late and isinstance(error, TimeoutError) and len(io.watches) < MAX_WATCHES:
                io.watch(await_late(connection, call.expect, call.late))
            else:
                connection.close()
            io.disconnect(node)  # its other connections are probably broken too
            if kept and call.again is not None and isinstance(error, ConnectionError):
                return await self.attempt(io, node, call, key, deadline, last)
            raise
        io.keep(node, connection, answer.reusable)
        if call.route != PROBE:
            node.timeouts = 0
        data = read(answer, call.expect)
        for item in data.get("responses", (data,)):
            if "error" in item and reason_in(item["error"]) == OVERLOADED:
                self.back_off(node)
                self.demote(node)
            elif item.get("degraded_reason") in CUT_OFF and time.monotonic() >= self.next_detour:
                self.next_detour = time.monotonic() + 1
                self.demote(node)
        return data
