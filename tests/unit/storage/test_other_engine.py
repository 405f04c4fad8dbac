"""A node notices files of another storage engine in its directory, and files that may lack writes."""

import shutil
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from attrs import evolve

from trio_dynomite.config.settings import Settings, Storage
from trio_dynomite.errors import ConfigError, NoRoomError
from trio_dynomite.membership.stored import encode_members
from trio_dynomite.model import Endpoint
from trio_dynomite.node.leftovers import problem_of_all
from trio_dynomite.node.store_factory import note_run, store_maker
from trio_dynomite.storage import last_run, members_file
from trio_dynomite.testing.layouts import layout
from trio_dynomite.topology.partitioner import make

NODE = "d1r1n1"
MEMBERS = encode_members("demo", NODE, [])
SLOTS = make("slots", "{}")


def with_storage(racks: int, storage: Storage) -> Settings:
    return evolve(layout([1] * racks), storage=storage)


@pytest.mark.parametrize(
    ("engine", "problem"),
    [
        ("rocksdb", "the engine 'rocksdb' cannot read"),
        ("memory", "is not read without storage.snapshot_every"),
    ],
)
def test_single_node_refuses_to_start_with_a_snapshot_that_its_engine_ignores(
    tmp_path: Path, engine: str, problem: str
) -> None:
    (tmp_path / NODE).mkdir()
    (tmp_path / NODE / "snapshot").touch()

    with pytest.raises(ConfigError, match=f"holds a snapshot, which {problem}"):
        store_maker(with_storage(1, Storage(engine=engine, path=str(tmp_path))), NODE)


def test_cluster_gets_advice_if_no_node_can_read_its_files(tmp_path: Path) -> None:
    settings = with_storage(3, Storage(engine="redis", path=str(tmp_path)))
    for node in settings.nodes:
        assert problem_of_all(settings) is None
        (tmp_path / node.name).mkdir()
        (tmp_path / node.name / "snapshot").touch()

    assert "--set storage.path=" in str(problem_of_all(settings))
    assert (
        problem_of_all(with_storage(3, Storage(engine="memory", path=str(tmp_path), snapshot_every=1.0)))
        is None
    )


@pytest.mark.parametrize(("racks", "accept_loss"), [(3, False), (1, True)])
def test_store_reports_leftover_rocksdb_files_unless_accept_loss_is_set(
    tmp_path: Path, racks: int, accept_loss: bool
) -> None:
    before = store_maker(with_storage(racks, Storage(engine="rocksdb", path=str(tmp_path))), NODE)(SLOTS)
    before.close()
    settings = with_storage(racks, Storage(engine="memory", path=str(tmp_path), accept_loss=accept_loss))

    assert not before.start.other_data
    assert ("holds a RocksDB" in store_maker(settings, NODE)(SLOTS).start.other_data) is not accept_loss


def external(settings: Settings) -> Settings:
    redis = evolve(settings.redis, address=Endpoint(host="127.0.0.1", port=6379))
    return evolve(settings, storage=evolve(settings.storage, engine="redis"), redis=redis)


def test_an_external_redis_does_not_replace_the_files_of_a_managed_one(tmp_path: Path) -> None:
    managed = with_storage(1, Storage(engine="redis", path=str(tmp_path)))
    (tmp_path / NODE / "redis" / "appendonlydir").mkdir(parents=True)
    assert "holds the append-only files" in store_maker(external(managed), NODE)(SLOTS).start.other_data

    note_run(managed, NODE, has_stopped=True)

    with pytest.raises(ConfigError, match="holds the append-only files"):
        store_maker(external(managed), NODE)


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["memory", "redis", "rocksdb"])
def test_a_node_remembers_that_its_data_is_in_an_external_redis(tmp_path: Path, engine: str) -> None:
    alone, replicated = (with_storage(racks, Storage(engine=engine, path=str(tmp_path))) for racks in (1, 3))
    note_run(external(alone), NODE, has_stopped=False)
    assert not store_maker(external(alone), NODE)(SLOTS).start.may_lack_writes

    with pytest.raises(ConfigError, match="in an external Redis"):
        store_maker(alone, NODE)
    store = store_maker(replicated, NODE)(SLOTS)
    store.close()
    assert store.start.is_superseded


