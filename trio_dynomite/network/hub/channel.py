"""A channel: one socket with buffered output and back-pressure.

A handler's writes are collected and sent with one system call at the end of the turn. If too much output is
unsent, the channel stops reading. So a client that sends requests but does not read replies delays only
itself.
"""

import fcntl
import select
import socket
import struct
import termios
from collections.abc import Callable
from typing import TYPE_CHECKING, Protocol

from attrs import define, field

from trio_dynomite.network.hub.trickle import PIECES, Trickle
from trio_dynomite.protocol.pipe import Handler, Lost

if TYPE_CHECKING:
    from trio_dynomite.network.hub.hub import Hub
    from trio_dynomite.network.hub.unread import Unread

_READ_BYTES = 1 << 16
_JOIN_BYTES = 1 << 20
_JOIN_PARTS = 64
_BROKEN = select.EPOLLERR | select.EPOLLHUP
READING = (True, False)
"""Wait for input only, and give it to the handler."""
_NO_LINGER = struct.pack("ii", 1, 0)
_buffer = bytearray(_READ_BYTES)
_view = memoryview(_buffer)


class Client(Protocol):
    """A client as the native core knows it."""

    def has_work(self) -> bool:
        """Whether the core has requests or replies of it."""

    def keep(self, data: bytes) -> None:
        """Keep bytes behind those. Reading is resumed when the core is done."""


@define
class Traffic:
    """Counts the bytes of several channels."""

    received: int = 0
    sent: int = 0


