"""Summaries of slots as bytes; `journal.py` decides when they are written.

They are stored in columns, because a turn that writes a thousand keys changes about as many slots:

    generation (8 bytes), numbers of slots, of newest timestamps, and of slots with counts (4 each);
    of all slots: number (2), lowest 8 bytes of the digest sum, and newest timestamp (12; a single one is
    valid for all);
    of those with counts: number (2), records (4), tombstones (4), records in the calendar (4),
    and 1 if a collection in the slot has tombstones of elements;
    of all slots: the other 16 bytes of the digest sum;
    of those whose sums are short, with only the lowest 8 bytes right: number (2)

Versions before 0.3.0 have not written the last two columns, so all their sums are short. The store
recomputes these when it opens.
"""

from collections.abc import Iterable, Sequence
from itertools import chain
from struct import Struct, calcsize, pack, unpack_from

from attrs import frozen

from trio_dynomite.data.digests import SUM_BYTES, SUM_MASK
from trio_dynomite.data.record import DIGEST_MASK
from trio_dynomite.data.stamp import STAMP_BYTES

SUMMARIES = b"S"
_HEAD = Struct("<QIII")
_LOW_BYTES = 8
_HIGH_BYTES = SUM_BYTES - _LOW_BYTES
ROW = Struct(">QQIIII?")
"""One slot's summary in the second format, under a key of its own."""


@frozen
class Columns:
    """The summaries of some slots, column by column."""

    generation: int
    slots: list[int]
    sums: list[int]
    newests: list[int]
    recounted: list[int]
    """The slots whose counts are included."""
    sizes: list[int]
    dead: list[int]
    volatile: list[int]
    with_dead_cells: list[bool]
    short: list[int]
    """The slots whose sums are short."""


def columns_of(sums: list[int]) -> tuple[bytes, bytes]:
    """Encode the two columns of some sums."""
    lows = pack(f"<{len(sums)}Q", *[total & DIGEST_MASK for total in sums])
    return lows, b"".join([((total & SUM_MASK) >> 64).to_bytes(_HIGH_BYTES) for total in sums])


def packed(
    generation: int,
    slots: list[int],
    sums: tuple[bytes, bytes],
    newests: list[int],
    recounted: Sequence[int] = (),
    counts: Iterable[Iterable[int]] = (),
    short: Sequence[int] = (),
) -> bytes:
    """Encode columns. `counts` has those of `recounted`, in the order of `Columns`."""
    many, counted = len(slots), len(recounted)
    stamps = b"".join([newest.to_bytes(STAMP_BYTES) for newest in newests])
    head = (generation, many, len(newests), counted)
    data = pack(f"<QIII{many}H", *head, *slots) + sums[0] + stamps
    if counted:
        data += pack(_counts(counted), *recounted, *chain(*counts))
    return data + sums[1] + pack(f"<{len(short)}H", *short)


def unpacked(data: bytes) -> Columns:
    """Decode columns."""
    generation, many, stamps, counted = _HEAD.unpack_from(data)
    fields = unpack_from(f"<{many}H{many}Q", data, _HEAD.size)
    at = _HEAD.size + many * (2 + _LOW_BYTES)
    end = at + stamps * STAMP_BYTES
    newests = [int.from_bytes(data[first : first + STAMP_BYTES]) for first in range(at, end, STAMP_BYTES)]
    counts = unpack_from(_counts(counted), data, end)
    recounted, sizes, dead, volatile, with_dead_cells = [
        list(counts[first * counted : (first + 1) * counted]) for first in range(5)
    ]
    newests = newests * many if stamps == 1 else newests
    slots = list(fields[:many])
    sums, short = _completed(slots, list(fields[many:]), data[end + calcsize(_counts(counted)) :])
    return Columns(generation, slots, sums, newests, recounted, sizes, dead, volatile, with_dead_cells, short)


def _completed(slots: list[int], lows: list[int], rest: bytes) -> tuple[list[int], list[int]]:
    """Return the sums with their high bytes from the last columns, and the slots whose sums are short."""
    if not rest:
        return lows, slots
    end = len(lows) * _HIGH_BYTES
    highs = [int.from_bytes(rest[at : at + _HIGH_BYTES]) for at in range(0, end, _HIGH_BYTES)]
    short = unpack_from(f"<{(len(rest) - end) // 2}H", rest, end)
    return [high << 64 | low for high, low in zip(highs, lows, strict=True)], list(short)


def _counts(many: int) -> str:
    return f"<{many}H{many}I{many}I{many}I{many}?"


def generation_of(data: bytes) -> int:
    """Return the generation in encoded columns."""
    generation: int = _HEAD.unpack_from(data)[0]
    return generation


def packed_rows(rows: list[tuple[int, bytes]]) -> bytes:
    """Encode the first generation from summaries in rows, as the second format had them."""
    fields = [(slot, *ROW.unpack(data)) for slot, data in rows]
    slots, sums, upper, lower, *counts = [list(column) for column in zip(*fields, strict=True)] or [[]] * 8
    newests = [high << 32 | low for high, low in zip(upper, lower, strict=True)]
    return packed(1, slots, columns_of(sums), newests, slots, counts, short=slots)
