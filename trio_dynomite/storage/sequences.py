"""Lists, streams and opaque values as commands see them: bodies that change as a whole.

A change is an operation on the body. It runs here and is sent as a PATCH, which every replica repeats on the
same version. The first change makes the record, and is sent as a WHOLE.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import Any

from trio_dynomite.commands.keyspace import PAGE, Pages, in_pages
from trio_dynomite.commands.repeats import UNCOUNTED
from trio_dynomite.data.containers import is_on_disk
from trio_dynomite.data.effect import PATCH, WHOLE
from trio_dynomite.data.record import COUNTS, EXPIRES, STAMP, VALUE, with_body
from trio_dynomite.data.sequence import ListBody
from trio_dynomite.data.stamp import NODE_BITS, TICK, pack
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.data.types import PatchedBody
from trio_dynomite.data.uses import ALL, Ids
from trio_dynomite.storage.writer import Writer

_EMPTY = ListBody()


def make(ks: Writer, slot: int, key: bytes, body: PatchedBody, expires_ms: int = 0) -> Any:
    """Make a record with `body`. Return the body as the store keeps it."""
    stamp = ks.clock.next()
    packed = body.pack()
    ks.store.set(slot, key, with_body(stamp, body, expires_ms))
    ks.add_effect(WHOLE, slot, key, stamp >> NODE_BITS, packed, expires_ms)
    return ks.store.records[slot][key][COUNTS]


def patch(ks: Writer, slot: int, key: bytes, body: PatchedBody, operation: Sequence[Any]) -> Any:
    """Run `operation` on the body of the record at `key`. Return its result."""
    record = ks.store.records[slot][key]
    if ks.replaced is not None:
        ks.replaced[key].before_operation(body, operation)
    rollback_log = ks.store.rollback_log
    inverse = rollback_log.before(key, body, operation) if rollback_log.is_on else None
    result = body.apply(operation)
    clock, expires_ms = ks.clock, record[EXPIRES]
    clock.last = stamp = clock.last + TICK
    if inverse is not None:
        rollback_log.after(key, record[STAMP], stamp, inverse, operation, result)
    new = (stamp, record[VALUE], stamp if expires_ms else 0, expires_ms, body)  # hot: LPUSH
    ks.store.set(slot, key, new)
    if ks.effects is not None:
        ks.store.patches.add(key, record[STAMP], new, operation)
        payload = [pack(record[STAMP]), *operation]
        ks.effects.extend((PATCH, slot, key, stamp >> NODE_BITS, payload, expires_ms))
    return result


class ListView:
    """The list at one key."""

    __slots__ = ("_body", "_key", "_ks", "_slot")

    def __init__(self, ks: Writer, slot: int, key: bytes, body: ListBody | None) -> None:
        self._ks, self._slot, self._key = ks, slot, key
        self._body = _EMPTY if body is None else body

    def __len__(self) -> int:
        return len(self._body.items)

    def __getitem__(self, index: int) -> bytes:
        element: bytes = self._body.items[index]
        return element

    def __iter__(self) -> Iterator[bytes]:
        elements: Iterable[bytes] = self._body.items
        return iter(elements)

    def __reversed__(self) -> Iterator[bytes]:
        backwards: Iterator[bytes] = reversed(self._body.items)
        return backwards

    def slice(self, start: int, stop: int) -> list[bytes]:
        """Return the elements start..stop-1. Raises CommandError if a disk has more than a reply may have."""
        if is_on_disk(self._body):
            elements: list[bytes] = self._body.items.slice(start, stop, self._ks.reply_max)
            return elements
        return self._body.slice(start, stop)

    def pages(self, start: int, stop: int) -> Pages:
        """Return the same in pages."""
        if is_on_disk(self._body):
            return stop - start, self._body.items.pinned(start, stop, PAGE)
        return in_pages(self.slice(start, stop))

    def find(self, element: bytes, most: int, *, backwards: bool = False, within: int = 0) -> list[int]:
        """Return the indexes of `element`."""
        size = len(self)
        pairs = zip(range(size - 1, -1, -1), reversed(self), strict=True) if backwards else enumerate(self)
        found = (at for at, one in islice(pairs, within or None) if one == element)
        return list(islice(found, min(most, size) or None))

    def push(self, values: Sequence[bytes], *, left: bool) -> None:
        """Add values at one end."""
        operation = [b"push", int(left), list(values)]
        if self._body is _EMPTY:
            body = ListBody()
            body.apply(operation)
            self._body = make(self._ks, self._slot, self._key, body)
        else:
            self._change(operation)

    def pop(self, count: int, *, left: bool) -> list[bytes]:
        """Remove and return elements from one end. If that raises CommandError, it has taken none."""
        size = len(self)
        if count > 1 and size and len(self[0 if left else -1]) * count > UNCOUNTED:
            start = 0 if left else max(size - count, 0)
            self.slice(start, start + count)
        if count < size:
            taken: list[bytes] = self._change([b"pop", int(left), count])
            return taken
        everything = list(self) if left else list(reversed(self))
        self._drop()
        return everything

    def set(self, index: int, value: bytes) -> None:
        """Replace one element."""
        self._change([b"set", index, value])

    def insert(self, index: int, value: bytes) -> None:
        """Insert `value` before the element at `index`."""
        self._change([b"insert", index, value])

    def remove(self, indexes: Sequence[int]) -> None:
        """Remove the elements at these indexes."""
        if len(indexes) == len(self):
            self._drop()
        elif indexes:
            self._change([b"remove", list(indexes)])

    def keep(self, start: int, stop: int) -> None:
        """Keep the elements start..stop-1 only."""
        if start >= stop:
            self._drop()
        elif start or stop < len(self):
            self._change([b"keep", start, stop])

    def _change(self, operation: list[Any]) -> Any:
        return patch(self._ks, self._slot, self._key, self._body, operation)

    def _drop(self) -> None:
        """Delete the key: its last element was removed."""
        if self._body is not _EMPTY:
            self._ks.delete(self._key)
            self._body = _EMPTY


class StreamView:
    """The stream at one key."""

    __slots__ = ("_key", "_ks", "_slot", "body")

    def __init__(self, ks: Writer, slot: int, key: bytes, body: StreamBody | None) -> None:
        self._ks, self._slot, self._key = ks, slot, key
        self.body = body
        """The stream's content, for reading."""

    def pages(self, start: int, end: int, most: int | None, *, reverse: bool) -> Pages:
        """Return the first entries with the ids start..end."""
        assert self.body is not None
        entries = self.body.entries
        if is_on_disk(self.body):
            pages: Pages = entries.pinned(Ids(start, end, most or ALL, reverse), PAGE)
            return pages
        ids = islice(entries.irange(start, end, (True, True), reverse), most)
        return in_pages([(entry_id, entries.get(entry_id)) for entry_id in ids])

    def change(self, *operation: Any) -> Any:
        """Run one of `StreamBody.apply`'s operations here and on every replica."""
        if self.body is not None:
            return patch(self._ks, self._slot, self._key, self.body, operation)
        body = StreamBody()
        result = body.apply(list(operation))
        self.body = make(self._ks, self._slot, self._key, body)
        return result
