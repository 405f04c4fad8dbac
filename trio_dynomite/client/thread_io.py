"""The driver for threads: sockets, timers and calls.

All threads share the connections. A thread that needs a reply reads for all callers until its own has
arrived, unless another thread reads already. One background thread watches the time, reads from connections
that no caller reads, and writes what a socket did not accept immediately.

An exception from a signal handler can interrupt a caller anywhere. `Core.change` deals with that inside the
guard. Outside it, a thread only reads or writes a socket, and `run` cleans up after it.
"""

import os
import select
import socket
import ssl
import struct
import threading
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from threading import get_ident
from time import monotonic, sleep
from typing import Any, Self

from trio_dynomite.client.driver import IO
from trio_dynomite.client.link import Call, Link, State
from trio_dynomite.client.options import Options
from trio_dynomite.client.transport import BUFFER, WAIT, Transport, connect, failure, reason

_LOOK_S = 0.02
"""Interval at which a reading thread checks its call, since the reply may arrive on another connection."""
_NAP_S = 0.2
"""The same for a sleeping thread, since the thread that should wake it may have been interrupted."""
_READER, _WRITER = "reader", "writer"


class Waiting(Call):
    """A call whose caller is a waiting thread."""

    wakeup: threading.Lock | None = None
    """The lock that the caller waits for."""
    reply: Any
    error: Exception | None = None

    def done(self, reply: Any) -> None:
        """Wake the caller."""
        if not self.is_over:
            self.reply = reply
            self.is_over = True
            if self.wakeup is not None:
                self.nudge()

    def fail(self, error: Exception) -> None:
        """Wake the caller with an error."""
        if not self.is_over:
            self.error = error
            self.is_over = True
            self.nudge()

    def nudge(self) -> None:
        """Wake the caller: its reply is there, or it should read."""
        wakeup, self.wakeup = self.wakeup, None
        if wakeup is not None:
            wakeup.release()


class ThreadTransport(Transport):
    """A blocking socket, which one thread at a time reads and one writes."""

    __slots__ = ("roles", "sizes", "sleepers")

    def __init__(self, link: Link, sock: socket.socket) -> None:
        super().__init__(link, sock, bytearray(BUFFER))
        self.roles: dict[str, int] = {}
        """The threads that read and write."""
        self.sizes: list[int] = []
        """The size of the bytes in the buffer, until the link has them."""
        self.sleepers: deque[Waiting] = deque()
        """Callers that would read if no other did."""
        self._prepare()

    def _prepare(self) -> None:
        self.sock.settimeout(None)
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.pack("ll", 0, int(_LOOK_S * 1e6)))
        self.flags = socket.MSG_DONTWAIT

    def claim(self, role: str) -> bool:
        """Give this thread a role. Returns False if it is taken."""
        me = get_ident()
        return role not in self.roles and self.roles.setdefault(role, me) == me

    def receive(self) -> None:
        """Fill the buffer with what arrives within `_LOOK_S`. Raises OSError."""
        # No signal handler runs between the system call and `extend`, so no bytes are lost.
        self.sizes.extend(map(self.sock.recv_into, (self.buffer,)))


class TlsTransport(ThreadTransport):
    """A socket with TLS. OpenSSL allows one thread at a time, so threads wait outside of it."""

    __slots__ = ("busy",)

    def _prepare(self) -> None:
        self.sock.setblocking(False)
        self.busy = threading.RLock()

    def receive(self) -> None:
        """Fill the buffer with what arrives within `_LOOK_S`. Raises OSError."""
        poll = select.poll()
        poll.register(self.fd, select.POLLIN)
        poll.poll(_LOOK_S * 1000)
        with self.busy:
            super().receive()

    def write(self, data: bytes | memoryview) -> str | None:
        """As for any socket."""
        with self.busy:
            return super().write(data)


Taken = list[tuple[ThreadTransport, bytes]]


