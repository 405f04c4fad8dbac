"""Real nodes lose power: they start again with only what had reached the block device.

Their files are on an ext4 image. A cut kills the nodes, and copies the image while it is still mounted.
"""

import shutil
import subprocess
import threading
from collections.abc import Iterator
from contextlib import suppress
from itertools import count
from pathlib import Path

import pytest
import redis
from attrs import define

from tests.clusters import whole_log
from tests.integration import forking
from tests.integration.cluster import QUORUM, Writers, assert_kept, client, set_all
from tests.integration.conftest import MakeCluster
from trio_dynomite.testing.local import LocalCluster, LocalNode, wait_until
from trio_dynomite.testing.sections import QUICK

pytestmark = [pytest.mark.integration, pytest.mark.thorough]

SINGLE = {"dc1": [1]}
VALUES = {f"key{number}": b"%d" % number * 100 for number in range(500)}
LIBRARY = "#!lua name=kept\nredis.register_function('one', function() return 1 end)"
_MOUNT = "loop,noauto_da_alloc,commit=600"
"""By default, ext4 makes up for a missing sync before a rename, and syncs its journal every 5 s."""


def system(*words: str | Path) -> None:
    subprocess.run(words, check=True, capture_output=True)


@define
class Disk:
    """A mounted image."""

    image: Path
    path: Path

    def mount(self) -> None:
        system("mount", "-o", _MOUNT, self.image, self.path)

    def cut(self, cluster: LocalCluster) -> None:
        """Kill the nodes, and lose what was not synced."""
        for node in cluster:
            node.kill()
        copy, changed_ns = self.image.with_suffix(".copy"), 0
        while changed_ns != (changed_ns := self.image.stat().st_mtime_ns):  # the kernel may write meanwhile
            system("cp", "--sparse=always", self.image, copy)
        system("umount", "--lazy", self.path)
        copy.replace(self.image)
        self.mount()

    def sections(self, engine: str | None = None, **rocksdb: str) -> dict[str, dict[str, object]]:
        """The default settings, for nodes on this disk. They make all their directories themselves."""
        own = {
            "storage": {"engine": engine, "path": str(self.path / "nodes" / "data")},
            "rocksdb": {"backup_path": str(self.path / "own" / "backups"), **rocksdb},
            "admin": {"token": "t" * 16},
        }
        names = ("cluster", "consistency", *own)
        return {name: dict.fromkeys(QUICK.get(name, ())) | own.get(name, {}) for name in names}


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Disk]:
    disk = Disk(tmp_path / "image", tmp_path / "disk")
    disk.path.mkdir()
    try:
        system("truncate", "--size=2G", disk.image)
        system("mkfs.ext4", "-q", "-E", "lazy_itable_init=0", "-J", "size=16", disk.image)
        disk.mount()
    except (OSError, subprocess.CalledProcessError) as why:
        pytest.skip(f"cannot mount an image: {why}")
    yield disk
    system("umount", "--lazy", disk.path)
    disk.image.unlink()


def run(cluster: LocalCluster, *words: str | Path) -> None:
    done = forking.run(*words, cluster.directory / "cluster.toml")
    assert done.returncode == 0, done.stdout + done.stderr


def assert_filled(node: LocalNode) -> None:
    assert node.command("MGET", *VALUES) == [*VALUES.values()]


def transact(node: LocalNode, acknowledged: list[int]) -> None:
    """Change three slots in each transaction until the node ends. The values soon fill RocksDB's logs."""
    with suppress(redis.RedisError), client(node) as connected:
        for step in count(int(connected.get("count") or 0) + 1):
            pipeline = connected.pipeline().incr("count").rpush("list", step)
            pipeline.hset("hash", step, b"x" * 20_000).execute()
            acknowledged.append(step)