@pytest.mark.slow
@pytest.mark.parametrize(("database", "port"), [(1, 6379), (0, 6380)])
def test_a_node_remembers_in_which_external_redis_its_data_is(
    tmp_path: Path, database: int, port: int
) -> None:
    before = external(with_storage(1, Storage(engine="memory", path=str(tmp_path))))
    redis = evolve(before.redis, database=database, address=Endpoint(host="127.0.0.1", port=port))
    after = evolve(before, redis=redis)
    note_run(before, NODE, has_stopped=True)

    store = store_maker(after, NODE)(SLOTS)

    assert "was in database 0 of 127.0.0.1:6379" in store.start.other_data
    assert not store.start.is_superseded, "the data may have moved, too"
    assert not store_maker(before, NODE)(SLOTS).start.other_data
    note_run(after, NODE, has_stopped=False)
    assert not store_maker(after, NODE)(SLOTS).start.other_data


def test_snapshot_counts_as_outdated_after_a_run_without_snapshots(tmp_path: Path) -> None:
    settings = with_storage(3, Storage(engine="memory", path=str(tmp_path), snapshot_every=1.0))
    (tmp_path / NODE).mkdir()
    note_run(with_storage(3, Storage(engine="memory", path=str(tmp_path))), NODE, has_stopped=True)

    assert store_maker(settings, NODE)(SLOTS).start.may_lack_writes


def test_switch_back_to_an_engine_with_older_files_is_noticed(tmp_path: Path) -> None:
    on_disk = Storage(engine="rocksdb", path=str(tmp_path))
    store_maker(with_storage(3, on_disk), NODE)(SLOTS).close()
    (tmp_path / NODE / "snapshot").touch()
    note_run(
        with_storage(3, Storage(engine="memory", path=str(tmp_path), snapshot_every=1.0)),
        NODE,
        has_stopped=True,
    )

    with pytest.raises(ConfigError, match="holds a snapshot"):
        store_maker(with_storage(1, on_disk), NODE)
    store = store_maker(with_storage(3, on_disk), NODE)(SLOTS)
    store.close()
    assert store.start.is_superseded
    assert store.start.may_lack_writes


@pytest.mark.slow
@pytest.mark.parametrize(
    ("engine", "durability", "ending", "may_lack_writes"),
    [
        ("memory", "everysec", "stop", False),
        ("memory", "everysec", "kill", True),
        ("rocksdb", "everysec", "kill", False),
        ("rocksdb", "everysec", "power cut", True),
        ("rocksdb", "always", "power cut", False),
        ("rocksdb", "always", "damaged note", True),
    ],
)
def test_store_knows_whether_the_last_run_may_have_lost_writes(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    engine: str,
    durability: str,
    ending: str,
    may_lack_writes: bool,
) -> None:
    settings = with_storage(3, Storage(engine=engine, path=str(tmp_path), snapshot_every=engine == "memory"))
    settings = evolve(settings, rocksdb=evolve(settings.rocksdb, durability=durability))
    first = store_maker(settings, NODE)(SLOTS)
    first.close()
    note_run(settings, NODE, has_stopped=ending == "stop")
    if ending == "damaged note":
        (tmp_path / NODE / last_run.LAST_RUN).write_bytes(b"")
    elif ending != "kill":
        monkeypatch.setattr(last_run, "boot_id", lambda: "another")

    second = store_maker(settings, NODE)(SLOTS)
    second.close()

    assert (first.start.may_lack_writes, second.start.may_lack_writes) == (False, may_lack_writes)


@pytest.mark.parametrize(
    ("before", "after", "write_counter"),
    [
        ({"address": "one:1"}, {}, 7),
        ({"address": "one:1"}, {"database": 1}, 0),
        ({"append_only": "everysec"}, {}, 7),
        ({"append_only": "no"}, {}, 0),
    ],
)
def test_restarted_redis_store_gets_the_saved_members_and_the_expected_flush_marker(
    tmp_path: Path, before: dict[str, Any], after: dict[str, Any], write_counter: int
) -> None:
    settings = with_storage(3, Storage(engine="redis", path=str(tmp_path)))
    settings = evolve(settings, redis=evolve(settings.redis, **before))
    (tmp_path / NODE).mkdir()
    store_maker(settings, NODE)(SLOTS).metadata.keep_members(MEMBERS)
    note_run(settings, NODE, has_stopped=True, write_counter=7)

    store = store_maker(evolve(settings, redis=evolve(settings.redis, **after)), NODE)(SLOTS)

    assert store.start.write_counter == write_counter
    assert store.start.members == (b"" if before.get("append_only") == "no" else MEMBERS)


