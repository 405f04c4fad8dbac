"""Every healthy node has a new primary soon after `down_after`, and the node's return stalls little.

a2 fails. b2 and c2 are its neighbours, b1 uses it, and it sleeps for a1 and c1."""

import os

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

DOWN_AFTER_S = 2.0
HEALTHY = ["a1", "b1", "c1", "b2", "c2"]
SEEDS = range(1, 1 + int(os.environ.get("FAILOVER_SEEDS", "3")))


def six_nodes(seed: int, down_after_s: float = DOWN_AFTER_S) -> tuple[SimCluster, str]:
    settings = {"timeouts.down_after": down_after_s, "timeouts.request": 8.0, "timeouts.peer_idle": 1.0}
    cluster = SimCluster.started("a1 a2 b1 b2 c1 c2", settings=settings, seed=seed)
    key = cluster.key_of("a2")
    cluster.wait(3 + seed * 0.07 % 1)
    assert cluster.ask("b1", f"INCR {key}") == 1
    return cluster, key


@pytest.mark.sampled
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(("fault", "down_after_s"), [("pause", 2.0), ("isolate", 2.0), ("isolate", 5.0)])
def test_all_nodes_have_a_new_primary_half_a_second_after_down_after(
    fault: str, down_after_s: float, seed: int
) -> None:
    cluster, key = six_nodes(seed, down_after_s)
    getattr(cluster, fault)("a2")
    replies = [cluster.connect(node).send(f"INCR {key}") for node in ("b1", "b2", "c2")]
    cluster.wait(down_after_s - 0.7)
    replies += [cluster.connect("c1").send(f"INCR {key}")]  # this must not begin a new wait
    cluster.wait(1.1)
    replies += [cluster.connect(node).send(f"INCR {key}") for node in HEALTHY]
    cluster.wait(0.1)

    assert sorted(replies) == [[count] for count in range(2, 11)]


@pytest.mark.thorough
@pytest.mark.parametrize("seed", SEEDS)
def test_short_pause_makes_a_sleeping_peer_down_nowhere(seed: int) -> None:
    cluster, _ = six_nodes(seed)
    before = cluster.logged("peer.down")
    cluster.pause("a2")
    cluster.wait(0.7 * DOWN_AFTER_S)
    cluster.resume()
    cluster.wait(3)

    assert cluster.logged("peer.down") == before


@pytest.mark.thorough
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("fault", ["pause", "isolate"])
def test_return_causes_no_error_and_no_long_stall(fault: str, seed: int) -> None:
    cluster, key = six_nodes(seed)
    getattr(cluster, fault)("a2")
    cluster.wait(3 + seed % 5)
    cluster.heal()
    cluster.resume()
    for count in range(2, 152):
        assert cluster.ask(HEALTHY[count % 5], f"INCR {key}", within_s=0.2) == count
        cluster.wait(0.01)

    assert cluster.where("a1", key)["leader"] == "a2"


@pytest.mark.thorough
def test_node_that_returns_to_others_before_its_replicas_gets_no_requests() -> None:
    cluster, key = six_nodes(1)
    cluster.isolate("a2")
    cluster.wait(4)
    cluster.heal()
    cluster.cut("a2", "b2 c2")
    for count in range(2, 30):
        assert cluster.ask("a1", f"INCR {key}", within_s=0.2) == count
        cluster.wait(0.1)

    assert cluster.info("a1")["peer_a2"].startswith("liveness=up")


@pytest.mark.thorough
@pytest.mark.parametrize("seed", SEEDS)
def test_end_of_a_silent_tunnel_begins_no_new_wait(seed: int) -> None:
    cluster, key = six_nodes(seed)
    cluster.cut("a2", "c2")
    cluster.wait(4)
    assert cluster.logged("peer.tunnel", "c2")
    cluster.isolate("a2")

    assert cluster.ask("b1", f"INCR {key}", within_s=DOWN_AFTER_S + 0.5) == 2
