"""Collected tombstones neither delete keys nor bring them back when slots move."""

from functools import partial

import pytest

from tests.sim.old.equal_slots import SOON
from tests.sim.old.missing_data import (
    ABSENT,
    KEYS,
    OK,
    SECOND,
    THIRD,
    VALUE,
    A,
    B,
    edit,
    fill,
    restart,
    values,
)
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation


def with_first_nodes(racks: list[int]) -> tuple[Simulation, bytes]:
    """Only A and SECOND are listed, and have the keys. Also return a backup of SECOND."""
    simulation = Simulation(layout(racks, repair=SOON), seed=1)
    simulation.give_disks()
    edit(simulation, simulation.settings.nodes[::2])
    restart(simulation, A, SECOND)
    fill(simulation, A)
    return simulation, simulation.nodes[SECOND].disk.back_up()


def after_a_handoff() -> tuple[Simulation, bytes]:
    """A has collected tombstones, and then given slots to B. Also return a backup of SECOND from before."""
    simulation, backup = with_first_nodes([2, 1])
    for key in KEYS:
        assert simulation.ask(A, Level.DC_QUORUM, b"SET", b"{%s}brief" % key, b"v", b"PX", b"1") == OK
    simulation.run_for(5.0)
    assert simulation.nodes[A].engine.repair.tombstones.collected == len(KEYS)
    edit(simulation, simulation.settings.nodes)
    restart(simulation, A, B, SECOND)
    simulation.run_for(5.0)
    assert simulation.nodes[A].engine.repair.handoff.handed_over
    return simulation, backup


def test_old_hints_delete_no_key() -> None:
    simulation, _ = after_a_handoff()
    hints = simulation.nodes[A].engine.roster.peers[SECOND].hints

    simulation.nodes[A].turn(lambda: [hints.add_whole(key) for key in KEYS])  # as their files do after a kill
    simulation.run_for(2.0)

    assert not hints
    assert values(simulation, SECOND, Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("was_older_version", [False, True])
def test_restored_replica_drops_no_key_for_the_former_owner(was_older_version: bool) -> None:
    simulation, backup = after_a_handoff()
    former, new = simulation.nodes[A], simulation.nodes[B].engine
    if was_older_version:
        for slot in new.roster.replica.own_slots():
            former.turn(partial(former.engine.store.set_cutoff, slot, new.store.cutoffs[slot]))
        simulation.run_for(6.0)
    simulation.crash(B)
    simulation.crash(SECOND)
    simulation.nodes[SECOND].disk.restore(backup)

    restart(simulation, SECOND)

    assert values(simulation, SECOND) == {VALUE}


def test_key_that_is_deleted_during_a_slow_edit_stays_deleted() -> None:
    simulation = Simulation(layout([2, 2, 2], repair=SOON), seed=1)
    simulation.give_disks()
    nodes = simulation.settings.nodes
    edit(simulation, nodes[:4])
    restart(simulation, A, B, SECOND, "d1r2n2")
    fill(simulation, A)
    edit(simulation, (*nodes[:2], nodes[3], nodes[2], *nodes[4:]))
    restart(
        simulation, SECOND, THIRD, "d1r3n2"
    )  # one copies from the former ring, and the added ones from it
    deleted = [key for key in KEYS if simulation.ask(B, Level.DC_QUORUM, b"DEL", key) == b":1\r\n"]
    simulation.run_for(5.0)

    restart(simulation, A, B, "d1r2n2")

    assert {simulation.ask(A, Level.DC_QUORUM, b"GET", key) for key in deleted} == {ABSENT}


def test_backup_brings_no_key_back_to_the_new_owners_of_empty_slots() -> None:
    simulation, backup = with_first_nodes([2, 2])
    assert simulation.ask(A, Level.DC_QUORUM, b"DEL", *KEYS) == b":%d\r\n" % len(KEYS)
    simulation.run_for(5.0)
    edit(simulation, simulation.settings.nodes)
    restart(simulation, *simulation.nodes)
    simulation.crash(SECOND)
    simulation.nodes[SECOND].disk.restore(backup)

    restart(simulation, SECOND)
    simulation.run_for(5.0)

    assert values(simulation, A, Level.DC_QUORUM) == {ABSENT}


@pytest.mark.parametrize("racks", [[1, 1, 1, 1], [2, 1, 1]])
@pytest.mark.parametrize("order", [(A, SECOND, THIRD), (THIRD, SECOND, A)])
@pytest.mark.parametrize("is_in_turn", [False, True])
def test_node_that_runs_on_after_an_undone_edit_brings_no_deleted_key_back(
    racks: list[int], order: tuple[str, ...], is_in_turn: bool
) -> None:
    simulation = Simulation(layout(racks, repair=SOON), seed=1)
    simulation.give_disks()
    nodes = simulation.settings.nodes
    (added,) = simulation.nodes.keys() - set(order)
    former = tuple(node for node in nodes if node.name != added)
    edit(simulation, former)
    restart(simulation, *order)
    fill(simulation, A)
    edit(simulation, nodes)
    restart(simulation, added, A, SECOND)
    edit(simulation, former)
    restart(simulation, A, SECOND)
    deleted, kept = KEYS[::2], KEYS[1::2]
    assert simulation.ask(A, Level.DC_QUORUM, b"DEL", *deleted) == b":%d\r\n" % len(deleted)
    simulation.run_for(15.0)
    assert simulation.nodes[A].engine.repair.tombstones.collected == len(deleted)

    edit(simulation, nodes)
    for names in zip(order, strict=True) if is_in_turn else [order]:
        restart(simulation, *names)

    assert {simulation.ask(added, Level.DC_QUORUM, b"GET", key) for key in deleted} == {ABSENT}
    assert {simulation.ask(added, Level.DC_QUORUM, b"GET", key) for key in kept} == {VALUE}


def test_deleted_majority_that_runs_on_keeps_its_writes_when_it_is_listed_again() -> None:
    simulation = Simulation(layout([1] * 5, repair=SOON), seed=1)
    simulation.start()
    nodes = simulation.settings.nodes
    edit(simulation, nodes[:2])
    restart(simulation, A, SECOND)
    fill(simulation, THIRD)
    for key in KEYS:
        assert simulation.ask(A, Level.DC_ONE, b"SET", b"{%s}other" % key, b"v", b"PX", b"1") == OK
    simulation.run_for(15.0)
    assert simulation.nodes[A].engine.repair.tombstones.collected == len(KEYS)

    edit(simulation, nodes)
    for name in (A, SECOND):
        restart(simulation, name)

    assert values(simulation, THIRD, Level.DC_QUORUM) == {VALUE}
