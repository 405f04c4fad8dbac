"""Copy a collection into a new record with one timestamp."""

from typing import Any

from trio_dynomite.data.cells import HASH, SET, Cells, PythonCells, score_of
from trio_dynomite.data.compact_cells import compact
from trio_dynomite.data.containers import Containers
from trio_dynomite.data.merge import pack_body, unpack_body
from trio_dynomite.data.record import COUNTS, EXPIRES, Record, text, with_body, written
from trio_dynomite.storage.native_bodies import NativeBodies


def copied(record: Record, stamp: int, containers: Containers) -> Record:
    """Return a copy of the live `record` that replaces everything older than `stamp`."""
    body, expires_ms = record[COUNTS], record[EXPIRES]
    if not isinstance(body, Cells):
        new = unpack_body(pack_body(body))
    elif isinstance(containers, NativeBodies) and not body.due_ms:
        new = _drafted(body, stamp, containers)
    else:
        new = _copied_cells(body, stamp)
    return with_body(stamp, new, expires_ms)


def _drafted(body: Cells, stamp: int, containers: NativeBodies) -> Cells:
    """Copy cells without expiry times directly into the core's containers."""
    new = containers.new_cells(body.kind)
    if body.kind == HASH:
        for texts in body.texts():
            new.draft(texts)
    elif body.kind == SET:
        new.draft([*body.elements()])
    else:
        new.draft([one for score, member in body.scores() for one in (member, score)])
    new.stamp_draft(stamp)
    return new


def _copied_cells(body: Cells, stamp: int) -> Cells:
    new = PythonCells(body.kind)
    new.load({name: compact(written(stamp, _value(body, old), old[EXPIRES])) for name, old in body.listed()})
    new.made = stamp
    return new


def _value(body: Cells, old: Record) -> Any:
    if old[COUNTS] is None:
        return old[1]
    return text(old) if body.kind == HASH else score_of(old)
