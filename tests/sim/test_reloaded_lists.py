"""Running nodes take an edited `[[nodes]]` at SIGHUP."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

KEYS = [f"key:{number}" for number in range(20)]


def members(cluster):
    return " ".join(cluster.members("b1"))


@pytest.mark.thorough
@pytest.mark.parametrize("storage", ["memory", "disk"])
@pytest.mark.parametrize("listed", ["a1 b1 c1", "a1 a3 b1 c1"])
def test_an_edit_beside_a_dead_node_fails_no_quorum(listed, storage):
    cluster = SimCluster.started("a1 a2 b1 c1", storage=storage)
    cluster.kill("a2")
    cluster.wait(3)
    cluster.edit(listed)
    if "a3" in listed:
        cluster.start("a3")

    for count in range(1, 40):
        if node := {2: "a1", 5: "b1", 8: "c1"}.get(count):
            cluster.reload(node)
        assert set(cluster.ask_each("b1", [f"INCR {key}" for key in KEYS])) == {count}
        cluster.wait(0.2)

    cluster.wait_settled()
    assert members(cluster) == listed
    assert not cluster.problems("b1")


@pytest.mark.sampled
@pytest.mark.parametrize("storage", ["memory", "disk"])
@pytest.mark.parametrize("listed", ["b1", "a2 b1", "a2 b1 c2"])
@pytest.mark.parametrize("nodes", ["a1 b1", "a1 b1 c1"])
def test_deleted_nodes_that_read_the_list_confirm_it(nodes, listed, storage):
    cluster = SimCluster.started(nodes, storage=storage)
    cluster.edit(listed)
    cluster.reload()
    cluster.start()

    for count in range(1, 60):
        assert set(cluster.ask_each("b1", [f"INCR {key}" for key in KEYS])) == {count}
        cluster.wait(0.2)

    cluster.wait_until(lambda: cluster.problems("b1").keys() == {"nodes_left"})
    cluster.stop(nodes.replace("b1", ""))
    cluster.wait(5)
    assert members(cluster) == listed
    assert set(cluster.ask_each("b1", [f"INCR {key}" for key in KEYS])) == {60}


def test_a_deleted_node_that_reads_its_former_list_no_longer_confirms():
    cluster = SimCluster.started("a1 b1")
    for listed, node in [("b1", "a1"), ("a1 b1", "a1"), ("b1", "b1")]:
        cluster.edit(listed, on=node)
        cluster.reload(node)
        cluster.wait(5)

    assert not cluster.logged("plan.adopted")


def test_an_edit_that_one_node_has_read_shows_in_status_and_can_be_undone():
    cluster = SimCluster.started("a1 b1 c1")
    cluster.edit("a1 a2 b1 c1")
    cluster.reload("b1")
    cluster.wait(2)
    assert "slots_moving" in cluster.problems("b1")

    cluster.edit("a1 b1 c1")
    cluster.reload("b1")
    cluster.wait(2)

    assert members(cluster) == "a1 b1 c1"
    assert not cluster.problems("b1")


@pytest.mark.parametrize("change", [{"nodes.c1.rack": "other"}, {"cluster.partitioner": "murmur"}])
def test_an_edit_that_needs_a_restart_changes_nothing(change):
    cluster = SimCluster.started("a1 b1 c1")
    cluster.edit("a1 a2 b1 c1")
    cluster.configure(change)

    cluster.reload()
    cluster.wait(2)

    assert members(cluster) == "a1 b1 c1"
