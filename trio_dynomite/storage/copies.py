"""Copy a collection into a new record with one timestamp."""

from trio_dynomite.data.cells import HASH, SET, SORTED_SET, Cells, PythonCells
from trio_dynomite.data.compact_cells import compact
from trio_dynomite.data.containers import Containers, is_on_disk
from trio_dynomite.data.record import COUNTS, EXPIRES, Record, text, with_body, written
from trio_dynomite.storage.native_bodies import NativeBodies


def copied(record: Record, stamp: int, containers: Containers) -> Record:
    """Return a copy of the live `record` that replaces everything older than `stamp`."""
    body, expires_ms = record[COUNTS], record[EXPIRES]
    if not isinstance(body, Cells):
        new = body if is_on_disk(body) else body.on(containers)  # a store on disk copies another key's body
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
    if body.kind == SORTED_SET:
        new.load({member: compact(written(stamp, score, 0)) for score, member in body.scores()})
    else:
        new.load({name: compact(written(stamp, text(old), old[EXPIRES])) for name, old in body.items()})
    new.made = stamp
    return new
