"""A node notices that its server's data was replaced under an open connection, without freezing its peers."""

import pytest

from trio_dynomite.model import Level
from trio_dynomite.storage.metadata import Item
from trio_dynomite.storage.remote.listed import _METADATA, ListedStore
from trio_dynomite.testing.disk import SimDirectory
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")

A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
KEYS = [b"k%d" % number for number in range(20)]
OK, ADDED = b"+OK\r\n", b":1\r\n"


def started(racks: int = 3, *, uses_core: bool = True) -> Simulation:
    simulation = Simulation(layout([1] * racks), seed=1)
    simulation.give_servers()
    for node in simulation.nodes.values():
        node.directory, node.uses_core = SimDirectory(), uses_core
    simulation.start()
    return simulation


def write(simulation: Simulation, value: bytes) -> set[bytes]:
    return {simulation.ask(A, Level.DC_QUORUM, b"SET", key, value) for key in KEYS}


def restart_under_writes() -> None:
    """The peers change their identities while a key waits for the reply to its last change."""
    simulation, replies = started(), list[bytes]()
    simulation.run_for(5.0)
    simulation.crash(C)
    simulation.run_for(2.0)
    assert simulation.ask(A, Level.DC_QUORUM, b"RPUSH", b"list", b"cached") == b":1\r\n"

    for name in (A, B):
        simulation.nodes[name].server.pause(0.3)
    for member in (b"sent", b"waits"):
        simulation.call(A, Level.DC_QUORUM, [b"RPUSH", b"list", member], replies.append)
        simulation.run_for(0.01)
    simulation.restart(C)
    simulation.run_for(2.0)

    assert replies == [b":2\r\n", b":3\r\n"]
    assert all(node.is_serving for node in simulation.nodes.values())
    assert write(simulation, b"v") == {OK}


def test_simulator_detects_an_endless_loop_of_flush_marker_writes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    commit = ListedStore.commit

    def advance_and_commit(store: ListedStore) -> None:
        if _METADATA[Item.IDENTITY] in store._notes:
            store._advance_write_counter()
        commit(store)

    monkeypatch.setattr(ListedStore, "commit", advance_and_commit)
    with pytest.raises(AssertionError, match=f"a turn of ({A}|{B}) does not end"):
        restart_under_writes()


def test_a_server_that_reloads_an_old_dump_gets_back_what_it_has_lost() -> None:
    simulation = started()
    node = simulation.nodes[A]
    dump = node.server.back_up()
    assert write(simulation, b"v") == {OK}
    simulation.run_for(0.5)

    node.server.restore(dump)
    simulation.run_for(3.0)

    assert (node.run_number, node.coordinator.store.start.has_lost_data, node.is_serving) == (2, True, True)
    assert node.server.held.keys() == set(KEYS)
