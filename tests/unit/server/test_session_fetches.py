"""A session asks the storage server for the keys of a whole pipeline at once."""

import pytest

from tests.unit.simulated.spanning import started
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")


def without_core(simulation: Simulation) -> None:
    for node in simulation.nodes.values():
        node.uses_core = False


def test_a_session_fetches_the_keys_of_its_reads_together() -> None:
    cluster = started([1], prepare=lambda it: (it.give_servers(), without_core(it)))
    client = cluster.client()
    client("SET {t}flag old")
    node = cluster.simulation.nodes[cluster.names[0]]
    node.server.pause(0.5)
    fetched = node.coordinator.store.fetched
    client.send(*[f"PTTL {{t}}{number}" for number in range(20)], "GET {t}flag")
    cluster.simulation.run_for(0.1)
    assert node.coordinator.store.fetched == fetched + 20
