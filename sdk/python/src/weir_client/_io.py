"""Waiting and connections, with threads and with asyncio.

The rest of the package is written once, as coroutines over an IO. The coroutines of Blocking never suspend, so that
run() completes them without an event loop.
"""

import asyncio
import concurrent.futures as futures
import math
import os
import select
import socket
import threading
import time
import weakref
from abc import ABC, abstractmethod
from collections import defaultdict, deque
from collections.abc import AsyncGenerator, Coroutine, Iterable
from typing import TYPE_CHECKING, Any, TypeVar, cast

from ._http import Answer, Node

if TYPE_CHECKING:
    from ._admission import Admission

T = TypeVar("T")
Job = Coroutine[Any, Any, None]

MAX_IDLE = 64  # connections to one node
MAX_WATCHES = 256
MAX_AGE = 30  # seconds after which a connection gets no call, since its name or its balancer may lead elsewhere


def run(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return cast(T, stop.value)
    coroutine.close()
    raise TypeError("weir: an async hook needs AsyncClient and the ASGI middleware")


def time_left(deadline: float) -> float:
    left = deadline - time.monotonic()
    if left <= 0:
        raise TimeoutError
    return left


class Connection(ABC):
    first_idle = 0.0  # when its first call ended

    @abstractmethod
    def send(self, message: bytes, deadline: float) -> None:
        """Sends a request, or raises OSError."""

    @abstractmethod
    async def receive(self, deadline: float) -> Answer:
        """Reads the answer, or raises OSError. It can be called again after a TimeoutError."""

    @abstractmethod
    def alive(self) -> bool:
        """Reports whether the node has kept the idle connection open."""

    @abstractmethod
    def close(self) -> None:
        """Closes the socket without sending anything, since a parent process may still use it."""


class IO(ABC):
    """The connections and background jobs of one client in one process and event loop."""

    def __init__(self) -> None:
        self.pid = os.getpid()
        self.idle: defaultdict[Node, deque[Connection]] = defaultdict(deque)
        self.nodes: list[Node] = []  # as keep_only last got them
        self.jobs: set[Any] = set()
        self.watches: set[Any] = set()
        self.admissions: weakref.WeakValueDictionary[int, Admission] = weakref.WeakValueDictionary()  # close ends them

    def take(self, node: Node) -> Connection | None:
        while True:
            try:
                connection = self.idle[node].pop()
            except IndexError:
                return None
            if time.monotonic() < connection.first_idle + MAX_AGE and connection.alive():
                return connection
            connection.close()

    def keep(self, node: Node, connection: Connection, reusable: bool) -> None:
        if reusable and len(self.idle[node]) < MAX_IDLE:
            connection.first_idle = connection.first_idle or time.monotonic()
            self.idle[node].append(connection)
        else:
            connection.close()

    def disconnect(self, node: Node) -> None:
        while connection := self.take(node):
            connection.close()

    def keep_only(self, nodes: list[Node]) -> None:
        """Closes the idle connections of addresses that have left their names."""
        if nodes is not self.nodes:
            self.nodes = nodes
            for node in set(self.idle).difference(nodes):
                self.disconnect(node)
                self.idle.pop(node, None)

    @abstractmethod
    async def connect(self, node: Node, deadline: float) -> Connection:
        """Opens a connection, or raises OSError."""

    @abstractmethod
    async def sleep(self, seconds: float) -> None:
        """Waits."""

    @abstractmethod
    async def detach(self, job: Job, patience: float) -> None:
        """Runs a job in the background, and waits for it at most patience seconds."""

    @abstractmethod
    def start(self, job: Job) -> None:
        """Runs a job in the background. Any thread may call it."""

    @abstractmethod
    def watch(self, job: Job) -> None:
        """Runs a job that waits for a silent node. Neither close nor the end of the process waits for it."""


class Socket(Connection):
    def __init__(self, node: Node, deadline: float) -> None:
        self.sock = socket.create_connection((node.address, node.port), time_left(deadline))
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if node.tls:
            self.sock = node.tls.wrap_socket(self.sock, server_hostname=node.host)
        self.poll = select.poll() if hasattr(select, "poll") else None  # select fails for descriptors above 1023
        if self.poll:
            self.poll.register(self.sock, select.POLLIN)

    def set_deadline(self, deadline: float) -> None:
        """Rounds up to milliseconds, as the wait does anyway. An unchanged timeout then saves a system call."""
        timeout = math.ceil(time_left(deadline) * 1000) / 1000
        if timeout != self.sock.gettimeout():
            self.sock.settimeout(timeout)

    def send(self, message: bytes, deadline: float) -> None:
        self.answer = Answer()
        self.set_deadline(deadline)
        self.sock.sendall(message)

    async def receive(self, deadline: float) -> Answer:
        while True:
            self.set_deadline(deadline)
            if self.answer.feed(self.sock.recv(65536)):
                return self.answer

    def alive(self) -> bool:
        return not (self.poll.poll(0) if self.poll else select.select([self.sock], [], [], 0)[0])

    def close(self) -> None:
        self.sock.close()


class Blocking(IO):
    def __init__(self) -> None:
        super().__init__()
        self.workers = futures.ThreadPoolExecutor(64, "weir")

    async def connect(self, node: Node, deadline: float) -> Connection:
        result: futures.Future[Socket] = futures.Future()

        def dial() -> None:
            try:
                result.set_result(Socket(node, deadline))
            except OSError as error:
                result.set_exception(error)

        try:
            threading.Thread(target=dial, daemon=True).start()  # a socket's timeout does not cover DNS
        except RuntimeError:  # the interpreter is exiting
            dial()
        return result.result(time_left(deadline))

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    async def detach(self, job: Job, patience: float) -> None:
        try:
            future = self.workers.submit(lambda: run(job))
        except RuntimeError:  # the interpreter is exiting
            return await job
        self.jobs.add(future)
        future.add_done_callback(self.jobs.discard)
        futures.wait([future], patience)

    def start(self, job: Job) -> None:
        run(self.detach(job, 0))

    def watch(self, job: Job) -> None:
        def work() -> None:
            try:
                run(job)
            finally:
                self.watches.discard(job)

        self.watches.add(job)
        try:
            threading.Thread(target=work, daemon=True).start()
        except RuntimeError:  # the interpreter is exiting
            job.close()


class Stream(Connection, asyncio.BufferedProtocol):
    transport: asyncio.Transport

    def __init__(self) -> None:
        self.buffer = memoryview(bytearray(16384))
        self.answer = Answer()
        self.outcome: Answer | Exception | None = self.answer  # it is None while an answer is due
        self.wake: asyncio.Future[None] | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)

    def get_buffer(self, sizehint: int) -> memoryview:
        return self.buffer

    def buffer_updated(self, nbytes: int) -> None:
        try:
            if self.outcome is not None:
                self.close()
            elif self.answer.feed(bytes(self.buffer[:nbytes])):
                self.outcome = self.answer
                self.notify()
        except OSError as error:
            self.connection_lost(error)

    def eof_received(self) -> None:
        self.buffer_updated(0)

    def connection_lost(self, exc: Exception | None) -> None:
        if isinstance(exc, TimeoutError):  # from receive, that would mean that the answer may still come
            exc = ConnectionError("the connection has timed out")
        self.outcome = self.outcome or exc or ConnectionError("the connection was closed")
        self.notify()

    def notify(self) -> None:
        if self.wake and not self.wake.done():
            self.wake.set_result(None)

    def send(self, message: bytes, deadline: float) -> None:
        self.answer, self.outcome = Answer(), None
        self.transport.write(message)

    async def receive(self, deadline: float) -> Answer:
        if self.outcome is None:
            loop = asyncio.get_running_loop()
            timer = loop.call_later(time_left(deadline), self.notify)
            self.wake = loop.create_future()
            try:
                await self.wake
            finally:
                timer.cancel()
        if isinstance(self.outcome, Answer):
            return self.outcome
        raise self.outcome or TimeoutError()

    def alive(self) -> bool:
        return not self.transport.is_closing()

    def close(self) -> None:
        if self.alive():
            self.transport.abort()


