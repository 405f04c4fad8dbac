"""A node is drained only when its connected peers have all of its writes."""

from collections.abc import Callable

import pytest
import trio
from attrs import evolve
from trio.testing import MockClock

from tests.sim.old.joining import a_node, nobody_yet, wait_serving
from trio_dynomite.admin.draining import drain, hurry_repair, is_drained, left_behind, to_repair
from trio_dynomite.cluster.peers.delivery import HINTS_A_FRAME
from trio_dynomite.model import Level, NodeState
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

KEYS = [b"%d" % number for number in range(100)]


def with_keys(*racks: list[int]) -> Simulation:
    simulation = Simulation(layout(*racks), seed=1)
    simulation.start()
    assert simulation.ask(min(simulation.nodes), Level.DC_QUORUM, b"MSET", *sorted(KEYS * 2)) == b"+OK\r\n"
    return simulation


def drained(
    simulation: Simulation, within_s: float, meanwhile: Callable[[], object] = lambda: None
) -> list[str] | None:
    """Drain the first node. Return the peers that it leaves behind, or None if it takes too long."""
    node = simulation.nodes[min(simulation.nodes)]

    async def simulate() -> None:
        while True:
            meanwhile()
            simulation.run_for(0.05)
            await trio.sleep(0.05)

    async def main() -> list[str] | None:
        peers = None
        async with trio.open_nursery() as nursery:
            nursery.start_soon(simulate)
            with trio.move_on_after(within_s):
                peers = await drain(node.engine, lambda act=lambda: None: node.turn(act))
            nursery.cancel_scope.cancel()
        return peers

    return trio.run(main, clock=MockClock(autojump_threshold=0))


def test_a_drain_ends_although_clients_keep_the_node_busy() -> None:
    simulation = with_keys([1, 1, 1])
    here = min(simulation.nodes)
    simulation.network.delay_min_s = simulation.network.delay_max_s = 0.04

    def write() -> None:
        simulation.call(here, Level.DC_QUORUM, [b"SET", b"key", b"value"], lambda reply: None)

    assert drained(simulation, 5, write) == []
    assert simulation.nodes[here].engine.load.in_flight


def test_a_drain_waits_for_a_starting_peer_if_no_other_has_the_data() -> None:
    simulation = with_keys([1, 1])
    here, there = simulation.nodes
    simulation.crash(there)
    simulation.run_for(1)
    simulation.restart(there)
    while not simulation.nodes[here].engine.roster.peers[there].is_open:
        simulation.run_for(0.001)
    simulation.network.delay_min_s = simulation.network.delay_max_s = 0.04
    assert left_behind(simulation.nodes[here].engine) == [there]

    assert drained(simulation, 20) == []
    assert [simulation.nodes[there].engine.keyspace.get(key) for key in KEYS] == KEYS


@pytest.mark.parametrize("racks", ["a", "abc"])
def test_a_drain_waits_for_the_new_owner_of_slots_if_no_other_has_them(racks: str) -> None:
    simulation = nobody_yet()
    for rack in racks:
        simulation.add(a_node(rack, rack, (63,)), seeds=["a"]).start()
    wait_serving(simulation)
    assert simulation.ask("a", Level.DC_QUORUM, b"MSET", *sorted(KEYS * 2)) == b"+OK\r\n"
    simulation.network.delay_min_s = simulation.network.delay_max_s = 0.04
    simulation.add(a_node("new", "a", (62,)), seeds=["a"]).start()
    engine = simulation.nodes["a"].engine
    while not ((peer := engine.roster.peers.get("new")) and peer.is_open and peer.node.tokens):
        simulation.run_for(0.01)
    assert left_behind(engine) == (["new"] if racks == "a" else [])

    assert drained(simulation, 20) == []
    simulation.crash("a")
    simulation.run_for(3)

    moved = [key for key in KEYS if "new" in engine.table.of_key(key).placement.all]
    assert len(moved) > 90
    assert [simulation.nodes["new"].engine.keyspace.get(key) for key in moved] == moved


@pytest.mark.parametrize(("racks", "ends"), [([1, 1, 1], True), ([1, 1], False)])
def test_endless_comparison_delays_drain_only_for_the_last_copy(racks: list[int], ends: bool) -> None:
    simulation = with_keys(racks)
    engine, there = simulation.nodes[min(simulation.nodes)].engine, max(simulation.nodes)
    simulation.run_for(0.1)
    store = simulation.nodes[there].engine.store
    store.forget(store.slot_of(KEYS[0]), KEYS[0])
    engine.roster.peers[there].hints.is_incomplete = True
    engine.repair.rate = 1

    assert drained(simulation, 12) == ([] if ends else None)
    assert left_behind(engine) == ([] if ends else [there])


