"""Commands on collections leave the same replies, records, effects and digests with the core and without."""

from random import Random
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.conformance.compare import Request
from tests.conformance.families import FAMILIES, Family
from tests.conformance.subjects import Subject
from tests.keyspace import NOW_MS, listen
from tests.search import TIMES, settings_for
from tests.writes import EVERYTHING, HASH, SET, SORTED_SET, Site, delete, expire, pop, push
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.effect import FIELDS, Flat
from trio_dynomite.data.stamp import NODE_BITS, horizon_at
from trio_dynomite.native.effects import Effects
from trio_dynomite.storage import expiry
from trio_dynomite.storage.memory import MemoryStore, NativeStore
from trio_dynomite.storage.store import Store
from trio_dynomite.storage.tombstones import raise_horizon, slots_with_garbage
from trio_dynomite.testing.storms.soundness import plain, unsound

pytestmark = [
    pytest.mark.filterwarnings("ignore:Generating overly large repr"),
    pytest.mark.usefixtures("few_slots"),
]
_COLLECTIONS = [one for one in FAMILIES if one.name in ("hashes", "sets", "sorted sets", "lists", "streams")]
_encode = msgspec.msgpack.Encoder().encode


def held(store: Store) -> list[Any]:
    """Everything that a store knows."""
    assert list(unsound(store)) == []
    records = {key: repr(plain(record)) for slot in store.records for key, record in slot.items()}
    return [records, [total & SUM_MASK for total in store.sums], store.dead[:], store.dated[:], store.written]


def arrive(store: Store, origin: int, effects: Flat) -> list[bytes]:
    """Merge effects that have come in a frame."""
    return store.apply(*store.read_effects(memoryview(_encode([origin, list(effects)]))))


def conversation(make_store: type[Store], requests: list[Request], pauses: list[int]) -> list[Any]:
    site, replica = Site(1, 0, make_store), Site(2, 0, make_store).keyspace.store
    ks = site.keyspace
    ks.clock.last, ks.store.written, events = site.id, [], listen(ks)
    ks.effects = effects = Effects() if make_store is NativeStore else []
    ks.store.on_new = lambda key: events.append(("new", key))
    subject, replies, now_ms = Subject(ks, lambda now_ms: None), [], NOW_MS
    for at, request in enumerate(requests):
        now_ms += pauses[at % len(pauses)]
        ks.clock.advance(now_ms)
        ks.looked = None
        replies.append(subject(*request))
    gaps = arrive(replica, site.id, effects)
    return [replies, repr(list(effects)), events, ks.hits, ks.misses, held(ks.store), gaps, held(replica)]


@pytest.mark.parametrize("family", _COLLECTIONS, ids=lambda family: family.name)
def test_collection_commands_give_equal_results_in_the_native_and_python_stores(family: Family) -> None:
    @settings_for(40)
    @given(family.conversations, st.lists(st.sampled_from([0, 1, 200_000]), min_size=1, max_size=3))
    def compare(requests: list[Request], pauses: list[int]) -> None:
        assert conversation(NativeStore, requests, pauses) == conversation(MemoryStore, requests, pauses)

    compare()


def history(make_store: type[Store], acts: list[Any], seed: int) -> list[Any]:
    """Three nodes write, and hear of each other late, twice or never."""
    rng, sites = Random(seed), [Site(number, number, make_store) for number in (1, 2, 3)]
    seen: list[Any] = []
    for passed_ms in range(0, 300, 3):
        site, other = rng.sample(sites, 2)
        store, clock = site.keyspace.store, site.keyspace.clock
        site.write(rng.choice(acts), rng, passed_ms)
        for effects in other.told[-rng.randint(1, 3) :][: rng.randint(0, 3)]:
            clock.observe(max(effects[3::FIELDS]) << NODE_BITS | other.id)
            seen.append(gaps := arrive(store, other.id, effects))
            for key in gaps[: rng.randint(0, 1)]:
                site.learn(key, other)
        if rng.random() < 0.1:
            expiry.expire(store, clock.now_ms, 100)
            for slot in sorted(slots_with_garbage(store)) if rng.random() < 0.5 else ():
                raise_horizon(store, slot, horizon_at(clock.now_ms - 20))
        seen.append([total & SUM_MASK for total in store.sums if total])
    return [seen, [(repr(site.told), held(site.keyspace.store)) for site in sites]]


@pytest.mark.parametrize(
    "acts",
    [EVERYTHING, *[[*acts, *acts, delete, expire] for acts in (HASH, SET, SORTED_SET, [push, pop])]],
    ids=["everything", "hashes", "sets", "sorted sets", "lists"],
)
def test_native_and_python_stores_merge_replicated_writes_alike(acts: list[Any]) -> None:
    for seed in range(int(10 * TIMES)):
        assert history(NativeStore, acts, seed) == history(MemoryStore, acts, seed), seed
