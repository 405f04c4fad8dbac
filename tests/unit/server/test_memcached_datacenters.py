"""Counters of memcached in two simulated datacenters."""

import pytest

from trio_dynomite.commands.memcached.specs import INCR, MA, STORING
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")


def send_item(simulation: Simulation, name: str, spec: CommandSpec, *args: bytes) -> None:
    """Send a command of memcached for the key k."""
    request = [spec.name.encode(), b"k", *args]
    simulation._submit(
        name,
        Level.DC_ONE,
        lambda _: None,
        lambda coordinator, client: coordinator.router.submit(spec, request, client),
        None,
    )


@pytest.mark.parametrize("creation", [(STORING[b"add"], b"0", b"0", b"60", b"1000"), (MA, b"N60")])
def test_memcached_counters_that_two_datacenters_create_add_up(creation: tuple) -> None:
    simulation = Simulation(layout([1], [1]), 1)
    simulation.start()
    simulation.isolate([*simulation.nodes][:1])
    for name in simulation.nodes:
        send_item(simulation, name, *creation)
        send_item(simulation, name, INCR, b"2")
    simulation.network.heal()
    simulation.run_for(2.0)
    assert {simulation.ask(name, Level.DC_ONE, b"GET", b"k") for name in simulation.nodes} == {b"$1\r\n4\r\n"}
