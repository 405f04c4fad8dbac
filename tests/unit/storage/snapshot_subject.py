"""A small store with something of everything, and what a snapshot of it must bring back."""

from typing import Any

from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.storage.store import Store
from trio_dynomite.storage.tombstones import raise_horizon
from trio_dynomite.testing.storms.soundness import plain
from trio_dynomite.topology.partitioner import make

PARTITIONER = make("slots", "{}")


def known(store: Store) -> dict[bytes, Any]:
    return {key: plain(record) for slot in store.records for key, record in slot.items()}


def small() -> Store:
    store = MemoryStore(PARTITIONER.slot)
    for number in range(1, 40):
        key = b"%d" % (number % 30)
        store.put(
            PARTITIONER.slot(key), key, number << NODE_BITS, None if number % 7 == 0 else b"v" * number, 0
        )
    store.put(PARTITIONER.slot(b""), b"", 50 << NODE_BITS, b"of the empty key", 90_000)
    store.flush(100, 200, 60 << NODE_BITS)
    raise_horizon(store, PARTITIONER.slot(b"21"), 30 << NODE_BITS)
    return store
