"""A keyspace at a known moment, and what it tells the replicas."""

from random import Random

from tests.engines import MakeStore
from trio_dynomite.data.effect import FIELDS, PATCH
from trio_dynomite.data.stamp import NODE_BITS, HybridClock
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.topology.partitioner import redis_slot

NOW = 1_700_000_000_000
SLOT = redis_slot(b"k")


def make_keyspace(make_store: MakeStore) -> StoreKeyspace:
    clock = HybridClock(9)
    clock.advance(NOW)
    return StoreKeyspace(make_store(redis_slot), clock, origin=clock.next(), rng=Random(1))


def told(ks: StoreKeyspace) -> list[tuple[object, ...]]:
    """The effects since the last look, without their clocks, which must grow, except for an empty patch."""
    flat = ks.effects
    assert flat is not None
    effects = [tuple(flat[at : at + FIELDS]) for at in range(0, len(flat), FIELDS)]
    flat.clear()
    clocks = [effect[3] for effect in effects if effect[0] != PATCH or effect[4][1:] != [b"append", b""]]
    assert clocks == sorted(set(clocks))
    assert all(clock << NODE_BITS | 9 <= ks.clock.last for clock in clocks)
    return [(kind, slot, key, payload, expires_ms) for kind, slot, key, _, payload, expires_ms in effects]


def stamp_of(ks: StoreKeyspace, key: bytes = b"k") -> int:
    return ks.store.get(redis_slot(key), key)[0]


def at(ks: StoreKeyspace, later_ms: int) -> None:
    ks.clock.advance(NOW + later_ms)
