"""The driver for Trio: sockets, timers and calls.

A waiting caller's task is rescheduled directly, which costs less than an event. One task writes for all
connections, once in each turn of the loop. Each connection has a task that reads. If a connection has only
one caller, that caller reads itself, and no other task wakes up.
"""

from collections.abc import Awaitable, Callable, Iterable
from time import monotonic
from typing import Any, Self

import trio
from trio.lowlevel import (
    Abort,
    Task,
    current_task,
    notify_closing,
    reschedule,
    wait_readable,
    wait_task_rescheduled,
    wait_writable,
)

from trio_dynomite.client.driver import IO
from trio_dynomite.client.link import Call, Link
from trio_dynomite.client.maintenance import TICK_S
from trio_dynomite.client.options import Options
from trio_dynomite.client.transport import BUFFER, Opening, Transport, reason


class Waiting(Call):
    """A call whose caller is a waiting task. It is also the outcome that the task resumes with."""

    task: Task | None = None
    """The waiting task, if any."""
    reading: TrioTransport | None = None
    """The connection from which the caller reads itself."""
    reply: Any
    error: Exception | None = None

    def done(self, reply: Any) -> None:
        """Wake the caller."""
        if not self.is_over:
            self.reply = reply
            self._wake()
            self.is_over = True  # last: if this is interrupted, the deadline must still wake the caller

    def fail(self, error: Exception) -> None:
        """Wake the caller with an error."""
        if not self.is_over:
            self.error = error
            self._wake()
            self.is_over = True

    def _wake(self) -> None:
        task = self.task
        if task is not None:
            self.task = None
            reschedule(task, self)  # type: ignore[arg-type]  # Trio only calls `unwrap`
        elif self.reading is not None and not self.reading.is_reading:
            # The caller waits for a socket on which its reply will not arrive: wake it.
            notify_closing(self.reading.fd)

    def sleep(self) -> Awaitable[Any]:
        """Wait until the running task is woken. It resumes with `unwrap`."""
        self.task = current_task()
        return wait_task_rescheduled(self._abort)  # noqa: ASYNC105 - the caller awaits it, one frame less

    def _abort(self, _: Any) -> Abort:
        self.task, self.is_over = None, True
        return Abort.SUCCEEDED

    def unwrap(self) -> Any:
        """Return the reply, or raise the error."""
        if self.error is not None:
            raise self.error
        return self.reply


class TrioTransport(Transport):
    """A socket, and which task reads from it."""

    __slots__ = ("has_reader", "is_reading", "is_watching", "reader")

    has_reader: bool
    """Whether the only caller reads itself."""
    is_reading: bool
    """Whether replies are being passed to calls. The reading caller then needs no wake-up."""
    is_watching: bool
    """Whether the connection's own task waits for data, because no caller does."""
    reader: Task | None
    """The connection's own task, while it sleeps."""


class _Done:
    """An outcome for tasks that get no result."""

    def unwrap(self) -> None:
        """Return nothing."""


_DONE: Any = _Done()


