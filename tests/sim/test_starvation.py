"""A machine that has ten times too much to do: its nodes become slow, and nothing else."""

import random

import pytest
from attrs import evolve

from trio_dynomite.config.settings import Timeouts
from trio_dynomite.model import Level, NodeState
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_node import starve
from trio_dynomite.testing.simulation import Simulation

SECONDS = 15.0
REQUEST_S = 10.0
"""Each step of a request can meet a pause of almost a second, so the default would end some of them."""
WRONG = ("peer.down", "peer.limbo", "clock.off", "node.state")


@pytest.mark.parametrize("seed", range(10))
def test_nodes_that_starve_together_only_become_slow(seed: int) -> None:
    simulation = Simulation(evolve(layout([1, 1, 1]), timeouts=Timeouts(request=REQUEST_S)), seed)
    simulation.start()
    replies: list[bytes] = []
    rng = random.Random(seed)
    until_s = simulation.timeline.now_s + SECONDS
    said = len(simulation.notes)
    for node in simulation.nodes.values():
        starve(node, rng, SECONDS)
    names, asked = sorted(simulation.nodes), 0
    while simulation.timeline.now_s < until_s:
        request = (
            [b"SET", b"key:%d" % (asked % 50), b"v"] if asked % 2 else [b"GET", b"key:%d" % (asked % 50)]
        )
        simulation.call(rng.choice(names), Level.DC_QUORUM, request, replies.append)
        asked += 1
        simulation.run_for(0.02)
    simulation.run_for(3.0)

    wrong = [reply for reply in replies if reply.startswith(b"-")]
    assert (wrong, len(replies)) == ([], asked)
    assert [note for note in simulation.notes[said:] if any(word in note for word in WRONG)] == []
    assert all(node.engine.own.state is NodeState.NORMAL for node in simulation.nodes.values())
