"""At the quorum levels, a list of keys has all acknowledged writes and no doubtful ones, or it fails."""

from random import Random

import pytest
from attrs import evolve

from tests.sim.old.missing_data import (
    KEYS,
    SECOND,
    THIRD,
    A,
    edit,
    fill,
    filled,
    racks_with_seeds,
    restart,
    start,
    stop_all,
    with_disks,
)
from trio_dynomite.cluster.peers.sync import Syncs
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.data.databases import journal_of
from trio_dynomite.model import Level
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.disk import SimDisk
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

LISTINGS = ["DBSIZE", "KEYS *", "SCAN 0 COUNT 1000", "RANDOMKEY"]
COUNT = b"return #redis.call('KEYS', KEYS[1] .. '*')"


def filled_without_the_third() -> Simulation:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    simulation.give_disks()
    simulation.start()
    simulation.isolate([THIRD])
    simulation.run_for(3.0)
    fill(simulation, A)
    return simulation


@pytest.mark.parametrize("command", LISTINGS)
def test_replica_that_has_started_alone_lists_only_at_dc_one(command: str) -> None:
    simulation, args = filled_without_the_third(), command.encode().split()
    stop_all(simulation)
    simulation.network.heal()

    start(simulation, THIRD)
    simulation.run_for(5.0)

    assert simulation.ask(THIRD, Level.DC_QUORUM, *args).startswith(b"-NOREPLICAS DC_QUORUM needs 2 replicas")
    assert not simulation.ask(THIRD, Level.DC_ONE, *args).startswith(b"-")


