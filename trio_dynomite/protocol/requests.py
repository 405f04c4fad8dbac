"""Read the requests of a client: RESP arrays and inline commands, as Redis does.

hiredis reads complete commands in C, which is the frequent case. A slower parser in Python reads everything
else: incomplete, inline and malformed commands. It knows exactly where a command ends, and returns Redis's
own protocol errors. Memory is allocated as data arrives, not when a size is announced. Source:
https://redis.io/docs/latest/develop/reference/protocol-spec/ and `processMultibulkBuffer`.
"""

import re
from typing import Any

import hiredis
from attrs import define, field

from trio_dynomite.errors import ProtocolError, TooMuchInputError
from trio_dynomite.protocol.foreign import refuse_foreign
from trio_dynomite.protocol.inline import split_arguments

_END = b"+\r\n"
_NO_CRLF = "invalid CRLF in request"
_READ_BYTES = 1 << 16
_MANY_DIGITS = 7
_many = re.compile(rb"\*[0-9]{%d}" % _MANY_DIGITS).search
_plain_length = re.compile(rb"\$([1-9][0-9]{0,8})\r\n").match
ARGUMENT_BYTES = 40
"""The approximate memory overhead of an argument."""
_SHORT_BYTES, _STARS_MAX = 4096, 64
"""Up to this size, or with more stars than this, a regular expression is fastest. Otherwise `find` is."""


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
    _fast: Any = field(factory=hiredis.Reader)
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
    _is_careful: bool = field(init=False)
    """Whether the limits are so low that a command within one read may exceed them."""

    @_is_careful.default
    def _low_limits(self) -> bool:
        return min(self.limits.bulk, self.limits.multibulk, self.limits.inline) < _READ_BYTES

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
        if self._unfinished is not None or data[:1] != b"*" or self._is_careful:
            return self._careful(data, 0, [])
        return self._quick(data, [])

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

    def _quick(self, data: bytes, before: list[list[bytes]]) -> list[list[bytes]]:
        """Parse `data`, which begins with a command, with hiredis. Return `before` and the new commands."""
        reader = self._fast
        commands: list[list[bytes]] = []
        if _may_announce_many(data):
            return self._careful(data, 0, before)
        try:
            # hiredis does not report whether it is inside a command. The empty string at the end shows it. It
            # is returned as a string of its own after a complete command, and as an argument of an incomplete
            # one.
            reader.feed(data + _END)
            while type(command := reader.gets()) is list:
                for argument in command:
                    if type(argument) is not bytes:
                        raise TypeError
                commands.append(command)
            if command == b"" and not reader.has_data():
                # hiredis also takes strings of other types, and any two bytes for the end of a value.
                if _encoded(commands) != data:
                    raise TypeError
                if [] in commands:
                    commands = [command for command in commands if command]
                return before + commands if before else commands
            if command is not False:
                raise TypeError
        except TypeError, hiredis.ProtocolError:
            # Not a valid command: the slower parser finds the right error.
            self._fast = hiredis.Reader()
            return self._careful(data, 0, before)
        self._fast = hiredis.Reader()
        whole = _encoded(commands)
        if len(whole) > len(data):
            # The empty string was taken for an argument of the incomplete command.
            whole = whole[: -len(_encoded([commands.pop()]))]
        if not data.startswith(whole):
            return self._careful(data, 0, before)
        return self._careful(data, len(whole), before + [command for command in commands if command])

    def _careful(self, data: bytes, start: int, commands: list[list[bytes]]) -> list[list[bytes]]:
        """Parse `data` from `start` on without hiredis. Return `commands` and the new ones, and keep the
        incomplete end."""
        try:
            while start < len(data):
                resumed = self._unfinished is not None
                start, command = self._read_command(data, start)
                if command is None:
                    break
                if command:
                    commands.append(command)
                if resumed and not self._is_careful and data[start : start + 1] == b"*":
                    return self._quick(data[start:], commands)
        except ProtocolError as error:
            # A call within this one may have found more of them.
            error.commands_before = getattr(error, "commands_before", commands)  # type: ignore[attr-defined]
            raise
        self._rest += memoryview(data)[start:]
        return commands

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


def _may_announce_many(data: bytes) -> bool:
    """Whether a command may announce a million arguments. hiredis would allocate memory for all of them."""
    if len(data) < _SHORT_BYTES or data.count(b"*") > _STARS_MAX:
        return _many(data) is not None
    at = data.find(b"*")
    while at >= 0:
        if _many(data, at, at + _MANY_DIGITS + 1) is not None:
            return True
        at = data.find(b"*", at + 1)
    return False


def _encoded(commands: list[list[bytes]]) -> bytes:
    """`commands` in the one way that Redis accepts."""
    packed: list[bytes] = [hiredis.pack_command(tuple(command)) for command in commands]  # type: ignore[arg-type]
    return b"".join(packed)


def _parse_length(text: bytes) -> int:
    digits = text[1:] if text[:1] == b"-" else text
    if not digits.isdigit() or len(digits) > 19 or (len(digits) > 1 and digits[:1] == b"0"):
        raise ValueError(text)
    return int(text)


def _printable(byte: int) -> str:
    return chr(byte) if 32 <= byte < 127 else f"\\x{byte:02x}"
