"""Split the output of a memcached server into replies, whose bytes stay unchanged.

A reply to a meta command is one line. Only `VA` has a value after its line, which announces the length.
`STAT` lines up to `END` are one reply. One regular expression splits frequent replies, as in `resp_replies`,
and a slower parser reads the rest. Source: memcached's doc/protocol.txt
"""

import re

from attrs import define, field

from trio_dynomite.errors import ProtocolError
from trio_dynomite.wording import quoted_text

LINE_MAX = 1 << 16
"""The maximum length of a line."""
_END = 2
"""The length of a line's end."""
_META = b"HD EN NF NS EX MN ME"
_CLASSIC = (
    b"STORED NOT_STORED EXISTS NOT_FOUND DELETED TOUCHED RESET OK END VERSION ERROR CLIENT_ERROR SERVER_ERROR"
)
_WORDS = frozenset((_META + b" " + _CLASSIC).split())
"""The first words of replies that have one line."""


def _values_below(limit: int) -> bytes:
    """Return an expression for a value of less than `limit` bytes, beginning with its length."""

    def after(size: int) -> bytes:
        ways = [rb"(?: [^\r]*)?\r\n.{%d}\r\n" % size]
        if size:
            longer = range(size * 10, min(size * 10 + 10, limit))
            ways += [b"%d%b" % (further % 10, after(further)) for further in longer]
        return b"(?:%b)" % b"|".join(ways)

    return b"(?:%b)" % b"|".join([b"%d%b" % (first, after(first)) for first in range(10)])


_usual_or_rest = re.compile(
    rb"(VA %b|(?:HD|EN|NF|NS|EX|MN)(?: [^\r]*)?\r\n)|.+" % _values_below(1024), re.DOTALL
)
"""Matches one frequent reply, or everything that is left. The group is empty in the second case."""
_cut = _usual_or_rest.findall


@define
class MetaReplyScanner:
    """Splits the output of one server into replies."""

    _rest: list[bytes] = field(factory=list)
    """The incomplete reply, in pieces."""
    _held: int = 0
    """The number of bytes in `_rest`."""
    _wanted: int = 0
    """The size of `_rest` at which the reply may be complete."""

    @property
    def is_between(self) -> bool:
        """Whether there is no incomplete reply."""
        return not self._rest

    def feed(self, data: bytes) -> list[bytes]:
        """Return the replies that `data` completes. Raises ProtocolError."""
        if self._rest:
            self._rest.append(data)
            self._held += len(data)
            if self._held < self._wanted:
                return []
            data = b"".join(self._rest)
            self._rest.clear()
        replies: list[bytes] = _cut(data)
        if replies and not replies[-1]:
            replies.pop()
            self._read(data, sum(map(len, replies)), replies)
        return replies

    def _read(self, data: bytes, start: int, replies: list[bytes]) -> None:
        """Parse the replies from `start` on and add them to `replies`. Keep the incomplete end."""
        size = len(data)
        while start < size:
            end = _end_of(data, start)
            if end < 0 or end > size:
                self._rest.append(data[start:] if start else data)
                self._held = size - start
                self._wanted = end - start if end > 0 else self._held + 1
                return
            replies.append(data[start:end])
            start = end


def _end_of(data: bytes, start: int) -> int:
    """Return the end of the reply that begins at `start`, or -1 if it is not known yet."""
    at = start
    while (line_end := data.find(b"\r\n", at)) >= 0:
        word = data[at:line_end].split(b" ", 1)[0]
        if word == b"VA":
            return line_end + _END + _length(data[at:line_end]) + _END
        if word == b"STAT":
            at = line_end + _END
            continue
        if word not in _WORDS and not word.isdigit():
            raise ProtocolError(f"the server sent a reply that begins with {quoted_text(word[:32])}")
        return line_end + _END
    if len(data) - at > LINE_MAX:
        raise ProtocolError("the server sent a line without an end")
    return -1


def _length(line: bytes) -> int:
    """Return the length of the value after a VA line."""
    words = line.split(b" ", 2)
    if len(words) < 2 or not words[1].isdigit() or len(words[1]) > 18:
        raise ProtocolError(f"the server announced a value with {quoted_text(line[:64])}")
    return int(words[1])
