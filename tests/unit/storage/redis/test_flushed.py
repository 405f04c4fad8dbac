"""Another program flushes the server of a running node, or gives it older data."""

import pytest

from tests.unit.storage.redis.node import RemoteNode
from tests.unit.storage.redis.sync_connection import SyncConnection
from trio_dynomite.storage.redis.layout import NOTES
from trio_dynomite.storage.redis.room import Room
from trio_dynomite.storage.remote.listed import ListedStore
from trio_dynomite.storage.start import Start

pytestmark = pytest.mark.usefixtures("few_slots")


def begun(
    wire: SyncConnection, *, may_lack_writes: bool = False, earlier_write_counter: int = 0
) -> ListedStore:
    store = RemoteNode(wire).store
    assert isinstance(store, ListedStore)
    store.room, store.start = Room(), Start(may_lack_writes, write_counter=earlier_write_counter)
    store.begin(lambda: None)
    wire.pump()
    return store


def identified(wire: SyncConnection) -> ListedStore:
    store = begun(wire)
    store.metadata.keep_identity(b"cluster")
    store.commit()
    wire.pump()
    return store


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize("is_idle", [False, True])
def test_external_flushdb_disconnects_the_store_before_a_key_reads_as_absent(
    wire: SyncConnection, is_restarted: bool, is_idle: bool
) -> None:
    store, served = identified(wire), list[bytes]()
    store.fetch([b"before"], lambda: served.append(b"before"))
    wire.pump()
    if is_restarted:
        store = begun(wire)

    wire.ask("FLUSHDB")
    if is_idle:
        store.recover(1.0)
    else:
        store.fetch([b"after"], lambda: served.append(b"after"))

    with pytest.raises(AssertionError, match="has flushed"):
        wire.pump()
    wire.ask_anew("PING")
    assert served == [b"before"]


def test_external_flushdb_disconnects_the_store_before_a_slot_lists_as_empty(wire: SyncConnection) -> None:
    store, served = identified(wire), list[int]()
    store.records[0].size = 1

    wire.ask("FLUSHDB")
    store.look([0], lambda: served.append(0), is_full=False)

    with pytest.raises(AssertionError, match="has flushed"):
        wire.pump()
    assert not served
    wire.ask_anew("PING")


@pytest.mark.parametrize("is_idle", [False, True])
def test_redis_that_reloads_older_data_disconnects_the_store_and_counts_as_data_loss(
    wire: SyncConnection, is_idle: bool
) -> None:
    store = identified(wire)
    older = wire.ask("DUMP", NOTES)
    store.sent += 1
    store.recover(1.0)
    wire.pump()

    wire.ask("RESTORE", NOTES, 0, older, "REPLACE")
    if is_idle:
        store.recover(2.0)
    else:
        store.fetch([b"key"], lambda: None)

    with pytest.raises(AssertionError, match="swapped or reloaded"):
        wire.pump()
    wire.ask_anew("PING")
    after = begun(wire, earlier_write_counter=store.write_counter)
    assert after.start.has_lost_data
    assert after.start.may_lack_writes
    assert not begun(wire, earlier_write_counter=after.write_counter).start.has_lost_data


def test_external_flushdb_is_detected_although_the_store_writes_a_new_identity(wire: SyncConnection) -> None:
    store = identified(wire)

    wire.ask("FLUSHDB")
    store.metadata.keep_identity(b"cluster with news")
    store.commit()
    store.recover(1.0)

    with pytest.raises(AssertionError, match="has flushed"):
        wire.pump()
    wire.ask_anew("PING")


def test_gc_horizons_stored_after_an_external_flush_are_ignored(wire: SyncConnection) -> None:
    store = begun(wire)
    store.set_horizon(0, 1 << 60)
    store.commit()
    wire.pump()

    assert begun(wire).horizons[0], "older versions store no identity"
    assert not begun(wire, may_lack_writes=True).horizons[0]


def test_evicted_flush_marker_delays_the_reconnect_until_redis_has_free_memory() -> None:
    room = Room(limit=100, policy="allkeys-lru")

    room.write_counter.check(b"$-1\r\n")

    assert not room.needs_new_session
    room.received(b"used_memory:1\r\nmaxmemory:100\r\nmaxmemory_policy:allkeys-lru\r\n")
    assert room.needs_new_session


def test_pending_identity_write_increments_the_flush_marker_only_once(wire: SyncConnection) -> None:
    """Each further request would make the node end its turn again, before it reads that reply."""
    store = identified(wire)
    store.fetch([b"key"], lambda: None)
    wire.pump()
    before = store.write_counter
    store.put(store.slot_of(b"key"), b"key", 1 << 80, b"sent" * 1000, 0)
    store.commit()
    store.put(store.slot_of(b"key"), b"key", 1 << 81, b"waits" * 1000, 0)
    assert store.cache.dirty[b"key"].is_sent

    store.metadata.keep_identity(b"cluster with news")
    for _ in range(2):
        store.commit()
        store.commit()
        wire.pump()

    assert (store.write_counter, begun(wire).metadata.identity) == (before + 1, b"cluster with news")
