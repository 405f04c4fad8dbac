"""A write of unknown outcome is whole or absent although the ring changes before its primary is back."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster, rack_of

TOKEN = 8
A, B, C = "k4", "k17", "k11"
"""Accounts in the slots 7, 10 and 12 of 64. A new node with `TOKEN` gets only the first."""
DIVISIONS = ["its rack grows", "the successor's rack grows"]


def with_unknown_transfer() -> tuple[SimCluster, list[str]]:
    """Return a cluster whose primary was cut off with a transfer from A to B, and their replicas."""
    settings = {"timeouts.peer_idle": 30.0} | {f"nodes.{node}.tokens": (63,) for node in ("a1", "b1", "c1")}
    cluster = SimCluster.started(storage="disk", seeds="a1", settings=settings)
    replicas = cluster.replicas("a1", A)
    assert cluster.replicas("a1", B) == cluster.replicas("a1", C) == replicas
    assert cluster.ask(replicas[0], f"MSET {A} 100 {B} 100 {C} 100") == "OK"
    cluster.wait(0.1)
    cluster.isolate(replicas[0])
    assert cluster.ask(replicas[0], "MULTI", f"SET {A} 90", f"SET {B} 110", "EXEC").startswith("UNKNOWN")
    cluster.wait(1.5)
    return cluster, replicas


def change_ring(cluster: SimCluster, replicas: list[str], change: str) -> None:
    first, second, third = replicas
    if change == "a replica is forgotten":
        cluster.kill(third)
        cluster.wait(1.5)
        assert "error" not in cluster.admin(second, "/api/forget", node=third, force=True)
        return
    rack = dict(zip(DIVISIONS, map(rack_of, replicas), strict=False)).get(change, "d")
    cluster.add(f"{rack}2", settings={"cluster.seeds": second, f"nodes.{rack}2.tokens": (TOKEN,)})
    cluster.start(f"{rack}2")
    cluster.isolate(first)
    cluster.wait(4)


def healed_balances(cluster: SimCluster) -> list[int]:
    """End all cuts, and return what all nodes then read."""
    cluster.heal()
    cluster.wait(2.5)
    cluster.wait_settled()
    assert "writes_in_doubt" not in cluster.problems(cluster.running[0])
    (values,) = {tuple(cluster.ask(node, f"MGET {A} {B} {C}")) for node in cluster.running}
    return list(map(int, values))


@pytest.mark.sampled
@pytest.mark.parametrize("restarts", [False, True], ids=["cut off", "restarted"])
@pytest.mark.parametrize("change", [*DIVISIONS, "a rack is added", "a replica is forgotten"])
def test_an_unknown_transaction_is_rolled_back_after_a_change_of_the_ring(
    change: str, restarts: bool
) -> None:
    cluster, replicas = with_unknown_transfer()
    assert cluster.ask(replicas[1], "MULTI", f"SET {A} 95", f"SET {C} 105", "EXEC") == ["OK", "OK"]
    cluster.wait(0.1)
    change_ring(cluster, replicas, change)
    if restarts:
        cluster.kill(replicas[0])
        cluster.start(replicas[0])
    assert healed_balances(cluster) == [95, 100, 105]


@pytest.mark.sampled
@pytest.mark.parametrize("change", DIVISIONS)
def test_a_write_to_one_part_of_a_divided_range_rolls_all_of_an_unknown_transaction_back(change: str) -> None:
    cluster, replicas = with_unknown_transfer()
    change_ring(cluster, replicas, change)
    assert cluster.ask(replicas[1], "MULTI", f"SET {B} 95", f"SET {C} 105", "EXEC") == ["OK", "OK"]
    cluster.wait(0.1)
    assert healed_balances(cluster) == [100, 95, 105]
    assert sorted(cluster.replicas("a1", A)) != sorted(cluster.replicas("a1", B))
