"""Count reads on this node's copy, and remember which versions memcached's clients have read."""

from collections.abc import Iterator
from contextlib import contextmanager

from attrs import define, field

NOT_READ = object()
"""Set while a write runs: the keys that it looks up are not counted as reads."""
_FETCHED_MAX = 4096


@define(repr=False)
class Reads:
    """The reads of one node."""

    looked: object = field(default=None, init=False)
    """The key whose type the command has just read, which is counted already, or NOT_READ."""
    hits: int = field(default=0, init=False)
    """Reads that found a key."""
    misses: int = field(default=0, init=False)
    """Reads that found none."""
    item_hits: int = field(default=0, init=False)
    """Reads by memcached's clients that found an item."""
    item_misses: int = field(default=0, init=False)
    """Reads by memcached's clients that found none."""
    _fetched: dict[bytes, int] = field(factory=dict, init=False)
    """The versions of the latest items read, by key; the few thousand before are in `_fetched_before`."""
    _fetched_before: dict[bytes, int] = field(factory=dict, init=False)

    def looks(self) -> None:
        """Count the next lookup as a read."""
        self.looked = None

    @contextmanager
    def uncounted(self) -> Iterator[None]:
        """Count no lookups meanwhile: they only prepare a command."""
        looked, self.looked = self.looked, NOT_READ
        try:
            yield
        finally:
            self.looked = looked

    def _count(self, key: bytes, is_there: bool) -> None:
        """Count a lookup of `key`."""
        if self.looked is key:
            self.looked = None
        elif self.looked is not NOT_READ:
            if is_there:
                self.hits += 1
            else:
                self.misses += 1

    def fetched(self, key: bytes, number: int) -> None:
        """Count a read of an item in this version; 0: it was absent."""
        if self.looked is NOT_READ:
            self.looks()
        self._count(key, bool(number))
        if not number:
            self.item_misses += 1
            return
        self.item_hits += 1
        if len(self._fetched) >= _FETCHED_MAX:
            self._fetched_before, self._fetched = self._fetched, {}
        self._fetched[key] = number

    def was_fetched(self, key: bytes, number: int) -> bool:
        """Whether an item was read in this version before, as far as this node remembers."""
        return number in (self._fetched.get(key), self._fetched_before.get(key))
