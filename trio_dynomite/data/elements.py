"""Effects on the elements of a hash, a set or a sorted set: CELLS, GONE, DATES and TALLY.

Each merges some cells under one timestamp and claims the record's type with it (`merge.py`). An older record
of another type is replaced. A newer one stays, and its reset rises to the timestamp.
"""

from collections.abc import Iterable
from typing import Any

from trio_dynomite.data.cells import HASH, SET, SORTED_SET, Cells, PythonCells, are_many_on_disk
from trio_dynomite.data.merge import merge, refresh_value
from trio_dynomite.data.record import (
    COUNTS,
    EXPIRES,
    EXPIRY,
    STAMP,
    VALUE,
    Record,
    is_absent_at_horizon,
    is_stripped,
    merge_cells,
    merge_counts,
    tombstone,
    with_expiry,
    written,
)
from trio_dynomite.data.stamp import milliseconds, unpack

CELLS, GONE, DATES, TALLY = range(7, 11)
ACTS = frozenset([CELLS, GONE, DATES, TALLY])


def apply(
    record: Record, kind: int, stamp: int, payload: Any, expires_ms: int, horizon: int = 0
) -> Record | None:
    """Return `record` after an effect on elements; the same object if nothing changed; None for a gap.

    An unknown element counts as absent at the `horizon`.
    """
    if stamp < record[STAMP]:
        return record
    if record[VALUE] is None and 0 < record[EXPIRES] <= milliseconds(stamp):
        return None  # the writer did not know of what has expired here, and starts a new collection
    body, type_ = record[COUNTS], payload[0]
    if not isinstance(body, Cells) or body.kind != type_:
        if type(body) is int:
            return None  # it expired, and its body, which might live on, is gone
        claim = PythonCells(type_)
        claim.made = stamp
        record = _claimed(record, claim)
        body = record[COUNTS]
        if body is not claim:
            return record  # the other type is newer
    if not _merge_elements(body, max(record[STAMP], horizon), kind, stamp, payload, expires_ms):
        return None
    if stamp > body.made:
        body.made = stamp
    return refresh_value(record)


def missing_base(record: Record, kind: int, stamp: int, payload: Any, horizon: int) -> int | None:
    """As `effect.missing_base`."""
    if record[VALUE] is None and 0 < record[EXPIRES] <= milliseconds(stamp):
        return 0
    body = record[COUNTS] if isinstance(record[COUNTS], Cells) else PythonCells(payload[0])
    if kind == DATES:
        return 0 if any(_is_gap(body, field, stamp) for field in payload[1:]) else None
    if kind != TALLY:
        return None
    cell, base = body.cells.get(payload[1]) or tombstone(max(record[STAMP], horizon)), unpack(payload[2])
    return base if cell[STAMP] < base or (cell[STAMP] == base and is_stripped(cell)) else None


def elements_of(kind: int, payload: Any) -> list[bytes]:
    """Return the elements that an effect changes."""
    if kind == TALLY:
        return [payload[1]]
    step = 2 if kind == CELLS and payload[0] != SET else 1
    elements: list[bytes] = payload[1::step]
    return elements


def _claimed(record: Record, claim: Cells) -> Record:
    """`record` after something was done to elements of the type of `claim`, which has none yet."""
    stamp, value, expiry, expires_ms, extra = record
    if value is None and extra is None and not expiry and not expires_ms:
        return (stamp, None, 0, 0, claim)  # nothing was there, which needs no merge
    return merge(record, (0, None, 0, 0, claim))


def _merge_elements(body: Cells, ground: int, kind: int, stamp: int, payload: Any, expires_ms: int) -> bool:
    """Merge one effect's cells; False at a gap. An unknown element was absent at `ground`."""
    if kind == CELLS:
        if body.kind == SET:
            _put(body, payload[1:], written(stamp, b"", expires_ms))
        else:
            # A cell takes numbers, too, but no read of a hash does. No part of a damaged effect is merged.
            for value in payload[2::2] if body.kind == HASH else ():
                if type(value) is not bytes:
                    raise TypeError("a field of a hash has a value that is no string")
            expiry = stamp if expires_ms else 0  # as in `written`, without a call for each cell
            at = 1
            while at < len(payload):  # most have one pair, for which a range costs more
                _put(body, (payload[at],), (stamp, payload[at + 1], expiry, expires_ms, None))
                at += 2
    elif kind == GONE:
        gone = payload[1:]
        _put(body, body.bury(gone, stamp) if are_many_on_disk(body, gone) else gone, tombstone(stamp))
    elif kind == DATES:
        if any(_is_gap(body, field, stamp) for field in payload[1:]):
            return False  # before anything is changed: who reports a gap has learned nothing
        for field in payload[1:]:
            _date(body, field, stamp, expires_ms)
    else:
        return _count(body, ground, payload)
    return True


def _put(body: Cells, elements: Iterable[bytes], new: Record) -> None:
    """Merge the cell `new` with that of each element."""
    stamp = new[STAMP]
    for element in elements:
        old = body.cells.get(element)
        if old is None or (old[STAMP] < stamp and old[EXPIRY] <= stamp):
            body.replace(element, old, new)
        elif old[STAMP] < stamp:
            body.replace(element, old, merge_cells(old, new))


def _is_gap(body: Cells, field: bytes, stamp: int) -> bool:
    """Whether `field` is unknown, so that it cannot get an expiry time."""
    old = body.cells.get(field)
    if old is None:
        return True
    is_news = stamp > old[EXPIRY] and stamp >= old[STAMP]
    return is_news and is_stripped(old)


def _date(body: Cells, field: bytes, stamp: int, expires_ms: int) -> None:
    old = body.cells.get(field)
    if old is not None and stamp > old[EXPIRY] and stamp >= old[STAMP]:
        body.replace(field, old, with_expiry(old, stamp, expires_ms))


def _count(body: Cells, ground: int, payload: Any) -> bool:
    element, base, origin = payload[1], unpack(payload[2]), unpack(payload[3])
    old = body.cells.get(element) or (ground, None, 0, 0, None)
    if old[STAMP] != base and not (old[STAMP] > base and is_absent_at_horizon(old)):
        return old[STAMP] > base
    if is_stripped(old):
        return False  # it is counted on where it has not expired yet
    new = counted(body, old, origin, payload[4], payload[5])
    if new != old:
        body.put(element, new)
    return True


def counted(body: Cells, old: Record, origin: int, sequence: int, total: int) -> Record:
    """Return the cell with an origin's running total."""
    zero: Any = 0 if body.kind == SORTED_SET else b""
    counts = merge_counts(old[COUNTS], ((origin, sequence, total),))
    return (old[STAMP], zero if old[VALUE] is None else old[VALUE], old[EXPIRY], old[EXPIRES], counts)
