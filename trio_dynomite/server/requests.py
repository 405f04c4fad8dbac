"""Read the requests of a client: RESP arrays and inline commands, as Redis does.

The native core reads complete commands of the usual form. A slower parser in Python reads everything else:
incomplete, inline and malformed commands. It returns Redis's own protocol errors. Memory is allocated as data
arrives, not when a size is announced. Source:
https://redis.io/docs/latest/develop/reference/protocol-spec/ and `processMultibulkBuffer`.
"""

import re

from attrs import define, field

from trio_dynomite.errors import ProtocolError, TooMuchInputError
from trio_dynomite.native.requests import read_commands
from trio_dynomite.protocol.foreign import refuse_foreign
from trio_dynomite.protocol.inline import split_arguments

_NO_CRLF = "invalid CRLF in request"
_plain_length = re.compile(rb"\$([1-9][0-9]{0,8})\r\n").match
ARGUMENT_BYTES = 40
"""The approximate memory overhead of an argument."""


@define(kw_only=True)
class Limits:
    """The maximum sizes that a client may announce."""

    bulk: int = 512 * 1024 * 1024
    """The size of an argument."""
    multibulk: int = 1024 * 1024
    """The number of arguments."""
    inline: int = 64 * 1024
    """The length of a line."""
    unfinished: int = 1 << 30
    """The memory of an incomplete command, with the overhead of its arguments."""


