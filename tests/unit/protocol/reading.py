"""Requests in bytes, and what comes out when they are read in pieces."""

from collections.abc import Iterable
from itertools import pairwise

from hypothesis import strategies as st

from trio_dynomite.errors import ProtocolError
from trio_dynomite.server.requests import Limits, RequestReader

Outcome = tuple[list[list[bytes]], str | None]
"""The commands that were understood, and the mistake that ended it."""


def outcome(pieces: Iterable[bytes], limits: Limits | None = None) -> Outcome:
    """What a reader makes of bytes that come in pieces."""
    reader, commands = RequestReader(limits or Limits()), []
    for piece in pieces:
        try:
            commands += reader.feed(piece)
        except ProtocolError as mistake:
            commands += mistake.commands_before  # type: ignore[attr-defined]
            return commands, str(mistake)
    return commands, None


def packed(*args: bytes) -> bytes:
    return b"*%d\r\n" % len(args) + b"".join([b"$%d\r\n%b\r\n" % (len(arg), arg) for arg in args])


def cut(data: bytes, at: Iterable[int]) -> list[bytes]:
    """`data` in pieces that end at the places `at`."""
    places = [0, *sorted(place % (len(data) + 1) for place in at), len(data)]
    return [data[a:b] for a, b in pairwise(places) if a < b]


TYPES = [b"*", b"$", b"+", b":", b"_", b"(", b"=", b"#", b"%", b"~", b">", b"|", b"!", b",", b"-"]
BITS = [b"1", b"2", b"0", b"\r\n", b"\r", b"\n", b"a", b'"', b"'", b"\\", b" ", b"\0", b"\xff"]
WHOLE = [b"*1\r\n", b"*2\r\n", b"$1\r\n", b"$2\r\n", b"$0\r\n\r\n", packed(b"PING")]
alphabet = st.sampled_from([*TYPES, *BITS, *WHOLE])
