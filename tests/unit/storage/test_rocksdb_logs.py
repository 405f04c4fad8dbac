"""Whatever a crash does to RocksDB's logs, a node has a prefix of its writes, and notices a loss."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest
from attrs import define, evolve, field

from tests.rocks import faults
from trio_dynomite.config.settings import Settings, Storage
from trio_dynomite.node.store_factory import note_run, store_maker
from trio_dynomite.storage import last_run
from trio_dynomite.storage.rocksdb.logs import logs_in
from trio_dynomite.storage.rocksdb.opening import Tuning, open_database
from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.storage.start import Start
from trio_dynomite.testing.layouts import layout
from trio_dynomite.topology.partitioner import make

NODE, SLOTS = "d1r1n1", make("slots", "{}")
BLOCK = 32 << 10
IN_TABLES, IN_OLDER, WRITES = 2, 8, 14
"""The numbers of writes up to the end of the tables, of the older log, and of the newer."""


@define
class Crash:
    """The files at a crash in which the older log was not yet in a table."""

    folder: Path
    older: Path = field(init=False)
    newer: Path = field(init=False)
    ends: dict[int, int] = field(factory=dict)
    """For a number of writes, where the last one ends in its log."""
    sequences: dict[int, int] = field(factory=dict)

    def log_of(self, writes: int) -> Path:
        return self.older if writes <= IN_OLDER else self.newer


def key_of(number: int) -> bytes:
    return b"{cart}%02d" % number


def settings_of(folder: Path, durability: str) -> Settings:
    plain = evolve(layout([1] * 3), storage=Storage(engine="rocksdb", path=str(folder.parent)))
    return evolve(plain, rocksdb=evolve(plain.rocksdb, durability=durability))


def opened(folder: Path, durability: str) -> RocksStore:
    store = store_maker(settings_of(folder, durability), NODE)(SLOTS)
    assert isinstance(store, RocksStore)
    store.sync_now = lambda: None  # these tests say themselves what is synced
    return store


@pytest.fixture(scope="module")
def made(tmp_path_factory: pytest.TempPathFactory) -> Crash:
    running = tmp_path_factory.mktemp("running") / NODE
    crash = Crash(tmp_path_factory.mktemp("crashed") / NODE)
    with closing(opened(running, "everysec")) as store:
        for number in range(1, WRITES + 1):
            key = key_of(number)
            store.set(SLOTS.slot(key), key, (number, b"x" * 9000, 0, 0, None))
            store.commit()
            (log,) = logs_in(running)
            crash.ends[number], crash.sequences[number] = log.stat().st_size, store.disk.sequence
            if number == IN_OLDER:
                shutil.copytree(running, crash.folder)
            if number in (IN_TABLES, IN_OLDER):
                store.disk.database.flush()
        shutil.copy(log, crash.folder)
    return crash


@pytest.fixture
def crash(made: Crash, tmp_path: Path) -> Crash:
    crash = evolve(made, folder=shutil.copytree(made.folder, tmp_path / NODE))
    crash.older, crash.newer = logs_in(crash.folder)
    return crash


def note(crash: Crash, durability: str, writes: int = IN_TABLES) -> None:
    """Leave the note of a running node that has counted so many writes."""
    settings = settings_of(crash.folder, durability)
    note_run(settings, NODE, has_stopped=False, write_counter=crash.sequences[writes])


def restart(crash: Crash, durability: str) -> tuple[int, Start]:
    """The number of writes that are left, which must be the first ones."""
    with closing(opened(crash.folder, durability)) as store:
        keys = sorted(store.records[SLOTS.slot(key_of(0))])
        assert keys == [key_of(number + 1) for number in range(len(keys))]
        assert faults(store) == []
        return len(keys), store.start


@pytest.fixture
def reboot(monkeypatch: pytest.MonkeyPatch) -> Callable[[], None]:
    return lambda: monkeypatch.setattr(last_run, "boot_id", lambda: "another")


def overwrite(log: Path, at: int, data: bytes) -> None:
    with log.open("r+b") as file:
        file.seek(at)
        file.write(data)


def test_both_logs_are_replayed_after_a_kill(crash: Crash) -> None:
    note(crash, "everysec", WRITES)
    writes, start = restart(crash, "everysec")
    assert (writes, start.is_whole) == (WRITES, True)


@pytest.mark.parametrize("beyond", [0, 3, 12, 5000], ids=["between", "in header", "in sequence", "in data"])
@pytest.mark.parametrize("kept", [IN_TABLES + 1, IN_OLDER - 1, IN_OLDER + 2])
def test_power_failure_leaves_a_prefix_and_is_no_damage(
    crash: Crash, reboot: Callable[[], None], kept: int, beyond: int
) -> None:
    note(crash, "everysec")
    os.truncate(crash.log_of(kept), crash.ends[kept] + beyond)
    reboot()

    writes, start = restart(crash, "everysec")

    assert (writes, start.may_lack_writes, start.has_lost_data, start.lost_files) == (kept, True, False, "")


def zero_to_next_block(log: Path, at: int) -> None:
    overwrite(log, at, bytes(min(BLOCK - at % BLOCK, log.stat().st_size - at - 1)))


HARMS: dict[str, tuple[Callable[[Crash], object], int]] = {
    "older cut between records": (lambda crash: os.truncate(crash.older, crash.ends[5]), 5),
    "older cut in a record": (lambda crash: os.truncate(crash.older, crash.ends[5] + 50), 5),
    "older cut at a block": (lambda crash: os.truncate(crash.older, BLOCK), 5),
    "older empty": (lambda crash: os.truncate(crash.older, 0), IN_TABLES),
    "older missing": (lambda crash: crash.older.unlink(), IN_TABLES),
    "older begins with zeros": (lambda crash: zero_to_next_block(crash.older, 0), IN_TABLES),
    "older has wrong data": (lambda crash: overwrite(crash.older, crash.ends[4] + 500, b"?"), 4),
    "newer has wrong data": (lambda crash: overwrite(crash.newer, crash.ends[10] + 500, b"?"), 10),
    "newer has a wrong sequence": (lambda crash: overwrite(crash.newer, 7, b"\1"), IN_OLDER),
    "last block has zeros": (lambda crash: overwrite(crash.newer, crash.ends[12], bytes(512)), 12),
    "last block has a wrong length": (lambda crash: overwrite(crash.newer, crash.ends[12] + 5, b"\x60"), 12),
}


@pytest.mark.parametrize("harm", HARMS)
def test_damage_is_reported_with_always_also_by_a_second_start(crash: Crash, harm: str) -> None:
    note(crash, "always")
    damage, kept = HARMS[harm]
    damage(crash)

    for _ in range(2):
        writes, start = restart(crash, "always")
        assert (writes, start.may_lack_writes, bool(start.lost_files)) == (kept, True, True)


@pytest.mark.parametrize(
    ("durability", "counted", "has_rebooted", "is_reported"),
    [
        ("everysec", IN_TABLES, False, True),
        ("everysec", IN_OLDER, True, True),
        ("none", WRITES, False, True),
        ("none", WRITES, True, False),
    ],
)
def test_only_a_power_failure_explains_a_loss_and_only_of_unsynced_writes(
    crash: Crash,
    reboot: Callable[[], None],
    durability: str,
    counted: int,
    has_rebooted: bool,
    is_reported: bool,
) -> None:
    note(crash, durability, counted)
    os.truncate(crash.older, crash.ends[5])
    if has_rebooted:
        reboot()

    writes, start = restart(crash, durability)

    assert (writes, start.may_lack_writes, bool(start.lost_files)) == (5, True, is_reported)


def test_everysec_counts_only_synced_writes(tmp_path: Path) -> None:
    with closing(opened(tmp_path / NODE, "everysec")) as store:
        before = store.write_counter
        store.metadata.keep_libraries(b"new")
        store.commit()
        assert store.write_counter == before
    assert store.write_counter > before


def test_zeros_after_the_last_record_are_no_damage(crash: Crash) -> None:
    note(crash, "always", WRITES)
    os.truncate(crash.newer, 3 * BLOCK)
    writes, start = restart(crash, "always")
    assert (writes, start.is_whole) == (WRITES, True)


@pytest.mark.parametrize("left", [b"", bytes(100) + b"rest", b"garbage" * 100], ids=len)
def test_a_torn_log_that_is_in_the_tables_costs_nothing(crash: Crash, left: bytes) -> None:
    note(crash, "always", WRITES)
    (crash.folder / "000001.log").write_bytes(left)
    writes, start = restart(crash, "always")
    assert (writes, start.is_whole) == (WRITES, True)


def test_a_copy_with_a_hole_is_refused_for_reading_and_stays_as_it_is(crash: Crash) -> None:
    os.truncate(crash.older, crash.ends[5])
    with pytest.raises(OSError, match="writes are missing"):
        open_database(str(crash.folder), Tuning(), is_read_only=True)
    assert crash.newer.stat().st_size == crash.ends[WRITES]


def test_the_logs_of_another_process_are_not_cut(crash: Crash) -> None:
    os.truncate(crash.older, crash.ends[5])
    hold = "import fcntl; fcntl.lockf(lock := open('LOCK', 'w'), fcntl.LOCK_EX); print(flush=True); input()"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen([sys.executable, "-c", hold], cwd=crash.folder, **pipes) as other:
        other.stdout.readline()
        with pytest.raises(OSError, match="another process"):
            open_database(str(crash.folder), Tuning())
        other.communicate(b"\n")
    assert crash.newer.stat().st_size == crash.ends[WRITES]
