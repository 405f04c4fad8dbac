"""WAIT tells how many others have what was written, and waits for them."""

import pytest

from tests.sim.old.spanning import ONE, QUORUM, started
from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation


@pytest.fixture
def cluster() -> Simulation:
    simulation = Simulation(layout([1, 1, 1], [1]), 1)
    simulation.start()
    return simulation


def wait(cluster: Simulation, name: str, need: int, timeout_s: float) -> list[tuple[int, float]]:
    """Where the number will be, and after how long."""
    found, began_s = list[tuple[int, float]](), cluster.timeline.now_s
    request = [b"WAIT", b"%d" % need, b"%d" % (timeout_s * 1000)]
    connection = Connection.open(cluster.nodes[name], ONE)
    connection.send([request], [lambda number: found.append((number, cluster.timeline.now_s - began_s))])
    return found


def write_all(cluster: Simulation, name: str) -> None:
    for number in range(30):
        cluster.call(name, Level.DC_ONE, [b"SET", b"k%d" % number, b"v"], lambda reply: None)


@pytest.mark.parametrize("need", [0, 1, 2])
def test_wait_counts_the_replicas_that_are_up(cluster: Simulation, need: int) -> None:
    write_all(cluster, "d1r1n1")
    found = wait(cluster, "d1r1n1", need, 1.0)
    cluster.run_for(2.0)
    ((number, waited_s),) = found
    assert need <= number <= 2
    assert waited_s < 0.2


def test_cut_off_replica_does_not_count(cluster: Simulation) -> None:
    cluster.isolate(["d1r3n1"])
    write_all(cluster, "d1r1n1")
    found = wait(cluster, "d1r1n1", 2, 0.5)
    cluster.run_for(3.0)
    ((number, waited_s),) = found
    assert number < 2
    assert waited_s >= 0.5


def test_without_replicas_there_are_none() -> None:
    simulation = Simulation(layout([1]), 1)
    simulation.start()
    found = wait(simulation, "d1r1n1", 1, 0.1)
    simulation.run_for(0.5)
    assert found[0][0] == 0


def test_wait_ends_at_its_timeout_after_several_rounds(cluster: Simulation) -> None:
    found = wait(cluster, "d1r1n1", 3, 2.0)
    cluster.run_for(3.0)
    assert found == [(2, pytest.approx(2.0, abs=0.15))]


def test_no_node_goes_on_waiting_for_a_client_that_has_left() -> None:
    cluster = started()
    client = cluster.client()
    client.send("WAIT 9 0")
    cluster.simulation.run_for(0.1)
    client.connection.leave()
    cluster.simulation.run_for(1.0)
    assert not any(node.engine.parking.is_used for node in cluster.simulation.nodes.values())


@pytest.mark.parametrize(
    ("how", "reply"), [("TIMEOUT", 2), ("ERROR", "UNBLOCKED client unblocked via CLIENT UNBLOCK")]
)
def test_its_client_is_blocked_and_can_be_unblocked(how: str, reply: object) -> None:
    cluster = started()
    client, other = cluster.client(), cluster.client()
    replies = client.send("WAIT 9 0", "PING")
    cluster.simulation.run_for(1.0)
    assert b"blocked_clients:1" in other("INFO clients")
    assert other.all(*[f"CLIENT UNBLOCK {client.connection.session.id} {how}"] * 2) == [1, 0]
    cluster.simulation.run_for(1.0)
    assert replies == [reply, b"PONG"]


@pytest.mark.parametrize("is_waiting", [False, True])
def test_write_that_is_lost_with_its_primary_has_no_replicas(is_waiting: bool) -> None:
    cluster = started([2, 2, 2])
    simulation, primary = cluster.simulation, cluster.primary(cluster.keys["$a"])
    replicas = simulation.nodes[primary].engine.table.of_key(cluster.keys["$a"]).local_names
    client = cluster.client(next(name for name in cluster.names if name not in replicas))
    for name in replicas[1:]:
        simulation.network.cut(primary, name)
    assert client("SET $a 1") == b"OK"
    replies = client.send("WAIT 1 3000") if is_waiting else []
    simulation.run_for(0.01)
    simulation.crash(primary)
    simulation.run_for(3.5 if is_waiting else 11.0)

    assert cluster.client(client.connection.node.name)("GET $a") is None
    assert (replies or client.all("WAIT 1 3000")) == [0]
    assert client("WAIT 1 3000") == 0
    assert client("SET $a 2", "WAIT 1 3000") == 1


def test_failure_after_confirmed_writes_does_not_concern_later_ones() -> None:
    cluster = started()
    primary = cluster.primary(cluster.keys["$b"])
    client = cluster.client(next(name for name in cluster.names if name != primary))
    assert client("SET $b 1", "WAIT 2 1000") == 2
    cluster.simulation.crash(primary)
    cluster.simulation.run_for(1.0)
    assert client("SET $b 2", "WAIT 1 1000") == 1


def test_quorum_write_keeps_its_majority_when_its_primary_fails() -> None:
    cluster = started()
    client = cluster.client(level=QUORUM)
    assert client("SET $b 1") == b"OK"
    cluster.simulation.crash(cluster.primary(cluster.keys["$b"]))
    cluster.simulation.run_for(1.0)
    assert client("WAIT 1 1000") == 1
