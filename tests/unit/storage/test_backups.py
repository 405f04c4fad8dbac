"""Backups: whole, and where they are wanted, also on another file system."""

import os
import tempfile
from collections.abc import Iterator
from functools import partial
from itertools import count
from pathlib import Path
from unittest.mock import Mock

import pytest
import trio
from rocksdict import Checkpoint

from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.backup_names import backups_in, keys_in, why_no_newest, write_keys
from trio_dynomite.storage.rocksdb.backups import Backups
from trio_dynomite.storage.rocksdb.store import open_store

MEMORY = Path("/dev/shm")

backups_of = partial(Backups, is_complete=lambda: True, ids=lambda: (0,))


@pytest.fixture(params=["beside", "on another file system"])
def folder(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Path]:
    if request.param == "beside":
        yield tmp_path / "backups"
        return
    if not MEMORY.is_dir() or MEMORY.stat().st_dev == tmp_path.stat().st_dev:
        pytest.skip("there is no other file system")
    with tempfile.TemporaryDirectory(dir=MEMORY) as path:
        yield Path(path)


async def test_backup_has_committed_data_and_leaves_no_temporary_files(tmp_path: Path, folder: Path) -> None:
    store = open_store(str(tmp_path / "node"), lambda key: 7, "slots")
    for number in range(3):
        store.put(7, b"key", number + 1, b"%d" % number, 0)
        store.commit()
        backups = backups_of(store=store, folder=folder, kept=2, turn=lambda act: act(), log=print)
        await backups.make(number)
    store.close()

    kept = backups_in(folder)
    assert len(kept) == 2
    assert {*os.listdir(tmp_path)} - {folder.name} == {"node"}
    copy = open_store(str(kept[-1]), lambda key: 7, "slots")
    assert copy.records[7][b"key"][1] == b"2"
    copy.close()


async def test_last_backup_ignores_other_directory_entries(tmp_path: Path) -> None:
    folder, others = tmp_path / "backups", {"2020-archive", "before-upgrade", "lost+found", "upload.tmp"}
    for name in (*others, "20990101T000000.000Z"):  # by a clock that was ahead
        (folder / name).mkdir(parents=True)
    store = open_store(str(tmp_path / "node"), lambda key: 7, "slots")
    backups = backups_of(store=store, folder=folder, kept=1, turn=print, log=print)
    made = Path((await backups.make(1000))["path"])
    store.close()

    assert backups_in(folder) == [made] == [folder / "20990101T000000.001Z"]
    assert set(os.listdir(folder)) == {*others, made.name}


def test_age_of_a_backup_is_taken_from_its_directory_name(tmp_path: Path) -> None:
    (tmp_path / "backups" / "19700101T000001.234Z").mkdir(parents=True)
    store = open_store(str(tmp_path / "node"), lambda key: 7, "slots")
    assert (
        backups_of(store=store, folder=tmp_path / "backups", kept=1, turn=print, log=print).saved_ms == 1234
    )
    store.close()


def test_backup_is_overdue_only_if_there_is_an_old_one(tmp_path: Path) -> None:
    store = open_store(str(tmp_path / "node"), lambda key: 7, "slots")
    backups = backups_of(store=store, folder=tmp_path / "none", kept=2, max_age_s=10, turn=print, log=print)
    assert not backups.is_overdue(60_000, 0)
    backups.saved_ms = 1000
    assert [backups.is_overdue(now_ms, now_ms) for now_ms in (11_000, 11_001)] == [False, True]
    backups.max_age_s = 0
    assert not backups.is_overdue(60_000, 0)
    store.close()


async def test_backup_of_damaged_data_fails_and_keeps_the_older_backups(tmp_path: Path, folder: Path) -> None:
    store = open_store(str(tmp_path / "node"), lambda key: 7, "slots")
    backups = backups_of(store=store, folder=folder, kept=1, turn=print, log=print)
    await backups.make(0)
    good, store.health.damage = backups_in(folder), "Corruption"
    with pytest.raises(UnreadableError, match="is damaged"):
        await backups.make(1)
    store.close()
    assert backups_in(folder) == good


