"""Inverses: functions that take back one change of a body (`undo.py`).

An inverse is made before its change, and keeps only what the change replaces. It must be called when the body
is again as the change has left it.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any

from attrs import define, field

from trio_dynomite.data.buckets import Buckets
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.entry_id import decode
from trio_dynomite.data.record import COUNTS, Record
from trio_dynomite.data.sequence import ListBody, are_removed_singly
from trio_dynomite.data.stream import StreamBody

Inverse = Callable[[], object]


@define(eq=False)
class Replaced:
    """What one key was before a script. Bodies that the script has made need no inverses."""

    slot: int
    record: Record | None
    inverses: list[Inverse] = field(factory=list)
    """One for each change of that record's body, in order."""
    _ordered: dict[int, object] = field(factory=dict)
    """The buckets whose order the inverses restore."""

    def before_cells(self, body: Any, elements: Iterable[bytes]) -> None:
        """Note the cells of some elements, which are written next."""
        if isinstance(body, Cells) and self._has(body):
            elements, cells = list(elements), body.cells
            # A script that runs again must draw the same elements, if it makes the names of keys from them.
            if isinstance(cells, Buckets):
                self.inverses += [
                    partial(cells.reorder, one) for one in cells.orders(elements, self._ordered)
                ]
            self.inverses.append(_of_cells(body, elements))

    def before_operation(self, body: Any, operation: Sequence[Any]) -> None:
        """Note what the next operation on a list or stream replaces."""
        if self._has(body):
            self.inverses.append(_of_operation(body, operation))

    def add(self, later: "Replaced") -> None:
        """Take over the inverses of later changes, if these are of the same body."""
        if later is not self and later.record is not None and self._has(later.record[COUNTS]):
            self.inverses += later.inverses

    def _has(self, body: Any) -> bool:
        return self.record is not None and self.record[COUNTS] is body


def _of_cells(body: Cells, elements: list[bytes]) -> Inverse:
    """Return the inverse of any change to these elements."""
    return partial(_restore_cells, body, body.made, elements, list(map(body.cells.get, elements)))


def _restore_cells(body: Cells, made: int, elements: list[bytes], cells: list[Record | None]) -> None:
    for element, cell in zip(elements, cells, strict=True):
        if cell is not None:
            body.put(element, cell)
        elif (added := body.cells.get(element)) is not None:
            body.forget(element, added)
    body.made = made


def _of_operation(body: ListBody | StreamBody, operation: Sequence[Any]) -> Inverse:
    """Return the inverse of an operation on a list or a stream."""
    if isinstance(body, ListBody):
        return partial(_apply_all, body, _list_operations(body, operation))
    match operation:
        case [b"add", entry_id, _, last]:
            return _of_entries(body, [decode(entry_id), *_trimmed(body, last)])
        case [b"trim", last]:
            return _of_entries(body, _trimmed(body, last))
        case [b"delete", ids]:
            return _of_entries(body, map(decode, ids))
        case [b"setid", *_]:
            return _of_entries(body, ())
        case [b"group" | b"drop", name, *_]:
            return _of_group(body, name, None, ())
        case [b"see", name, consumer, *_]:
            return _of_group(body, name, consumer, ())
        case [b"forget", name, consumer]:
            return _of_group(body, name, consumer, body.groups[name].consumers[consumer].pending)
        case [b"read" | b"claim", name, consumer, ids, *_]:
            return _of_group(body, name, consumer, map(decode, ids))
        case [b"ack", name, ids]:
            return _of_group(body, name, None, map(decode, ids))
    raise AssertionError(f"the operation {operation[0]!r} on streams has no inverse")


def _apply_all(body: ListBody, operations: list[list[Any]]) -> None:
    for operation in operations:
        body.apply(operation)


def _list_operations(body: ListBody, operation: Sequence[Any]) -> list[list[Any]]:
    """Return the operations that take back `operation`."""
    size = len(body)
    match operation:
        case [b"push", left, values]:
            return [[b"pop", left, len(values)]]
        case [b"pop", left, count]:
            return _put_back(body, count, size) if left else _put_back(body, 0, size - count)
        case [b"keep", start, stop]:
            return _put_back(body, start, stop)
        case [b"set", index, _]:
            return [[b"set", index, body.items[index]]]
        case [b"insert", index, _]:
            return [[b"remove", [index]]]
        case [b"remove", indexes] if are_removed_singly(indexes, size):
            return [[b"insert", index, body.items[index]] for index in indexes]
        case [b"remove", [first, *_] as indexes]:  # it reads the whole list, too
            return [[b"pop", 0, size - first - len(indexes)], *_put_back(body, 0, first)]
    raise AssertionError(f"the operation {operation[0]!r} on lists has no inverse")


def _put_back(body: ListBody, start: int, stop: int) -> list[list[Any]]:
    """Return the operations that add the elements before `start`, and from `stop` on."""
    ends = [(1, body.slice(0, start)[::-1]), (0, body.slice(stop, len(body)))]
    return [[b"push", left, values] for left, values in ends if values]


def _trimmed(body: StreamBody, last: bytes | None) -> Iterable[int]:
    return () if last is None else list(body.entries.irange(None, decode(last)))


def _of_entries(body: StreamBody, ids: Iterable[int]) -> Inverse:
    """Return the inverse of any change to these entries, and to the counters."""
    counters = body.last_id, body.added, body.max_deleted_id
    entries = [(entry_id, body.entries.get(entry_id)) for entry_id in ids]

    def restore() -> None:
        for entry_id, fields in entries:
            if fields is not None:
                body.entries[entry_id] = fields
            elif entry_id in body.entries:
                del body.entries[entry_id]
        body.last_id, body.added, body.max_deleted_id = counters

    return restore


def _of_group(body: StreamBody, name: bytes, consumer: bytes | None, ids: Iterable[int]) -> Inverse:
    """Return the inverse of any change to a group's position, one of its consumers and some pending
    entries."""
    group = body.groups.get(name)
    if group is None:
        return partial(body.apply, [b"drop", name])
    head, pending = group.head, {entry_id: group.pending.get(entry_id) for entry_id in ids}
    known = None if consumer is None else group.consumers.get(consumer)
    times = None if known is None else (known.seen_ms, known.active_ms)

    def restore() -> None:
        body.before_group_change(name)
        body.groups[name] = group
        group.last_id, group.entries_read = head
        group.acknowledge(pending)
        if consumer is not None and times is not None:
            group.see(consumer, *times).active_ms = times[1]
        elif consumer is not None and consumer in group.consumers:
            group.forget(consumer)
        for entry_id, state in pending.items():
            if state is not None:
                group.assign(group.consumers[state[0]], [entry_id], state[1], [state[2]])

    return restore
