"""Replicas converge although they hear of a GC horizon, or apply it, at different times."""

from typing import Any

import pytest

from trio_dynomite.cluster.recovery.collector import Collector
from trio_dynomite.config.settings import Repair
from trio_dynomite.data.record import EXPIRES
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import RaiseHorizon
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")

KEYS = [b"key:%d" % number for number in range(100)]
AWAY = "d1r3n1"


def a_cluster(*racks: list[int], grace_s: float = 1.0) -> Simulation:
    simulation = Simulation(layout(*racks, repair=Repair(interval=0.2, tombstone_grace=grace_s)), seed=1)
    simulation.start()
    return simulation


def do(simulation: Simulation, *requests: list[bytes]) -> list[bytes]:
    """Requests at a quorum on the first node, and the replies."""
    replies: dict[int, bytes] = {}
    for at, request in enumerate(requests):
        simulation.call(
            min(simulation.nodes), Level.DC_QUORUM, request, lambda reply, at=at: replies.update({at: reply})
        )
    simulation.run_for(1.0)
    assert not [reply for reply in replies.values() if reply.startswith(b"-")]
    return [replies[at] for at in range(len(requests))]


def dead(node: SimNode) -> int:
    """What a node keeps of what is gone, keys and elements."""
    store = node.coordinator.keyspace.store
    bodies = [record[4] for records in store.records for record in records.values()]
    return sum(store.dead) + sum([getattr(body, "dead", 0) for body in bodies])


def all_dead(simulation: Simulation) -> list[int]:
    return [dead(node) for node in simulation.nodes.values()]


def test_dropping_the_expiry_of_an_emptied_collection_aborts_no_transaction() -> None:
    simulation, replies = a_cluster([1], grace_s=2.0), list[Any]()
    do(simulation, [b"SADD", b"s", b"a"], [b"EXPIRE", b"s", b"9000"], [b"SREM", b"s", b"a"])
    simulation.run_for(0.9)  # a GC horizon after the WATCH would abort it
    (node,) = simulation.nodes.values()
    client, store = Connection.open(node, Level.DC_QUORUM), node.coordinator.store
    client.send([[b"WATCH", b"s"]], [replies.append])

    for _ in range(2000):
        if store.get(store.slot_of(b"s"), b"s")[EXPIRES]:
            simulation.run_for(0.01)
    client.send([[b"MULTI"], [b"EXISTS", b"s"], [b"EXEC"]], [replies.append] * 3)
    simulation.run_for(0.05)

    assert (replies[-1], dead(node), store.get(store.slot_of(b"s"), b"s")[EXPIRES]) == ([0], 1, 0)


def test_replica_that_missed_the_gc_horizon_adopts_it_in_anti_entropy() -> None:
    simulation = a_cluster([1, 1, 1])
    do(simulation, *[[b"SET", key, b"v"] for key in KEYS])
    do(simulation, *[[b"DEL", key] for key in KEYS])
    deaf = simulation.nodes[AWAY].coordinator
    deaf.broadcasts.listen(RaiseHorizon, lambda call: True)

    simulation.timeline.run_while(lambda: not deaf.repair.horizons.collector.collected, 20.0)
    simulation.run_for(2.0)

    assert all_dead(simulation) == [0, 0, 0]


@pytest.mark.thorough
@pytest.mark.slow
def test_increments_add_up_whether_or_not_a_replica_has_collected_the_tombstone(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    simulation = a_cluster([1], [1])
    do(simulation, [b"INCRBY", b"n", b"5"], [b"HINCRBY", b"h", b"f", b"5"], [b"HSET", b"h", b"g", b"1"])
    do(simulation, [b"DEL", b"n"], [b"HDEL", b"h", b"f"])
    here, there = simulation.nodes.values()
    honest, lazy = Collector.work, there.coordinator.cluster.horizons.collector
    # It has heard of the GC horizon, and has not got round to it.
    monkeypatch.setattr(Collector, "work", lambda self: None if self is lazy else honest(self))
    simulation.run_for(8.0)
    assert (dead(here), dead(there)) == (0, 2)
    simulation.isolate([min(simulation.nodes)])
    for name in simulation.nodes:
        for _ in range(3):
            for request in ([b"INCR", b"n"], [b"HINCRBY", b"h", b"f", b"1"]):
                simulation.call(name, Level.DC_ONE, request, lambda reply: None)
    simulation.run_for(3.0)

    simulation.network.heal()
    monkeypatch.undo()
    simulation.run_for(10.0)

    assert do(simulation, [b"GET", b"n"], [b"HGET", b"h", b"f"]) == [b"$1\r\n6\r\n"] * 2


@pytest.mark.thorough
@pytest.mark.slow
def test_higher_gc_horizon_of_a_returning_replica_drops_no_earlier_increments() -> None:
    simulation = Simulation(layout([1, 1, 1], repair=Repair(interval=0.2, tombstone_grace=1.0)), seed=1)
    simulation.give_disks()
    simulation.start()
    first, ahead, third = simulation.nodes.values()
    do(simulation, [b"SET", b"{t}", b"v"], [b"DEL", b"{t}"])
    simulation.run_for(5.0)
    slot = first.coordinator.store.slot_of(b"{t}")
    assert ahead.coordinator.store.horizons[slot]
    for node in (first, third):  # as if the GC horizon had not arrived
        node.coordinator.store.set_horizon(slot, 0)
    ahead.crash()
    simulation.run_for(1.5)
    do(simulation, [b"INCRBY", b"{t}n", b"100"], [b"HINCRBY", b"{t}h", b"f", b"100"])
    for node in (first, third):
        node.crash()

    for node in (ahead, first, third):
        node.start()
        simulation.run_for(4.0)

    reads = [b"GET", b"{t}n"], [b"HGET", b"{t}h", b"f"]
    counts = {simulation.ask(name, Level.DC_ONE, *read) for name in simulation.nodes for read in reads}
    assert counts == {b"$3\r\n100\r\n"}
