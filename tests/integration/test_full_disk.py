"""A disk that is really full: writes are refused, reads work, and writes resume when there is room."""

import os
import resource
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from urllib.request import urlopen

import pytest
import redis

from tests.clusters import wait_logged, whole_log
from tests.integration.cluster import ONE, client
from tests.integration.conftest import MakeCluster
from trio_dynomite.storage.files import free_bytes
from trio_dynomite.testing.local import HOST, LocalNode, wait_until

pytestmark = pytest.mark.integration

DISK_MB = 300


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """A file system of its own; where that cannot be had, the test in `tests/unit/storage` has to do."""
    place = tmp_path / "disk"
    place.mkdir()
    mounted = subprocess.run(
        ["mount", "-t", "tmpfs", "-o", f"size={DISK_MB}m", "tmpfs", str(place)], capture_output=True
    )
    if mounted.returncode:
        pytest.skip(f"cannot mount a file system: {mounted.stderr.decode()}")
    yield place
    subprocess.run(["umount", "-l", str(place)], check=True)


def fill(place: Path, leave: int) -> Path:
    """Take all room but so many bytes."""
    filler = place / "filler"
    with filler.open("wb", buffering=0) as file:
        while (left := shutil.disk_usage(place).free - leave) > 0:
            with suppress(OSError):  # the node has just taken some of it
                file.write(b"x" * min(left, 1 << 20))
    return filler


def test_free_bytes_is_zero_on_a_disk_without_free_inodes(small_disk: Path) -> None:
    subprocess.run(["mount", "-o", "remount,nr_inodes=2", str(small_disk)], check=True)
    assert free_bytes(small_disk) == DISK_MB << 20

    (small_disk / "last").touch()

    assert free_bytes(small_disk) == 0


@pytest.mark.parametrize("engine", ["rocksdb", "redis"])
def test_writes_are_refused_before_the_disk_is_full(
    make_cluster: MakeCluster, small_disk: Path, engine: str
) -> None:
    (node,) = make_cluster({"dc1": [1]}, settings(small_disk, "128mb", engine))
    assert node.command("SET", "before", "kept") == b"OK"
    filler = fill(small_disk, 100 << 20)
    wait_refused(node)
    assert node.command("DEL", "before").args[0].startswith("MISCONF")
    assert node.command("GET", "before") == b"kept"
    assert node.info("persistence")["storage_failure"]
    filler.unlink()
    wait_until(lambda: node.command("SET", "after", "1") == b"OK", "it heals")
    log = wait_logged(node, "disk.healed")
    assert log.count("disk.full") == log.count("disk.healed") == 1


@pytest.mark.sampled
@pytest.mark.parametrize("engine", ["rocksdb", "redis"])
def test_write_that_a_full_disk_refused_is_stored_once_there_is_room(
    make_cluster: MakeCluster, small_disk: Path, engine: str
) -> None:
    (node,) = make_cluster({"dc1": [1]}, settings(small_disk, 0, engine))
    assert node.command("SET", "before", "kept") == b"OK"
    filler = fill(small_disk, 1 << 20)
    with client(node, ONE) as connected:
        for number in range(40):
            if refused(node):
                break
            with suppress(redis.ConnectionError):  # where it comes out after the turn, nobody is told
                connected.execute_command("SET", f"during:{number}", "x" * 100_000)
    wait_refused(node)
    lives = whole_log(node).count("node.state state=NORMAL")
    held = int(node.command("DBSIZE"))
    assert node.command("GET", "before") == b"kept"
    assert node.command("GET", "during:0") == b"x" * 100_000
    filler.unlink()
    wait_until(lambda: node.command("SET", "after", "1") == b"OK", "it heals")
    assert whole_log(node).count("node.state state=NORMAL") == lives == 1
    if engine == "redis":  # it can reply before it writes to its file, and with "always" a full disk ends it
        with redis.Redis(unix_socket_path=str(small_disk / node.name / "redis" / "socket")) as server:
            wait_until(lambda: not server.info("persistence")["aof_buffer_length"], "it has written")
    node.kill()
    node.start()
    node.wait_ready()
    assert int(node.command("DBSIZE")) == held + 1
    assert node.command("GET", "after") == b"1"


