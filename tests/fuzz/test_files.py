"""Damaged files of a node: hints, snapshots and summaries in RocksDB, also with a correct checksum."""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from random import Random
from struct import Struct
from zlib import crc32

from tests.fuzz.spoiling import RUNS, WRITES, fuzz, spoil, spoil_packed
from tests.unit.cluster.hints.log_subject import Life
from trio_dynomite.cluster.hints import block
from trio_dynomite.commands.table import lookup
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.errors import ConfigError
from trio_dynomite.node.coordinator_factory import in_memory
from trio_dynomite.storage import snapshot
from trio_dynomite.storage.folder import SNAPSHOT
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.rocksdb.opening import Tuning, open_database
from trio_dynomite.storage.rocksdb.store import RocksStore, open_store
from trio_dynomite.storage.rocksdb.summaries import SUMMARIES
from trio_dynomite.storage.snapshotter import restored
from trio_dynomite.storage.store import Store
from trio_dynomite.testing.disk import SimFolder
from trio_dynomite.testing.storms.soundness import unsound
from trio_dynomite.topology.partitioner import make

PARTITIONER = make("slots", "{}")
_NUMBER = Struct(">I")


def spoil_frames(rng: Random, data: bytes, mark: bytes, seal: Callable[[bytes], bytes]) -> bytes:
    """Damage bytes of a file, or a value in one of its frames, whose checksum is corrected.

    `seal` adds the 8 bytes with length and checksum to a frame."""
    if rng.randrange(3) == 0:
        return spoil(rng, data)
    at, bodies = len(mark), list[bytes]()
    while at < len(data):
        end = next(end for end in range(at + 8, len(data) + 1) if seal(data[at + 8 : end]) == data[at:end])
        bodies.append(data[at + 8 : end])
        at = end
    chosen = rng.randrange(len(bodies))
    bodies[chosen] = spoil_packed(rng, bodies[chosen])
    return mark + b"".join(map(seal, bodies))


def sealed_hints(body: bytes) -> bytes:
    """Return a block of hints."""
    rest = _NUMBER.pack(len(body)) + body
    return _NUMBER.pack(crc32(rest)) + rest


def sealed_records(body: bytes) -> bytes:
    """Return a frame of a snapshot."""
    return _NUMBER.pack(len(body)) + _NUMBER.pack(crc32(body)) + body


def test_hints_that_can_be_read_are_delivered() -> None:
    folder = SimFolder()
    life = Life(folder)
    life.miss(b"a", b"b")
    life.queue.add_flush((1, 0, 5), 77)
    life.deliver(1)
    life.miss(b"c")
    (segment,) = folder.files.values()

    def read(segment: bytes) -> None:
        folder = SimFolder({"000000000001.hints": segment})
        life = Life(folder)
        life.miss(b"x")
        while life.pending():
            life.deliver(10)
        assert Life(folder).pending() == []

    read(segment)
    fuzz(read, [segment], partial(spoil_frames, mark=block.MARK, seal=sealed_hints))


def fill(store: Store) -> None:
    """Write a key of each type."""
    clock = HybridClock(9)
    clock.advance(1_700_000_000_000)
    keyspace = StoreKeyspace(store, clock, clock.next(), rng=Random(1))
    for request in WRITES:
        words = request.split()
        handler = lookup(words).handler
        assert handler is not None
        assert handler(keyspace, words)[:1] != b"-"
    store.flush(100, 101, 1 << 40)


def test_a_snapshot_is_loaded_whole_or_not_at_all(tmp_path: Path) -> None:
    facts = {"node": "n1", "time_ms": 5, "partitioner": PARTITIONER.fingerprint, "identity": b"id"}
    full = in_memory(PARTITIONER)
    fill(full)
    data = b"".join(snapshot.pieces(full, facts))
    told: list[str] = []

    def read(data: bytes) -> None:
        (tmp_path / SNAPSHOT).write_bytes(data)
        store = restored(
            tmp_path,
            lambda: in_memory(PARTITIONER),
            PARTITIONER.fingerprint,
            lambda event, **facts: told.append(event),
        )
        assert list(unsound(store)) == []
        assert told.pop() == "snapshot.restored" or not any(map(len, store.records))

    read(data)
    # A store is made for each.
    fuzz(read, [data], partial(spoil_frames, mark=snapshot.MARK, seal=sealed_records), RUNS // 4)


def test_damaged_rocksdb_summaries_are_refused_or_lose_no_key(tmp_path: Path) -> None:
    place = str(tmp_path / "data")

    def opened() -> RocksStore:
        return open_store(place, PARTITIONER.slot, "of a test")

    def summaries(new: bytes | None = None) -> bytes:
        database = open_database(place, Tuning()).database
        told: bytes = database[SUMMARIES]
        if new is not None:
            database[SUMMARIES] = new
        database.close()
        return told

    store = opened()
    fill(store)
    known = {key for slot in store.records for key in slot}
    store.close()

    def read(told: bytes) -> None:
        summaries(told)
        with suppress(ConfigError):
            store = opened()
            assert {key for slot in store.records for key in slot} == known
            store.close()

    fuzz(read, [summaries()], runs=RUNS // 20)  # each opens a database twice
