"""Racks of one cluster with different engines hold the same data, also after a node was down."""

from pathlib import Path

import pytest

from tests.clusters import wait_logged
from tests.integration.cluster import QUORUM, Writers, assert_kept, wait_converged, wait_missed
from tests.integration.conftest import MakeCluster
from tests.integration.every_type import READS, WRITES
from tests.integration.seeded import SeededNodes, seed
from tests.integration.storage_servers import kill_server, wait_replaced
from trio_dynomite.cli.launch import exits
from trio_dynomite.testing.local import PATIENCE_S, LocalCluster, wait_until

pytestmark = pytest.mark.integration

ENGINES = {"node1": "memory", "node2": "rocksdb", "node3": "redis"}


def mixed(make_cluster: MakeCluster, path: Path) -> LocalCluster:
    """A cluster whose file says nothing of engines: each node's environment does."""
    cluster = make_cluster(None, {"storage": {"path": str(path)}}, start=False)
    for name, engine in ENGINES.items():
        for node in cluster:
            node.variables[f"TRIO_DYNOMITE__NODES__{name.upper()}__STORAGE"] = engine
    cluster.start()
    return cluster


def test_every_type_is_the_same_in_every_engine(make_cluster: MakeCluster, tmp_path: Path) -> None:
    cluster = mixed(make_cluster, tmp_path)
    for number, request in enumerate(WRITES):
        list(cluster)[number % 3].command(*request)
    wanted = [cluster["node1"].command(*request) for request in READS]
    for name, engine in ENGINES.items():
        node = cluster[name]
        assert f"storage_engine:{engine}" in node.command("INFO", "persistence").decode().split()
        wait_until(lambda node=node: [node.command(*read) for read in READS] == wanted, f"{name} has it all")


@pytest.mark.thorough
def test_returning_node_catches_up_from_another_engine(make_cluster: MakeCluster, tmp_path: Path) -> None:
    cluster = mixed(make_cluster, tmp_path)
    with Writers(list(cluster)) as writers:
        for away in (cluster["node2"], cluster["node3"]):
            writers.wait_more(100)
            away.kill()
            wait_missed(cluster, away)
            writers.wait_more(100)
            away.start()
            away.wait_ready()
    wait_converged(cluster, writers)
    for node in cluster:
        assert_kept(writers, node, QUORUM)


@pytest.mark.thorough
def test_a_killed_storage_server_loses_no_acknowledged_write(
    make_cluster: MakeCluster, tmp_path: Path
) -> None:
    cluster = mixed(make_cluster, tmp_path)
    node = cluster["node3"]
    with Writers(list(cluster)) as writers:
        writers.wait_more(100)
        server = kill_server(node)
        writers.wait_more(100)
        wait_replaced(node, server)
        writers.wait_more(100)
    wait_converged(cluster, writers)
    for each in cluster:
        assert_kept(writers, each, QUORUM)


def test_a_missing_server_program_is_a_configuration_error(make_cluster: MakeCluster, tmp_path: Path) -> None:
    cluster = make_cluster({"dc1": [1]}, {"storage": {"path": str(tmp_path)}}, start=False)
    node = cluster["node1"]
    node.variables |= {
        "TRIO_DYNOMITE__NODES__NODE1__STORAGE": "redis",
        "TRIO_DYNOMITE__REDIS__SERVER": "/opt/none",
    }
    node.start()
    assert node.process is not None
    assert node.process.wait(PATIENCE_S) == exits.MISUSE
    assert "redis.server: '/opt/none' is not a program that can be run" in node.log_text()


@pytest.mark.thorough
def test_nodes_in_memory_know_that_the_default_engine_keeps_data(make_cluster: MakeCluster) -> None:
    sections = {"storage": {"engine": "rocksdb"}, "timeouts": {"warm_up": "1s"}}
    cluster = make_cluster(None, {**sections, "consistency": {"read": QUORUM, "write": QUORUM}}, start=False)
    first, second, third = cluster
    for node in cluster:
        for name in ("NODE1", "NODE2"):
            node.variables[f"TRIO_DYNOMITE__NODES__{name}__STORAGE"] = "memory"
    cluster.start()
    assert third.command("SET", "key", "value") == b"OK"
    identity = third.info()["cluster_id"]
    for node in cluster:
        node.kill()
    first.start()
    second.start()
    wait_logged(first, "node3 must answer")

    cluster.start()

    assert first.info()["cluster_id"] == identity
    assert first.command("GET", "key") == b"value"


@pytest.mark.thorough
def test_node_in_memory_that_knows_only_seeds_begins_no_second_cluster(tmp_path: Path) -> None:
    sections = (
        f'[storage]\npath = "{tmp_path / "data"}"\n[consistency]\nread = "{QUORUM}"\nwrite = "{QUORUM}"'
    )
    with SeededNodes(tmp_path, sections) as seeded:
        first, *others = nodes = [seeded.lay_out(name, f"rack-{name}") for name in ENGINES]
        for node in nodes:
            engine = "memory" if node is first else "rocksdb"
            seeded.configure(node.name, seed(*nodes), f'storage = "{engine}"').start()
        seeded.wait_joined()
        assert first.command("SET", "lock", "mine", "NX") == b"OK"
        (tmp_path / "data" / first.name / "members").unlink()  # an orderly stop writes it again
        first.stop()
        for node in others:
            node.kill()

        first.start()
        wait_logged(first, "node2, node3 must answer")
        for node in others:
            node.start()
        seeded.wait_joined()

        assert first.command("SET", "lock", "yours", "NX") is None