@pytest.mark.parametrize("has_ended", [False, True])
def test_an_unreachable_peer_is_left_behind_unless_it_has_ended(has_ended: bool) -> None:
    simulation = with_keys([1], [1])
    here, there = simulation.nodes
    simulation.crash(there)  # an earlier refusal proves nothing
    simulation.run_for(1)
    simulation.restart(there)
    simulation.run_for(2)
    if has_ended:
        simulation.crash(there)
    else:
        simulation.isolate([there])
    assert simulation.ask(here, Level.DC_ONE, b"SET", b"key", b"value") == b"+OK\r\n"

    assert drained(simulation, 5) == ([] if has_ended else [there])


@pytest.mark.parametrize("racks", [[1, 1], [2]])
@pytest.mark.parametrize("returns", [False, True])
def test_a_peer_that_has_missed_a_change_of_functions_is_left_behind(racks: list[int], returns: bool) -> None:
    simulation = with_keys(racks)
    here, there = simulation.nodes
    simulation.isolate([there])
    replies: list[object] = []
    Connection.open(simulation.nodes[here], Level.DC_ONE).send([[b"FUNCTION", b"FLUSH"]], [replies.append])
    simulation.run_for(5)
    assert replies == [b"OK"]
    if returns:
        simulation.network.heal()

    assert drained(simulation, 20) == ([] if returns else [there])


@pytest.mark.parametrize("has_ended", [False, True])
def test_drain_does_not_skip_a_peer_whose_reconnect_is_not_due(has_ended: bool) -> None:
    simulation = with_keys([1], [1])
    here, there = simulation.nodes
    simulation.isolate([there])
    simulation.run_for(4)
    assert simulation.ask(here, Level.DC_ONE, b"SET", b"key", b"value") == b"+OK\r\n"
    simulation.network.heal()
    if has_ended:
        simulation.crash(there)

    assert drained(simulation, 3) == []
    assert has_ended or simulation.nodes[there].engine.keyspace.get(b"key") == b"value"


def test_a_drain_does_not_wait_for_a_peer_with_a_full_disk() -> None:
    simulation = with_keys([1, 1, 1])
    here, _, there = simulation.nodes
    store = simulation.nodes[there].engine.store
    store.failure, store.has_unstored = "No space left on device", True
    simulation.run_for(2)
    assert simulation.ask(here, Level.DC_QUORUM, b"DEL", *KEYS) == b":100\r\n"

    assert drained(simulation, 2) == []
    link = simulation.nodes[here].engine.roster.peers[there].link
    assert link is not None
    assert link.unacked_bytes


@pytest.mark.parametrize("are_in_files", [False, True])
def test_a_node_in_memory_is_not_drained_while_its_hints_wait_for_their_rate(are_in_files: bool) -> None:
    settings = layout([1], [1])
    simulation = Simulation(evolve(settings, hints=evolve(settings.hints, rate=30_000)), seed=1)
    if are_in_files:
        simulation.give_disks()
    simulation.start()
    here, there = simulation.nodes
    engine = simulation.nodes[here].engine
    engine.roster.identity.durable_nodes = ()  # the disk has only its hints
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
    if peer_syncs:
        simulation.isolate([there])
        simulation.run_for(4)
    assert simulation.ask(here, Level.DC_ONE, b"MSET", *sorted(KEYS * 2)) == b"+OK\r\n"
    other = simulation.nodes[there].engine
    if peer_syncs:
        assert to_repair(engine) == [], "a peer that is down is not waited for"
        simulation.network.heal()
    else:  # then the hints of the comparison overflow, too
        simulation.run_for(0.5)
        for key in KEYS:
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
    assert [other.keyspace.get(key) for key in KEYS] == KEYS


@pytest.mark.parametrize("racks", [2, 3])
def test_the_last_serving_replica_takes_writes_beside_a_drained_one(racks: int) -> None:
    simulation = Simulation(layout([1] * racks), seed=1)
    simulation.start()
    first, *others, last = simulation.nodes
    keys = [b"%d" % number for number in range(12)]
    if others:
        simulation.isolate(others)
        simulation.run_for(4)
    assert {simulation.ask(first, Level.DC_QUORUM, b"INCR", key) for key in keys} == {b":1\r\n"}

    node = simulation.nodes[first]
    node.turn(lambda: node.engine.set_state(NodeState.STANDBY))
    simulation.run_for(1)

    assert {simulation.ask(last, Level.DC_ONE, b"INCR", key) for key in keys} == {b":2\r\n"}
    assert {simulation.ask(first, Level.DC_ONE, b"INCR", key) for key in keys} == {b":3\r\n"}
