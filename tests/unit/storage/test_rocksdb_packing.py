"""Small collections are one value on disk: the bytes that releases have stored, and changes of form."""

from collections.abc import Callable, Iterator
from functools import partial
from math import inf
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests import packed_cells
from tests.engines import folder
from tests.integration.released_data import unpack
from tests.rocks import counted, faults, keyspace, opened
from trio_dynomite.data.cells import PythonCells
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.record import COUNTS, Record, digest, with_body
from trio_dynomite.data.sequence import ListBody
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.native_bodies import NativeBodies
from trio_dynomite.storage.rocksdb.containers import BODIES, bodies_of
from trio_dynomite.storage.rocksdb.opening import Tuning
from trio_dynomite.storage.rocksdb.packing import Packing
from trio_dynomite.storage.rocksdb.store import RocksStore, open_store
from trio_dynomite.storage.tombstones import drop_until, raise_horizon
from trio_dynomite.storage.undo import Undo
from trio_dynomite.testing.storms.soundness import plain
from trio_dynomite.topology.partitioner import redis_slot

pytestmark = pytest.mark.slow

KINDS = ("hash", "set", "zset", "list")
USUAL = Tuning()

STAMPS = st.integers(1, 2**96 - 1)
TEXTS = st.sampled_from([b"", b"a", b"\xff" * 127, b"x" * 128, b"y" * 300]) | st.binary(max_size=4)
SCORES = st.sampled_from([0, 0.0, -0.0, -3.0, 1e14, inf]) | st.floats(allow_nan=False)
DATES = st.just((0, 0)) | st.tuples(STAMPS, st.integers(0, 2**62))
TALLIES = st.none() | st.tuples(st.tuples(STAMPS, st.integers(1, 99), st.integers(-(2**63), 2**63 - 1)))


@st.composite
def records(draw: st.DrawFn) -> Record:
    kind = draw(st.sampled_from(KINDS))
    if kind == "list":
        return with_body(draw(STAMPS), ListBody.unpack([kind, draw(st.lists(TEXTS))]), draw(DATES)[1])
    body = PythonCells(kind, made=draw(STAMPS))
    for element in draw(st.lists(TEXTS)):
        value = draw(st.none() | (SCORES if kind == "zset" else TEXTS))
        expiry, expires_ms = draw(DATES) if kind == "hash" else (0, 0)
        body.put(element, (draw(STAMPS), value, expiry, expires_ms, draw(TALLIES)))
    return (draw(STAMPS), kind if body.live else None, *draw(DATES), body)


def described(record: Record) -> Any:
    """With the sign of a zero, and the type of a score."""
    return repr(plain(record)), digest(record) & SUM_MASK, getattr(record[COUNTS], "due_ms", 0)


@given(records())
def test_packed_records_have_the_stored_format(record: Record) -> None:
    packing, body = Packing(NativeBodies()), record[COUNTS]
    data = packing.encode(packing.adopted(record))
    body_at = 34 if record[2] or record[3] else 14
    if body.kind == "list":
        assert data[body_at:] == packed_cells.encode_items(body.items)
        others = []
    else:
        others = [
            (*record[:COUNTS], packed_cells.decode_cells(KINDS.index(body.kind), data[body_at:])),
            packing.decode(data[:body_at] + packed_cells.encode_cells(body)),
        ]
    for read in [packing.decode(data), *others]:
        assert described(read) == described(record)
        if record[1] == "zset":
            assert list(read[COUNTS].scores()) == list(body.scores())


@pytest.fixture
def path() -> Iterator[str]:
    with folder() as name:
        yield name


def add(ks: StoreKeyspace, kind: str, numbers: range, width: int = 3) -> None:
    elements = [b"%0*d" % (width, number) for number in numbers]
    if kind == "hash":
        ks.hash_at(b"k").put([(element, b"v") for element in elements])
    elif kind == "set":
        ks.set_at(b"k").add(elements)
    elif kind == "zset":
        ks.sorted_set_at(b"k").put([(element, 1.0) for element in elements])
    else:
        ks.list_at(b"k").push(elements, left=False)


