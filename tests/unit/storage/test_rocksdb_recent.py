"""The decoded cells of large bodies share a part of the cache, and never differ from the disk."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.rocks import keyspace
from trio_dynomite.data.record import COUNTS, VALUE
from trio_dynomite.storage.rocksdb.store import RocksStore, open_store
from trio_dynomite.topology.partitioner import redis_slot

CACHE = 200_000
FIELDS = [b"%d" % number for number in range(30)]


@pytest.fixture
def store(tmp_path: Path) -> Iterator[RocksStore]:
    store = open_store(str(tmp_path), redis_slot, "slots", cache_bytes=CACHE)
    keyspace(store).hash_at(b"h").put([(field, b"v" * 100) for field in FIELDS])
    store.commit()
    yield store
    store.close()


@pytest.mark.slow
@pytest.mark.parametrize("size", [1000, 2 * CACHE])
def test_cached_hash_fields_count_towards_the_cache_limit(store: RocksStore, size: int) -> None:
    ks = keyspace(store)
    for field in FIELDS * 3:
        ks.hash_at(b"h").put([(field, b"w" * size)])
        store.commit()
        assert ks.hash_at(b"h").get(field) == b"w" * size
        store.commit()
        assert store.disk.recent.used <= CACHE // 4
        assert store.figures()["rocksdb_records_bytes"] <= CACHE  # type: ignore[operator]


def test_hash_from_an_earlier_scan_returns_no_stale_field_after_a_write(store: RocksStore) -> None:
    store._book.forget()
    ((_, scanned),) = store.records[redis_slot(b"h")].items()
    ks = keyspace(store)
    ks.hash_at(b"h").put([(b"1", b"new")])
    store.disk.recent.clear()

    assert scanned[COUNTS].get(b"1")[VALUE] == ks.hash_at(b"h").get(b"1") == b"new"
