"""While an edit of `[[nodes]]` waits for a replica, errors say so, and the other ranges are served."""

from itertools import product

import pytest

from tests.sim.old.joining import read_together
from tests.sim.old.missing_data import (
    KEYS,
    NEW,
    OK,
    SECOND,
    THIRD,
    VALUE,
    A,
    B,
    edit,
    reason,
    restart,
    start,
    stop_all,
    troubles,
    values,
    with_disks,
)
from tests.sim.old.status import document
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

DELETED, RACKS = "d1r2n2", (2, 2, 1)


def started() -> tuple[Simulation, list[bytes]]:
    """Return a cluster, and the keys of B, `DELETED` and `THIRD`. A has none of these."""
    simulation = with_disks(RACKS, [node.name for node in layout(RACKS).nodes])
    table = simulation.nodes[A].engine.table
    return simulation, [key for key in KEYS if set(table.of_key(key).local_names) == {B, DELETED, THIRD}]


def delete_a_node(simulation: Simulation) -> None:
    edit(simulation, tuple(node for node in simulation.settings.nodes if node.name != DELETED))


def without_two_former_replicas() -> tuple[Simulation, list[bytes]]:
    simulation, moved = started()
    stop_all(simulation)
    delete_a_node(simulation)
    start(simulation, A, B, SECOND)
    simulation.run_for(6.0)
    return simulation, moved


@pytest.mark.parametrize(
    ("name", "command"),
    [*product([A, B, SECOND], ["SET {0} new", "MSET {0} new {1} new"]), (B, "GET {0}"), (SECOND, "GET {0}")],
)
def test_quorum_that_needs_a_stopped_former_replica_is_refused_at_once(name: str, command: str) -> None:
    simulation, moved = without_two_former_replicas()
    args, began_s = command.format(*map(bytes.decode, moved)).encode().split(), simulation.timeline.now_s

    reply = simulation.ask(name, Level.DC_QUORUM, *args)

    assert reply.startswith(b"-NOREPLICAS DC_QUORUM needs a majority of the replicas that were before")
    assert simulation.timeline.now_s - began_s < 0.2


def test_node_without_a_copy_shows_that_its_quorum_reads_fail() -> None:
    simulation, _ = without_two_former_replicas()
    for name in (A, B, SECOND):
        simulation.nodes[name].front.read_level = Level.DC_QUORUM

    (datacenter,) = document(simulation, A)["datacenters"]

    assert datacenter["readable_ratio"] == 0.5


def test_read_that_all_replicas_refuse_until_its_deadline_is_no_timeout() -> None:
    simulation, moved = started()
    for name in (A, B, SECOND, DELETED):
        simulation.crash(name)
    delete_a_node(simulation)
    start(simulation, A, B, SECOND)
    simulation.run_for(6.0)

    replies = read_together(simulation, A, Level.DC_QUORUM, moved)

    assert {reply.split()[0] for reply in replies} == {b"-NOREPLICAS"}


def test_read_that_an_added_node_cannot_serve_goes_to_another_replica() -> None:
    nodes = layout((2, 1, 1)).nodes
    simulation = with_disks((2, 1, 1), [A, B, SECOND, THIRD], (nodes[0], *nodes[2:]))
    edit(simulation, nodes)

    for name in (B, A, SECOND):
        restart(simulation, name)

    assert values(simulation, A, Level.DC_QUORUM) == {VALUE}
    assert simulation.ask(A, Level.DC_QUORUM, b"DBSIZE").startswith(b"-NOREPLICAS")  # it needs all primaries
    restart(simulation, THIRD)
    assert simulation.ask(A, Level.DC_QUORUM, b"DBSIZE") == b":%d\r\n" % len(KEYS)


def in_doubt_without(missing: str, *, at: str) -> tuple[Simulation, bytes]:
    """All are stopped. `at` has a write in doubt, on a key whose last value `missing` lacks."""
    simulation, moved = started()
    simulation.crash(missing)
    simulation.run_for(2.0)
    key = next(key for key in moved if simulation.nodes[at].engine.table.of_key(key).is_primary)
    assert simulation.ask(at, Level.DC_QUORUM, b"SET", key, b"new") == OK
    simulation.isolate([at])
    assert simulation.ask(at, Level.DC_QUORUM, b"SET", key, b"new").startswith(b"-UNKNOWN")
    stop_all(simulation)
    simulation.network.heal()
    delete_a_node(simulation)
    return simulation, key


def keys_of(simulation: Simulation, name: str) -> list[bytes]:
    return [key for key in KEYS if simulation.nodes[name].engine.table.of_key(key).is_replica]


@pytest.mark.parametrize("others", [(A,), (A, SECOND)])
def test_doubt_that_waits_for_a_replica_keeps_no_other_range_from_serving(others: tuple[str, ...]) -> None:
    simulation, key = in_doubt_without(THIRD, at=B)
    start(simulation, B)
    simulation.run_for(4.0)

    start(simulation, *others)
    simulation.run_for(12.0)

    assert not reason(simulation, A)
    assert read_together(simulation, A, Level.DC_ONE, keys_of(simulation, A)) == {VALUE}
    if SECOND in others:
        assert THIRD in troubles(simulation, B)["writes_in_doubt"]
        assert reason(simulation, SECOND)
    start(simulation, THIRD, *{SECOND}.difference(others))
    simulation.run_for(5.0)
    assert values(simulation, SECOND, Level.DC_QUORUM) == {VALUE, NEW}
    assert read_together(simulation, SECOND, Level.DC_QUORUM, [key]) == {NEW}


def test_doubt_about_other_slots_keeps_no_primary_from_writing() -> None:
    simulation, _ = in_doubt_without(B, at=THIRD)

    start(simulation, A, THIRD)
    simulation.run_for(12.0)

    assert simulation.nodes[THIRD].engine.doubts.open
    assert {simulation.ask(A, Level.DC_QUORUM, b"SET", key, b"new") for key in keys_of(simulation, A)} == {OK}


def half_edited() -> Simulation:
    """Only `SECOND` has restarted with the new list, so it is a primary that no replica accepts."""
    simulation, _ = started()
    delete_a_node(simulation)
    restart(simulation, SECOND)
    return simulation


def test_status_of_a_node_with_the_former_list_shows_that_writes_fail() -> None:
    simulation = half_edited()
    document(simulation, A)
    simulation.run_for(3.0)

    told = document(simulation, A)

    problem = told["problems"][0]
    assert problem["since"] <= told["time"] - 3.0
    assert problem["text"] == "Clients get NOREPLICAS"
    assert problem["advice"].startswith("Nodes run with different [[nodes]].")


def test_write_that_another_primary_holds_until_its_deadline_is_not_unknown() -> None:
    simulation, replies = half_edited(), list[bytes]()
    for name, key in product([A, B, THIRD], KEYS):
        simulation.call(name, Level.DC_QUORUM, [b"SET", key, b"new"], replies.append, Lanes())
        simulation.run_for(0.003)

    simulation.run_for(3.0)

    assert {reply.split()[0] for reply in replies} == {b"+OK", b"-NOREPLICAS"}
