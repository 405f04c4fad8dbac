"""The keys of a range come back with their disks, although its replicas have served it empty meanwhile."""

import pytest

from tests.sim.old.equal_slots import SOON
from tests.sim.old.missing_data import ABSENT, KEYS, VALUE, A, collect_tombstones, fill, restart, values
from tests.sim.old.status import problems
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

REPLICAS = FIRST, SECOND, THIRD = "d1r1n2", "d1r2n2", "d1r3n2"
LARGE = "d1r2n1"
"""The only node of its rack, beside a rack of two."""


def started(*racks: int) -> Simulation:
    simulation = Simulation(layout(racks, repair=SOON), seed=1)
    simulation.give_disks()
    simulation.start()
    return simulation


def back_up(simulation: Simulation, *names: str) -> dict[str, bytes]:
    return {name: simulation.nodes[name].disk.back_up() for name in names}


def filled() -> tuple[Simulation, dict[str, bytes]]:
    """Also return backups of the replicas of one range. That of FIRST is from before the keys."""
    simulation = started(2, 2, 2)
    backups = back_up(simulation, FIRST)
    fill(simulation, A)
    return simulation, backups | back_up(simulation, SECOND, THIRD)


def delete_keys(simulation: Simulation) -> None:
    simulation.ask(A, Level.DC_QUORUM, b"DEL", *KEYS)
    simulation.run_for(5.0)


def stop_with(simulation: Simulation, backups: dict[str, bytes | None]) -> None:
    for name, backup in backups.items():
        simulation.crash(name)
        simulation.nodes[name].disk.restore(backup)


def restore(simulation: Simulation, backups: dict[str, bytes | None]) -> None:
    stop_with(simulation, backups)
    restart(simulation, *backups)
    collect_tombstones(simulation, A)


@pytest.mark.parametrize("order", [[SECOND], [FIRST, SECOND]])
def test_cutoffs_of_empty_replicas_delete_no_restored_key(order: list[str]) -> None:
    simulation, backups = filled()
    restore(simulation, dict.fromkeys(REPLICAS))
    assert values(simulation, A, Level.DC_QUORUM) == {VALUE, ABSENT}
    assert "range_lost" in problems(simulation)
    restart(simulation, THIRD)

    for name in order:
        restore(simulation, {name: backups[name]})

    assert [values(simulation, name) for name in REPLICAS] == [{VALUE}] * 3


@pytest.mark.parametrize("wiped", [REPLICAS[:2], REPLICAS])
def test_backup_that_is_not_from_before_such_a_loss_brings_no_deleted_key_back(wiped: tuple) -> None:
    simulation, backups = filled()
    restore(simulation, dict.fromkeys(wiped))
    assert ("range_lost" in problems(simulation)) == (wiped == REPLICAS)
    if wiped == REPLICAS:
        fill(simulation, A)
        backups |= back_up(simulation, SECOND)
    delete_keys(simulation)

    restore(simulation, {SECOND: None})
    assert not simulation.nodes[FIRST].engine.roster.latecomers.until(SECOND)
    restore(simulation, {SECOND: backups[SECOND]})

    assert values(simulation, SECOND, Level.DC_QUORUM) == {ABSENT}


def test_wiped_replica_with_keys_of_another_range_is_no_survivor() -> None:
    simulation = started(2, 1)
    fill(simulation, A)
    backup = simulation.nodes[LARGE].disk.back_up()
    stop_with(simulation, dict.fromkeys([FIRST, LARGE]))
    for name in (LARGE, FIRST):
        simulation.restart(name)
        simulation.run_for(4.0)
    collect_tombstones(simulation, A)

    restore(simulation, {LARGE: backup})

    assert values(simulation, A, Level.DC_QUORUM) == {VALUE}


def test_second_loss_soon_after_the_first_deletes_no_restored_key() -> None:
    simulation, backups = filled()
    for _ in range(2):
        restore(simulation, dict.fromkeys(REPLICAS))
        restore(simulation, {SECOND: backups[SECOND]})
        backups |= back_up(simulation, SECOND)

        assert values(simulation, FIRST, Level.DC_QUORUM) == {VALUE}


def test_neighbour_that_shares_no_lost_slot_brings_no_deleted_key_back() -> None:
    simulation = started(2, 3)
    fill(simulation, A)
    backup = simulation.nodes[SECOND].disk.back_up()
    restore(simulation, dict.fromkeys([A, "d1r2n1"]))
    assert "range_lost" in problems(simulation)
    delete_keys(simulation)

    restore(simulation, {SECOND: backup})

    assert values(simulation, SECOND, Level.DC_QUORUM) == {ABSENT}


def test_restored_keys_stay_if_their_node_writes_and_restarts_before_it_meets_its_replicas() -> None:
    simulation, backups = filled()
    restore(simulation, dict.fromkeys(REPLICAS))
    for name in REPLICAS:
        simulation.crash(name)
    simulation.nodes[SECOND].disk.restore(backups[SECOND])
    restart(simulation, SECOND)
    for key in KEYS:
        assert simulation.ask(SECOND, Level.DC_ONE, b"SETNX", b"{%b}new" % key, b"v") == b":1\r\n"

    restart(simulation, *REPLICAS)

    assert values(simulation, FIRST, Level.DC_QUORUM) == {VALUE}


def backed_up_twice() -> tuple[Simulation, dict[str, bytes], dict[str, bytes]]:
    """Also return backups of the replicas of one range, from before and after KEYS were written."""
    simulation = started(2, 2, 2)
    collect_tombstones(simulation, A)
    older = back_up(simulation, *REPLICAS)
    fill(simulation, A)
    return simulation, older, back_up(simulation, *REPLICAS)


