"""The cache of a server's records: those used lately, and those still to be written.

Entries have two generations. An entry that is used moves to the young one. When that has become large, the
old one is dropped at the end of a turn, so nothing disappears while a command runs. Fetched entries are
pinned until their request has run, and changed entries stay until the server has them.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Any, overload

from attrs import define, field

from trio_dynomite.data.record import Record
from trio_dynomite.data.sizes import weight_of_any
from trio_dynomite.errors import CommandError

_ENTRY_BYTES = 400
"""Memory for an entry beside its record."""


class NotFetchedError(CommandError):
    """A record was read that is not in the cache."""

    def __init__(self, key: bytes) -> None:
        shown = key[:64].decode("utf-8", "backslashreplace")
        super().__init__(f"ERR '{shown}' must be among the declared keys: this node's storage is on a server")


@define(eq=False)
class Commit:
    """The changes of one turn."""

    number: int
    left: int
    """Changes that the server does not have yet."""


@define(eq=False)
class Entry:
    """The record of one key, and what the server has of it."""

    record: Record | None
    """None: the server has no record."""
    version: bytes = b""
    """The server's name for this version; empty if it has none."""
    held: Any = None
    """The driver's data about the server's version."""
    is_dirty: bool = False
    """Whether it was changed since it was last sent."""
    is_blind: bool = False
    """Whether it overwrites a value that was not read."""
    is_sent: bool = False
    """Whether it is on its way to the server."""
    commits: list[Commit] = field(factory=list)
    """Commits whose change was not sent yet."""
    uncounted: int | None = None
    """The digest of a record that no node has written; it counts from its first change."""
    vanished: Any = None
    """The head of a record that counts as live, although the server has expired or evicted its value."""
    is_partial: bool = False
    """Whether the server had only some parts of the key."""
    was_asked_for: bool = False
    """Whether the other replicas have sent what they have (`coordinator/remote/cache_warmup.py`)."""
    weight: int = 0
    """The bytes with which it was last counted."""

    def hold_up(self, commits: Iterable[Commit]) -> None:
        """Let these commits wait until the entry is written again."""
        for commit in commits:
            self.commits.append(commit)
            commit.left += 1


