"""Fail-over between nodes, back-off under overload, and retries."""

import contextlib
import os
import random
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from ._call import Call, combined, denies, read
from ._errors import Unavailable, UnknownOutcome, WeirError
from ._http import Answer, Node
from ._io import IO, MAX_WATCHES, Connection, Job
from ._key import KeyFunction, present
from ._name import Name, has_name
from ._reason import OVERLOADED, reason_in, reason_of
from ._request import to_json
from ._verdict import Json

PAUSE = 0.1  # mean seconds for which an overloaded node gets no call
MAX_TIMEOUTS = 3  # in a row, after which a node is skipped for a second even if it answers probes
MAX_PROBES = 30  # after which calls try the node again
LATE_TIME = 600  # seconds for which a late answer is awaited
REPEAT_TIME = 15  # seconds of retries, which cover the replacement of a crashed owner
PROBE = "GET /healthz"
REBALANCE_PROBE = "GET /readyz?rebalance"
REBALANCE_TIME = 10  # seconds for which the client stays at a node before it probes those that it ranks higher
FIRST_HOLD, LONGEST_HOLD = 20, 320  # seconds between two moves to one node; they double while the client leaves it
PATIENCE = 0.6  # the part of the time left for which a node may be silent before a call moves on
LOOKUP_SHARE = 0.1  # the part of the timeout for which a call may wait for the addresses of a name
ONLY_LOOKUP_SHARE = 0.5  # the same if the name is the only node, so that the call would have to look it up anyway
SLICE = 0.005  # seconds for which each of two open attempts is read in turn
CUT_OFF = {"unleased", "replica", "own_right", "open", "closed"}  # degraded reasons that another node may not have


async def await_late(connection: Connection, expect: str, late: Callable[[Json], Job]) -> None:
    with contextlib.suppress(OSError, WeirError), contextlib.closing(connection):
        await late(read(await connection.receive(time.monotonic() + LATE_TIME), expect))


class Cluster:
    """The nodes of a client. Threads share it without a lock: a lost update costs one more attempt."""

    def __init__(self, nodes: list[Node], timeout: float, key: str | KeyFunction, in_loop: bool = False) -> None:
        self.nodes, self.timeout = nodes, timeout  # the preferred node is the first
        self.key, self.next_detour = key, 0.0
        self.in_loop, self.last_key = in_loop, ""  # a key function that needs its event loop is not called by polls
        self.tags = ""  # of the rules that nodes have given, with commas
        self.names = [Name(node) for node in nodes if has_name(node)]
        self.failed_at, self.next_rebalance = 0.0, 0.0
        self.seed = os.urandom(8).hex()

    def rank(self, node: Node) -> float:
        """Orders the addresses of a name, the best first. Each client has its own order, also in a forked child."""
        return random.Random(f"{self.seed} {os.getpid()} {node.address}").random()

    def replace(self, given: Node, addresses: list[str]) -> None:
        """Sets the addresses of a URL. Nodes that stay keep their order, and new ones follow the last of that URL."""
        nodes = self.nodes
        places = {node.address: place for place, node in enumerate(nodes) if node.url == given.url}
        added, end = [given.at(address) for address in addresses if address not in places], max(places.values()) + 1
        added.sort(key=self.rank)
        self.nodes = [n for n in nodes[:end] + added + nodes[end:] if n.url != given.url or n.address in addresses]

    async def follow_names(self, io: IO) -> None:
        share = ONLY_LOOKUP_SHARE if len(self.nodes) == 1 else LOOKUP_SHARE
        for name in self.names:
            name.refresh(self.failed_at, share * self.timeout, self.replace)
        while any(time.monotonic() < name.awaited_until for name in self.names):
            await io.sleep(0.001)
        io.keep_only(self.nodes)

    def rebalance(self, io: IO) -> None:
        """Starts probes of the better addresses of the preferred node's name. The order of the URLs is the user's."""
        now, nodes = time.monotonic(), self.nodes
        self.next_rebalance = now + REBALANCE_TIME
        ranked = sorted((node for node in nodes if node.url == nodes[0].url), key=self.rank)
        if better := [node for node in ranked[:ranked.index(nodes[0])] if now >= node.held_until]:
            io.watch(self.move_to_best(io, better, nodes[0]))

    async def move_to_best(self, io: IO, better: list[Node], current: Node) -> None:
        for node in better:
            if await self.takes_clients(io, node):
                now = time.monotonic()
                if now > node.held_until + LONGEST_HOLD:
                    node.hold = 0
                node.hold = min(max(2 * node.hold, FIRST_HOLD), LONGEST_HOLD)
                node.held_until = now + node.hold
                self.nodes = sorted(self.nodes, key=lambda other: other is not node)
                io.disconnect(current)
                return

    async def takes_clients(self, io: IO, node: Node) -> bool:
        """Reports whether a node is ready, and neither overloaded nor cut off."""
        deadline = time.monotonic() + self.timeout
        with contextlib.suppress(OSError), contextlib.closing(await io.connect(node, deadline)) as link:
            link.send(node.message(REBALANCE_PROBE, "", ""), deadline)
            answer = await link.receive(deadline)
            return answer.status == 200 and answer.body.startswith(b"ready")
        return False

    def demote(self, node: Node) -> None:
        self.next_rebalance = time.monotonic() + REBALANCE_TIME
        self.nodes = sorted(self.nodes, key=lambda other: other is node)

    async def call(self, io: IO, call: Call, deadline: float = 0) -> Json:
        """Tries each node once."""
        left = deadline - time.monotonic() if deadline else self.timeout
        key = self.last_key = self.last_key if call.polls and self.in_loop else await present(self.key)
        now = time.monotonic()
        deadline = now + left  # renewing a token must not count as a node's timeout
        if self.names:
            await self.follow_names(io)
            if now >= self.next_rebalance:
                self.rebalance(io)
        return await Failover(self, io, call, key, deadline).run()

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

    async def release(self, io: IO, permits: list[str], since: float) -> None:
        """Goes on to the other nodes until all permits were freed, since another side of a split may count them."""
        call = Call("POST /v1/release", to_json({"permits": permits}), True)
        released = (await self.persist(io, call, since)).get("released", 0)
        with contextlib.suppress(WeirError):  # no further node responds
            while released < len(permits):
                released += (await self.call(io, call)).get("released", 0)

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
                with contextlib.suppress(TimeoutError), contextlib.closing(await io.connect(node, deadline)) as link:
                    link.send(node.message(PROBE, "", ""), deadline)
                    await link.receive(deadline)
                    break
                silent = True
        except OSError:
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

    def heed(self, node: Node, data: Json) -> None:
        """Avoids a node whose answer shows that it is overloaded or cut off."""
        for item in data.get("responses", (data,)):
            if "error" in item and reason_in(item["error"]) == OVERLOADED:
                self.back_off(node)
                self.demote(node)
            elif item.get("degraded_reason") in CUT_OFF and time.monotonic() >= self.next_detour:
                self.next_detour = time.monotonic() + 1
                self.demote(node)


