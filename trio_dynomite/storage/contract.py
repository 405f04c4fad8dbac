"""What a storage engine provides: the records of each slot. All else is the same for all engines
(`store.py`)."""

from collections.abc import Iterable, Iterator
from typing import Protocol, overload

import xxhash

from trio_dynomite.data.record import Record
from trio_dynomite.topology.partitioner import SLOT_COUNT

SLOTS = SLOT_COUNT
SLOTS_OPEN = 16
"""How many slots are loaded together, if they must be loaded."""
KEYS_A_STEP = 4000
"""A slot with more records is **huge**: background work on it takes several turns."""
hash_of = xxhash.xxh3_64_intdigest
"""The factor of a key's digest in the sum of its slot."""


class Records(Protocol):
    """The records of one slot by key: the part of a dictionary that stores need."""

    def __len__(self) -> int: ...

    def __iter__(self) -> Iterator[bytes]: ...

    def __contains__(self, key: object, /) -> bool: ...

    def __getitem__(self, key: bytes, /) -> Record: ...

    def __setitem__(self, key: bytes, record: Record, /) -> None: ...

    def __delitem__(self, key: bytes, /) -> None: ...

    @overload
    def get(self, key: bytes, /) -> Record | None:
        """The record of `key`."""

    @overload
    def get(self, key: bytes, default: Record, /) -> Record:
        """The record of `key`, or `default`."""

    def items(self) -> Iterable[tuple[bytes, Record]]:
        """Return all keys with their records."""

    def values(self) -> Iterable[Record]:
        """Return all records."""

    def clear(self) -> None:
        """Delete all records."""


class NameLists:
    """Numbered lists, which may have all names of a huge slot. An engine on disk has its own kind."""

    def __init__(self) -> None:
        self._lists: dict[int, list[bytes]] = {}

    def add(self, number: int, name: bytes) -> None:
        """Append a name to a list."""
        self._lists.setdefault(number, []).append(name)

    def names(self, number: int) -> list[bytes]:
        """Return a list. Raises UnreadableError."""
        return self._lists.get(number, [])
