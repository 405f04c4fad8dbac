"""Nodes whose files name only seeds remember their cluster when all of them have stopped."""

from collections.abc import Iterable
from functools import partial
from itertools import permutations
from random import Random

import pytest
from attrs import evolve

from tests.sim.old import spanning
from tests.sim.old.joining import a_node, nobody_yet, wait_serving
from tests.sim.old.missing_data import ABSENT, VALUE, accept_loss, fill, reason, start_damaged, values
from tests.sim.old.pending_tokens import processes
from trio_dynomite.admin.health import why_not_ready
from trio_dynomite.config.settings import Repair
from trio_dynomite.coordinator.moves.proposals import Proposal
from trio_dynomite.model import Level, NodeState
from trio_dynomite.server.report.troubles import Trouble, Troubles
from trio_dynomite.storage.start import BEHIND, COMPLETE, NOTE_S
from trio_dynomite.testing.disk import SimDirectory, SimDisk
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.topology import changes

KEYS = [b"{user%d}:orders" % number for number in range(30)]
OK, PAID = b"+OK\r\n", b"$4\r\npaid\r\n"


def on_disks(seeds: str = "abc", names: str = "abc") -> Simulation:
    simulation = nobody_yet()
    simulation.settings = evolve(simulation.settings, repair=Repair(interval=0.2, tombstone_grace=1.0))
    for name in names:
        simulation.add(a_node(name, f"rack-{name}"), seeds=list(seeds))
    simulation.give_disks()
    start(simulation, names)
    wait_serving(simulation)
    return simulation


def start(simulation: Simulation, names: Iterable[str], then_s: float = 0.0) -> None:
    for name in names:
        simulation.restart(name)
    simulation.run_for(then_s)


def stop_around_writes(simulation: Simulation) -> None:
    """Stop a, let the others acknowledge the keys, and stop them, too."""
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"first", b"v") == OK
    simulation.crash("a")
    simulation.run_for(1.5)
    for key in KEYS:
        assert simulation.ask("b", Level.DC_QUORUM, b"SET", key, b"paid") == OK
    simulation.crash("b")
    simulation.crash("c")


def make_tombstones(simulation: Simulation, name: str) -> None:
    """Write and delete other keys in the same slots, and leave time to collect them."""
    for key in KEYS:
        assert simulation.ask(name, Level.DC_ONE, b"SET", key + b":session", b"v") == OK
        simulation.ask(name, Level.DC_ONE, b"DEL", key + b":session")
    simulation.run_for(5.0)


def assert_whole(simulation: Simulation) -> None:
    wait_serving(simulation)
    simulation.run_for(1.0)
    for name in simulation.nodes:
        assert [simulation.ask(name, Level.DC_QUORUM, b"GET", key) for key in KEYS] == [PAID] * len(KEYS)


def wipe(simulation: Simulation, names: Iterable[str]) -> None:
    for name in names:
        simulation.nodes[name].disk = None
    simulation.give_disks()


def wait_normal(simulation: Simulation, name: str) -> None:
    """Run until the first moment at which the node serves."""
    ends_s = simulation.timeline.now_s + 8.0
    while simulation.nodes[name].engine.own.state is not NodeState.NORMAL:
        assert simulation.timeline.now_s < ends_s
        simulation.run_for(0.01)


def restore(simulation: Simulation, name: str) -> None:
    """Stop a node, and give it a backup of this moment. A power cut looks the same."""
    simulation.crash(name)
    disk = simulation.nodes[name].disk
    disk.restore(disk.back_up())


def forget(simulation: Simulation, name: str) -> None:
    simulation.crash(name)
    simulation.run_for(3.0)
    node = simulation.nodes["a"]
    node.turn(lambda: node.engine.roster.members.forget(name))
    simulation.run_for(1.0)


def troubles(simulation: Simulation, name: str) -> dict[str, Trouble]:
    return {one.kind: one for one in Troubles(simulation.nodes[name].front).look()}


def members(simulation: Simulation, name: str) -> str:
    return "".join(simulation.nodes[name].engine.table.view.nodes)


@pytest.mark.parametrize("order", ["".join(order) for order in permutations("abc")])
def test_first_node_is_no_quorum_and_two_are(order: str) -> None:
    simulation = on_disks(seeds="a")
    stop_around_writes(simulation)
    first, second, third = order

    start(simulation, first, 5.0)
    assert simulation.nodes[first].engine.own.state is NodeState.NORMAL
    assert members(simulation, first) == "abc"
    for request in ([b"GET", KEYS[0]], [b"SET", KEYS[0], b"alone"]):
        assert simulation.ask(first, Level.DC_QUORUM, *request).startswith(b"-NOREPLICAS")

    start(simulation, second, 2.0)
    assert simulation.ask(second, Level.DC_QUORUM, b"GET", KEYS[0]) == PAID
    start(simulation, third)
    assert_whole(simulation)


@pytest.mark.parametrize("seeds", ["abc", "a"])
@pytest.mark.parametrize("disk", ["kept", "of an older version", "lost"])
def test_node_that_runs_alone_deletes_no_keys_of_others(disk: str, seeds: str) -> None:
    simulation = on_disks(seeds)
    stop_around_writes(simulation)
    if disk == "lost":
        simulation.nodes["a"].disk = None
    elif disk != "kept":
        for node in simulation.nodes.values():
            node.engine.store.members = b""

    start(simulation, "a", 5.0)
    make_tombstones(simulation, "a")
    start(simulation, "bc")

    assert_whole(simulation)
    assert not [note for note in simulation.notes if "sync.dropped" in note]