class TrioIO(IO):
    """The driver for a nursery."""

    new_call = Waiting

    def __init__(self, options: Options) -> None:
        super().__init__(options)
        self._nursery: trio.Nursery | None = None
        self._dirty: list[Link] = []
        self._buffer = bytearray(BUFFER)
        self._flusher: Task | None = None
        self._ticker: trio.CancelScope | None = None

    def forked(self) -> None:
        """Refuse calls until the next `async with`: the tasks belong to the parent."""
        super().forked()
        self._nursery = self._flusher = self._ticker = None

    # Called by the core

    def open(self, link: Link) -> None:
        """Start the task that connects and then reads."""
        self._running().start_soon(self._serve, link)

    def close(self, link: Link) -> None:
        """Close a connection's socket."""
        transport = link.transport
        if transport is not None:
            notify_closing(transport.fd)
            # Not by a cancel scope: if a signal handler interrupts `cancel`, nothing ever ends that task.
            self._wake_reader(transport)
            link.transport = None
            transport.sock.close()

    def flush_soon(self, link: Link) -> None:
        """Write at the end of the turn, or immediately if no other caller is active."""
        if self.core.maintenance.is_asleep:
            self.wake()
        if len(link.waiting) == 1 and link.last_count < 2:
            self._flush(link)
            return
        self._dirty.append(link)
        flusher, self._flusher = self._flusher, None
        if flusher is not None:
            reschedule(flusher, _DONE)

    def wake(self) -> None:
        """Bring the next tick forward."""
        if self.core.maintenance.is_asleep and self._ticker is not None:
            self.core.maintenance.is_asleep = False
            self._ticker.deadline = min(self._ticker.deadline, trio.current_time() + TICK_S)

    def in_thread[T](self, work: Callable[[], T], then: Callable[[T], None]) -> None:
        """Run `work` in one of Trio's threads."""
        self._running().start_soon(self._work, work, then)

    async def _work[T](self, work: Callable[[], T], then: Callable[[T], None]) -> None:
        self.change(then, await trio.to_thread.run_sync(work, abandon_on_cancel=True))

    # Called by the client

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Run all tasks of a client until it is cancelled."""
        if self.core.is_ended:
            self._renew()
        core = self.core
        try:
            async with trio.open_nursery() as self._nursery:
                self._nursery.start_soon(self._flush_all)
                self._nursery.start_soon(self._tick)
                task_status.started()
        finally:
            core.is_ended = True  # so that no connection is replaced
            core.change(core.connections.end)
            self._nursery = None

    def begin(self) -> Self:
        """Raise RuntimeError outside `async with`, where there is no nursery for the connections."""
        if self._nursery is None:
            self._running()
        return self

    def reply(self, call: Waiting, parts: Iterable[Call] = ()) -> Awaitable[Any]:
        """Wait for the reply."""
        link = call.link
        if link is not None and len(link.waiting) == 1 and not call.is_over:
            transport: TrioTransport | None = link.transport
            if transport is not None and transport.reader is not None and not transport.has_reader:
                return self._read_alone(call, transport)
        return self._wait(call) if call.is_over else call.sleep()

    async def _wait(self, call: Waiting) -> Any:
        """Wait for a call that may be over already."""
        return call.unwrap() if call.is_over else await call.sleep()

    async def sleep(self, seconds: float) -> None:
        """Wait for some seconds."""
        await trio.sleep(seconds)

    def _running(self) -> trio.Nursery:
        if self._nursery is None:
            raise RuntimeError("on Trio, a client works only inside `async with Dynomite(…) as db:`")
        return self._nursery

    # Sockets

    async def _serve(self, link: Link) -> None:
        """Run one connection, from connecting until it ends."""
        opening = Opening(link, self.core.options)
        try:
            sock = await trio.to_thread.run_sync(opening.run, abandon_on_cancel=True)
        except trio.Cancelled:
            opening.give_up()
            raise
        except OSError as error:
            self.change(self._not_connected, link, reason(error), monotonic())
            return
        sock.setblocking(False)
        transport = TrioTransport(link, sock, self._buffer)
        transport.has_reader = transport.is_reading = transport.is_watching = False
        transport.reader = None
        self.change(self._connected, transport, monotonic())
        while link.transport is transport:
            if transport.has_reader or not (link.waiting or transport.is_watching or self._listens(link)):
                await self._rest(transport)
            elif await self._is_readable(transport):
                transport.is_watching = False
                self.core.change(self._read, transport)

    def _listens(self, link: Link) -> bool:
        """Whether the server may push data without a request."""
        return link.on_push is not None or self.core.cache is not None

    async def _rest(self, transport: TrioTransport) -> None:
        """Sleep while there is nothing to read, or a caller reads."""
        transport.reader = current_task()

        def abort(_: Any) -> Abort:
            transport.reader = None
            return Abort.SUCCEEDED

        await wait_task_rescheduled(abort)

    async def _is_readable(self, transport: TrioTransport) -> bool:
        try:
            await wait_readable(transport.fd)
        except trio.ClosedResourceError:
            return False
        return transport.link.transport is transport

    def _read(self, transport: TrioTransport) -> None:
        transport.is_reading = True
        try:
            now = monotonic()
            if (why := transport.read(now)) is not None:
                self._ended(transport, why, now)
        finally:
            transport.is_reading = False

    async def _read_alone(self, call: Waiting, transport: TrioTransport) -> Any:
        """Read until the reply of the only caller has arrived."""
        transport.has_reader = True
        call.reading = transport
        try:
            while not call.is_over and transport.link.transport is transport:
                if await self._is_readable(transport):
                    self.core.change(self._read, transport)
        finally:
            call.reading = None
            transport.has_reader = False
            if transport.link.waiting:
                self._wake_reader(transport)
        return await self._wait(call)

    def _wake_reader(self, transport: TrioTransport) -> None:
        reader, transport.reader = transport.reader, None
        if reader is not None:
            reschedule(reader, _DONE)

    async def _flush_all(self) -> None:
        def abort(_: Any) -> Abort:
            self._flusher = None
            return Abort.SUCCEEDED

        while True:
            if not self._dirty:
                self._flusher = current_task()
                await wait_task_rescheduled(abort)
            dirty, self._dirty = self._dirty, []
            for link in dirty:
                if link.out:
                    self.core.change(self._flush, link)

    def _flush(self, link: Link) -> None:
        transport: TrioTransport | None = link.transport
        if transport is None or transport.waits:
            return
        if (why := transport.write(b"" if transport.rest else link.take())) is not None:
            self._write_failed(transport, why, monotonic())
            return
        if transport.rest or link.out:
            transport.waits = True
            self._running().start_soon(self._write_rest, transport)
        first = link.waiting[0] if len(link.waiting) == 1 else None
        will_read = first.__class__ is Waiting and first.task is None and first.reading is None
        if not transport.has_reader and not will_read:
            self._wake_reader(transport)

    async def _write_rest(self, transport: TrioTransport) -> None:
        """Continue writing when the socket accepts more."""
        try:
            if transport.link.transport is transport:
                await wait_writable(transport.fd)
        except trio.ClosedResourceError:
            pass  # it was closed, or only its reader was woken
        if transport.link.transport is transport:
            transport.waits = False
            self.change(self._flush, transport.link)

    async def _tick(self) -> None:
        while True:
            with trio.CancelScope() as self._ticker:
                self._ticker.deadline = trio.current_time() + self.change(self.core.tick, monotonic())
                self._watch()
                await trio.sleep_forever()

    def _watch(self) -> None:
        """Let the tasks of connections without a reader wait for data, to detect their end."""
        for link in self.core.connections.all():
            transport: TrioTransport | None = link.transport
            if transport is not None and not transport.has_reader:
                transport.is_watching = True
                self._wake_reader(transport)
