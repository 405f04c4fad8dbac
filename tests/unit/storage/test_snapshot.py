"""Snapshots as bytes: what goes in comes out, of every type; what is damaged is refused."""

import io
from collections.abc import Callable
from itertools import count, cycle, islice
from random import Random
from typing import Any

import pytest

from tests.unit.storage.snapshot_subject import PARTITIONER, known, small
from trio_dynomite.commands.table import lookup
from trio_dynomite.data.stamp import NODE_BITS, HybridClock
from trio_dynomite.errors import SnapshotError
from trio_dynomite.node.coordinator_factory import in_memory
from trio_dynomite.storage import snapshot
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import MemoryStore, NativeStore
from trio_dynomite.storage.snapshot import MARK, _frame, load, pieces
from trio_dynomite.storage.store import Store
from trio_dynomite.storage.tombstones import raise_horizon
from trio_dynomite.testing.storms.soundness import unsound
from trio_dynomite.testing.storms.storm import FlushedStorm

pytestmark = pytest.mark.slow

FACTS = {"node": "n1", "time_ms": 5, "partitioner": PARTITIONER.fingerprint}


def saved(store: Store) -> bytes:
    return b"".join(pieces(store, FACTS))


def loaded(data: bytes) -> tuple[Store, dict[str, Any]]:
    store = in_memory(PARTITIONER)
    return store, load(io.BytesIO(data).read, store, PARTITIONER.fingerprint)


@pytest.mark.thorough
def test_snapshot_restores_every_type_after_random_writes() -> None:
    storm = FlushedStorm(3)
    storm.simulation.start()
    storm._begin()
    kinds: set[str] = set()
    node = next(iter(storm.simulation.nodes.values()))
    for _ in range(25):
        storm.simulation.run_for(0.4)
        store = node.coordinator.keyspace.store
        again = NativeStore(store.slot_of)
        facts = load(io.BytesIO(saved(store)).read, again, PARTITIONER.fingerprint)
        assert facts["node"] == "n1"
        assert known(again) == known(store)
        assert (again.flush_stamps, again.horizons) == (store.flush_stamps, store.horizons)
        assert [*again.absent_at] == [*store.absent_at]
        assert again.slot_digests([*range(16384)]) == store.slot_digests([*range(16384)])
        assert [*again.dead] == [*store.dead]
        assert not list(unsound(again))
        kinds |= {record[1] for slot in store.records for record in slot.values() if type(record[1]) is str}
    assert kinds == {"hash", "set", "zset", "list", "stream"}
    assert any(store.flush_stamps)


@pytest.mark.thorough
def test_snapshot_is_consistent_although_random_writes_continue() -> None:
    storm = FlushedStorm(3)
    storm.simulation.start()
    storm._begin()
    storm.simulation.run_for(0.5)
    node = next(iter(storm.simulation.nodes.values()))
    store, made = node.coordinator.store, []
    node.turn(store.list_unsaved)
    for piece in pieces(store, FACTS):
        made.append(piece)
        if store.watched.unsaved is not None and len(made) < 30:
            storm.simulation.run_for(0.05)
    again = NativeStore(store.slot_of)
    load(io.BytesIO(b"".join(made)).read, again, PARTITIONER.fingerprint)
    assert again.slot_digests([*range(16384)]) == store.slot_digests([*range(16384)])


def test_loaded_snapshot_restores_the_newest_timestamp() -> None:
    assert loaded(saved(small()))[0].newest == 60 << NODE_BITS


def test_gc_horizon_survives_a_snapshot() -> None:
    slot = PARTITIONER.slot(b"21")
    store = loaded(saved(small()))[0]
    assert (store.horizons[slot], store.absent_at[slot]) == (30 << NODE_BITS, 30 << NODE_BITS)
    assert b"21" not in store.records[slot]


@pytest.mark.thorough
def test_a_truncated_snapshot_is_refused() -> None:
    data = saved(small())
    for length in range(0, len(data), 61):
        with pytest.raises(SnapshotError):
            loaded(data[:length])


@pytest.mark.thorough
def test_a_snapshot_with_a_changed_byte_is_refused() -> None:
    data = saved(small())
    for at in range(0, len(data), 61):
        with pytest.raises(SnapshotError):
            loaded(data[:at] + bytes([data[at] ^ 4]) + data[at + 1 :])


@pytest.mark.parametrize("facts", [{"partitioner": "murmur"}, {"format": 2}])
def test_a_snapshot_of_another_format_is_refused(facts: dict[str, Any]) -> None:
    data = b"".join(pieces(small(), {**FACTS, **facts}))
    with pytest.raises(SnapshotError, match="it is of format and"):
        loaded(data)


def test_fields_of_later_versions_are_skipped() -> None:
    numbers = {"floor": (9 << NODE_BITS).to_bytes(12), "tide": b"\1" * 12}
    data = MARK + _frame({"format": 1, "later": [1], **FACTS}) + _frame([7, numbers, []])
    store, facts = loaded(data + _frame({"records": 0}))
    assert store.flush_stamps[7] == 9 << NODE_BITS
    assert facts["later"] == [1]


def saved_while(store: Store, change: Callable[[int], object]) -> tuple[list[bytes], Store]:
    """Make a snapshot, with a turn after each piece until its moment. Return the pieces, and their store."""
    made: list[bytes] = []
    store.list_unsaved()
    for piece in pieces(store, FACTS):
        made.append(piece)
        if store.watched.unsaved is not None:
            assert len(made) < 4000
            change(len(made))
            store.watched.unsaved.update(store.written or ())
            store.written = []
    return made, loaded(b"".join(made))[0]