@pytest.mark.parametrize(("wiped", "seeds"), [("ab", "abc"), ("a", "a")])
@pytest.mark.parametrize("when", ["before they meet", "before the others have read them"])
def test_wiped_nodes_that_restart_delete_no_keys_of_others(wiped: str, seeds: str, when: str) -> None:
    simulation = on_disks(seeds)
    stop_around_writes(simulation)
    wipe(simulation, wiped)
    start(simulation, wiped, 4.0)
    make_tombstones(simulation, "a")
    assert max(simulation.nodes["a"].engine.store.cutoffs)
    others = [name for name in "abc" if name not in wiped]

    if when != "before they meet":
        start(simulation, others)
        while any(members(simulation, name) != "abc" for name in wiped):
            simulation.run_for(0.0005)
        for name in others:
            simulation.crash(name)
    for name in wiped:
        simulation.crash(name)
    start(simulation, "abc")

    assert_whole(simulation)


def test_wiped_node_is_no_quorum_while_its_seeds_are_stopped() -> None:
    simulation = on_disks()
    stop_around_writes(simulation)
    wipe(simulation, "a")

    for _ in range(2):
        start(simulation, "a", 5.0)
        assert simulation.ask("a", Level.DC_ONE, b"SET", b"other", b"v") == OK
        for request in ([b"GET", KEYS[0]], [b"APPEND", KEYS[0], b"alone"]):
            reply = simulation.ask("a", Level.DC_QUORUM, *request)
            assert reply.startswith(b"-NOREPLICAS")
            assert b"cluster.seeds" in reply
        simulation.crash("a")

    start(simulation, "abc")
    assert_whole(simulation)


@pytest.mark.parametrize(("seeds", "has_quorum"), [("abc", True), ("acd", False)])
def test_two_wiped_nodes_name_their_stopped_seeds_and_wait_for_most(seeds: str, has_quorum: bool) -> None:
    simulation = on_disks(seeds, "abcd")
    fill(simulation, "a")
    for name in "abcd":
        simulation.crash(name)
    wipe(simulation, "ab")

    start(simulation, "ab", 6.0)

    assert troubles(simulation, "a")["seeds_unmet"].reason.startswith("c:")
    assert (values(simulation, "a", Level.DC_QUORUM) == {ABSENT}) == has_quorum
    start(simulation, "cd")
    wait_serving(simulation)
    assert values(simulation, "a", Level.DC_QUORUM) == {VALUE}
    assert "seeds_unmet" not in troubles(simulation, "a")


def test_wiped_node_needs_its_seeds_also_while_it_copies_from_another_wiped_one() -> None:
    """Or the task that asks them would drop those that hang, and the two would have met all seeds."""
    simulation = on_disks("acd", "abcd")
    for name in "abcd":
        simulation.crash(name)
    wipe(simulation, "ab")
    start(simulation, "a", 6.0)

    start(simulation, "b")

    roster = simulation.nodes["b"].engine.roster
    for _ in range(20_000):
        simulation.run_for(0.0005)
        assert roster.members.is_finding_members
        if roster.has_served:
            break
    assert roster.holdings.is_guess


def test_wiped_node_names_the_seeds_for_which_it_waits() -> None:
    simulation = on_disks()
    simulation.crash("a")
    wipe(simulation, "a")
    for name in "bc":
        simulation.nodes[name].pause()

    start(simulation, "a", 15.0)

    why = troubles(simulation, "a")["seeds_silent"].reason
    assert [word.split(":")[0] for word in why.split() if ":" in word] == ["b", "c"]
    assert why_not_ready(simulation.nodes["a"].engine) == f"joining: {why}"


def test_node_that_reaches_itself_at_the_address_of_a_peer_does_not_blame_that_peer() -> None:
    simulation = on_disks()
    for name in "ab":
        simulation.crash(name)
    simulation.hosts["b"] = "a"  # a stale name

    start(simulation, "a", 5.0)

    peer = simulation.nodes["a"].engine.roster.peers["b"]
    assert (peer.is_up, peer.refusal) == (False, "")
    assert "leads to a itself" in peer.reason


@pytest.mark.parametrize("way", ["it starts", "the loss is accepted", "all are damaged"])
def test_nodes_with_damaged_snapshots_wait_for_a_stopped_seed(way: str) -> None:
    simulation = on_disks()
    fill(simulation, "a")
    for name in "abc":
        simulation.crash(name)
    start_damaged(simulation, "a", "b")
    simulation.run_for(8.0)
    assert "seeds that may have them do not answer (c:" in reason(simulation, "a")

    if way == "it starts":
        start(simulation, "c")
    elif way == "the loss is accepted":
        accept_loss(simulation, "a")
    else:
        start_damaged(simulation, "c")

    assert values(simulation, "a") == {VALUE if way == "it starts" else ABSENT}


def on_servers(names: str, seeds: str, started: str) -> Simulation:
    simulation = nobody_yet()
    for name in names:
        simulation.add(a_node(name, f"rack-{name}"), seeds=list(seeds)).directory = SimDirectory(COMPLETE)
    simulation.give_servers()
    start(simulation, started, 15.0)
    fill(simulation, started[0])
    simulation.run_for(3.0)
    return simulation


def empty_servers(simulation: Simulation, names: str) -> None:
    for name in names:
        simulation.nodes[name].replace_server(None)
    simulation.run_for(8.0)


def test_nodes_whose_servers_were_all_emptied_wait_for_no_seed_that_was_no_member() -> None:
    simulation = on_servers("abcd", seeds="abd", started="abc")

    empty_servers(simulation, "abc")

    assert values(simulation, "a") == {ABSENT}


def test_node_whose_server_was_emptied_brings_no_members_into_another_cluster() -> None:
    simulation = on_servers("abc", seeds="ab", started="abc")
    for name in "ab":
        simulation.crash(name)
    for name in "xy":
        simulation.add(a_node(name, f"rack-{name}"), seeds=["x", "y"])
    simulation.give_servers()
    start(simulation, "xy", 15.0)

    simulation.nodes["c"].seeds = ["x", "y"]
    empty_servers(simulation, "c")

    assert simulation.nodes["x"].engine.roster.members.known.keys() == {"x", "y"}
    assert "they are two" in reason(simulation, "c")


