"""A cluster whose files list all nodes gets `cluster.seeds`, and keeps its ring."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

KEYS = [f"key:{number}" for number in range(0, 100, 10)]
SEEDS = {"cluster.seeds": ""}
"""The nodes of the file are enough."""


def fill(cluster):
    assert set(cluster.ask_each("a1", [f"SET {key} v" for key in KEYS])) == {"OK"}


def values(cluster):
    return set(cluster.ask_each("b1", [f"GET {key}" for key in KEYS]))


def ring(cluster, node):
    return cluster.info(node, "dynomite")["ring"]


def restart(cluster, node):
    cluster.kill(node)
    cluster.start(node)
    cluster.wait_until(lambda: all(map(cluster.accepts_clients, cluster.running)))
    cluster.wait(0.01)  # until its peers have heard that


@pytest.mark.sampled("disk")
@pytest.mark.parametrize(
    ("nodes", "storage"), [("a1 a2 b1 b2", "memory"), ("a1 a2 a3 b1", "memory"), ("a1 a2 b1 b2", "disk")]
)
def test_nodes_without_tokens_keep_their_ring_when_seeds_are_turned_on(nodes, storage):
    cluster = SimCluster.started(nodes, storage=storage)
    cluster.wait(1)
    before = ring(cluster, "b1")
    fill(cluster)

    for node in [*cluster.nodes, "a1"]:
        cluster.configure(SEEDS, on=node)
        restart(cluster, node)
        assert values(cluster) == {"v"}
        assert {ring(cluster, one) for one in cluster.nodes} == {before}


@pytest.mark.parametrize("down", ["a1", "a2"])
def test_a_node_that_turns_seeds_on_keeps_the_tokens_of_a_node_that_is_down(down):
    cluster = SimCluster.started("a1 a2 b1 c1")
    cluster.wait(1)
    before = ring(cluster, "b1")
    cluster.kill(f"{down} c1")

    cluster.configure(SEEDS, on="c1")
    cluster.start("c1")
    cluster.wait(1)

    assert ring(cluster, "c1") == before


@pytest.mark.sampled("disk")
@pytest.mark.parametrize(("had_seeds", "storage"), [(True, "memory"), (True, "disk"), (False, "memory")])
def test_a_node_that_is_listed_first_and_has_never_run_takes_no_slots(had_seeds, storage):
    cluster = SimCluster("a1 b1", storage=storage)
    cluster.configure(SEEDS if had_seeds else {})
    cluster.start()
    cluster.wait(5)
    fill(cluster)
    cluster.edit("a0 b0 a1 b1")
    cluster.configure(SEEDS)

    for node in ("a1", "b1"):
        restart(cluster, node)
        assert set(cluster.replicas(node, KEYS[0])) == {"a1", "b1"}
    assert values(cluster) == {"v"}

    cluster.start("a0")
    cluster.wait_until(lambda: cluster.stored_keys("a0"))
    cluster.wait_until(lambda: cluster.stored_keys("a1") == set(KEYS) - cluster.stored_keys("a0"))
    assert cluster.stored_keys("a1")


def test_a_node_whose_data_shows_that_it_has_served_alone_waits_for_no_other():
    cluster = SimCluster("a1", seeds="", storage="disk")
    for run, may_serve in enumerate((False, False, True)):
        cluster.start()
        cluster.wait(1)
        assert cluster.accepts_clients("a1") is may_serve
        if run:
            cluster.wait_settled()
        cluster.kill()
