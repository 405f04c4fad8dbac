"""The head of a record has everything except the value and the elements.

The head of a plain string has the form of a cell (`cells.py`). Any other is

    "x", the timestamp, MessagePack of [value, expiry timestamp, expiry time, counts, made, body]

The server itself writes the head of a value that a module has just made:

    "m", the timestamp, its expiry time in digits, ":", its type

`value` is None, True (the native key has it), the base of a counter, or the name of a type. `made` is what is
left of a collection without elements. `body` has the sums that a body updates incrementally. With these, two
nodes compare their keys, and find those that expire, without reading values.
"""

from collections.abc import Callable, Mapping
from typing import Any

from attrs import frozen

from trio_dynomite.data.cells import OF_CELLS, PythonCells
from trio_dynomite.data.codec import shortest, signed, signed_in
from trio_dynomite.data.opaque import OPAQUE
from trio_dynomite.data.record import (
    COUNTS,
    Record,
    has_body,
    text,
    tombstone,
)
from trio_dynomite.data.sequence import LIST
from trio_dynomite.data.stamp import STAMP_BYTES
from trio_dynomite.data.stream import STREAM
from trio_dynomite.storage.redis.cells import (
    DEAD,
    OTHER,
    decode,
    encode,
    packed,
    unpacked,
)
from trio_dynomite.storage.remote.driver import Head

MODULE = b"m"
_DEAD, _MODULE = DEAD[0], MODULE[0]
_AT = 1 + STAMP_BYTES
_MADE_WEIGHT = PythonCells("", made=1).digest


@frozen
class BodyHead:
    """A body as the head describes it; it stands in place of the body in a record."""

    kind: str
    made: int = 0
    live: int = 0
    due_ms: int = 0
    sum: int = 0
    dead: int = 0
    counters: tuple[int, int, int] = (0, 0, 0)
    """For a stream: the last id, the highest deleted id, and how many entries were added."""

    @property
    def digest(self) -> int:
        """The body's digest."""
        return self.sum + self.made * _MADE_WEIGHT


def encode_head(record: Record) -> bytes:
    """Encode the head of a record."""
    stamp, value, expiry, expires_ms, extra = record
    start = stamp.to_bytes(STAMP_BYTES)
    if extra is None and not expiry:
        return start if value is not None else DEAD + start
    counts, made, body = None, None, None
    if type(extra) is tuple:
        counts = packed(extra)
        stored = True if value is not None and text(record) == value else value
    else:
        stored = True if type(value) is bytes else value
        if type(extra) is int:
            made = shortest(extra)
        elif extra is not None:
            body = _SUMMARIES[extra.shape](extra)
    return OTHER + start + encode([stored, shortest(expiry), expires_ms, counts, made, body])


_SUMMARIES: Mapping[str, Callable[[Any], list[Any]]] = {
    OF_CELLS: lambda body: [
        body.kind,
        shortest(body.made),
        body.live,
        body.due_ms,
        signed(body.sum),
        body.dead,
    ],
    LIST: lambda body: [LIST],
    STREAM: lambda body: [STREAM, shortest(body.last_id), shortest(body.max_deleted_id), body.added],
    OPAQUE: lambda body: [OPAQUE],
}


def decode_head(data: bytes) -> Record:
    """Decode a head to a record, with True for a value in the native key, and a `BodyHead` for a body."""
    if len(data) == STAMP_BYTES:
        return (int.from_bytes(data), True, 0, 0, None)
    stamp = int.from_bytes(data[1:_AT])
    if data[0] == _DEAD:
        return tombstone(stamp)
    if data[0] == _MODULE:
        expires_ms, _, type_ = data[_AT:].partition(b":")
        dated = int(expires_ms)
        return (stamp, type_.decode(), stamp if dated else 0, dated, BodyHead(OPAQUE))
    value, expiry, expires_ms, counts, made, body = decode(memoryview(data)[_AT:])
    extra: Any = unpacked(counts)
    if made is not None:
        extra = int.from_bytes(made)
    elif body is not None:
        extra = _decode_summary(body)
    return (stamp, value, int.from_bytes(expiry), expires_ms, extra)


def _decode_summary(body: list[Any]) -> BodyHead:
    type_ = body[0]
    if type_ in (LIST, OPAQUE):
        return BodyHead(type_)
    if type_ == STREAM:
        return BodyHead(STREAM, counters=(int.from_bytes(body[1]), int.from_bytes(body[2]), body[3]))
    _, made, live, due_ms, sum_, dead = body
    return BodyHead(type_, int.from_bytes(made), live, due_ms, signed_in(sum_), dead)


def has_elements(head: bytes) -> bool:
    """Whether a key with this head may have cells or groups beside it."""
    return len(head) > _AT


def listed_head(data: bytes) -> Head:
    """Return what is known of a key without its value."""
    record = decode_head(data)
    return Head.of(record, record[COUNTS] if has_body(record) else None)
