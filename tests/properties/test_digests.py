"""Different histories of a slot give different digests, however far apart their timestamps are."""

from collections.abc import Callable
from itertools import count
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from trio_dynomite.cluster.repair.comparison import branch_digests, key_digests
from trio_dynomite.data.effect import CELLS, COUNT, EXPIRE, FLUSH, GONE, PUT, WHOLE, Flat
from trio_dynomite.data.record import made
from trio_dynomite.data.stamp import COUNTER_BITS, NODE_BITS, pack
from trio_dynomite.protocol.frames import encode_body
from trio_dynomite.storage.contract import hash_of
from trio_dynomite.storage.memory import MemoryStore, NativeStore
from trio_dynomite.storage.store import Store
from trio_dynomite.testing.storms.soundness import plain

SLOT, NODE = 5, 0x94ED900A
START = 1_800_000_000_000 << COUNTER_BITS
LATER_MS = 1 << 60
ROUND = next(name for name in (b"k%d" % at for at in count()) if not hash_of(name) & 0xFFFF)
"""A name whose hash ends in 16 zero bits, so that a product with it loses most."""
NAMES = [ROUND, b"a", b"b"]

Write = Callable[[bytes, int], Flat]
WRITES: dict[str, Write] = {
    "set": lambda key, clock: [PUT, SLOT, key, clock, b"v", 0],
    "set with expiry": lambda key, clock: [PUT, SLOT, key, clock, b"v", LATER_MS],
    "delete": lambda key, clock: [PUT, SLOT, key, clock, None, 0],
    "expire": lambda key, clock: [
        PUT,
        SLOT,
        key,
        START - 1,
        b"v",
        0,
        EXPIRE,
        SLOT,
        key,
        clock,
        None,
        LATER_MS,
    ],
    "count": lambda key, clock: [COUNT, SLOT, key, clock, [pack(0), pack(START), clock - START + 1, 1], 0],
    "list": lambda key, clock: [WHOLE, SLOT, key, clock, ["list", [b"v"]], 0],
    "field": lambda key, clock: [CELLS, SLOT, key, clock, ["hash", ROUND, b"v"], 0],
    "field behind another": lambda key, clock: [
        *(CELLS, SLOT, key, clock, ["hash", ROUND, b"v"], 0),
        *(CELLS, SLOT, key, START + (1 << 62), ["hash", b"newest", b"v"], 0),
    ],
    "removed member": lambda key, clock: [GONE, SLOT, key, clock, ["set", ROUND], 0],
    "flush": lambda key, clock: [FLUSH, SLOT, b"", clock, [SLOT, SLOT], 0],
}
MAKERS = {"python": MemoryStore, "core": NativeStore}
STORES: dict[str, list[Store]] = {}
"""They are used again, because making one takes longer than a hundred writes."""


def pair(kind: str) -> list[Store]:
    stores = STORES.get(kind) or STORES.setdefault(kind, [MAKERS[kind](lambda key: SLOT) for _ in range(2)])
    for store in stores:
        store.records[SLOT].clear()
        store.sums[SLOT] = store.dead[SLOT] = store.flush_stamps[SLOT] = store.absent_at[SLOT] = 0
    return stores


def write(store: Store, effects: Flat, node: int = NODE) -> None:
    store.apply(*store.read_effects(memoryview(encode_body([node, effects]))))


def known(store: Store, key: bytes) -> Any:
    record = store.get(SLOT, key)
    return plain(record), made(record)


def assert_told_apart(here: Store, there: Store) -> None:
    """Every digest that covers a difference differs, and no other does."""
    differing = {key for key in NAMES if known(here, key) != known(there, key)}
    ours, theirs = here.slot_digests([SLOT]), there.slot_digests([SLOT])
    is_different = bool(differing) or here.flush_stamps[SLOT] != there.flush_stamps[SLOT]
    assert (ours != theirs) is is_different
    assert (branch_digests([0] * 127 + ours) != branch_digests([0] * 127 + theirs)) is is_different
    assert (here.digests_of([NAMES]) != there.digests_of([NAMES])) is bool(differing)
    assert {key for key in NAMES if here.digests_of([key]) != there.digests_of([key])} == differing
    listed = [key_digests(store.digests(SLOT)) for store in (here, there)]
    both = listed[0].keys() & listed[1].keys()
    assert {key for key in both if listed[0][key] != listed[1][key]} == differing & both


@pytest.mark.parametrize("kind", MAKERS)
@pytest.mark.parametrize("name", WRITES)
def test_digests_differ_for_a_missed_write_at_any_power_of_two_timestamp_distance(
    kind: str, name: str
) -> None:
    for power in range(62):
        here, there = pair(kind)
        for store in (here, there):
            write(store, WRITES[name](ROUND, START))
        write(here, WRITES[name](ROUND, START + (1 << power)))
        assert known(here, ROUND) != known(there, ROUND)
        assert_told_apart(here, there)


@pytest.mark.parametrize("kind", MAKERS)
def test_differences_of_two_keys_do_not_cancel_out(kind: str) -> None:
    here, there = pair(kind)
    write(here, [*WRITES["set"](NAMES[0], START + 2), *WRITES["set"](NAMES[1], START)])
    write(there, [*WRITES["set"](NAMES[0], START), *WRITES["set"](NAMES[1], START + 1)])
    assert_told_apart(here, there)


DISTANCES = st.one_of(
    st.builds(lambda odd, power: odd << power, st.sampled_from([1, 3, 5]), st.integers(0, 58)),
    st.integers(1, 1 << 61),
)
HISTORIES = st.lists(
    st.tuples(
        DISTANCES,
        st.sampled_from([name for name in WRITES if name not in ("expire", "field behind another")]),
        st.sampled_from(NAMES),
        st.sampled_from([NODE, NODE + 1, NODE ^ 1 << NODE_BITS - 1]),
        st.sampled_from([(0, 1), (0, 1), (0,), (1,)]),
    ),
    max_size=8,
    unique_by=lambda written: written[0],
)
"""Writes: the distance from the start, what is written, the key, the node, and the replicas that get it."""


@pytest.mark.parametrize("kind", MAKERS)
@settings(max_examples=300)
@given(history=HISTORIES)
def test_any_two_different_histories_of_a_slot_have_different_digests(kind: str, history: Any) -> None:
    stores = pair(kind)
    for distance, name, key, node, replicas in sorted(history):
        for at in replicas:
            write(stores[at], WRITES[name](key, START + distance), node)
    assert_told_apart(*stores)


@given(history=HISTORIES)
def test_native_store_computes_pythons_digests(history: Any) -> None:
    found = []
    for store, _ in map(pair, MAKERS):
        for distance, name, key, node, _ in history:
            write(store, WRITES[name](key, START + distance), node)
        found.append((store.slot_digests([SLOT]), store.digests_of([NAMES])))
    assert found[0] == found[1]