def test_running_nodes_remember_the_members_when_their_servers_are_emptied() -> None:
    simulation = on_servers("abc", seeds="ab", started="abc")
    simulation.crash("c")
    empty_servers(simulation, "ab")
    assert reason(simulation, "a").endswith("their replicas do not answer (c)")

    start(simulation, "c")

    assert values(simulation, "a") == values(simulation, "c") == {VALUE}


def test_wiped_node_without_a_list_does_not_confirm_the_wiped_one_that_calls_it() -> None:
    simulation = on_disks(seeds="abcde", names="abcde")
    fill(simulation, "a")
    for name in "abcde":
        simulation.crash(name)
    wipe(simulation, "ab")
    simulation.nodes["b"].is_list_empty = True

    start(simulation, "ab", 10.0)
    for name in "ab":
        assert b"cluster.seeds" in simulation.ask(name, Level.DC_QUORUM, b"GET", b"k")

    start(simulation, "cde", 10.0)
    assert values(simulation, "b") == {VALUE}


def test_killed_node_notices_a_dump_from_before_writes_of_its_last_run() -> None:
    simulation = on_servers("abc", seeds="ab", started="abc")
    server = simulation.nodes["a"].server
    dump = server.back_up()
    simulation.crash("b")
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"key", b"paid") == OK
    simulation.run_for(NOTE_S)
    for name in "ac":
        simulation.crash(name)
    server.restore(dump)

    start(simulation, "ab", 5.0)

    assert simulation.ask("a", Level.DC_QUORUM, b"GET", b"key").startswith(b"-NOREPLICAS")
    start(simulation, "c", 2.0)
    assert simulation.ask("a", Level.DC_QUORUM, b"GET", b"key") == PAID


def test_killed_node_serves_no_moved_slots_from_a_dump_of_its_last_run() -> None:
    simulation = on_servers("a", seeds="a", started="a")
    old = simulation.nodes["a"]
    dump = old.server.back_up()
    new = simulation.add(evolve(a_node("b", "rack-a"), joins=True), seeds=["a"])
    new.disk = SimDisk(Random(1))
    start(simulation, "b", 8.0)
    moved = [key for key in KEYS if not old.engine.table.of_key(key).is_primary]
    assert simulation.ask("a", Level.DC_ONE, b"SET", moved[0], b"paid") == OK
    for name in "ab":
        simulation.crash(name)
    old.server.restore(dump)

    start(simulation, "a", 5.0)

    assert simulation.ask("a", Level.DC_ONE, b"GET", moved[0]).startswith(b"-")
    start(simulation, "b", 3.0)
    assert simulation.ask("a", Level.DC_ONE, b"GET", moved[0]) == PAID


@pytest.mark.parametrize("is_list_empty", [False, True])
def test_wiped_rack_is_no_quorum_while_its_other_seed_is_stopped(is_list_empty: bool) -> None:
    simulation = nobody_yet()
    for name, rack, token in zip("abcdef", "112233", [(31,), (63,)] * 3, strict=True):
        simulation.add(a_node(name, f"rack-{rack}", token), seeds=["a", "c"])
    simulation.give_disks()
    start(simulation, "abcdef")
    wait_serving(simulation)
    fill(simulation, "a")
    for name in "abcdef":
        simulation.crash(name)
    wipe(simulation, "ab")
    if is_list_empty:  # they know each other from the file of their machine
        rack = [simulation.nodes[name] for name in "ab"]
        listed = tuple(node.settings.nodes[0] for node in rack)
        for node in rack:
            node.settings, node.is_list_empty = evolve(node.settings, nodes=listed), True

    start(simulation, "ab", 6.0)

    assert b"cluster.seeds" in simulation.ask("a", Level.DC_QUORUM, b"GET", KEYS[0])
    assert all("no_quorum" in troubles(simulation, name) for name in "ab")
    start(simulation, "cdef")
    wait_serving(simulation)
    assert values(simulation, "a", Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("alone_s", [5.0, 0.0])
def test_node_that_joins_a_wiped_one_removes_no_stopped_owner(alone_s: float) -> None:
    simulation = on_disks()
    stop_around_writes(simulation)
    simulation.nodes["a"].disk = None
    simulation.add(evolve(a_node("d", "rack-a"), joins=True), seeds=list("abc"))
    simulation.give_disks()
    start(simulation, "a", alone_s)
    start(simulation, "d", 10.0)
    if alone_s:
        assert simulation.ask("a", Level.DC_QUORUM, b"GET", KEYS[0]).startswith(b"-NOREPLICAS")
        assert simulation.nodes["a"].engine.roster.members.plans.plan is None

    start(simulation, "bc", 20.0)

    assert_whole(simulation)
    assert all(node.tokens for node in simulation.nodes["a"].engine.table.view.nodes.values())


def test_backup_that_knows_no_other_node_is_no_quorum_while_its_seeds_are_stopped() -> None:
    simulation = on_disks(seeds="a", names="a")
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"old", b"v") == OK
    restore(simulation, "a")
    simulation.nodes["a"].seeds = ["a", "b"]

    for _ in range(2):
        start(simulation, "a", 5.0)
        assert b"cluster.seeds" in simulation.ask("a", Level.DC_QUORUM, b"GET", b"k")
        simulation.crash("a")


