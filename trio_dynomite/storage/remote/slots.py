"""The slots of a server that can list its keys. Their numbers of keys are always known. The keys themselves
are known only while a request needs them.

The server sends a listing some time after it was requested. Changes since then are recorded here and added to
it. The listing is updated with every change until no request needs it.
"""

from collections.abc import Callable, Iterator

from attrs import define, field

from trio_dynomite.data.record import VALUE, Record, digest
from trio_dynomite.storage.remote.cache import Cache, CachedSlot, Entry
from trio_dynomite.storage.remote.driver import Head, head_of

NO_KEYS: frozenset[bytes] = frozenset()


class ListedSlot(CachedSlot):
    """Implements `contract.Records` for one slot."""

    __slots__ = ("changes", "count_in", "flushed", "heads", "number", "size", "users")

    def __init__(
        self,
        cache: Cache,
        check: Callable[[bytes, Record], None],
        count_in: Callable[[int, bytes, Entry], None],
        number: int,
    ) -> None:
        super().__init__(cache, check)
        self.count_in = count_in
        """Adds an entry that is `uncounted` to the store's figures."""
        self.number = number
        self.size = 0
        self.users = 0
        """The requests that use the listing, or wait for it."""
        self.heads: dict[bytes, Head] | None = None
        """The listing, while there is one."""
        self.flushed = NO_KEYS
        """The keys that were left out of it, because they are older than the last flush."""
        self.changes: dict[bytes, Head | None] | None = None
        """Changes since the listing was requested; None: the key was deleted."""

    def __len__(self) -> int:
        return self.size

    def __iter__(self) -> Iterator[bytes]:
        return iter(list(self.heads or ()))

    def __setitem__(self, key: bytes, record: Record) -> None:
        # As `CachedSlot`, without calls: such a server keeps every record.
        cache = self._cache
        entry = cache.young.get(key) or self._entry(key)
        if entry.uncounted is not None:
            self.count_in(self.number, key, entry)
        if entry.record is None:
            self.size += 1
        entry.record = record
        if not entry.is_dirty:
            entry.is_dirty = True
            cache.dirty[key] = cache.busy[key] = entry
        if self.users:
            self.note(key, record)

    def __delitem__(self, key: bytes) -> None:
        entry = self._entry(key)
        if entry.uncounted is not None:
            self.count_in(self.number, key, entry)
        self.size -= entry.record is not None
        super().__delitem__(key)
        if self.users:
            self.note(key, None)

    def note(self, key: bytes, record: Record | None) -> None:
        """Note a change to a key while the listing is in use."""
        if self.changes is not None:
            self.changes[key] = None if record is None else head_of(record)
        if self.heads is None:
            return
        if record is None:
            self.heads.pop(key, None)
        else:
            self.heads[key] = head_of(record)

    def listed(self, heads: dict[bytes, Head], flush_stamp: int) -> None:
        """Take the listing."""
        changes, self.changes = self.changes or {}, None
        heads.update({key: head for key, head in changes.items() if head is not None})
        for key in [key for key, head in changes.items() if head is None]:
            heads.pop(key, None)
        self.heads = heads
        if flush_stamp:
            self.set_aside(flush_stamp)

    def set_aside(self, flush_stamp: int) -> None:
        """Move the keys that a flush has deleted from the listing to `flushed`."""
        heads = self.heads or {}
        older = [key for key, head in heads.items() if head.newest < flush_stamp]
        self.flushed = self.flushed.union(older)
        for key in older:
            del heads[key]

    def items(self) -> list[tuple[bytes, Record]]:
        """Return all keys and records. Raises NotFetchedError if one is missing."""
        found = [(key, self.get(key)) for key in self]
        return [(key, record) for key, record in found if record is not None]

    def values(self) -> list[Record]:
        """Return all records. Raises NotFetchedError if one is missing."""
        return [record for _, record in self.items()]


@define(eq=False)
class Look:
    """A request that needs whole slots."""

    slots: list[int]
    then: Callable[[], None]
    is_full: bool
    """Whether it needs all records, too."""
    horizon: int = 0
    """Otherwise, it needs those with garbage up to this horizon, if there is one."""
    left: int = 0
    """Listings that have not arrived."""
    pinned: set[bytes] = field(factory=set)


def counted_as(record: Record | None) -> tuple[int, int, int]:
    """Return how many keys a record counts as, how many without a value, and its digest."""
    return (0, 0, 0) if record is None else (1, int(record[VALUE] is None), digest(record))