@pytest.mark.parametrize("first", [FIRST, THIRD])
def test_cutoffs_of_replicas_that_have_all_gone_back_delete_no_restored_key(first: str) -> None:
    simulation, older, newer = backed_up_twice()
    stop_with(simulation, older)
    restart(simulation, FIRST, SECOND)
    assert "writes_unsaved" in problems(simulation)
    for key in KEYS:
        assert simulation.ask(A, Level.DC_QUORUM, b"SETNX", b"{%b}new" % key, b"v") == b":1\r\n"
    restart(simulation, FIRST, SECOND)
    simulation.crash(FIRST)
    restart(simulation, THIRD)
    restart(simulation, FIRST)
    collect_tombstones(simulation, A)

    restore(simulation, {first: newer[first]})

    assert [values(simulation, name) for name in REPLICAS] == [{VALUE}] * 3


@pytest.mark.parametrize("is_rolling", [True, False])
def test_backup_that_a_replica_has_outlasted_brings_no_deleted_key_back(is_rolling: bool) -> None:
    simulation, older, newer = backed_up_twice()
    for backups in (
        [{name: older[name]} for name in REPLICAS] if is_rolling else [older | {THIRD: newer[THIRD]}]
    ):
        restore(simulation, backups)
    delete_keys(simulation)

    restore(simulation, {SECOND: newer[SECOND]})

    assert values(simulation, SECOND, Level.DC_QUORUM) == {ABSENT}


def test_write_that_another_range_has_kept_through_a_full_stop_is_no_loss() -> None:
    simulation = started(2, 1)
    fill(simulation, A)
    simulation.ask(A, Level.DC_QUORUM, b"SET", b"last", b"v")
    backups = back_up(simulation, *simulation.nodes)
    restore(simulation, backups | {LARGE: None})
    delete_keys(simulation)

    restore(simulation, {LARGE: backups[LARGE]})

    assert values(simulation, A, Level.DC_QUORUM) == {ABSENT}


def test_replicas_that_are_wiped_in_turn_while_one_is_away_have_lost_nothing() -> None:
    simulation, _, _ = backed_up_twice()
    simulation.crash(THIRD)
    simulation.run_for(1.0)
    fill(simulation, A)
    backup = simulation.nodes[FIRST].disk.back_up()
    for name in (SECOND, FIRST):
        stop_with(simulation, {name: None})
        restart(simulation, name)
    restart(simulation, THIRD)

    restore(simulation, {FIRST: backup})

    assert not simulation.nodes[SECOND].engine.roster.latecomers.until(FIRST)


@pytest.mark.parametrize("returning", [[SECOND], [FIRST, SECOND]])
def test_returned_snapshot_brings_no_deleted_key_back_after_a_kill(returning: list[str]) -> None:
    simulation = started(2, 2)
    fill(simulation, A)
    backups = back_up(simulation, *returning)
    restore(simulation, dict.fromkeys([FIRST, SECOND]))
    restore(simulation, backups)
    delete_keys(simulation)
    restart(simulation, FIRST)

    restore(simulation, {SECOND: backups[SECOND]})

    assert values(simulation, A, Level.DC_QUORUM) == {ABSENT}


def test_replicas_learn_of_a_loss_that_only_one_has_noticed() -> None:
    simulation, small = started(1, 2, 2), ["d1r2n1", "d1r3n1"]
    fill(simulation, A)
    backups = back_up(simulation, A)
    stop_with(simulation, dict.fromkeys([A, *small]))
    simulation.restart(A)
    simulation.run_for(0.3)
    restart(simulation, *small)
    collect_tombstones(simulation, A)

    restore(simulation, backups)

    assert values(simulation, A, Level.DC_QUORUM) == {VALUE}


def test_wiped_replica_keeps_what_it_has_copied_from_a_returned_backup() -> None:
    simulation, older, newer = backed_up_twice()
    restore(simulation, older)
    simulation.crash(THIRD)
    stop_with(simulation, {FIRST: newer[FIRST], SECOND: None})
    restart(simulation, FIRST, SECOND)
    simulation.crash(FIRST)

    restart(simulation, THIRD)

    assert values(simulation, SECOND, Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("starts_alone", [False, True])
def test_replica_gets_the_setbacks_of_others_with_the_cutoffs(starts_alone: bool) -> None:
    simulation, older, newer = backed_up_twice()
    restore(simulation, older)
    stop_with(simulation, {FIRST: newer[FIRST], SECOND: older[SECOND] if starts_alone else None})
    if starts_alone:
        simulation.crash(THIRD)
    restart(simulation, SECOND)
    if starts_alone:
        restart(simulation, THIRD)
    simulation.crash(THIRD)

    for name in simulation.nodes.keys() - REPLICAS:  # they know the setbacks, too
        simulation.network.cut(FIRST, name)
    for name in (FIRST, THIRD):
        restart(simulation, name)

    assert values(simulation, THIRD, Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("were_wiped", [False, True])
def test_copy_counts_again_if_no_replica_has_read_it(were_wiped: bool) -> None:
    simulation, older, newer = backed_up_twice()
    restore(simulation, dict.fromkeys(REPLICAS) if were_wiped else older)
    stop_with(simulation, {FIRST: newer[FIRST]})
    simulation.restart(FIRST)
    while not all([simulation.nodes[name].engine.roster.latecomers.until(FIRST) for name in (SECOND, THIRD)]):
        simulation.run_for(0.001)
    restore(simulation, {FIRST: None})
    collect_tombstones(simulation, A)

    restore(simulation, {FIRST: newer[FIRST]})

    assert values(simulation, THIRD, Level.DC_QUORUM) == {VALUE}
