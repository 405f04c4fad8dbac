"""Walks: every stretch of the ring once, in pieces that let others work, whatever the replicas do."""

import pytest

from tests.unit.coordinator.lone_node import lone_node
from trio_dynomite.coordinator.all_keys import walk
from trio_dynomite.coordinator.all_keys.walk import stretches
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.slow

FIVE = ["d1r1n1", "d1r1n2", "d1r2n1", "d1r3n1", "d1r3n2"]


@pytest.mark.sampled
@pytest.mark.parametrize("partitioner", ["slots", "murmur"])
@pytest.mark.parametrize("start", [0, 1, 5000])
@pytest.mark.parametrize("slots_max", [1000, 16384])
def test_parts_of_a_keyspace_walk_cover_the_ring_once(partitioner: str, start: int, slots_max: int) -> None:
    coordinator = Simulation(layout([2, 1, 2], partitioner=partitioner), 1).nodes["d1r1n1"]
    coordinator.start()
    table = coordinator.coordinator.table
    ring_size = table.ring.partitioner.ring_size
    at = start
    for stretch in stretches(coordinator.coordinator.table, slots_max, start):
        assert stretch.first == at
        assert stretch.last - stretch.first < slots_max * (ring_size // 16384)
        assert table.of_position(stretch.first) is table.of_position(stretch.last) is stretch.replica_set
        at = stretch.last + 1

    assert at == ring_size


def test_keys_command_is_spread_over_many_loop_iterations() -> None:
    lone = lone_node()
    for number in range(100):
        lone.ask(b"SET", b"key:%d" % number, b"v")
    before = lone.turns

    assert len(lone.ask(b"KEYS", b"*")) == 100
    assert lone.turns - before >= 64


@pytest.mark.thorough
@pytest.mark.parametrize("partitioner", ["slots", "murmur"])
def test_commands_on_all_keys_cover_the_whole_cluster_through_any_node(partitioner: str) -> None:
    simulation = Simulation(layout([2, 1, 2], partitioner=partitioner), 3)
    simulation.start()
    keys = [b"key:%d" % number for number in range(40)]
    for number, key in enumerate(keys):
        simulation.ask(FIVE[number % 5], Level.DC_QUORUM, b"SET", key, b"v")
    simulation.run_for(0.1)

    for name in FIVE:
        assert simulation.ask(name, Level.DC_ONE, b"DBSIZE") == b":40\r\n"
        assert simulation.ask(name, Level.DC_ONE, b"KEYS", b"*[13]").count(b"$") == 8
    assert simulation.ask(FIVE[1], Level.DC_QUORUM, b"FLUSHALL") == b"+OK\r\n"
    for name in FIVE:
        assert simulation.ask(name, Level.DC_QUORUM, b"DBSIZE") == b":0\r\n"
        assert simulation.ask(name, Level.DC_ONE, b"RANDOMKEY") == b"$-1\r\n"


@pytest.mark.thorough
def test_flush_completes_or_fails_if_a_node_dies_during_it() -> None:
    simulation = Simulation(layout([1, 1, 1]), 4)
    simulation.start()
    for number in range(30):
        simulation.ask("d1r1n1", Level.DC_QUORUM, b"SET", b"key:%d" % number, b"v")
    simulation.run_for(0.1)
    found: list[bytes] = []
    simulation.call("d1r1n1", Level.DC_QUORUM, [b"FLUSHALL"], found.append)
    simulation.crash("d1r2n1")
    simulation.run_for(6.0)

    assert len(found) == 1
    assert found[0] == b"+OK\r\n" or found[0][:1] == b"-"
    if found[0] == b"+OK\r\n":
        assert simulation.ask("d1r3n1", Level.DC_QUORUM, b"DBSIZE") == b":0\r\n"


def test_keys_command_fails_in_time_if_a_range_is_unreachable() -> None:
    simulation = Simulation(layout([2, 2]), 5)
    simulation.start()
    for name in ("d1r1n2", "d1r2n2"):
        simulation.crash(name)
    simulation.run_for(3.0)
    reply = simulation.ask("d1r1n1", Level.DC_ONE, b"KEYS", b"*")

    assert reply[:11] in (b"-NOREPLICAS", b"-TIMEOUT a ")


@pytest.mark.parametrize(("tag", "steps"), [(b"", 1024), (b"{a}", 64)])
def test_a_flush_takes_more_steps_where_all_slots_are_fuller(
    monkeypatch: pytest.MonkeyPatch, tag: bytes, steps: int
) -> None:
    coordinator = lone_node().coordinator
    monkeypatch.setattr(walk, "KEYS_A_FLUSH", 300 if tag else 32)
    for number in range(20_000):
        coordinator.keyspace.put(b"%s%d" % (tag, number), b"v")

    assert len(list(walk.stretches_to_flush(coordinator.table, coordinator.store))) == steps
