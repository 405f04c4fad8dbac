"""What fills the gap of a replica, at moments that only a hook can bring about."""

import pytest

from tests.unit.simulated.accounts import started
from trio_dynomite.cluster.replication import deltas
from trio_dynomite.testing.contents import contents, record_on

pytestmark = pytest.mark.usefixtures("few_slots")


@pytest.mark.thorough
def test_a_replica_that_fetches_elements_in_steps_merges_whole_transactions(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster = started()
    simulation, (first, second, third) = cluster.simulation, cluster.names
    cluster.write(first, "HSET {t}h" + "".join([f" field-{at} 1" for at in range(1000)]))
    cluster.write_unnoticed("HSET {t}h x 100 y 100 z 100")

    monkeypatch.setattr(deltas, "CELLS_A_STEP", 40)  # so that it gets them in different steps
    simulation.network.cut(first, third)
    simulation.network.distances[second, first] = 0.02
    held = record_on(simulation.nodes[second].coordinator)
    for _ in range(30):
        cluster.send(first, "HINCRBY {t}h x 1; HINCRBY {t}h y 1; HINCRBY {t}h z 1; INCR {t}a")
        simulation.run_for(0.012)
        simulation.nodes[first].turn(simulation.nodes[first].coordinator.sender.send_all)
        fields = dict(contents(held(b"{t}h"), 0))
        assert {fields.get(name, b"100") for name in (b"x", b"y", b"z")} == {contents(held(b"{t}a"), 0)}
    assert fields[b"x"] != b"100"


def test_a_hint_that_was_read_before_a_write_does_not_fill_its_gap() -> None:
    cluster = started()
    simulation, (first, second, third) = cluster.simulation, cluster.names
    node = simulation.nodes[first]
    cluster.write_unnoticed("RPUSH {t}l missed")

    # The hint waits for the first write, and the second one overtakes it.
    simulation.network.distances[third, first] = 0.03
    simulation.network.distances[second, first] = 0.06
    cluster.send(first, "SET {t}a new")
    simulation.run_for(0.01)
    simulation.network.cut(first, third)
    peer = node.coordinator.roster.peers[second]
    peer.hints.add(b"{t}l")
    node.turn(lambda: node.coordinator.cluster.delivery.deliver(peer))
    replies = cluster.send(first, "RPUSH {t}l new")
    simulation.run_for(0.005)
    node.turn(node.coordinator.sender.send_all)
    simulation.run_for(0.04)
    simulation.network.cut(first, second)
    simulation.run_for(0.1)
    simulation.crash(first, power=True)
    cluster.heal()

    assert (replies, cluster.held("l")) == ([], [(b"missed",)])
