"""The store on disk: durability, the cost of writes, and cached bodies."""

from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from typing import Any

import pytest
from attrs import evolve
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.engines import BOTH_FORMS, folder, litter
from tests.rocks import act, faults, keyspace, known, opened
from tests.writes import NOW
from trio_dynomite.data.effect import FLUSH
from trio_dynomite.data.opaque import OpaqueBody
from trio_dynomite.errors import ConfigError
from trio_dynomite.storage.expiry import expire
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.rocksdb.store import RocksStore, open_store
from trio_dynomite.topology.partitioner import redis_slot

SLOT = redis_slot(b"k")


@pytest.fixture
def path() -> Iterator[str]:
    with folder() as name:
        yield name


@pytest.mark.slow
@settings(max_examples=20, deadline=None)
@given(st.integers(0, 2**32))
def test_all_records_survive_a_restart(seed: int) -> None:
    rng = Random(seed)
    with folder() as path:
        for _ in range(3):
            store = opened(path)
            ks = keyspace(store)
            for step in range(rng.randrange(40)):
                ks.clock.advance(NOW + step // 4)
                act(ks, rng)
            before = known(store)
            assert not litter(store)
            store.close()
            store = opened(path)
            assert known(store) == before
            assert store.newest <= ks.clock.last
            store.close()


def test_new_timestamps_are_newer_than_those_on_disk(path: str) -> None:
    store = opened(path)
    ks = keyspace(store)
    ks.clock.advance(NOW + 10**6)
    ks.put(b"k", b"of the future")
    ks.store.apply(9, [FLUSH, 0, b"", (NOW + 10**7) << 16, [3, 5], 0])
    store.close()
    ks = keyspace(store := opened(path))
    assert ks.clock.last >> 48 == NOW + 10**7
    ks.put(b"k", b"of today")
    assert keyspace(store).get(b"k") == b"of today"
    store.close()


def test_data_for_another_partitioner_is_refused(path: str) -> None:
    opened(path).close()
    with pytest.raises(ConfigError, match="partitioner"):
        open_store(path, redis_slot, "murmur")
    opened(path).close()


def test_rocksdb_path_that_is_locked_or_is_a_file_is_refused(path: str) -> None:
    store = opened(path)
    Path(path, "file").touch()
    for place in (path, str(Path(path, "file"))):
        with pytest.raises(ConfigError, match="cannot be opened"):
            opened(place)
    store.close()


@pytest.fixture
def store(path: str) -> Iterator[RocksStore]:
    store = opened(path, evolve(BOTH_FORMS, many=10**6))  # the tests count the keys of each commit
    yield store
    store.close()


def test_record_of_a_cross_shard_transaction_is_readable_but_not_stored(store: RocksStore) -> None:
    ks, other = keyspace(store), keyspace(store)
    ks.set_at(b"k").add([b"own"])
    other.list_at(b"other").push([b"a", b"b"], left=False)
    guest = store.records[redis_slot(b"other")][b"other"]
    own = store.lock_keys(SLOT, b"k", guest)
    assert list(ks.list_at(b"k")) == [b"a", b"b"]
    store.commit()
    store.take_back(SLOT, b"k", own)
    assert list(ks.set_at(b"k")) == [b"own"]
    for absent in (b"never", b"gone"):
        ks.put(b"gone", b"x")
        ks.delete(b"gone")
        slot = redis_slot(absent)
        store.take_back(slot, absent, store.lock_keys(slot, absent, guest))
        assert ks.kind(absent) is None
    assert not litter(store)


def test_collection_evicted_from_the_cache_stays_current_while_referenced(path: str) -> None:
    store = open_store(path, redis_slot, "slots", cache_bytes=3000)
    ks = keyspace(store)
    ks.hash_at(b"k").put([(b"f", b"1")])
    held = ks.hash_at(b"k")
    for number in range(100):
        ks.put(b"%d" % number, b"v" * 100)
    ks.hash_at(b"k").put([(b"f", b"2"), (b"g", b"3")])
    assert (held.get(b"f"), len(held)) == (b"2", 2)
    del held
    store.commit()
    store.commit()
    for number in range(100):
        assert ks.get(b"%d" % number) == b"v" * 100
    assert sorted(ks.hash_at(b"k").items()) == [(b"f", b"2"), (b"g", b"3")]
    store.close()


def test_cache_counts_the_size_of_each_record_once(path: str) -> None:
    store = open_store(path, redis_slot, "slots")
    ks, cache = keyspace(store), store._book.cache
    for _ in range(3):
        ks.put(b"s", b"v" * 1000)
        ks.put(b"lasting", b"v" * 1000, ks.now_ms + 10)
        ks.hash_at(b"h").put([(b"f", b"v")])
        store.commit()
    before = cache.used
    assert 2000 < before < 20_000
    for size in (5000, 100_000, 10):
        store.set(SLOT, b"k", (ks.clock.next(), "type", 0, 0, OpaqueBody("type", b"v" * size)))
        store.commit()
        assert size <= cache.used - before < size + 20_000
    for key in (b"s", b"lasting", b"h", b"k"):
        ks.delete(key)
    assert cache.used < 2000
    store.close()


@pytest.mark.sampled
@pytest.mark.slow
def test_memory_does_not_grow_with_the_keys(path: str) -> None:
    store = open_store(path, redis_slot, "slots", cache_bytes=50_000)
    ks = keyspace(store)
    for number in range(2000):
        ks.put(b"%d" % number, b"v" * 100, ks.now_ms + 1000 if number % 2 else 0)
        assert ks.get(b"absent %d" % number) is None
        if number % 10 == 9:
            store.commit()
            assert store._book.cache.used < 70_000
    assert len(store._book.notes) < 300
    assert not faults(store)
    store.close()


def test_collection_header_is_written_once_per_commit(store: RocksStore) -> None:
    ks = keyspace(store)
    for number in range(50):
        ks.hash_at(b"k").put([(b"%d" % number, b"v")])
    assert written(store) == 50 + len(("header", "journal", "numbers that are reserved"))


def written(store: RocksStore) -> int:
    """Commit; how many keys that wrote or deleted."""
    before = store.disk.database.latest_sequence_number()
    store.commit()
    return int(store.disk.database.latest_sequence_number() - before)


Write = Callable[[StoreKeyspace, int], object]
COSTS: dict[str, tuple[Write, int]] = {
    "HSET": (lambda ks, number: ks.hash_at(b"k").put([(b"%d" % number, b"v")]), 1),
    "SADD": (lambda ks, number: ks.set_at(b"k").add([b"%d" % number]), 1),
    "ZADD": (lambda ks, number: ks.sorted_set_at(b"k").put([(b"%d" % number, float(number % 99))]), 2),
    "RPUSH": (lambda ks, number: ks.list_at(b"k").push([b"%d" % number], left=False), 1),
    "LPUSH": (lambda ks, number: ks.list_at(b"k").push([b"%d" % number], left=True), 1),
    "XADD": (
        lambda ks, number: ks.stream_at(b"k").change(b"add", (number + 1).to_bytes(16), [b"f", b"v"], None),
        1,
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", COSTS)
def test_a_write_costs_the_same_however_large_the_collection(store: RocksStore, name: str) -> None:
    write, keys = COSTS[name]
    ks = keyspace(store)
    for number in range(3000):
        write(ks, number)
    asked: list[bytes] = []
    store.commit()
    store.disk.database = Counting(store.disk.database, asked)
    for number in (3000, 3001):
        write(ks, number)
        assert len(asked) <= 2, "so many reads of the disk"
        asked.clear()
        assert written(store) == keys + 2, "the cells, the header and the journal"
    store.disk.database = store.disk.database.database


class Counting:
    """A database that notes what it is asked for."""

    def __init__(self, database: Any, asked: list[bytes]) -> None:
        self.database, self.asked = database, asked

    def get(self, key: bytes) -> Any:
        self.asked.append(key)
        return self.database.get(key)

    def iter(self, options: Any) -> Counting:
        return Counting(self.database.iter(options), self.asked)

    def value(self) -> Any:
        self.asked.append(self.database.key())
        return self.database.value()

    def __getattr__(self, name: str) -> Any:
        return getattr(self.database, name)


@pytest.mark.slow
def test_sorted_set_ranks_are_found_without_reading_all_members(store: RocksStore) -> None:
    ks = keyspace(store)
    view = ks.sorted_set_at(b"k")
    for at in range(0, 20_000, 500):
        view.put([(b"%05d" % number, float(number)) for number in range(at, at + 500)])
    store.commit()
    view = ks.sorted_set_at(b"k")
    assert view.rank(b"12345") == 12345  # the first one counts the blocks
    store.commit()
    view = ks.sorted_set_at(b"k")
    asked: list[bytes] = []
    store.disk.database = Counting(store.disk.database, asked)
    assert view.rank(b"06789") == 6789
    assert view.slice(9000, 9002) == [(b"09000", 9000.0), (b"09001", 9001.0)]
    assert view.below(17_000.5) == 17_001
    view.put([(b"new", 1.5)])
    assert view.rank(b"12345") == 12346
    assert len(asked) < 2500
    store.disk.database = store.disk.database.database


@pytest.mark.parametrize(("keys", "are_single"), [(3, True), (1500, False)])
def test_a_flush_deletes_few_keys_one_by_one_and_many_as_a_range(
    path: str, keys: int, are_single: bool
) -> None:
    store = opened(path)
    ks = keyspace(store)
    for number in range(keys):
        ks.hash_at(b"{k}%d" % number).put([(b"f", b"v" * 100)])
    ks.put(b"stays", b"v")
    store.commit()
    ks.flush(SLOT, SLOT)
    deleted = store.disk.database.property_int_value("rocksdb.num-deletes-active-mem-table")
    assert (deleted == 2 * keys) == are_single, "headers and bodies"
    assert not litter(store)
    store.close()
    store = opened(path)
    assert [len(store.records[slot]) for slot in (SLOT, redis_slot(b"stays"))] == [0, 1]
    store.close()


def test_key_that_is_due_while_locked_by_a_transaction_expires_after_the_unlock(store: RocksStore) -> None:
    store.put(SLOT, b"k", 1 << 40, b"v", NOW)
    store.commit()
    store.hidden.locks[b"k"] = 0.0
    for now_ms in (NOW, NOW + 100):
        expire(store, now_ms, 10)
        store.commit()
    assert store.key_count(SLOT, SLOT) == 1

    store.hidden.locks.clear()
    expire(store, NOW + 200, 10)
    store.commit()

    assert (store.key_count(SLOT, SLOT), store.expiry_index.all_keys(), faults(store)) == (0, set(), [])


def test_rocksdb_write_stall_holds_writers_back_before_a_commit_would_block(path: str) -> None:
    store = open_store(path, redis_slot, "slots")
    ks, database = keyspace(store), store.disk.database
    ks.put(b"k", b"v" * 500_000)
    store.commit()
    assert not store.is_congested

    store.disk.database = Delayed(database)
    ks.put(b"k", b"w" * 500_000)
    store.commit()
    released: list[None] = []
    assert not store.when_writable(lambda: released.append(None))
    for now_s, count in ((10.0, 0), (10.4, 0), (10.6, 1)):
        store.recover(now_s)
        assert len(released) == count
    store.disk.database = database
    store.close()


class Delayed:
    """A database that takes a megabyte a second."""

    def __init__(self, database: Any) -> None:
        self.write, self._number = database.write, database.property_int_value
        self.latest_sequence_number = database.latest_sequence_number

    def property_int_value(self, name: str) -> int:
        number = self._number(name)
        assert number is not None, f"RocksDB does not know {name}"
        return 1_000_000 if name == "rocksdb.actual-delayed-write-rate" else int(number)
