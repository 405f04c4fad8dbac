"""Before its part of a backup, a node gets every write that a majority of any datacenter has."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

NO_REPAIR = {"repair.interval": 0.0}


@pytest.mark.thorough
@pytest.mark.parametrize("storage", ["memory", "disk", "redis"])
def test_a_write_that_is_still_on_its_way_from_another_datacenter_is_fetched(storage):
    cluster = SimCluster.started("a1 b1 c1 x1 y1 z1", storage=storage, settings=NO_REPAIR)
    cluster.delay("a1 b1 c1", "x1 y1 z1", 0.2)
    cluster.ask("x1", "SET key acknowledged")
    assert cluster.connect("c1", "DC_ONE").ask("GET key") is None

    catch_up = cluster.catch_up("c1")

    assert (catch_up.obstacle, catch_up.unreachable) == ("", [])
    assert cluster.connect("c1", "DC_ONE").ask("GET key") == "acknowledged"


@pytest.mark.parametrize(
    ("nodes", "dead", "obstacle", "unreachable"),
    [
        ("a1 b1 c1", "a1", "", []),
        ("a1 b1 c1", "a1 b1", "may lack quorum writes without", []),
        ("b1 c1", "b1", "", []),
        ("a1 b1 c1 x1 y1 z1", "x1", "", []),
        ("a1 b1 c1 x1 y1 z1", "x1 y1", "", ["dc2"]),
    ],
)
def test_a_node_says_whose_writes_it_may_lack(nodes, dead, obstacle, unreachable):
    cluster = SimCluster.started(nodes)
    cluster.kill(dead)
    cluster.wait(3)

    catch_up = cluster.catch_up("c1")

    assert (catch_up.obstacle[:30], catch_up.unreachable) == (obstacle, unreachable)
