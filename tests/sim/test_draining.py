"""A node is drained only when its connected peers have all of its writes."""

from attrs import evolve

from trio_dynomite.admin.draining import is_drained
from trio_dynomite.cluster.peers.delivery import HINTS_A_FRAME
from trio_dynomite.model import Level, NodeState
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation


def test_a_node_is_not_drained_while_its_hints_wait_for_their_rate() -> None:
    settings = layout([1], [1])
    simulation = Simulation(evolve(settings, hints=evolve(settings.hints, rate=30_000)), seed=1)
    simulation.start()
    here, there = simulation.nodes
    engine = simulation.nodes[here].engine
    simulation.isolate([there])
    simulation.run_for(4)
    pairs = [word for number in range(2 * HINTS_A_FRAME) for word in (b"%d" % number, bytes(100))]
    assert simulation.ask(here, Level.DC_ONE, b"MSET", *pairs) == b"+OK\r\n"
    assert is_drained(engine), "a peer that is down is not waited for"

    simulation.network.heal()
    peer = engine.roster.peers[there]
    while not peer.is_open:
        simulation.run_for(0.05)
    engine.set_state(NodeState.STANDBY)
    simulation.run_for(0.2)
    assert peer.hints
    assert peer.link is not None
    assert not peer.link.unacked_bytes
    assert not is_drained(engine)

    simulation.run_for(6)
    assert is_drained(engine)
