"""RocksDB stores only the segments of a long string that change."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from random import Random

import pytest

from tests.engines import litter
from tests.rocks import keyspace
from tests.unit.storage.test_rocksdb_full_disk import Full
from trio_dynomite.data.long_string import SEGMENT
from trio_dynomite.data.record import text
from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.rocksdb.backups import open_backup
from trio_dynomite.storage.rocksdb.containers import BODIES
from trio_dynomite.storage.rocksdb.segments import WHOLE_MAX
from trio_dynomite.storage.rocksdb.store import RocksStore, open_store
from trio_dynomite.topology.partitioner import redis_slot

SLOT, PARTITIONER = redis_slot(b"k"), "slots/{}"
VALUE = Random(1).randbytes(1100 * SEGMENT + 7)
"""Larger than the cache, and with so many segments that they are deleted as a range."""


def opened(path: Path) -> RocksStore:
    return open_store(str(path), redis_slot, PARTITIONER, cache_bytes=1 << 20)


@pytest.fixture
def ks(tmp_path: Path) -> Iterator[StoreKeyspace]:
    """`k` has `VALUE`, in segments."""
    ks = keyspace(opened(tmp_path))
    ks.put(b"k", VALUE[:-1])
    ks.patch(b"k", b"append", VALUE[-1:])
    ks.store.commit()
    yield ks
    if ks.store.disk.database is not None:
        ks.store.close()


def closed(ks: StoreKeyspace) -> None:
    ks.store.close()
    ks.store.disk.database = None


@pytest.mark.parametrize("expires_ms", [0, 1 << 50])
def test_a_huge_string_that_is_written_whole_is_not_read_with_its_header(
    tmp_path: Path, expires_ms: int
) -> None:
    value = Random(2).randbytes(WHOLE_MAX + 1)
    with closing(opened(tmp_path)) as store:
        keyspace(store).put(b"k", value, expires_ms)
        digests = store.slot_digests([SLOT])
        store.commit()

    with closing(opened(tmp_path)) as store:
        ks = keyspace(store)
        assert ks.kind(b"k") == "string"
        assert store.loaded_bytes < SEGMENT
        assert (text(store.get(SLOT, b"k")), store.slot_digests([SLOT])) == (value, digests)
        ks.put(b"k", b"short")
        store.commit()
        assert not litter(store)


def test_a_change_writes_its_segments_and_survives_a_restart(ks: StoreKeyspace, tmp_path: Path) -> None:
    before, digests = ks.store.disk.unsynced_bytes, ks.store.slot_digests([SLOT])
    ks.patch(b"k", b"setrange", SEGMENT - 1, b"ab")
    ks.patch(b"k", b"setrange", len(VALUE) + 3 * SEGMENT, b"end")
    ks.expire(b"k", expires_ms := ks.now_ms + 1000)
    ks.store.commit()

    assert ks.store.disk.unsynced_bytes - before < 3 * SEGMENT
    assert digests != (digests := ks.store.slot_digests([SLOT]))
    closed(ks)
    expected = VALUE[: SEGMENT - 1] + b"ab" + VALUE[SEGMENT + 1 :] + bytes(3 * SEGMENT) + b"end"
    with closing(opened(tmp_path)) as store:
        assert (keyspace(store).get(b"k"), keyspace(store).expires_ms(b"k")) == (expected, expires_ms)
        assert store.slot_digests([SLOT]) == digests
    with open_backup(tmp_path) as (backup, _):
        assert text(backup.get(SLOT, b"k")) == expected


@pytest.mark.parametrize("end", ["delete", "put", "hash", "forget", "flush", "put and patch"])
def test_no_segment_outlives_its_string(ks: StoreKeyspace, end: str) -> None:
    ks.patch(b"k", b"append", bytes(2 * SEGMENT))
    match end:
        case "forget":
            ks.store.forget(SLOT, b"k")
        case "flush":
            ks.flush(SLOT, SLOT)
        case "put" | "put and patch":
            ks.put(b"k", VALUE[: 20 * SEGMENT - 1])
        case _:
            ks.delete(b"k")
    if end == "hash":
        ks.hash_at(b"k").put([(b"field", b"value")])
    elif end == "put and patch":
        ks.patch(b"k", b"append", b"x")

    assert litter(ks.store) == []
    assert len([*ks.store.disk.area(BODIES).walk()]) == (20 if end == "put and patch" else 0)


def test_changes_wait_in_memory_while_the_disk_is_full(ks: StoreKeyspace, tmp_path: Path) -> None:
    ks.store.disk.database = Full(ks.store.disk.database)
    for offset in (0, 1):
        ks.patch(b"k", b"setrange", offset, b"x")
        ks.store.commit()
    assert ks.store.is_unstored([b"k"])
    assert ks.get(b"k") == b"xx" + VALUE[2:]

    ks.store.recover(1.0)

    closed(ks)
    with closing(opened(tmp_path)) as store:
        assert keyspace(store).get(b"k") == b"xx" + VALUE[2:]


@pytest.mark.parametrize("part", [slice(0, 1), slice(None)], ids=["a byte", "all"])
def test_a_version_that_was_kept_too_long_is_never_mixed_with_a_later_one(
    ks: StoreKeyspace, part: slice
) -> None:
    first = ks.string_at(b"k")
    ks.patch(b"k", b"setrange", 0, b"x")
    ks.store.commit()
    second = ks.string_at(b"k")
    with pytest.raises(UnreadableError):
        first[part]

    ks.delete(b"k")
    ks.store.commit()
    with pytest.raises(UnreadableError):
        second[part]
