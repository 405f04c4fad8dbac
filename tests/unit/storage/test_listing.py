"""Which keys a store has in which databases, on every engine on this machine, and after a restart."""

from pathlib import Path
from random import Random

import pytest

from trio_dynomite.data.databases import name_of
from trio_dynomite.data.record import EXPIRES
from trio_dynomite.data.stamp import TICK
from trio_dynomite.storage.listing import Listing
from trio_dynomite.storage.memory import MemoryStore, NativeStore
from trio_dynomite.storage.rocksdb.store import open_store
from trio_dynomite.storage.store import Store
from trio_dynomite.topology.partitioner import redis_slot

NOW_MS = 1000
EVERYWHERE = range(1 << 14)


def fill(store: Store, seed: int = 1, first: int = 1) -> dict[int, tuple[int, int, int]]:
    """Some keys in several databases, of which some are deleted, expire or have expired."""
    rng, told = Random(seed), dict[int, tuple[int, int, int]]()
    for number in range(200):
        database = rng.choice([0, 0, 1, 2, 300])
        name = name_of(database, b"key:%d" % number)
        value, due_ms = rng.choice([b"v", b"v", None]), rng.choice([0, 0, 500, 5000])
        store.put(redis_slot(name), name, (first + number) * TICK, value, due_ms if value else 0)
        if database and value:
            keys, expiring, left_ms = told.get(database, (0, 0, 0))
            left_ms += max(0, due_ms - NOW_MS) if due_ms else 0
            told[database] = (keys + 1, expiring + (due_ms > 0), left_ms)
    return told


@pytest.mark.parametrize("make", [MemoryStore, NativeStore])
def test_memory_store_counts_and_lists_the_keys_of_each_database(make: type[MemoryStore]) -> None:
    store = make(redis_slot)
    store.put(redis_slot(b"k"), b"k", TICK, b"v", 0)
    assert not store.is_numbered
    told = fill(store)
    assert store.is_numbered
    assert store.tally(EVERYWHERE, NOW_MS) == told
    for database, (keys, _, _) in told.items():
        assert store.count_in(database, EVERYWHERE, NOW_MS) == keys
        names = [(slot, name) for slot in store.filled(EVERYWHERE) for name in store.names_in(database, slot)]
        living = [name for slot, name in names if store.kind_at(slot, name, NOW_MS)]
        due = [store.get(redis_slot(name), name)[EXPIRES] for name in living]
        assert 0 < len(living) < keys
        assert set(due) <= {0, 5000}


def test_rocksdb_keeps_key_counts_per_database_across_writes_and_restarts(tmp_path: Path) -> None:
    store = open_store(str(tmp_path), redis_slot, "slots")
    assert not store.is_numbered
    told = fill(store)
    assert store.tally(EVERYWHERE, NOW_MS) == told
    store.flush(0, 4000, 1000 * TICK)
    store.flush(4001, 8000, 100 * TICK)
    store.forget(*next((slot, name) for slot in EVERYWHERE for name in store.names_in(1, slot)))
    fill(store, seed=2, first=2000)
    store.close()

    store = open_store(str(tmp_path), redis_slot, "slots")
    assert store.is_numbered
    assert not any(map(store.uncounted, EVERYWHERE))
    assert store.tally(EVERYWHERE, NOW_MS) == Listing.tally(store, EVERYWHERE, NOW_MS) != told
    store.close()


def test_rocksdb_of_an_older_version_gets_its_keys_counted_per_database_once(tmp_path: Path) -> None:
    store = open_store(str(tmp_path), redis_slot, "slots")
    fill(store)
    store.commit()
    for name, _ in list(store.disk.area(b"T").walk()):
        store.disk.area(b"T").put(name, None)
    store.close()

    for seed, slots in enumerate([range(8000), EVERYWHERE], 2):
        store = open_store(str(tmp_path), redis_slot, "slots")
        assert any(map(store.uncounted, EVERYWHERE[8000:]))
        fill(store, seed=seed, first=1000 * seed)
        assert store.tally(slots, NOW_MS) == Listing.tally(store, slots, NOW_MS)
        store.close()

    store = open_store(str(tmp_path), redis_slot, "slots")
    assert not any(map(store.uncounted, EVERYWHERE))
    store.close()
