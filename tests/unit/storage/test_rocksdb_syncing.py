"""When a RocksDB is synced, what waits for it, and what becomes of a sync that fails."""

import threading
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager
from typing import Any
from unittest.mock import Mock

import pytest
import trio

from tests.engines import folder
from tests.rocks import keyspace
from trio_dynomite.storage.rocksdb import syncing
from trio_dynomite.storage.rocksdb.opening import Tuning
from trio_dynomite.storage.rocksdb.store import RocksStore, open_store
from trio_dynomite.storage.rocksdb.syncing import Syncing
from trio_dynomite.testing.local import PATIENCE_S
from trio_dynomite.topology.partitioner import redis_slot


@pytest.fixture
def path() -> Iterator[str]:
    with folder() as name:
        yield name


class Slow:
    """A database whose syncs fail, or in a thread take until they are let go."""

    def __init__(self, database: Any) -> None:
        self._database = database
        self.syncs = 0
        self.failure: str | None = None
        self.waits = True
        self.go = trio.Event()

    def flush_wal(self, sync: bool) -> None:
        self.syncs += 1
        if self.waits and threading.current_thread() is not threading.main_thread():
            trio.from_thread.run(self.go.wait)
        if self.failure is not None:
            raise OSError(5, self.failure)
        self._database.flush_wal(sync)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._database, name)


@asynccontextmanager
async def running(path: str, durability: str) -> AsyncIterator[tuple[RocksStore, Slow]]:
    store = open_store(path, redis_slot, "slots", tuning=Tuning(durability=durability))
    store.disk.database = slow = Slow(store.disk.database)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(Syncing(store, lambda act: act(), lambda seconds: None).run)
        await trio.testing.wait_all_tasks_blocked()
        yield store, slow
        slow.waits, slow.failure = False, None
        slow.go.set()
        nursery.cancel_scope.cancel()
    store.close()


async def until(is_so: Callable[[], bool]) -> None:
    with trio.fail_after(PATIENCE_S):
        while not is_so():
            await trio.sleep(0.001)


def write(store: RocksStore, *keys: bytes) -> None:
    """A turn that writes."""
    for key in keys:
        keyspace(store).put(key, b"v")
    store.commit()


async def test_with_durability_always_the_writes_of_a_turn_share_one_sync_within_it(path: str) -> None:
    async with running(path, "always") as (store, slow):
        write(store)
        before = slow.syncs

        write(store, *[b"%d" % number for number in range(20)])

        assert slow.syncs == before + 1
        assert store.figures()["rocksdb_commits_unsynced"] == 0
        assert store.write_counter == store.disk.sequence


@pytest.mark.parametrize(("size", "expected_s"), [(100, []), (16 << 20, [2])])
def test_a_large_sync_gets_the_time_of_a_slow_disk(path: str, size: int, expected_s: list[int]) -> None:
    store, times_s = open_store(path, redis_slot, "slots", tuning=Tuning(durability="always")), list[float]()
    Syncing(store, lambda act: act(), times_s.append)
    keyspace(store).put(b"key", bytes(size))

    store.commit()
    write(store, b"small")

    store.close()
    assert [*map(round, times_s)] == expected_s


async def test_a_store_that_started_without_always_can_sync_each_turn(path: str) -> None:
    async with running(path, "none") as (store, slow):
        slow.waits = False
        for is_on, syncs in ((False, 0), (True, 2), (False, 2)):
            store.sync_each_write(is_on=is_on)
            for key in (b"a", b"b"):
                keyspace(store).put(key, b"v")
                store.commit()
                store.commit()
            assert slow.syncs == syncs

        refusals: list[None] = []
        store.health.on_refused, slow.failure = lambda: refusals.append(None), "Input/output error"
        store.sync_each_write(is_on=True)
        keyspace(store).put(b"c", b"v")
        store.commit()
        assert refusals, "before the replies of this turn are sent"


async def test_with_durability_always_an_empty_commit_needs_no_sync(path: str) -> None:
    async with running(path, "always") as (store, slow):
        write(store, b"a")
        before = slow.syncs
        store.recover(1.0)
        store.commit()
        assert slow.syncs == before


async def test_failed_fsync_is_reported_as_a_disk_failure_and_recovered_from(path: str) -> None:
    async with running(path, "always") as (store, slow):
        write(store)
        store.health.on_refused, slow.failure, counted = Mock(), "Input/output error", store.write_counter
        write(store, b"a")
        assert "Input/output error" in str(store.health.failure)
        assert store.health.has_unstored
        assert store.write_counter == counted
        store.health.on_refused.assert_called_once()
        write(store, b"b")
        store.recover(1.0)
        store.commit()
        assert (store.health.failure, store.health.has_unstored) == (None, False)
        assert store.write_counter == store.disk.sequence
        assert {key for slot in store.records if len(slot) for key in slot} == {b"a", b"b"}


async def test_database_is_not_reopened_while_a_thread_uses_it(path: str) -> None:
    async with running(path, "none") as (store, slow):
        write(store, b"a")
        assert store.sync is not None
        store.sync(lambda failure: None)
        await until(lambda: store.disk.users == 1)
        store.disk.error = "the disk is full"
        store.recover(1.0)
        assert store.health.failure is not None
        slow.go.set()
        await until(lambda: store.disk.users == 0)
        store.recover(2.0)
        assert store.health.failure is None


async def test_with_durability_everysec_no_write_waits(path: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(syncing, "_SECOND", 0.01)
    async with running(path, "everysec") as (store, slow):
        slow.waits = False
        keyspace(store).put(b"a", b"v")
        store.commit()
        await until(lambda: store.begin_sync() is None)
        count = slow.syncs
        await trio.sleep(0.05)
        assert slow.syncs == count, "nothing was written since"


@pytest.mark.parametrize("failure", [None, "Input/output error"])
async def test_requested_sync_is_reported_when_it_has_ended(path: str, failure: str | None) -> None:
    store, ended = open_store(path, redis_slot, "slots", tuning=Tuning(durability="none")), list[str | None]()
    store.disk.database = slow = Slow(store.disk.database)
    task, slow.failure = Syncing(store, lambda act: act(), lambda seconds: None), failure
    async with trio.open_nursery() as nursery:
        nursery.start_soon(task.run)
        keyspace(store).put(b"a", b"v")
        task.want(ended.append)
        store.commit()
        await until(lambda: slow.syncs == 1)
        assert not ended
        slow.go.set()
        await until(lambda: bool(ended))
        nursery.cancel_scope.cancel()
    assert ended == [failure and store.health.failure]
    slow.waits = False
    store.close()


async def test_with_durability_none_nothing_is_synced(path: str) -> None:
    async with running(path, "none") as (store, slow):
        keyspace(store).put(b"a", b"v")
        store.commit()
        await trio.sleep(0.02)
        assert slow.syncs == 0


def test_disk_refusal_is_reported_again_after_a_recovery_that_wrote_nothing(path: str) -> None:
    store = open_store(path, redis_slot, "slots", tuning=Tuning(durability="none"))
    store.health.on_refused = refused = Mock()
    store.commit()
    for now_s in (1.0, 2.0):
        store.synced(store.disk.commits, 0.0, "No space left on device")
        store.commit()
        store.recover(now_s)
    store.close()

    assert refused.call_count == 2
