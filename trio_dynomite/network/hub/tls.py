"""A TLS layer between a channel and its handler, for both ends of a connection.

OpenSSL reads and writes two buffers in memory. Received data is decrypted for the handler. A turn's output is
collected, encrypted at the end of the turn and sent with one write. Before the handshake is complete, the
handler neither sends nor receives anything. If the other end's certificate is rejected, it gets TLS's alert.
A connection that ends without TLS's close message counts as lost.
"""

import ssl
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.network.hub.trickle import PIECES
from trio_dynomite.protocol.pipe import Lost

if TYPE_CHECKING:
    from trio_dynomite.network.hub.channel import Channel
    from trio_dynomite.network.hub.hub import Hub
    from trio_dynomite.protocol.pipe import Handler

FAILED = "TLS: "
"""Begins the reason of a connection that ended with a TLS error."""
_READ_BYTES = 1 << 18
_PIECE_BYTES = 1 << 20
"""Encrypted at a time, because a long value would need twice its memory otherwise."""


@define(eq=False)
class TlsPipe:
    """The channel's handler, and the handler's pipe."""

    hub: Hub
    channel: Channel
    tls: ssl.SSLObject
    incoming: ssl.MemoryBIO
    outgoing: ssl.MemoryBIO
    """Received bytes to decrypt, and encrypted bytes to send."""
    is_secure: bool = False
    """The handshake is complete."""
    on_secure: Callable[[], None] = lambda: None
    handler: Handler = field(init=False)
    is_closed: bool = False
    _out: list[bytes] = field(factory=list)
    """Output that is not encrypted yet."""
    _waiting: int = 0
    """Bytes in `_out`."""
    _is_touched: bool = False
    """It is in the hub's list of channels with output."""
    _closing: bool = False
    _has_ended: bool = False
    """The other end's close message has come, and counts when reading resumes."""

    @classmethod
    def calling(cls, hub: Hub, channel: Channel, context: ssl.SSLContext, server_name: str | None) -> TlsPipe:
        """Make the client end of a connection. The server's certificate must be for `server_name`."""
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        tls = context.wrap_bio(incoming, outgoing, server_hostname=server_name)
        return cls(hub, channel, tls, incoming, outgoing)

    def open(self, handler: Handler) -> None:
        """Start reading; `handler` gets the decrypted bytes."""
        self.handler = handler
        if self.is_secure:
            self.channel.handler = self
            self._read()
        else:
            self.channel.open(self)
            self._agree()

    @property
    def certificate(self) -> bytes | None:
        """The other end's certificate (DER)."""
        return self.tls.getpeercert(binary_form=True)

    # Called by the channel

    def received(self, data: bytes) -> None:
        """Decrypt received bytes, or continue the handshake."""
        self.incoming.write(data)
        if not self.is_secure:
            self._agree()
        if self.is_secure and not self.is_closed:
            self._read()

    def read_on(self) -> None:
        """Handle what the native core has left in the buffers, such as the end of the connection."""
        if not self.is_closed:
            self._read()

    def drained(self) -> None:
        """Pass the notification on."""
        self.handler.drained()

    def closed(self, reason: str) -> None:
        """Pass the end of the channel on."""
        self.is_closed = True
        self._out.clear()
        handler = self.handler
        del self.handler  # breaks the reference cycle
        handler.closed(reason)

    def _agree(self) -> None:
        try:
            self.tls.do_handshake()
        except ssl.SSLWantReadError:
            self._pass_on()
        except ssl.SSLError as error:
            self._pass_on()  # sends the alert
            self._fail(FAILED + reason_of(error))
        else:
            self.is_secure = True
            self._pass_on()
            self.on_secure()
            if self._out or self._closing:
                self._touch()

    def _read(self) -> None:
        pieces: list[bytes] = []
        ended = ""
        try:
            while piece := self.tls.read(_READ_BYTES):
                pieces.append(piece)
            ended = Lost("closed by the other side")
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLError as error:
            ended = FAILED + reason_of(error)
        self._pass_on()  # TLS messages, for example after a key update
        if pieces:
            self.handler.received(pieces[0] if len(pieces) == 1 else b"".join(pieces))
        if not ended or self.is_closed or self.channel.waits_for_core():
            return
        if isinstance(ended, Lost) and (self.channel.is_held or self.channel.answers_first()):
            self._has_ended = True
        else:
            if self._out:
                self.flush()  # the replies to its last requests
            self._fail(ended)

    # Called by the handler

    def write(self, data: bytes) -> None:
        """Send `data` when the turn ends."""
        self._out.append(data)
        self._waiting += len(data)
        self._touch()

    def send_ahead(self, frame: bytes) -> None:
        """See `PeerPipe`. Nothing can overtake output that is encrypted already."""
        if self.is_secure and not (self.is_closed or self.channel.unsent):
            with suppress(ssl.SSLError):  # the next flush fails, too
                self.tls.write(frame)
            self.channel.send_ahead(self.outgoing.read())
        else:
            self.channel.send_ahead(b"")

    def stretch(self) -> None:
        """As in `Channel`. A client notices only whole records, so each byte of the end gets its own."""
        data = b"".join(self._out)
        self._out, end = [data[:-PIECES]], data[-PIECES:]
        self.flush()
        if end and not self.is_closed:
            for byte in end:
                self.tls.write(bytes([byte]))
            record_bytes = self.outgoing.pending // len(end)
            self._pass_on()
            self.channel.stretch(len(end), record_bytes)

    def _touch(self) -> None:
        if not self._is_touched and self.is_secure:
            self._is_touched = True
            self.hub.touched.append(self)

    def flush(self) -> None:
        """Encrypt and send the turn's output."""
        self._is_touched = False
        if self._has_ended and not (self.is_closed or self._closing or self.channel.is_held):
            self._has_ended = False
            self._read()
        if self.is_closed:
            return
        data = self._out[0] if len(self._out) == 1 else b"".join(self._out)
        self._out.clear()
        self._waiting = 0
        view, start = memoryview(data), 0
        try:
            while start < len(data):
                start += self.tls.write(view[start : start + _PIECE_BYTES])
                self._pass_on()
            if self._closing:
                self._say_goodbye()
        except ssl.SSLError as error:
            self._fail(FAILED + reason_of(error))

    def _say_goodbye(self) -> None:
        try:
            self.tls.unwrap()
        except ssl.SSLWantReadError:  # the other end's close message is not needed
            pass
        self._pass_on()
        self.channel.close_when_sent()

    def _pass_on(self) -> None:
        if self.outgoing.pending and not self.channel.is_closed:
            self.channel.write(self.outgoing.read())

    def _fail(self, reason: str) -> None:
        """Close the connection after sending the alert."""
        if self.channel.unsent:
            self.channel.flush()
        self.channel.close(reason)

    def close(self, reason: str = "closed here") -> None:
        """End the connection now."""
        self.channel.close(reason)

    def abort(self, reason: str) -> None:
        """Close, and have the kernel discard unsent data."""
        self.channel.abort(reason)

    def close_when_sent(self) -> None:
        """Stop reading, send all output and TLS's close message, and end the connection."""
        self._closing = True
        self.channel.hold(self.is_secure)  # the handshake needs more input
        self._touch()

    def hold(self, held: bool) -> None:
        """Pause or resume reading."""
        self.channel.hold(held)
        if self._has_ended and not held:
            self._touch()

    @property
    def unsent(self) -> int:
        """Bytes of unsent output."""
        return self._waiting + self.channel.unsent

    @property
    def room_made(self) -> int:
        """See `PeerPipe`."""
        return self.channel.room_made


def reason_of(error: ssl.SSLError) -> str:
    """Describe a TLS error in a few words."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"the certificate is not trusted: {error.verify_message}"
    return str(error.reason or error.strerror or error).lower().replace("_", " ")


def client_context(
    ca: str | None, cert: str | None, key: str | None, *, verify: bool = True
) -> ssl.SSLContext:
    """Make the context for the client end from PEM files. Raises OSError (SSLError is a subclass)."""
    context = ssl.create_default_context(ssl.Purpose.SERVER_AUTH, cafile=ca)
    if cert is not None:
        context.load_cert_chain(cert, key)
    if not verify:
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    return context
