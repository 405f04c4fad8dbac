"""The driver for asyncio: sockets, timers and calls."""

import asyncio
import socket
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from time import monotonic
from typing import Any, Self

from trio_dynomite.client.driver import IO
from trio_dynomite.client.link import Call, Link
from trio_dynomite.client.maintenance import TICK_S
from trio_dynomite.client.options import Options
from trio_dynomite.client.transport import BUFFER, Opening, Transport, reason


class Waiting(Call):
    """A call whose caller waits for a future."""

    __slots__ = ("future",)

    def __init__(self, *arguments: Any) -> None:
        self.future: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
        Call.__init__(self, *arguments)

    def done(self, reply: Any) -> None:
        """Wake the caller."""
        if not self.is_over and not self.future.done():
            self.future.set_result(reply)
        self.is_over = True

    def fail(self, error: Exception) -> None:
        """Wake the caller with an error."""
        if not self.is_over and not self.future.done():
            self.future.set_exception(error)
        self.is_over = True


class AsyncioIO(IO):
    """The driver for a running loop."""

    new_call = Waiting

    def __init__(self, options: Options) -> None:
        super().__init__(options)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._dirty: list[Link] = []
        self._buffer = bytearray(BUFFER)
        self._ticking: asyncio.TimerHandle | None = None
        self._tasks: set[asyncio.Task[Any]] = set()

    def forked(self) -> None:
        """Start again without touching the loop, whose selector the parent shares."""
        super().forked()
        self._loop = self._ticking = None

    # Called by the core

    def open(self, link: Link) -> None:
        """Connect in a task."""
        self._start(self._connect(link))

    def close(self, link: Link) -> None:
        """Close a connection's socket."""
        transport = link.transport
        if transport is not None:
            self._running().remove_reader(transport.fd)
            self._running().remove_writer(transport.fd)
            link.transport = None
            transport.sock.close()

    def flush_soon(self, link: Link) -> None:
        """Write at the end of the turn, or immediately if no other caller is active."""
        if self.core.maintenance.is_asleep:
            self.wake()
        if len(link.waiting) == 1 and link.last_count < 2:
            self._flush(link)
            return
        if not self._dirty:
            self._running().call_soon(self.change, self._flush_all)
        self._dirty.append(link)

    def wake(self) -> None:
        """Bring the next tick forward."""
        if self.core.maintenance.is_asleep and self._ticking is not None:
            # The new timer comes first: an interruption in between must not leave the client without one.
            slow, self._ticking = self._ticking, self._running().call_later(TICK_S, self._tick)
            slow.cancel()
            self.core.maintenance.is_asleep = False

    def in_thread[T](self, work: Callable[[], T], then: Callable[[T], None]) -> None:
        """Run `work` in the loop's thread pool, and `then` on the loop."""
        self._start(self._work(work, then))

    async def _work[T](self, work: Callable[[], T], then: Callable[[T], None]) -> None:
        self.change(then, await self._running().run_in_executor(None, work))

    def _start(self, coroutine: Coroutine[Any, Any, None]) -> None:
        task = self._running().create_task(coroutine)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    # Called by the client

    def begin(self) -> Self:
        """Start on the running loop; a second call does nothing. After another loop, start again with an
        empty core. Raises RuntimeError while that loop runs."""
        loop = asyncio.get_running_loop()
        if self._loop is not loop:
            if self._loop is not None:
                if self._loop.is_running():
                    raise RuntimeError("this client is in use on another event loop; make one for each loop")
                self._stop()
                self._renew()
            self._loop = loop
            self._dirty.clear()
            self._tasks.clear()
            self._tick()
        return self

    def _stop(self) -> None:
        """Stop the timer, and close every connection."""
        if self._ticking is not None:
            self._ticking.cancel()
            self._ticking = None  # otherwise a connection that ends now would restart the timer
        if self._running().is_closed():
            for call in self.core.calls:
                call.is_over = True  # its future can wake no task
        self.change(self.core.connections.end)

    def reply(self, call: Waiting, parts: Iterable[Call] = ()) -> Awaitable[Any]:
        """Wait for the reply."""
        return call.future

    async def sleep(self, seconds: float) -> None:
        """Wait for some seconds."""
        await asyncio.sleep(seconds)

    async def end(self) -> None:
        """Close every connection, and end every task."""
        if self._loop is not asyncio.get_running_loop():
            return
        self._stop()
        while self._tasks:
            tasks = list(self._tasks)
            self._tasks.clear()  # one whose start was interrupted does not remove itself
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        self._loop = None
        self._renew()

    def _running(self) -> asyncio.AbstractEventLoop:
        assert self._loop is not None
        return self._loop

    # Sockets

    async def _connect(self, link: Link) -> None:
        loop = self._running()
        opening = Opening(link, self.core.options)
        try:
            sock: socket.socket = await loop.run_in_executor(None, opening.run)
        except asyncio.CancelledError:
            opening.give_up()
            raise
        except OSError as error:
            self.change(self._not_connected, link, reason(error), monotonic())
            return
        sock.setblocking(False)
        self.change(self._listen, Transport(link, sock, self._buffer))

    def _listen(self, transport: Transport) -> None:
        self._connected(transport, monotonic())
        if transport.link.transport is transport:
            self._running().add_reader(transport.fd, self.core.change, self._read, transport)

    def _read(self, transport: Transport) -> None:
        now = monotonic()
        if (why := transport.read(now)) is not None:
            self._ended(transport, why, now)

    def _flush_all(self) -> None:
        dirty, self._dirty = self._dirty, []
        for link in dirty:
            if link.out:
                self._flush(link)

    def _flush(self, link: Link) -> None:
        transport: Transport | None = link.transport
        if transport is None or transport.waits:
            return
        if (why := transport.write(b"" if transport.rest else link.take())) is not None:
            self._write_failed(transport, why, monotonic())
        elif transport.rest or link.out:
            transport.waits = True
            self._running().add_writer(transport.fd, self.core.change, self._writable, transport)

    def _writable(self, transport: Transport) -> None:
        if transport.link.transport is transport:
            transport.waits = False
            self._running().remove_writer(transport.fd)
            self._flush(transport.link)

    def _tick(self) -> None:
        if self.is_abandoned:
            self._stop()
            return
        wait_s = TICK_S
        if self._ticking is not None:
            self._ticking.cancel()  # an interrupted `wake` leaves two timers
        self._ticking = None  # `wake` must not start a second timer
        try:
            wait_s = self.change(self.core.tick, monotonic())
            self.change(self._flush_all)  # an interruption may have dropped the loop's call of it
        finally:
            self._ticking = self._running().call_later(wait_s, self._tick)
