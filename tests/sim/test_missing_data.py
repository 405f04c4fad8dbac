"""A node copies the ranges that its data lacks before it serves them, or says why it cannot."""

from functools import partial
from itertools import product
from random import Random

import pytest
from attrs import evolve

from tests.sim.old.joining import a_node, delete_beside, nobody_yet, read_together, wait_serving
from trio_dynomite.admin.health import why_not_ready
from trio_dynomite.admin.states import enter
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Consistency, Repair
from trio_dynomite.coordinator.moves.proposals import Proposal
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.coordinator.routing.edits import Edits, awaited_formers
from trio_dynomite.model import Level, NodeState
from trio_dynomite.storage.saving import OnSaved
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.disk import SimDirectory, SimDisk
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

KEYS = [b"key:%d" % number for number in range(40)]
OK, VALUE, NEW, ABSENT = b"+OK\r\n", b"$1\r\nv\r\n", b"$3\r\nnew\r\n", b"$-1\r\n"
A, B, SECOND, THIRD = "d1r1n1", "d1r1n2", "d1r2n1", "d1r3n1"
C, D = "d1r1n3", "d1r1n4"


def filled(*racks: int, on_disks: bool = True, partitioner: str = "slots") -> Simulation:
    simulation = Simulation(layout(racks, partitioner=partitioner), seed=1)
    if on_disks:
        simulation.give_disks()
    simulation.start()
    fill(simulation, A)
    return simulation


def fill(simulation: Simulation, name: str) -> None:
    for key in KEYS:
        assert simulation.ask(name, Level.DC_QUORUM, b"SET", key, b"v") == OK
    simulation.run_for(0.2)


def stop_all(simulation: Simulation) -> None:
    for name, node in simulation.nodes.items():
        if node.is_up:
            simulation.crash(name)


def start(simulation: Simulation, *names: str) -> None:
    for name in names or simulation.nodes:
        simulation.restart(name)


def edit(simulation: Simulation, nodes: tuple[NodeSettings, ...]) -> None:
    for node in simulation.nodes.values():
        node.settings = evolve(node.settings, nodes=nodes)


def write_at(simulation: Simulation, level: Level) -> None:
    for node in simulation.nodes.values():
        node.settings = evolve(node.settings, consistency=Consistency(write=level))


def accept_loss(simulation: Simulation, name: str) -> None:
    node = simulation.nodes[name]
    simulation.crash(name)
    node.settings = evolve(node.settings, storage=evolve(node.settings.storage, accept_loss=True))
    start(simulation, name)
    simulation.run_for(4.0)


def reason(simulation: Simulation, name: str) -> str:
    return why_not_ready(simulation.nodes[name].engine)


def values(simulation: Simulation, name: str, level: Level = Level.DC_ONE) -> set[bytes]:
    """The replies for all keys, from the moment at which the node is ready."""
    end_s = simulation.timeline.now_s + 5.0
    while reason(simulation, name):
        assert simulation.timeline.now_s < end_s, reason(simulation, name)
        simulation.run_for(0.001)
    return read_together(simulation, name, level, KEYS, within_s=5.0, lanes=simulation.nodes[name].lanes)


@pytest.mark.parametrize("partitioner", ["slots", "murmur"])
@pytest.mark.parametrize("racks", [(2,), (2, 2, 2)])
@pytest.mark.parametrize("change", ["reordered nodes", "swapped disks"])
def test_moved_ranges_are_copied_before_they_are_served(
    change: str, racks: tuple[int, ...], partitioner: str
) -> None:
    simulation = filled(*racks, partitioner=partitioner)
    stop_all(simulation)
    nodes = list(simulation.nodes.values())
    if change == "reordered nodes":
        edit(simulation, simulation.settings.nodes[::-1])
    else:
        for one, two in zip(nodes[::2], nodes[1::2], strict=True):
            one.disk, two.disk = two.disk, one.disk

    start(simulation)

    assert values(simulation, A) == {VALUE}


def test_copy_of_another_nodes_disk_is_not_taken_for_a_swap() -> None:
    simulation, twin = filled(2), filled(2)
    stop_all(simulation)
    stop_all(twin)
    simulation.nodes[A].disk = twin.nodes[B].disk

    start(simulation)
    simulation.run_for(5.0)

    assert reason(simulation, A).endswith(f"this node has the data of {B}, which has no records of them")
    accept_loss(simulation, A)
    assert values(simulation, A) == {VALUE, ABSENT}


@pytest.mark.parametrize("is_undone", [False, True])
def test_range_that_has_moved_between_two_backups_needs_an_accepted_loss(is_undone: bool) -> None:
    simulation = filled(2)
    disk = simulation.nodes[A].disk
    backup = disk.back_up()
    stop_all(simulation)
    edit(simulation, simulation.settings.nodes[::-1])
    start(simulation)
    simulation.run_for(10.0)
    stop_all(simulation)
    disk.restore(backup)

    start(simulation)
    simulation.run_for(5.0)

    assert reason(simulation, A).endswith(f"from before their move ({B})")
    if is_undone:
        stop_all(simulation)
        edit(simulation, simulation.settings.nodes)
        start(simulation)
        simulation.run_for(5.0)
        assert reason(simulation, B).endswith(f"from before their move ({A})")
    accept_loss(simulation, B if is_undone else A)
    assert values(simulation, A) == {VALUE, ABSENT}


def test_moved_range_waits_for_its_former_owner_also_after_a_restart() -> None:
    simulation = filled(2)
    stop_all(simulation)
    edit(simulation, simulation.settings.nodes[::-1])
    for _ in range(2):
        simulation.crash(A)
        start(simulation, A)
        simulation.run_for(5.0)
        assert reason(simulation, A).endswith(f"missing: the nodes that have them do not answer ({B})")

    start(simulation, B)

    assert values(simulation, A) == {VALUE}


@pytest.mark.parametrize("step", [1, -1])
def test_data_of_an_older_version_is_complete_unless_it_has_moved(step: int) -> None:
    simulation = filled(2)
    stop_all(simulation)
    for node in simulation.nodes.values():
        node.engine.store.identity = b""
    edit(simulation, simulation.settings.nodes[::step])
    start(simulation, A)
    simulation.run_for(1.0)
    assert bool(reason(simulation, A)) is (step == -1)

    start(simulation, B)
    wait_serving(simulation)

    assert values(simulation, A) == {VALUE}


def test_data_of_an_older_version_that_has_moved_in_part_waits_for_its_rack() -> None:
    simulation, added = before_a_node_is_added()
    stop_all(simulation)
    for name in (A, B):
        simulation.nodes[name].engine.store.identity = b""
    start(simulation, B, added)
    simulation.run_for(5.0)
    assert reason(simulation, B).endswith(f"({A})")

    start(simulation, A)

    assert values(simulation, B) == {VALUE}


def test_nodes_are_reordered_one_restart_after_the_other() -> None:
    simulation = filled(2)
    edit(simulation, simulation.settings.nodes[::-1])
    for name in (A, B):
        simulation.crash(name)
        start(simulation, name)
        simulation.run_for(4.0)
        assert not reason(simulation, name)

    assert values(simulation, A) == {VALUE}


def before_racks_grow(*, on_disks: bool) -> tuple[Simulation, list[str]]:
    """Three racks of one node run, and the second node of each waits for their restart."""
    simulation = Simulation(layout([2, 2, 2]), seed=1)
    if on_disks:
        simulation.give_disks()
    names = list(simulation.nodes)
    edit(simulation, simulation.settings.nodes[::2])
    start(simulation, *names[::2])
    simulation.run_for(2.0)
    edit(simulation, simulation.settings.nodes)
    start(simulation, *names[1::2])
    return simulation, names[1::2]


def restart(simulation: Simulation, *names: str) -> None:
    for name in names:
        simulation.crash(name)
    start(simulation, *names)
    simulation.run_for(5.0)


def test_nodes_in_memory_keep_the_keys_of_added_nodes_while_they_restart_in_turn() -> None:
    simulation, _ = before_racks_grow(on_disks=False)
    fill(simulation, A)
    for name in (A, SECOND, THIRD):
        assert reason(simulation, B)
        restart(simulation, name)

    assert values(simulation, B, Level.DC_QUORUM) == {VALUE}


def test_former_owner_keeps_the_keys_that_the_new_one_could_not_store() -> None:
    simulation, added = before_a_node_is_added()
    start(simulation, added)
    store = simulation.nodes[added].engine.store
    store.has_unstored = True
    restart(simulation, A, B)
    simulation.run_for(6.0)
    handoff = simulation.nodes[B].engine.repair.handoff
    assert (reason(simulation, added), handoff.is_done) == ("", False)

    store.has_unstored = False
    simulation.run_for(3.0)
    assert handoff.is_done


def test_former_owner_keeps_the_keys_until_the_new_one_has_synced_them() -> None:
    simulation, added = before_a_node_is_added()
    start(simulation, added)
    taker, wanted = simulation.nodes[added], list[OnSaved]()
    taker.engine.roster.unsaved.sync = wanted.append
    restart(simulation, A, B)
    handoff = simulation.nodes[B].engine.repair.handoff
    for failure in ("Input/output error", None):
        simulation.run_for(11.0)
        assert (reason(simulation, added), handoff.is_done) == ("", False)
        taker.turn(partial(wanted.pop(), failure))

    simulation.run_for(3.0)
    assert handoff.is_done


def test_node_with_the_new_list_does_not_wait_for_a_doubt_of_the_former_ring() -> None:
    simulation = filled(2, 1, 1, on_disks=False)
    simulation.crash(B)
    edit(simulation, tuple(node for node in simulation.settings.nodes if node.name != B))
    restart(simulation, A)
    simulation.isolate([SECOND])
    for key in KEYS:
        simulation.call(THIRD, Level.DC_QUORUM, [b"SET", key + b"!", b"v"], lambda reply: None)
    simulation.run_for(3.0)
    assert simulation.nodes[THIRD].engine.doubts.open
    simulation.network.heal()

    restart(simulation, SECOND)

    assert not reason(simulation, SECOND)


def test_replica_that_may_lack_quorum_writes_waits_for_the_deleted_majority() -> None:
    simulation = filled(1, 1, 1)
    simulation.crash(A)
    simulation.run_for(1.0)
    assert simulation.ask(SECOND, Level.DC_QUORUM, b"SET", b"late", b"v") == OK
    stop_all(simulation)
    nodes = simulation.settings.nodes
    write_at(simulation, Level.DC_QUORUM)
    for count in (2, 1):
        edit(simulation, nodes[:count])
        restart(simulation, A)
    assert reason(simulation, A).endswith(f"not in [[nodes]] ({SECOND}, {THIRD})")

    edit(simulation, nodes[:2])
    restart(simulation, A, SECOND)

    assert simulation.ask(A, Level.DC_QUORUM, b"GET", b"late") == VALUE


def set_seeds(simulation: Simulation, seeds: tuple[()] | None) -> None:
    for node in simulation.nodes.values():
        node.settings = evolve(node.settings, cluster=evolve(node.settings.cluster, seeds=seeds))


def before_growth(racks: int, later_racks: int, seeds: tuple[()] | None) -> Simulation:
    """Start a cluster whose file lists only its first racks."""
    simulation = Simulation(layout([1] * later_racks), seed=1)
    simulation.give_disks()
    set_seeds(simulation, seeds)
    listed = simulation.settings.nodes[:racks]
    edit(simulation, listed)
    restart(simulation, *[node.name for node in listed])
    return simulation


def stop_after_a_missed_write(simulation: Simulation, missing: str) -> None:
    fill(simulation, A)
    simulation.crash(missing)
    simulation.run_for(1.0)
    assert simulation.ask(SECOND, Level.DC_QUORUM, b"SET", b"late", b"v") == OK
    stop_all(simulation)


