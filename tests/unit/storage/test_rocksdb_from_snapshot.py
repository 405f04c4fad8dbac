"""A node that gets RocksDB takes the data of its snapshot along, whenever it crashes meanwhile."""

import os
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, suppress
from itertools import count

import pytest
import trio
from attrs import evolve
from trio.testing import MockClock

from tests.integration.released_data import unpack
from trio_dynomite.config import Storage
from trio_dynomite.errors import NoRoomError
from trio_dynomite.membership.stored import encode_members
from trio_dynomite.node import ports
from trio_dynomite.node.coordinator_factory import in_memory
from trio_dynomite.node.leftovers import problem_of_all
from trio_dynomite.node.store_factory import store_maker
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.folder import converting
from trio_dynomite.storage.last_run import write_last_run
from trio_dynomite.storage.members_file import write_members
from trio_dynomite.storage.metadata import Item
from trio_dynomite.storage.rocksdb import from_snapshot
from trio_dynomite.storage.snapshotter import read_snapshot
from trio_dynomite.storage.start import BEHIND
from trio_dynomite.testing.layouts import layout
from trio_dynomite.topology.partitioner import make

NODE, PARTITIONER = "d1r1n1", make("slots", "{}")


class CrashError(Exception):
    pass


@pytest.fixture
def folder(tmp_path):
    unpack("memory", tmp_path)
    return (tmp_path / "node1").rename(tmp_path / NODE)


def settings_of(folder):
    return evolve(layout([1]), storage=Storage(path=str(folder.parent)))


def opened(folder):
    return closing(store_maker(settings_of(folder), NODE)(PARTITIONER))


def contents(store):
    metadata = [store.metadata.encoded(item) for item in Item]
    return store.key_count(0, SLOTS - 1), store.slot_digests(list(range(SLOTS))), metadata


def in_snapshot(folder):
    store = in_memory(PARTITIONER)
    assert not read_snapshot(folder, store, PARTITIONER.fingerprint, lambda event, **facts: None)
    return contents(store)


def test_snapshot_becomes_the_database_and_is_retired(folder):
    expected = in_snapshot(folder)
    assert expected[0] == 9
    assert problem_of_all(settings_of(folder)) is None

    with opened(folder) as store:
        assert contents(store) == expected
        assert store.start.is_whole
        assert not store.start.other_data
    assert not [*folder.glob("snapshot*")]


def test_snapshot_of_a_killed_node_may_lack_writes_and_has_older_members_than_its_file(folder):
    members = encode_members("local", NODE, [], founders=[7])
    write_last_run(folder, "memory", BEHIND)
    write_members(folder / "members", members)

    with opened(folder) as store:
        assert store.start.may_lack_writes
        assert store.metadata.members == members


@pytest.mark.slow
def test_crash_at_any_step_loses_nothing(tmp_path, monkeypatch):
    for last_step in count():
        unpack("memory", tmp_path / str(last_step))
        folder = (tmp_path / str(last_step) / "node1").rename(tmp_path / str(last_step) / NODE)
        expected, steps = in_snapshot(folder), iter(range(last_step))

        def crashing(act, steps=steps):
            def step(*arguments, **more):
                if next(steps, None) is None:
                    raise CrashError
                return act(*arguments, **more)

            return step

        with monkeypatch.context() as patched, suppress(CrashError):
            for name in ("rename", "replace", "unlink", "rmdir"):
                patched.setattr(os, name, crashing(getattr(os, name)))
            store_maker(settings_of(folder), NODE)
            assert last_step > 5
            return
        with opened(folder) as store:
            assert contents(store) == expected
        assert not (folder / "snapshot").exists()


def test_second_start_during_the_conversion_touches_nothing(folder, monkeypatch):
    expected, write_last_run, seconds = in_snapshot(folder), from_snapshot.write_last_run, []

    def start_again(*arguments):
        if not seconds:
            seconds.append(pool.submit(store_maker, settings_of(folder), NODE))
            assert not wait(seconds, 0.5).done
        write_last_run(*arguments)

    monkeypatch.setattr(from_snapshot, "write_last_run", start_again)
    with ThreadPoolExecutor() as pool:
        store_maker(settings_of(folder), NODE)

    with closing(seconds[0].result()(PARTITIONER)) as store:
        assert contents(store) == expected


def test_start_waits_for_a_conversion_however_long_it_takes(folder, monkeypatch):
    monkeypatch.setattr(ports, "_is_bound", lambda *address: False)

    async def start():
        with converting(folder), trio.move_on_after(100) as waiting:
            await ports.wait_free(settings_of(folder), NODE, trio.Event())
        assert waiting.cancelled_caught
        await ports.wait_free(settings_of(folder), NODE, trio.Event())

    trio.run(start, clock=MockClock(autojump_threshold=0))


def test_snapshot_stays_if_the_disk_is_full(folder, monkeypatch):
    def fail(target, copies):
        raise OSError("No space left on device")

    monkeypatch.setattr(from_snapshot, "write_copies", fail)

    with pytest.raises(NoRoomError, match="stays"):
        opened(folder)
    assert [path.name for path in folder.glob("snapshot*")] == ["snapshot"]
