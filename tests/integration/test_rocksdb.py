"""The RocksDB engine in real nodes: data survives a stop and a kill; what was missed meanwhile is learned."""

from pathlib import Path

import pytest

from tests.integration.cluster import QUORUM, Writers, assert_kept, wait_converged
from tests.integration.conftest import MakeCluster
from tests.integration.every_type import WRITES, look, on_disk
from trio_dynomite.testing.local import LocalCluster, LocalNode

pytestmark = pytest.mark.integration


def again(node: LocalNode) -> None:
    node.start()
    node.wait_ready()


def test_a_lone_node_has_its_data_after_a_stop_and_after_a_kill(
    make_cluster: MakeCluster, tmp_path: Path
) -> None:
    (node,) = make_cluster({"dc1": [1]}, on_disk(tmp_path))
    for request in WRITES:
        node.command(*request)
    before = look(node)
    assert before[0] == 8
    node.stop()
    again(node)
    assert look(node) == before
    node.command("INCR", "number")
    node.command("RPUSH", "list", "last")
    before = look(node)
    node.kill()
    again(node)
    assert look(node) == before
    assert node.command("FLUSHALL") == b"OK"
    node.kill()
    again(node)
    assert node.command("DBSIZE") == 0


@pytest.mark.thorough
def test_a_node_that_comes_back_with_data_learns_what_it_missed(
    make_cluster: MakeCluster, tmp_path: Path
) -> None:
    cluster = make_cluster(None, on_disk(tmp_path))
    late = cluster["node1"]
    with Writers([cluster["node2"], cluster["node3"]], QUORUM) as writers:
        writers.wait_more()
        late.kill()
        writers.wait_more()
        again(late)
        writers.wait_more()
    cluster.wait_stable()
    assert_kept(writers, late, QUORUM)
    wait_converged(cluster, writers)


@pytest.mark.thorough
def test_a_cluster_that_was_stopped_as_a_whole_goes_on(make_cluster: MakeCluster, tmp_path: Path) -> None:
    cluster: LocalCluster = make_cluster(None, on_disk(tmp_path))
    for request in WRITES:
        cluster["node1"].command("DYNO_CONFIG:CONN_CONSISTENCY", QUORUM)
        cluster["node1"].command(*request)
    before = look(cluster["node1"])
    for node in cluster:
        node.stop()
    for node in cluster:
        node.start()
    for node in cluster:
        node.wait_ready()
    cluster.wait_stable()
    for node in cluster:
        assert look(node) == before