def cut_under_load(disk: Disk, cluster: LocalCluster) -> None:
    steps: list[int] = []
    transactions = threading.Thread(target=transact, args=(cluster["node2"], steps), daemon=True)
    with Writers([*cluster]) as writers:
        transactions.start()
        wait_until(lambda: len(steps) >= 60, "transactions are acknowledged")
        writers.wait_more()
        disk.cut(cluster)
    transactions.join()
    cluster.start()

    for node in cluster:
        assert_kept(writers, node, QUORUM)
        assert "disk.lost_data" not in whole_log(node)
        with client(node) as connected:
            counted, *lengths = connected.pipeline().get("count").llen("list").hlen("hash").execute()
        assert lengths == [int(counted)] * 2
        assert int(counted) - steps[-1] in (0, 1)


def test_every_acknowledged_write_and_transaction_survives(disk: Disk, make_cluster: MakeCluster) -> None:
    cut_under_load(disk, make_cluster(None, disk.sections()))


def test_the_same_holds_across_shards_and_switches_of_logs(disk: Disk, make_cluster: MakeCluster) -> None:
    sections = disk.sections(write_buffer="1mb")
    sections["cluster"]["primaries"] = "spread"
    cut_under_load(disk, make_cluster(None, sections))


def test_functions_and_users_survive(disk: Disk, make_cluster: MakeCluster) -> None:
    (node,) = cluster = make_cluster(SINGLE, disk.sections())
    assert node.command("FUNCTION", "LOAD", LIBRARY) == b"kept"
    assert node.command("ACL", "SETUSER", "ann", "on", ">secret") == b"OK"

    disk.cut(cluster)
    cluster.start()

    assert (node.command("FCALL", "one", 0), node.command("AUTH", "ann", "secret")) == (1, b"OK")


def test_a_killed_node_syncs_its_log_before_it_serves(disk: Disk, make_cluster: MakeCluster) -> None:
    (node,) = cluster = make_cluster(SINGLE, disk.sections(durability="none"))
    set_all(node, VALUES)
    node.kill()
    cluster.start()

    disk.cut(cluster)
    cluster.start()

    assert_filled(node)


def test_a_saved_snapshot_is_whole(disk: Disk, make_cluster: MakeCluster) -> None:
    sections = disk.sections("memory")
    sections["storage"]["snapshot_every"] = "1h"
    (node,) = cluster = make_cluster(SINGLE, sections)
    assert node.command("SAVE") == b"OK"
    set_all(node, VALUES)
    assert node.command("SAVE") == b"OK"

    disk.cut(cluster)
    cluster.start()

    assert_filled(node)


@pytest.mark.parametrize("is_beside_data", [True, False], ids=["linked", "copied"])
def test_a_backup_of_a_node_restores(
    disk: Disk, make_cluster: MakeCluster, tmp_path: Path, is_beside_data: bool
) -> None:
    sections, data = disk.sections(durability="none"), (disk.path if is_beside_data else tmp_path) / "data"
    sections["storage"]["path"] = str(data)
    (node,) = cluster = make_cluster(SINGLE, sections)
    set_all(node, VALUES)
    assert node.command("SAVE") == b"OK"

    disk.cut(cluster)
    shutil.rmtree(data)
    run(cluster, "restore", "--node", node.name)
    cluster.start()

    assert_filled(node)


def test_a_backup_of_the_cluster_verifies_and_restores(disk: Disk, make_cluster: MakeCluster) -> None:
    sections, destination = disk.sections(), disk.path / "cluster" / "backups"
    del sections["storage"]["path"]  # or the node's own syncs would make up for missing ones
    (node,) = cluster = make_cluster(SINGLE, sections)
    set_all(node, VALUES)
    run(cluster, "backup", "--to", destination)

    disk.cut(cluster)
    shutil.rmtree(cluster.directory / "data")
    (cluster.directory / "cluster.id").unlink()
    cluster.start()
    run(cluster, "backup", "--verify", "--from", destination)
    run(cluster, "restore", "--cluster", "--from", destination)

    assert_filled(node)
