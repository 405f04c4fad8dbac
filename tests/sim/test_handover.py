"""A primary that was away and leads again: what it did before counts only if nobody led in between."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster


def with_list(primary_ahead_s: float = 0) -> tuple[SimCluster, str, str]:
    """Return a cluster with a list of one element, its primary and that one's successor."""
    cluster = SimCluster.started()
    primary, successor, _ = cluster.replicas("a1", "list")
    cluster.wait(1)
    cluster.set_clock(primary, primary_ahead_s)
    cluster.wait(1)
    assert cluster.ask(primary, "RPUSH list before") == 1
    return cluster, primary, successor


@pytest.mark.parametrize("ahead_s", [0, 60])
def test_a_successors_write_wins_over_an_unknown_write_of_its_predecessor(ahead_s: float) -> None:
    cluster, primary, successor = with_list(ahead_s)
    cluster.isolate(primary)
    cluster.wait(0.3)
    unheard = cluster.connect(primary).send("RPUSH list unheard")
    cluster.wait(1.5)
    assert cluster.ask(successor, "RPUSH list after") == 2
    cluster.heal()
    cluster.wait(3)

    # A node with a wrong clock is not primary. It has forwarded the write, and sends it again.
    assert unheard == [3] if ahead_s else unheard[0].startswith("UNKNOWN")
    assert [cluster.ask(node, "LINDEX list 1", level="DC_ONE") for node in cluster.nodes] == ["after"] * 3


@pytest.mark.parametrize("level", ["DC_QUORUM", "DC_SAFE_QUORUM"])
def test_a_paused_primary_never_acknowledges_a_write_that_its_successor_lacks(level: str) -> None:
    cluster, primary, successor = with_list()
    cluster.isolate(primary)
    late = cluster.connect(primary, level).send("RPUSH list late")
    cluster.pause(primary)
    cluster.wait(1.6)
    assert cluster.ask(successor, "RPUSH list after") == 2
    cluster.heal()
    cluster.resume(primary)
    cluster.wait(4)

    assert cluster.ask(primary, "LINDEX list 1") == "after"
    assert late[0].startswith("UNKNOWN")


def test_a_cut_off_primary_whose_clock_jumps_does_not_win_over_its_successor() -> None:
    cluster, primary, successor = with_list()
    cluster.isolate(primary)
    cluster.set_clock(primary, 60)
    assert not isinstance(cluster.ask(primary, "RPUSH list unheard"), int)
    cluster.wait(1.5)
    assert cluster.ask(successor, "RPUSH list after") == 2
    cluster.heal()
    cluster.wait(3)

    assert cluster.ask(primary, "LINDEX list 1") == "after"


def test_a_node_in_standby_does_not_return_to_service_by_itself() -> None:
    cluster = SimCluster.started()
    cluster.admin("a1", "/api/state", state="STANDBY")
    cluster.wait(1)
    assert cluster.info("a1")["state"] == "STANDBY"
