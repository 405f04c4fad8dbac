"""Nodes that are listed again with their old data neither miss nor undo the writes made without them."""

import pytest
from attrs import evolve

from tests.sim.old.equal_slots import SOON
from tests.sim.old.missing_data import (
    ABSENT,
    KEYS,
    NEW,
    OK,
    SECOND,
    THIRD,
    VALUE,
    A,
    accept_loss,
    edit,
    fill,
    filled,
    restart,
    start,
    stop_all,
    values,
)
from trio_dynomite.cluster.peers import unlisted
from trio_dynomite.config.settings import Consistency
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

OLDER = (A, SECOND, THIRD)
FAR = "d2r1n1"
SILENT_S = 12.0
COLLECTED_S = SILENT_S + 7.0
"""By then, a node that is silent counts as stopped, and a round has ended."""


@pytest.fixture(autouse=True)
def silent_sooner(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(unlisted, "_SILENT_S", SILENT_S)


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


def leave_tombstones(simulation: Simulation) -> None:
    """Let keys expire in the slots of `KEYS`."""
    for key in KEYS:
        assert simulation.ask(A, Level.DC_QUORUM, b"SET", b"{%s}x" % key, b"v", b"PX", b"100") == OK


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
    simulation = Simulation(layout([1] * 5, repair=SOON), seed=1)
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
    settings = layout([1] * racks, [1] * 3, repair=SOON)
    simulation = Simulation(settings, seed=1)
    simulation.give_disks()
    simulation.start()
    near, far = OLDER[:racks], [node.name for node in settings.nodes[racks:]]
    edit(simulation, settings.nodes[:racks])
    restart(simulation, *near)
    fill(simulation, far[0])
    leave_tombstones(simulation)
    simulation.run_for(COLLECTED_S)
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
    settings = layout([1], [1] * 3, repair=SOON)
    simulation = Simulation(settings, seed=1)
    simulation.give_disks()
    simulation.start()
    simulation.run_for(4.0)
    edit(simulation, settings.nodes[:1])
    restart(simulation, A)
    simulation.isolate([A])
    fill(simulation, FAR)
    leave_tombstones(simulation)
    simulation.run_for(COLLECTED_S)
    assert simulation.nodes[A].engine.repair.tombstones.collected == len(KEYS)

    simulation.network.heal()
    edit(simulation, settings.nodes)
    restart(simulation, A)

    assert values(simulation, FAR, Level.DC_QUORUM) == {VALUE}


def test_a_cache_keeps_no_tombstones_for_a_deleted_datacenter_that_has_stopped() -> None:
    settings = layout([1], [1], repair=SOON)
    simulation = Simulation(settings, seed=1)
    simulation.start()
    fill(simulation, A)
    edit(simulation, settings.nodes[:1])
    restart(simulation, A)
    fill(simulation, A)
    assert simulation.ask(A, Level.DC_QUORUM, b"DEL", *KEYS) == b":%d\r\n" % len(KEYS)

    simulation.crash(FAR)
    simulation.run_for(COLLECTED_S)

    assert simulation.nodes[A].engine.repair.tombstones.collected == len(KEYS)


def database_without_far_datacenter(*, has_rocksdb: bool) -> Simulation:
    """The far datacenter takes writes behind a cut, and is deleted meanwhile."""
    settings = layout([1, 1], [1], repair=SOON)
    consistency = Consistency(write=Level.DC_ONE if has_rocksdb else Level.DC_QUORUM)
    simulation = Simulation(evolve(settings, consistency=consistency), seed=1)
    if has_rocksdb:
        simulation.give_slow_disks()
    simulation.give_disks()
    simulation.start()
    simulation.run_for(4.0)
    simulation.isolate([FAR])
    fill(simulation, FAR)
    edit(simulation, settings.nodes[:2])
    restart(simulation, A, SECOND)
    leave_tombstones(simulation)
    return simulation


@pytest.mark.parametrize("has_rocksdb", [False, True])
def test_a_database_keeps_the_writes_of_a_deleted_datacenter_that_is_silent(has_rocksdb: bool) -> None:
    simulation = database_without_far_datacenter(has_rocksdb=has_rocksdb)
    simulation.run_for(1.0)
    for nodes in (simulation.settings.nodes, simulation.settings.nodes[:2]):  # an edit that is undone at once
        edit(simulation, nodes)
        for name in (A, SECOND):
            simulation.crash(name)
        start(simulation, A, SECOND)
        simulation.run_for(0.5)
    simulation.run_for(COLLECTED_S)
    held_by = simulation.nodes[A].engine.repair.tombstones.held_by

    simulation.network.heal()
    edit(simulation, simulation.settings.nodes)
    restart(simulation, A, SECOND, FAR)

    for name in (A, FAR):
        assert values(simulation, name, Level.DC_QUORUM) == {VALUE}
    assert held_by == [FAR]
    simulation.run_for(7.0)
    assert simulation.nodes[A].engine.repair.tombstones.collected == len(KEYS)


def test_a_database_collects_tombstones_once_all_replicas_have_given_up_a_datacenter() -> None:
    simulation = database_without_far_datacenter(has_rocksdb=False)

    accept_loss(simulation, A)
    simulation.run_for(7.0)
    assert simulation.nodes[A].engine.repair.tombstones.held_by == [SECOND]
    accept_loss(simulation, SECOND)
    simulation.run_for(7.0)

    assert simulation.nodes[A].engine.repair.tombstones.collected == len(KEYS)


@pytest.mark.parametrize("how", ["wiped", "added"])
def test_nodes_with_new_data_keep_the_writes_of_a_deleted_datacenter(how: str) -> None:
    settings = layout([2, 2], [1], repair=SOON)
    settings = evolve(settings, consistency=Consistency(write=Level.DC_QUORUM))
    *near, far = settings.nodes
    first = near[::2] if how == "added" else near
    simulation = Simulation(settings, seed=1)
    simulation.give_disks()
    edit(simulation, [*first, far])
    start(simulation, *[node.name for node in (*first, far)])
    simulation.run_for(4.0)
    simulation.isolate([far.name])
    fill(simulation, far.name)
    edit(simulation, first)
    restart(simulation, *[node.name for node in first])

    edit(simulation, near)
    if how == "added":
        start(simulation, *[node.name for node in near[1::2]])
    for node in first:
        simulation.crash(node.name)
        if how == "wiped":
            simulation.nodes[node.name].disk = None
            simulation.give_disks()
        start(simulation, node.name)
        simulation.run_for(3.0)
    leave_tombstones(simulation)
    simulation.run_for(COLLECTED_S)

    simulation.network.heal()
    edit(simulation, settings.nodes)
    restart(simulation, *[node.name for node in settings.nodes])

    for name in (A, far.name):
        assert values(simulation, name, Level.DC_QUORUM) == {VALUE}
