"""A node watches its Redis: how full it is, and whether it still has the node's writes."""

import pytest

from trio_dynomite.model import Level
from trio_dynomite.storage.remote.listed import _IDENTITY, ListedStore
from trio_dynomite.testing.disk import SimDirectory
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
KEYS = [b"k%d" % number for number in range(20)]
OK, ADDED = b"+OK\r\n", b":1\r\n"


def started(racks: int = 3, *, has_core: bool = True) -> Simulation:
    simulation = Simulation(layout([1] * racks), seed=1)
    simulation.give_servers()
    for node in simulation.nodes.values():
        node.directory, node.has_core = SimDirectory(), has_core
    simulation.start()
    return simulation


def write(simulation: Simulation, value: bytes) -> set[bytes]:
    return {simulation.ask(A, Level.DC_QUORUM, b"SET", key, value) for key in KEYS}


@pytest.mark.parametrize("fullness", [0.95, 1.2])
def test_a_full_server_takes_only_deletes_until_it_has_room(fullness: float) -> None:
    simulation = started(racks=1)
    server = simulation.nodes[A].server
    assert write(simulation, b"v" * 5000) == {OK}

    server.max_memory = int(server.used_memory / fullness)
    simulation.run_for(0.6)  # one tick measures, and the next one acts
    [refusal] = write(simulation, b"refused")
    assert b"the last sixteenth is for deletes" in refusal

    assert simulation.ask(A, Level.DC_QUORUM, b"DEL", *KEYS[:10]) == b":10\r\n"
    simulation.run_for(1.0)
    assert write(simulation, b"new") == {OK}


@pytest.mark.parametrize("how", ["restart", "restart with the node", "reload"])
def test_a_server_gets_back_the_writes_that_it_has_lost(how: str) -> None:
    simulation = started()
    node = simulation.nodes[A]
    dump = node.server.back_up()
    assert write(simulation, b"v") == {OK}
    simulation.run_for(0.5)

    if how == "restart":
        node.replace_server(dump)
    elif how == "reload":
        node.server.restore(dump)
    else:
        node.stop()
        node.server.restart(dump)
        node.start()
    simulation.run_for(3.0)

    assert (node.run_number, node.engine.store.start.has_lost_data, node.is_serving) == (2, True, True)
    assert node.server.held.keys() == set(KEYS)


def restart_under_writes() -> None:
    """The peers change their identities while a key waits for the reply to its last change."""
    simulation, replies = started(has_core=False), list[bytes]()  # keys in the core's table do not wait
    simulation.run_for(5.0)
    simulation.crash(C)
    simulation.run_for(2.0)
    assert simulation.ask(A, Level.DC_QUORUM, b"SADD", b"set", b"cached") == ADDED

    for name in (A, B):
        simulation.nodes[name].server.pause(0.3)
    for member in (b"sent", b"waits"):
        simulation.call(A, Level.DC_QUORUM, [b"SADD", b"set", member], replies.append)
        simulation.run_for(0.01)
    simulation.restart(C)
    simulation.run_for(2.0)

    assert replies == [ADDED, ADDED]
    assert all(node.is_serving for node in simulation.nodes.values())
    assert write(simulation, b"v") == {OK}


def test_a_restart_under_writes_freezes_no_peer() -> None:
    restart_under_writes()


def test_a_planted_freeze_is_found(monkeypatch: pytest.MonkeyPatch) -> None:
    commit = ListedStore.commit

    def advance_and_commit(store: ListedStore) -> None:
        if _IDENTITY in store._notes:
            store._advance_witness()
        commit(store)

    monkeypatch.setattr(ListedStore, "commit", advance_and_commit)
    with pytest.raises(AssertionError, match=f"a turn of ({A}|{B}) does not end"):
        restart_under_writes()