@pytest.mark.parametrize("has_snapshot", [False, True])
def test_saved_member_list_is_dropped_by_a_run_that_keeps_no_data(tmp_path: Path, has_snapshot: bool) -> None:
    before = with_storage(3, Storage(engine="memory", path=str(tmp_path), snapshot_every=1.0))
    store_maker(before, NODE)(SLOTS).metadata.keep_members(MEMBERS)
    if has_snapshot:
        (tmp_path / NODE / "snapshot").touch()

    store_maker(with_storage(3, Storage(engine="memory", path=str(tmp_path))), NODE)(
        SLOTS
    ).metadata.keep_members(MEMBERS)

    assert store_maker(before, NODE)(SLOTS).metadata.members == (MEMBERS if has_snapshot else b"")


@pytest.mark.parametrize("storage", [Storage(engine="memory", snapshot_every=1.0), Storage(engine="redis")])
def test_members_are_remembered_after_a_change_of_the_engine(tmp_path: Path, storage: Storage) -> None:
    members = encode_members("demo", NODE, [], is_beside_disks=True)
    store_maker(with_storage(3, Storage(engine="memory", path=str(tmp_path))), NODE)(
        SLOTS
    ).metadata.keep_members(members)

    store = store_maker(with_storage(3, evolve(storage, path=str(tmp_path))), NODE)(SLOTS)

    assert (store.start.has_lost_data, store.last_members) == (True, members)


def test_members_file_is_deleted_once_no_node_has_a_disk_despite_an_old_snapshot(tmp_path: Path) -> None:
    store = store_maker(with_storage(3, Storage(engine="memory", path=str(tmp_path))), NODE)(SLOTS)
    store.metadata.keep_members(encode_members("demo", NODE, [], is_beside_disks=True))
    (tmp_path / NODE / "snapshot").touch()

    store.metadata.keep_members(MEMBERS)

    assert not (tmp_path / NODE / "members").exists()


def test_remembered_members_stay_if_the_disk_is_full(tmp_path: Path, monkeypatch) -> None:
    make = store_maker(with_storage(3, Storage(engine="memory", path=str(tmp_path))), NODE)
    store, members = make(SLOTS), encode_members("demo", NODE, [], is_beside_disks=True)
    store.metadata.keep_members(members)
    monkeypatch.setattr(members_file, "write_checked", Mock(side_effect=OSError("No space left")))

    store.metadata.keep_members(members)

    assert (store.health.members_failure, make(SLOTS).last_members) == ("No space left", members)


def test_node_in_memory_refuses_a_damaged_file_of_members(tmp_path: Path) -> None:
    (tmp_path / NODE).mkdir()
    (tmp_path / NODE / "members").write_bytes(b"damaged")

    with pytest.raises(ConfigError, match="Delete the file, and start this node while the others run"):
        store_maker(with_storage(3, Storage(engine="memory", path=str(tmp_path))), NODE)(SLOTS)


@pytest.mark.parametrize("engine", ["memory", "redis"])
@pytest.mark.parametrize("is_beside_disks", [True, False])
def test_node_without_persistence_saves_its_members_only_if_other_nodes_have_disks(
    tmp_path: Path, engine: str, is_beside_disks: bool
) -> None:
    settings = with_storage(3, Storage(engine=engine, path=str(tmp_path)))
    settings = evolve(settings, redis=evolve(settings.redis, append_only="no"))
    members = encode_members("demo", NODE, [], is_beside_disks=is_beside_disks)
    store_maker(settings, NODE)(SLOTS).metadata.keep_members(members)
    note_run(settings, NODE, has_stopped=True)

    store = store_maker(settings, NODE)(SLOTS)

    assert (tmp_path / NODE).exists() is is_beside_disks
    assert store.last_members == (members if is_beside_disks else b"")


@pytest.mark.parametrize(("append_only", "may_lack_writes"), [("everysec", True), ("always", False)])
def test_a_redis_that_is_killed_with_its_node_may_have_lost_writes(
    tmp_path: Path, append_only: str, may_lack_writes: bool
) -> None:
    settings = with_storage(3, Storage(engine="redis", path=str(tmp_path)))
    settings = evolve(settings, redis=evolve(settings.redis, append_only=append_only))
    (tmp_path / NODE).mkdir()
    note_run(settings, NODE, has_stopped=False)

    assert store_maker(settings, NODE)(SLOTS).start.may_lack_writes is may_lack_writes