@pytest.mark.parametrize("seeds", ["abc", "ax"])
def test_backup_of_the_last_node_waits_only_for_seeds_that_it_has_never_known(seeds: str) -> None:
    simulation = on_disks(seeds="a", names="ax")
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"old", b"v") == OK
    forget(simulation, "x")
    restore(simulation, "a")
    simulation.nodes["a"].seeds = list(seeds)

    for _ in range(2):
        start(simulation, "a", 5.0)
        reply = simulation.ask("a", Level.DC_QUORUM, b"GET", b"old")
        assert b"cluster.seeds" in reply if seeds == "abc" else reply == b"$1\r\nv\r\n"
        simulation.crash("a")


def test_last_node_waits_for_no_former_member_that_its_seeds_name_differently() -> None:
    simulation = nobody_yet()
    simulation.add(a_node("a", "rack-a"), seeds=["a", "x"])
    simulation.add(evolve(a_node("x", "rack-x"), announce_host="x.example"), seeds=["a", "x"])
    simulation.give_disks()
    start(simulation, "xa", 5.0)
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"old", b"v") == OK
    forget(simulation, "x")

    for _ in range(2):
        restore(simulation, "a")
        start(simulation, "a", 5.0)
        assert simulation.ask("a", Level.DC_QUORUM, b"GET", b"old") == b"$1\r\nv\r\n"


def test_backup_from_before_racks_were_added_is_no_quorum_alone() -> None:
    simulation = on_disks(seeds="a", names="a")
    simulation.add(evolve(a_node("x", "rack-a"), joins=True), seeds=["a"])
    simulation.give_disks()
    start(simulation, "x", 10.0)
    for key in KEYS:
        assert simulation.ask("a", Level.DC_QUORUM, b"SET", key, b"paid") == OK
    simulation.crash("x")
    restore(simulation, "a")
    simulation.nodes["a"].seeds = list("abc")

    start(simulation, "a", 5.0)
    assert PAID not in [simulation.ask("a", Level.DC_QUORUM, b"GET", key) for key in KEYS]

    start(simulation, "x", 5.0)  # it would know of other racks
    assert_whole(simulation)


def test_backup_from_before_the_first_plan_accepts_a_node_that_has_joined_its_rack() -> None:
    simulation = on_disks(seeds="a", names="a")
    fill(simulation, "a")
    disk = simulation.nodes["a"].disk
    backup = disk.back_up()
    simulation.add(a_node("x", "rack-a"), seeds=["a"])
    simulation.give_disks()
    start(simulation, "x", 8.0)
    for name in "ax":
        simulation.crash(name)
    disk.restore(backup)

    start(simulation, "ax", 8.0)

    assert values(simulation, "x") == {VALUE}


def test_node_that_was_killed_before_its_first_snapshot_remembers_its_cluster_id() -> None:
    simulation = on_disks()
    simulation.run_for(5.0)
    node = simulation.nodes["a"]
    cluster = node.engine.roster.identity.cluster
    for name in "abc":
        simulation.crash(name)
    node.engine.store.identity = b""  # only the members have a file of their own

    start(simulation, "a", 1.0)

    assert node.engine.roster.identity.cluster == cluster != 0


def two_in_a_plan() -> Simulation:
    simulation = on_disks(seeds="a", names="a")
    simulation.add(evolve(a_node("x", "rack-a"), joins=True), seeds=["a"])
    simulation.give_disks()
    start(simulation, "x", 6.0)
    return simulation


def remove(simulation: Simulation, name: str) -> None:
    node, proposal = simulation.nodes["a"], Proposal(partial(changes.remove, names=[name]), lambda why: None)
    node.turn(lambda: node.engine.moves.proposals.add(proposal))
    simulation.run_for(8.0)


@pytest.mark.parametrize("runs_alone", [1, 2])
def test_backup_that_serves_before_it_hears_of_a_move_reads_no_moved_key_as_absent(runs_alone: int) -> None:
    simulation = two_in_a_plan()
    fill(simulation, "a")
    disk = simulation.nodes["a"].disk
    backup = disk.back_up()
    remove(simulation, "x")
    for name in "xa":
        simulation.crash(name)
    disk.restore(backup)
    for _ in range(runs_alone):
        simulation.crash("a")
        start(simulation, "a", 4.0)

    start(simulation, "x", 5.0)

    assert "from before their move" in troubles(simulation, "a")["data_missing"].reason
    assert ABSENT not in values(simulation, "a")
    accept_loss(simulation, "a")
    assert values(simulation, "a") == {VALUE, ABSENT}


@pytest.mark.parametrize("was_restored", [False, True])
def test_snapshot_from_before_a_removal_waits_for_the_removed_node(was_restored: bool) -> None:
    simulation = two_in_a_plan()
    fill(simulation, "a")
    node = simulation.nodes["a"]
    backups = {name: simulation.nodes[name].disk.back_up() for name in "ax"}
    node.engine.roster.unsaved.save = lambda saved: saved(None)
    remove(simulation, "x")
    simulation.crash("x")
    simulation.run_for(15.0)
    assert not node.engine.roster.peers
    node.directory = SimDirectory(members=node.engine.store.members)
    simulation.crash("a")
    node.disk.restore(backups["a"] if was_restored else node.disk.back_up())

    node.start()
    node.engine.roster.unsaved.save = lambda saved: saved(None)
    simulation.run_for(8.0)

    if was_restored:
        assert "older than the removal" in troubles(simulation, "a")["data_missing"].reason
        simulation.nodes["x"].disk.restore(backups["x"])
        start(simulation, "x", 8.0)
    assert values(simulation, "a") == {VALUE}


def test_restored_node_takes_a_range_without_keys_in_a_later_move() -> None:
    simulation = two_in_a_plan()
    key = next(key for key in KEYS if simulation.nodes["a"].engine.table.of_key(key).is_replica)
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", key, b"paid") == OK
    restore(simulation, "a")
    start(simulation, "a", 4.0)

    remove(simulation, "x")

    assert {simulation.ask("a", Level.DC_QUORUM, b"GET", one) for one in KEYS} == {PAID, ABSENT}


