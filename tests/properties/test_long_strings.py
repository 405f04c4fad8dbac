"""The core changes long strings in place, with the same results as Python, here and at a replica."""

import tracemalloc
from random import Random

import pytest

from tests.engines import MakeStore, rocks_store
from trio_dynomite.commands.table import lookup
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.native import why_missing
from trio_dynomite.protocol.frames import encode_body
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import MemoryStore, NativeStore
from trio_dynomite.storage.native_keyspace import keyspace_class
from trio_dynomite.storage.store import Store

pytestmark = [
    pytest.mark.skipif(why_missing() is not None, reason=f"no native core: {why_missing()}"),
    pytest.mark.usefixtures("few_slots"),
]
NOW_MS, NODE = 1_000_000, 7
REQUESTS = [
    "SETBIT k # 1", "SETBIT k # 0", "GETBIT k #", "SETRANGE k # piece", "APPEND k suffix", "STRLEN k",
    "GETRANGE k # #", "GETRANGE k -# -1", "BITCOUNT k # # BIT", "BITPOS k 1 #", "BITPOS k 0 # #",
    "BITFIELD k INCRBY u13 # 77 GET i7 # SET i64 # -3 GET u8 #", "BITFIELD_RO k GET u20 #",
    "BITFIELD k" + " SET u1 # 1" * 40, "PEXPIRE k 9#", "PERSIST k", "COPY k j REPLACE",
]  # fmt: skip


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


@pytest.mark.parametrize("make", [NativeStore, rocks_store])
@pytest.mark.parametrize("seed", range(3))
def test_every_store_ends_with_the_same_string(make: MakeStore, seed: int) -> None:
    rng, stores = Random(seed), [maker(lambda key: 0) for maker in (MemoryStore, make, make)]
    python, native = map(keyspace_of, stores[:2])
    for step in range(200):
        request = "DEL k" if step % 70 == 69 else rng.choice(REQUESTS)
        while "#" in request:
            request = request.replace("#", str(rng.randrange(1, 300 * (step % 70 + 1))), 1)

        assert run(native, request) == run(python, request), request
        assert native.effects == python.effects, request
        python.effects.clear()
        send(native, stores[2])
        for store in stores:
            store.commit()
            assert store.get(0, b"k") == stores[0].get(0, b"k")
            assert store.slot_digests([0]) == stores[0].slot_digests([0])


def test_a_part_of_a_long_string_is_read_and_written_without_a_copy() -> None:
    ks, replica = keyspace_of(NativeStore(lambda key: 0)), NativeStore(lambda key: 0)
    run(ks, "SETBIT k 80000000 1")
    send(ks, replica)
    tracemalloc.start()
    try:
        for request in ("SETBIT k 9 1", "GETBIT k 9", "SETRANGE k 99 x", "GETRANGE k 5 9", "BITCOUNT k 0 9"):
            run(ks, request)
        run(ks, "BITFIELD k SET u1 3 1 SET u1 70000000 1")
        send(ks, replica)
        assert tracemalloc.get_traced_memory()[1] < 1 << 20
    finally:
        tracemalloc.stop()
    assert replica.get(0, b"k") == ks.store.get(0, b"k")
