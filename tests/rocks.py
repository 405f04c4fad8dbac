"""What must be true of a RocksDB store whenever it was opened: all that is kept beside the records agrees."""

from collections.abc import Iterator
from random import Random
from typing import Any

from tests.engines import BOTH_FORMS, litter
from tests.writes import EVERYTHING, KEYS, NOW
from trio_dynomite.data.record import newest
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.errors import CommandError
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.native_keyspace import keyspace_class
from trio_dynomite.storage.rocksdb.calendar import due
from trio_dynomite.storage.rocksdb.figures import counters
from trio_dynomite.storage.rocksdb.opening import Tuning
from trio_dynomite.storage.rocksdb.store import RocksStore, open_store
from trio_dynomite.testing.storms.soundness import plain, unsound
from trio_dynomite.topology.partitioner import redis_slot

COUNTERS = ("rocksdb.number.keys.read", "rocksdb.number.db.next", "rocksdb.number.db.seek")


def faults(store: RocksStore) -> list[str]:
    """What is wrong, in words."""
    left = [f"{key!r} belongs to no record" for key in litter(store)]
    return [*unsound(store), *_slots(store), *_calendar(store), *left]


def _slots(store: RocksStore) -> Iterator[str]:
    for slot, records in enumerate(store.records):
        found = list(records.items()) if len(records) or store.sums[slot] else []
        if len(records) != len(found):
            yield f"slot {slot} has {len(found)} records, and says {len(records)}"
        if records.volatile != sum([due(record) > 0 for _, record in found]):
            yield f"slot {slot} says that {records.volatile} records are in the calendar"
        if records.newest < max([newest(record) for _, record in found], default=0):
            yield f"slot {slot} has a newer record than it says"


def _calendar(store: RocksStore) -> Iterator[str]:
    dated = {key for slot in store.records if len(slot) for key, record in slot.items() if due(record)}
    if len(store.expiry_index) != len(dated):
        yield f"{len(dated)} records have deadlines, and the calendar says {len(store.expiry_index)}"
    if missing := dated - store.expiry_index.all_keys():
        yield f"{missing} are not in the calendar"


def counted(store: RocksStore, names: tuple[str, ...] = COUNTERS) -> int:
    """The sum of some of the database's counters since it was opened."""
    found = counters(store.disk)
    return sum([found[name] for name in names])


def keyspace(store: RocksStore) -> StoreKeyspace:
    clock = HybridClock(1)
    clock.advance(NOW)
    clock.observe(store.newest)
    return keyspace_class(store)(store, clock, origin=clock.next(), rng=Random(1))


def opened(path: str, tuning: Tuning = BOTH_FORMS) -> RocksStore:
    return open_store(path, redis_slot, "slots", tuning=tuning)


def settle(store: RocksStore) -> None:
    """Commit until no page is deferred."""
    store.commit()
    while store.disk.deferred.used:
        store.commit()


def known(store: RocksStore) -> Any:
    """All that must be the same after a restart."""
    slots = sorted({redis_slot(key) for key in KEYS})
    return (
        [{key: plain(record) for key, record in store.scan(slot)} for slot in slots],
        [store.slot_digests([slot])[0] for slot in slots],
        [store.key_count(slot, slot) for slot in slots],
        [len(store.records[slot]) for slot in slots],
        [store.flush_stamps[slot] for slot in slots],
        {
            key
            for key in store.expiry_index.all_keys()
            if key in {k for slot in slots for k, r in store.scan(slot) if due(r)}
        },
    )


def act(ks: StoreKeyspace, rng: Random) -> None:
    if rng.random() < 0.05:
        ks.flush(redis_slot(KEYS[0]), redis_slot(KEYS[0]) + rng.randrange(2))
    try:
        rng.choice(EVERYTHING)(ks, rng.choice(KEYS), rng)
    except CommandError:
        pass  # the key is of another type, or the field is no number
    if rng.random() < 0.3:
        ks.store.commit()