def forget_second(simulation: Simulation, at: str) -> str:
    replies = list[object]()
    connection = Connection.open(simulation.nodes[at], Level.DC_ONE)
    connection.send([[b"CLUSTER", b"FORGET", SECOND.encode()]], [replies.append])
    simulation.run_for(0.5)
    return str(replies.pop())


def propose_removal(simulation: Simulation, *leavers: str) -> list[str]:
    """Return the reasons with which the proposal of A has ended."""
    node, reasons = simulation.nodes[A], list[str]()
    proposal = Proposal(lambda plan: plan, reasons.append, leavers=list(leavers))
    node.turn(lambda: node.engine.moves.proposals.add(proposal))
    simulation.run_for(15.0)
    return reasons


def outvoted(level: Level, *, new_racks: int = 0) -> Simulation:
    """A has missed a quorum write. All are stopped, and the next list has only A and some new nodes."""
    simulation = Simulation(layout([1] * (3 + new_racks), repair=Repair(tombstone_grace=0.3)), seed=1)
    simulation.give_disks()
    nodes = simulation.settings.nodes
    write_at(simulation, level)
    edit(simulation, nodes[:3])
    restart(simulation, A, SECOND, THIRD)
    stop_after_a_missed_write(simulation, A)
    edit(simulation, nodes[:1] + nodes[3:])
    return simulation


def troubles(simulation: Simulation, name: str) -> dict[str, str]:
    return {one.kind: one.reason for one in simulation.nodes[name].front.troubles.look()}


def test_replica_that_serves_without_the_deleted_majority_reports_it() -> None:
    simulation = outvoted(Level.DC_ONE)
    restart(simulation, A)
    assert values(simulation, A) == {VALUE}
    simulation.run_for(1.0)
    restart(simulation, A)
    assert troubles(simulation, A)["replicas_deleted"] == f"{SECOND}, {THIRD}"
    assert simulation.ask(A, Level.DC_ONE, b"SET", b"{late}other", b"v", b"PX", b"1") == OK
    simulation.run_for(3.0)  # a cutoff in that slot would count against the write

    edit(simulation, simulation.settings.nodes)
    restart(simulation, A, SECOND, THIRD)

    assert simulation.ask(A, Level.DC_QUORUM, b"GET", b"late") == VALUE
    assert not troubles(simulation, A)


@pytest.mark.parametrize("is_seeded_later", [False, True])
def test_added_racks_make_no_quorum_without_the_former_one_also_with_seeds(is_seeded_later: bool) -> None:
    simulation = outvoted(Level.DC_QUORUM, new_racks=2)
    edit(simulation, simulation.settings.nodes)
    first = sorted(set(simulation.nodes) - {SECOND, THIRD})
    if is_seeded_later:
        start(simulation, *first)
        simulation.run_for(5.0)
        stop_all(simulation)
    set_seeds(simulation, ())

    start(simulation, *first)
    simulation.run_for(5.0)

    for name in first:
        assert simulation.ask(name, Level.DC_QUORUM, b"GET", b"late").startswith(b"-")
    start(simulation, SECOND, THIRD)
    simulation.run_for(5.0)
    assert {simulation.ask(name, Level.DC_QUORUM, b"GET", b"late") for name in first} == {VALUE}


@pytest.mark.parametrize("when", ["together", "later", "before a restart"])
def test_racks_that_only_their_own_file_adds_wait_for_the_former_quorum(when: str) -> None:
    simulation = outvoted(Level.DC_QUORUM, new_racks=2)
    nodes, added = simulation.settings.nodes, sorted(set(simulation.nodes) - {A, SECOND, THIRD})
    for name, node in simulation.nodes.items():
        cluster = evolve(node.settings.cluster, seeds=())
        node.settings = evolve(node.settings, cluster=cluster, nodes=nodes if name in added else nodes[:3])
    start(simulation, A)
    simulation.run_for(0.0 if when == "together" else 5.0)

    start(simulation, *added)
    simulation.run_for(8.0)
    if when == "before a restart":
        simulation.crash(A)
        start(simulation, A)
        simulation.run_for(8.0)

    for name in (A, *added):
        assert simulation.ask(name, Level.DC_QUORUM, b"GET", b"late").startswith(b"-")
    start(simulation, SECOND, THIRD)
    simulation.run_for(5.0)
    assert {simulation.ask(name, Level.DC_QUORUM, b"GET", b"late") for name in (A, *added)} == {VALUE}


@pytest.mark.parametrize("join_s", [None, 0.0, 0.3, 5.0], ids=lambda join_s: f"joined {join_s} s before")
def test_rack_that_joins_in_memory_makes_no_quorum_with_a_replica_that_lost_writes(join_s) -> None:
    simulation, added = Simulation(layout([1, 1, 1, 1]), seed=1), "d1r4n1"
    nodes = simulation.settings.nodes
    for name, node in simulation.nodes.items():
        cluster = evolve(node.settings.cluster, seeds=())
        node.settings = evolve(node.settings, cluster=cluster, nodes=nodes if name == added else nodes[:3])
    start(simulation, A, SECOND, THIRD)
    simulation.run_for(4.0)
    simulation.isolate([SECOND])
    simulation.run_for(4.0)
    fill(simulation, A)
    simulation.nodes[THIRD].pause()
    if join_s is not None:
        simulation.network.heal()
        simulation.network.cut(A, SECOND)
        start(simulation, added)
        simulation.run_for(join_s)
    simulation.crash(A)
    simulation.network.heal()
    start(simulation, A)
    simulation.run_for(6.0)
    if join_s is None:
        start(simulation, added)
        simulation.run_for(6.0)

    for name in (A, SECOND, added):
        assert simulation.ask(name, Level.DC_QUORUM, b"GET", KEYS[0]) != ABSENT
    simulation.nodes[THIRD].resume()
    simulation.run_for(5.0)
    assert values(simulation, added, Level.DC_QUORUM) == {VALUE}


def test_replica_that_restarts_in_memory_does_not_wait_for_a_stopped_first_node() -> None:
    simulation, names = nobody_yet(), [A, SECOND, THIRD]
    for name in names:
        simulation.add(a_node(name, f"rack of {name}"), names)
    start(simulation, A)
    simulation.run_for(4.0)
    start(simulation, SECOND, THIRD)
    wait_serving(simulation)
    fill(simulation, A)
    simulation.crash(A)
    simulation.run_for(2.0)

    simulation.crash(THIRD)
    start(simulation, THIRD)
    simulation.run_for(3.0)

    assert values(simulation, THIRD, Level.DC_QUORUM) == {VALUE}
    fill(simulation, THIRD)


def racks_with_seeds(names: str, on_disks: str = "") -> Simulation:
    """a, b and c serve. Each file names only its node, and these three as seeds."""
    simulation = nobody_yet()
    for name in names:
        node = simulation.add(a_node(name, f"rack of {name}"), [*"abc"])
        node.disk = SimDisk(Random(name)) if name in on_disks else None
    start(simulation, *"abc")
    simulation.run_for(5.0)
    return simulation


def fill_without(simulation: Simulation, name: str) -> None:
    simulation.nodes[name].pause()
    simulation.run_for(3.0)
    fill(simulation, "a")


@pytest.mark.parametrize(
    ("groups", "gap_s"),
    [(["a", "d"], 1.0), (["a", "de"], 0.0), (["a", "de"], 6.0), (["d", "e", "a"], 4.0), (["dea"], 0.0)],
)
def test_racks_that_join_in_any_order_make_no_quorum_without_lost_writes(groups, gap_s) -> None:
    simulation = racks_with_seeds("abcde")
    fill_without(simulation, "b")
    simulation.nodes["c"].pause()
    simulation.crash("a")
    simulation.nodes["b"].resume()

    for group in groups:
        start(simulation, *group)
        simulation.run_for(gap_s)
    simulation.run_for(6.0)

    for name in "ab":
        assert simulation.ask(name, Level.DC_QUORUM, b"GET", KEYS[0]) != ABSENT
    simulation.nodes["c"].resume()
    simulation.run_for(3.0)
    assert values(simulation, "b", Level.DC_QUORUM) == {VALUE}


def test_replica_in_memory_waits_for_a_stopped_one_with_a_disk_that_its_file_does_not_list() -> None:
    simulation = racks_with_seeds("abc", on_disks="c")
    fill_without(simulation, "b")
    simulation.crash("c")
    simulation.crash("a")
    simulation.nodes["b"].resume()

    start(simulation, "a")
    simulation.run_for(6.0)

    for name in "ab":
        assert simulation.ask(name, Level.DC_QUORUM, b"GET", KEYS[0]).startswith(b"-NOREPLICAS")
    start(simulation, "c")
    simulation.run_for(3.0)
    assert values(simulation, "a", Level.DC_QUORUM) == {VALUE}


def test_member_that_an_older_version_has_passed_on_counts_as_durable_until_it_says_otherwise() -> None:
    roster = racks_with_seeds("abc").nodes["a"].engine.roster
    member = evolve(roster.members.known["c"], shard_port=9)
    roster.members.known["c"] = passed_on = evolve(member, is_durable=None, shard_port=0)
    assert roster.members.keeps_data("c")

    roster.members.hear([member])
    roster.members.hear([passed_on])

    assert not roster.members.keeps_data("c")
    assert roster.members.known["c"].shard_port == 9


@pytest.mark.parametrize(("on_disks", "first"), [("c", "a"), ("c", "ab"), ("bc", "a")])
def test_nodes_in_memory_wait_for_those_with_disks_after_a_full_stop(on_disks: str, first: str) -> None:
    simulation = racks_with_seeds("abc", on_disks)
    fill(simulation, "a")
    stop_all(simulation)

    start(simulation, *first)
    simulation.run_for(10.0)

    for name in first:
        assert "their replicas do not answer" in reason(simulation, name)
    start(simulation, *sorted(set("abc") - set(first)))
    simulation.run_for(5.0)
    assert values(simulation, "a", Level.DC_QUORUM) == {VALUE}


def with_disks(
    racks: tuple[int, ...], on_disks: list[str], listed: tuple[NodeSettings, ...] = (), **settings
) -> Simulation:
    """The listed nodes run, by default all, and have the keys."""
    simulation = Simulation(layout(racks, **settings), seed=1)
    for name in on_disks:
        simulation.nodes[name].disk = SimDisk(Random(name))
    edit(simulation, listed or simulation.settings.nodes)
    start(simulation, *[node.name for node in listed])
    simulation.run_for(4.0)
    fill(simulation, A)
    simulation.run_for(2.0)  # until no write would be in doubt
    return simulation


def test_listed_nodes_in_memory_wait_for_one_with_a_disk_until_the_loss_is_accepted() -> None:
    simulation = with_disks((1, 1, 1), [THIRD])
    stop_all(simulation)

    start(simulation, A, SECOND)
    simulation.run_for(10.0)
    assert f"their replicas do not answer ({THIRD})" in reason(simulation, A)

    accept_loss(simulation, A)
    assert values(simulation, SECOND, Level.DC_QUORUM) == {ABSENT}


