"""Which keys a server offers for eviction, and what becomes of those that it has evicted in part."""

import sys
from pathlib import Path

import pytest

from tests.unit.storage.redis.node import SLOT_OF, RemoteNode
from tests.unit.storage.redis.sync_connection import SyncConnection
from trio_dynomite.config import Redis
from trio_dynomite.node.storage_session import _managed_redis
from trio_dynomite.storage.redis import evictions
from trio_dynomite.storage.redis.evictions import Clearing, Sample, garbage, garbage_in, sample, sample_in
from trio_dynomite.storage.redis.layout import cells_at, heads_at
from trio_dynomite.storage.redis.room import Room
from trio_dynomite.storage.remote.listed import ListedStore

TAG = next(tag for tag in [b"{%d}" % number for number in range(10_000)] if SLOT_OF(tag) < 32)


def store_of(node: RemoteNode) -> ListedStore:
    assert isinstance(node.store, ListedStore)
    return node.store


def offered(wire: SyncConnection, policy: str) -> list[bytes]:
    samples: list[Sample] = []
    wire.send(sample(b"0", 100, policy), lambda reply: samples.append(sample_in(reply)))
    wire.pump()
    assert not samples[0].refusal
    return [one.key for one in sorted(samples[0].candidates, key=lambda one: one.worth)]


def test_eviction_candidates_are_client_keys_that_the_policy_allows(wire: SyncConnection) -> None:
    node = RemoteNode(wire)
    node.run(b"HSET", b"lasting", b"a", b"1")
    node.run(b"SET", b"late", b"v", b"EX", b"200")
    node.run(b"SET", b"soon", b"v", b"EX", b"100")
    assert sorted(offered(wire, "allkeys-lru")) == [b"lasting", b"late", b"soon"]
    assert offered(wire, "volatile-ttl") == [b"soon", b"late"]


def test_eviction_drops_element_metadata_whose_key_is_gone(wire: SyncConnection) -> None:
    node = RemoteNode(wire)
    wire.ask("HSET", cells_at(b"gone"), "a", "1")
    assert offered(wire, "allkeys-lru") == [b"gone"]
    node.turn(lambda: store_of(node).drop_leftovers(b"gone"), {b"gone"})
    assert wire.ask("DBSIZE") == 0


def test_eviction_candidate_with_only_tombstones_has_size_zero(wire: SyncConnection) -> None:
    node, samples = RemoteNode(wire), list[Sample]()
    node.run(b"SADD", b"emptied", b"a")
    node.run(b"SREM", b"emptied", b"a")
    node.run(b"SADD", b"live", b"a")
    wire.send(sample(b"0", 100, "allkeys-lru"), lambda reply: samples.append(sample_in(reply)))
    wire.pump()
    assert {one.key: one.size > 0 for one in samples[0].candidates} == {b"emptied": False, b"live": True}


def test_tombstone_bytes_on_redis_are_measured_for_keys_and_elements(wire: SyncConnection) -> None:
    node, members = RemoteNode(wire), [b"%01000d" % number for number in range(10)]
    for name, removed in [(b"whole", []), (b"half", members[:5]), (b"emptied", members)]:
        node.run(b"SADD", TAG + name, *members)
        node.run(b"SREM", TAG + name, b"absent", *removed)
    found: list[tuple[int, int]] = []
    wire.send(
        garbage({SLOT_OF(TAG): 2.0, SLOT_OF(TAG) + 1: 1.0}), lambda reply: found.append(garbage_in(reply))
    )
    wire.pump()
    [(key_bytes, element_bytes)] = found
    assert key_bytes == len(TAG + b"emptied")
    assert 2 * 15_000 < element_bytes < 2 * 20_000


def test_measuring_tombstones_touches_no_keys_in_a_slot_without_deleted_elements(
    wire: SyncConnection,
) -> None:
    RemoteNode(wire).run(b"SADD", TAG, b"a")
    wire.ask("CONFIG", "RESETSTAT")
    found: list[tuple[int, int]] = []
    wire.send(garbage({SLOT_OF(TAG): 0}), lambda reply: found.append(garbage_in(reply)))
    wire.pump()
    assert found == [(0, 0)]
    assert b"cmdstat_scard" not in wire.ask("INFO", "commandstats")


def test_managed_redis_with_eviction_gets_an_unreachable_maxmemory(tmp_path: Path) -> None:
    """Without one, keys with the same small integer would share the time of their last use."""
    section = Redis(server=sys.executable, memory=1 << 30, memory_policy="allkeys-lru")
    arguments = _managed_redis(section, tmp_path).arguments
    assert int(arguments[arguments.index("--maxmemory") + 1]) > 1 << 50


@pytest.mark.sampled
@pytest.mark.parametrize("size", [1, 10_000])
def test_cache_take_use_reports_an_access_to_a_key_only_once(wire: SyncConnection, size: int) -> None:
    node = RemoteNode(wire)
    node.run(b"SET", b"k", b"v" * size)
    take_use = store_of(node).cache.take_use
    assert [take_use(b"k"), take_use(b"k"), take_use(b"other")] == [True, False, False]
    node.run(b"GET", b"k")
    assert [take_use(b"k"), take_use(b"k")] == [True, False]


def test_keys_that_redis_has_partly_evicted_are_removed(
    wire: SyncConnection, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(evictions, "SLOTS", 32)
    node = RemoteNode(wire)
    kept, lost = [b"whole", b"emptied", b"deleted", b"expired"], [b"no value", b"no cells", b"few cells"]
    for name in kept + lost:
        node.run(b"HSET", TAG + name, b"a", b"1", b"b", b"2")
    node.run(b"HDEL", TAG + b"emptied", b"a", b"b")
    node.run(b"DEL", TAG + b"deleted")
    node.run(b"PEXPIRE", TAG + b"expired", b"1")
    wire.ask("DEL", TAG + b"expired", TAG + b"no value", cells_at(TAG + b"no cells"))
    wire.ask("HDEL", cells_at(TAG + b"few cells"), "a")
    store, ended = store_of(RemoteNode(wire)), list[bool]()
    Clearing(store, Room(managed=(1 << 30, "allkeys-lru")), lambda: ended.append(True)).begin()
    wire.pump()
    assert (ended, store.start.may_lack_writes) == ([True], True)
    heads = heads_at(SLOT_OF(TAG))
    assert [name for name in kept + lost if wire.ask("HEXISTS", heads, TAG + name)] == kept
    assert not any([wire.ask("EXISTS", TAG + name, cells_at(TAG + name)) for name in lost])
