"""Datacenters with a round trip of 300 ms work with the default settings."""

import pytest
from attrs import evolve

from tests.sim.old.joining import wait_serving
from trio_dynomite.cluster.peers.page_slots import PageSlots
from trio_dynomite.config.settings import Timeouts
from trio_dynomite.model import Level
from trio_dynomite.storage.contract import SLOTS_OPEN
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

HERE, THERE = "d1r1n1", "d2r1n1"


def far_apart(racks=(1, 1), *, has_servers=False) -> Simulation:
    simulation = Simulation(evolve(layout(racks, racks), timeouts=Timeouts()), 1)
    if has_servers:
        simulation.give_servers()
    for name, node in simulation.nodes.items():
        others = [other for other in simulation.nodes if other[:2] != name[:2]]
        simulation.network.distances.update({(name, other): 0.15 for other in others})
        node.start()
    wait_serving(simulation)
    return simulation


def test_far_nodes_are_not_suspected_until_they_die() -> None:
    simulation = far_apart()
    simulation.run_for(30.0)
    assert simulation.ask(HERE, Level.DC_EACH_SAFE_QUORUM, b"SET", b"k", b"v") == b"+OK\r\n"
    assert simulation.ask(THERE, Level.DC_EACH_SAFE_QUORUM, b"GET", b"k") == b"$1\r\nv\r\n"
    assert [note for note in simulation.notes if "gossip.suspected" in note or "peer.limbo" in note] == []
    assert [node.raw.gossip.gossip.table.health.score for node in simulation.nodes.values()] == [0] * 4
    simulation.crash(THERE, power=True)
    simulation.run_for(10.0)
    assert any(f"{HERE} gossip.died" in note for note in simulation.notes)


def test_far_clock_that_is_set_back_is_measured_again() -> None:
    simulation = far_apart()
    roster = simulation.nodes[HERE].engine.roster
    before_ms = roster.clocks.of(THERE).ms
    simulation.nodes[THERE].skew_ms -= 500
    simulation.run_for(3.0)
    after_ms = roster.clocks.of(THERE).ms
    assert abs(before_ms - after_ms - 500) < 50


def test_sync_of_storage_servers_takes_few_round_trips(all_slots) -> None:
    simulation = far_apart([1], has_servers=True)
    keys = [b"{%d}%d" % divmod(number, 3) for number in range(3000)]

    def write(level: Level, value: bytes) -> bytes:
        return simulation.ask(HERE, level, b"MSET", *[word for key in keys for word in (key, value)])

    assert write(Level.DC_EACH_SAFE_QUORUM, b"old") == b"+OK\r\n"
    server = simulation.nodes[THERE].server
    dump = server.back_up()
    assert write(Level.DC_EACH_SAFE_QUORUM, b"new") == b"+OK\r\n"
    simulation.crash(THERE)
    server.restore(dump)

    simulation.restart(THERE)
    simulation.run_for(15.0)

    assert simulation.nodes[THERE].engine.own.has_all_data
    assert simulation.ask(THERE, Level.DC_ONE, b"MGET", *keys).count(b"new") == len(keys)


def test_empty_slots_of_a_storage_server_do_not_fill_a_page() -> None:
    store, pages = far_apart([1], has_servers=True).nodes[HERE].engine.store, []
    slots = list(range(3 * SLOTS_OPEN))

    PageSlots(store, lambda: slots, 1, is_far=False).open(pages.append)

    assert pages == [slots]


def test_comparison_of_storage_servers_takes_few_round_trips(all_slots, monkeypatch) -> None:
    simulation = far_apart([1], has_servers=True)
    here, there = simulation.nodes[HERE].engine, simulation.nodes[THERE].engine
    simulation.run_for(5.0)
    with monkeypatch.context() as patch:
        patch.setattr(type(there.replica), "merge_effects", lambda *sent: [])
        simulation.ask(HERE, Level.DC_ONE, b"MSET", *[b"%d" % number for number in range(2000)])
        simulation.run_for(1.0)
    assert simulation.ask(THERE, Level.DC_ONE, b"DBSIZE") == b":0\r\n"

    here.repair.hurry(here.roster.peers[THERE])
    simulation.run_for(10.0)

    assert simulation.ask(THERE, Level.DC_ONE, b"DBSIZE") == b":1000\r\n"


@pytest.mark.parametrize("size", [2000, 20_000])
def test_a_large_hash_that_both_datacenters_write_is_compared_in_few_round_trips(size: int) -> None:
    simulation = far_apart()
    timeline, counted = simulation.timeline, []
    fields = [word for number in range(size) for word in (b"%d" % number, b"0")]
    simulation.ask(HERE, Level.DC_QUORUM, b"HSET", b"k", *fields)
    simulation.run_for(2.0)
    writers = [Connection.open(simulation.nodes[name], Level.DC_QUORUM) for name in (HERE, THERE)]

    def write() -> None:
        for writer in writers:
            writer.send([[b"HINCRBY", b"k", b"sum", b"1"]], [counted.append])
        timeline.at(timeline.now_s + 0.05, write)

    write()
    simulation.run_for(1.0)
    for name in (HERE, "d1r2n1"):
        for request in (b"HGET k sum", b"HINCRBY k other 1"):
            began_s, before = timeline.now_s, len(counted)
            reply = simulation.ask(name, Level.DC_EACH_SAFE_QUORUM, *request.split())
            assert timeline.now_s - began_s < 1.7
            assert int(reply.split()[1]) >= before if b"HGET" in request else reply.startswith(b":")