@define(eq=False)
class Cache:
    """The entries of one store."""

    bytes_max: int
    young: dict[bytes, Entry] = field(factory=dict)
    old: dict[bytes, Entry] = field(factory=dict)
    busy: dict[bytes, Entry] = field(factory=dict)
    """Entries that were changed and are not on the server yet."""
    weight: int = 0
    """Approximate bytes of the young entries."""
    old_weight: int = 0
    dirty: dict[bytes, Entry] = field(factory=dict)
    """Entries that were changed since the last commit."""
    locked: dict[bytes, Entry] = field(factory=dict)
    """Entries that requests cannot use now; never among the young ones."""
    pins: dict[bytes, int] = field(factory=dict)
    """How many requests need each key."""

    def has(self, key: bytes) -> bool:
        """Whether a key need not be fetched. That counts as a use."""
        return self.find(key) is not None

    def find(self, key: bytes) -> Entry | None:
        """Return the entry of `key`, and make it young; None if it must be fetched."""
        entry = self.young.get(key)
        if entry is None:
            if key in self.locked:
                return self.locked[key]
            entry = self.old.get(key) or self.busy.get(key)
            if entry is not None:
                self.keep(key, entry)
        return entry

    def take_use(self, key: bytes) -> bool:
        """Whether a key was used since the last call. Its entry becomes old, so that the next use shows."""
        entry = self.young.pop(key, None)
        if entry is not None:
            self.old[key] = entry
            self.weight, self.old_weight = self.weight - entry.weight, self.old_weight + entry.weight
        return entry is not None

    def lock(self, key: bytes) -> None:
        """Hide the entry of `key`, which is in the cache."""
        entry = self.find(key)
        assert entry is not None
        self.young.pop(key, None)
        self.old.pop(key, None)
        self.locked[key] = entry

    def unlock(self, key: bytes) -> None:
        """Make the entry visible again."""
        self.keep(key, self.locked.pop(key))

    def pin(self, key: bytes) -> None:
        """Keep `key` until it was unpinned as often as pinned. It was found or added in this turn."""
        self.pins[key] = self.pins.get(key, 0) + 1

    def unpin(self, key: bytes) -> None:
        """Release one pin."""
        count = self.pins.get(key, 0) - 1
        if count > 0:
            self.pins[key] = count
        else:
            self.pins.pop(key, None)

    def drop(self, key: bytes) -> None:
        """Remove the entry of `key`, unless the server lacks its changes."""
        if key not in self.busy:
            self.young.pop(key, None)
            self.old.pop(key, None)

    def keep(self, key: bytes, entry: Entry) -> None:
        """Add an entry."""
        self.young[key], entry.weight = entry, 0
        self.weigh(key, entry)

    def weigh(self, key: bytes, entry: Entry) -> None:
        """Count an entry with the record that it has now."""
        record, before = entry.record, entry.weight
        entry.weight = _ENTRY_BYTES + len(key) + (0 if record is None else weight_of_any(key, record))
        self.weight += entry.weight - before

    def changed(self, key: bytes, entry: Entry) -> None:
        """Note that the entry differs from the server's record."""
        if not entry.is_dirty:
            entry.is_dirty = True
            self.dirty[key] = self.busy[key] = entry

    def items(self) -> list[tuple[bytes, Entry]]:
        """Return all entries."""
        return list({**self.locked, **self.busy, **self.old, **self.young}.items())

    def clear(self) -> None:
        """Drop all entries that no request needs, and that the server has."""
        self.age(-1)
        self.age(-1)

    def end_turn(self) -> None:
        """Drop what is too much."""
        self.age(self.bytes_max)

    def age(self, bytes_max: int) -> None:
        """Drop the old entries if the young ones have half of these bytes."""
        if self.weight > bytes_max // 2:
            pinned = {key: self.old[key] for key in self.pins if key in self.old and key not in self.young}
            self.young, self.old = {}, self.young
            self.old.update(pinned)
            self.weight, self.old_weight = 0, self.weight


class CachedSlot:
    """Implements `contract.Records` for the cached records of one slot."""

    __slots__ = ("_cache", "_check")

    def __init__(self, cache: Cache, check: Callable[[bytes, Record], None]) -> None:
        self._cache = cache
        self._check = check

    def __len__(self) -> int:
        return 0

    def __iter__(self) -> Iterator[bytes]:
        return iter(())

    def __contains__(self, key: object) -> bool:
        assert isinstance(key, bytes)
        return self._record(key) is not None

    def __getitem__(self, key: bytes) -> Record:
        record = self._record(key)
        if record is None:
            raise KeyError(key)
        return record

    @overload
    def get(self, key: bytes) -> Record | None:
        """The record of `key`."""

    @overload
    def get(self, key: bytes, default: Record) -> Record:
        """The record of `key`, or `default`."""

    def get(self, key: bytes, default: Record | None = None) -> Record | None:
        """The record of `key`. Raises NotFetchedError when it is not known here."""
        entry = self._cache.young.get(key)
        record = self._record(key) if entry is None else entry.record
        return default if record is None else record

    def __setitem__(self, key: bytes, record: Record) -> None:
        entry = self._entry(key)
        self._check(key, record)
        entry.record = record
        self._cache.changed(key, entry)

    def __delitem__(self, key: bytes) -> None:
        entry = self._entry(key)
        entry.record = None
        self._cache.changed(key, entry)

    def _record(self, key: bytes) -> Record | None:
        return self._entry(key).record

    def _entry(self, key: bytes) -> Entry:
        entry = self._cache.find(key)
        if entry is None:
            raise NotFetchedError(key)
        return entry

    def items(self) -> list[tuple[bytes, Record]]:
        """Return nothing: the cache does not have all records."""
        return []

    def values(self) -> list[Record]:
        """Return nothing."""
        return []

    def clear(self) -> None:
        """Do nothing: all records are on the server."""
