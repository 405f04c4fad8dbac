"""The cell of an element as the node stores it, without the part that is in the native element.

    the timestamp (12 bytes)                        a value with a timestamp; the native element has the value
    "-", the timestamp                              a tombstone
    "x", the timestamp, MessagePack of [value, expiry timestamp, expiry time, counts]

In the last form, `value` is None if there is none, and True if the native element has it. Otherwise it is the
value itself: the base of a counter, or a score that the server would return in another form. The record of a
plain string follows the same rule (`heads.py`).
"""

from math import copysign
from typing import Any

import msgspec

from trio_dynomite.data.cells import HASH, SORTED_SET, score_of
from trio_dynomite.data.codec import shortest
from trio_dynomite.data.record import COUNTS, VALUE, Count, Record, text, tombstone
from trio_dynomite.data.stamp import STAMP_BYTES

FOREIGN = (1 << 32) | 1
"""The timestamp of a value that no node has written."""
DEAD, OTHER = b"-", b"x"
_DEAD, _OTHER = DEAD[0], OTHER[0]
_AT = 1 + STAMP_BYTES
encode = msgspec.msgpack.Encoder().encode
decode = msgspec.msgpack.Decoder().decode


def encode_cell(kind: str, cell: Record) -> bytes:
    """Encode the cell of an element in a collection of this type."""
    stamp, value, expiry, expires_ms, counts = cell
    stored = value if value is None or _has_own(kind, cell) else True
    if not expiry and counts is None:
        if stored is True:
            return stamp.to_bytes(STAMP_BYTES)
        if value is None:
            return DEAD + stamp.to_bytes(STAMP_BYTES)
    return (
        OTHER + stamp.to_bytes(STAMP_BYTES) + encode([stored, shortest(expiry), expires_ms, packed(counts)])
    )


def decode_cell(kind: str, data: bytes, native: bytes | None) -> Record | None:
    """Decode a cell with its native value; None if the server has lost that value."""
    if len(data) == STAMP_BYTES:
        if native is None:
            return None
        return (int.from_bytes(data), value_in(kind, native), 0, 0, None)
    stamp = int.from_bytes(data[1:_AT])
    if data[0] == _DEAD:
        return tombstone(stamp)
    stored, expiry, expires_ms, counts = decode(memoryview(data)[_AT:])
    if stored is not None and native is None:
        if not expires_ms:
            return None
        stored = None
    if stored is True and native is not None:
        stored = value_in(kind, native)
    return (stamp, stored, int.from_bytes(expiry), expires_ms, unpacked(counts))


def value_in(kind: str, native: bytes) -> Any:
    """Return the value of a cell in a native element."""
    return float(native) if kind == SORTED_SET else native


def native_of(kind: str, cell: Record) -> bytes:
    """Return the native element of a live cell: a field's value, or a score."""
    if kind == SORTED_SET:
        return repr(score_of(cell)).encode()
    return text(cell)


def _has_own(kind: str, cell: Record) -> bool:
    """Whether the cell's value differs from the native element."""
    value = cell[VALUE]
    if kind == HASH:
        return cell[COUNTS] is not None and text(cell) != value
    if kind == SORTED_SET:
        return cell[COUNTS] is not None or type(value) is not float or (not value and copysign(1, value) < 0)
    return False


def packed(counts: tuple[Count, ...] | None) -> list[Any] | None:
    """Convert counts for MessagePack."""
    return None if counts is None else [[shortest(origin), seq, sum_] for origin, seq, sum_ in counts]


def unpacked(stored: list[Any] | None) -> tuple[Count, ...] | None:
    """Convert counts back."""
    return None if stored is None else tuple([(int.from_bytes(one), seq, sum_) for one, seq, sum_ in stored])