def test_node_that_is_its_own_only_seed_says_so_once_there_are_others() -> None:
    assert "seeds_lack_others" not in troubles(on_disks(seeds="a", names="a"), "a")
    simulation = two_in_a_plan()

    assert [name for name in "ax" if "seeds_lack_others" in troubles(simulation, name)] == ["a"]


@pytest.mark.usefixtures("all_slots")
@pytest.mark.parametrize("seeds", [(), ("new",), ("new", "new-2"), ("new", "b")])
def test_processes_of_one_machine_are_no_seeds_for_each_other(seeds: tuple[str, ...]) -> None:
    simulation = nobody_yet()
    names = [node.name for node in processes(simulation, *seeds)]
    simulation.add(a_node("b", "rack-b"), seeds=["new"])
    simulation.give_disks()
    start(simulation, names, 10.0)
    assert not any(["seeds_lack_others" in troubles(simulation, name) for name in names])

    start(simulation, "b", 10.0)

    warned = [name for name in simulation.nodes if "seeds_lack_others" in troubles(simulation, name)]
    assert warned == ([] if "b" in seeds else names)


def test_other_nodes_of_the_file_count_as_seeds() -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    for node in simulation.settings.nodes:
        simulation.add(node, seeds=[node.name]).settings = evolve(
            simulation.settings, cluster=evolve(simulation.settings.cluster, seeds=())
        )
    simulation.give_disks()
    start(simulation, simulation.nodes, 5.0)

    assert simulation.nodes["d1r1n1"].engine.roster.members.seeds.name_only({})
    assert not troubles(simulation, "d1r1n1")


@pytest.mark.parametrize("engine", ["memory", "a wiped disk"])
def test_empty_node_whose_seeds_have_all_left_begins_no_second_cluster(engine: str) -> None:
    simulation = on_disks(seeds="a")
    fill(simulation, "a")
    simulation.run_for(5.0)
    assert simulation.nodes["b"].engine.roster.identity.founders
    simulation.crash("c")
    node = simulation.nodes["c"]
    node.disk, node.seeds = None, ["c", "x"]
    if engine != "memory":
        simulation.give_disks()

    start(simulation, "c")
    wait_normal(simulation, "c")

    assert values(simulation, "c", Level.DC_QUORUM) == {VALUE}


@pytest.mark.parametrize("down_s", [4.5, 5.0])
def test_seeds_that_all_restart_empty_wait_for_the_running_nodes(down_s: float) -> None:
    simulation = on_disks(seeds="ab")
    fill(simulation, "a")
    simulation.run_for(5.0)
    for name in "ab":
        simulation.crash(name)
        simulation.nodes[name].disk = None
    simulation.run_for(down_s)

    start(simulation, "ab")
    wait_normal(simulation, "a")

    assert "c" in members(simulation, "a")
    assert values(simulation, "a", Level.DC_ONE) == {VALUE}


def test_seed_under_another_host_name_can_be_the_first_to_join() -> None:
    simulation = nobody_yet()
    simulation.add(a_node("a", "rack-a"), seeds=["a", "b"])
    simulation.add(evolve(a_node("b", "rack-b"), joins=True, announce_host="b.example"), seeds=["a", "b"])
    simulation.give_disks()
    start(simulation, "a", 5.0)
    assert b"cluster.seeds" in simulation.ask("a", Level.DC_QUORUM, b"SET", b"k", b"v")

    start(simulation, "b", 20.0)

    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"k", b"v") == OK
    assert simulation.nodes["a"].engine.table.view.nodes["b"].tokens


@pytest.mark.parametrize("remedy", ["a seed starts", "the seeds are deleted", "the loss is accepted"])
def test_first_node_of_a_new_cluster_gets_its_quorum(remedy: str) -> None:
    simulation = on_disks(names="a")
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"k", b"v").startswith(b"-NOREPLICAS")
    node = simulation.nodes["a"]

    if remedy == "a seed starts":
        simulation.add(a_node("b", "rack-b"), seeds=list("abc"))
        start(simulation, "b", 5.0)
    else:
        simulation.crash("a")
        if remedy == "the seeds are deleted":
            node.seeds = ["a"]
        else:
            node.settings = evolve(node.settings, storage=evolve(node.settings.storage, accept_loss=True))
        start(simulation, "a", 5.0)

    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"k", b"v") == OK


@pytest.mark.parametrize("has_disks", [False, True])
def test_empty_node_that_served_before_its_seeds_joins_their_rack(has_disks: bool) -> None:
    simulation = nobody_yet()
    for name, rack in zip("abc", "112", strict=True):
        simulation.add(a_node(name, f"rack-{rack}"), seeds=["b", "c"])
    if has_disks:
        simulation.give_disks()
    start(simulation, "a", 6.0)
    simulation.crash("a")
    start(simulation, "bc", 4.0)
    fill(simulation, "b")
    start(simulation, "a", 10.0)

    wait_serving(simulation)

    assert all(node.tokens for node in simulation.nodes["a"].engine.table.view.nodes.values())
    assert values(simulation, "a", Level.DC_QUORUM) == {VALUE}
    assert not troubles(simulation, "a")


def test_single_node_keeps_its_quorum_with_a_seed_that_is_yet_to_start() -> None:
    simulation = on_disks(seeds="a", names="a")
    simulation.crash("a")
    simulation.nodes["a"].seeds = ["a", "b"]

    start(simulation, "a", 5.0)

    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"k", b"v") == OK


