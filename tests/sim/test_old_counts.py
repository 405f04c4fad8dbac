"""Counts have no timestamp. Cutoffs must neither drop new ones nor let deleted ones return."""

import pytest

from tests.sim.old import spanning
from tests.sim.old.full_stop import KEYS, OK, make_tombstones, on_disks, start
from tests.sim.old.joining import a_node, wait_serving
from trio_dynomite.model import Level
from trio_dynomite.testing.simulation import Simulation

STRING, HASH, OTHER = KEYS[:3]
NIL = b"$-1\r\n"


def count(simulation: Simulation, name: str, by: bytes, level: Level = Level.DC_QUORUM) -> None:
    assert simulation.ask(name, level, b"INCRBY", STRING, by).startswith(b":")
    assert simulation.ask(name, level, b"HINCRBY", HASH, b"field", by).startswith(b":")


def counts(simulation: Simulation) -> set[bytes]:
    wait_serving(simulation)
    simulation.run_for(1.0)
    reads = [b"GET", STRING], [b"HGET", HASH, b"field"]
    return {simulation.ask(name, Level.DC_ONE, *read) for name in simulation.nodes for read in reads}


def restart_from(simulation: Simulation, name: str, backup: bytes | None) -> None:
    disk = simulation.nodes[name].disk
    assert disk is not None
    disk.restore(backup)
    start(simulation, name)


def back_up(simulation: Simulation, name: str, *, is_last: bool = False) -> bytes:
    simulation.run_for(0.1)
    disk = simulation.nodes[name].disk
    assert disk is not None
    return disk.back_up(is_last=is_last)


@pytest.mark.parametrize("counted_by", ["a later run", "an earlier run"])
def test_higher_cutoff_of_a_replica_that_was_down_drops_no_counts(counted_by: str) -> None:
    simulation = on_disks()
    make_tombstones(simulation, "a")
    for name in "ac":
        if counted_by == "a later run":
            simulation.crash(name)
            restart_from(simulation, name, None)
            simulation.run_for(2.0)
        else:  # as if the cutoffs had not arrived
            store = simulation.nodes[name].engine.store
            for key in KEYS:
                store.set_cutoff(store.slot_of(key), 0)
    simulation.crash("b")
    simulation.run_for(1.5)
    count(simulation, "a", b"100")
    for name in "ac":
        simulation.crash(name)

    for name in "bac":
        start(simulation, name, 4.0)

    assert counts(simulation) == {b"$3\r\n100\r\n"}


@pytest.mark.parametrize("is_counted_again", [False, True])
@pytest.mark.parametrize("backup_is", ["started first", "a plain copy"])
def test_deleted_counts_do_not_return_from_a_backup(backup_is: str, is_counted_again: bool) -> None:
    simulation = on_disks()
    assert simulation.ask("a", Level.DC_QUORUM, b"HSET", HASH, b"other", b"v") == b":1\r\n"
    count(simulation, "a", b"100")
    backup = back_up(simulation, "a", is_last=backup_is == "a plain copy")
    assert simulation.ask("a", Level.DC_QUORUM, b"DEL", STRING) == b":1\r\n"
    assert simulation.ask("a", Level.DC_QUORUM, b"HDEL", HASH, b"field") == b":1\r\n"
    simulation.run_for(5.0)
    if is_counted_again:
        simulation.crash("a")
        simulation.run_for(1.5)
        count(simulation, "b", b"1")
    stopped = "bc" if backup_is == "started first" else ""
    for name in f"a{stopped}":
        simulation.crash(name)

    restart_from(simulation, "a", backup)
    simulation.run_for(4.0)
    start(simulation, stopped)

    assert counts(simulation) == {b"$1\r\n1\r\n" if is_counted_again else NIL}


def test_restored_node_keeps_what_it_has_counted_alone() -> None:
    simulation = on_disks()
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", OTHER, b"v") == OK
    backup = back_up(simulation, "a")
    make_tombstones(simulation, "a")
    simulation.crash("a")
    simulation.isolate("a")
    restart_from(simulation, "a", backup)
    simulation.run_for(4.0)
    simulation.nodes["a"].engine.roster.delivery.is_on = False
    count(simulation, "a", b"1", Level.DC_ONE)

    simulation.network.heal()

    assert counts(simulation) == {b"$1\r\n1\r\n"}


def test_backup_from_before_the_cluster_has_grown_brings_no_deleted_keys_back() -> None:
    simulation = on_disks(seeds="ab", names="a")
    for key in (STRING, OTHER):
        assert simulation.ask("a", Level.DC_ONE, b"SET", key, b"v") == OK
    backup = back_up(simulation, "a")
    assert simulation.ask("a", Level.DC_ONE, b"DEL", STRING) == b":1\r\n"
    simulation.run_for(5.0)
    for name in "bc":
        simulation.add(a_node(name, f"rack-{name}"), seeds=["a"])
    simulation.give_disks()
    start(simulation, "bc", 8.0)
    simulation.crash("a")

    restart_from(simulation, "a", backup)

    assert counts(simulation) == {NIL}


@pytest.mark.parametrize(("add", "read"), [("HINCRBY k f 1", "HGET k f"), ("ZINCRBY k 1 f", "ZSCORE k f")])
def test_counts_of_two_datacenters_add_up_on_an_emptied_key_of_another_type(add: str, read: str) -> None:
    cluster = spanning.started([1], [1])
    clients = [cluster.client(name) for name in cluster.names]
    clients[0]("SADD k x", "EXPIRE k 99", "SREM k x")
    cluster.simulation.run_for(0.5)

    for client in clients:
        client.send(add)
    cluster.simulation.run_for(0.5)

    assert [client.all(read, "TTL k") for client in clients] == [[b"2", -1]] * 2
