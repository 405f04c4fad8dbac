"""Logs of hints that reappear after a crash are delivered again, and do no harm."""

import pytest

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.model import Level
from trio_dynomite.testing.disk import SimDisk
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")

NODES = AWAY, *KEEPERS = ["d1r1n1", "d1r2n1", "d1r3n1"]
KEYS = [b"key:%d" % number for number in range(10)]


def a_cluster() -> Simulation:
    simulation = Simulation(layout([1, 1, 1]), seed=3)
    simulation.give_disks()
    simulation.start()
    return simulation


def owed(simulation: Simulation, name: str) -> Peer:
    return simulation.nodes[name].coordinator.roster.peers[AWAY]


def disk(simulation: Simulation, name: str) -> SimDisk:
    found = simulation.nodes[name].disk
    assert found is not None
    return found


def write(simulation: Simulation, times: int) -> None:
    for _ in range(times):
        for at, key in enumerate(KEYS):
            assert simulation.ask(KEEPERS[at % 2], Level.DC_QUORUM, b"INCR", key)[:1] == b":"
            assert simulation.ask(KEEPERS[at % 2], Level.DC_QUORUM, b"RPUSH", b"l" + key, b"x")[:1] == b":"


def values(simulation: Simulation, name: str) -> list[bytes]:
    """What this node's own copy says."""
    asked = [[(b"GET", key), (b"LLEN", b"l" + key)] for key in KEYS]
    return [simulation.ask(name, Level.DC_ONE, *request) for both in asked for request in both]


@pytest.mark.slow
def test_hint_logs_delivered_twice_do_not_repeat_increments() -> None:
    simulation = a_cluster()
    simulation.crash(AWAY)
    simulation.run_for(2.0)
    write(simulation, 2)
    copies = {
        name: {target: dict(folder.files) for target, folder in disk(simulation, name).folders.items()}
        for name in KEEPERS
    }
    simulation.restart(AWAY)
    simulation.run_for(3.0)
    write(simulation, 1)
    for name in KEEPERS:
        for _ in range(2):
            simulation.crash(name)
            for target, folder in disk(simulation, name).folders.items():
                folder.files = {**copies[name].get(target, {}), **folder.files}
            simulation.restart(name)
            simulation.run_for(3.0)
            assert owed(simulation, name).hints.delivered > 0
    for name in NODES:
        assert values(simulation, name) == [b"$1\r\n3\r\n", b":3\r\n"] * len(KEYS)