@pytest.mark.parametrize(
    ("wiped", "key", "size"), [("a", b"k", 1), ("b", b"k", 1), ("c", b"k", 5000), ("a", b"other", 1)]
)
def test_list_that_a_wiped_node_replaces_is_reported(wiped: str, key: bytes, size: int) -> None:
    simulation = on_disks()
    assert simulation.ask("b", Level.DC_QUORUM, b"RPUSH", b"k", *[b"old" * 9] * size) == b":%d\r\n" % size
    for name in "abc":
        simulation.crash(name)
    wipe(simulation, wiped)
    start(simulation, wiped, 4.0)
    assert simulation.ask(wiped, Level.DC_ONE, b"RPUSH", key, b"new") == b":1\r\n"

    start(simulation, "abc".replace(wiped, ""), 3.0)
    assert simulation.ask(wiped, Level.DC_QUORUM, b"RPUSH", key, b"later") == b":2\r\n"

    assert any(node.engine.roster.conflicts.count for node in simulation.nodes.values()) == (key == b"k")


@pytest.mark.parametrize("size", [1, 2000])
def test_collections_that_a_wiped_node_begins_alone_delete_no_older_elements(size: int) -> None:
    simulation = on_disks(seeds="a")
    old, new = ([b"%s element %d" % (age, at) for at in range(size)] for age in (b"old", b"new"))
    assert simulation.ask("b", Level.DC_QUORUM, b"SADD", KEYS[0], *old) == b":%d\r\n" % size
    assert simulation.ask("b", Level.DC_QUORUM, b"HSET", KEYS[1], b"old", b"1") == b":1\r\n"
    for name in "abc":
        simulation.crash(name)
    wipe(simulation, "a")
    start(simulation, "a", 4.0)
    make_tombstones(simulation, "a")
    assert simulation.ask("a", Level.DC_QUORUM, b"SADD", KEYS[0], *new) == b":%d\r\n" % size
    assert simulation.ask("a", Level.DC_QUORUM, b"HINCRBY", KEYS[1], b"new", b"1") == b":1\r\n"

    start(simulation, "bc", 5.0)

    for name in "abc":
        assert simulation.ask(name, Level.DC_ONE, b"SCARD", KEYS[0]) == b":%d\r\n" % (2 * size)
        assert simulation.ask(name, Level.DC_ONE, b"HLEN", KEYS[1]) == b":2\r\n"


@pytest.mark.parametrize("after_s", [0.0, 0.0008, 0.002])
def test_wiped_node_is_no_quorum_although_both_crashed_just_after_meeting(after_s: float) -> None:
    simulation = on_disks(seeds="a")
    simulation.crash("b")
    simulation.run_for(1.5)
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", KEYS[0], b"paid") == OK
    for name in "ac":
        simulation.crash(name)
    wipe(simulation, "a")
    start(simulation, "a", 4.0)
    start(simulation, "b")
    while members(simulation, "a") != "abc":
        simulation.run_for(0.0005)
    simulation.run_for(after_s)
    for name in "ab":
        simulation.crash(name)

    start(simulation, "ab", 4.0)

    for name in "ab":
        assert simulation.ask(name, Level.DC_QUORUM, b"GET", KEYS[0]).startswith(b"-NOREPLICAS")
    start(simulation, "c", 2.0)
    assert simulation.ask("a", Level.DC_QUORUM, b"GET", KEYS[0]) == PAID


def test_data_without_members_is_no_quorum_until_another_node_is_met() -> None:
    simulation = on_disks()
    stop_around_writes(simulation)
    for node in simulation.nodes.values():
        node.engine.store.members = b""

    for _ in range(2):
        start(simulation, "a", 5.0)
        assert simulation.ask("a", Level.DC_ONE, b"GET", b"first") == b"$1\r\nv\r\n"
        for request in ([b"GET", KEYS[0]], [b"SET", KEYS[0], b"alone"]):
            assert b"of an older version" in simulation.ask("a", Level.DC_QUORUM, *request)
        simulation.crash("a")

    start(simulation, "abc")
    assert_whole(simulation)


def test_upgraded_node_makes_a_quorum_while_another_is_down() -> None:
    simulation = on_disks()
    fill(simulation, "a")
    simulation.run_for(1.0)

    def upgrade(name: str) -> None:
        simulation.crash(name)
        simulation.nodes[name].engine.store.members = b""
        start(simulation, name, 5.0)

    upgrade("b")
    simulation.crash("a")
    upgrade("c")

    assert {simulation.ask("c", Level.DC_QUORUM, b"SET", key, b"new") for key in KEYS} == {OK}


def test_only_seed_with_data_of_the_first_release_sees_that_others_have_written_it() -> None:
    simulation = on_disks(seeds="a")
    fill(simulation, "a")
    stop_around_writes(simulation)
    store = simulation.nodes["a"].engine.store
    store.members = store.identity = b""

    start(simulation, "a", 5.0)

    assert not simulation.nodes["a"].engine.roster.identity.founders
    assert b"of an older version" in simulation.ask("a", Level.DC_QUORUM, b"GET", KEYS[0])


@pytest.mark.parametrize("has_members", [True, False])
def test_single_node_serves_quorums_after_a_restart(has_members: bool) -> None:
    simulation = on_disks(seeds="a", names="a")
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"k", b"paid") == OK
    simulation.crash("a")
    if not has_members:
        simulation.nodes["a"].engine.store.members = b""

    start(simulation, "a", 3.0)

    assert simulation.ask("a", Level.DC_QUORUM, b"GET", b"k") == PAID


@pytest.mark.parametrize("data", ["whole", "backup", "older version"])
def test_empty_list_of_seeds_does_not_show_that_a_node_is_alone(data: str) -> None:
    simulation = on_disks(seeds="a", names="a")
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"k", b"paid") == OK
    simulation.crash("a")
    if data == "backup":
        restore(simulation, "a")
    elif data == "older version":
        simulation.nodes["a"].engine.store.members = b""
    simulation.nodes["a"].is_list_empty = True

    start(simulation, "a", 5.0)

    reply = simulation.ask("a", Level.DC_QUORUM, b"GET", b"k")
    assert reply == PAID if data == "whole" else b"cluster.seeds" in reply


