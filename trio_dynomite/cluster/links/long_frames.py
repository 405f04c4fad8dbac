"""Decode a frame with large collections in steps, and build their bodies apart from the keyspace.

The frame is then handled like any other, in its place (`frame_queue.py`). A `Built` stands for each such
collection, so putting it at a key visits no element. This needs the native core, and records in memory or
in RocksDB.

Meanwhile, anti-entropy skips its turn. Writes at `DC_ONE` are merged even if their connection ends.
"""

from collections.abc import Callable, Generator
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING, Any

from attrs import define
from msgspec import Raw

from trio_dynomite.data.built import Built
from trio_dynomite.data.cells import SET, unpack_cells
from trio_dynomite.data.effect import CELLS, FIELDS, PUT
from trio_dynomite.data.entry_id import decode
from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.stream import STREAM, StreamBody
from trio_dynomite.data.stream_groups import Group
from trio_dynomite.data.types import COLLECTIONS
from trio_dynomite.errors import ProtocolError
from trio_dynomite.native.packed import array_at, short_values
from trio_dynomite.protocol.frames import ReadInSteps, decode_array
from trio_dynomite.storage.native_bodies import NativeBodies

if TYPE_CHECKING:
    from trio_dynomite.storage.store import Store

type Steps[T] = Generator[None, None, T]

LONG = 10_000
"""Values in the array of a large collection."""
_A_STEP = 2048
"""Values. A cell has four."""
_DEPTH_MAX = 16


def reader_in_steps(store: Store) -> ReadInSteps | None:
    """Return what reads such frames for a store; None if it cannot take their bodies."""
    containers = store.containers
    return partial(_steps, containers) if isinstance(containers, NativeBodies) else None


def _steps(containers: Any, body: memoryview) -> Steps[list[Any]] | None:
    return _Reader(containers, body).fields() if _has_long(body) else None


def _has_long(body: memoryview) -> bool:
    """Whether a long array lies within a field of a frame. The fields themselves may be long."""
    fields, at = array_at(body, 0)
    for _ in range(min(fields, _A_STEP)):
        count, at = array_at(body, at)
        passed, at = short_values(body, at, abs(count), LONG)  # -1: it is one value
        if passed < count:
            return True
    return False


def _replaces(effects: list[Any]) -> bool:
    """Whether the next value is the payload of CELLS, for a key that the effect before has deleted."""
    last = effects[-FIELDS - 4 :]
    return len(last) == FIELDS + 4 and (last[0], last[2], last[4], last[6]) == (PUT, last[8], None, CELLS)


@define(eq=False)
class _Reader:
    """Reads one frame. Its methods raise one of `frames.MISTAKES` if that is malformed."""

    containers: NativeBodies
    body: memoryview
    at: int = 0
    depth: int = 0

    def fields(self) -> Steps[list[Any]]:
        return (yield from self._values(self._array()))

    def _array(self, wanted: int | None = None) -> int:
        """Read the head of an array."""
        count, self.at = array_at(self.body, self.at)
        if count < 0 or wanted not in (None, count):
            raise ProtocolError("a malformed collection")
        return count

    def _short(self, most: int) -> list[Any]:
        """Decode the next values, up to one with a long array."""
        start = self.at
        count, self.at = short_values(self.body, start, min(most, _A_STEP), LONG)
        return decode_array(b"\xdd" + count.to_bytes(4) + self.body[start : self.at])

    def _values(self, count: int) -> Steps[list[Any]]:
        values: list[Any] = []
        while len(values) < count:
            values += self._short(count - len(values)) or [(yield from self._long(values))]
            yield
        return values

    def _pages(self, count: int, take: Callable[[list[Any]], object]) -> Steps[None]:
        for left in range(count, 0, -_A_STEP):
            take((yield from self._values(min(left, _A_STEP))))

    def _long(self, before: list[Any]) -> Steps[Any]:
        """Read an array that is long, or has a long one. Only a collection begins with a type."""
        self.depth += 1
        if self.depth > _DEPTH_MAX:
            raise ProtocolError("arrays are nested too deeply")
        start, count = self.at, self._array()
        first = self._short(1)
        if first and type(first[0]) is str and first[0] in COLLECTIONS:
            body = yield from self._body(first[0], count, before)
            value: Any = Built(first[0], Raw(self.body[start : self.at]), body)
        else:
            self.at = start
            value = yield from self._values(self._array())
        self.depth -= 1
        return value

    def _body(self, kind: str, count: int, before: list[Any]) -> Steps[Any]:
        if kind not in (LIST, STREAM) and count >= LONG:
            return (yield from self._draft(kind, count - 1, is_wanted=_replaces(before)))
        if count != (2 if kind in (LIST, STREAM) else 3):
            raise ProtocolError("a malformed collection")
        if kind == STREAM:
            return (yield from self._stream())
        if kind == LIST:
            body = ListBody(self.containers)
            yield from self._pages(self._array(), body.items.extend)
            return body
        cells, (made,) = self.containers.new_cells(kind), self._short(1)

        def add(flat: list[Any]) -> None:
            cells.merge(unpack_cells((kind, made, cells.load_plain(flat))), 0)

        yield from self._pages(self._array(), add)
        return cells

    def _draft(self, kind: str, count: int, *, is_wanted: bool) -> Steps[Any]:
        """Read the payload of an effect on elements. Return its cells, if they are wanted and distinct."""
        cells: Any = self.containers.new_cells(kind)
        yield from self._pages(count, cells.draft if is_wanted else len)
        return cells if cells.live * (1 if kind == SET else 2) == count else None

    def _stream(self) -> Steps[StreamBody]:
        self._array(5)
        numbers, entries = self._short(3), self.containers.entries()

        def add(page: list[Any]) -> None:
            for entry_id, fields in page:
                entries[decode(entry_id)] = tuple(fields)

        yield from self._pages(self._array(), add)
        body = StreamBody.unpack([STREAM, [*numbers, [], []]], self.containers)
        body.entries = entries
        for _ in range(self._array()):
            self._array(2)
            (name,) = self._short(1)
            body.groups[name] = yield from self._group()
        return body

    def _group(self) -> Steps[Group]:
        self._array(4)
        last_id, entries_read, pending, consumers = yield from self._values(4)
        group = Group.unpack([last_id, entries_read, [], consumers])
        left = iter(pending)
        while page := list(islice(left, _A_STEP // 4)):
            group.unpack_pending(page)
            yield
        return group
