"""A write that a truncated digest cannot see is found by syncs, anti-entropy, quorum reads and WATCH."""

from collections.abc import Callable

import pytest

from trio_dynomite.data.effect import CELLS, PUT, WHOLE, Flat
from trio_dynomite.data.stamp import COUNTER_BITS, NODE_BITS
from trio_dynomite.model import Level
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.simulation import Simulation

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

KEY = b"k"
BLIND = 1 << 16 + COUNTER_BITS
"""65.536 seconds: truncated digests of writes at this distance are equal."""
TYPES = {
    "string": (PUT, lambda value: value, [b"GET", KEY]),
    "list": (WHOLE, lambda value: ["list", [value]], [b"LINDEX", KEY, b"0"]),
    "hash": (CELLS, lambda value: ["hash", b"f", value], [b"HGET", KEY, b"f"]),
}
OLD, NEW = b"$3\r\nold\r\n", b"$3\r\nnew\r\n"
STALE, *OTHERS = "d1r1n1", "d1r2n1", "d1r3n1"


def a_cluster(engine: str = "core") -> Simulation:
    simulation = Simulation(layout([1, 1, 1]), seed=3)
    for node in simulation.nodes.values():
        node.uses_core = engine == "core"
    if engine == "server":
        simulation.give_servers()
    simulation.start()
    return simulation


def write(simulation: Simulation, names: list[str], type_: str, value: bytes, clock: int) -> None:
    """Give some nodes a write without the others noticing."""
    kind, payload, _ = TYPES[type_]

    def apply(node: SimNode) -> None:
        store = node.coordinator.store
        effects: Flat = [kind, store.slot_of(KEY), KEY, clock, payload(value), 0]
        if store.when_here([KEY], lambda: apply(node)):
            store.apply(7, effects)

    for name in names:
        node = simulation.nodes[name]
        node.turn(lambda node=node: apply(node))  # type: ignore[misc]
    simulation.run_for(0.2)


def a_while_ago(simulation: Simulation) -> int:
    return (simulation.nodes[STALE].coordinator.keyspace.clock.last >> NODE_BITS) - 2 * BLIND


def miss_a_write(simulation: Simulation, type_: str) -> None:
    clock = a_while_ago(simulation)
    write(simulation, [STALE, *OTHERS], type_, b"old", clock)
    write(simulation, OTHERS, type_, b"new", clock + BLIND)
    assert simulation.ask(STALE, Level.DC_ONE, *TYPES[type_][2]) == OLD


def sync(simulation: Simulation, type_: str) -> None:
    simulation.reset_connections(STALE, OTHERS[0])
    simulation.run_for(2.0)


def compare(simulation: Simulation, type_: str) -> None:
    simulation.nodes[STALE].coordinator.repair.repair(None)
    simulation.run_for(4.0)


def read(simulation: Simulation, type_: str) -> None:
    simulation.ask(STALE, Level.DC_SAFE_QUORUM, *TYPES[type_][2])


Way = Callable[[Simulation, str], None]


@pytest.mark.sampled
@pytest.mark.parametrize("way", [sync, compare, read])
@pytest.mark.parametrize(("engine", "type_"), [("core", "string"), ("python", "list"), ("server", "hash")])
def test_a_missed_write_with_an_equal_truncated_digest_is_found(way: Way, engine: str, type_: str) -> None:
    simulation = a_cluster(engine)
    miss_a_write(simulation, type_)
    way(simulation, type_)
    assert simulation.ask(STALE, Level.DC_ONE, *TYPES[type_][2]) == NEW


@pytest.mark.parametrize("type_", TYPES)
@pytest.mark.parametrize("distance", [BLIND // 2, BLIND])
def test_watch_sees_a_write_with_an_equal_truncated_digest(type_: str, distance: int) -> None:
    simulation, replies = a_cluster(), list[bytes]()
    clock = a_while_ago(simulation)
    write(simulation, [STALE, *OTHERS], type_, b"old", clock)
    simulation.versions(STALE, Level.DC_QUORUM, [KEY], replies.append)
    simulation.run_for(0.1)
    watched = [(KEY, int(version[1:])) for version in elements(replies.pop())]
    write(simulation, [STALE, *OTHERS], type_, b"new", clock + distance)

    simulation.transact(STALE, Level.DC_QUORUM, [[b"DEL", KEY]], replies.append, watched)
    simulation.run_for(0.1)

    assert replies == [b"*-1\r\n"]
