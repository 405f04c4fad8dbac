"""A sync passes a flush on in few steps."""

from typing import Any

import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")


def test_an_empty_node_learns_of_a_flush_in_few_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = Simulation(layout([1, 1]), 1)
    simulation.start()
    first, second = simulation.nodes
    simulation.ask(first, Level.DC_QUORUM, b"FLUSHALL")
    kind = type(simulation.nodes[second].coordinator.store)
    flush, calls = kind.flush, []

    def counted(*args: Any) -> None:
        calls.append(args)
        flush(*args)

    simulation.crash(second)
    monkeypatch.setattr(kind, "flush", counted)
    simulation.restart(second)
    simulation.run_for(3)

    assert (
        simulation.nodes[second].coordinator.store.flush_stamps
        == simulation.nodes[first].coordinator.store.flush_stamps
    )
    assert 0 < len(calls) < 100