def elements_in(store: RocksStore) -> list[int]:
    body = store.get(redis_slot(b"k"), b"k")[COUNTS]
    return sorted(map(int, body.items if body.kind == "list" else body.elements()))


def is_packed(store: RocksStore) -> bool:
    store.commit()
    assert not faults(store)
    return not any(store.disk.area(BODIES).walk())


def reopened(store: RocksStore, path: str) -> RocksStore:
    store.close()
    return opened(path, USUAL)


def test_collections_of_the_released_version_are_packed_when_they_are_written(path: str) -> None:
    unpack("rocksdb", Path(path))
    store = open_store(f"{path}/node1", redis_slot, "slots/{}")
    ks = keyspace(store)
    writes: dict[bytes, Callable[[bytes], object]] = {
        b"hash": lambda key: ks.hash_at(key).put([(b"b", b"v"), (b"new", b"v")]),
        b"set": lambda key: ks.set_at(key).add([b"new"]),
        b"ranks": lambda key: ks.sorted_set_at(key).put([(b"new", 2.0)]),
        b"list": lambda key: ks.list_at(key).push([b"new"], left=True),
    }
    for key, write in writes.items():
        slot = redis_slot(key)
        entries = partial(store.disk.area(BODIES).walk, bodies_of(slot), bodies_of(slot + 1))
        assert any(entries())
        write(key)
        store.commit()
        assert (len(store.get(slot, key)[COUNTS]), any(entries())) == (3, False)
    assert not faults(store)
    assert store.disk.area(b"M").get(b"M") == b"6 slots/{}"
    store.close()


@pytest.mark.parametrize("kind", KINDS)
def test_a_collection_is_one_value_up_to_128_elements(path: str, kind: str) -> None:
    store = opened(path, USUAL)
    for first, end in ((0, 11), (11, 128), (128, 129)):
        add(keyspace(store), kind, range(first, end))
        store = reopened(store, path)
        assert (elements_in(store), is_packed(store)) == ([*range(end)], end <= 128)
    store.close()


def test_a_list_that_has_shrunk_to_half_the_limit_is_packed_again(path: str) -> None:
    store = opened(path, USUAL)
    ks = keyspace(store)
    add(ks, "list", range(200))
    store.commit()
    for count, expected in ((135, False), (1, True)):
        ks.list_at(b"k").pop(count, left=True)
        assert is_packed(store) is expected
    assert elements_in(store) == [*range(136, 200)]
    store.close()


def test_a_few_long_elements_are_not_read_again_at_each_write(path: str) -> None:
    store = opened(path, USUAL)
    add(keyspace(store), "set", range(30), width=500)
    store = reopened(store, path)
    before = counted(store)
    add(keyspace(store), "set", range(30, 31))
    store.commit()
    assert counted(store) - before < 5
    assert not is_packed(store)
    store.close()


@pytest.mark.parametrize("kind", KINDS)
def test_rollback_restores_the_packed_form_of_a_collection_that_grew(path: str, kind: str) -> None:
    store = opened(path, USUAL)
    ks = keyspace(store)
    add(ks, kind, range(5))
    undo = Undo(ks)
    undo.keep([b"k"])
    add(ks, kind, range(5, 200))
    store.commit()  # as a flush of other slots does
    add(ks, kind, range(200, 210))
    undo.roll_back()
    assert (elements_in(store), is_packed(store)) == ([*range(5)], True)
    store.close()


@pytest.mark.parametrize("count", [10, 200])
@pytest.mark.parametrize("clean", [raise_horizon, drop_until])
def test_a_scan_that_changes_a_collection_on_disk_keeps_its_other_elements(
    path: str, count: int, clean: Any
) -> None:
    store = opened(path, USUAL)
    ks = keyspace(store)
    add(ks, "set", range(count, count + 2))
    ks.set_at(b"k").remove([b"%03d" % count])
    horizon = ks.clock.next()
    add(ks, "set", range(count))
    ks.set_at(b"k").remove([b"%03d" % (count + 1)])
    store = reopened(store, path)
    clean(store, redis_slot(b"k"), horizon)
    store = reopened(store, path)
    assert elements_in(store) == [*range(count)]
    assert not faults(store)
    store.close()
