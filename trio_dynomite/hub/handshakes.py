"""Handshakes: connections to a port with TLS, until both sides have agreed.

OpenSSL works for a good part of a millisecond on each, so a thread has it do so: requests of others do not
wait. Both the thread and the hub are called with whole records only, so thousands of clients that send a byte
a second cost next to nothing. Nobody else learns of a connection before it is secure, and those who take too
long make room for others.
"""

from __future__ import annotations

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

from trio_dynomite.hub.tls import FAILED, TlsPipe, reason_of
from trio_dynomite.peers.crowd import Crowd

if TYPE_CHECKING:
    from trio_dynomite.hub.channel import Channel
    from trio_dynomite.hub.hub import Hub

WAITING_MAX = 512
"""Connections that may be on their way to agree; one more takes the place of another (`peers/crowd.py`)."""
PATIENCE_S = 10.0
"""How long a whole handshake may take."""
_EARLY_MAX = 1 << 17
"""Bytes that are kept until there is a whole record, or while the thread is busy."""
_TOGETHER = 8
"""Handshakes that the thread goes on with before the hub hears of them."""
_HEAD = 5
HANDSHAKE = 22
"""The first byte of a handshake."""

Serve = Callable[[TlsPipe], None]
"""Given a connection that is secure; opens its handler."""


@define(eq=False)
class Newcomer:
    """A connection whose client has yet to agree."""

    handshakes: Handshakes
    channel: Channel
    caller: str
    """The address that it comes from, without the port."""
    context: ssl.SSLContext
    serve: Serve
    on_failed: Callable[[str], None]
    refusal: bytes
    tls: ssl.SSLObject | None = None
    """Made for those who speak TLS; it takes OpenSSL longer than accepting the connection."""
    incoming: ssl.MemoryBIO = field(init=False)
    outgoing: ssl.MemoryBIO = field(init=False)
    has_begun: bool = False
    """A record of TLS has come."""
    is_queued: bool = False
    """The thread has it, or will."""
    is_in_work: bool = False
    """The thread has it now."""
    outcome: str | None = None
    """Why the handshake has failed; "": it has not; None: it goes on."""
    _early: bytearray = field(factory=bytearray)
    _wakes_at: int = 1

    def received(self, data: bytes) -> None:
        """Bytes of a handshake, or of somebody who does not speak TLS."""
        self._early += data
        if not self.has_begun and self._early[0] != HANDSHAKE:
            if self.refusal:
                self.channel.write(self.refusal)
            self.channel.close_when_sent()
        elif len(self._early) > _EARLY_MAX:
            self.channel.close("it sends too much before it has agreed on TLS")
        else:
            self.go_on()

    def go_on(self) -> None:
        """Have the thread work on what is there, if that is a record."""
        early = self._early
        size = _HEAD if len(early) < _HEAD else _HEAD + (early[3] << 8 | early[4])
        if self.is_queued:
            return
        if len(early) < size:
            self._wake_at(size - len(early))
            return
        self._wake_at(1)
        if not self.has_begun:
            self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.has_begun = self.is_queued = True
        self.incoming.write(self._early)
        self._early.clear()
        self.handshakes.add_work(self)

    def _wake_at(self, count: int) -> None:
        """Have the system say that there is something to read when so many bytes are there, or the end."""
        if count != self._wakes_at:
            self._wakes_at = count
            with suppress(OSError):  # the other side has gone, which reading tells
                self.channel.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, count)

    def work(self) -> None:
        """Go on with the handshake. Called in the thread."""
        try:
            if self.tls is None:
                self.tls = self.context.wrap_bio(self.incoming, self.outgoing, server_side=True)
            self.tls.do_handshake()
            self.outcome = ""
        except ssl.SSLWantReadError:
            self.outcome = None
        except ssl.SSLError as error:
            self.outcome = reason_of(error)

    def worked(self) -> None:
        """The thread is done; called in a turn."""
        self.is_queued = self.is_in_work = False
        if self.channel.is_closed:
            return
        if self.outgoing.pending:
            self.channel.write(self.outgoing.read())
        if self.outcome is None:
            self.go_on()
        elif self.outcome or self.tls is None:
            self.handshakes.failed += 1
            self.on_failed(FAILED + self.outcome)
            self.channel.close_when_sent()  # it is told why
        else:
            self.handshakes.done += 1
            self.handshakes.forget(self)
            self._wake_at(1)
            self.incoming.write(self._early)
            pipe = TlsPipe(self.handshakes.hub, self.channel, self.tls, self.incoming, self.outgoing, True)
            self.serve(pipe)

    def drained(self) -> None:
        """Nothing waits for room here."""

    def closed(self, reason: str) -> None:
        """It has gone."""
        self.handshakes.forget(self)


@define(eq=False)
class Handshakes:
    """Those of one node."""

    hub: Hub
    done: int = 0
    failed: int = 0
    dropped: int = 0
    """Connections that took too long, or made room for others."""
    _waiting: Crowd[Newcomer] = field(factory=Crowd)
    _work: deque[Newcomer] = field(factory=deque)
    _wake: trio.Event = field(factory=trio.Event)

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
        """Somebody has connected, from the address `caller`. Who does not speak TLS is sent `refusal`.

        `on_failed` is told why they do not agree. `early`: what has come already, while the channel had
        another handler."""
        # Those on whom the thread works are about to be served.
        if (
            len(self._waiting) >= WAITING_MAX
            and (one := self._waiting.one_to_go(lambda other: not other.is_in_work)) is not None
        ):
            self._drop(one, "others wait to agree on TLS")
        newcomer = Newcomer(self, channel, caller, context, serve, on_failed, refusal)
        if not self._waiting:
            self._wake.set()  # somebody has to look at the time now
        self._waiting.add(newcomer, time.monotonic())
        if early:
            channel.handler = newcomer
            newcomer.received(early)
        else:
            channel.open(newcomer)

    def add_work(self, newcomer: Newcomer) -> None:
        """There is a record to go on with."""
        self._work.append(newcomer)
        self._wake.set()

    def forget(self, newcomer: Newcomer) -> None:
        """It is secure, or has gone."""
        self._waiting.discard(newcomer)

    def _drop(self, newcomer: Newcomer, reason: str) -> None:
        self.dropped += 1
        newcomer.channel.close(reason)

    async def run(self) -> None:
        """Go on with handshakes until cancelled."""
        while True:
            if not self._work:
                with trio.move_on_after(1.0 if self._waiting else float("inf")):
                    await self._wake.wait()
                self._wake = trio.Event()
            if batch := self._next():
                await trio.to_thread.run_sync(_work_on, batch)
            for newcomer in batch:  # a turn for each: others are served in between
                self.hub.turn(partial(self._worked, newcomer))
            self.hub.turn(self._drop_late)

    def _next(self) -> list[Newcomer]:
        """Some who are still there."""
        batch: list[Newcomer] = []
        while self._work and len(batch) < _TOGETHER:
            newcomer = self._work.popleft()
            if not newcomer.channel.is_closed:
                newcomer.is_in_work = True
                batch.append(newcomer)
        return batch

    def _worked(self, newcomer: Newcomer) -> None:
        try:
            newcomer.worked()
        except Exception as error:  # as in the hub: it costs one connection, and not the node
            self.hub.on_error(error)
            newcomer.channel.close("internal error")

    def _drop_late(self) -> None:
        for late in self._waiting.come_before(time.monotonic() - PATIENCE_S):
            self._drop(late, "it took too long to agree on TLS")


def _work_on(batch: list[Newcomer]) -> None:
    for newcomer in batch:
        newcomer.work()
