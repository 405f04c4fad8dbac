"""A wrong clock gives no GC horizon of its time, and such a GC horizon deletes no later write."""

import pytest

from trio_dynomite.config.settings import Repair
from trio_dynomite.data.stamp import COUNTER_BITS, NODE_BITS, milliseconds
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_node import EPOCH_MS
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")
FUTURE = (EPOCH_MS + 10 * 365 * 86_400_000) << (COUNTER_BITS + NODE_BITS)


def test_clock_that_leaps_ahead_makes_no_gc_horizon_in_the_future() -> None:
    """Of two nodes neither knows who is wrong; what nobody has heard of yet must not be taken for old."""
    simulation = Simulation(layout([1, 1], repair=Repair(interval=0.1, tombstone_grace=0.5)), seed=3)
    simulation.start()
    node, other = simulation.nodes.values()
    for request in ((b"SET", b"k", b"v"), (b"DEL", b"k")):
        simulation.ask(node.name, Level.DC_QUORUM, *request)
    collection = node.coordinator.repair.tombstones
    collection.round, collection._next_s = None, 0.0

    node.skew_ms = 3_600_000
    node.turn(node.coordinator.tick)

    assert collection.round is not None
    assert milliseconds(collection.round.horizon) < other.wall_ms()


@pytest.mark.thorough
@pytest.mark.slow
def test_gc_horizon_in_the_future_deletes_no_later_write() -> None:
    simulation = Simulation(layout([1, 1, 1], [1, 1], drift_s=1.0), seed=5)
    simulation.give_disks()
    simulation.start()
    victim = simulation.nodes["d1r2n1"]
    store = victim.coordinator.keyspace.store
    for slot in range(len(store.horizons)):
        store.set_horizon(slot, FUTURE)
    simulation.crash("d1r2n1")
    simulation.restart("d1r2n1")
    simulation.run_for(5.0)

    check_all_are_written(simulation)


def check_all_are_written(simulation: Simulation) -> None:
    """What is written now is on every node."""
    for name in simulation.nodes:
        for key in (b"a", b"b", b"c", b"d"):
            assert simulation.ask(name, Level.DC_QUORUM, b"SET", key + name.encode(), b"v") == b"+OK\r\n"
    simulation.run_for(1.0)
    for asked in simulation.nodes:
        for name in simulation.nodes:
            for key in (b"a", b"b", b"c", b"d"):
                found = simulation.ask(asked, Level.DC_ONE, b"GET", key + name.encode())
                assert found == b"$1\r\nv\r\n", (asked, key)