def test_damage_of_a_rocksdb_is_remembered_after_a_restart(tmp_path: Path) -> None:
    settings, found = with_storage(1, Storage(engine="rocksdb", path=str(tmp_path))), []
    for _ in range(2):
        store = store_maker(settings, NODE)(SLOTS)
        found.append(store.health.damage)
        store.health.keep_damage("Corruption")
        store.close()
    assert found == ["", "Corruption"]


@pytest.mark.slow
@pytest.mark.parametrize("durability", ["always", "none"])
@pytest.mark.parametrize("fault", ["none", "torn end", "flipped bit", "cut", "deleted"])
def test_rocksdb_store_detects_writes_lost_from_its_write_ahead_log(
    tmp_path: Path, durability: str, fault: str
) -> None:
    def settings(path: str) -> Settings:
        plain = with_storage(3, Storage(engine="rocksdb", path=str(tmp_path / path)))
        return evolve(plain, rocksdb=evolve(plain.rocksdb, durability=durability))

    first = store_maker(settings("running"), NODE)(SLOTS)
    first.sync_now = lambda: None  # it is told below what is synced
    first.metadata.keep_members(MEMBERS)
    for number in range(100):
        first.set(SLOTS.slot(b"key"), b"key", (number + 1, b"x" * 1000, 0, 0, None))
        first.commit()
        if number == (0 if fault == "flipped bit" else 90):
            first.synced(first.begin_sync(), 0.0, None)
            note_run(settings("running"), NODE, has_stopped=False, write_counter=first.write_counter)
    (log,) = shutil.copytree(tmp_path / "running", tmp_path / "killed").glob("*/*.log")
    first.close()
    data = bytearray(log.read_bytes())
    data[50_000] ^= fault == "flipped bit"
    log.write_bytes(data[: {"torn end": -10, "cut": 50_000}.get(fault)])
    if fault == "deleted":
        log.unlink()

    second = store_maker(settings("killed"), NODE)(SLOTS)
    second.close()

    assert second.last_members == MEMBERS
    assert (
        second.start.may_lack_writes == bool(second.start.lost_files) == (fault not in ("none", "torn end"))
    )


def test_database_that_is_reopened_without_its_latest_commits_ends_the_node(tmp_path: Path) -> None:
    store = store_maker(with_storage(3, Storage(engine="rocksdb", path=str(tmp_path))), NODE)(SLOTS)
    store.disk.recover()
    store.disk.sequence += 1

    with pytest.raises(NoRoomError, match="has lost writes"):
        store.disk.recover()


def test_store_notices_a_missing_snapshot_also_at_later_starts(tmp_path: Path) -> None:
    settings = with_storage(3, Storage(engine="memory", path=str(tmp_path), snapshot_every=1.0))

    def has_lost_data() -> bool:
        note_run(settings, NODE, has_stopped=False)
        (tmp_path / NODE / "snapshot").unlink(missing_ok=True)
        return store_maker(settings, NODE)(SLOTS).start.has_lost_data

    assert [has_lost_data(), has_lost_data()] == [False, False]
    (tmp_path / NODE / "snapshot").touch()
    assert [has_lost_data(), has_lost_data()] == [True, True]


@pytest.mark.parametrize(("founders", "has_lost"), [((), False), ((7,), True)])
def test_kill_before_the_first_snapshot_is_a_loss_once_the_cluster_has_its_id(
    tmp_path: Path, founders: tuple[int, ...], has_lost: bool
) -> None:
    settings = with_storage(3, Storage(engine="memory", path=str(tmp_path), snapshot_every=1.0))
    store_maker(settings, NODE)(SLOTS).metadata.keep_members(encode_members("demo", NODE, [], b"", founders))
    note_run(settings, NODE, has_stopped=False)

    start = store_maker(settings, NODE)(SLOTS).start

    assert (start.has_lost_data, start.is_unsaved, start.lost_files) == (has_lost, has_lost, "")


def test_rocksdb_without_its_current_file_is_refused_and_keeps_its_data(tmp_path: Path) -> None:
    settings = with_storage(3, Storage(engine="rocksdb", path=str(tmp_path)))
    first = store_maker(settings, NODE)(SLOTS)
    first.metadata.keep_members(MEMBERS)
    first.close()
    (tmp_path / NODE / "CURRENT").unlink()

    for _ in range(2):
        with pytest.raises(ConfigError, match="no file CURRENT"):
            store_maker(settings, NODE)(SLOTS)
    (tmp_path / NODE / "CURRENT").write_text(max(tmp_path.glob("*/MANIFEST*")).name + "\n")

    second = store_maker(settings, NODE)(SLOTS)
    second.close()
    assert second.metadata.members == MEMBERS
