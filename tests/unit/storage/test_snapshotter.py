"""The task that makes snapshots: whole files or none, in slices, and what it says of them."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import trio

from tests.unit.storage.snapshot_subject import PARTITIONER, known, small
from trio_dynomite.errors import ConfigError
from trio_dynomite.node.coordinator_factory import in_memory
from trio_dynomite.storage import files
from trio_dynomite.storage.folder import SNAPSHOT
from trio_dynomite.storage.members_file import MEMBERS
from trio_dynomite.storage.snapshotter import DAMAGED, Snapshotter, restored
from trio_dynomite.storage.store import Store


def snapshotter(
    folder: Path, every_s: float = 1000.0
) -> tuple[Snapshotter, list[tuple[str, dict[str, Any]]]]:
    notes: list[tuple[str, dict[str, Any]]] = []

    def log(event: str, **facts: Any) -> None:
        notes.append((event, facts))

    def turn(act: Callable[[], None]) -> None:
        act()

    made = Snapshotter(
        is_catching_up=lambda: False,
        store=small(),
        folder=folder,
        node="n1",
        partitioner=PARTITIONER.fingerprint,
        every_s=every_s,
        turn=turn,
        log=log,
    )
    return made, notes


def again(folder: Path) -> tuple[Store, list[str]]:
    events: list[str] = []
    store = restored(
        folder,
        lambda: in_memory(PARTITIONER),
        PARTITIONER.fingerprint,
        lambda event, **_: events.append(event),
    )
    return store, events


async def test_saved_data_is_loaded_again(tmp_path: Path) -> None:
    made, notes = snapshotter(tmp_path / "new")
    made.store.metadata.keep_libraries(b"functions")
    made.store.metadata.uncommitted = lambda: b"keys"
    await made.take()
    store, events = again(tmp_path / "new")
    assert (store.metadata.libraries, store.metadata.uncommitted()) == (b"functions", b"keys")
    assert known(store) == known(made.store)
    assert (made.saves, made.failure, made.is_running, events) == (1, None, False, ["snapshot.restored"])
    assert [event for event, _ in notes] == ["snapshot.made"]
    assert os.listdir(tmp_path / "new") == [SNAPSHOT]
    assert snapshotter(tmp_path / "new")[0].saved_ms > 0


async def test_node_without_a_snapshot_file_starts_empty_and_logs_nothing(tmp_path: Path) -> None:
    store, events = again(tmp_path)
    assert (known(store), events, store.start.has_lost_data) == ({}, [], False)


async def test_a_damaged_snapshot_is_set_aside(tmp_path: Path) -> None:
    made, _ = snapshotter(tmp_path)
    await made.take()
    data = bytearray((tmp_path / SNAPSHOT).read_bytes())
    data[len(data) // 2] ^= 1
    (tmp_path / SNAPSHOT).write_bytes(data)
    store, events = again(tmp_path)
    assert (known(store), events) == ({}, ["snapshot.refused"])
    assert (tmp_path / DAMAGED).read_bytes() == bytes(data)
    later, events = again(tmp_path)
    assert (store.start.has_lost_data, later.start.has_lost_data, events) == (True, True, [])


async def test_a_snapshot_of_another_partitioner_stays_and_stops_the_start(tmp_path: Path) -> None:
    made, _ = snapshotter(tmp_path)
    made.partitioner = "murmur/{}"
    await made.take()
    with pytest.raises(ConfigError, match="change the setting back"):
        again(tmp_path)
    assert os.listdir(tmp_path) == [SNAPSHOT]


async def test_an_unreadable_snapshot_stays_and_stops_the_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def denied(*_: object, **__: object) -> None:  # root could read a file of any mode
        raise PermissionError(13, "Permission denied")

    await snapshotter(tmp_path)[0].take()
    with monkeypatch.context() as patch:
        patch.setattr(Path, "open", denied)
        with pytest.raises(ConfigError, match="Permission denied"):
            again(tmp_path)
    assert os.listdir(tmp_path) == [SNAPSHOT]


async def test_a_failed_snapshot_leaves_the_last_and_notifies_waiters(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    made, notes = snapshotter(tmp_path)
    await made.take()
    before = (tmp_path / SNAPSHOT).read_bytes()

    def full(self: files.WholeFile, data: bytes) -> None:
        raise OSError(28, "No space left on device")

    told: list[str | None] = []
    made.want(told.append)
    with monkeypatch.context() as patch:
        patch.setattr(files.WholeFile, "write", full)
        await made.take()
    assert told == ["[Errno 28] No space left on device"] == [made.failure]
    assert notes[-1][0] == "snapshot.failed"
    assert (tmp_path / SNAPSHOT).read_bytes() == before
    assert os.listdir(tmp_path) == [SNAPSHOT]
    made.want(told.append)
    await made.take()
    assert told[1:] == [None]


async def test_a_cancelled_snapshot_leaves_the_previous_one(tmp_path: Path) -> None:
    made, notes = snapshotter(tmp_path)
    await made.take()
    before = (tmp_path / SNAPSHOT).read_bytes()
    with trio.CancelScope() as scope:
        scope.cancel()
        await made.last()
    assert scope.cancelled_caught
    assert notes[-1][0] == "snapshot.given_up"
    assert ((tmp_path / SNAPSHOT).read_bytes(), os.listdir(tmp_path)) == (before, [SNAPSHOT])
    assert not made.is_running


async def test_snapshot_is_made_at_its_interval(tmp_path: Path) -> None:
    made, _ = snapshotter(tmp_path, every_s=0.01)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(made.run)
        with trio.fail_after(30):
            while made.saves < 3:
                made.store.metadata.keep_libraries(b"%d" % made.saves)
                await trio.sleep(0.005)
        nursery.cancel_scope.cancel()


async def test_snapshot_is_made_on_request(tmp_path: Path) -> None:
    made, _ = snapshotter(tmp_path)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(made.run)
        for count in (1, 2):
            told = trio.Event()
            made.want(lambda failure, told=told: told.set())  # type: ignore[misc]
            with trio.fail_after(30):
                await told.wait()
            assert made.saves == count
        nursery.cancel_scope.cancel()


def test_members_file_survives_a_restart_and_its_damage_is_reported(tmp_path: Path) -> None:
    again(tmp_path)[0].metadata.keep_members(b"three nodes")
    store, events = again(tmp_path)
    assert (store.metadata.members, events) == (b"three nodes", [])

    path = tmp_path / MEMBERS
    path.write_bytes(path.read_bytes()[:-1])
    store, events = again(tmp_path)
    assert (store.metadata.members, events) == (b"", ["members.file_failed"])
    assert "checksum" in store.health.members_failure


async def test_a_snapshot_writes_the_file_of_members_that_had_failed(tmp_path: Path) -> None:
    made, _ = snapshotter(tmp_path)
    made.store, _ = again(tmp_path)
    (tmp_path / MEMBERS).mkdir()
    made.store.metadata.keep_members(b"three nodes")
    assert made.store.health.members_failure

    (tmp_path / MEMBERS).rmdir()
    await made.take()

    assert (made.store.health.members_failure, (tmp_path / MEMBERS).read_bytes()[4:]) == ("", b"three nodes")


async def test_no_snapshot_is_due_until_the_data_changes_or_the_file_is_gone(tmp_path: Path) -> None:
    made, _ = snapshotter(tmp_path, every_s=0.001)

    for change in (lambda: made.store.flush(0, 0, 1 << 90), (tmp_path / "snapshot").unlink):
        await made.take()
        with trio.move_on_after(0.1) as unchanged:
            await made.wait_due()
        change()
        await made.wait_due()

        assert unchanged.cancelled_caught
