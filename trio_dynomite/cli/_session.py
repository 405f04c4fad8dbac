"""The connection of an interactive client. If it is lost, the next command goes to another node."""

import select
import socket
import ssl
from collections.abc import Iterator, Sequence
from contextlib import closing

from attrs import define, field

from trio_dynomite.cli._document import address
from trio_dynomite.cli._replies import Reply, parse
from trio_dynomite.cli._running import NO_ANSWER, RefusedError
from trio_dynomite.cli._tls import advice_on_trust, connect, why
from trio_dynomite.protocol.replies import bulk_array
from trio_dynomite.protocol.resp_replies import ReplyScanner

_CONNECT_S = 3.0
_READ = 1 << 16
_ENDLESS = (b"subscribe", b"psubscribe", b"ssubscribe", b"monitor")
"""Their replies do not end."""


class LostError(Exception):
    """The connection ended before the reply was there."""


@define(eq=False)
class Session:
    """Sends commands and reads their replies."""

    places: Sequence[tuple[str, int]]
    """Hosts and client ports of the nodes, the first to try first."""
    credentials: tuple[bytes, ...] = ()
    """The arguments of AUTH."""
    database: int = 0
    trusted: ssl.SSLContext | None = None
    """The TLS context; None for plain text."""
    has_maps: bool = False
    """Whether to use RESP3, which returns maps instead of arrays."""
    _at: int = 0
    _socket: socket.socket | None = None
    _scanner: ReplyScanner = field(factory=ReplyScanner)

    @property
    def place(self) -> str:
        """The address that the next command is sent to."""
        return address(*self.places[self._at])

    def ask(self, words: Sequence[bytes]) -> Iterator[Reply]:
        """The reply; of a subscription and of MONITOR all that come. Raises RefusedError and LostError."""
        name = words[0].lower()
        if self.has_maps and name in _ENDLESS:  # their messages are replies in RESP2 only
            self.has_maps = False
            self.close()
        self.connect()
        for reply in self._replies(words):
            if not reply.is_error:
                self._remember(name, words)
            yield reply
            if name not in _ENDLESS or reply.is_error:
                return

    def connect(self) -> None:
        """Connect if necessary, skipping nodes that are down."""
        if self._socket is not None and not select.select([self._socket], [], [], 0)[0]:
            return  # something to read, while nothing was asked, is the end
        self.close()
        failures = []
        for _ in self.places:
            host, port = self.places[self._at]
            try:
                if self.trusted is None:
                    self._socket = socket.create_connection((host, port), _CONNECT_S)
                else:
                    self._socket = connect((host, port), _CONNECT_S, self.trusted)
            except OSError as error:
                failures.append(f"{self.place} ({why(error)})")
                self._at = (self._at + 1) % len(self.places)
                continue
            self._socket.settimeout(None)
            self._greet()
            return
        advice = advice_on_trust(failures) or "Is the cluster started?"
        raise RefusedError(f"No node answers: {', '.join(failures)}. {advice}", NO_ANSWER)

    def close(self) -> None:
        """Close the connection."""
        if self._socket is not None:
            self._socket.close()
        self._socket, self._scanner = None, ReplyScanner()

    def command_names(self) -> list[str]:
        """All commands, over a connection of their own: this one may be in a transaction."""
        with closing(Session(self.places[self._at :], self.credentials, trusted=self.trusted)) as other:
            reply = next(other.ask([b"COMMAND", b"LIST"]))
            return sorted([(part.text or b"").decode() for part in reply.parts or ()])

    def _greet(self) -> None:
        """Restore the login, the protocol and the database."""
        if self.credentials:
            reply = next(self._replies([b"AUTH", *self.credentials]))
            if reply.is_error:
                raise RefusedError((reply.text or b"").decode())
        if self.has_maps:
            next(self._replies([b"HELLO", b"3"]))
        if self.database:
            next(self._replies([b"SELECT", b"%d" % self.database]))

    def _replies(self, words: Sequence[bytes]) -> Iterator[Reply]:
        assert self._socket is not None
        try:
            self._socket.sendall(bulk_array(words))
            while data := self._socket.recv(_READ):
                yield from map(parse, self._scanner.feed(data))
        except ssl.SSLError as error:
            self.close()
            raise RefusedError(f"{self.place}: {why(error)}") from None
        except OSError:
            pass
        self.close()
        raise LostError(f"{self.place} closed the connection: it is not known whether the command ran")

    def _remember(self, name: bytes, words: Sequence[bytes]) -> None:
        if name == b"auth":
            self.credentials = tuple(words[1:])
        elif name == b"select":
            self.database = int(words[1])
