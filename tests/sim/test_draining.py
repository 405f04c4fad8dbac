"""A node is drained only when its connected peers have all of its writes."""

import pytest
from attrs import evolve

from trio_dynomite.admin.draining import hurry_repair, is_drained, left_behind, to_repair
from trio_dynomite.cluster.peers.delivery import HINTS_A_FRAME
from trio_dynomite.model import Level, NodeState
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation


@pytest.mark.parametrize("are_in_files", [False, True])
def test_a_node_in_memory_is_not_drained_while_its_hints_wait_for_their_rate(are_in_files: bool) -> None:
    settings = layout([1], [1])
    simulation = Simulation(evolve(settings, hints=evolve(settings.hints, rate=30_000)), seed=1)
    if are_in_files:
        simulation.give_disks()  # by its settings, the node keeps no records there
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
    assert left_behind(engine) == [there]

    simulation.run_for(6)
    assert is_drained(engine)


@pytest.mark.parametrize("peer_syncs", [True, False])
def test_a_node_in_memory_repairs_a_peer_whose_hints_were_dropped(peer_syncs: bool) -> None:
    simulation = Simulation(layout([1], [1]), seed=1)
    simulation.start()
    here, there = simulation.nodes
    engine = simulation.nodes[here].engine
    peer = engine.roster.peers[there]
    peer.hints.bytes_max = 3000
    keys = [b"%d" % number for number in range(100)]
    if peer_syncs:
        simulation.isolate([there])
        simulation.run_for(4)
    assert simulation.ask(here, Level.DC_ONE, b"MSET", *sorted(keys * 2)) == b"+OK\r\n"
    other = simulation.nodes[there].engine
    if peer_syncs:
        assert to_repair(engine) == [], "a peer that is down is not waited for"
        simulation.network.heal()
    else:  # then the hints of the comparison overflow, too
        simulation.run_for(0.5)
        for key in keys:
            slot = other.store.slot_of(key)
            other.store.forget(slot, key)
        peer.hints.is_incomplete = True
    while not peer.is_serving:
        simulation.run_for(0.001)
    assert to_repair(engine) == [peer]
    assert left_behind(engine) == [there]

    for _ in range(100):
        simulation.nodes[here].turn(lambda: hurry_repair(engine))
        simulation.run_for(0.1)
    assert to_repair(engine) == left_behind(engine) == []
    assert [other.keyspace.get(key) for key in keys] == keys