async def close_at_exit(idle: Iterable[deque[Connection]], pid: int) -> AsyncGenerator[None, None]:
    """Closes connections when their event loop shuts down, which it tells only to its asynchronous generators."""
    try:
        yield
    finally:
        for connections in idle if pid == os.getpid() else ():
            while connections:
                connections.pop().close()


class Looping(IO):
    def __init__(self) -> None:
        super().__init__()
        self.loop = asyncio.get_running_loop()
        self.closer = close_at_exit(self.idle.values(), self.pid)
        run(self.closer.asend(None))

    async def connect(self, node: Node, deadline: float) -> Connection:
        async with asyncio.timeout(time_left(deadline)):
            _, stream = await self.loop.create_connection(Stream, node.address, node.port, ssl=node.tls,
                                                          server_hostname=node.host if node.tls else None)
            return stream

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def spawn(self, job: Job) -> asyncio.Task[None]:
        task = self.loop.create_task(job)
        self.jobs.add(task)
        task.add_done_callback(self.jobs.discard)
        return task

    async def detach(self, job: Job, patience: float) -> None:
        task = self.spawn(job)
        if patience > 0:
            await asyncio.wait([task], timeout=patience)

    def start(self, job: Job) -> None:
        self.jobs.add(job)  # so that close waits for it from now on
        self.loop.call_soon_threadsafe(lambda: self.spawn(job).add_done_callback(lambda _: self.jobs.discard(job)))

    def watch(self, job: Job) -> None:
        task = self.loop.create_task(job)
        self.watches.add(task)
        task.add_done_callback(self.watches.discard)
