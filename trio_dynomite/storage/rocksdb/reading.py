"""The threads that read batches of records (`fetching.py`), and the pace of ranges (`ranges.py`).

They are not Trio's: the hub stays in its loop for milliseconds, and would hear of a result only then. A
socket in the hub's set wakes it instead. Of rocksdict's reads, only that of a list lets other threads run.
"""

import resource
import socket
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from queue import SimpleQueue

import trio
from attrs import define, field

from trio_dynomite.storage.rocksdb.fetching import Batch, Fetcher

THREADS_MAX = 64
"""As many reads at a time keep an SSD busy."""
_STACK_BYTES = 1 << 20
"""With the usual stacks, these threads would take a quarter of a `ulimit` of 2 GB."""
_WAITS_MAX = 3
"""A batch that has slept so often has waited for the disk, and not only for Python's lock."""
_TURN_S = 0.0005
"""A turn may read for so long even if it waits, so that a fast disk gets several reads in it."""


def _waits() -> int:
    """Return how often this thread has slept."""
    return resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw


@define(eq=False)
class Reading:
    """The reader of one store. It is one of the hub's sockets."""

    fetcher: Fetcher
    on_error: Callable[[Exception], None]
    """Called with an exception of somebody who has waited."""
    fd: int = -1
    _bell: tuple[socket.socket, socket.socket] = field(init=False)
    _threads: list[threading.Thread] = field(factory=list)
    _asked: SimpleQueue[Batch | None] = field(factory=SimpleQueue)
    _read: deque[tuple[Batch, list[bytes | None] | None, float]] = field(factory=deque)
    _under_way: int = 0
    _is_rung: bool = False
    _is_closed: bool = False
    _is_resumed: bool = False
    _ask_s: float = 0.0
    _began: tuple[float, int] | None = None
    """The time and `_waits` when this turn first asked whether it has waited."""

    async def run(self, watch: Callable[[Reading], None], forget: Callable[[Reading], None]) -> None:
        """Read until cancelled. `watch` adds the socket to the hub's set, and `forget` removes it."""
        self._bell = socket.socketpair()
        with self._bell[0], self._bell[1]:
            self._bell[0].setblocking(False)
            self.fd, self.fetcher.reader = self._bell[0].fileno(), self
            watch(self)
            try:
                await trio.sleep_forever()
            finally:
                forget(self)
                self.fetcher.send()
                self.fetcher.ranges.stop()
                self.fetcher.reader, self._is_closed = None, True
                for _ in self._threads:
                    self._asked.put(None)
                for thread in self._threads:
                    thread.join()  # the database is closed next

    def peek(self, name: bytes) -> tuple[bool, bytes | None]:
        """As in `Reader`."""
        database = self.fetcher.disk.database
        if not database.key_may_exist(name):  # asked for the value of an absent key, rocksdict leaks 32 bytes
            return False, None
        may_exist, data = database.key_may_exist(name, True)
        return may_exist, data or None  # RocksDB finds an empty value if it lacks a block of the index

    def read(self, batch: Batch) -> None:
        """As in `Reader`."""
        self._under_way += 1
        self._asked.put(batch)
        if len(self._threads) < min(self._under_way, THREADS_MAX):
            thread = threading.Thread(target=self._work, name="disk reading", daemon=True)
            usual_bytes = threading.stack_size(_STACK_BYTES)
            try:
                thread.start()
            except RuntimeError:  # the system's limit of threads
                if not self._threads:
                    raise
            else:
                self._threads.append(thread)
            finally:
                threading.stack_size(usual_bytes)

    def _work(self) -> None:
        while (batch := self._asked.get()) is not None and not self._is_closed:
            began_s, waits, values = time.perf_counter(), _waits(), None
            with suppress(Exception):  # the request reads again, and gets the error
                values = self.fetcher.disk.database.get(batch.names)
            # A thread also loses time to other threads and processes, which smaller batches would not help.
            has_waited = _waits() - waits >= min(len(batch.names), _WAITS_MAX)
            self._read.append((batch, values, time.perf_counter() - began_s if has_waited else 0.0))
            self._ring()

    def _ring(self) -> None:
        if not self._is_rung:
            self._is_rung = True
            self._bell[1].send(b"!")

    def has_waited(self) -> bool:
        """As in `Pace`."""
        if self._began is None:
            self._began = time.perf_counter(), _waits()
            return False
        if (now_s := time.perf_counter()) < max(self._began[0] + _TURN_S, self._ask_s):
            return False
        if _waits() > self._began[1]:
            return True
        self._ask_s = now_s + _TURN_S / 5  # asking costs more than a read that does not wait
        return False

    def resume(self) -> None:
        """As in `Pace`."""
        self._is_resumed = True
        self._ring()

    def end_turn(self) -> int:
        """As in `Reader`."""
        began, self._began = self._began, None
        return 0 if began is None else _waits() - began[1]

    def on_ready(self, event: int) -> None:
        """Pass on what was read, and read on in ranges."""
        with suppress(BlockingIOError):
            self._bell[0].recv(THREADS_MAX)
        self._is_rung, self.fetcher.is_used = False, True
        for _ in range(len(self._read)):
            self._under_way -= 1
            self._call(self.fetcher.arrived(*self._read.popleft()))
        if self._is_resumed and self.has_waited():
            self._ring()
        elif self._is_resumed:
            self._is_resumed = False
            self._call(self.fetcher.ranges.go_on(self))

    def _call(self, waiting: Iterable[Callable[[], None]]) -> None:
        for go_on in waiting:
            try:
                go_on()
            except Exception as error:
                self.on_error(error)

    def close(self, reason: str = "") -> None:
        """Do nothing: `run` owns the socket."""
