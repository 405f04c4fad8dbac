"""A change or read of a part of a long string copies only that part, with the same results in every store."""

import tracemalloc
from random import Random

import pytest

from tests.engines import MakeStore, litter, rocks_store
from trio_dynomite.commands.table import lookup
from trio_dynomite.data.effect import pack_record, unpack_record
from trio_dynomite.data.long_string import LONG
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.protocol.frames import encode_body
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import MemoryStore, NativeStore
from trio_dynomite.storage.native_keyspace import keyspace_class
from trio_dynomite.storage.store import Store
from trio_dynomite.storage.undo import Undo

pytestmark = pytest.mark.usefixtures("few_slots")
STORES = {
    "memory": NativeStore,
    "memory in Python": MemoryStore,
    "rocksdb": rocks_store,
}
NOW_MS, NODE = 1_000_000, 7
REQUESTS = [
    "SETBIT k # 1", "SETBIT k # 0", "GETBIT k #", "SETRANGE k # piece", "APPEND k suffix", "STRLEN k",
    "GETRANGE k # #", "GETRANGE k -# -1", "BITCOUNT k # # BIT", "BITPOS k 1 #", "BITPOS k 0 # #",
    "BITFIELD k INCRBY u13 # 77 GET i7 # SET i64 # -3 GET u8 #", "BITFIELD_RO k GET u20 #",
    "BITFIELD k" + " SET u1 # 1" * 40, "PEXPIRE k 9#", "PERSIST k", "COPY k j REPLACE", "GET k",
    "APPEND j suffix", "BITOP NOT k k", "SETRANGE k # " + "long" * 3000,
]  # fmt: skip


class WholeStrings(MemoryStore):
    """Keeps all strings as bytes."""

    def put(self, slot: int, key: bytes, stamp: int, value: bytes | None, expires_ms: int) -> None:
        super().put(slot, key, stamp, None if value is None else bytes(value), expires_ms)


def keyspace_of(store: Store) -> StoreKeyspace:
    clock = HybridClock(NODE)
    clock.advance(NOW_MS)
    return keyspace_class(store)(store, clock, origin=clock.next(), rng=Random(1))


def run(ks: StoreKeyspace, request: str) -> bytes:
    args = request.encode().split()
    return lookup(args).handler(ks, args)


def send(ks: StoreKeyspace, replica: Store) -> None:
    origin, effects = replica.read_effects(memoryview(encode_body([NODE, ks.effects])))
    assert replica.apply(origin, effects) == []
    ks.effects.clear()


def drawn(rng: Random, most: int) -> str:
    request = rng.choice(REQUESTS)
    while "#" in request:
        request = request.replace("#", str(rng.randrange(1, most)), 1)
    return request


@pytest.mark.parametrize("name", STORES)
@pytest.mark.parametrize("seed", range(2))
def test_every_store_ends_with_the_same_string(name: str, seed: int) -> None:
    rng, stores = Random(seed), [make(lambda key: 0) for make in (MemoryStore, STORES[name], STORES[name])]
    python, other = map(keyspace_of, stores[:2])
    whole = keyspace_of(WholeStrings(lambda key: 0))
    for step in range(200):
        request = "DEL k" if step % 70 == 69 else drawn(rng, LONG // 16 * (step % 70 + 1))

        assert run(other, request) == run(python, request) == run(whole, request), request
        assert other.effects == python.effects, request
        python.effects.clear()
        send(other, stores[2])
        for store in stores:
            if rng.random() < 0.5:
                store.commit()
            assert store.get(0, b"k") == stores[0].get(0, b"k")
            assert store.slot_digests([0]) == stores[0].slot_digests([0])
        assert other.get(b"k") == whole.get(b"k")
    assert litter(stores[1]) == litter(stores[2]) == []


@pytest.mark.parametrize("name", STORES)
@pytest.mark.parametrize("seed", range(2))
def test_an_undo_brings_the_former_string_back(name: str, seed: int) -> None:
    rng, ks = Random(seed), keyspace_of(STORES[name](lambda key: 0))
    run(ks, f"SETRANGE k {4 * LONG} end")
    for _ in range(30):
        run(ks, drawn(rng, 5 * LONG))
        if rng.random() < 0.7:
            ks.store.commit()
        before = ks.get(b"k"), ks.expires_ms(b"k"), ks.store.slot_digests([0])
        undo = Undo(ks)
        undo.keep([b"k", b"j"])
        for _ in range(4):
            run(ks, rng.choice(["DEL k", "SET k short", *[drawn(rng, 6 * LONG)] * 6]))
            if rng.random() < 0.5:
                ks.store.scan(0)  # which writes the headers on a disk

        undo.roll_back()

        for _ in range(2):
            assert (ks.get(b"k"), ks.expires_ms(b"k"), ks.store.slot_digests([0])) == before
            ks.store.commit()
    assert litter(ks.store) == []


@pytest.mark.parametrize("name", STORES)
def test_a_part_of_a_long_string_is_read_and_written_without_a_copy(name: str) -> None:
    make: MakeStore = STORES[name]
    ks, replica = keyspace_of(make(lambda key: 0)), make(lambda key: 0)

    def turn(*requests: str) -> None:
        undo = Undo(ks)
        undo.keep([b"k"])
        for request in requests:
            run(ks, request)
        undo.commit()
        send(ks, replica)
        for store in (ks.store, replica):
            store.digests_of([b"k"])
            store.commit()

    turn("SETBIT k 32000000 1", "SETBIT k 0 1", "PEXPIRE k 5000")
    spread = "".join([f" SET u1 {at * 700_001} 1" for at in range(40)])
    tracemalloc.start()
    try:
        turn("SETBIT k 9 1", "GETBIT k 9", "SETRANGE k 99 x", "GETRANGE k 5 9", "BITCOUNT k 0 9", "STRLEN k")
        turn(f"BITFIELD k{spread}", "PEXPIRE k 9000", "PTTL k", "SETBIT k 32000001 1")
        assert tracemalloc.get_traced_memory()[1] < 1 << 20
    finally:
        tracemalloc.stop()
    assert replica.get(0, b"k") == ks.store.get(0, b"k")


@pytest.mark.parametrize("name", STORES)
@pytest.mark.parametrize("has_gap", [True, False], ids=["too new", "too old"])
def test_patches_that_do_not_fit_a_whole_copy_do_not_copy_it(name: str, has_gap: bool) -> None:
    size, primary = 4_000_000, keyspace_of(MemoryStore(lambda key: 0))
    replica = STORES[name](lambda key: 0)
    versions, frames = [], []
    primary.put(b"k", b"v" * size)
    for at in range(4):
        primary.effects.clear()
        run(primary, f"SETRANGE k {at} x")
        versions.append(primary.store.get(0, b"k"))
        frames.append(memoryview(encode_body([NODE, primary.effects])))
    whole = unpack_record(pack_record(versions[0] if has_gap else versions[-1]))
    replica.merge(0, b"k", whole)
    first, second = frames[2:] if has_gap else frames[:2]
    replica.apply(*replica.read_effects(first))
    replica.commit()

    tracemalloc.start()
    try:
        assert replica.apply(*replica.read_effects(second)) == [b"k"] * has_gap
        assert tracemalloc.get_traced_memory()[1] < size // 2
    finally:
        tracemalloc.stop()
    assert replica.get(0, b"k") == whole
