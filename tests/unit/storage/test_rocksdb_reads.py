"""Reads of RocksDB that get no value: of a damaged block, or without the index in memory."""

from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.engines import folder
from tests.rocks import keyspace, opened
from tests.writes import NOW
from trio_dynomite.data.record import VALUE
from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.expiry import expire
from trio_dynomite.storage.rocksdb.opening import Tuning
from trio_dynomite.storage.rocksdb.reading import Reading
from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.storage.tombstones import raise_horizon
from trio_dynomite.storage.verify import Verifier
from trio_dynomite.topology.partitioner import redis_slot

SLOT, KEYS = redis_slot(b"k"), [b"{k}%03d" % number for number in range(900)]
PLAIN = Tuning(cache=8 << 20, write_buffer=4 << 20, compression="none")


@pytest.fixture
def store() -> Iterator[RocksStore]:
    """A store with one damaged element of a list, and one damaged string."""
    values = [b"MARK" if number == 450 else b"v" * 1000 for number in range(len(KEYS))]
    with folder() as path:
        store = opened(path, PLAIN)
        ks = keyspace(store)
        ks.list_at(b"list").push(values, left=False)
        for key, value in zip(KEYS, values, strict=True):
            store.put(SLOT, key, ks.clock.next(), value, NOW + 1)
        store.commit()
        store.disk.database.compact_range(None, None)
        store.close()
        for table in Path(path).glob("*.sst"):
            table.write_bytes(table.read_bytes().replace(b"MARK", b"####"))
        store = opened(path, PLAIN)
        yield store
        try:
            store.close()
        except Exception as error:  # a compaction may have met the damage, and RocksDB then fails to close
            if "checksum mismatch" not in str(error):
                raise


def test_rocksdb_scan_raises_an_error_at_a_damaged_block(store: RocksStore) -> None:
    view = keyspace(store).list_at(b"list")
    for read in (lambda: view.slice(0, len(view)), lambda: reversed(view), lambda: store.records[SLOT]):
        with pytest.raises(UnreadableError, match="checksum mismatch"):
            list(read())


@pytest.mark.slow
def test_background_work_reports_damage_and_goes_on(store: RocksStore) -> None:
    errors: list[UnreadableError] = []
    store.health.on_unreadable, total = errors.append, store.sums[SLOT]

    assert Verifier(store, suspects={SLOT}).step(1.0) is None
    assert (len(errors), store.sums[SLOT]) == (1, total)
    expire(store, NOW + 1, len(KEYS))
    assert store.key_count(SLOT, SLOT) == len(errors) - 1 < 20
    errors.clear()
    assert raise_horizon(store, SLOT, 1) == (0, [])
    assert len(errors) == 1


def test_a_flush_deletes_damaged_records_too(store: RocksStore) -> None:
    keyspace(store).flush(SLOT, SLOT)
    assert [store.records[SLOT].get(key) for key in (KEYS[0], KEYS[450], KEYS[-1])] == [None] * 3


def test_a_damaged_list_can_be_replaced(store: RocksStore) -> None:
    slot = store.slot_of(b"list")
    store.put(slot, b"list", keyspace(store).clock.next() + (1 << 60), b"new", 0)
    store.commit()
    assert (store.get(slot, b"list")[VALUE], [*store.disk.area(b"B").walk()]) == (b"new", [])


def test_peek_leaves_a_record_to_a_reader_thread_if_its_index_block_is_not_cached() -> None:
    fetcher = Mock(**{"disk.database.key_may_exist.return_value": (True, b"")})
    assert Reading(fetcher, Mock()).peek(b"name") == (True, None)