def test_primary_that_is_catching_up_lists_when_it_has_synced(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = filled_without_the_third()
    slow, tick = simulation.nodes[THIRD].engine.roster.syncs, Syncs.tick
    monkeypatch.setattr(Syncs, "tick", lambda syncs: None if syncs is slow else tick(syncs))
    for name in (A, SECOND):
        simulation.nodes[name].engine.roster.peers[THIRD].hints.clear()

    simulation.network.heal()
    simulation.run_for(3.0)

    assert parsed(simulation.ask(THIRD, Level.DC_ONE, b"DBSIZE")) == 0
    assert b"none is ready for positions" in simulation.ask(A, Level.DC_QUORUM, b"DBSIZE")
    monkeypatch.undo()
    assert sorted(parsed(simulation.ask(THIRD, Level.DC_QUORUM, b"KEYS", b"*"))) == sorted(KEYS)


def test_replica_that_lags_lists_every_acknowledged_write() -> None:
    simulation = filled(1, 1, 1)
    simulation.network.distances[A, THIRD] = 0.4
    key = next(key for key in KEYS if simulation.nodes[A].engine.table.of_key(key).is_primary)

    assert simulation.ask(A, Level.DC_QUORUM, b"DEL", key) == b":1\r\n"

    assert parsed(simulation.ask(THIRD, Level.DC_ONE, b"DBSIZE")) == len(KEYS)
    assert parsed(simulation.ask(THIRD, Level.DC_QUORUM, b"DBSIZE")) == len(KEYS) - 1


@pytest.mark.parametrize("script", [COUNT, b"return redis.error_reply('found ' .. %b)" % COUNT[7:]])
def test_read_only_script_at_a_replica_that_lags_lists_every_acknowledged_write(script: bytes) -> None:
    simulation = filled(1, 1, 1)
    simulation.network.distances[A, THIRD] = 0.4
    tag = next(b"{%b}" % key for key in KEYS if simulation.nodes[A].engine.table.of_key(key).is_primary)

    assert simulation.ask(A, Level.DC_QUORUM, b"SET", tag + b"new", b"v") == b"+OK\r\n"

    assert simulation.ask(THIRD, Level.DC_QUORUM, b"EVAL_RO", script, b"1", tag).endswith(b"1\r\n")


def with_one_primary() -> tuple[Simulation, bytes, bytes]:
    """A is primary for two routes, whose other replicas differ. Return a key of each."""
    settings = layout([1, 2, 2])
    simulation = Simulation(evolve(settings, cluster=evolve(settings.cluster, primaries="one rack")), seed=1)
    simulation.start()
    fill(simulation, A)
    of_key = simulation.nodes[A].engine.table.of_key
    own = next(key for key in KEYS if of_key(key) is of_key(journal_of("dc1")))
    return simulation, own, next(key for key in KEYS if of_key(key) is not of_key(own))


def count_of_all(name: bytes, *keys: bytes) -> list[bytes]:
    return [name, b"return redis.call('DBSIZE')", b"%d" % len(keys), *keys]


@pytest.mark.parametrize("declared", [0, 1, 2])
@pytest.mark.parametrize("name", [b"EVAL", b"EVAL_RO"])
def test_script_counts_all_keys_through_any_node_beside_writes(name: bytes, declared: int) -> None:
    simulation, own, other = with_one_primary()

    for node in simulation.nodes:
        simulation.call(A, Level.DC_QUORUM, [b"SET", other, b"v"], lambda reply: None, Lanes())
        reply = simulation.ask(node, Level.DC_QUORUM, *count_of_all(name, *[own, other][:declared]))
        assert parsed(reply) == len(KEYS)


@pytest.mark.parametrize("after_s", [0.0, 4.0])
@pytest.mark.parametrize("declared", [0, 1])
@pytest.mark.parametrize("name", [b"EVAL", b"EVAL_RO"])
def test_script_counts_no_keys_of_a_route_that_is_cut_off(name: bytes, declared: int, after_s: float) -> None:
    simulation, own, other = with_one_primary()
    for peer in simulation.nodes[A].engine.table.of_key(other).copies:
        simulation.network.cut(A, peer.name)
        simulation.network.cut(peer.name, A)

    simulation.call(A, Level.DC_QUORUM, [b"SET", b"{%s}new" % other, b"v"], lambda reply: None, Lanes())
    simulation.run_for(after_s)

    for node in (A, simulation.nodes[A].engine.table.of_key(own).copies[0].name):
        assert simulation.ask(node, Level.DC_QUORUM, *count_of_all(name, *[own][:declared])).startswith(b"-")


@pytest.mark.parametrize("name", [A, SECOND, THIRD])
def test_every_node_lists_while_one_link_is_cut(name: str) -> None:
    simulation = filled(1, 1, 1)
    simulation.network.cut(A, SECOND)
    simulation.network.cut(SECOND, A)
    simulation.run_for(4.0)

    assert sorted(parsed(simulation.ask(name, Level.DC_QUORUM, b"KEYS", b"*"))) == sorted(KEYS)
    assert parsed(simulation.ask(name, Level.DC_QUORUM, b"SCAN", b"0", b"COUNT", b"1000"))[0] == b"0"


@pytest.mark.parametrize("name", [b"EVAL", b"EVAL_RO"])
def test_script_at_a_primary_that_is_just_replaced_misses_no_write(name: bytes) -> None:
    simulation = filled(1, 1, 1)
    route = next(one for one in simulation.nodes[A].engine.table.routes if one.is_primary)
    tag = next(b"{%b}" % key for key in KEYS if simulation.nodes[A].engine.table.of_key(key) is route)
    _, second, third = route.local_names
    simulation.nodes[A].pause()
    simulation.run_for(4.0)
    simulation.network.distances |= {(A, second): 0.6, (third, second): 0.6}
    simulation.nodes[A].resume()
    simulation.run_for(0.2)

    assert simulation.ask(A, Level.DC_QUORUM, b"SET", tag + b"new", b"v") == b"+OK\r\n"

    assert simulation.ask(second, Level.DC_QUORUM, name, COUNT, b"1", tag) != b":0\r\n"


def test_lone_survivor_lists_in_a_script_at_dc_one() -> None:
    simulation = filled(1, 1, 1)
    for name in (SECOND, THIRD):
        simulation.crash(name)
    simulation.run_for(3.0)

    assert parsed(simulation.ask(A, Level.DC_ONE, *count_of_all(b"EVAL"))) == len(KEYS)


def test_lists_take_few_round_trips() -> None:
    simulation = filled(1, 1, 1)
    simulation.network.delay_min_s = simulation.network.delay_max_s = 0.005

    assert len(parsed(simulation.ask(A, Level.DC_QUORUM, b"KEYS", b"*", within_s=0.15))) == len(KEYS)
    assert simulation.ask(A, Level.DC_QUORUM, b"FLUSHALL") == b"+OK\r\n"
    assert simulation.ask(A, Level.DC_QUORUM, b"RANDOMKEY", within_s=0.15) == b"$-1\r\n"


@pytest.mark.parametrize("after_s", [0.0, 3.0])
def test_primary_that_is_cut_off_lists_no_unknown_write(after_s: float) -> None:
    simulation = filled(1, 1, 1)
    key = next(key for key in KEYS if simulation.nodes[A].engine.table.of_key(key).is_primary)
    simulation.isolate([A])

    simulation.call(A, Level.DC_QUORUM, [b"SET", b"{%s}new" % key, b"v"], lambda reply: None)
    simulation.run_for(after_s)

    assert simulation.ask(A, Level.DC_QUORUM, b"KEYS", b"{%s}*" % key).startswith(b"-NOREPLICAS")


@pytest.mark.parametrize("command", LISTINGS)
def test_list_goes_on_when_a_primary_that_hangs_is_replaced(command: str) -> None:
    simulation = filled(1, 1, 1)

    simulation.nodes[SECOND].pause()

    assert not simulation.ask(A, Level.DC_QUORUM, *command.encode().split()).startswith(b"-")


@pytest.mark.parametrize("name", [SECOND, THIRD])
def test_replica_that_has_lost_writes_makes_no_majority_for_a_list(name: str) -> None:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    simulation.give_disks()
    simulation.start()
    simulation.run_for(2.0)
    disk = simulation.nodes[SECOND].disk
    backup = disk.back_up()
    simulation.crash(THIRD)
    simulation.run_for(2.0)
    fill(simulation, A)
    stop_all(simulation)
    disk.restore(backup)

    start(simulation, SECOND, THIRD)
    simulation.run_for(6.0)

    assert simulation.ask(name, Level.DC_ONE, b"DBSIZE") == b":0\r\n"
    assert simulation.ask(name, Level.DC_QUORUM, b"DBSIZE").startswith(b"-NOREPLICAS")


def test_wiped_node_that_has_met_none_of_its_seeds_lists_nothing() -> None:
    simulation = racks_with_seeds("abc", on_disks="abc")
    fill(simulation, "a")
    stop_all(simulation)
    simulation.nodes["a"].disk = SimDisk(Random(1))

    start(simulation, "a")
    simulation.run_for(6.0)

    assert simulation.ask("a", Level.DC_QUORUM, b"DBSIZE").startswith(b"-NOREPLICAS")


def test_replica_whose_peers_have_another_ring_lists_nothing() -> None:
    nodes = layout((2, 1, 1)).nodes
    simulation = with_disks((2, 1, 1), [node.name for node in nodes], (nodes[0], *nodes[2:]))
    edit(simulation, nodes)

    restart(simulation, SECOND, THIRD)

    assert simulation.ask(A, Level.DC_QUORUM, b"DBSIZE").startswith(b"-NOREPLICAS")


def test_replica_whose_peers_have_stopped_lists_only_at_dc_one() -> None:
    simulation = filled_without_the_third()

    simulation.crash(SECOND)
    simulation.run_for(3.0)

    refusal = simulation.ask(A, Level.DC_QUORUM, b"DBSIZE", within_s=0.1)
    assert refusal == b"-NOREPLICAS DC_QUORUM needs 2 replicas in dc1, 1 alive\r\n"
    assert parsed(simulation.ask(A, Level.DC_ONE, b"DBSIZE")) == len(KEYS)
