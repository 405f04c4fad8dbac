"""Divide a slot with very many keys, as under a busy hash tag, for comparisons and syncs.

Both replicas sort their keys into the same number of parts, by hash. They do so after the comparison has
begun, so the parts have all keys that it must cover. The records of a part are read when it is compared.
"""

from collections.abc import Iterator
from itertools import islice

from attrs import define, field

from trio_dynomite.data.record import digest
from trio_dynomite.storage.contract import NameLists, hash_of
from trio_dynomite.storage.store import Store

_KEYS_A_PART, _SORTED_A_TURN = 2000, 10_000


def parts_for(store: Store, slot: int) -> int:
    """Return into how many parts a slot should be divided; 0 if it needs none."""
    return len(store.records[slot]) // _KEYS_A_PART + 1 if store.is_huge(slot) else 0


@define(eq=False)
class Parts:
    """The keys of one slot, for one comparison."""

    store: Store
    slot: int
    count: int
    used_s: float = 0.0
    """When the peer last asked for one."""
    _keys: NameLists = field(init=False)
    _unsorted: Iterator[bytes] | None = None

    def __attrs_post_init__(self) -> None:
        self._keys = self.store.name_lists()

    def sort(self) -> bool:
        """Sort some keys into their parts. Return whether all are sorted."""
        if self._unsorted is None:
            self._unsorted = self.store.keys(self.slot)
        keys = list(islice(self._unsorted, _SORTED_A_TURN))
        for key in keys:
            self.add(key)
        return len(keys) < _SORTED_A_TURN

    def add(self, key: bytes) -> None:
        """Sort a key into its part."""
        self._keys.add(hash_of(key) % self.count, key)

    def digests(self, part: int) -> list[tuple[bytes, int]]:
        """Like `Store.digests`, for one part."""
        return [(key, digest(record)) for key, record in self.store.found(self.slot, self.keys(part))]

    def keys(self, part: int) -> list[bytes]:
        """Return the keys of a part. Some may be gone by now."""
        return self._keys.names(part)
