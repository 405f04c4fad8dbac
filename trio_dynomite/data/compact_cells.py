"""Compact cells: store a cell that is only a value under a timestamp, as most are, in one byte string.

A tuple with its own timestamp takes 224 bytes in addition to the value, a byte string 46: one byte for the
type, the timestamp, the value. A cell with more (an expiry time, counts, a tombstone) stays a tuple. The
garbage collector also ignores dictionaries of byte strings, however large they are.
"""

from struct import Struct
from typing import Any, Final

from trio_dynomite.data.record import Record

type CompactCell = bytes | Record
"""A cell as it is stored."""

AT: Final = 13
"""The offset of the value, after one byte for the type and twelve for the timestamp."""
_SCORE: Final = 1 << 96
"""Added to the timestamp if the value is a score. Otherwise it is a byte string."""
_double = Struct(">d")


def compact(cell: Record) -> CompactCell:
    """`cell` as it is kept."""
    stamp, value, expiry, _, counts = cell
    if expiry or counts is not None:
        return cell
    if type(value) is bytes:
        return stamp.to_bytes(AT, "big") + value
    if type(value) is float:
        return (stamp | _SCORE).to_bytes(AT, "big") + _double.pack(value)
    return cell


def compact_value(stamp: bytes, value: Any) -> CompactCell:
    """Make the cell of a value under a packed timestamp."""
    if type(value) is bytes:
        return b"\0" + stamp + value
    return compact((int.from_bytes(stamp, "big"), value, 0, 0, None))


def parts(kept: bytes) -> tuple[bytes, bytes | float]:
    """Return the packed timestamp and the value of a compact cell."""
    return kept[1:AT], _double.unpack_from(kept, AT)[0] if kept[0] else kept[AT:]


def full_cell(kept: CompactCell) -> Record:
    """Return the cell as a tuple."""
    if type(kept) is not bytes:
        return kept  # type: ignore[return-value]  # a tuple
    if kept[0]:
        return (int.from_bytes(kept[1:AT], "big"), _double.unpack_from(kept, AT)[0], 0, 0, None)
    return (int.from_bytes(kept[:AT], "big"), kept[AT:], 0, 0, None)