@dataclass(slots=True)
class Attempt:
    node: Node
    connection: Connection
    kept: bool  # the connection was idle before, so the node may have closed it
    asked: float
    patience: float  # when the call may move on


class Failover:
    """The attempts of one call.

    The call moves on if its node fails, or answers nothing at all for most of the time. In the second case the attempt
    stays open, so at most two are. The first allow decides, and a denial or a refusal of the later attempt waits
    for the earlier one.
    """

    def __init__(self, cluster: Cluster, io: IO, call: Call, key: str, deadline: float) -> None:
        self.cluster, self.io, self.call, self.key, self.deadline = cluster, io, call, key, deadline
        self.began = time.monotonic()
        self.untried = deque(node for node in cluster.nodes if node not in call.answered_by)
        self.open: list[Attempt] = []  # the earlier one comes first
        self.denial: Json | None = None  # of the later attempt
        self.refusal: WeirError | None = None  # of either attempt
        self.overdue: list[Attempt] = []  # those that have timed out, and may still be answered
        self.failures: list[str] = []
        self.arrived = int(call.sent)  # how many attempts may have had an effect

    async def run(self) -> Json:
        returns_early = False
        try:
            while self.untried or self.open:
                if self.moves_on():
                    await self.begin(self.untried.popleft())
                elif (data := await self.listen()) is not None:
                    self.call.answer = data
                    return data
                if self.denial is not None and self.call.shared and self.call.rest is None:
                    self.call.rest, returns_early = self.run, True
                    return self.denial
        finally:
            if not returns_early:
                self.end()
        if self.denial is not None:
            return self.denial
        raise self.refusal or Unavailable("no node answered: " + "; ".join(sorted(self.failures)))

    def end(self) -> None:
        """Closes the open attempts, and awaits the late answers of the overdue ones in the background."""
        call = self.call
        call.sent = self.arrived > 0
        call.unanswered |= bool(self.open)
        for attempt in self.open:
            attempt.connection.close()
        for attempt in self.overdue:
            if call.late and len(self.io.watches) < MAX_WATCHES:
                self.io.watch(await_late(attempt.connection, call.expect, call.late))
            else:
                attempt.connection.close()

    def may_repeat(self) -> bool:
        """Reports whether the call moves on when the patience of its open attempt ends."""
        silent = len(self.open) == 1 and self.open[0].node.heard <= self.open[0].asked
        return silent and bool(self.untried) and self.call.repeatable

    def moves_on(self) -> bool:
        return not self.open or (self.may_repeat() and time.monotonic() >= self.open[0].patience)

    async def begin(self, node: Node) -> None:
        if not await self.cluster.ready(self.io, node, self.deadline):
            self.failures.append(f"{node.url}: skipped after timeouts or overload")
            return
        call, now = self.call, time.monotonic()
        patience = now + PATIENCE * (self.deadline - now) if self.untried or self.open else self.deadline
        kept = self.io.take(node)
        try:
            attempt = Attempt(node, kept or await self.io.connect(node, patience), bool(kept), now, patience)
        except OSError as error:
            return self.blame(node, error)
        body = call.body
        if call.identified:
            body = call.identified(max(time.monotonic() - self.began, 0.001) if call.unanswered or self.open else 0)
        self.open.append(attempt)
        self.arrived += 1
        try:
            attempt.connection.send(node.message(call.route, body, self.key, self.cluster.tags), patience)
        except OSError as error:
            self.broke(attempt, error)

    async def listen(self) -> Json | None:
        """Reads the open attempts for a while, and returns the answer of the call if that has come."""
        until = self.open[0].patience if self.may_repeat() else self.deadline
        for attempt in tuple(self.open):
            try:
                answer = await attempt.connection.receive(until if len(self.open) == 1 else time.monotonic() + SLICE)
            except TimeoutError:
                continue
            except OSError as error:
                self.broke(attempt, error)
                return None
            return self.answered(attempt, answer)
        if time.monotonic() >= self.deadline:
            while self.open:
                self.broke(self.open[0], TimeoutError())
        return None

    def answered(self, attempt: Attempt, answer: Answer) -> Json | None:
        node, overtakes = attempt.node, attempt is not self.open[0]
        self.open.remove(attempt)
        self.io.keep(node, attempt.connection, answer.reusable)
        node.timeouts, node.heard = 0, time.monotonic()
        try:
            data = {} if self.call.optional and answer.status == 404 else read(answer, self.call.expect)
        except WeirError as error:
            self.refused(error)
            return None
        except OSError as error:
            self.call.unanswered |= answer.status != 503  # with that status, nodes refuse a call
            if reason_of(error) != OVERLOADED:
                self.io.disconnect(node)  # a balancer may lead a new connection to another node
            self.failed(node, error)
            return None
        self.call.answered_by += (node,)
        self.cluster.heed(node, data)
        if overtakes:
            self.blame(self.open[0].node, TimeoutError())
            if denies(data):
                self.denial = self.call.answer = data
                self.untried.clear()
                return None
        return data if self.denial is None else combined(self.call, data, self.denial)

    def refused(self, error: WeirError) -> None:
        """Ends the call with an error that no node would mend, unless its other attempt brings a verdict."""
        self.refusal = error
        self.untried.clear()

    def broke(self, attempt: Attempt, error: OSError) -> None:
        """Ends an attempt whose connection has failed, or whose time is over."""
        call, node = self.call, attempt.node
        call.unanswered = True
        self.open.remove(attempt)
        if isinstance(error, TimeoutError):
            self.overdue.append(attempt)
        else:
            attempt.connection.close()
        self.io.disconnect(node)  # its other connections are probably broken too
        if self.denial is not None:
            return
        if attempt.kept and call.repeatable and isinstance(error, ConnectionError):
            self.untried.appendleft(node)
        else:
            self.failed(node, error)

    def failed(self, node: Node, error: OSError) -> None:
        """Decides how the call goes on after an attempt that was sent has failed."""
        self.blame(node, error)
        if reason_of(error) == OVERLOADED:
            self.arrived -= 1
            if not self.cluster.back_off(node):  # only one call moves on, so that the load does not multiply
                self.untried.clear()
        elif not self.call.repeatable:
            raise UnknownOutcome(f"the call may have arrived and is not repeated: {self.failures[-1]}") from error

    def blame(self, node: Node, error: OSError) -> None:
        """Records a failure, and makes the next calls avoid its node."""
        self.failures.append(f"{node.url}: {str(error) or 'timed out'}")
        node.timeouts = node.timeouts + 1 if isinstance(error, TimeoutError) else 0
        self.cluster.failed_at = time.monotonic()
        self.cluster.demote(node)
        if node.timeouts:
            self.cluster.suspect(self.io, node)
