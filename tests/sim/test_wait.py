"""WAIT tells how many others have what was written, and waits for them."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"
TWO_DATACENTERS = "a1 b1 c1 x1"


def wait_after_writes(cluster: SimCluster, command: str) -> tuple[int, float]:
    """Write keys of all primaries, and return the reply of a WAIT behind them, and the time that it took."""
    began_s = cluster.now_s
    cluster.connect("a1", ONE).send(*[f"SET k{number} v" for number in range(30)])
    return cluster.ask("a1", command, level=ONE), cluster.now_s - began_s


@pytest.mark.parametrize("needed", [0, 1, 2])
def test_wait_counts_the_local_replicas_that_are_up(needed: int) -> None:
    count, waited_s = wait_after_writes(SimCluster.started(TWO_DATACENTERS), f"WAIT {needed} 1000")
    assert needed <= count <= 2
    assert waited_s < 0.2


def test_wait_does_not_count_a_replica_that_is_cut_off() -> None:
    cluster = SimCluster.started(TWO_DATACENTERS)
    cluster.isolate("c1")
    count, waited_s = wait_after_writes(cluster, "WAIT 2 500")
    assert count < 2
    assert waited_s >= 0.5


def test_wait_returns_zero_on_a_single_node() -> None:
    assert SimCluster.started("a1").ask("a1", "WAIT 1 100", level=ONE, within_s=0.5) == 0


def test_wait_for_too_many_replicas_ends_at_its_timeout() -> None:
    found = wait_after_writes(SimCluster.started(TWO_DATACENTERS), "WAIT 3 2000")
    assert found == (2, pytest.approx(2.0, abs=0.15))


@pytest.mark.parametrize(
    ("how", "reply"), [("TIMEOUT", 2), ("ERROR", "UNBLOCKED client unblocked via CLIENT UNBLOCK")]
)
def test_a_client_in_wait_is_blocked_and_can_be_unblocked(how: str, reply: object) -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1", ONE)
    unblock = f"CLIENT UNBLOCK {client.ask('CLIENT ID')} {how}"
    replies = client.send("WAIT 9 0", "PING")
    cluster.wait(1)
    assert cluster.info("a1")["blocked_clients"] == "1"
    assert cluster.connect("a1").pipeline(unblock, unblock) == [1, 0]
    cluster.wait(1)
    assert replies == [reply, "PONG"]


@pytest.mark.thorough
@pytest.mark.parametrize("is_waiting", [False, True])
def test_wait_counts_no_replica_for_a_write_that_was_lost_with_its_primary(is_waiting: bool) -> None:
    cluster = SimCluster.started("a1 a2 b1 b2 c1 c2")
    cluster.wait(1)
    primary, *others = replicas = cluster.replicas("a1", "k")
    home = next(node for node in cluster.nodes if node not in replicas)
    client = cluster.connect(home, ONE)
    cluster.cut(primary, " ".join(others), is_one_way=True)
    assert client.ask("SET k 1") == "OK"
    replies = client.send("WAIT 1 3000") if is_waiting else []
    cluster.wait(0.01)
    cluster.kill(primary)
    cluster.wait(3.5 if is_waiting else 11)

    assert cluster.ask(home, "GET k", level=ONE) is None
    assert (replies if is_waiting else client.pipeline("WAIT 1 3000")) == [0]
    assert client.ask("WAIT 1 3000") == 0
    assert client.ask("SET k 2", "WAIT 1 3000") == 1


def test_wait_ignores_a_failover_between_confirmed_and_later_writes() -> None:
    cluster = SimCluster.started()
    key, client = cluster.key_of("b1"), cluster.connect("a1", ONE)
    assert client.ask(f"SET {key} 1", "WAIT 2 1000") == 2
    cluster.kill("b1")
    cluster.wait(1)
    assert client.ask(f"SET {key} 2", "WAIT 1 1000") == 1


def test_wait_counts_the_majority_of_a_quorum_write_whose_primary_has_failed() -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1")
    assert client.ask(f"SET {cluster.key_of('b1')} 1") == "OK"
    cluster.kill("b1")
    cluster.wait(1)
    assert client.ask("WAIT 1 1000") == 1