def test_backup_with_an_empty_list_of_seeds_waits_for_another_owner() -> None:
    simulation = two_in_a_plan()
    fill(simulation, "a")
    simulation.crash("x")
    restore(simulation, "a")
    simulation.nodes["a"].is_list_empty = True

    start(simulation, "a", 5.0)
    assert VALUE not in values(simulation, "a", Level.DC_QUORUM)

    start(simulation, "x", 5.0)
    assert values(simulation, "a") == {VALUE}


@pytest.mark.parametrize("rack", ["rack-a", "rack-b"])
def test_new_node_with_an_empty_list_begins_a_cluster_with_one_that_meets_it(rack: str) -> None:
    simulation = nobody_yet()
    simulation.add(a_node("a", "rack-a"), seeds=["a"]).is_list_empty = True
    simulation.add(a_node("b", rack, (31,)), seeds=["a"])
    simulation.give_disks()
    start(simulation, "a", 5.0)
    assert b"cluster.seeds" in simulation.ask("a", Level.DC_QUORUM, b"GET", b"k")

    start(simulation, "b", 10.0)

    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"k", b"paid") == OK


def test_forgotten_node_stays_forgotten() -> None:
    simulation = on_disks()
    forget(simulation, "c")
    for name in "ab":
        simulation.crash(name)

    start(simulation, "b", 1.0)
    assert members(simulation, "b") == "ab"
    start(simulation, "a")
    wait_serving(simulation, "a", "b")


def test_copy_under_another_cluster_name_knows_no_members() -> None:
    simulation = on_disks()
    stop_around_writes(simulation)
    node = simulation.nodes["b"]
    node.settings = evolve(node.settings, cluster=evolve(node.settings.cluster, name="copy"))

    start(simulation, "b", 5.0)

    assert members(simulation, "b") == "b"
    assert simulation.ask("b", Level.DC_QUORUM, b"GET", KEYS[0]) == PAID


@pytest.mark.parametrize("is_divided", [False, True])
@pytest.mark.parametrize("is_renamed", [False, True])
def test_copy_under_another_name_is_refused_if_a_plan_divides_a_rack(is_renamed, is_divided) -> None:
    simulation = two_in_a_plan()
    if not is_divided:
        remove(simulation, "x")
    roster = simulation.nodes["a"].engine.roster
    roster.settings.cluster += "-copy" * is_renamed

    assert bool(roster.members.why_no_copy()) == (is_renamed and is_divided)


def test_renamed_node_replaces_its_former_name() -> None:
    simulation = on_disks(seeds="a", names="a")
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", b"k", b"paid") == OK
    simulation.crash("a")
    simulation.add(a_node("z", "rack-a"), seeds=["z"]).disk = simulation.nodes.pop("a").disk

    start(simulation, "z", 3.0)

    assert simulation.ask("z", Level.DC_QUORUM, b"GET", b"k") == PAID


def test_cutoffs_of_a_wiped_node_delete_no_keys_after_another_has_copied_them() -> None:
    simulation = on_disks(seeds="a")
    simulation.crash("b")
    simulation.run_for(1.5)
    for key in KEYS:
        assert simulation.ask("a", Level.DC_QUORUM, b"SET", key, b"paid") == OK
    for name in "ac":
        simulation.crash(name)
    wipe(simulation, "a")
    start(simulation, "a", 4.0)
    for key in KEYS:  # only slots that differ are copied
        assert simulation.ask("a", Level.DC_ONE, b"SET", key + b":cart", b"v") == OK
    make_tombstones(simulation, "a")

    start(simulation, "b", 2.0)
    assert max(simulation.nodes["b"].engine.store.cutoffs)
    start(simulation, "c")

    assert_whole(simulation)


def test_wiped_node_takes_keys_that_are_older_than_its_cutoffs_from_its_first_sync() -> None:
    simulation = on_disks(seeds="a")
    stop_around_writes(simulation)
    wipe(simulation, "a")
    start(simulation, "a", 4.0)
    make_tombstones(simulation, "a")
    simulation.crash("a")
    for node in simulation.nodes.values():
        node.settings = evolve(node.settings, repair=Repair(interval=0))

    start(simulation, "bc", 4.0)
    start(simulation, "a")
    wait_serving(simulation)
    simulation.run_for(0.5)

    assert [simulation.ask("a", Level.DC_ONE, b"GET", key) for key in KEYS] == [PAID] * len(KEYS)


def test_quorum_reads_while_a_wiped_node_meets_the_others_delete_no_keys() -> None:
    wiped = "a"
    simulation = on_disks(seeds=wiped)
    for key in KEYS:
        assert simulation.ask("b", Level.DC_QUORUM, b"SET", key, b"paid") == OK
    for name in "abc":
        simulation.crash(name)
    wipe(simulation, wiped)
    simulation.isolate([wiped])
    start(simulation, "abc", 4.0)
    make_tombstones(simulation, wiped)
    replies: set[bytes] = set()

    simulation.network.heal()
    for turn in range(120):
        for name in [name for name in "abc" if members(simulation, name) == "abc"]:
            for key in KEYS[turn % 10 :: 10]:
                simulation.call(name, Level.DC_QUORUM, [b"GET", key], replies.add)
        simulation.run_for(0.005)

    assert {reply for reply in replies if not reply.startswith(b"-")} == {PAID}
    assert_whole(simulation)