@pytest.mark.parametrize("restarts", [0, 1])
def test_node_in_memory_tells_added_nodes_of_the_former_ones_with_disks(restarts: int) -> None:
    simulation, added = with_disks((2, 2, 1), [SECOND, THIRD], layout((1, 1, 1)).nodes), [B, "d1r2n2"]
    stop_all(simulation)
    edit(simulation, simulation.settings.nodes)
    for _ in range(restarts):
        start(simulation, A)
        simulation.run_for(4.0)
        simulation.crash(A)

    start(simulation, A, *added)
    simulation.run_for(8.0)

    assert all([reason(simulation, name) for name in (A, *added)])
    start(simulation, SECOND, THIRD)
    simulation.run_for(8.0)
    assert values(simulation, added[1], Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("on_disks", ["c", "cd"])
@pytest.mark.parametrize(("first", "second"), [("ab", "d"), ("d", "ab")])
def test_new_rack_does_not_end_the_wait_for_a_stopped_disk(first: str, second: str, on_disks: str) -> None:
    simulation = racks_with_seeds("abcd", on_disks)
    fill(simulation, "a")
    stop_all(simulation)
    start(simulation, *first)
    simulation.run_for(4.0)

    start(simulation, *second)
    simulation.run_for(8.0)

    for names in "ab", "d", "abd":
        assert all([reason(simulation, name) for name in "abd"])
        restart(simulation, *names)
    start(simulation, "c")
    simulation.run_for(8.0)
    assert values(simulation, "d", Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("change", ["reordered", "deleted"])
@pytest.mark.parametrize("gap_s", [0.0, 4.0])
def test_former_replica_that_was_in_memory_is_no_source(change: str, gap_s: float) -> None:
    other = "d1r2n2"
    simulation = with_disks((1, 2), [SECOND, other])
    stop_all(simulation)
    first, second, third = simulation.settings.nodes
    edit(simulation, (first, third, second) if change == "reordered" else (first, third))

    start(simulation, other)
    simulation.run_for(gap_s)
    start(simulation, A)
    simulation.run_for(8.0)

    assert all([SECOND in reason(simulation, name) for name in (A, other)])


@pytest.mark.parametrize("restarts", [0, 1])
def test_node_that_gets_a_disk_in_a_full_stop_still_waits_for_the_others(restarts: int) -> None:
    simulation = racks_with_seeds("abc", on_disks="c")
    fill(simulation, "a")
    stop_all(simulation)
    for name in "ab":
        simulation.nodes[name].disk = SimDisk(Random(name))

    for _ in range(1 + restarts):
        stop_all(simulation)
        start(simulation, *"ab")
        simulation.run_for(6.0)

    assert "their replicas do not answer (c)" in reason(simulation, "a")


def test_nodes_in_memory_wait_for_a_deleted_one_with_the_only_disk_until_the_loss_is_accepted() -> None:
    simulation = with_disks((1, 1, 1), [THIRD])
    stop_all(simulation)
    edit(simulation, simulation.settings.nodes[:2])

    for name in A, SECOND:
        start(simulation, name)
        simulation.run_for(4.0)

    assert f"not in [[nodes]] ({THIRD})" in reason(simulation, A)
    accept_loss(simulation, A)
    assert values(simulation, SECOND, Level.DC_QUORUM) == {ABSENT}


def test_node_in_memory_forgets_a_wrong_list_that_it_has_never_served_with() -> None:
    first, second, third = layout((3,)).nodes
    simulation = with_disks((3,), [A], (first, second))
    right = simulation.nodes[B].settings
    simulation.nodes[B].settings = evolve(right, nodes=(second, third))
    restart(simulation, B)
    assert reason(simulation, B)

    simulation.nodes[B].settings = right
    restart(simulation, B)

    assert values(simulation, B) == {VALUE, ABSENT}


def test_nodes_in_memory_that_have_copied_their_former_ranges_again_are_a_source() -> None:
    simulation, added = with_disks((2, 2, 1), [THIRD], layout((1, 1, 1)).nodes), [B, "d1r2n2"]
    edit(simulation, layout((2, 2)).nodes)
    start(simulation, *added)
    simulation.run_for(4.0)

    for name in A, SECOND:
        simulation.crash(name)
        start(simulation, name)
        simulation.run_for(6.0)

    assert values(simulation, B, Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("gets_disks", [False, True])
def test_node_that_serves_without_its_former_range_is_no_source_after_restarts(gets_disks: bool) -> None:
    first, second, _, last = nodes = layout((2, 2)).nodes
    simulation = with_disks((2, 2), [SECOND, last.name], nodes)
    stop_all(simulation)
    edit(simulation, (second, first, last))
    for name in (A, B) if gets_disks else ():
        simulation.nodes[name].disk = SimDisk(Random(name))
    start(simulation, A, B, last.name)
    simulation.run_for(6.0)

    for name in last.name, A, B, last.name:
        restart(simulation, name)

        assert f"not in [[nodes]] ({SECOND})" in reason(simulation, last.name)


@pytest.mark.parametrize("restarts", [0, 1])
def test_node_that_has_begun_empty_stops_serving_when_it_meets_older_nodes(restarts: int) -> None:
    nodes = layout((1, 1, 2)).nodes
    added = nodes[-1].name
    simulation = with_disks((1, 1, 2), [THIRD, added], nodes[:-1])
    stop_all(simulation)
    edit(simulation, nodes)
    start(simulation, added)
    simulation.run_for(4.0)
    for _ in range(restarts):
        restart(simulation, added)
    assert not reason(simulation, added)

    start(simulation, A, SECOND)
    simulation.run_for(5.0)

    assert all([THIRD in reason(simulation, name) for name in (A, SECOND, added)])
    assert simulation.ask(added, Level.DC_ONE, b"SET", KEYS[0], b"new", b"NX").startswith(b"-NOREPLICAS")
    start(simulation, THIRD)
    assert values(simulation, added) == {VALUE}


def collect_tombstones(simulation: Simulation, name: str) -> None:
    """Delete other keys in the slots of `KEYS`, and wait until their tombstones may be collected."""
    delete_beside(simulation, name, KEYS)
    simulation.run_for(5.0)


@pytest.mark.parametrize("own_keys", [0, 200])
def test_cutoffs_of_an_added_node_that_starts_first_delete_no_older_keys(own_keys: int) -> None:
    nodes = layout((2,)).nodes
    simulation = with_disks((2,), [A, B], nodes[:1], repair=Repair(tombstone_grace=0.5))
    stop_all(simulation)
    edit(simulation, nodes)
    start(simulation, B)
    simulation.run_for(4.0)
    for number in range(own_keys):
        simulation.call(B, Level.DC_ONE, [b"SET", b"own:%d" % number, b"v"], lambda reply: None, Lanes())
    collect_tombstones(simulation, B)
    assert any(simulation.nodes[B].engine.store.cutoffs)

    start(simulation, A)
    simulation.run_for(12.0)

    assert values(simulation, A) == {VALUE}


@pytest.mark.parametrize("restarts", [0, 1])
def test_node_that_was_down_during_an_edit_waits_for_the_owners_in_between(restarts: int) -> None:
    a, b, c = layout((3,)).nodes
    simulation = with_disks((3,), [A, B, c.name], repair=Repair(tombstone_grace=0.5))
    for nodes, names in ((b, a, c), [A, B]), ((c, b, a), [A]):
        stop_all(simulation)
        edit(simulation, nodes)
        start(simulation, *names)
        simulation.run_for(12.0)

    start(simulation, c.name)
    simulation.run_for(5.0)
    for _ in range(restarts):
        restart(simulation, A, c.name)

    assert reason(simulation, c.name).endswith(f"the nodes that have them do not answer ({B})")
    start(simulation, B)
    assert values(simulation, c.name) == {VALUE}


def test_replica_that_was_down_during_an_undone_edit_makes_no_quorum_without_its_writes() -> None:
    nodes = layout((1, 1, 3)).nodes
    simulation = with_disks((1, 1, 3), [node.name for node in nodes])
    third = nodes[:1:-1]
    stop_all(simulation)
    edit(simulation, (*nodes[:2], *third))
    start(simulation, SECOND, *[node.name for node in third])
    simulation.run_for(6.0)
    for key in KEYS:
        assert simulation.ask(SECOND, Level.DC_QUORUM, b"SET", key, b"new") == OK
    stop_all(simulation)
    edit(simulation, nodes)

    for name in A, THIRD:
        start(simulation, name)
        simulation.run_for(5.0)

    assert VALUE not in read_together(simulation, A, Level.DC_QUORUM, KEYS)
    start(simulation, *[name for name, node in simulation.nodes.items() if not node.is_up])
    simulation.run_for(8.0)
    assert values(simulation, A, Level.DC_QUORUM) == {NEW}


def test_replicas_that_were_down_during_an_edit_make_no_quorum_without_its_writes() -> None:
    a, b, c, *others = nodes = layout((3, 1, 1)).nodes
    simulation = with_disks((3, 1, 1), [node.name for node in nodes])
    stop_all(simulation)
    edit(simulation, (b, a, c, *others))
    start(simulation, A, B, THIRD)
    simulation.run_for(6.0)
    written = [key for key in KEYS if simulation.ask(A, Level.DC_QUORUM, b"SET", key, b"new") == OK]
    assert written
    stop_all(simulation)
    edit(simulation, (c, b, a, *others))

    start(simulation, c.name, A, SECOND)
    simulation.run_for(8.0)

    assert VALUE not in read_together(simulation, SECOND, Level.DC_QUORUM, written)
    start(simulation, B, THIRD)
    simulation.run_for(8.0)
    assert read_together(simulation, SECOND, Level.DC_QUORUM, written) == {NEW}


def copy_from_before_two_edits(*command: bytes) -> tuple[Simulation, list[bytes]]:
    """B has its first data. The first edit gave the returned keys to C, which ran `command` on them."""
    a, b, c, d = layout((4,)).nodes
    simulation = with_disks((4,), [A, B, C, D], (a, b), repair=Repair(tombstone_grace=0.5))
    backup = simulation.nodes[B].disk.back_up()
    stop_all(simulation)
    edit(simulation, (a, c, b))
    start(simulation, A, B, C)
    simulation.run_for(5.0)
    view = simulation.nodes[A].engine.own.view
    moved = [key for key in KEYS if C in view.placement_at(view.partitioner.position(key)).all]
    for key in moved:
        assert not simulation.ask(A, Level.DC_ONE, command[0], key, *command[1:]).startswith(b"-")
    simulation.run_for(5.0)
    stop_all(simulation)
    simulation.nodes[B].disk.restore(backup)
    edit(simulation, (a, c, b, d))
    return simulation, moved


def test_older_copy_waits_for_the_node_that_had_its_slots_in_between() -> None:
    simulation, moved = copy_from_before_two_edits(b"SET", b"new")

    start(simulation, A, B, D)
    simulation.run_for(5.0)

    assert reason(simulation, B).endswith(f"the nodes that have them do not answer ({C})")
    start(simulation, C)
    simulation.run_for(2.0)
    assert read_together(simulation, B, Level.DC_ONE, moved) == {NEW}


def test_older_copy_that_starts_first_loses_the_keys_that_were_deleted_in_between() -> None:
    simulation, moved = copy_from_before_two_edits(b"DEL")
    start(simulation, B)
    simulation.run_for(5.0)

    start(simulation, A, C, D)
    simulation.run_for(10.0)

    assert read_together(simulation, B, Level.DC_ONE, moved) == {ABSENT}


def test_node_that_only_gives_slots_away_saves_its_ring() -> None:
    simulation, added = before_a_node_is_added()
    start(simulation, added)
    restart(simulation, A)
    simulation.crash(B)
    start(simulation, B)
    wanted = list[OnSaved]()
    simulation.nodes[B].engine.roster.unsaved.save = wanted.append

    simulation.run_for(4.0)

    assert len(wanted) == 1


def replace_in_turn(simulation: Simulation, *racks: int) -> list[NodeSettings]:
    """In these racks, replace the first node with the second, one in each full stop. Return the last list."""
    listed = list(simulation.nodes[A].settings.nodes)
    write_at(simulation, Level.DC_QUORUM)
    for rack in racks:
        listed[rack] = simulation.settings.nodes[2 * rack + 1]
        stop_all(simulation)
        edit(simulation, tuple(listed))
        start(simulation, *[node.name for node in listed[:3]])
        for node in listed[:3]:
            assert values(simulation, node.name, Level.DC_QUORUM) == {VALUE}
        simulation.run_for(2.0)
    return listed


@pytest.mark.parametrize("has_old_file", [False, True])
def test_edits_that_have_ended_block_no_later_one_while_a_node_is_down(has_old_file: bool) -> None:
    simulation = Simulation(layout((2, 2, 2), (1,)), seed=1)
    simulation.give_disks()
    edit(simulation, simulation.settings.nodes[::2])
    start(simulation, A, SECOND, THIRD, "d2r1n1")
    simulation.run_for(4.0)
    fill(simulation, A)

    first, second, third, far = listed = replace_in_turn(simulation, 0, 1, 2)
    simulation.crash(third.name)
    restart(simulation, first.name, second.name)
    if has_old_file:
        edit(simulation, (first, *simulation.settings.nodes[2::2]))
        start(simulation, far.name)
        simulation.run_for(5.0)
        simulation.crash(far.name)
        edit(simulation, tuple(listed))
    start(simulation, far.name)
    simulation.run_for(3.0)

    for node in first, second:
        assert values(simulation, node.name, Level.DC_QUORUM) == {VALUE}
        assert not simulation.nodes[node.name].engine.roster.holdings.former_ranges
    stop_all(simulation)
    start(simulation, *[node.name for node in listed])
    assert values(simulation, first.name, Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("is_wiped", [False, True])
def test_outdated_node_makes_no_peer_wait_for_an_edit_that_has_ended(is_wiped: bool) -> None:
    nodes = layout((2, 2, 2)).nodes
    simulation = with_disks((2, 2, 2), [node.name for node in nodes], nodes[::2])
    backup = None if is_wiped else simulation.nodes[THIRD].disk.back_up()
    first, *_ = replace_in_turn(simulation, 0)
    restart(simulation, first.name)
    simulation.crash(THIRD)
    simulation.nodes[THIRD].disk.restore(backup)

    start(simulation, THIRD)
    for _ in range(1000):
        simulation.run_for(0.001)
        assert not simulation.nodes[first.name].engine.roster.holdings.former_ranges


@pytest.mark.parametrize("edited", [[A], [A, SECOND]])
def test_undone_edit_whose_added_nodes_have_never_run_blocks_no_cold_start(edited: list[str]) -> None:
    nodes = layout((2, 2, 1)).nodes
    simulation = with_disks((2, 2, 1), [A, SECOND, THIRD], nodes[::2])
    write_at(simulation, Level.DC_QUORUM)
    for listed, names in (nodes, edited), (nodes[::2], [A, SECOND, THIRD]):
        stop_all(simulation)
        edit(simulation, listed)
        start(simulation, *names)
        simulation.run_for(5.0)

    assert values(simulation, THIRD) == {VALUE}


def test_wiped_former_owner_is_no_source() -> None:
    a, b, c = layout((2, 1)).nodes
    simulation = filled(2, 1)
    stop_all(simulation)
    simulation.nodes[A].disk.restore(None)
    edit(simulation, (b, a, c))
    for name in B, A:
        start(simulation, name)
        simulation.run_for(5.0)

    assert reason(simulation, B).endswith(f"the nodes that have them do not answer ({SECOND})")
    start(simulation, SECOND)
    assert values(simulation, B) == {VALUE}


def wiped_and_first() -> Simulation:
    """A serves alone, and has one key. The others are stopped, and have all other keys."""
    simulation = filled(1, 1, 1)
    simulation.run_for(2.0)
    stop_all(simulation)
    simulation.nodes[A].disk.restore(None)
    start(simulation, A)
    simulation.run_for(4.0)
    assert simulation.ask(A, Level.DC_ONE, b"SET", b"alone", b"v") == OK
    return simulation


@pytest.mark.parametrize("restarts", [0, 1])
def test_empty_node_waits_for_a_replica_that_has_crashed_before_it_was_read(restarts: int) -> None:
    simulation = wiped_and_first()
    start(simulation, SECOND)
    end_s = simulation.timeline.now_s + 1.0
    while not reason(simulation, A):
        assert simulation.timeline.now_s < end_s, "it goes on serving"
        simulation.run_for(0.0001)
    simulation.crash(SECOND)

    simulation.run_for(5.0)
    for _ in range(restarts):
        restart(simulation, A)

    assert reason(simulation, A).endswith(f"their replicas do not answer ({SECOND}, {THIRD})")
    start(simulation, THIRD)
    assert values(simulation, A) == {VALUE}


def test_node_does_not_say_that_it_waits_for_a_replica_that_it_copies_from() -> None:
    simulation = with_disks((1, 1, 1), [THIRD])
    stop_all(simulation)
    start(simulation, A)
    simulation.run_for(5.0)
    assert THIRD in reason(simulation, A)

    start(simulation, THIRD)
    reasons = set()
    for _ in range(2000):
        simulation.run_for(0.001)
        if simulation.nodes[A].engine.roster.syncs:
            reasons.add(reason(simulation, A))

    assert reasons
    assert not [one for one in reasons if THIRD in one]


@pytest.mark.parametrize("order", [(A, B), (B, A)])
def test_wiped_node_waits_for_its_replica_once_a_node_of_another_range_remembers_it(order) -> None:
    simulation = filled(2, 2)
    stop_all(simulation)
    simulation.nodes[A].disk.restore(None)
    for name in order:
        start(simulation, name)
        simulation.run_for(5.0)
    assert reason(simulation, A).endswith(f"their replicas do not answer ({SECOND})")
    simulation.crash(B)
    restart(simulation, A)
    assert reason(simulation, A)

    start(simulation, B, SECOND, "d1r2n2")

    assert values(simulation, A) == {VALUE}


def test_drained_node_that_has_begun_empty_gives_its_writes_and_copies_when_it_resumes() -> None:
    simulation = wiped_and_first()
    node = simulation.nodes[A]
    node.turn(lambda: enter(node.engine, NodeState.STANDBY))

    start(simulation, SECOND, THIRD)
    simulation.run_for(5.0)

    assert simulation.ask(SECOND, Level.DC_ONE, b"GET", b"alone") == VALUE
    node.turn(lambda: enter(node.engine, NodeState.NORMAL))
    assert values(simulation, A) == {VALUE}


def test_node_that_has_begun_empty_keeps_its_own_writes_when_it_copies() -> None:
    simulation = wiped_and_first()

    start(simulation, SECOND, THIRD)
    simulation.run_for(0.03)  # until they have met

    assert values(simulation, A) == {VALUE}
    simulation.run_for(1.0)
    assert simulation.ask(THIRD, Level.DC_ONE, b"GET", b"alone") == VALUE


def test_new_rack_with_most_of_the_disks_begins_no_cluster() -> None:
    nodes, added = layout((1, 1, 1, 2)).nodes, ["d1r4n1", "d1r4n2"]
    simulation = with_disks((1, 1, 1, 2), [THIRD, *added], nodes[:3])
    stop_all(simulation)
    edit(simulation, nodes)
    for names in added, [A, SECOND]:
        start(simulation, *names)
        simulation.run_for(8.0)
    assert all([reason(simulation, name) for name in (A, SECOND, *added)])

    start(simulation, THIRD)

    assert values(simulation, added[0]) == {VALUE}


def test_node_in_memory_does_not_wait_for_disks_that_have_never_run() -> None:
    simulation = Simulation(layout((1, 1, 1)), seed=1)
    for name in A, THIRD:
        simulation.nodes[name].disk = SimDisk(Random(name))
    for name in SECOND, A:
        stop_all(simulation)
        start(simulation, name)
        simulation.run_for(4.0)
    assert simulation.ask(A, Level.DC_ONE, b"SET", KEYS[0], b"v") == OK

    start(simulation, SECOND)

    assert values(simulation, SECOND) == {VALUE, ABSENT}


def test_later_node_that_has_lost_its_data_does_not_interrupt_a_cluster_without_an_id() -> None:
    simulation = nobody_yet()
    for name in "abcde":
        simulation.add(a_node(name, f"rack of {name}"), [*"abce"]).disk = SimDisk(Random(name))
    simulation.nodes["d"].disk = None
    start(simulation, *"abc")
    simulation.run_for(6.0)
    simulation.crash("c")
    start(simulation, "d")
    simulation.run_for(6.0)
    stop_all(simulation)

    start(simulation, *"cd")
    simulation.run_for(6.0)

    assert (reason(simulation, "c"), simulation.nodes["c"].engine.roster.identity.cluster) == ("", 0)
    assert not [note for note in simulation.notes if "data.began_early" in note]


@pytest.mark.parametrize("first_keys", [0, 3])
def test_older_node_with_fewer_keys_does_not_interrupt_the_others(first_keys: int) -> None:
    simulation = Simulation(layout((1, 1, 1)), seed=1)
    simulation.give_disks()
    start(simulation, A)
    simulation.run_for(4.0)
    for key in KEYS[:first_keys]:
        assert simulation.ask(A, Level.DC_ONE, b"SET", key, b"v") == OK
    stop_all(simulation)
    start(simulation, SECOND, THIRD)
    simulation.run_for(4.0)
    fill(simulation, SECOND)

    start(simulation, A)

    assert values(simulation, A) == {VALUE}
    assert not [note for note in simulation.notes if "data.began_early" in note]


def test_wiped_node_that_is_its_own_only_seed_copies_when_its_cluster_calls() -> None:
    simulation = nobody_yet()
    for name in "abc":
        simulation.add(a_node(name, f"rack of {name}"), ["a"]).disk = SimDisk(Random(name))
    start(simulation)
    simulation.run_for(8.0)
    fill(simulation, "a")
    stop_all(simulation)
    simulation.nodes["a"].disk.restore(None)
    start(simulation, "a")
    simulation.run_for(4.0)

    start(simulation, "b", "c")
    for _ in range(2000):
        if any([peer.is_open for peer in simulation.nodes["a"].engine.roster.peers.values()]):
            break
        simulation.run_for(0.001)

    assert reason(simulation, "a")
    assert values(simulation, "a") == {VALUE}


@pytest.mark.parametrize("gap_s", [0.5, 4.0])
def test_nodes_of_a_cold_start_serve_without_a_break(gap_s: float) -> None:
    simulation = Simulation(layout((1, 1, 1)), seed=1)
    simulation.give_disks()

    for name in simulation.nodes:
        start(simulation, name)
        simulation.run_for(gap_s)
    simulation.run_for(5.0)

    assert not [note for note in simulation.notes if "data.began_early" in note]
    assert values(simulation, A, Level.DC_QUORUM) == {ABSENT}


def test_listed_nodes_in_memory_learn_that_a_peer_has_got_a_disk() -> None:
    simulation = filled(1, 1, 1, on_disks=False)
    simulation.crash(THIRD)
    simulation.nodes[THIRD].disk = SimDisk(Random(1))
    start(simulation, THIRD)
    simulation.run_for(3.0)
    stop_all(simulation)

    start(simulation, A, SECOND)
    simulation.run_for(8.0)

    assert f"their replicas do not answer ({THIRD})" in reason(simulation, A)


def test_nodes_in_memory_forget_their_cluster_when_the_last_disk_has_left() -> None:
    simulation = racks_with_seeds("abc", on_disks="c")
    simulation.crash("c")
    simulation.run_for(3.0)
    simulation.nodes["a"].turn(lambda: simulation.nodes["a"].engine.roster.members.forget("c"))
    simulation.run_for(1.0)
    stop_all(simulation)

    start(simulation, "b")
    simulation.run_for(6.0)

    assert values(simulation, "b") == {ABSENT}


def test_another_port_of_a_stopped_member_is_no_change_of_the_ring() -> None:
    simulation = racks_with_seeds("abc", on_disks="abc")
    fill(simulation, "a")
    simulation.crash("b")
    members = simulation.nodes["a"].engine.roster.members
    moved = evolve(members.known["c"], shard_port=9, incarnation=members.known["c"].incarnation + 1)
    simulation.crash("c")
    simulation.nodes["a"].turn(lambda: members.hear([evolve(moved, state=NodeState.NORMAL)]))

    start(simulation, "b")
    simulation.run_for(5.0)

    assert values(simulation, "b", Level.DC_QUORUM) == {VALUE}


def test_rack_that_joins_does_not_wait_for_former_replicas_that_have_died_in_memory() -> None:
    simulation = racks_with_seeds("abcde")
    fill(simulation, "a")
    simulation.crash("a")
    simulation.crash("b")
    simulation.run_for(2.0)

    start(simulation, "d", "e")
    simulation.run_for(8.0)

    assert values(simulation, "d", Level.DC_QUORUM) == {VALUE}
    fill(simulation, "e")


def waiting_with_added_racks(new_racks: int) -> Simulation:
    simulation = outvoted(Level.DC_QUORUM, new_racks=new_racks)
    edit(simulation, simulation.settings.nodes)
    set_seeds(simulation, ())
    start(simulation, *sorted(set(simulation.nodes) - {SECOND, THIRD}))
    simulation.run_for(8.0)
    return simulation


@pytest.mark.parametrize("new_racks", [1, 2])
def test_added_racks_do_not_let_the_former_quorum_be_forgotten(new_racks: int) -> None:
    simulation = waiting_with_added_racks(new_racks)

    for name in sorted(set(simulation.nodes) - {SECOND, THIRD}):
        assert f"start {SECOND} or {THIRD}" in forget_second(simulation, name)


def test_node_of_another_datacenter_does_not_let_the_former_quorum_be_forgotten() -> None:
    simulation, far = Simulation(layout([1] * 5, [1]), seed=1), "d2r1n1"
    simulation.give_disks()
    set_seeds(simulation, ())
    nodes = simulation.settings.nodes
    edit(simulation, nodes[:3] + nodes[5:])
    restart(simulation, A, SECOND, THIRD, far)
    simulation.crash(far)
    stop_after_a_missed_write(simulation, A)
    edit(simulation, nodes)
    start(simulation, *sorted(set(simulation.nodes) - {SECOND, THIRD}))
    simulation.run_for(8.0)

    assert f"start {SECOND} or {THIRD}" in forget_second(simulation, far)


def test_first_plan_waits_for_the_former_quorum_that_it_removes() -> None:
    simulation = waiting_with_added_racks(2)

    reasons = propose_removal(simulation, SECOND, THIRD)

    assert reasons == [f"the first plan needs all owners: start or upgrade {SECOND}, {THIRD}"]


def only_the_second_has_a_write(seeds: tuple[()] | None) -> tuple[Simulation, list[str]]:
    """Return a cluster whose file has added two racks, and the nodes that run: all but `SECOND`."""
    simulation = before_growth(3, 5, seeds)
    nodes = simulation.settings.nodes
    stop_after_a_missed_write(simulation, THIRD)
    simulation.nodes[A].disk = None
    simulation.give_disks()
    edit(simulation, nodes)
    first = sorted(set(simulation.nodes) - {SECOND})

    start(simulation, *first)
    simulation.run_for(15.0)
    return simulation, first


def test_replica_that_lost_writes_does_not_let_the_last_writer_be_forgotten() -> None:
    simulation, first = only_the_second_has_a_write(())

    for name in first:
        assert "may have acknowledged writes" in forget_second(simulation, name)


def test_first_plan_waits_for_a_former_replica_that_only_others_wait_for() -> None:
    simulation, _ = only_the_second_has_a_write(())

    reasons = propose_removal(simulation, SECOND)

    assert reasons == [f"the first plan needs all owners: start or upgrade {SECOND}"]


@pytest.mark.parametrize("seeds", [None, ()])
def test_replica_that_lost_writes_does_not_speak_for_the_former_quorum(seeds: tuple[()] | None) -> None:
    simulation, first = only_the_second_has_a_write(seeds)

    for name in first:
        assert simulation.ask(name, Level.DC_QUORUM, b"GET", b"late").startswith(b"-")
    start(simulation, SECOND)
    simulation.run_for(5.0)
    assert {simulation.ask(name, Level.DC_QUORUM, b"GET", b"late") for name in first} == {VALUE}


def only_the_second_has_new_values(*racks: int) -> Simulation:
    """A is stopped with a backup from before them, and `THIRD` has missed them."""
    simulation = filled(*racks)
    disk = simulation.nodes[A].disk
    simulation.run_for(2.0)  # no write stays in doubt
    backup = disk.back_up()
    simulation.crash(THIRD)
    simulation.run_for(2.0)
    for key in KEYS:
        assert simulation.ask(A, Level.DC_QUORUM, b"SET", key, b"new") == OK
    simulation.run_for(2.0)
    simulation.crash(A)
    disk.restore(backup)
    return simulation


def test_replica_that_lost_writes_copies_all_its_slots_from_a_node_with_the_former_list() -> None:
    simulation = only_the_second_has_new_values(2, 1, 1)
    simulation.crash(B)
    edit(simulation, tuple(node for node in simulation.settings.nodes if node.name != B))

    start(simulation, A, THIRD)
    simulation.run_for(10.0)

    assert values(simulation, A, Level.DC_QUORUM) & {VALUE, NEW} == {NEW}  # the keys of B wait for SECOND


@pytest.mark.parametrize("rack", [0, 1])
def test_replica_that_lost_writes_does_not_speak_for_a_range_that_moves(rack: int) -> None:
    simulation = only_the_second_has_new_values(2, 2, 2)
    stop_all(simulation)
    nodes = list(simulation.settings.nodes)
    nodes[2 * rack : 2 * rack + 2] = nodes[2 * rack + 1], nodes[2 * rack]
    edit(simulation, tuple(nodes))
    first = sorted(set(simulation.nodes) - {SECOND})

    start(simulation, *first)
    simulation.run_for(10.0)
    replies = list[bytes]()
    for name, key in product(first, KEYS):
        simulation.call(name, Level.DC_QUORUM, [b"GET", key], replies.append, Lanes())
    simulation.run_for(1.5)
    start(simulation, SECOND)  # the reads still wait
    simulation.run_for(5.0)

    assert VALUE not in replies
    assert values(simulation, B, Level.DC_QUORUM) == {NEW}


def test_added_nodes_hear_of_the_former_quorum_from_a_node_that_has_restarted_twice() -> None:
    simulation = Simulation(layout([2, 2, 2]), seed=1)
    simulation.give_disks()
    nodes, added = simulation.settings.nodes, [B, "d1r2n2", "d1r3n2"]
    edit(simulation, nodes[::2])
    restart(simulation, A, SECOND, THIRD)
    fill(simulation, A)
    simulation.run_for(2.0)  # no write stays in doubt
    simulation.crash(THIRD)
    simulation.run_for(2.0)
    assert {simulation.ask(A, Level.DC_QUORUM, b"SET", key, b"new") for key in KEYS} == {OK}
    simulation.run_for(2.0)
    stop_all(simulation)
    edit(simulation, nodes)
    for _ in range(2):
        restart(simulation, THIRD)

    restart(simulation, *added)

    assert VALUE not in {reply for name in added for reply in values(simulation, name, Level.DC_QUORUM)}
    restart(simulation, A)
    assert values(simulation, B, Level.DC_QUORUM) == {NEW}


def drain(simulation: Simulation, name: str) -> None:
    node = simulation.nodes[name]
    node.turn(lambda: node.engine.set_state(NodeState.STANDBY))
    simulation.run_for(1.0)


def test_replica_that_lost_writes_reads_a_drained_one() -> None:
    simulation = only_the_second_has_new_values(1, 1, 1)
    restart(simulation, THIRD)
    drain(simulation, SECOND)

    restart(simulation, A)

    assert not simulation.nodes[A].engine.own.no_quorum
    assert values(simulation, A, Level.DC_QUORUM) == {NEW}


@pytest.mark.parametrize("seeds", [None, ()])
def test_added_replicas_read_a_drained_former_one(seeds: tuple[()] | None) -> None:
    simulation, added = before_growth(3, 5, seeds), ["d1r4n1", "d1r5n1"]
    fill(simulation, A)
    simulation.run_for(2.0)
    disk = simulation.nodes[A].disk
    backup = disk.back_up()
    stop_all(simulation)
    disk.restore(backup)
    edit(simulation, simulation.settings.nodes)
    restart(simulation, SECOND, THIRD)
    drain(simulation, THIRD)

    restart(simulation, A)
    restart(simulation, *added)

    for name in added:
        assert values(simulation, name, Level.DC_QUORUM) == {VALUE}


def test_wiped_replica_that_began_alone_learns_the_former_quorum() -> None:
    simulation = before_growth(3, 5, None)
    simulation.crash(THIRD)
    simulation.run_for(2.0)
    fill(simulation, A)
    simulation.run_for(2.0)
    stop_all(simulation)
    simulation.nodes[A].disk.restore(None)
    edit(simulation, simulation.settings.nodes)
    restart(simulation, A)

    restart(simulation, THIRD, "d1r4n1", "d1r5n1")

    assert {simulation.ask(A, Level.DC_QUORUM, b"GET", key)[:1] for key in KEYS[:6]} == {b"-"}
    restart(simulation, SECOND)
    assert values(simulation, A, Level.DC_QUORUM) == {VALUE}


def test_first_plan_waits_until_the_former_quorum_was_read(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation, _ = only_the_second_has_a_write(())
    monkeypatch.setattr(Edits, "why_not_serve", lambda edits: "it has much to copy")
    start(simulation, SECOND)

    reasons = propose_removal(simulation)

    assert reasons[0].startswith("the first plan waits until new replicas have read")


def test_planned_rack_makes_no_quorum_with_a_replica_that_lost_writes() -> None:
    simulation, added = before_growth(3, 4, ()), "d1r4n1"
    assert propose_removal(simulation) == [""]
    stop_after_a_missed_write(simulation, THIRD)
    simulation.nodes[A].disk = None
    simulation.give_disks()
    edit(simulation, simulation.settings.nodes)

    start(simulation, A, THIRD, added)
    simulation.run_for(12.0)

    assert simulation.ask(THIRD, Level.DC_QUORUM, b"GET", b"late").startswith(b"-")
    assert f"start {A} or {SECOND}" in troubles(simulation, THIRD)["move_stuck"]
    start(simulation, SECOND)
    simulation.run_for(5.0)
    assert simulation.ask(added, Level.DC_QUORUM, b"GET", b"late") == VALUE
    assert simulation.nodes[added].engine.table.of_key(b"late").is_replica


def test_doubt_is_not_withdrawn_with_a_write_that_another_replica_has_lost() -> None:
    simulation = Simulation(layout([2, 2, 2]), seed=1)
    simulation.give_disks()
    nodes = simulation.settings.nodes
    edit(simulation, nodes[::2])
    restart(simulation, A, SECOND, THIRD)
    simulation.crash(THIRD)
    simulation.run_for(2.0)
    fill(simulation, SECOND)
    simulation.isolate([A])
    for key in KEYS:
        simulation.call(SECOND, Level.DC_QUORUM, [b"SET", key, b"v"], lambda reply: None)
    simulation.run_for(3.0)
    simulation.crash(A)
    simulation.network.heal()
    simulation.nodes[A].disk = None
    simulation.give_disks()
    edit(simulation, nodes)

    restart(simulation, *sorted(set(simulation.nodes) - {SECOND}))
    restart(simulation, SECOND)

    assert values(simulation, A, Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("seeds", [None, ()])
def test_added_rack_writes_at_dc_one_beside_a_replica_that_lost_writes(seeds: tuple[()] | None) -> None:
    simulation = before_growth(2, 3, seeds)
    nodes = simulation.settings.nodes
    simulation.nodes[A].engine.roster.holdings.is_behind = True
    simulation.nodes[A].engine.roster.identity.keep()
    stop_all(simulation)
    edit(simulation, nodes)

    start(simulation, A, THIRD)
    simulation.run_for(simulation.settings.timeouts.warm_up + 5.0)

    assert {simulation.ask(A, Level.DC_ONE, b"SET", b"%d" % key, b"v") for key in range(20)} == {OK}
    assert simulation.ask(THIRD, Level.DC_QUORUM, b"GET", b"0").startswith(b"-NOREPLICAS")


@pytest.mark.parametrize("seeds", [None, ()])
def test_two_primaries_end_their_doubts_after_a_rack_was_added(seeds: tuple[()] | None) -> None:
    simulation = before_growth(2, 3, seeds)
    nodes = simulation.settings.nodes
    fill(simulation, A)
    simulation.isolate([A])
    for name, key in product((A, SECOND), KEYS):
        simulation.call(name, Level.DC_QUORUM, [b"SET", key, b"v"], lambda reply: None)
    simulation.run_for(0.05)
    stop_all(simulation)
    simulation.network.heal()
    edit(simulation, nodes)

    start(simulation)
    simulation.run_for(8.0)

    assert values(simulation, THIRD, Level.DC_QUORUM) == {VALUE}
    assert not any(node.engine.doubts.open for node in simulation.nodes.values())


def test_accepted_loss_does_not_bring_deleted_nodes_back_with_seeds() -> None:
    simulation = outvoted(Level.DC_QUORUM, new_racks=2)
    node = simulation.nodes[A]
    node.settings = evolve(node.settings, cluster=evolve(node.settings.cluster, seeds=()))

    accept_loss(simulation, A)

    assert not {SECOND, THIRD} & node.engine.roster.peers.keys()


def test_new_majority_founds_no_cluster_while_the_older_nodes_start() -> None:
    simulation = Simulation(layout([1] * 5), seed=1)
    simulation.give_disks()
    nodes, added = simulation.settings.nodes, sorted(set(simulation.nodes) - {A, SECOND})
    edit(simulation, nodes[:2])
    restart(simulation, A, SECOND)
    for name in (A, SECOND):  # the simulator counts all disks, also of nodes that are not listed
        simulation.nodes[name].engine.roster.identity.durable_nodes = (A, SECOND)
    simulation.run_for(2.0)
    fill(simulation, A)
    stop_all(simulation)
    edit(simulation, nodes)
    start(simulation, *added)
    simulation.run_for(2.0)

    restart(simulation, A, SECOND)

    assert values(simulation, added[0], Level.DC_QUORUM) == {VALUE}


def test_accepted_loss_ends_the_report_of_a_deleted_majority() -> None:
    simulation = outvoted(Level.DC_ONE)
    restart(simulation, A)
    settings = simulation.nodes[A].settings
    accept_loss(simulation, A)
    simulation.nodes[A].settings = settings
    restart(simulation, A)

    assert not troubles(simulation, A)


@pytest.mark.parametrize("collector", ["added rack", "memory limit"])
def test_no_round_drops_the_writes_of_the_deleted_majority(collector: str) -> None:
    simulation = outvoted(Level.DC_ONE, new_racks=int(collector == "added rack"))
    restart(simulation, A)
    if collector == "added rack":
        restart(simulation, "d1r4n1")
    else:
        simulation.nodes[A].engine.eviction.configure(limit=100_000, policy="noeviction")
    for number in range(300):
        assert simulation.ask(A, Level.DC_ONE, b"SET", b"{late}%d" % number, b"v", b"PX", b"1") == OK
    simulation.run_for(6.0)

    stop_all(simulation)
    edit(simulation, simulation.settings.nodes)
    restart(simulation, *simulation.nodes)
    simulation.run_for(3.0)

    assert simulation.ask(A, Level.DC_QUORUM, b"GET", b"late") == VALUE


@pytest.mark.parametrize("begins_alone", [False, True])
def test_new_replica_does_not_stand_for_the_deleted_majority(begins_alone: bool) -> None:
    simulation, added = outvoted(Level.DC_QUORUM, new_racks=1), "d1r4n1"
    disk = simulation.nodes[A].disk
    disk.restore(disk.back_up())  # as after a kill with snapshots
    if begins_alone:
        restart(simulation, added)
        assert not reason(simulation, added)
    waiting = [A] if begins_alone else [A, added]
    restart(simulation, *waiting)
    for name in waiting:
        assert reason(simulation, name).endswith(f"not in [[nodes]] ({SECOND}, {THIRD})")

    accept_loss(simulation, A)

    assert values(simulation, added, Level.DC_QUORUM) == {VALUE}
    assert "replicas_deleted" not in troubles(simulation, added)


def test_backup_from_before_most_replicas_were_replaced_is_served() -> None:
    simulation = outvoted(Level.DC_QUORUM, new_racks=2)
    nodes, disk = simulation.settings.nodes, simulation.nodes[A].disk
    backup = disk.back_up()
    for listed in (nodes[:2] + nodes[3:4], nodes[:1] + nodes[3:]):
        stop_all(simulation)
        edit(simulation, listed)
        restart(simulation, *[node.name for node in listed])
    simulation.crash(A)
    disk.restore(backup)

    restart(simulation, A)

    assert not reason(simulation, A)
    assert simulation.ask(A, Level.DC_ONE, b"GET", b"late") == VALUE


def test_removed_datacenter_does_not_count_for_the_former_ring() -> None:
    simulation = Simulation(layout([1, 1, 1], [1, 1]), seed=1)
    simulation.give_disks()
    simulation.start()
    fill(simulation, A)
    stop_all(simulation)
    edit(simulation, simulation.settings.nodes[:3])

    restart(simulation, A, SECOND)

    assert values(simulation, A, Level.DC_QUORUM) == {VALUE}


def test_removed_racks_that_still_run_count_for_the_former_ring() -> None:
    simulation = filled(1, 1, 1, 1, 1)
    edit(simulation, simulation.settings.nodes[:3])
    restart(simulation, A, SECOND)
    for name in (A, SECOND):
        # A forwarded request has the same deadline on both nodes, so chance would choose its error.
        key = next(key for key in KEYS if simulation.nodes[name].engine.table.of_key(key).is_primary)
        for request in ([b"GET", key], [b"SET", key, b"w"]):
            reply = simulation.ask(name, Level.DC_QUORUM, *request)
            assert reply.startswith(b"-NOREPLICAS DC_QUORUM needs a majority of the replicas that were")

    restart(simulation, THIRD)

    assert values(simulation, A, Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("way", ["once", "with a second restart", "during the upgrade"])
def test_two_rings_have_no_quorum_together_while_nodes_restart_in_turn(way: str) -> None:
    simulation, added = before_racks_grow(on_disks=True)
    if way == "during the upgrade":
        fill(simulation, A)
        simulation.crash(A)
        simulation.nodes[A].engine.store.identity = b""
    restart(simulation, A)
    if way == "with a second restart":
        restart(simulation, *added)
    assert not reason(simulation, B)

    keys = [b"lock:%d" % number for number in range(8)]
    granted = {
        name: [key for key in keys if simulation.ask(name, Level.DC_QUORUM, b"SET", key, b"v", b"NX") == OK]
        for name in (SECOND, B)
    }
    assert granted[SECOND]
    assert not set(granted[SECOND]) & set(granted[B])
    assert awaited_formers(simulation.nodes[B].engine.table) == [SECOND, THIRD]
    restart(simulation, SECOND, THIRD)

    assert {simulation.ask(B, Level.DC_QUORUM, b"GET", key) for key in granted[SECOND]} == {VALUE}
    assert not any(node.engine.roster.holdings.former_ranges for node in simulation.nodes.values())


def test_range_takes_no_writes_while_its_former_owner_takes_its_own_copy_for_complete() -> None:
    """After an edit that is undone, that owner would serve without them."""
    simulation = filled(3)
    stop_all(simulation)
    first, second, third = simulation.settings.nodes
    edit(simulation, (third, first, second))
    start(simulation, A, B)
    simulation.run_for(8.0)
    assert (bool(reason(simulation, A)), bool(reason(simulation, B))) == (False, True)

    assert simulation.ask(A, Level.DC_ONE, b"SET", b"{c}", b"v").startswith(b"-NOREPLICAS")
    simulation.crash(B)
    simulation.run_for(3.0)
    assert simulation.ask(A, Level.DC_ONE, b"SET", b"{c}", b"v").startswith(b"-NOREPLICAS")

    start(simulation, B, third.name)
    wait_serving(simulation)
    assert simulation.ask(A, Level.DC_ONE, b"SET", b"{c}", b"v") == OK


def test_added_node_copies_from_a_node_that_starts_with_it() -> None:
    simulation = Simulation(layout([2]), seed=1)
    simulation.give_disks()
    edit(simulation, simulation.settings.nodes[:1])
    start(simulation, A)
    simulation.run_for(1.0)
    fill(simulation, A)
    simulation.crash(A)
    edit(simulation, simulation.settings.nodes)

    start(simulation)

    assert values(simulation, B) == {VALUE}


def before_a_node_is_added() -> tuple[Simulation, str]:
    """A and B run with data. At its next start, each has a third node in [[nodes]]."""
    simulation = Simulation(layout([3]), seed=1)
    simulation.give_disks()
    edit(simulation, simulation.settings.nodes[:2])
    start(simulation, A, B)
    simulation.run_for(2.0)
    fill(simulation, A)
    edit(simulation, simulation.settings.nodes)
    return simulation, "d1r1n3"


def test_added_node_waits_for_a_node_that_runs_with_the_old_file() -> None:
    simulation, added = before_a_node_is_added()
    simulation.crash(A)
    start(simulation, added, A)
    simulation.run_for(5.0)
    assert reason(simulation, added).endswith(f"must restart with this node in [[nodes]] ({B})")
    simulation.crash(B)
    simulation.run_for(3.0)
    assert reason(simulation, added)

    start(simulation, B)
    wait_serving(simulation)

    assert values(simulation, added) == {VALUE}


def test_added_node_waits_if_only_a_node_of_another_rack_shows_that_the_cluster_is_older() -> None:
    simulation, added = before_racks_grow(on_disks=True)
    stop_all(simulation)
    edit(simulation, simulation.settings.nodes[::2])
    start(simulation, A)
    edit(simulation, simulation.settings.nodes)
    for name in added:
        simulation.nodes[name].disk.restore(None)

    start(simulation, *added)
    simulation.run_for(5.0)

    assert not any([simulation.nodes[name].is_serving for name in added])
    assert reason(simulation, added[-1]).endswith(f"must restart with this node in [[nodes]] ({A})")


@pytest.mark.parametrize("seed", [2, 3])
def test_replica_that_lost_writes_reads_the_slots_that_its_former_partner_gives_up(seed: int) -> None:
    simulation = Simulation(layout([1, 1, 2]), seed)
    simulation.give_disks()
    nodes = simulation.settings.nodes
    edit(simulation, nodes[:3])
    restart(simulation, A, SECOND, THIRD)
    simulation.crash(A)
    simulation.run_for(1.0)
    fill(simulation, SECOND)
    stop_all(simulation)
    simulation.nodes[SECOND].disk.restore(None)
    simulation.nodes[THIRD].disk.folders.clear()
    edit(simulation, nodes)
    restart(simulation, A, SECOND, nodes[3].name)
    restart(simulation, SECOND)

    restart(simulation, THIRD)

    store = simulation.nodes[SECOND].engine.store
    assert sum(map(len, store.records)) == len(KEYS)


def test_wiped_replica_that_meets_only_added_nodes_knows_that_it_has_lost_writes() -> None:
    simulation, added = before_growth(3, 5, None), ["d1r4n1", "d1r5n1"]
    stop_after_a_missed_write(simulation, A)
    simulation.nodes[THIRD].disk.restore(None)
    edit(simulation, simulation.settings.nodes)
    restart(simulation, A, *added)
    simulation.crash(A)

    restart(simulation, THIRD)

    assert simulation.nodes[THIRD].engine.roster.holdings.is_behind
    assert simulation.ask(THIRD, Level.DC_QUORUM, b"GET", b"late").startswith(b"-")


def test_removed_node_is_replaced_from_another_rack() -> None:
    simulation = filled(2, 2)
    stop_all(simulation)
    edit(simulation, simulation.settings.nodes[::2] + simulation.settings.nodes[3:])
    del simulation.nodes[B]

    start(simulation)

    assert values(simulation, A) == {VALUE}


def test_nodes_in_memory_drop_a_node_one_restart_after_the_other() -> None:
    simulation = filled(1, 1, 2, on_disks=False)
    simulation.crash("d1r3n2")
    del simulation.nodes["d1r3n2"]
    edit(simulation, simulation.settings.nodes[:3])

    for name in simulation.nodes:
        simulation.crash(name)
        start(simulation, name)
        assert values(simulation, name) == {VALUE}

    assert values(simulation, THIRD, Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("is_last_copy", [False, True])
def test_empty_node_waits_while_deleted_nodes_serve(is_last_copy: bool) -> None:
    simulation = filled(2, 2, on_disks=False)
    deleted = [B, "d1r2n2"] if is_last_copy else [B]
    edit(simulation, tuple([node for node in simulation.settings.nodes if node.name not in deleted]))
    simulation.crash(A)
    start(simulation, A)
    simulation.run_for(4.5)
    assert "still serve, but are not in [[nodes]]" in reason(simulation, A)

    if is_last_copy:
        accept_loss(simulation, A)
    else:
        simulation.crash(B)

    assert values(simulation, A) == ({VALUE, ABSENT} if is_last_copy else {VALUE})


def without_the_replicas_of_a_range(*, on_disks: bool) -> Simulation:
    """The second node of each rack is stopped, and not in the file of the next starts."""
    simulation = filled(2, 2, on_disks=on_disks)
    for name in (B, "d1r2n2"):
        simulation.crash(name)
        del simulation.nodes[name]
    edit(simulation, simulation.settings.nodes[::2])
    simulation.run_for(2.0)
    return simulation


def assert_waits_for_deleted_nodes(simulation: Simulation, *names: str) -> None:
    simulation.run_for(4.5)
    for name in names:
        assert reason(simulation, name).endswith(f"that had them are not in [[nodes]] ({B}, d1r2n2)")


@pytest.mark.parametrize("on_disks", [False, True])
def test_restarts_in_turn_without_all_replicas_of_a_range_need_an_accepted_loss(on_disks: bool) -> None:
    simulation = without_the_replicas_of_a_range(on_disks=on_disks)
    for name in (A, SECOND):  # in memory, the second learns the former ring from the first
        simulation.crash(name)
        start(simulation, name)
        assert_waits_for_deleted_nodes(simulation, A, name)

    accept_loss(simulation, A)

    assert values(simulation, SECOND) == {VALUE, ABSENT}


def test_wiped_node_learns_of_deleted_replicas_and_remembers_them() -> None:
    simulation = without_the_replicas_of_a_range(on_disks=True)
    stop_all(simulation)
    simulation.nodes[A].disk.restore(None)
    start(simulation)
    assert_waits_for_deleted_nodes(simulation, A, SECOND)

    stop_all(simulation)
    start(simulation, A)
    simulation.run_for(4.5)

    roster = simulation.nodes[A].engine.roster
    assert reason(simulation, A)
    assert roster.holdings.deleted(roster.own.view) == {B, "d1r2n2"}


def test_removal_of_the_only_replica_needs_an_accepted_loss() -> None:
    simulation = filled(2)
    stop_all(simulation)
    edit(simulation, simulation.settings.nodes[:1])
    start(simulation, A)
    simulation.run_for(5.0)
    assert reason(simulation, A).endswith(f"the nodes that had them are not in [[nodes]] ({B})")

    accept_loss(simulation, A)

    assert values(simulation, A) == {VALUE, ABSENT}


def test_empty_node_waits_for_the_replicas_of_its_own_ranges() -> None:
    simulation = filled(2, 2, 2, on_disks=False)
    for name in ("d1r2n1", "d1r3n1"):
        simulation.nodes[name].pause()
    simulation.crash(A)
    start(simulation, A)
    simulation.run_for(6.0)
    assert reason(simulation, A).endswith("their replicas do not answer (d1r2n1, d1r3n1)")

    for name in ("d1r2n1", "d1r3n1"):
        simulation.nodes[name].resume()

    assert values(simulation, A) == {VALUE}


def start_damaged(simulation: Simulation, *names: str) -> None:
    for name in names:
        simulation.nodes[name].disk.restore(None)
        simulation.nodes[name].directory = SimDirectory(has_damaged=True)
        start(simulation, name)


def test_two_nodes_with_emptied_servers_wait_for_the_third_also_after_a_restart() -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.give_servers()
    for node in simulation.nodes.values():
        node.directory = SimDirectory()
    simulation.start()
    simulation.ask(A, Level.DC_QUORUM, b"SET", b"k", b"v")
    simulation.run_for(2.0)
    stop_all(simulation)
    for name in (A, SECOND):
        simulation.nodes[name].server.restore(None)
        simulation.restart(name)
    simulation.run_for(1.0)
    for name in (A, SECOND):
        simulation.crash(name)
        simulation.restart(name)
    simulation.run_for(5.0)
    assert reason(simulation, A).endswith(f"their replicas do not answer ({THIRD})")

    simulation.restart(THIRD)
    simulation.run_for(3.0)

    assert simulation.ask(A, Level.DC_QUORUM, b"GET", b"k") == b"$1\r\nv\r\n"


def test_two_nodes_with_damaged_snapshots_wait_for_the_third_and_accept_it() -> None:
    simulation = filled(1, 1, 1)
    simulation.run_for(2.0)
    cluster = simulation.nodes[THIRD].engine.roster.identity.cluster
    stop_all(simulation)
    start_damaged(simulation, A, SECOND)
    simulation.run_for(5.0)
    assert reason(simulation, A).endswith(f"their replicas do not answer ({THIRD})")

    start(simulation, THIRD)

    assert values(simulation, A) == values(simulation, SECOND) == {VALUE}
    assert simulation.nodes[A].engine.roster.identity.cluster == cluster != 0


@pytest.mark.parametrize("way", ["a replica starts", "the loss is accepted", "all are damaged"])
def test_node_with_a_damaged_snapshot_waits_for_stopped_replicas(way: str) -> None:
    simulation = filled(1, 1, 1)
    stop_all(simulation)
    start_damaged(simulation, A)
    simulation.run_for(5.0)
    assert reason(simulation, A).endswith(f"their replicas do not answer ({SECOND}, {THIRD})")

    if way == "a replica starts":
        start(simulation, SECOND)
    elif way == "the loss is accepted":
        accept_loss(simulation, A)
    else:
        start_damaged(simulation, SECOND, THIRD)

    assert values(simulation, A) == {VALUE if way == "a replica starts" else ABSENT}


def test_node_with_a_new_engine_waits_for_a_replica() -> None:
    simulation = filled(1, 1)
    stop_all(simulation)
    simulation.nodes[A].disk = None
    start(simulation, A)
    simulation.nodes[A].engine.store.other_data = "data holds a snapshot"
    simulation.run_for(5.0)
    assert reason(simulation, A).endswith("data holds a snapshot, and no replica serves them")

    start(simulation, "d1r2n1")

    assert values(simulation, A) == {VALUE}


def test_successor_of_a_forgotten_node_waits_for_a_stopped_replica() -> None:
    simulation = nobody_yet()
    for name, rack, token in (("a", "one", 10), ("b", "one", 40), ("c", "two", 10), ("d", "two", 40)):
        simulation.add(a_node(name, rack, (token,)), seeds=["a"])
    simulation.give_disks()
    start(simulation)
    wait_serving(simulation)
    fill(simulation, "a")
    for name in "bd":
        simulation.crash(name)
    simulation.run_for(2.0)
    node = simulation.nodes["a"]
    node.turn(lambda: node.engine.roster.members.forget("b"))
    simulation.run_for(5.0)
    assert ABSENT not in values(simulation, "a")

    start(simulation, "d")
    wait_serving(simulation, "a", "c", "d")

    assert values(simulation, "a") == {VALUE}


def lose_a_quorum_write() -> Simulation:
    """A and the second node acknowledge a lock without the third. A is cut off, and the second restarts."""
    simulation = filled(1, 1, 1, on_disks=False)
    simulation.isolate([THIRD])
    simulation.run_for(2.0)
    assert simulation.ask(A, Level.DC_QUORUM, b"SET", b"lock", b"v", b"NX") == OK
    simulation.crash(SECOND)
    simulation.network.heal()
    simulation.isolate([A])
    simulation.reset_connections(A, THIRD)
    start(simulation, SECOND)
    simulation.run_for(5.0)
    return simulation


def test_restarted_replica_is_no_quorum_before_it_has_read_the_third() -> None:
    simulation = lose_a_quorum_write()
    for name in (SECOND, THIRD):
        assert values(simulation, name) == {VALUE}
        for request in ([b"GET", b"lock"], [b"SET", b"lock", b"again", b"NX"]):
            assert simulation.ask(name, Level.DC_QUORUM, *request).startswith(b"-NOREPLICAS")

    simulation.network.heal()
    wait_serving(simulation)
    simulation.run_for(0.5)
    simulation.crash(A)
    simulation.run_for(0.5)

    for name in (SECOND, THIRD):
        assert simulation.ask(name, Level.DC_QUORUM, b"GET", b"lock") == VALUE


@pytest.mark.parametrize("way", ["the third has ended", "the loss is accepted"])
def test_restarted_replica_counts_when_there_is_nothing_to_wait_for(way: str) -> None:
    simulation = lose_a_quorum_write()
    if way == "the loss is accepted":
        accept_loss(simulation, SECOND)
    else:
        simulation.crash(A)
        simulation.network.heal()
        simulation.run_for(2.0)

    assert values(simulation, THIRD, Level.DC_QUORUM) == {VALUE}


def test_replica_without_its_disk_is_no_quorum_with_a_restarted_peer() -> None:
    simulation = filled(1, 1, 1)
    simulation.crash(SECOND)
    simulation.run_for(2.0)
    assert simulation.ask(A, Level.DC_QUORUM, b"SET", b"lock", b"v", b"NX") == OK
    for name in (A, THIRD):
        simulation.crash(name)
    simulation.nodes[A].disk = None

    start(simulation, A, SECOND)
    simulation.run_for(5.0)

    for name in (A, SECOND):
        reply = simulation.ask(name, Level.DC_QUORUM, b"SET", b"lock", b"again", b"NX")
        assert reply.startswith(b"-NOREPLICAS")
    start(simulation, THIRD)
    wait_serving(simulation)
    simulation.run_for(1.0)  # the others connect to it, and read it
    assert simulation.ask(A, Level.DC_QUORUM, b"GET", b"lock") == VALUE


def lock_without_the_third(simulation: Simulation) -> None:
    simulation.crash(THIRD)
    simulation.run_for(2.0)
    assert simulation.ask(A, Level.DC_QUORUM, b"SET", b"lock", b"v", b"NX") == OK


def assert_no_quorum_without_a(simulation: Simulation) -> None:
    for name in (SECOND, THIRD):
        reply = simulation.ask(name, Level.DC_QUORUM, b"SET", b"lock", b"again", b"NX")
        assert reply.startswith(b"-NOREPLICAS")
    start(simulation, A)
    wait_serving(simulation)
    simulation.run_for(1.0)
    assert simulation.ask(SECOND, Level.DC_QUORUM, b"GET", b"lock") == VALUE


@pytest.mark.parametrize("restarts", [1, 2])
def test_replica_with_a_backup_is_no_quorum(restarts: int) -> None:
    simulation = filled(1, 1, 1)
    disk = simulation.nodes[SECOND].disk
    backup = disk.back_up()
    lock_without_the_third(simulation)
    stop_all(simulation)
    disk.restore(backup)

    for _ in range(restarts):
        stop_all(simulation)
        start(simulation, SECOND, THIRD)
        simulation.run_for(5.0)

    assert_no_quorum_without_a(simulation)


def test_wiped_replica_is_still_no_quorum_after_a_restart_during_its_initial_sync() -> None:
    simulation = filled(1, 1, 1)
    lock_without_the_third(simulation)
    stop_all(simulation)
    simulation.nodes[SECOND].disk.restore(None)
    start(simulation, SECOND, THIRD)
    simulation.run_for(0.5)
    assert reason(simulation, SECOND)

    simulation.crash(SECOND)
    start(simulation, SECOND)
    simulation.run_for(5.0)

    assert_no_quorum_without_a(simulation)


@pytest.mark.parametrize("runs_alone", [1, 2])
@pytest.mark.parametrize("has_copy", [True, False])
def test_peer_notices_an_old_copy_of_a_disk_although_the_node_began_alone(
    has_copy: bool, runs_alone: int
) -> None:
    simulation = filled(1, 1, 1)
    disk = simulation.nodes[SECOND].disk
    simulation.crash(SECOND)
    copy = disk.back_up(is_last=True) if has_copy else None
    start(simulation, SECOND)
    wait_serving(simulation)
    lock_without_the_third(simulation)
    stop_all(simulation)
    disk.restore(copy)

    for _ in range(runs_alone):
        stop_all(simulation)
        start(simulation, SECOND)
        simulation.run_for(5.0)
    start(simulation, THIRD)
    simulation.run_for(5.0)

    assert_no_quorum_without_a(simulation)


@pytest.mark.parametrize("pause_s", [0.0, 5.0])
def test_majority_with_backups_does_not_wait_for_a_stopped_replica(pause_s: float) -> None:
    simulation = filled(1, 1, 1)
    stop_all(simulation)
    for name in (SECOND, THIRD):
        disk = simulation.nodes[name].disk
        disk.restore(disk.back_up())
        start(simulation, name)
        simulation.run_for(pause_s)
    simulation.run_for(5.0)

    assert values(simulation, SECOND, Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("racks", [(1, 1), (1, 1, 1)])
@pytest.mark.parametrize("pause_s", [0.0, 5.0])
@pytest.mark.parametrize("blocks", [False, True], ids=["SET", "BLPOP"])
def test_request_waits_while_ready_nodes_with_backups_read_each_other(
    racks: tuple[int, ...], pause_s: float, blocks: bool
) -> None:
    simulation = filled(*racks)
    simulation.ask(A, Level.DC_QUORUM, b"RPUSH", b"jobs", b"1", b"2", b"3")
    simulation.run_for(0.1)
    stop_all(simulation)
    for name, node in simulation.nodes.items():
        simulation.run_for(pause_s)
        node.disk.restore(node.disk.back_up())
        start(simulation, name)
    while any(reason(simulation, name) for name in simulation.nodes):
        simulation.run_for(0.001)

    if blocks:
        assert simulation.ask(A, Level.DC_QUORUM, b"BLPOP", b"jobs", b"0").endswith(b"\r\n1\r\n")
    else:
        fill(simulation, A)


@pytest.mark.parametrize("restarts", [1, 2])
def test_added_node_waits_for_a_stopped_node_that_it_has_never_met(restarts: int) -> None:
    simulation, added = before_a_node_is_added()
    for _ in range(restarts):
        stop_all(simulation)
        start(simulation, added, A)
        simulation.run_for(5.0)
    assert reason(simulation, added).endswith(f"must restart with this node in [[nodes]] ({B})")

    start(simulation, B)
    wait_serving(simulation)

    assert values(simulation, added) == {VALUE}


def replace_b(*racks: int) -> tuple[Simulation, str]:
    """Give the place of B in [[nodes]] to a new node, while all are stopped."""
    simulation, added = Simulation(layout([3, *racks]), seed=1), "d1r1n3"
    simulation.give_disks()
    nodes = simulation.settings.nodes
    for left_out in (added, B):
        stop_all(simulation)
        edit(simulation, tuple(node for node in nodes if node.name != left_out))
        start(simulation, *[node.name for node in nodes if node.name != left_out])
        simulation.run_for(5.0)
        if left_out == added:
            fill(simulation, A)
    return simulation, added


def test_new_name_for_the_only_replica_needs_an_accepted_loss() -> None:
    simulation, added = replace_b()
    assert reason(simulation, added).endswith(f"nodes that may have them are not in [[nodes]] ({B})")

    accept_loss(simulation, added)

    assert values(simulation, added) == {VALUE, ABSENT}


def test_new_name_for_one_of_two_replicas_copies_from_the_other() -> None:
    simulation, added = replace_b(1)

    assert values(simulation, added) == {VALUE}


def test_joining_node_waits_for_the_stopped_owner_of_its_range() -> None:
    simulation = nobody_yet()
    for name, token in (("a", 10), ("b", 40)):
        simulation.add(a_node(name, "one", (token,)), seeds=["a"])
    simulation.give_disks()
    start(simulation)
    wait_serving(simulation)
    fill(simulation, "a")
    simulation.crash("b")
    simulation.add(a_node("c", "one", (30,)), seeds=["a"])
    simulation.give_disks()
    start(simulation, "c")
    simulation.run_for(6.0)
    assert reason(simulation, "c").endswith("finds no node that serves slot 11: start one of b")

    start(simulation, "b")
    wait_serving(simulation)

    assert values(simulation, "c") == {VALUE}


def without_two_seeds() -> Simulation:
    """A cold start of three racks of two. The owners wait for the seeds b0 and c0, and a0 for the owners."""
    simulation = nobody_yet()
    for rack, (number, token) in product("abc", enumerate((63, 31))):
        simulation.add(a_node(f"{rack}{number}", rack, (token,)), seeds=["a0", "b0", "c0"])
    simulation.give_disks()
    for names in (("a1", "b1"), ("a0",)):
        start(simulation, *names)
        simulation.run_for(8.0)
    return simulation


@pytest.mark.parametrize("level", [Level.DC_ONE, Level.DC_QUORUM])
def test_read_names_the_replicas_that_wait_for_seeds(level: Level) -> None:
    reply = without_two_seeds().ask("a0", level, b"GET", b"k")

    assert reply.startswith(b"-NOREPLICAS")
    assert b"; a1, b1 may lack data" in reply


def test_joining_node_asks_to_start_only_the_owners_that_are_down() -> None:
    simulation = without_two_seeds()
    assert reason(simulation, "a0").endswith(": see `status` about a1, b1")

    simulation.crash("b1")
    simulation.run_for(2.0)

    assert reason(simulation, "a0").endswith(": see `status` about a1, or start one of b1")


def test_request_that_waits_for_a_missing_range_gets_the_reason() -> None:
    simulation = filled(2)
    stop_all(simulation)
    edit(simulation, simulation.settings.nodes[::-1])
    start(simulation, A)
    simulation.run_for(8.0)
    key = next(key for key in KEYS if simulation.nodes[A].engine.table.of_key(key).is_replica)
    refusal = f"-NOREPLICAS {reason(simulation, A)}".encode()

    assert simulation.ask(A, Level.DC_ONE, b"GET", key) == refusal + b"\r\n"
    assert simulation.ask(A, Level.DC_ONE, b"SET", key, b"new") == refusal + b"; nothing was written\r\n"


def test_superseded_files_of_an_engine_wait_for_a_replica() -> None:
    simulation = filled(1, 1)
    stop_all(simulation)
    store = simulation.nodes[A].engine.store
    store.other_data, store.is_superseded = "data holds a RocksDB", True
    start(simulation, A)
    simulation.run_for(5.0)
    assert reason(simulation, A).endswith("data holds a RocksDB, and no replica serves them")

    start(simulation, SECOND)

    assert values(simulation, A) == {VALUE}


@pytest.mark.parametrize("down_after", [1.0, 30.0])
@pytest.mark.parametrize("end", ["resumes", "is killed"])
def test_two_empty_nodes_wait_for_the_replica_that_hangs(end: str, down_after: float) -> None:
    simulation = filled(1, 1, 1, on_disks=False)
    simulation.nodes[A].pause()
    for name in (SECOND, THIRD):
        simulation.crash(name)
        node = simulation.nodes[name]
        node.settings = evolve(node.settings, timeouts=evolve(node.settings.timeouts, down_after=down_after))
    start(simulation, SECOND, THIRD)
    simulation.run_for(6.0)
    assert f"their replicas do not answer ({A})" in reason(simulation, SECOND)

    if end == "resumes":
        simulation.nodes[A].resume()
    else:
        simulation.crash(A)

    assert values(simulation, SECOND, Level.DC_QUORUM) == {VALUE if end == "resumes" else ABSENT}


def test_new_cluster_has_a_quorum_without_a_silent_node() -> None:
    simulation = Simulation(layout([1, 1, 1]), seed=1)
    simulation.isolate([A])
    for name in (SECOND, THIRD):
        start(simulation, name)
        simulation.run_for(4.0)

    fill(simulation, SECOND)


@pytest.mark.parametrize(("racks", "serves"), [([1, 1], False), ([2], True)])
def test_copy_under_another_name_serves_only_with_all_its_ranges(racks: list[int], serves: bool) -> None:
    simulation, nodes = Simulation(layout([2, 2]), seed=1), layout(racks).nodes
    simulation.give_disks()
    simulation.start()
    fill(simulation, A)
    for name, node in simulation.nodes.items():
        simulation.crash(name)
        node.settings = evolve(node.settings, nodes=nodes, cluster=evolve(node.settings.cluster, name="copy"))

    restart(simulation, *[node.name for node in nodes])

    roster = simulation.nodes[A].engine.roster
    assert (roster.has_served, "not in [[nodes]]" in roster.holdings.waits_for) == (serves, not serves)


def test_empty_cluster_serves_after_one_wrong_file_was_corrected() -> None:
    simulation = Simulation(layout([2]), seed=1)
    simulation.give_disks()
    simulation.nodes[A].settings = evolve(simulation.settings, nodes=simulation.settings.nodes[::-1])
    for name in (B, A):
        start(simulation, name)
        simulation.run_for(5.0)

    simulation.crash(A)
    edit(simulation, simulation.settings.nodes)
    start(simulation, A)

    assert values(simulation, A) == {ABSENT}


@pytest.mark.parametrize("restarted", [(), (C,), (A, B, C)])
def test_added_node_waits_for_a_range_that_its_restored_former_owner_lacks(restarted: tuple) -> None:
    simulation = filled(2)
    (a, b), backup = simulation.settings.nodes, simulation.nodes[A].disk.back_up()
    stop_all(simulation)
    edit(simulation, (b, a))
    start(simulation)
    simulation.run_for(10.0)
    stop_all(simulation)
    simulation.nodes[A].disk.restore(backup)
    added = evolve(b, name=C, host=C)
    simulation.add(added, []).settings = simulation.settings
    simulation.give_disks()

    edit(simulation, (b, a, added))
    start(simulation)
    simulation.run_for(10.0)
    if restarted:
        for name in restarted:
            simulation.crash(name)
        simulation.nodes[C].disk.restore(None)  # killed before its first snapshot
        start(simulation, *restarted)
        simulation.run_for(10.0)

    assert "from before their move" in reason(simulation, C)
