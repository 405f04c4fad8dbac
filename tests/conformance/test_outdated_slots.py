"""Old records in a memcached count as evicted when their slot returns to the node, also after a restart."""

from contextlib import ExitStack

from tests.conformance.contract_remotes import NOW_MS, MemcachedEngine
from trio_dynomite.data.record import VALUE, tombstone
from trio_dynomite.data.stamp import TICK
from trio_dynomite.storage.remote.unlisted import UnlistedStore
from trio_dynomite.storage.store import Store
from trio_dynomite.topology.partitioner import redis_slot

STAMP = NOW_MS << 48 | 7
KEYS = b"back", b"rewritten", b"stayed", b"learned"


def test_memcached_store_hides_older_records_of_slots_that_return_to_the_node() -> None:
    engine, slots = MemcachedEngine(), [redis_slot(key) for key in KEYS]

    def values(store: Store) -> list[bytes | None]:
        engine.at_hand(store, KEYS)
        return [store.get(slot, key)[VALUE] for slot, key in zip(slots, KEYS, strict=True)]

    with ExitStack() as stack:
        stack.callback(engine.end)
        store = engine.open(redis_slot)
        assert isinstance(store, UnlistedStore)
        engine.at_hand(store, KEYS)
        for slot, key in zip(slots, KEYS, strict=True):
            store.put(slot, key, STAMP, b"old", 0)
        engine.settle(store)

        store.change_slots(set(slots[:3]), {slots[2]}, STAMP + TICK)
        assert values(store) == [None, None, b"old", b"old"]
        store.change_slots({slots[2]}, set(slots), STAMP + 2 * TICK)
        store.put(slots[1], KEYS[1], STAMP + 3 * TICK, b"new", 0)

        assert values(store) == [None, b"new", b"old", b"old"]
        assert values(engine.restart(store, is_crash=False)) == [None, b"new", b"old", b"old"]


def test_memcached_store_counts_on_no_tombstone_from_before_its_slot_returned() -> None:
    engine = MemcachedEngine()
    with ExitStack() as stack:
        stack.callback(engine.end)
        store = engine.open(redis_slot)
        assert isinstance(store, UnlistedStore)
        assert store.may_count_on(1, tombstone(STAMP))
        assert not store.may_count_on(1, store.absent(1)), "other servers may have an earlier key"

        store.has_other_datacenter = True
        assert store.may_count_on(1, store.absent(1))

        store.change_slots({1}, set(), STAMP + TICK)
        store.change_slots(set(), {1}, STAMP + 2 * TICK)
        assert not store.may_count_on(1, store.absent(1))
        assert not store.may_count_on(1, tombstone(STAMP))
        assert store.may_count_on(1, tombstone(STAMP + 3 * TICK))