def test_cutoffs_of_a_wiped_node_bring_no_deleted_keys_back() -> None:
    simulation = on_disks(seeds="a")
    key = KEYS[0]
    assert simulation.ask("a", Level.DC_QUORUM, b"SET", key, b"paid") == OK
    simulation.run_for(0.1)
    simulation.crash("c")
    assert simulation.ask("a", Level.DC_QUORUM, b"DEL", key) == b":1\r\n"
    for name in "ab":
        simulation.crash(name)
    wipe(simulation, "a")
    start(simulation, "a", 4.0)
    make_tombstones(simulation, "a")

    start(simulation, "b", 2.0)
    start(simulation, "c", 3.0)

    assert [simulation.ask(name, Level.DC_QUORUM, b"GET", key) for name in "abc"] == [b"$-1\r\n"] * 3


def in_one_rack(seeds: str) -> Simulation:
    simulation = nobody_yet()
    simulation.settings = evolve(simulation.settings, repair=Repair(interval=0.2, tombstone_grace=1.0))
    for name, token in (("a", 15), ("b", 47)):
        simulation.add(a_node(name, "rack", (token,)), seeds=list(seeds))
    simulation.give_disks()
    return simulation


def test_handoff_keeps_keys_that_are_older_than_the_cutoffs_of_a_node_that_ran_alone() -> None:
    simulation = in_one_rack(seeds="ab")
    start(simulation, "a", 4.0)
    for key in KEYS:
        assert simulation.ask("a", Level.DC_ONE, b"SET", key, b"paid") == OK
    simulation.crash("a")
    start(simulation, "b", 4.0)
    make_tombstones(simulation, "b")
    start(simulation, "a")
    while members(simulation, "b") != "ab":
        simulation.run_for(0.0005)
    for name in "ab":
        simulation.crash(name)

    start(simulation, "b", 4.0)
    start(simulation, "a", 2.0)

    assert_whole(simulation)


@pytest.mark.parametrize("has_deletions", [False, True])
def test_no_cutoff_passes_a_late_node_that_stops_before_its_handoff(has_deletions: bool) -> None:
    simulation = in_one_rack(seeds="ab")
    start(simulation, "a", 4.0)
    for key in KEYS:
        assert simulation.ask("a", Level.DC_ONE, b"SET", key, b"paid") == OK
    simulation.crash("a")
    start(simulation, "b", 4.0)
    make_tombstones(simulation, "b")
    start(simulation, "a")
    while any(members(simulation, name) != "ab" for name in "ab"):
        simulation.run_for(0.0005)
    for name in "ab":
        simulation.crash(name)

    start(simulation, "b", 4.0)
    for key in KEYS if has_deletions else ():
        simulation.ask("b", Level.DC_ONE, b"SET", key + b":session", b"v")
        simulation.ask("b", Level.DC_ONE, b"DEL", key + b":session")
    simulation.run_for(6.0)
    start(simulation, "a", 2.0)

    assert_whole(simulation)


def test_wiped_node_hands_over_the_writes_that_it_took_alone() -> None:
    simulation = in_one_rack(seeds="a")
    start(simulation, "ab")
    wait_serving(simulation)
    simulation.crash("a")
    wipe(simulation, "a")
    simulation.isolate("a")
    start(simulation, "a", 4.0)
    for key in KEYS:
        assert simulation.ask("a", Level.DC_QUORUM, b"SET", key, b"paid") == OK
        if simulation.nodes["b"].engine.table.of_key(key).is_replica:
            assert simulation.ask("b", Level.DC_ONE, b"SET", key + b":session", b"v") == OK
            simulation.ask("b", Level.DC_ONE, b"DEL", key + b":session")
    simulation.run_for(5.0)
    assert max(simulation.nodes["b"].engine.store.cutoffs)

    simulation.network.heal()
    simulation.run_for(3.0)

    assert_whole(simulation)


def test_new_cluster_of_wiped_nodes_reports_the_one_with_the_data_and_can_be_undone() -> None:
    simulation = on_disks(seeds="ab")
    simulation.run_for(4.0)
    stop_around_writes(simulation)

    def wipe_and_start() -> None:
        wipe(simulation, "ab")
        start(simulation, "ab", 6.0)

    def refusing(name: str) -> list[list[str]]:
        return [one.nodes for one in troubles(simulation, name).values() if one.kind == "nodes_refuse"]

    wipe_and_start()
    start(simulation, "c", 2.0)
    assert (refusing("a"), refusing("c")) == ([["c"]], [["a", "b"]])

    for name in "ab":
        simulation.crash(name)
    wipe_and_start()
    assert_whole(simulation)
    assert refusing("a") == refusing("c") == []


def test_primary_that_stops_right_after_a_write_does_not_doubt_it() -> None:
    cluster = spanning.started(prepare=Simulation.give_disks)
    node = cluster.simulation.nodes[cluster.primary(cluster.keys["$a"])]
    cluster.client(level=Level.DC_QUORUM)("RPUSH $a x")

    node.turn(lambda: node.engine.set_state(NodeState.STANDBY))
    node.stop()
    node.start()

    assert not node.engine.doubts.open


@pytest.mark.parametrize("was_killed", [False, True])
def test_stop_during_the_start_leaves_the_files_as_complete_as_they_were(was_killed: bool) -> None:
    simulation = on_servers("abc", seeds="ab", started="abc")
    node = simulation.nodes["a"]
    node.directory.state = BEHIND
    simulation.run_for(2 * NOTE_S)
    (node.crash if was_killed else node.stop)()
    for name in "bc":
        simulation.nodes[name].stop()
    node.start()
    while not node.is_open:
        simulation.run_for(0.0001)
    assert not node.engine.roster.has_served

    node.stop()
    start(simulation, "ab", 8.0)

    assert simulation.ask("a", Level.DC_QUORUM, b"GET", b"key").startswith(b"-NOREPLICAS") == was_killed
