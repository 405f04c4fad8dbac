"""A WAIT is parked only as long as its client is there."""

import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")


def test_wait_command_ends_on_all_nodes_when_its_client_disconnects() -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    parkings = [node.coordinator.parking for node in simulation.nodes.values()]
    connection = Connection.open(simulation.nodes["d1r1n1"], Level.DC_ONE)
    connection.send([[b"WAIT", b"9", b"0"]], [lambda reply: None])
    simulation.run_for(0.1)
    assert any([parking.is_used for parking in parkings])

    connection.leave()
    simulation.run_for(1.0)

    assert not any([parking.is_used for parking in parkings])