@define
class RequestReader:
    """Reads the requests of one client."""

    limits: Limits
    _rest: bytearray = field(factory=bytearray)
    """The incomplete argument or line."""
    _wanted: int = 0
    """The size of `_rest` at which it may be complete. Before that, it is not parsed again."""
    _announced: int = 0
    """The announced size of the incomplete argument."""
    _unfinished: list[bytes] | None = None
    """The arguments so far of an incomplete command."""
    _missing: int = 0
    """The number of arguments that it still lacks."""
    _held: int = 0
    """The memory of `_unfinished`."""

    def feed(self, data: bytes) -> list[list[bytes]]:
        """Return the commands that `data` completes.

        Raises ProtocolError for malformed input. The error's `commands_before` are the commands before it."""
        if self._rest:
            self._rest += data
            if len(self._rest) < self._wanted:
                return []
            data = bytes(self._rest)
            self._rest.clear()
        self._wanted = self._announced = 0
        return self._read(data)

    @property
    def is_within(self) -> bool:
        """Whether a command is incomplete."""
        return bool(self._rest) or self._unfinished is not None

    @property
    def unfinished(self) -> tuple[int, int]:
        """The received bytes of an incomplete command, and its size as far as it is known."""
        return self._held + len(self._rest), self._held + max(len(self._rest), self._wanted)

    def take_start(self, most: int) -> bytes:
        """Forget the incomplete command and return its bytes, unless it takes more memory than `most`."""
        if self._held + len(self._rest) > most:
            return b""
        start = bytes(self._rest)
        if self._unfinished is not None:
            head = b"*%d\r\n" % (len(self._unfinished) + self._missing)
            start = b"".join([head, *[b"$%d\r\n%b\r\n" % (len(one), one) for one in self._unfinished], start])
        self._rest.clear()
        self._unfinished, self._wanted, self._announced, self._held = None, 0, 0, 0
        return start

    @property
    def announced(self) -> tuple[int, int]:
        """The number of arguments that an incomplete command has announced, and the size of its incomplete
        argument."""
        count = 0 if self._unfinished is None else len(self._unfinished) + self._missing
        return count, self._announced

    def _read(self, data: bytes) -> list[list[bytes]]:
        """Return the commands in `data`, and keep the incomplete end."""
        commands: list[list[bytes]] = []
        start = 0
        try:
            while (start := self._read_usual(data, start, commands)) < len(data):
                start, command = self._read_command(data, start)
                if command is None:
                    self._rest += memoryview(data)[start:]
                    break
                if command:
                    commands.append(command)
        except ProtocolError as error:
            error.commands_before = commands  # type: ignore[attr-defined]
            raise
        return commands

    def _read_usual(self, data: bytes, start: int, commands: list[list[bytes]]) -> int:
        """Append the commands that the native core can read, and return where they end."""
        if self._unfinished is not None:
            return start
        return read_commands(data, start, self.limits.multibulk, self.limits.bulk, commands)

    def _read_command(self, data: bytes, start: int) -> tuple[int, list[bytes] | None]:
        """Read one command. Return the position after it, and the command or None if it is incomplete."""
        if self._unfinished is None:
            if data[start : start + 1] != b"*":
                return self._read_inline(data, start)
            count, after = self._read_length(data, start, b"*", "too big mbulk count string")
            if after < 0:
                return start, None
            if count > self.limits.multibulk:
                raise ProtocolError("invalid multibulk length")
            start, self._unfinished, self._missing, self._held = after, [], max(count, 0), 0
        arguments = self._unfinished
        while self._missing:
            body, end = self._read_bulk(data, start)
            if end < 0:
                if self._held > self.limits.unfinished:
                    raise TooMuchInputError(self.limits.unfinished)
                return start, None
            if data[end - 2 : end] != b"\r\n":
                raise ProtocolError(_NO_CRLF)
            arguments.append(data[body : end - 2])
            self._held += end - body + ARGUMENT_BYTES
            start = end
            self._missing -= 1
        self._unfinished = None
        self._held = 0
        return start, arguments

    def _read_bulk(self, data: bytes, at: int) -> tuple[int, int]:
        """Return where the value of the bulk string at `at` begins, and where it ends or -1 if it is
        incomplete."""
        plain = _plain_length(data, at)  # the usual case, without a call
        if plain is not None and (size := int(plain[1])) <= self.limits.bulk:
            body = plain.end()
            if (end := body + size + 2) <= len(data):
                return body, end
        if at >= len(data):
            return at, -1
        if data[at : at + 1] != b"$":
            raise ProtocolError(f"expected '$', got '{_printable(data[at])}'")
        size, body = self._read_length(data, at, b"$", "too big bulk count string")
        if body < 0:
            return at, -1
        if not 0 <= size <= self.limits.bulk:
            raise ProtocolError("invalid bulk length")
        end = body + size + 2
        if end > len(data):
            self._wanted, self._announced = end - at, size
            if self._held + size > self.limits.unfinished:
                raise TooMuchInputError(self.limits.unfinished)
            return body, -1
        return body, end

    def _read_length(self, data: bytes, at: int, mark: bytes, too_long: str) -> tuple[int, int]:
        """Return the number in the line at `at`, and where the next line begins or -1 if the line is
        incomplete."""
        end = data.find(b"\r", at)
        if end < 0 or end + 1 >= len(data):
            if len(data) - at > self.limits.inline:
                raise ProtocolError(too_long)
            return 0, -1
        if data[end + 1 : end + 2] != b"\n":
            raise ProtocolError(_NO_CRLF)
        try:
            number = _parse_length(data[at + 1 : end])
        except ValueError:
            word = "multibulk" if mark == b"*" else "bulk"
            raise ProtocolError(f"invalid {word} length") from None
        return number, end + 2

    def _read_inline(self, data: bytes, start: int) -> tuple[int, list[bytes] | None]:
        end = data.find(b"\n", start)
        refuse_foreign(data[start : end if end >= 0 else start + 2])
        if end < 0:
            if len(data) - start > self.limits.inline:
                raise ProtocolError("too big inline request")
            return start, None
        if end - start > self.limits.inline:
            raise ProtocolError("too big inline request")
        return end + 1, split_arguments(data[start:end].removesuffix(b"\r"))


def _parse_length(text: bytes) -> int:
    digits = text[1:] if text[:1] == b"-" else text
    if not digits.isdigit() or len(digits) > 19 or (len(digits) > 1 and digits[:1] == b"0"):
        raise ValueError(text)
    return int(text)


def _printable(byte: int) -> str:
    return chr(byte) if 32 <= byte < 127 else f"\\x{byte:02x}"
