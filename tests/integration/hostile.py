"""Clients that take and never give, one that behaves while they do, and what a node's memory grows to."""

import os
import select
import socket
import statistics
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any

from attrs import define, field

from benchmarks.proc import cpu_s
from tests.integration.cluster import client
from trio_dynomite.testing.local import PATIENCE_S, LocalNode, wait_until

MB = 1 << 20


def resident(node: LocalNode) -> int:
    """Bytes of memory that the node's process holds."""
    with open(f"/proc/{node.pid}/statm", encoding="ascii") as statm:
        return int(statm.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")


def connect(node: LocalNode) -> socket.socket:
    wire = socket.create_connection((node.host, node.port), PATIENCE_S)
    wire.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return wire


def command(*args: bytes) -> bytes:
    return b"*%d\r\n" % len(args) + b"".join([b"$%d\r\n%s\r\n" % (len(arg), arg) for arg in args])


@define(eq=False)
class Bystander:
    """A well-behaved client that writes and reads while others misbehave, and notes how long that took."""

    node: LocalNode
    key: str = "bystander"
    connect: Callable[[LocalNode], AbstractContextManager[Any]] = client
    took_s: list[float] = field(factory=list)
    """The CPU time that the node spent before each pair of replies. Other programs do not add to it."""
    errors: list[str] = field(factory=list)
    _ending: threading.Event = field(factory=threading.Event)

    def run(self) -> None:
        try:
            with self.connect(self.node) as connected:
                while not self._ending.is_set():
                    began_s = cpu_s(self.node.pid)
                    connected.set(self.key, "x")
                    assert connected.get(self.key) == b"x"
                    self.took_s.append(cpu_s(self.node.pid) - began_s)
                    self._ending.wait(0.005)
        except Exception as error:  # a thread's end must not go unseen
            self.errors.append(repr(error))

    @contextmanager
    def watching(self) -> Iterator[Bystander]:
        thread = threading.Thread(target=self.run, daemon=True)
        thread.start()
        wait_until(lambda: len(self.took_s) > 5 or self.errors, "the bystander works")
        try:
            yield self
        finally:
            self._ending.set()
            thread.join(PATIENCE_S)
        assert not self.errors

    def wait_more(self) -> None:
        """Wait until it has done some more."""
        done = len(self.took_s)
        wait_until(lambda: len(self.took_s) > done + 5 or self.errors, "the bystander goes on")

    def assert_kept_its_pace(self, typical_s: float = 0.15, worst_s: float = 3.0) -> None:
        assert statistics.median(self.took_s) < typical_s
        assert max(self.took_s) < worst_s


def send_and_never_read(wire: socket.socket, request: bytes, seconds: float) -> int:
    """Send `request` again and again until the node takes no more for half a second; the bytes it took."""
    wire.setblocking(False)
    block = request * max(1, MB // len(request))
    sent, deadline, view = 0, time.monotonic() + seconds, memoryview(b"")
    while time.monotonic() < deadline:
        _, writable, _ = select.select([], [wire], [], 0.5)
        if not writable:
            break
        view = view if len(view) else memoryview(block)
        taken = wire.send(view)
        view, sent = view[taken:], sent + taken
    return sent


@define(eq=False)
class Peak:
    """The most memory that a node held while it was watched."""

    node: LocalNode
    bytes: int = 0
    _ending: threading.Event = field(factory=threading.Event)

    def _run(self) -> None:
        while not self._ending.wait(0.02):
            self.bytes = max(self.bytes, resident(self.node))

    @contextmanager
    def watching(self) -> Iterator[None]:
        thread = threading.Thread(target=self._run, daemon=True)
        thread.start()
        try:
            yield
        finally:
            self._ending.set()
            thread.join(PATIENCE_S)
