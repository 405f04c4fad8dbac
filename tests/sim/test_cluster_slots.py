"""Cluster clients ask any node of their map for the next one, so the map must not lead them away."""

import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation


@pytest.mark.parametrize(
    ("level", "library", "is_neighbour_up", "far"),
    [
        (Level.DC_QUORUM, b"redis-py", True, 0),
        (Level.DC_QUORUM, b"redis-py", False, 1),
        (Level.DC_QUORUM, b"trio-dynomite", True, 2),
        (Level.DC_QUORUM, b"", True, 2),
        (Level.DC_ONE, b"redis-py", True, 2),
    ],
)
def test_ranges_that_name_another_datacenter(level, library, is_neighbour_up, far) -> None:
    simulation, replies = Simulation(layout([2], [1]), seed=1), []
    simulation.start()
    if not is_neighbour_up:
        simulation.crash("d1r1n2")
        simulation.run_for(3.0)

    requests = [[b"CLIENT", b"SETINFO", b"LIB-NAME", library], [b"CLUSTER", b"SLOTS"]]
    Connection.open(simulation.nodes["d1r1n1"], level).send(requests, [replies.append] * 2)
    simulation.run_for(0.1)

    far_id = simulation.nodes["d2r1n1"].engine.node.cluster_id
    assert (len(replies[1]), sum([far_id in str(one) for one in replies[1]])) == (2, far)
