"""Nodes that are listed again with their old data neither miss nor undo the writes made without them."""

import pytest

from tests.sim.test_missing_data import (
    ABSENT,
    KEYS,
    NEW,
    OK,
    SECOND,
    THIRD,
    VALUE,
    A,
    edit,
    fill,
    filled,
    restart,
    start,
    stop_all,
    values,
)
from trio_dynomite.config.settings import Repair
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

OLDER = (A, SECOND, THIRD)


def delete_in_turn(simulation: Simulation) -> list[str]:
    """Delete all but the older nodes, one with each edit. Return their names."""
    nodes, deleted = simulation.settings.nodes, [name for name in simulation.nodes if name not in OLDER]
    for name in deleted:
        nodes = tuple(node for node in nodes if node.name != name)
        stop_all(simulation)
        edit(simulation, nodes)
        restart(simulation, *[node.name for node in nodes])
    return deleted


def overwrite(simulation: Simulation) -> None:
    assert {simulation.ask(SECOND, Level.DC_QUORUM, b"SET", key, b"new") for key in KEYS} == {OK}


def test_they_wait_for_the_nodes_that_still_run_without_them() -> None:
    simulation = filled(2, 2, 2)
    deleted = delete_in_turn(simulation)
    overwrite(simulation)
    edit(simulation, simulation.settings.nodes)

    restart(simulation, *deleted)

    assert VALUE not in values(simulation, deleted[0], Level.DC_QUORUM)
    restart(simulation, *OLDER)
    assert values(simulation, deleted[0], Level.DC_QUORUM) == {NEW}


def test_they_wait_for_the_former_quorum_that_a_restarted_node_names() -> None:
    simulation = filled(1, 1, 1, 1, 1)
    deleted = delete_in_turn(simulation)
    simulation.crash(A)
    simulation.run_for(1.0)
    overwrite(simulation)
    stop_all(simulation)
    edit(simulation, simulation.settings.nodes)

    restart(simulation, A, *deleted)

    for name in deleted:
        assert VALUE not in values(simulation, name, Level.DC_QUORUM)
    start(simulation, SECOND)
    simulation.run_for(2.0)
    assert values(simulation, deleted[0], Level.DC_QUORUM) == {NEW}


def test_they_bring_no_deleted_key_back_if_they_pass_a_cutoff_to_each_other() -> None:
    simulation = Simulation(layout([1] * 5, repair=Repair(interval=0.5, tombstone_grace=0.3)), seed=1)
    simulation.give_disks()
    simulation.start()
    fill(simulation, A)
    first, second = delete_in_turn(simulation)
    assert simulation.ask(A, Level.DC_QUORUM, b"DEL", *KEYS) == b":%d\r\n" % len(KEYS)
    simulation.run_for(15.0)
    assert simulation.nodes[A].engine.repair.tombstones.collected == len(KEYS)
    edit(simulation, simulation.settings.nodes)
    restart(simulation, first, second)

    simulation.network.cut(A, second)
    simulation.network.cut(second, A)
    restart(simulation, A)
    simulation.reset_connections(first, second)
    simulation.run_for(2.0)
    simulation.network.heal()
    restart(simulation, SECOND, THIRD)

    assert values(simulation, second, Level.DC_QUORUM) == {ABSENT}


def test_those_that_run_on_refuse_quorums_once_most_racks_have_deleted_them() -> None:
    simulation = filled(2, 2, 2)
    deleted = [name for name in simulation.nodes if name not in OLDER]
    edit(simulation, simulation.settings.nodes[::2])

    restart(simulation, A)
    assert VALUE in values(simulation, deleted[2], Level.DC_QUORUM)
    restart(simulation, SECOND)
    assert VALUE not in values(simulation, deleted[2], Level.DC_QUORUM)


@pytest.mark.parametrize("racks", [1, 3])
def test_a_deleted_datacenter_that_runs_on_keeps_its_quorum_writes(racks: int) -> None:
    settings = layout([1] * racks, [1] * 3, repair=Repair(interval=0.5, tombstone_grace=0.3))
    simulation = Simulation(settings, seed=1)
    simulation.give_disks()
    simulation.start()
    near, far = OLDER[:racks], [node.name for node in settings.nodes[racks:]]
    edit(simulation, settings.nodes[:racks])
    restart(simulation, *near)
    fill(simulation, far[0])
    for key in KEYS:  # tombstones in the same slots
        assert simulation.ask(A, Level.DC_QUORUM, b"SET", b"{%s}x" % key, b"v", b"PX", b"100") == OK
    simulation.run_for(70.0)
    for name in far:  # their next calls come late
        simulation.network.cut(name, A)
    restart(simulation, A)
    simulation.run_for(5.0)
    simulation.network.heal()
    held_by = simulation.nodes[A].engine.repair.tombstones.held_by

    edit(simulation, settings.nodes)
    restart(simulation, *near)
    simulation.run_for(5.0)

    for name in (A, far[0]):
        assert values(simulation, name, Level.DC_QUORUM) == {VALUE}
    assert held_by == far


def test_cutoff_of_one_far_node_with_a_wrong_file_drops_no_write() -> None:
    settings = layout([1], [1] * 3, repair=Repair(interval=0.5, tombstone_grace=0.3))
    simulation, far = Simulation(settings, seed=1), "d2r1n1"
    simulation.give_disks()
    simulation.start()
    simulation.run_for(4.0)
    edit(simulation, settings.nodes[:1])
    restart(simulation, A)
    simulation.isolate([A])
    fill(simulation, far)
    for key in KEYS:
        assert simulation.ask(A, Level.DC_QUORUM, b"SET", b"{%s}x" % key, b"v", b"PX", b"100") == OK
    simulation.run_for(70.0)
    assert simulation.nodes[A].engine.repair.tombstones.collected == len(KEYS)

    simulation.network.heal()
    edit(simulation, settings.nodes)
    restart(simulation, A)

    assert values(simulation, far, Level.DC_QUORUM) == {VALUE}


def test_a_deleted_datacenter_that_has_stopped_holds_no_tombstones() -> None:
    settings = layout([1], [1], repair=Repair(interval=0.5, tombstone_grace=0.3))
    simulation = Simulation(settings, seed=1)
    simulation.start()
    fill(simulation, A)
    edit(simulation, settings.nodes[:1])
    restart(simulation, A)
    fill(simulation, A)
    assert simulation.ask(A, Level.DC_QUORUM, b"DEL", *KEYS) == b":%d\r\n" % len(KEYS)

    simulation.crash("d2r1n1")
    simulation.run_for(70.0)

    assert simulation.nodes[A].engine.repair.tombstones.collected == len(KEYS)
