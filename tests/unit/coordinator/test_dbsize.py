"""DBSIZE does not hold a node while it reads its whole disk."""

import pytest

from tests.engines import rocks_store
from tests.rocks import counted
from tests.unit.coordinator.lone_node import Lone, lone_node
from tests.unit.coordinator.test_scan import PARTITIONERS
from trio_dynomite.data.databases import name_of
from trio_dynomite.data.stamp import TICK
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.rocksdb.store import RocksStore

KEYS = 500


def filled(partitioner: str) -> tuple[Lone, RocksStore]:
    """A node with as many keys in database 1 as in 0."""
    lone = lone_node(partitioner, rocks_store)
    store = lone.coordinator.store
    assert isinstance(store, RocksStore)
    for name in [name_of(database, b"key:%d" % number) for database in (0, 1) for number in range(KEYS)]:
        store.put(store.slot_of(name), name, TICK, b"v", 0)
    store.commit()
    return lone, store


@pytest.mark.parametrize("partitioner", PARTITIONERS)
def test_dbsize_reads_few_records_with_any_partitioner(partitioner: str) -> None:
    lone, store = filled(partitioner)
    before = counted(store)
    assert lone.ask(b"DBSIZE") == KEYS
    assert counted(store) - before < KEYS // 10


def test_the_databases_of_an_older_version_are_counted_in_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("trio_dynomite.storage.rocksdb.store.KEYS_A_STEP", 50)
    lone, store = filled("murmur")
    store._book.tallies.uncounted = set(store.filled(range(SLOTS)))
    turns = lone.turns
    assert lone.ask(b"DBSIZE") == KEYS
    assert lone.turns - turns > KEYS // 50
