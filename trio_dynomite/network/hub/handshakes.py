"""TLS handshakes of accepted connections.

A handshake takes OpenSSL almost a millisecond, so it runs in a thread and requests do not wait for it. The
thread and the hub wake only for complete records, so thousands of clients that send a byte per second cost
little. A connection gets its session after the handshake. Slow handshakes are dropped to make room.
"""

import socket
import ssl
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

import trio
from attrs import define, field

from trio_dynomite.cluster.links.pending import PendingConnections
from trio_dynomite.network.hub.sniffing import HANDSHAKE, Sniffers
from trio_dynomite.network.hub.tls import FAILED, TlsPipe, reason_of

if TYPE_CHECKING:
    from trio_dynomite.network.hub.channel import Channel
    from trio_dynomite.network.hub.hub import Hub

WAITING_MAX = 512
"""The most unfinished handshakes. A new one replaces another (`links/pending.py`)."""
PATIENCE_S = 10.0
"""How long a whole handshake may take."""
_EARLY_MAX = 1 << 17
"""Bytes that are read while the thread is busy."""
_TOGETHER = 8
"""Handshakes that the thread continues in one batch."""
_HEAD = 5

Serve = Callable[[TlsPipe], None]
"""Called with a secure connection, to open its handler."""


@define(eq=False)
class Handshake:
    """The handler of a connection during its handshake."""

    handshakes: Handshakes
    channel: Channel
    caller: str
    """The address that it comes from, without the port."""
    context: ssl.SSLContext
    serve: Serve
    on_failed: Callable[[str], None]
    refusal: bytes
    tls: ssl.SSLObject | None = None
    """Made after the first record, because that takes longer than accepting the connection."""
    incoming: ssl.MemoryBIO = field(init=False)
    outgoing: ssl.MemoryBIO = field(init=False)
    has_begun: bool = False
    """A complete record has arrived."""
    is_queued: bool = False
    """The handshake waits for the thread, or runs there."""
    is_in_work: bool = False
    """The handshake runs in the thread."""
    outcome: str | None = None
    """Why the handshake failed; empty if it succeeded; None if it continues."""
    _bug: Exception | None = None
    """Any other exception of the thread."""
    _early: bytearray = field(factory=bytearray)
    _wakes_at: int = 1

    def received(self, data: bytes) -> None:
        """Buffer bytes of the handshake, or refuse a client that does not speak TLS."""
        self._early += data
        if not self.has_begun and self._early[0] != HANDSHAKE:
            if self.refusal:
                self.channel.write(self.refusal)
            self.channel.close_when_sent()
        elif len(self._early) > _EARLY_MAX and self.is_queued:
            self.channel.hold(True)  # requests follow the last message immediately; `worked` reads on
        else:
            self.go_on()

    def go_on(self) -> None:
        """Pass the complete records to the thread, if there are any."""
        early = self._early
        size = _end_of_record(early, 0)
        if self.is_queued:
            return
        if len(early) < size:
            self._wake_at(size - len(early))
            return
        self._wake_at(1)
        if not self.has_begun:
            self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.has_begun = self.is_queued = True
        while (end := _end_of_record(early, size)) <= len(early):
            size = end
        self.incoming.write(early[:size])  # the rest must begin with the head of a record
        del early[:size]
        self.handshakes.add_work(self)

    def _wake_at(self, count: int) -> None:
        """Have the socket become readable only when `count` bytes have arrived, or at its end."""
        if count != self._wakes_at:
            self._wakes_at = count
            with suppress(OSError):  # the next read reports a closed connection
                self.channel.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, count)

    def answers_first(self) -> bool:
        """Put off the end of the input while the thread completes the handshake: requests may have come."""
        is_early = self.is_queued and self.tls is not None
        if is_early:
            self.channel.hold(True)
        return is_early

    def work(self) -> None:
        """Continue the handshake. Called in the thread."""
        try:
            if self.tls is None:
                self.tls = self.context.wrap_bio(self.incoming, self.outgoing, server_side=True)
            self.tls.do_handshake()
            self.outcome = ""
        except ssl.SSLWantReadError:
            self.outcome = None
        except ssl.SSLError as error:
            self.outcome = reason_of(error)
        except Exception as error:  # it costs this connection, and delays no other
            self._bug = error

    def worked(self) -> None:
        """Send the thread's output, and serve or close a finished connection. Called in a turn."""
        self.is_queued = self.is_in_work = False
        if self._bug is not None:
            raise self._bug
        if self.channel.is_closed:
            return
        self.channel.hold(False)
        if self.outgoing.pending:
            self.channel.write(self.outgoing.read())
        if self.outcome is None:
            self.go_on()
        elif self.outcome or self.tls is None:
            self.handshakes.failed += 1
            self.on_failed(FAILED + self.outcome)
            self.channel.close_when_sent()  # after the alert
        else:
            self.handshakes.done += 1
            self.handshakes.forget(self)
            self._wake_at(1)
            self.incoming.write(self._early)
            self._early.clear()
            pipe = TlsPipe(self.handshakes.hub, self.channel, self.tls, self.incoming, self.outgoing, True)
            self.serve(pipe)

    def drained(self) -> None:
        """Do nothing: output is not limited here."""

    def closed(self, reason: str) -> None:
        """Forget the connection."""
        self.handshakes.forget(self)


