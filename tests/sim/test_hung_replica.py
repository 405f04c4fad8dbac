"""One replica that hangs holds up no quorum read for longer than a moment."""

import pytest

from tests.sim.old.spanning import started
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

QUORUM = Level.DC_QUORUM


@pytest.mark.parametrize("hung", ["d1r1n1", "d1r2n1", "d1r3n1"])
def test_reads_go_on_while_one_of_three_hangs(hung: str) -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    keys = [b"k%d" % number for number in range(20)]
    for key in keys:
        assert simulation.ask("d1r1n1", QUORUM, b"SET", key, b"value") == b"+OK\r\n"
    simulation.run_for(0.5)
    simulation.nodes[hung].pause()
    asked = next(name for name in simulation.nodes if name != hung)
    waits: list[float] = []
    for number in range(200):
        began_s = simulation.timeline.now_s

        def told(reply: bytes, began_s: float = began_s) -> None:
            assert reply == b"$5\r\nvalue\r\n"
            waits.append(simulation.timeline.now_s - began_s)

        simulation.call(asked, QUORUM, [b"GET", keys[number % len(keys)]], told)
        simulation.run_for(0.004)
    simulation.run_for(0.3)
    assert len(waits) == 200
    assert max(waits) < 0.25
    assert sorted(waits)[100] < 0.02


@pytest.mark.parametrize("has_core", [True, False])
@pytest.mark.parametrize("racks", [[1, 1, 1], [1] * 5])
@pytest.mark.parametrize("level", [QUORUM, Level.DC_SAFE_QUORUM])
def test_the_first_digests_count_if_all_are_late(level: Level, racks: list[int], has_core: bool) -> None:
    def prepare(simulation: Simulation) -> None:
        for node in simulation.nodes.values():
            node.has_core = has_core

    cluster = started(racks, prepare=prepare)
    client, simulation = cluster.client(level=level), cluster.simulation
    client("SET $b 1")
    simulation.run_for(0.1)
    simulation.network.delay_min_s = simulation.network.delay_max_s = 0.12

    for command, reply in [("GET $b", b"1"), ("EXISTS $a $b $c", 1), ("DEL $a", 0), ("SET $a 1", b"OK")]:
        began_s = simulation.timeline.now_s
        assert client(command) == reply
        assert simulation.timeline.now_s - began_s < 0.4, command