class ThreadIO(IO):
    """The driver for threads."""

    new_call = Waiting

    def __init__(self, options: Options) -> None:
        super().__init__(options)
        self._depths: dict[int, int] = {}
        """How many calls of `run` each thread is in."""
        self._spares: dict[int, Self] = {}
        """The drivers for calls within calls, by depth."""
        self._reset()

    def _reset(self) -> None:
        self.guard: threading.RLock = threading.RLock()
        self._dirty: list[Link] = []
        self._open: set[ThreadTransport] = set()
        """The sockets that are not closed. Their last user closes them, or it could use a reused number."""
        self._background: threading.Thread | None = None
        self._wakeup_fd: int | None = None

    def forked(self) -> None:
        """Start again: connections and threads belong to the parent."""
        core, wakeup_fd = self.core, self._wakeup_fd
        for transport in self._open:
            transport.sock.close()
        self._reset()
        super().forked()
        if wakeup_fd is not None:
            os.close(wakeup_fd)
        for other in self._depths.keys() - {get_ident()}:
            del self._depths[other]
        # A signal handler may have forked within a change, which goes on: leave the core's queues alone.
        core.connections.fail_all("the process has forked, and the call belongs to its parent")

    # Called by the core

    def open(self, link: Link) -> None:
        """Connect in a thread of its own, so that a slow node delays no other connection."""
        threading.Thread(target=self._connect, args=(link,), name="dynomite-connect", daemon=True).start()

    def close(self, link: Link) -> None:
        """Close a connection's socket."""
        transport = link.transport
        if transport is not None:
            try:
                socket.socket.shutdown(transport.sock, socket.SHUT_RDWR)  # wakes the reading thread
            except OSError as error:
                failure(error)
            link.transport = None
            self._close_unused(transport)

    def _close_unused(self, transport: ThreadTransport) -> None:
        if not transport.roles and transport.link.transport is not transport:
            transport.sock.close()
            self._open.discard(transport)

    def flush_soon(self, link: Link) -> None:
        """Write once the guard is released."""
        self._dirty.append(link)
        if self.core.maintenance.is_asleep:
            self.wake()

    def wake(self) -> None:
        """Bring the next tick forward."""
        if self.core.maintenance.is_asleep:
            self._alert()
            self.core.maintenance.is_asleep = False

    def _alert(self) -> None:
        """Let the background thread look at all connections now."""
        with self.guard:
            if self._wakeup_fd is not None:
                os.eventfd_write(self._wakeup_fd, 1)

    def in_thread[T](self, work: Callable[[], T], then: Callable[[T], None]) -> None:
        """Run `work` in a thread of its own."""
        threading.Thread(target=lambda: self.change(then, work()), name="dynomite-work", daemon=True).start()

    # Called by the client

    def run(self, coroutine: Any) -> Any:
        """As `finish`, for a coroutine of this client, which signal handlers may interrupt."""
        me, depths = get_ident(), self._depths
        depth = depths.get(me, 0)
        try:
            depths[me] = depth + 1
            coroutine.send(None)
        except StopIteration as end:
            return end.value
        except BaseException:  # also a ClientError, since a signal handler may use the client
            # Within another call, this driver's roles are that call's.
            if (io := self._spares.get(depth + 1) if depth else self) is not None:
                io._clean_up()
            raise
        finally:
            if depth:
                depths[me] = depth
            else:
                del depths[me]
        raise RuntimeError("this coroutine needs an event loop")

    def _clean_up(self) -> None:
        """Give up the roles of this thread, which was interrupted."""
        me = get_ident()
        _release(self.guard)
        for transport in self.change(self._open.copy):
            if isinstance(transport, TlsTransport):
                _release(transport.busy)
            is_reader, is_writer = transport.roles.get(_READER) == me, transport.roles.get(_WRITER) == me
            if is_writer or (is_reader and isinstance(transport, TlsTransport)):  # bytes may be lost
                self.change(self._ended, transport, "a call was interrupted", monotonic())
            if is_reader:
                self.change(self._pass_on, transport)
                self._leave(transport, _READER)
            if is_writer:
                self._leave(transport, _WRITER)
            self._close_unused(transport)

    def begin(self) -> Self:
        """Start the background thread, unless it is running.

        A signal handler that has interrupted a call gets another driver: it cannot wait for that call."""
        depth = self._depths.get(get_ident(), 0)
        if depth > 1:
            if depth not in self._spares:
                self._spares.setdefault(depth, type(self)(self.core.options))
            return self._spares[depth].begin()
        if self._background is None:
            self._start()
        return self

    def _start(self) -> None:
        with self.guard:
            if self._background is None:
                thread = threading.Thread(target=self._run, name="dynomite", daemon=True)
                thread.start()
                self._background = thread

    def change[T](self, act: Callable[..., T], *arguments: Any) -> T:
        """Change the core, and then write the requests that are queued."""
        with self.guard:
            result = self.core.change(act, *arguments)
            if not self._dirty:
                return result
            taken = self.core.change(self._take)
        while True:
            for transport, data in taken:
                if (why := transport.write(data)) is not None:
                    self.change(self._write_failed, transport, why, monotonic())
                self._leave(transport, _WRITER)
            if not self._dirty:
                return result
            with self.guard:
                taken = self.core.change(self._take)

    async def reply(self, call: Waiting, parts: Iterable[Call] = ()) -> Any:
        """Wait for the reply. This blocks the thread."""
        while not call.is_over:
            sent = next((part for part in list(parts) if not part.is_over), call) if parts else call
            link = sent.link
            transport = None if link is None else link.transport
            if transport is not None and transport.claim(_READER):
                while not sent.is_over and not call.is_over and sent.link is link and self._read(transport):
                    pass
                self._leave(transport, _READER)
            else:
                self._sleep(call, sent, transport)
        if call.error is not None:
            raise call.error
        return call.reply

    def _sleep(self, call: Waiting, sent: Call, transport: ThreadTransport | None) -> None:
        """Wait until `sent` is over, or until no thread reads from its connection."""
        with self.guard:
            if call.is_over or sent.is_over or transport is not (sent.link and sent.link.transport):
                return
            self._start()  # the client may have been closed, or the process forked, since the call began
            wakeup = call.wakeup = threading.Lock()
            wakeup.acquire()
            if transport is not None:
                transport.sleepers.append(call)
                if _READER not in transport.roles:
                    return
        wakeup.acquire(timeout=_NAP_S)
        call.wakeup = None

    async def sleep(self, seconds: float) -> None:
        """Wait for some seconds."""
        sleep(seconds)  # noqa: ASYNC251 - blocking is intended here

    def end(self) -> None:
        """Close every connection, and end the background thread. A later call starts with an empty core."""
        while self._spares:
            self._spares.popitem()[1].end()
        with self.guard:
            background, self._background = self._background, None
            self._alert()
            self.core.change(self.core.connections.end)
            self._renew()
        # A signal handler may have interrupted a call that holds the guard.
        if background is not None and get_ident() not in (*self._depths, background.ident):
            background.join()

    # Sockets

    def _connect(self, link: Link) -> None:
        try:
            sock = connect(link, link.owner.options)
            transport = (TlsTransport if isinstance(sock, ssl.SSLSocket) else ThreadTransport)(link, sock)
        except OSError as error:
            self.change(self._not_connected, link, reason(error), monotonic())
            return
        transport.claim(_READER)
        self._open.add(transport)
        self.change(self._connected, transport, monotonic())
        while link.state is State.OPENING and self._read(transport):
            pass
        self._leave(transport, _READER)
        self._alert()

    def _read(self, transport: ThreadTransport) -> bool:
        """Read what arrives within `_LOOK_S`. Returns whether the connection is still open."""
        if transport.link.transport is not transport:
            return False
        try:
            transport.receive()
        except WAIT:
            return True
        except OSError as error:
            self.change(self._ended, transport, failure(error), monotonic())
            return False
        self.change(self._pass_on, transport)
        return True

    def _pass_on(self, transport: ThreadTransport) -> None:
        if transport.sizes and transport.link.transport is transport:
            now = monotonic()
            if (why := transport.pass_on(transport.sizes.pop(), now)) is not None:
                self._ended(transport, why, now)

    def _leave(self, transport: ThreadTransport, role: str) -> None:
        """Give up a role, and find another thread for what remains to be done."""
        del transport.roles[role]
        link = transport.link
        if link.transport is not transport:
            self._close_unused(transport)
        elif role is _WRITER:
            if transport.rest:
                self._alert()
            elif link.out:
                self._dirty.append(link)
        elif transport.sleepers:
            with self.guard:
                while transport.sleepers:
                    call = transport.sleepers.popleft()
                    if call.wakeup is not None and not call.is_over:
                        call.nudge()
                        return

    def _take(self) -> Taken:
        """Take the queued output of connections on which no other thread writes. That thread writes the
        rest."""
        taken: Taken = []
        dirty = self._dirty
        while dirty:
            link = dirty.pop()
            transport = link.transport
            if transport is not None and (link.out or transport.rest) and transport.claim(_WRITER):
                taken.append((transport, b"" if transport.rest else link.take()))
        return taken

    # Background thread

    def _run(self) -> None:
        me, wakeup = threading.current_thread(), os.eventfd(0, os.EFD_NONBLOCK | os.EFD_CLOEXEC)
        try:
            while (found := self.change(self._tick, me, wakeup)) is not None:
                self._watch(*found, wakeup)
                if self.is_abandoned and not self._depths:  # a `__del__` may still use the client
                    self.end()
        finally:
            with self.guard:
                if self._wakeup_fd == wakeup:
                    self._wakeup_fd = None
                if self._background is me:
                    self._background = None
                os.close(wakeup)

    def _tick(self, me: threading.Thread, wakeup: int) -> tuple[list[ThreadTransport], float] | None:
        """Do the periodic work. Returns the connections and how long to watch them, or None to end."""
        if self._background is not me:
            return None
        self._wakeup_fd = wakeup
        wait_s, transports = self.core.tick(monotonic()), list(self._open)
        self._dirty += [transport.link for transport in transports if transport.link.out]
        return transports, wait_s

    def _watch(self, transports: list[ThreadTransport], wait_s: float, wakeup: int) -> None:
        """Read from connections that no caller reads, and write what is left, until the next tick."""
        poll = select.poll()
        poll.register(wakeup, select.POLLIN)
        known = {transport.fd: transport for transport in transports if transport.link.transport is transport}
        for fd, transport in known.items():
            poll.register(fd, select.POLLIN | (select.POLLOUT if transport.rest else 0))
        until = monotonic() + wait_s
        while (left := until - monotonic()) > 0:
            for fd, events in poll.poll(left * 1000):
                if fd == wakeup:
                    os.eventfd_read(wakeup)
                    return
                transport = known[fd]
                if events & select.POLLOUT:
                    self.change(self._dirty.append, transport.link)
                    until = 0
                elif transport.link.transport is transport and transport.claim(_READER):
                    self._read(transport)
                    self._leave(transport, _READER)
                else:
                    poll.unregister(fd)


def _release(lock: threading.RLock) -> None:
    """Give up a lock if this thread holds it.

    On Python 3.14, an exception from a signal handler can arrive after `with` has taken a lock, and before
    its block begins: https://github.com/python/cpython/issues/148874."""
    with suppress(RuntimeError):
        while True:
            lock.release()


def finish(coroutine: Any) -> Any:
    """Run a coroutine that needs no event loop: whatever it awaits blocks this thread."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value
    raise RuntimeError("this coroutine needs an event loop")
