"""The journal of summaries matches the records, whenever the process ends."""

import shutil
from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.engines import folder
from tests.rocks import COUNTERS, act, counted, faults, keyspace, known, opened
from trio_dynomite.data.stamp import TICK
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.rocksdb import journal
from trio_dynomite.storage.rocksdb.journal import JOURNAL
from trio_dynomite.storage.rocksdb.store import RocksStore, open_store
from trio_dynomite.storage.rocksdb.summaries import columns_of, packed, unpacked
from trio_dynomite.topology.partitioner import redis_slot

pytestmark = pytest.mark.slow


@pytest.fixture
def path() -> Iterator[str]:
    with folder() as name:
        yield name


def crashed(path: str) -> str:
    """The files as they are now, as a process that is killed leaves them."""
    return str(shutil.copytree(path, Path(path).with_name(f"{Path(path).name}.copy")))


def test_journal_entry_survives_packing_and_unpacking() -> None:
    told = unpacked(packed(7, [3, 5], columns_of([1, -1]), [9, 2**96 - 1], [5], ([1], [2], [3], [True]), [3]))
    assert (told.generation, told.slots, told.sums, told.short) == (7, [3, 5], [1, 2**192 - 1], [3])
    assert (told.newests, told.recounted) == ([9, 2**96 - 1], [5])
    assert (told.sizes, told.dead, told.volatile, told.with_dead_cells) == ([1], [2], [3], [True])
    told = unpacked(packed(7, [3, 5], columns_of([1, 2]), [9]))
    assert (told.newests, told.recounted, told.with_dead_cells) == ([9, 9], [], [])


@settings(max_examples=15, deadline=None)
@given(st.integers(0, 2**32))
def test_slot_summaries_match_the_records_after_a_crash(seed: int) -> None:
    rng = Random(seed)
    with folder() as path, pytest.MonkeyPatch.context() as patched:
        patched.setattr(journal, "_ENTRIES_MAX", rng.choice([1, 3, 10]))
        for _ in range(3):
            store = opened(path)
            ks = keyspace(store)
            for _step in range(rng.randrange(60)):
                ks.clock.advance(ks.now_ms + rng.choice([0, 1, 1000]))
                act(ks, rng)
            store.commit()
            before, copy = known(store), crashed(path)
            store.close()
            shutil.rmtree(path)
            Path(copy).rename(path)
            store = opened(path)
            assert known(store) == before
            assert not faults(store)
            store.close()


def test_core_encodes_the_entries_that_python_does(path: str) -> None:
    store, rng = opened(path), Random(1)
    ours = store._journal
    for _ in range(300):
        slots = rng.sample([0, 1, 255, 256, 9000, SLOTS - 1], rng.randint(0, 6))
        for slot in slots:
            store.sums[slot], store.dead[slot] = rng.getrandbits(192), rng.getrandbits(32)
            ours.counted[slot].size, ours.counted[slot].volatile = rng.getrandbits(32), rng.getrandbits(32)
            rng.choice([store.with_dead_cells, set()]).symmetric_difference_update([slot])
        newests = [rng.getrandbits(96) for _ in range(rng.choice([1, len(slots)]))]
        asked = rng.getrandbits(64), slots, newests, slots[: rng.randint(0, 6)]
        generation, *_, recounted = asked
        rows = [
            (
                ours.counted[slot].size,
                store.dead[slot],
                ours.counted[slot].volatile,
                slot in store.with_dead_cells,
            )
            for slot in recounted
        ]
        sums = columns_of([store.sums[slot] for slot in slots])
        assert ours.summaries(*asked) == packed(
            generation, slots, sums, newests, recounted, zip(*rows, strict=True)
        )
    with pytest.raises((IndexError, ValueError)):
        ours.summaries(1, [SLOTS], [1], [])
    store.close()


def fill(store: RocksStore, turns: int, slots: range) -> None:
    for turn in range(turns):
        for slot in slots:
            store.put(slot, b"%d" % slot, (store.newest + turn + 1) * TICK, b"v", 0)
        store.commit()


def entries(store: RocksStore) -> int:
    return sum(1 for _ in store.disk.area(JOURNAL).walk())


def test_commit_writes_one_journal_key_besides_its_records(path: str) -> None:
    store = open_store(path, int, "slots")
    for turns in (1, 5):
        before = store.disk.database.latest_sequence_number()
        fill(store, turns, range(100))
        assert store.disk.database.latest_sequence_number() - before == turns * 101
    store.close()


def test_journal_is_truncated_at_its_entry_or_byte_limit(path: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(journal, "_ENTRIES_MAX", 10)
    store = open_store(path, int, "slots")
    fill(store, 100, range(3))
    assert entries(store) == 10
    monkeypatch.setattr(journal, "_ENTRIES_MAX", SLOTS)
    monkeypatch.setattr(journal, "_BYTES_MAX", 52_000)
    fill(store, 100, range(300, 400))
    assert 10 < entries(store) < 22
    assert not faults(store)
    store.close()


def test_commit_that_changes_most_slots_writes_full_summaries_instead_of_a_journal_entry(path: str) -> None:
    store = open_store(path, int, "slots")
    fill(store, 2, range(5000))
    assert entries(store) == 0
    store.flush(0, 9999, 1 << 90)
    copy = crashed(path)
    store.close()
    store = open_store(copy, int, "slots")
    assert not any(map(len, store.records))
    assert not faults(store)
    store.close()
    shutil.rmtree(copy)


def test_start_after_a_clean_shutdown_reads_no_journal(path: str) -> None:
    store = opened(path)
    for number in range(1000):
        store.put(redis_slot(b"%d" % number), b"%d" % number, (number + 1) * TICK, b"v", 0)
        store.commit()
    assert entries(store) == 1000
    store.close()
    store = opened(path)
    assert counted(store, COUNTERS) < 20
    store.close()