def test_no_write_is_acknowledged_that_the_disk_has_refused(
    make_cluster: MakeCluster, tmp_path: Path
) -> None:
    (node,) = make_cluster({"dc1": [1]}, settings(tmp_path, 0, "rocksdb"))
    resource.prlimit(node.pid, resource.RLIMIT_FSIZE, (200_000, resource.RLIM_INFINITY))
    node.command("SET", "small", "x")

    with pytest.raises(ConnectionError):
        node.command("SET", "large", "x" * 300_000)

    def answer() -> object:
        with suppress(ConnectionError):  # a turn in which the node tries its disk again ends it, too
            return node.command("SET", "small", "y")
        return None

    assert "MISCONF" in repr(answer() or answer() or answer())


@pytest.mark.parametrize("engine", ["rocksdb", "redis"])
def test_stop_fails_if_it_drops_writes_that_the_disk_has_refused(
    make_cluster: MakeCluster, small_disk: Path, engine: str
) -> None:
    (node,) = make_cluster({"dc1": [1]}, settings(small_disk, 0, engine))
    fill(small_disk, 0)

    def is_refused() -> bool:
        with client(node, ONE) as connected, suppress(redis.RedisError):
            connected.set("large", "x" * 100_000)
        return refused(node)

    wait_until(is_refused, "the disk refuses a write")

    assert node.stop() == 1, node.log_text()[-3000:]
    assert "writes that its storage has refused" in node.log_text()
    assert "Traceback" not in node.log_text()


def test_stop_fails_if_redis_has_confirmed_a_write_that_it_cannot_store(
    make_cluster: MakeCluster, small_disk: Path
) -> None:
    (node,) = make_cluster({"dc1": [1]}, settings(small_disk, 0, "redis"))
    node.command("SET", "small", "x")
    fill(small_disk, 0)
    with suppress(OSError):  # it ends the connection if the server has noticed by another write
        node.command("SET", "large", "x" * 100_000)

    assert node.stop() == 1, node.log_text()[-3000:]


def test_full_disk_is_reported_before_a_snapshot_fails(make_cluster: MakeCluster, small_disk: Path) -> None:
    (node,) = make_cluster({"dc1": [1]}, {"storage": {"path": str(small_disk), "snapshot_every": "1h"}})

    def is_reported() -> bool:
        with urlopen(f"http://{HOST}:{node.admin_port}/metrics") as metrics:
            return any([b"snapshot_lacks_room" in line and float(line.split()[-1]) for line in metrics])

    assert node.command("SET", "large", os.urandom(4 << 20)) == node.command("SAVE") == b"OK"
    assert not is_reported()
    filler = fill(small_disk, 3 << 20)
    wait_until(is_reported, "the next snapshot would not fit")
    filler.unlink()
    wait_until(lambda: not is_reported(), "there is room")


def test_a_stop_on_a_disk_that_was_filled_after_the_last_write_is_orderly(
    make_cluster: MakeCluster, small_disk: Path
) -> None:
    (node,) = make_cluster({"dc1": [1]}, settings(small_disk, 0, "rocksdb"))
    assert node.command("SET", "before", "kept") == b"OK"
    filler = fill(small_disk, 0)
    assert node.stop() == 0, node.log_text()
    filler.unlink()
    node.start()
    node.wait_ready()
    assert node.command("GET", "before") == b"kept"


def settings(place: Path, reserve: object, engine: str) -> dict[str, dict[str, object]]:
    return {"storage": {"engine": engine, "path": str(place), "reserve": reserve}}


def refused(node: LocalNode) -> bool:
    return bool(node.info("persistence")["storage_failure"])


def wait_refused(node: LocalNode) -> None:
    wait_until(lambda: "MISCONF" in repr(node.command("SET", "probe", "x")), "writes are refused")
