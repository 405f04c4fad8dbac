"""Bodies on disk: what a record's header says about its body, and how to make the body from that.

The header has what a body keeps up to date (digest, counts, the first expiry time, the ends of a list, the
counters of a stream) and the number of its containers. Cells, elements and entries have keys of their own. An
opaque value is in the header itself, and has no containers. Changes to the groups of a stream are written
with the header (`groups.py`). A header begins with a number if its elements are long
(`DiskContainers.small_at`).
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from attrs import frozen

from trio_dynomite.data.cells import OF_CELLS, SORTED_SET, Cells, Draw, PythonCells
from trio_dynomite.data.codec import signed, signed_in
from trio_dynomite.data.entry_id import ID_MAX
from trio_dynomite.data.opaque import OPAQUE, OpaqueBody
from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.stream import STREAM, StreamBody
from trio_dynomite.data.uses import (
    ALL,
    AtOnce,
    Draws,
    Every,
    Excess,
    Guess,
    Ids,
    Places,
    Pop,
    Scores,
    Search,
    Shift,
    Span,
    Undelivered,
    Use,
    Uses,
)
from trio_dynomite.storage.rocksdb.cells import DiskCells
from trio_dynomite.storage.rocksdb.containers import SMALL_AT, DiskContainers
from trio_dynomite.storage.rocksdb.disk import Disk, Range
from trio_dynomite.storage.rocksdb.order import DiskOrder
from trio_dynomite.storage.rocksdb.packing import CELL_KINDS
from trio_dynomite.storage.rocksdb.segments import Segments

_LOOKUP_ELEMENTS = 16
"""Reading so many elements in a row costs about as much as looking one up."""


@frozen
class _Layout:
    """How the bodies of one shape lie in containers."""

    fields: Callable[[Any, DiskContainers], list[Any]]
    """Makes the header."""
    opened: Callable[[Disk, int, bytes, list[Any]], Any]
    """Makes the body from it."""
    drop: Callable[[Any], None]
    whole: Use
    """The use that reads all elements."""


def header(body: Any) -> list[Any]:
    """Return what a record's header says about a body that is not packed. Writes the groups of a stream."""
    if body.shape == OPAQUE:
        return [OPAQUE, 0, body.kind, body.payload]
    containers: DiskContainers = body.containers
    fields = _LAYOUTS[body.shape].fields(body, containers)
    return fields if containers.small_at == SMALL_AT else [containers.small_at, *fields]


def body_of(disk: Disk, slot: int, owner: bytes, fields: list[Any]) -> Any:
    """Return the body that a header describes."""
    small_at = SMALL_AT
    if type(fields[0]) is int:
        small_at, fields = fields[0], fields[1:]
    if fields[0] == OPAQUE:
        return OpaqueBody.unpack(fields[1:])
    body = _LAYOUTS[OF_CELLS if fields[0] in CELL_KINDS else fields[0]].opened(disk, slot, owner, fields)
    body.containers.small_at = small_at
    return body


def drop(body: Any) -> None:
    """Delete all keys of a body, which is in `DiskContainers`."""
    if type(body) is Segments:
        body.drop()
    else:
        _LAYOUTS[body.shape].drop(body)


def _cells_fields(body: PythonCells, containers: DiskContainers) -> list[Any]:
    scores: Any = body._scores
    dates: Any = body._expiry_index
    made, sum_, cells = signed(body.made), signed(body.sum), len(body.cells)
    if scores is None and dates is None:
        return [body.kind, containers.number, made, body.live, body.due_ms, sum_, cells, 0, 0]
    sizes = [len(scores or ()), len(dates or ())]
    fields = [body.kind, containers.number, made, body.live, body.due_ms, sum_, cells, *sizes]
    fronts = [order.front if order is not None else b"" for order in (scores, dates)]
    return [*fields, *fronts] if any(fronts) else fields


def _cells_of(disk: Disk, slot: int, owner: bytes, fields: list[Any]) -> Any:
    kind, number, made, live, due_ms, sum_, cells, scores, deadlines = fields[:9]
    sizes = {"cells": cells, "scores": scores, "deadlines": deadlines}
    fronts = dict(zip(("scores", "deadlines"), fields[9:], strict=False)) if len(fields) > 9 else None
    containers = DiskContainers(disk, slot, number, owner, sizes, fronts)
    dates = containers.order("deadlines", ()) if deadlines else None
    return PythonCells(
        kind, containers, signed_in(made), live, due_ms, signed_in(sum_), cells - live, None, dates
    )


def _drop_cells(body: Any) -> None:
    for container in filter(None, (body.cells, body._scores, body._expiry_index)):
        container.drop()


def _list_fields(body: ListBody, containers: DiskContainers) -> list[Any]:
    return [LIST, containers.number, body.items.head, body.items.tail]


def _list_of(disk: Disk, slot: int, owner: bytes, fields: list[Any]) -> ListBody:
    return ListBody(DiskContainers(disk, slot, fields[1], owner, {"head": fields[2], "tail": fields[3]}))


def _stream_fields(body: StreamBody, containers: DiskContainers) -> list[Any]:
    containers.groups.write(body.groups, body.group_changes)
    counters = [signed(body.last_id), signed(body.max_deleted_id), body.added]
    return [STREAM, containers.number, len(body.entries), *counters, body.entries.front]


def _stream_of(disk: Disk, slot: int, owner: bytes, fields: list[Any]) -> StreamBody:
    _, number, length, last_id, max_deleted_id, added, *front = fields
    fronts = {"entries": front[0]} if front else {}
    containers = DiskContainers(disk, slot, number, owner, {"entries": length}, fronts)
    ids = (signed_in(last_id), signed_in(max_deleted_id))
    return StreamBody(containers.entries(), *ids, added, containers.groups.load(), containers=containers)


