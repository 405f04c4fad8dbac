"""Anti-entropy mends what no client can cause: a flush that only some replicas have, and a wrong digest."""

import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")

KEYS = [b"key:%d" % number for number in range(300)]


def a_cluster(*racks: list[int], interval_s: float = 1.0) -> Simulation:
    simulation = Simulation(layout(*racks), seed=1)
    simulation.start()
    for node in simulation.nodes.values():
        node.coordinator.repair.interval_s = interval_s
    return simulation


def fill(simulation: Simulation) -> None:
    names = sorted(simulation.nodes)
    for at, key in enumerate(KEYS):
        simulation.call(names[at % len(names)], Level.DC_QUORUM, [b"SET", key, b"v"], lambda reply: None)
    simulation.run_for(2.0)


def test_a_comparison_brings_a_flush_to_the_replica_that_missed_it() -> None:
    simulation = a_cluster([1, 1, 1])
    fill(simulation)
    first, *others = simulation.nodes.values()
    stamp = first.coordinator.keyspace.clock.next()
    for node in others:
        node.coordinator.keyspace.store.flush(0, 16383, stamp)
    simulation.run_for(5.0)
    assert first.coordinator.keyspace.store.key_count(0, 16383) == 0


def test_a_digest_that_drifted_is_found_and_mended() -> None:
    simulation = a_cluster([1, 1, 1])
    fill(simulation)
    node = next(iter(simulation.nodes.values()))
    store = node.coordinator.keyspace.store
    slot = store.slot_of(KEYS[0])
    right = store.sums[slot]
    store.sums[slot] += 1
    node.coordinator.repair.verifier.slot = slot - 1
    simulation.run_for(5.0)
    assert store.sums[slot] == right
    assert node.coordinator.repair.drifted == 1