async def test_backup_of_a_node_with_incomplete_data_keeps_the_older_backups(
    tmp_path: Path, folder: Path
) -> None:
    store = open_store(str(tmp_path / "node"), lambda key: 7, "slots")
    backups = backups_of(store=store, folder=folder, kept=1, turn=print, log=print)
    await backups.make(0)
    backups.is_complete = lambda: False
    await backups.make(1)
    store.close()
    assert len(backups_in(folder)) == 2


async def test_empty_backups_replace_none_with_keys_and_are_not_taken_silently(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    store, folder = open_store(str(tmp_path / "node"), lambda key: 7, "slots"), tmp_path / "backups"
    monkeypatch.setattr(type(store), "key_count", Mock(side_effect=[9, 8, 0, 0, 0]))
    backups = backups_of(store=store, folder=folder, kept=2, turn=print, log=Mock())
    for _ in range(5):
        await backups.take()
    store.close()

    assert [*map(keys_in, backups_in(folder))] == [9, 8, 0, 0]
    assert f"has no keys, but {backups_in(folder)[1]} has" in str(why_no_newest(folder))


@pytest.mark.parametrize(("newest", "is_doubtful"), [(1, True), (999, True), (1000, False)])
def test_a_backup_from_after_a_loss_is_not_taken_silently(
    tmp_path: Path, newest: int, is_doubtful: bool
) -> None:
    for name, keys in (("20270101T000000.000Z", 2000), ("20270102T000000.000Z", newest)):
        (tmp_path / name).mkdir()
        write_keys(tmp_path / name, keys)

    assert ("20270101T000000.000Z has 2,000" in str(why_no_newest(tmp_path))) is is_doubtful


@pytest.mark.parametrize(("ids", "stays"), [({1}, True), ({1, 0}, False)], ids=["wiped", "upgraded"])
@pytest.mark.parametrize("has_ids", [True, False])
async def test_backup_rotation_deletes_only_backups_of_the_same_data(
    tmp_path: Path, ids: set[int], stays: bool, has_ids: bool
) -> None:
    store, folder = open_store(str(tmp_path / "node"), lambda key: 7, "slots"), tmp_path / "backups"
    backups = backups_of(store=store, folder=folder, kept=1, turn=print, log=print)
    former = Path((await backups.make(0))["path"])
    if not has_ids:
        (former / "ids").unlink()
    backups.ids = lambda: ids
    await backups.make(1)
    newest = Path((await backups.make(2))["path"])
    store.close()

    assert backups_in(folder) == [former] * stays + [newest]
    assert (f"{newest} does not continue {former}" in str(why_no_newest(folder))) is stays


def test_a_backup_is_due_once_in_each_interval_if_the_node_has_its_data(tmp_path: Path) -> None:
    store = open_store(str(tmp_path / "node"), lambda key: 7, "slots")
    backups = backups_of(store=store, folder=tmp_path / "none", kept=2, every_s=100, turn=print, log=print)
    assert backups.is_due(150_000)
    assert [backups.is_overdue(now_ms, 0) for now_ms in (260_000, 260_001)] == [False, True]
    backups.saved_ms = 150_000
    assert [backups.is_due(now_ms) for now_ms in (199_999, 200_000)] == [False, True]
    backups.is_complete = lambda: False
    assert not backups.is_due(200_000)
    store.close()


async def test_backup_flushes_all_memtables_before_its_checkpoint_despite_busy_writers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It would hold up the whole node meanwhile."""
    store = open_store(str(tmp_path / "node"), lambda key: 7, "slots")
    database, stamps, released = store.disk.database, count(1), list[None]()
    unflushed: list[int] = []

    def write() -> None:
        store.recover(0.0)
        if store.when_writable(lambda: released.append(None)):
            store.put(7, b"key", next(stamps), b"value", 0)
            store.commit()

    def flush() -> None:
        database.flush()
        trio.from_thread.run_sync(write)

    def checkpoint(_: object) -> Checkpoint:
        unflushed.append(database.property_int_value("rocksdb.num-entries-active-mem-table"))
        return Checkpoint(database)

    store.disk.database = Mock(wraps=database, flush=flush)
    monkeypatch.setattr("trio_dynomite.storage.rocksdb.backups.Checkpoint", checkpoint)
    await backups_of(store=store, folder=tmp_path / "backups", kept=1, turn=print, log=print).make(1)
    store.recover(0.0)

    assert (unflushed, len(released), store.is_congested) == ([0], 1, False)
    store.close()
