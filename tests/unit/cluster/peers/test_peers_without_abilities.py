"""Peers that announce no abilities get the frames of the first release."""

from typing import Any

import pytest

from trio_dynomite.config import Settings
from trio_dynomite.coordinator.engine import Engine
from trio_dynomite.model import Level
from trio_dynomite.node.engine_factory import build_engine
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")
ONE, QUORUM = Level.DC_ONE, Level.DC_QUORUM


@pytest.mark.slow
@pytest.mark.parametrize("old", [["d1r1n1"], ["d1r2n1"], ["d1r1n1", "d1r3n1"]], ids=str)
def test_requests_are_forwarded_between_nodes_with_and_without_abilities(
    old: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def build(settings: Settings, name: str, *more: Any) -> Engine:
        engine = build_engine(settings, name, *more)
        engine.own.abilities = 0 if name in old else engine.own.abilities
        return engine

    monkeypatch.setattr("trio_dynomite.node.raw.build_engine", build)
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    keys = [b"k%d" % number for number in range(30)]
    for name in simulation.nodes:
        for key in keys:
            assert simulation.ask(name, QUORUM, b"APPEND", key, b"x")[:1] == b":"
        assert simulation.ask(name, QUORUM, b"MGET", *keys).startswith(b"*30\r\n")
        assert simulation.ask(name, ONE, b"FLUSHALL") == b"+OK\r\n"
    told = simulation.nodes["d1r2n1"].engine.roster.peers
    assert all(peer.takes_groups == (name not in old) for name, peer in told.items())
