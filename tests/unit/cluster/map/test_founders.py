"""`Identity` in a simulated cluster, with states that a test has to forge."""

import pytest
from attrs import evolve

from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("few_slots")


def ids(cluster):
    return {cluster._node(node).coordinator.cluster.identity.cluster for node in cluster.running}


def test_nodes_that_wait_beside_files_of_another_engine_create_no_cluster_id():
    cluster = SimCluster()
    for node in ("a1", "b1"):
        cluster.start(node)
        coordinator = cluster._node(node).coordinator
        coordinator.cluster.identity.durable_nodes = cluster.nodes
        coordinator.store.start = coordinator.store.start.beside("data holds a snapshot", is_newer=False)
    cluster.wait(5)
    assert ids(cluster) == {0}

    cluster.start("c1")

    cluster.wait_until(lambda: len(ids(cluster)) == 1 and 0 not in ids(cluster), 10)


def test_a_node_with_data_says_that_its_peers_in_memory_are_another_cluster():
    cluster = SimCluster.started()
    cluster.wait(2.5)
    cluster.kill("c1")
    cluster.start("c1")
    recognition = cluster._node("c1").coordinator.cluster.recognition
    identity = recognition.identity
    identity.durable_nodes, identity.founders = ("c1",), frozenset([2**64 - 1])

    cluster.wait(5)

    assert recognition.is_refused
    assert [name for name, reason in recognition.refusals().items() if "they are two" in reason] == [
        "a1",
        "b1",
    ]


def test_gossip_about_a_duplicate_name_is_refuted_at_a_limited_rate():
    cluster = SimCluster.started(seeds="a1 b1 c1", storage="disk")
    node = cluster._node("a1")
    members = node.coordinator.cluster.members

    for _ in range(100):
        node.turn(
            lambda: members.exchanges.hear(
                [evolve(members.table.own, incarnation=members.table.own.incarnation + 1)]
            )
        )
        cluster.wait(0.005)

    assert len(cluster.logged("member.contradicted")) == 3
