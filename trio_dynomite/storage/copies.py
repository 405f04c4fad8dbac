"""Copy a collection into a new record with one timestamp."""

from typing import Any

from trio_dynomite.data.cells import Cells, ShelvedCells, score_of
from trio_dynomite.data.merge import pack_body, unpack_body
from trio_dynomite.data.record import COUNTS, EXPIRES, Record, text, with_body, written


def copied(record: Record, stamp: int) -> Record:
    """Return a copy of the live `record` that replaces everything older than `stamp`."""
    body, expires_ms = record[COUNTS], record[EXPIRES]
    new = _copied_cells(body, stamp) if isinstance(body, Cells) else unpack_body(pack_body(body))
    return with_body(stamp, new, expires_ms)


def _copied_cells(body: Cells, stamp: int) -> Cells:
    new = ShelvedCells(body.kind)
    for element, old in body.listed():
        new.put(element, written(stamp, _value(body, old), old[EXPIRES]))
    new.made = stamp
    return new


def _value(body: Cells, old: Record) -> Any:
    if old[COUNTS] is None:
        return old[1]
    return text(old) if body.kind == "hash" else score_of(old)