@define(eq=False)
class Handshakes:
    """The unfinished handshakes of a node's clients, or of its peers."""

    hub: Hub
    done: int = 0
    failed: int = 0
    dropped: int = 0
    """Connections that took too long, or made room for others."""
    _waiting: PendingConnections[Handshake] = field(factory=PendingConnections)
    _work: deque[Handshake] = field(factory=deque)
    _wake: trio.Event = field(factory=trio.Event)
    _is_timing: bool = False
    """The task wakes by itself, for the time limits."""
    _sniffers: Sniffers = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._sniffers = Sniffers(self.hub)

    def __len__(self) -> int:
        return len(self._waiting)

    def begin(
        self,
        channel: Channel,
        caller: str,
        context: ssl.SSLContext,
        serve: Serve,
        on_failed: Callable[[str], None],
        *,
        refusal: bytes = b"",
        early: bytes = b"",
    ) -> None:
        """Start the handshake of a connection from the address `caller`. Plain text gets `refusal`.

        `on_failed` is called with the reason of a failure. `early` has the bytes that another handler of the
        channel has already read."""
        # Handshakes in the thread are about to finish, so they stay.
        if (
            len(self._waiting) >= WAITING_MAX
            and (one := self._waiting.one_to_drop(lambda other: not other.is_in_work)) is not None
        ):
            self._drop(one, "too many unfinished TLS handshakes")
        handshake = Handshake(self, channel, caller, context, serve, on_failed, refusal)
        channel.answers_first = handshake.answers_first
        if not self._waiting:
            self._wake.set()  # the task has to watch the time limit now
        self._waiting.add(handshake, time.monotonic())
        if early:
            channel.handler = handshake
            handshake.received(early)
        else:
            channel.open(handshake)

    def sniff(self, channel: Channel, serve: Callable[[bool], None]) -> None:
        """Call `serve` with whether a new connection begins a handshake, as soon as that is known."""
        if not self._is_timing:
            self._wake.set()
        self._sniffers.add(channel, serve)

    def add_work(self, handshake: Handshake) -> None:
        """Queue a handshake for the thread."""
        self._work.append(handshake)
        self._wake.set()

    def forget(self, handshake: Handshake) -> None:
        """Remove a handshake that has finished or was closed."""
        self._waiting.discard(handshake)

    def _drop(self, handshake: Handshake, reason: str) -> None:
        self.dropped += 1
        handshake.channel.close(reason)

    async def run(self) -> None:
        """Run handshakes until cancelled."""
        while True:
            if not self._work:
                self._is_timing = bool(self._waiting or self._sniffers.silent)
                with trio.move_on_after(1.0 if self._is_timing else float("inf")):
                    await self._wake.wait()
                self._wake = trio.Event()
            if batch := self._next():
                await self._in_thread(batch)
            for handshake in batch:  # a turn for each: others are served in between
                self.hub.turn(partial(self._worked, handshake))
            self.hub.turn(self._drop_late)

    async def _in_thread(self, batch: list[Handshake]) -> None:
        try:
            await trio.to_thread.run_sync(_work_on, batch)
        except Exception:  # as at the system's limit of threads
            self._work.extendleft(reversed(batch))
            raise

    def _next(self) -> list[Handshake]:
        """Take the next batch of open connections from the queue."""
        batch: list[Handshake] = []
        while self._work and len(batch) < _TOGETHER:
            handshake = self._work.popleft()
            if not handshake.channel.is_closed:
                handshake.is_in_work = True
                batch.append(handshake)
        return batch

    def _worked(self, handshake: Handshake) -> None:
        try:
            handshake.worked()
        except Exception as error:  # as in the hub: it costs one connection, and not the node
            self.hub.on_error(error)
            handshake.channel.close("internal error")

    def _drop_late(self) -> None:
        self._sniffers.tick()
        for late in self._waiting.added_before(time.monotonic() - PATIENCE_S):
            self._drop(late, "the TLS handshake took too long")


def _end_of_record(data: bytearray, at: int) -> int:
    """Return where the record that begins there ends, or its head if that is incomplete."""
    head = data[at : at + _HEAD]
    return at + _HEAD + (head[3] << 8 | head[4] if len(head) == _HEAD else 0)


def _work_on(batch: list[Handshake]) -> None:
    for handshake in batch:
        handshake.work()
