"""That nobody answers does not mean that nobody has data: a node that starts empty waits for an answer."""

from collections.abc import Callable

import pytest
from attrs import evolve

from trio_dynomite.cluster.peers.peer import Peer
from trio_dynomite.model import Level, NodeState
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.simulation import Simulation

A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
LONG_S = 5.0
"""Longer than `timeouts.warm_up`."""


def cluster(racks: int = 3) -> Simulation:
    """One that serves, and has a lock."""
    simulation = Simulation(layout([1] * racks), seed=1)
    simulation.start()
    simulation.run_for(1.0)
    assert simulation.ask(A, Level.DC_QUORUM, b"SET", b"lock", b"owner") == b"+OK\r\n"
    simulation.run_for(0.5)
    return simulation


def state(simulation: Simulation, name: str) -> NodeState:
    return simulation.nodes[name].engine.own.state


def cut_off(simulation: Simulation, name: str) -> Callable[[], None]:
    simulation.isolate([name])
    return simulation.network.heal


def peers_hang(simulation: Simulation, name: str) -> Callable[[], None]:
    others = [node for node in simulation.nodes.values() if node.name != name]
    for node in others:
        node.pause()
    return lambda: [node.resume() for node in others] and None


@pytest.mark.parametrize("silence", [cut_off, peers_hang])
@pytest.mark.parametrize("racks", [2, 3])
def test_empty_node_does_not_serve_before_a_peer_answers(
    racks: int, silence: Callable[[Simulation, str], Callable[[], None]]
) -> None:
    simulation = cluster(racks)
    simulation.crash(B)
    simulation.run_for(0.5)
    end = silence(simulation, B)
    simulation.restart(B)
    simulation.run_for(LONG_S)
    assert state(simulation, B) is NodeState.JOINING

    end()
    simulation.run_for(4.0)
    assert state(simulation, B) is NodeState.NORMAL
    assert simulation.ask(B, Level.DC_ONE, b"SET", b"lock", b"thief", b"NX") == b"$-1\r\n"


def test_a_node_that_has_its_data_serves_without_an_answer() -> None:
    simulation = cluster(2)
    simulation.crash(B)
    cut_off(simulation, B)
    simulation.restart(B)
    engine = simulation.nodes[B].engine
    engine.store.is_restored = True
    engine.roster.holdings.complete(engine.own.view, 0)
    simulation.run_for(LONG_S)

    assert state(simulation, B) is NodeState.NORMAL


def test_one_answer_is_enough_from_a_node_that_has_all_keys() -> None:
    simulation = Simulation(layout([1] * 5), seed=1)
    simulation.start()
    assert simulation.ask(A, Level.DC_QUORUM, b"SET", b"lock", b"owner") == b"+OK\r\n"
    simulation.run_for(0.5)
    simulation.crash(B)
    for other in ("d1r3n1", "d1r4n1", "d1r5n1"):
        simulation.network.cut(B, other)
        simulation.network.cut(other, B)
    simulation.restart(B)
    simulation.run_for(LONG_S)

    assert state(simulation, B) is NodeState.NORMAL
    assert simulation.ask(B, Level.DC_ONE, b"GET", b"lock") == b"$5\r\nowner\r\n"


def test_a_majority_that_has_nothing_begins_without_the_rest() -> None:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    simulation.isolate([C])
    for name in (A, B):
        simulation.nodes[name].start()
    simulation.run_for(LONG_S)

    assert state(simulation, A) is state(simulation, B) is NodeState.NORMAL


@pytest.mark.parametrize("is_restored", [False, True])
def test_a_node_that_all_peers_refuse_does_not_serve(is_restored: bool) -> None:
    simulation = cluster()
    simulation.crash(C)
    node = simulation.nodes[C]
    node.settings = evolve(node.settings, cluster=evolve(node.settings.cluster, name="typo"))
    simulation.restart(C)
    node.engine.store.is_restored = is_restored
    simulation.run_for(LONG_S)

    assert state(simulation, C) is NodeState.JOINING
    said = [note for note in simulation.notes if f"{C} peer.refuses" in note]
    assert len(said) == 2, "each peer once"
    assert "you are of cluster 'typo'" in said[0]


def test_refused_connection_is_no_answer_if_disks_may_have_data() -> None:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    node = simulation.nodes[A]
    node.start()
    node.engine.roster.identity.durable_nodes = tuple(simulation.nodes)
    simulation.run_for(1.0)
    assert state(simulation, A) is NodeState.JOINING
    simulation.run_for(LONG_S)
    assert state(simulation, A) is NodeState.NORMAL, "the first node of a new cluster"


class Nameless(SimNode):
    """A node for which its peers' host names do not exist."""

    def _connect(self, peer: Peer, run_number: int) -> None:
        roster = self.engine.roster
        if self.is_up and self.run_number == run_number:
            self.turn(lambda: roster.connect_failed(peer, "unknown", refused=False, unnamed=True))
            self._connect_later(peer, 0.1)


@pytest.mark.parametrize("is_called", [False, True])
def test_a_host_that_does_not_exist_has_nothing_unless_it_calls(is_called: bool) -> None:
    simulation = cluster()
    simulation.crash(B)
    if not is_called:
        simulation.isolate([B])
    node = simulation.nodes[B] = Nameless(simulation, B, simulation.settings)
    node.run_number = 100
    node.start()
    simulation.run_for(LONG_S)

    assert node.engine.own.state is (NodeState.JOINING if is_called else NodeState.NORMAL)
