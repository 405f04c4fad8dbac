"""Backups of real nodes in a real MinIO."""

import json
from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest

from tests.integration import forking
from tests.integration.admin_port import has_problem
from tests.integration.cluster import set_all
from tests.integration.conftest import MakeCluster
from tests.integration.every_type import WRITES, look
from tests.integration.s3 import BUCKET, environment, minio
from tests.integration.test_cluster_backups import SINGLE, backup, restore, run, said, sections
from tests.servers import HoldPorts
from trio_dynomite.backup.addresses import opened
from trio_dynomite.backup.catalog import catalog
from trio_dynomite.backup.manifest import PARTS
from trio_dynomite.backup.uploading import CHUNK_BYTES
from trio_dynomite.testing.local import LocalCluster, wait_until

pytestmark = [pytest.mark.integration, pytest.mark.thorough, pytest.mark.needs("minio")]


@pytest.fixture
def port(hold_ports: HoldPorts, monkeypatch: pytest.MonkeyPatch) -> int:
    """That of MinIO, which this process and its commands use."""
    (held,) = hold_ports(1)
    for name, value in environment(held).items():
        monkeypatch.setenv(name, value)
    return held


@pytest.fixture
def server(port: int, tmp_path: Path) -> Iterator[None]:
    with minio(tmp_path, port):
        yield


def started(cluster: LocalCluster, port: int, **variables: str) -> LocalCluster:
    for node in cluster:
        node.variables |= environment(port) | variables
    cluster.start()
    return cluster


@pytest.mark.usefixtures("server")
def test_backups_are_pruned_verified_and_restored_into_a_new_cluster(
    make_cluster: MakeCluster, port: int
) -> None:
    settings = sections("rocksdb", backup={"destination": BUCKET, "keep": 1})
    node = (cluster := started(make_cluster(None, settings, start=False), port))["node1"]
    for words in WRITES:
        node.command(*words)
    large = Random(1).randbytes(CHUNK_BYTES + 1)
    set_all(node, {"large": large})
    first = backup(cluster, BUCKET)
    bucket = opened(BUCKET)
    former = {*bucket.listed(PARTS)}
    node.command("SET", "later", 1)
    expected = look(node)[1:]

    second = backup(cluster, BUCKET)

    (kept,) = catalog(bucket).values()
    assert (second["path"], {*bucket.listed(PARTS)}) == (f"{BUCKET}/{kept.name}", {*kept.chunks})
    assert former - {*kept.chunks}, "some chunk was deleted"
    assert second["sent_bytes"] < CHUNK_BYTES < first["sent_bytes"]
    assert run(cluster, "backup", "--verify").returncode == 0
    cluster.end()

    node = (new := make_cluster(SINGLE, sections()))["node1"]
    done = restore(new, BUCKET)
    assert done.returncode == 0, said(done)
    assert (look(node)[1:] == expected, node.command("GET", "large") == large) == (True, True)


def test_a_backup_waits_while_minio_restarts(make_cluster: MakeCluster, port: int, tmp_path: Path) -> None:
    node = (cluster := started(make_cluster(SINGLE, sections(), start=False), port))["node1"]
    node.command("SET", "kept", 1)
    with minio(tmp_path, port):
        first = backup(cluster, BUCKET)["path"]

    with forking.running("backup", "--json", "--to", BUCKET, cluster.directory / "cluster.toml") as command:
        wait_until(lambda: has_problem(node, "destination_awaited"), "the node waits")
        with minio(tmp_path, port):
            second = json.loads(command.finish().stdout)["path"]
            assert [f"{BUCKET}/{name}" for name in catalog(opened(BUCKET))] == [first, second]


@pytest.mark.usefixtures("server")
@pytest.mark.parametrize(
    ("address", "variables", "code"),
    [
        (BUCKET, {"AWS_SECRET_ACCESS_KEY": "wrong"}, "SignatureDoesNotMatch"),
        ("s3://other", {}, "NoSuchBucket"),
    ],
    ids=["secret", "bucket"],
)
def test_a_mistake_fails_the_backup_with_the_reason_of_minio(
    address: str, variables: dict[str, str], code: str, make_cluster: MakeCluster, port: int
) -> None:
    cluster = started(make_cluster(SINGLE, sections(), start=False), port, **variables)

    done = run(cluster, "backup", "--to", address)

    assert (done.returncode, code in said(done)) == (1, True), said(done)
    assert opened(BUCKET).listed() == {}