def _drop_stream(body: Any) -> None:
    body.entries.drop()
    body.containers.groups.drop(body.groups)


_LAYOUTS = {
    OF_CELLS: _Layout(_cells_fields, _cells_of, _drop_cells, Places(0, ALL)),
    LIST: _Layout(_list_fields, _list_of, lambda body: body.items.drop(), Span(0, -1)),
    STREAM: _Layout(_stream_fields, _stream_of, _drop_stream, Ids(0, ID_MAX, ALL)),
}


def spread(body: Any, containers: DiskContainers) -> Any:
    """Return a copy of a body in new containers."""
    if body.kind == STREAM:
        stream = body.without_entries(containers)
        stream.entries.load(body.items())
        return stream
    if not isinstance(body, Cells) or type(body) is PythonCells or body.due_ms:
        return body.on(containers)
    new: Any = PythonCells(body.kind, containers, body.made, body.live, 0, body.sum, body.dead)
    new.cells.load_native(body)
    if new._scores is not None:
        new._scores.load_native(body)
    return new


def used_of(large: Mapping[bytes, Any], uses: Uses) -> list[tuple[Any, Use]]:
    """Return the uses of these bodies in containers, in terms of their elements."""
    least: dict[Every, int]
    shared: set[Every]
    uses, least, shared = list(uses), {}, set()
    for key, use in uses:
        if type(use) is Every:
            if use in least:
                shared.add(use)
            least[use] = min(least.get(use, ALL), _members(large.get(key)))
    used: list[tuple[Any, Use]] = []
    for key, use in uses:
        if (body := large.get(key)) is None:
            continue
        if type(body) is Segments:
            if isinstance(use, Span | Every):
                used.append((body, use if isinstance(use, Span) else Span(0, -1)))
        elif type(use) is list:
            used.append((body, use))
        elif isinstance(use, Excess):
            used.append((body, AtOnce(Ids(0, ID_MAX, len(body) - use.length))))
        elif isinstance(use, Every):
            is_read = _members(body) <= least[use] * _LOOKUP_ELEMENTS
            parts = _parts_of(body, is_looked_up=use in shared)
            used += [(body, AtOnce(part)) for part in parts] if is_read else [(body, Guess([]))]
        elif not isinstance(use, Undelivered):
            used.append((body, use))
        elif body.kind == STREAM and (group := body.groups.get(use.group)) is not None:
            # The group's lag is counted from the first entry.
            used += [(body, Ids(0, ID_MAX, 1)), (body, Ids(group.last_id + 1, ID_MAX, use.number))]
    return used


def _parts_of(body: Any, *, is_looked_up: bool) -> list[Use]:
    """Return what `Every` reads of a body. A sorted set is walked by its scores."""
    if body.kind == SORTED_SET:
        return [Span(0, -1), Places(0, ALL)] if is_looked_up else [Span(0, -1)]
    return [_LAYOUTS[body.shape].whole]


def _members(body: Any) -> int:
    return len(body) if isinstance(body, PythonCells) else 0


def entries_of(body: Any, use: Use) -> list[bytes]:
    """Return the single keys to read from the database for a use of a body in `DiskContainers`."""
    entries: list[bytes] = []
    if type(body) is PythonCells and isinstance(use, (list, Guess)):
        entries = body.cells.entries_of(use if isinstance(use, list) else use.words)  # type: ignore[attr-defined]
    elif type(body) is Segments and isinstance(use, Span):
        entries = body.entries_of(use)
    elif isinstance(use, (Span, Pop)) and body.kind == LIST:
        entries = body.items.entries_of(use)
    return entries


def is_walk(body: Any, use: Use) -> bool:
    """Whether a use may read more than `entries_of` returns."""
    if type(body) is Segments and isinstance(use, Span):
        return bool(body.ranges_of(use))
    if isinstance(use, Span) and body.kind == LIST:
        return bool(body.items.ranges_of(use))
    return not isinstance(use, (list, Pop))


def counting(body: Any, use: Use) -> Iterable[Range]:
    """Count the ranks of a long sorted set, if a use needs them. Iterate over what that reads."""
    scores = getattr(body, "_scores", None)
    return scores.counting() if isinstance(scores, DiskOrder) and scores.must_count(use) else ()


def ranges_of(body: Any, use: Use, draw: Draw | None) -> Iterable[Range]:
    """Return the ranges of keys that it reads, if they are known. Later ones may depend on earlier ones."""
    if type(body) is Segments and isinstance(use, Span):
        return body.ranges_of(use)
    if isinstance(body, PythonCells) and isinstance(use, Draws) and draw is not None:
        return _drawn(body, use.number, draw)
    if body.kind == LIST and isinstance(use, Search | Shift):
        found: Iterable[Range] = (
            body.items.searched(use) if isinstance(use, Search) else body.items.shifted(use.indexes)
        )
        return found
    container: Any = None
    if isinstance(body, PythonCells) and isinstance(use, Places | Span | Scores):
        container = body.cells if isinstance(use, Places) else body._scores
    elif body.kind == LIST and isinstance(use, Span):
        container = body.items
    elif body.kind == STREAM and isinstance(use, Ids):
        container = body.entries
    ranges: list[Range] = [] if container is None else container.ranges_of(use)
    return ranges


def _drawn(body: PythonCells, number: int, draw: Draw) -> Iterable[Range]:
    cells = body.cells
    assert isinstance(cells, DiskCells)
    if body.lists_to_draw(number):
        return cells.ranges_of(Places(0, ALL))
    return cells.draw_ahead(number + 2 * number * number // body.live, draw)  # some are drawn twice
