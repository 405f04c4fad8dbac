"""Ranges of a RocksDB are read ahead in steps, and in large reads."""

from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest
import trio
from attrs import define

from tests.rocks import counted, keyspace, opened
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.rocksdb import reading
from trio_dynomite.storage.rocksdb.disk import Range
from trio_dynomite.storage.rocksdb.opening import Tuning
from trio_dynomite.storage.rocksdb.ranges import Ranges
from trio_dynomite.storage.rocksdb.records import HEADS
from trio_dynomite.storage.rocksdb.store import RocksStore

ALL, ONE = Range(HEADS[0], HEADS[SLOTS], 2000), Range(HEADS[0], HEADS[SLOTS], 1)
MISSES, STEPS = ("rocksdb.block.cache.miss",), ("rocksdb.number.db.next",)


@define
class Pace:
    waits: bool

    def has_waited(self) -> bool:
        return self.waits

    def resume(self) -> None:
        pass


@pytest.fixture
def store(tmp_path: Path) -> Iterator[RocksStore]:
    """A megabyte in tables, none of it in the cache."""
    store, rng = opened(str(tmp_path), Tuning()), Random(1)
    ks = keyspace(store)
    for number in range(2000):
        ks.put(b"%d" % number, rng.randbytes(500))
    store.close()
    store = opened(str(tmp_path), Tuning())
    yield store
    store.close()


def system_reads() -> int:
    path = Path("/proc/thread-self/io")
    figures = path.read_text().split() if path.exists() else pytest.skip("this needs Linux's accounting")
    return int(figures[figures.index("syscr:") + 1])


def test_long_rocksdb_scan_reads_many_blocks_per_system_call(store: RocksStore) -> None:
    before = system_reads()
    assert len(list(store.disk.area(b"R").walk())) == 2000
    assert system_reads() - before < 25 < 100 < counted(store, MISSES)


def test_key_listing_has_no_block_cache_misses_after_read_ahead(store: RocksStore) -> None:
    ranges, pace = Ranges(store.disk), Pace(waits=False)
    assert not ranges.when_read([ALL], pytest.fail, pace), "a megabyte is too much for a turn"
    while not [*ranges.go_on(pace)]:
        pass
    before = counted(store, MISSES)

    slots = store.filled(range(SLOTS))
    kinds = [store.kind_at(slot, name, 0) for slot in slots for name in store.names_in(0, slot)]

    assert (kinds, counted(store, MISSES), store.disk.users) == (["string"] * 2000, before, 0)


def test_read_ahead_on_a_slow_disk_lets_a_short_range_finish_before_a_long_one(store: RocksStore) -> None:
    ranges, pace, called = Ranges(store.disk), Pace(waits=True), list[str]()
    assert not ranges.when_read([ALL], lambda: called.append("long"), pace)
    assert not ranges.when_read([ONE], lambda: called.append("short"), Pace(waits=False))

    turns = 0
    while len(called) < 2:
        turns += 1
        for go_on in ranges.go_on(pace):
            go_on()

    assert (called, turns > 100) == (["short", "long"], True)


def test_read_ahead_stops_at_its_byte_limit(store: RocksStore) -> None:
    list(store.disk.read_ahead([ALL, ALL], 50_000))
    assert 0 < counted(store, STEPS) < 110


def test_rocksdb_store_can_be_closed_during_read_ahead(tmp_path: Path) -> None:
    store = opened(str(tmp_path))
    keyspace(store).put(b"key", bytes(20_000))
    store.commit()
    store.fetcher.ranges.when_read([ALL], pytest.fail, Pace(waits=True))
    assert ([*store.fetcher.ranges.go_on(Pace(waits=True))], store.disk.users) == ([], 1)

    store.close()

    opened(str(tmp_path)).close()


def test_read_ahead_keeps_waking_the_event_loop_until_its_range_is_read(
    store: RocksStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reading, "_waits", iter(range(1_000_000)).__next__)
    monkeypatch.setattr(reading, "_TURN_S", -1)
    reader, slots = reading.Reading(store.fetcher, print), range(SLOTS)
    are_open: list[bool] = []

    async def read() -> int:
        async with trio.open_nursery() as nursery:
            is_watched, turns = trio.Event(), 0
            nursery.start_soon(reader.run, lambda _: is_watched.set(), lambda _: None)
            await is_watched.wait()
            assert not store.when_open(slots, lambda: are_open.append(store.when_open(slots, pytest.fail)))
            while not are_open:
                store.commit()
                await trio.lowlevel.wait_readable(reader.fd)
                reader.on_ready(0)
                turns += 1
            nursery.cancel_scope.cancel()
        return turns

    assert (trio.run(read) > 100, are_open) == (True, [True])