@define(eq=False)
class Channel:
    """A non-blocking socket in the hub's set."""

    hub: Hub
    sock: socket.socket
    handler: Handler = field(init=False)
    fd: int = field(init=False)
    output_max: int = 64 << 20
    """With more unsent bytes, the handler gets no input."""
    unread: Unread | None = field(default=None, kw_only=True)
    """If it is a client's: that of all clients, which decides on `output_max`."""
    spool_max: int = field(default=0, kw_only=True)
    """So many bytes are still taken from the socket meanwhile: some clients send all before they read."""
    spool: bytearray = field(factory=bytearray, init=False)
    """Those bytes. The handler gets them before any others."""
    traffic: Traffic = field(factory=Traffic, kw_only=True)
    """Counts its bytes."""
    _out: list[bytes] = field(factory=list)
    _pending: bytes | memoryview | None = None
    """The rest of a partly sent piece."""
    _waiting: int = 0
    """Bytes in `_out` and `_trickle`."""
    _held: bool = False
    _waits_for_turn: bool = False
    _is_touched: bool = False
    """It is in the hub's list of channels with output."""
    _is_full: bool = False
    """More than `output_max` was unsent. `drained` is called when half of that is left."""
    _watched: tuple[bool, bool] = READING
    room_made: int = 0
    """See `PeerPipe`."""
    client: Client | None = None
    """The client for the native core, if that may serve it."""
    answers_first: Callable[[], bool] = lambda: False
    """Called when the other side sends no more. Returns whether the handler closes the channel later."""
    marked: int = 0
    """The bytes of the last `mark` that the handler has not finished with."""
    is_closed: bool = False
    _closing: bool = False
    _trickle: Trickle | None = None
    """It has the socket's sending side, and the output before `_out`."""

    def __attrs_post_init__(self) -> None:
        self.sock.setblocking(False)
        self.fd = self.sock.fileno()

    def open(self, handler: Handler) -> None:
        """Start reading; `handler` gets the bytes."""
        self.handler = handler
        self.hub.add(self)

    def on_ready(self, event: int) -> None:
        """Handle a readable, writable or broken socket."""
        if event & select.EPOLLOUT:
            self.room_made += 1
            self.flush()
        if self.is_closed or not (event & ~select.EPOLLOUT or self.spool):
            return
        if self._is_spooling:
            self._fill_spool()
        elif self._watched[0] and not self._held:
            self._read()
        elif event & _BROKEN:
            self.close(Lost("connection lost"))

    @property
    def _is_spooling(self) -> bool:
        return self._is_full and len(self.spool) < self.spool_max

    def _fill_spool(self) -> None:
        try:
            size = self.sock.recv_into(_buffer)
        except BlockingIOError:
            return
        except OSError:  # sending fails, too
            size = 0
        self.traffic.received += size
        self.spool += _view[:size]
        if not size:  # `_read` meets the end again
            self.spool_max = 0
        self._watch()

    def _receive(self, most: int) -> bytes:
        if not self.spool:
            size = self.sock.recv_into(_buffer, most)
            self.traffic.received += size
            return bytes(_view[:size])
        data = bytes(self.spool[:most])
        del self.spool[:most]
        if not self.spool:
            self._watch()
        return data

    def _read(self) -> None:
        if self.client is not None and self.waits_for_core():
            return
        try:
            data = self._receive(min(self.marked or _READ_BYTES, _READ_BYTES))
        except BlockingIOError:
            return
        except OSError as error:
            self.close(Lost(error.strerror or "connection lost"))
            return
        if data:
            self.handler.received(data)
            if self.marked:
                self.marked -= len(data)
        elif not self.answers_first():
            self.close(Lost("closed by the other side"))

    def mark(self) -> None:
        """Mark the bytes that have arrived and are not read yet. They are read apart from later ones."""
        if not self.is_closed:
            (unread,) = struct.unpack("i", fcntl.ioctl(self.fd, termios.FIONREAD, bytes(4)))
            self.marked = len(self.spool) + unread

    def waits_for_core(self) -> bool:
        """Pause reading if the native core has work of this client, which the connection's end would drop."""
        if self.client is None or not self.client.has_work():
            return False
        self.client.keep(b"")
        self.hold(True)
        return True

    def write(self, data: bytes) -> None:
        """Send `data` when the turn ends."""
        if not self._is_touched:
            self._is_touched = True
            self.hub.touched.append(self)
        self._out.append(data)
        self._waiting += len(data)

    def send_ahead(self, frame: bytes) -> None:
        """See `PeerPipe`."""
        data = frame if self._pending is None else self._pending
        if self.is_closed or not data:
            return
        try:
            sent = self.sock.send(data)
        except OSError:  # the end of the turn finds out what is wrong
            sent = 0
        self.traffic.sent += sent
        self._pending = memoryview(data)[sent:] if sent < len(data) else None
        self.write(b"")  # so that the rest is sent

    def stretch(self, pieces: int = PIECES, piece_bytes: int = 1) -> None:
        """Send the end of the unsent output slowly, until more output follows (`trickle.py`)."""
        self._end_trickle()
        if data := b"".join([self._pending or b"", *self._out]):
            self._trickle = Trickle(self.fd, data, pieces, piece_bytes)
            self._out, self._pending, self._waiting = [], None, len(data)
            self._watch()

    def _end_trickle(self) -> None:
        if self._trickle is not None:
            data, sent, self._trickle = self._trickle.data, self._trickle.stop(), None
            self._pending = memoryview(data)[sent:] or None
            self._waiting -= len(data)
            self.traffic.sent += sent

    def flush(self) -> None:
        """Send as much as the socket accepts."""
        self._is_touched = False
        if self.is_closed:
            return
        if self._trickle is not None and self._out:
            self._end_trickle()
        if self.unread is not None:
            self.output_max = self.unread.limit
        # The handler may have seen that, even if all leaves now.
        self._is_full |= self.unsent > self.output_max
        try:
            self._send()
            if self._pending is None and self._watched is READING and not (self._closing or self._is_full):
                return
        except BlockingIOError:
            pass
        except OSError as error:
            self.close(Lost(error.strerror or "connection lost"))
            return
        if self._closing and not self.unsent:
            self._leave()
        else:
            self._watch()
        if self.unread is not None and not self.is_closed:
            self.unread.note(self, 0 if self._pending is None else self.unsent)

    def limit_output(self, most: int) -> None:
        """Change `output_max`."""
        self.output_max = most
        if not self.is_closed:
            self._watch()

    def _send(self) -> None:
        while self._pending is not None or self._out:
            data = self._pending
            if data is None:
                out = self._out
                if self._waiting > _JOIN_BYTES:
                    # In pieces, with long parts by themselves: joining everything would double the memory.
                    long_at = (at for at, part in enumerate(out[:_JOIN_PARTS]) if len(part) > _JOIN_BYTES)
                    count = next(long_at, _JOIN_PARTS) or 1
                    self._pending = data = b"".join(out[:count])
                    del out[:count]
                    self._waiting -= len(data)
                else:
                    self._pending = data = out[0] if len(out) == 1 else b"".join(out)
                    out.clear()
                    self._waiting = 0
            sent = self.sock.send(data)
            self.traffic.sent += sent
            self._pending = memoryview(data)[sent:] if sent < len(data) else None

    def _watch(self) -> None:
        unsent = self.unsent
        is_drained = self._is_full and unsent <= self.output_max // 2
        self._is_full = unsent > self.output_max or (self._is_full and not is_drained)
        is_paused = self._held or self._waits_for_turn
        reads = not is_paused and unsent <= self.output_max and not (self._is_full and self.spool_max)
        # A socket that can be written to wakes the hub for the spool.
        wanted = (reads or self._is_spooling, self._pending is not None or (reads and bool(self.spool)))
        if wanted != self._watched:
            self.hub.watch(self, read=wanted[0], write=wanted[1])
        self._watched = READING if wanted == READING and not self._is_full else wanted
        if is_drained:
            self.handler.drained()

    def hold(self, held: bool) -> None:
        """Pause or resume reading."""
        self._held = held
        if not self.is_closed:
            self._watch()

    def wait_for_turn(self, waits: bool) -> None:
        """Like `hold`, and independent of it."""
        self._waits_for_turn = waits
        if not self.is_closed:
            self._watch()

    @property
    def is_held(self) -> bool:
        """Whether reading is paused."""
        return self._held

    @property
    def unsent(self) -> int:
        """Bytes of unsent output."""
        return self._waiting + (0 if self._pending is None else len(self._pending))

    def close_when_sent(self) -> None:
        """Stop reading, and close the socket when all output has been sent."""
        self._closing = True
        self._end_trickle()
        if self.unsent:
            self.hold(True)  # else the end of the input would wake the hub again and again
        else:
            self._leave()

    def _leave(self) -> None:
        """Close the socket so that the last bytes arrive."""
        if not self.is_closed:
            self._let_go("closed here", self.hub.lingering.take)

    def abort(self, reason: str) -> None:
        """Close the socket with a reset."""
        if not self.is_closed:
            self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _NO_LINGER)
            self.close(reason)

    def close(self, reason: str = "closed here") -> None:
        """Close the socket now."""
        if not self.is_closed:
            self._let_go(reason, socket.socket.close)

    def _let_go(self, reason: str, end: Callable[[socket.socket], None]) -> None:
        self.is_closed = True
        self._end_trickle()
        self.hub.remove(self)
        end(self.sock)
        self._out.clear()
        self.spool.clear()
        self._pending = None
        if self.unread is not None:
            self.unread.note(self, 0)
        handler = self.handler
        # Breaks the reference cycle, so no garbage collection is needed.
        del self.handler, self.answers_first
        handler.closed(reason)