def test_a_snapshot_stops_chasing_keys_that_come_faster_than_it_saves_them() -> None:
    store, numbers = MemoryStore(lambda key: 5), count(1)

    def add(keys: int) -> None:
        for number in islice(numbers, keys):
            store.put(5, b"%d" % number, number << NODE_BITS, b"v", 0)

    add(1000)
    made, again = saved_while(store, lambda step: add(1000 if step <= 3 else 20))

    assert (len(made) < 300, known(again)) == (True, known(store))


def test_a_snapshot_includes_flushes_and_functions_from_while_it_is_written() -> None:
    store = MemoryStore(lambda key: 5)
    for number in range(5000):
        store.put(5, b"%d" % number, (number + 1) << NODE_BITS, b"v" * 100, 0)

    def change(step: int) -> None:
        if step == 10:
            store.flush(0, 100, 4000 << NODE_BITS)
            store.put(5, b"new", 9000 << NODE_BITS, b"v", 0)
            store.put(5, b"4100", 9001 << NODE_BITS, None, 0)
            store.forget(5, b"4200")
            raise_horizon(store, 5, 9002 << NODE_BITS)
            store.metadata.keep_libraries(b"loaded")

    made, again = saved_while(store, change)
    assert max(map(len, made)) < 300_000
    assert again.metadata.libraries == b"loaded"
    assert known(again) == known(store)
    assert (again.flush_stamps, again.horizons) == (store.flush_stamps, store.horizons)
    assert not list(unsound(again))


@pytest.mark.sampled
@pytest.mark.parametrize("make", [MemoryStore, NativeStore])
def test_snapshot_ends_although_writes_are_faster(make: Any) -> None:
    store, numbers = make(lambda key: 5), cycle(range(3000))
    run = commands_on(store)

    def change(step: int) -> None:
        if step < 10 or step % 500 == 0 or step > 3000:  # the rounds have a piece for each key
            for number in islice(numbers, 600):
                run(f"INCR {number}")
        run(f"HSET medium f{step % 40} {step}")

    for number in range(3000):
        run(f"INCR {number}")
    assert known(saved_while(store, change)[1]) == known(store)


@pytest.mark.thorough
def test_the_empty_key_survives_freezing_the_store() -> None:
    store, _ = loaded(saved(small()))
    slot = PARTITIONER.slot(b"")
    before = store.records[slot][b""]
    store.freeze()
    assert dict(store.records[slot].items()) == {b"": before}


def commands_on(store: Store) -> Callable[[str], bytes]:
    clock = HybridClock(1)
    clock.advance(1_700_000_000_000)
    keyspace = StoreKeyspace(store, clock, origin=clock.next(), rng=Random(1), effects=None)

    def run(request: str) -> bytes:
        args = request.encode().split()
        return lookup(args).handler(keyspace, args)  # type: ignore[misc]

    return run


LARGE = {
    "hash": ("HSET k f{0} {0}", "HDEL k f{0}"),
    "sorted set": ("ZADD k {0} m{0}", "ZINCRBY k 1 m{0}"),
    "list": ("RPUSH k {0}", "LMOVE k k LEFT RIGHT"),
    "stream with groups": ("XADD k 1-{0} f v", "XGROUP CREATE k g{0} 0"),
    "growing stream": ("XADD k 1-{0} f v", "XADD k MAXLEN 1900 2-* f {0}"),
    "stream with holes": ("XADD k 1-{0} f v", "XDEL k 1-{0}"),
    "replaced": ("SADD k {0}", "SET k {0}"),
}


@pytest.mark.sampled
@pytest.mark.parametrize("make", [MemoryStore, NativeStore])
@pytest.mark.parametrize("case", LARGE)
def test_a_large_collection_is_written_in_steps_while_it_changes(case: str, make: Any) -> None:
    store, (fill, change) = make(PARTITIONER.slot), LARGE[case]
    run = commands_on(store)
    for number in range(1, 2100):
        run(fill.format(number))
    run(change.format(2100))
    assert known(loaded(saved(store))[0]) == known(store)
    made, again = saved_while(store, lambda step: step > 1 and run(change.format(301 * (step % 5) + step)))
    assert not list(unsound(again))
    assert max(map(len, made)) < 20_000
    assert known(again) == known(store)


@pytest.mark.parametrize("entries_left", [0, 3000])
def test_pending_entries_are_written_in_steps(entries_left: int) -> None:
    store = NativeStore(PARTITIONER.slot)
    run = commands_on(store)
    for number in range(1, 3001):
        run(f"XADD k 1-{number} f v")
    for group in ("g", "h"):
        run(f"XGROUP CREATE k {group} 0")
        run(f"XREADGROUP GROUP {group} a COUNT 100 STREAMS k >")
        run(f"XREADGROUP GROUP {group} b STREAMS k >")
    run("XCLAIM k g b 0 1-7")
    run(f"XTRIM k MAXLEN {entries_left}")
    made, again = saved_while(store, lambda step: run(f"XACK k g 1-{step}"))
    assert max(map(len, made)) < 20_000
    assert known(again) == known(store)


@pytest.mark.parametrize("elements", [3, 100, 2000])
def test_a_collection_may_be_longer_than_a_frame(elements: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(snapshot, "_RECORD_MAX", 5000)
    monkeypatch.setattr(snapshot, "_PAGE_BYTES", 1000)
    store = NativeStore(lambda key: 5)
    run = commands_on(store)
    run("MSET a 1 z 2")
    for number in range(elements):
        run(f"RPUSH k {number:0{30_000 // elements}}")
    for data in saved(store), b"".join(saved_while(store, lambda step: run("LMOVE k k LEFT RIGHT"))[0]):
        file = io.BytesIO(data[len(MARK) :])
        while head := file.read(8):
            assert len(file.read(int.from_bytes(head[:4]))) < 5000
    assert known(loaded(data)[0]) == known(store)
