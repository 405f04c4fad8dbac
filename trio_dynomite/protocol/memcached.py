"""Read the requests of a memcached client: the text protocol, classic and meta, as memcached 1.6.18 does.

A request is one line, and a block of data may follow. This module finds all mistakes in a line, with
memcached's error texts and in its order, so that later code need not check the line again. A block that is
too large is skipped without being stored. Memory is allocated as data arrives, not when a size is announced.
Source: https://github.com/memcached/memcached/blob/1.6.18/proto_text.c
"""

from collections.abc import Callable

from attrs import define, field

from trio_dynomite.errors import ProtocolError, TooMuchInputError
from trio_dynomite.protocol.foreign import ForeignProtocolError, refuse_foreign
from trio_dynomite.protocol.memcached_lines import STORING, Request, parse
from trio_dynomite.protocol.memcached_words import BAD_CHUNK, TOO_LARGE, unsigned32

_LINE_MAX = 2048
"""The maximum length of an unfinished line. A longer one closes the connection, except for a get."""
_INDENT_MAX = 100
_LOGIN_MAX = 2048
"""The maximum length of a name and a password."""
_SPARE = 48 + 8 + 1 + 2
"""The overhead of an item that memcached counts towards its size limit."""

LogIn = Callable[[bytes, bytes], bool]
"""Checks a name and a password."""


@define
class RequestReader:
    """Reads the requests of one client."""

    item_max: int
    """The maximum size of an item with its overhead (memcached's -I)."""
    unfinished_max: int
    """The maximum size of an unfinished request."""
    log_in: LogIn | None = None
    """Checks the client's login before any other request; None if that is not needed or was done."""
    _rest: bytearray = field(factory=bytearray)
    _wants_line: bool = False
    """Whether `_rest` has a line without its end."""
    _pending: Request | None = None
    """The request whose data is still incomplete."""
    _line: bytes = b""
    """The last complete line, without its line feed."""
    _needed: int = 0
    """The size of that data."""
    _passed_over: int = 0
    """Bytes of data that are still to be skipped."""

    @property
    def is_ready(self) -> bool:
        """Whether the next bytes begin a request, and the client need not log in first."""
        return not (self._rest or self._needed or self._passed_over) and self.log_in is None

    @property
    def unfinished(self) -> tuple[int, int]:
        """The received bytes of an incomplete request, and its size as far as it is known."""
        return len(self._rest), max(len(self._rest), self._needed)

    def take_start(self, most: int) -> bytes:
        """Forget the incomplete request and return its bytes, unless they are more than `most`."""
        line = self._line + b"\n" if self._needed else b""
        if len(line) + len(self._rest) > most:
            return b""
        start = line + self._rest
        self._rest.clear()
        self._pending, self._needed, self._wants_line = None, 0, False
        return start

    def feed(self, data: bytes) -> list[Request]:
        """Return the requests that `data` completes.

        Raises ProtocolError where memcached closes the connection. The error's `commands_before` are the
        requests before it."""
        if self._rest:
            self._rest += data
            if self._wants_line and b"\n" not in data:
                self._check_line(bytes(self._rest[: _LINE_MAX + 1]), len(self._rest), [])
                return []
            if len(self._rest) < self._needed:
                return []
            data = bytes(self._rest)
            self._rest.clear()
        self._wants_line = False
        found: list[Request] = []
        at = self._read(data, found)
        if at < len(data):
            self._rest += memoryview(data)[at:]
        return found

    def _read(self, data: bytes, found: list[Request]) -> int:
        """Read all complete requests into `found`. Return where the rest begins."""
        at, size = 0, len(data)
        while at < size:
            if self._passed_over:
                step = min(self._passed_over, size - at)
                self._passed_over -= step
                at += step
            elif self._needed:
                if size - at < self._needed:
                    return at
                block, at = data[at : at + self._needed], at + self._needed
                self._needed = 0
                self._take(block, found)
            else:
                end = data.find(b"\n", at)
                if end < 0:
                    self._wants_line = True
                    self._check_line(data[at : at + _LINE_MAX + 1], size - at, found)
                    return at
                self._line = data[at:end]
                self._take_line(self._line, found)
                at = end + 1
        return at

    def _check_line(self, head: bytes, size: int, found: list[Request]) -> None:
        """Raise ProtocolError if a line is too long."""
        self._refuse_foreign(head[:2], found)
        if size > self.unfinished_max:
            raise _ended(TooMuchInputError(self.unfinished_max), found)
        if size <= _LINE_MAX:
            return
        words = head.lstrip(b" ")
        is_get = words.startswith((b"get ", b"gets ")) and len(head) - len(words) <= _INDENT_MAX
        if self.log_in is not None or not is_get:
            raise _ended(ProtocolError("too long a line"), found)

    def _refuse_foreign(self, line: bytes, found: list[Request]) -> None:
        try:
            refuse_foreign(line)
        except ForeignProtocolError as error:
            raise _ended(error, found) from None

    def _take_line(self, line: bytes, found: list[Request]) -> None:
        self._refuse_foreign(line, found)
        if self.log_in is not None:
            self._take_login(line, found)
            return
        if len(line) > 1 and line[-1] == 13:
            line = line[:-1]
        if 0 in line:
            line = line[: line.index(b"\0")]
        words = line.split(b" ")
        if b"" in words:
            words = [word for word in words if word]
        request = parse(words)
        if request is None:
            raise _ended(ForeignProtocolError("this port does not speak HTTP"), found)
        if request.size >= 0:
            self._expect_data(request, found)
        else:
            found.append(request)

    def _expect_data(self, request: Request, found: list[Request]) -> None:
        """Process a line that announces data."""
        size = request.size + 2
        spare = _SPARE if request.flags == b"0" else _SPARE + 4
        if request.reply:
            self._passed_over = size
            found.append(request)
        elif request.size + len(request.words[0]) + spare > self.item_max:
            self._passed_over = size
            request.reply = TOO_LARGE
            found.append(request)
        else:
            self._pending, self._needed = request, size

    def _take(self, block: bytes, found: list[Request]) -> None:
        """Process the data of a request."""
        request, self._pending = self._pending, None
        if request is None:
            self._take_password(block, found)
            return
        if block[-2:] == b"\r\n":
            request.data = block[:-2]
        else:
            request.reply = BAD_CHUNK
            request.is_quiet = request.is_quiet and request.verb in STORING
        found.append(request)

    def _take_login(self, line: bytes, found: list[Request]) -> None:
        words = [word for word in line.split(b" ") if word]
        size = unsigned32(words[4]) if len(words) >= 5 and words[0] == b"set" else None
        if size is None:
            found.append(Request(b"", [], reply=b"CLIENT_ERROR unauthenticated\r\n"))
        elif size > _LOGIN_MAX:
            raise _ended(ProtocolError("too long a password"), found)
        else:
            self._needed = size + 2

    def _take_password(self, block: bytes, found: list[Request]) -> None:
        words = [word for word in block[:-2].split(b" ") if word]
        if block[-2:] != b"\r\n":
            reply = b"CLIENT_ERROR bad command line termination\r\n"
        elif len(words) < 2:
            reply = b"CLIENT_ERROR bad authentication token format\r\n"
        elif self.log_in is not None and self.log_in(words[0], words[1]):
            reply, self.log_in = b"STORED\r\n", None
        else:
            reply = b"CLIENT_ERROR authentication failure\r\n"
        found.append(Request(b"", [], reply=reply))


def _ended(error: ProtocolError, found: list[Request]) -> ProtocolError:
    error.commands_before = found  # type: ignore[attr-defined]
    return error
