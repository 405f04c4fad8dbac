"""Moves on a planned ring: copy first, own later."""

from collections.abc import Callable, Iterator
from functools import partial
from itertools import cycle
from typing import Any

import pytest
from attrs import evolve
from msgspec.structs import replace

from tests.sim.old.status import document, problems
from trio_dynomite.cluster.peers.members import FIRST_S
from trio_dynomite.cluster.peers.own_state import OwnState
from trio_dynomite.cluster.peers.sync import Sync
from trio_dynomite.config.settings import Repair
from trio_dynomite.coordinator.moves.proposals import HAS_TOKENS, Proposal
from trio_dynomite.membership.seeds import ListedSeeds
from trio_dynomite.model import Level, NodeState
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.storage.saving import OnSaved
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.topology import changes
from trio_dynomite.topology.plan import TARGET, Plan, slot_counts
from trio_dynomite.topology.view import View

A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
KEYS = [b"key:%d" % number for number in range(100)]
VALUE = b"v" * 100
FOUND = {b"$100\r\n%b\r\n" % VALUE}
QUICKLY, SLOWLY = Repair(interval=0), Repair(interval=0, move_rate=2000)


def begin(simulation: Simulation) -> None:
    """Start a new cluster. With seeds, its nodes first wait for calls of a running one."""
    for node in simulation.nodes.values():
        node.start()
    simulation.run_for(2 * FIRST_S)
    assert all([node.engine.own.state is NodeState.NORMAL for node in simulation.nodes.values()])


def cluster(*racks: int, repair: Repair = QUICKLY, tokens: tuple[int, ...] | None = None) -> Simulation:
    """A cluster with seeds and disks, which has `KEYS`."""
    simulation = Simulation(layout(racks or [1, 1, 1], repair=repair), 1)
    for node in simulation.settings.nodes:
        simulation.add(evolve(node, tokens=tokens), [A] if len(racks) == 1 else [A, B])
    simulation.give_disks()
    for made in simulation.nodes.values():
        made.start()
    until(simulation, lambda: all([node.is_serving for node in simulation.nodes.values()]))
    simulation.run_for(1.0)
    settle(simulation)
    for key in KEYS:
        assert simulation.ask(A, Level.DC_QUORUM, b"SET", key, VALUE) == b"+OK\r\n"
    return simulation


def until(simulation: Simulation, is_reached: Callable[[], object]) -> None:
    end_s = simulation.timeline.now_s + 40
    while not is_reached():
        assert simulation.timeline.now_s < end_s, "\n".join(simulation.notes[-30:])
        simulation.run_for(0.1)


def settle(simulation: Simulation) -> None:
    engines = [node.engine for node in simulation.nodes.values() if node.is_up]
    simulation.run_for(1.0)
    until(simulation, lambda: all([not one.moves.is_busy and one.repair.handoff.is_done for one in engines]))


def add(simulation: Simulation, name: str, beside: str = A, **settings: object) -> None:
    node = evolve(simulation.settings.node(beside), name=name, host=name, **settings)  # type: ignore[arg-type]
    made = simulation.add(node, [A, B])
    simulation.give_disks()
    made.start()


def ask(
    simulation: Simulation, name: str, edit: Callable[[Plan], Plan], *, adopts: bool = False
) -> list[str]:
    """Begin a change. The list gets its refusal, or an empty text."""
    node, result = simulation.nodes[name], list[str]()
    node.turn(lambda: node.engine.moves.proposals.add(Proposal(edit, result.append, adopts)))
    return result


def plan_of(simulation: Simulation, name: str = B) -> Plan:
    return simulation.nodes[name].engine.moves.proposals.base()


def held(simulation: Simulation, name: str) -> int:
    return sum(map(len, simulation.nodes[name].engine.store.records))


def replies(simulation: Simulation) -> set[bytes]:
    """What quorum reads of some keys return."""
    return {simulation.ask(B, Level.DC_QUORUM, b"GET", key) for key in KEYS[::10]}


def keep_asking(simulation: Simulation, name: str, requests: Iterator[list[bytes]], seen: set[str]) -> None:
    """Send quorum requests over a connection: slowly, but without a pause around a switch."""
    connection, moves = (
        Connection.open(simulation.nodes[name], Level.DC_QUORUM),
        simulation.nodes[A].engine.moves,
    )

    def send() -> None:
        connection.send([next(requests)], [answered])

    def answered(reply: object) -> None:
        seen.add(str(reply))
        if moves.table.is_changing or moves.voting.is_busy:
            send()
        else:
            simulation.timeline.after(0.001 if moves.is_steering and not is_copying() else 0.1, send)

    def is_copying() -> bool:
        return not all([node.engine.moves.learning.has_copied for node in simulation.nodes.values()])

    send()


def test_nodes_without_tokens_divide_their_racks_and_clients_get_no_error() -> None:
    simulation, seen = cluster(), set[str]()
    for name in (B, C):
        keep_asking(simulation, name, cycle([[b"GET", key] for key in KEYS]), seen)
    keep_asking(simulation, A, cycle([[b"SET", key, VALUE] for key in KEYS]), seen)

    for number, beside in enumerate((A, B, C)):
        add(simulation, f"new{number}", beside)
    settle(simulation)

    assert seen == {str(VALUE), str(b"OK")}
    assert held(simulation, A) + held(simulation, "new0") == len(KEYS)
    assert held(simulation, "new0") == held(simulation, "new1") == held(simulation, "new2") > 0


def test_late_racks_become_replicas_and_keep_keys_after_a_crash() -> None:
    simulation = Simulation(layout([2, 1, 1]), 1)
    for node in simulation.settings.nodes:
        simulation.add(node, [A, "d1r1n2"]).start()
        simulation.run_for(1.0)
    until(simulation, lambda: all([node.is_serving for node in simulation.nodes.values()]))
    for key in KEYS[::10]:
        assert len(simulation.nodes[B].engine.table.of_key(key).placement.all) == 3
        assert simulation.ask(A, Level.DC_QUORUM, b"SET", key, VALUE) == b"+OK\r\n"

    simulation.crash(A)
    simulation.restart(A)
    simulation.run_for(2.0)
    assert replies(simulation) == FOUND


@pytest.mark.parametrize(
    ("given", "listed", "waits"),
    [({}, 1, False), ({}, 2, True), ({"joins": True}, 1, True), ({"tokens": (50,)}, 1, True)],
)
def test_a_new_rack_waits_only_for_nodes_that_may_come(
    given: dict[str, Any], listed: int, waits: bool
) -> None:
    simulation = cluster(2, 2)
    first, *others = layout([2, 2, listed]).nodes[4:]
    made = simulation.add(evolve(first, **given), [A])
    made.settings = evolve(made.settings, nodes=(*made.settings.nodes, *others))
    made.start()
    until(simulation, lambda: plan_of(simulation, A).share(C))
    assert bool(plan_of(simulation, A).incomplete) == waits
    simulation.run_for(0.2)
    assert made.is_serving == waits, "or nodes that are started one after the other would wait for good"


def test_the_first_node_of_a_rack_has_its_weight() -> None:
    simulation = Simulation(layout([2]), 1)
    for node, weight in zip(simulation.settings.nodes, (3, 1), strict=True):
        simulation.add(evolve(node, weight=weight), [A]).start()
        simulation.run_for(3.0)
    until(simulation, lambda: plan_of(simulation, A).share("d1r1n2"))

    first, second = slot_counts(plan_of(simulation, A).shares, TARGET).values()
    assert first == 3 * second


def test_nodes_that_start_shortly_after_each_other_copy_each_key_once() -> None:
    simulation, names = cluster(1), ["new0", "new1", "new2"]
    for name in names:
        add(simulation, name)
        simulation.run_for(0.7)
    settle(simulation)

    copied = [simulation.nodes[name].engine.moves.learning.records for name in names]
    assert copied == [held(simulation, name) for name in names]


def test_a_learner_copies_at_the_rate_and_its_death_costs_no_replica() -> None:
    simulation = cluster(repair=SLOWLY)
    ring = simulation.nodes[B].engine.table.view.ring
    add(simulation, "new")
    until(simulation, lambda: held(simulation, "new"))
    simulation.run_for(2.0)

    simulation.crash("new")
    simulation.crash(C)
    simulation.run_for(4.0)

    assert simulation.nodes[B].engine.table.view.ring == ring
    assert replies(simulation) == FOUND
    assert simulation.nodes[A].engine.moves.obstacle == "new does not answer: start it, or remove it"
    simulation.restart("new")
    simulation.restart(C)
    settle(simulation)
    assert held(simulation, A) + held(simulation, "new") == len(KEYS) > held(simulation, A)


def test_a_learner_gets_the_writes_to_its_slots_also_from_the_only_owner() -> None:
    simulation = cluster(1, repair=evolve(SLOWLY, move_rate=10))
    add(simulation, "new")
    until(simulation, lambda: held(simulation, "new"))
    engine = simulation.nodes["new"].engine
    key = next(key for key in KEYS if engine.store.slot_of(key) in engine.replica.learned)

    simulation.ask(A, Level.DC_QUORUM, b"SET", key, b"later")
    simulation.run_for(0.1)

    assert b"later" in engine.store.get(engine.store.slot_of(key), key)
    assert not engine.table.of_key(key).is_replica


def test_key_collected_while_a_learner_is_down_stays_deleted() -> None:
    simulation = cluster(repair=evolve(SLOWLY, interval=0.3, tombstone_grace=1.0))
    add(simulation, "new")
    until(simulation, lambda: held(simulation, "new"))
    simulation.crash("new")
    simulation.ask(A, Level.DC_QUORUM, b"DEL", *KEYS)
    until(simulation, lambda: not held(simulation, A))

    simulation.restart("new")
    settle(simulation)

    assert [held(simulation, name) for name in simulation.nodes] == [0] * 4


def test_deleted_keys_stay_deleted_if_readded_during_handoff() -> None:
    simulation = cluster(repair=evolve(QUICKLY, interval=0.3, tombstone_grace=1.0))
    add(simulation, "new")
    settle(simulation)
    simulation.crash("new")
    ask(simulation, B, partial(changes.remove, names=["new"]))
    settle(simulation)
    simulation.ask(A, Level.DC_QUORUM, b"DEL", *KEYS)
    until(simulation, lambda: not held(simulation, A))

    simulation.restart("new")
    store = simulation.nodes["new"].engine.store
    slots = [slot for slot in map(store.slot_of, KEYS) if len(store.records[slot])]
    while not any([store.cutoffs[slot] for slot in slots]):
        simulation.run_for(0.001)
    simulation.crash("new")
    ask(simulation, B, partial(changes.join, name="new", place=simulation.settings.node(A).place))
    simulation.run_for(0.5)
    simulation.restart("new")
    settle(simulation)

    assert plan_of(simulation).share("new")
    assert [held(simulation, name) for name in simulation.nodes] == [0] * 4


def test_a_rack_switches_only_when_the_learner_has_written_a_snapshot() -> None:
    simulation, wanted = cluster(1), list[OnSaved]()
    add(simulation, "new")
    learner = simulation.nodes["new"]
    learner.engine.roster.unsaved.save = wanted.append

    until(simulation, lambda: wanted)
    learner.turn(lambda: wanted.pop()("the disk is full"))
    until(simulation, lambda: "the disk is full" in simulation.nodes[A].engine.moves.obstacle and wanted)
    assert held(simulation, A) == len(KEYS)

    learner.turn(lambda: wanted.pop()(None))
    until(simulation, lambda: wanted)
    learner.turn(lambda: wanted.pop()(None))  # it has the last writes
    settle(simulation)
    assert held(simulation, A) < len(KEYS)


def test_former_owner_waits_for_snapshot_of_node_with_tokens() -> None:
    simulation, wanted = cluster(1, tokens=(20,)), list[OnSaved]()
    add(simulation, "new", tokens=(50,))
    taker = simulation.nodes["new"]
    taker.engine.roster.unsaved.save = wanted.append

    for failure in (None, "the disk is full", None):  # the first is made before it owns the keys
        until(simulation, lambda: wanted)
        simulation.run_for(2.0)
        assert held(simulation, A) == len(KEYS)
        taker.turn(partial(wanted.pop(), failure))

    settle(simulation)
    assert held(simulation, A) < len(KEYS)


@pytest.mark.parametrize(("racks", "has_disks"), [([2, 2], False), ([3, 1], False), ([2, 2], True)])
def test_nodes_without_tokens_keep_their_ring_when_seeds_are_turned_on(
    racks: list[int], has_disks: bool
) -> None:
    simulation = Simulation(layout(racks, repair=QUICKLY), 1)
    if has_disks:
        simulation.give_disks()
    simulation.start()
    ring = simulation.nodes[B].engine.table.view.ring
    for key in KEYS[::10]:
        simulation.ask(A, Level.DC_QUORUM, b"SET", key, VALUE)

    for name, node in [*simulation.nodes.items(), (A, simulation.nodes[A])]:
        simulation.crash(name)
        node.settings = evolve(node.settings, cluster=evolve(node.settings.cluster, seeds=ListedSeeds(())))
        simulation.restart(name)
        until(simulation, lambda: all([one.is_serving for one in simulation.nodes.values()]))
        assert replies(simulation) == FOUND
        assert {one.engine.table.view.ring for one in simulation.nodes.values()} == {ring}


@pytest.mark.parametrize("down", [A, "d1r1n2"])
def test_enabling_seeds_keeps_the_tokens_of_a_down_node(down: str) -> None:
    simulation = Simulation(layout([2, 1, 1], repair=QUICKLY), 1)
    simulation.start()
    node, ring = simulation.nodes[C], simulation.nodes[B].engine.table.view.ring
    simulation.crash(down)
    simulation.crash(C)

    node.settings = evolve(node.settings, cluster=evolve(node.settings.cluster, seeds=ListedSeeds(())))
    simulation.restart(C)
    simulation.run_for(1.0)

    assert (node.is_serving, node.engine.table.view.ring) == (True, ring)


def test_enabling_seeds_does_not_take_old_data_for_a_whole_rack() -> None:
    simulation = Simulation(layout([2], repair=QUICKLY), 1)
    simulation.give_disks()
    simulation.start()
    for key in KEYS[::10]:
        simulation.ask(A, Level.DC_QUORUM, b"SET", key, VALUE)
    for name, node in simulation.nodes.items():
        node.engine.store.members = node.engine.store.identity = b""
        simulation.crash(name)
        node.settings = evolve(node.settings, cluster=evolve(node.settings.cluster, seeds=ListedSeeds(())))

    for name in simulation.nodes:
        simulation.restart(name)
    until(simulation, lambda: simulation.nodes[A].is_serving)

    assert {simulation.ask(A, Level.DC_ONE, b"GET", key) for key in KEYS[::10]} == FOUND


@pytest.mark.parametrize(("had_seeds", "has_disks"), [(True, False), (True, True), (False, False)])
def test_a_node_that_is_listed_first_and_has_never_run_takes_no_slots(
    had_seeds: bool, has_disks: bool
) -> None:
    closed = layout([1, 1], repair=QUICKLY)
    seeded = evolve(closed, cluster=evolve(closed.cluster, seeds=ListedSeeds(())))
    simulation = Simulation(seeded if had_seeds else closed, 1)
    if has_disks:
        simulation.give_disks()
    begin(simulation)
    for key in KEYS[::10]:
        simulation.ask(A, Level.DC_QUORUM, b"SET", key, VALUE)
    added = [evolve(node, name=f"a-{node.name}", host=f"a-{node.name}") for node in closed.nodes]

    for name, node in simulation.nodes.items():
        simulation.crash(name)
        node.settings = evolve(seeded, nodes=(*added, *seeded.nodes))
        simulation.restart(name)
        until(simulation, lambda: all([one.is_serving for one in simulation.nodes.values()]))
        assert set(node.engine.table.of_key(KEYS[0]).placement.all) == {A, B}
    assert replies(simulation) == FOUND

    made = simulation.add(added[0], [])
    made.settings = simulation.nodes[A].settings
    made.start()
    until(simulation, lambda: held(simulation, made.name))
    settle(simulation)
    assert 0 < held(simulation, A) == len(KEYS[::10]) - held(simulation, made.name)


def test_node_stored_as_alone_does_not_wait_for_others() -> None:
    simulation = Simulation(layout([1]), 1)
    node = simulation.add(simulation.settings.node(A), [])
    simulation.give_disks()
    for may_serve in (False, False, True):
        node.start()
        simulation.run_for(1.0)
        assert node.is_serving is may_serve
        if simulation.crashes:
            until(simulation, lambda: node.is_serving)
        simulation.crash(A)


def test_a_cancelled_join_leaves_the_ring_as_it_was_also_after_a_restart() -> None:
    simulation = cluster(repair=SLOWLY)
    ring = simulation.nodes[B].engine.table.view.ring
    add(simulation, "new")
    until(simulation, lambda: held(simulation, "new"))

    ask(simulation, C, changes.cancel)
    settle(simulation)
    simulation.crash("new")
    simulation.restart("new")
    simulation.run_for(5.0)

    assert (held(simulation, "new"), held(simulation, A)) == (0, len(KEYS))
    assert plan_of(simulation).share("new") is None
    assert simulation.nodes[B].engine.table.view.ring == ring


@pytest.mark.parametrize("is_told", [False, True])
def test_a_cancelled_replacement_begins_again_only_if_the_command_is_repeated(is_told: bool) -> None:
    simulation = cluster(repair=SLOWLY)
    add(simulation, "new", replaces=A)
    until(simulation, lambda: plan_of(simulation).share("new"))
    ask(simulation, B, changes.cancel)
    until(simulation, lambda: not plan_of(simulation, "new").is_moving)
    simulation.crash("new")

    simulation.restart("new")
    simulation.nodes["new"].engine.moves.must_ask = is_told
    simulation.run_for(3.0)
    settle(simulation)

    assert {share.name for share in plan_of(simulation).shares} == {"new" if is_told else A, B, C}


def test_of_two_removals_that_would_empty_a_rack_only_one_wins() -> None:
    simulation = cluster()
    add(simulation, "new")
    settle(simulation)

    results = [
        ask(simulation, at, partial(changes.remove, names=[name])) for at, name in ((B, A), (C, "new"))
    ]
    settle(simulation)

    assert sorted([bool(result[0]) for result in results]) == [False, True]
    assert sorted([held(simulation, A), held(simulation, "new")]) == [0, len(KEYS)]


def test_a_minority_changes_no_plan_and_clients_do_not_need_the_voters() -> None:
    simulation = cluster()
    ask(simulation, A, lambda plan: plan)
    settle(simulation)
    simulation.isolate([A])

    result = ask(simulation, A, lambda plan: replace(plan, spreads=False))
    until(simulation, lambda: result)

    assert "needs a majority" in result[0]
    assert plan_of(simulation, A).spreads
    assert VALUE in simulation.ask(A, Level.DC_ONE, b"GET", KEYS[0])


def test_a_change_that_a_majority_has_accepted_survives_its_proposer() -> None:
    simulation = cluster()
    ask(simulation, A, lambda plan: plan)
    settle(simulation)

    ask(simulation, A, lambda plan: replace(plan, spreads=False))
    while not simulation.nodes[B].engine.roster.members.plans.vote.proposal:
        simulation.run_for(0.00001)
    simulation.crash(A, power=True)

    until(simulation, lambda: not plan_of(simulation, C).spreads)


def test_a_dead_node_is_replaced_also_as_the_first_change_and_stays_out() -> None:
    simulation = cluster()
    simulation.crash(C)

    add(simulation, "new", C, replaces=C)
    until(simulation, lambda: C not in simulation.nodes[B].engine.table.view.nodes)

    assert held(simulation, "new") == len(KEYS)
    simulation.restart(C)
    until(simulation, lambda: not held(simulation, C))
    assert plan_of(simulation).share(C) is None


def test_a_forgotten_owner_leaves_the_plan() -> None:
    simulation = cluster()
    add(simulation, "new")
    settle(simulation)
    simulation.crash("new")
    simulation.run_for(3.0)

    simulation.nodes[B].turn(lambda: simulation.nodes[B].engine.roster.members.forget("new"))
    settle(simulation)

    assert [share.name for share in plan_of(simulation).shares] == [A, B, C]
    assert held(simulation, A) == len(KEYS)


def test_ring_with_tokens_needs_adoption_which_moves_no_key() -> None:
    simulation = cluster(tokens=(20,))
    ring = simulation.nodes[B].engine.table.view.ring
    add(simulation, "new", joins=True)
    until(simulation, lambda: simulation.nodes["new"].engine.moves.refusal == HAS_TOKENS)
    simulation.crash("new")

    assert (result := ask(simulation, B, lambda plan: plan, adopts=True)) == []
    settle(simulation)

    assert (result, plan_of(simulation).version > 0) == ([""], True)
    assert simulation.nodes[B].engine.table.view.ring == ring
    simulation.restart("new")
    settle(simulation)
    assert 0 < held(simulation, "new") < len(KEYS)


def test_all_nodes_restart_with_their_plan_and_its_primaries() -> None:
    simulation = cluster()
    add(simulation, "new", B)
    ask(simulation, A, lambda plan: replace(plan, spreads=False))
    settle(simulation)
    ring = simulation.nodes[B].engine.table.view.ring
    edited = simulation.nodes[C]
    edited.settings = evolve(edited.settings, cluster=evolve(edited.settings.cluster, primaries="one rack"))

    for name in simulation.nodes:
        simulation.crash(name)
    for name in simulation.nodes:
        simulation.restart(name)
        assert simulation.nodes[name].engine.table.view.ring == ring
    simulation.run_for(3.0)

    assert all([peer.is_serving for peer in edited.engine.table.routes[0].copies])
    assert all([route.is_ready for route in simulation.nodes[A].engine.table.routes])
    assert replies(simulation) == FOUND


def test_a_version_without_plans_is_refused_by_a_planned_ring() -> None:
    simulation = cluster()
    ask(simulation, A, lambda plan: plan)
    settle(simulation)
    simulation.crash(C)

    simulation.restart(C)
    simulation.nodes[C].engine.own.abilities &= ~Ability.PLANS
    simulation.run_for(3.0)

    assert "upgrade the older node" in simulation.nodes[C].engine.roster.peers[A].refusal
    assert simulation.nodes[C].engine.own.state is not NodeState.NORMAL


def test_scripts_reach_undeclared_keys_while_the_only_route_is_divided_and_united() -> None:
    settings = layout([1, 1, 1])
    simulation = Simulation(evolve(settings, cluster=evolve(settings.cluster, primaries="one rack")), 3)
    for node in simulation.settings.nodes:
        simulation.add(node, [A, B])
    begin(simulation)
    settle(simulation)
    script = b"redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])"
    replies, keys = list[Any](), cycle(KEYS[:7])

    def go_on(connection: Connection, reply: object = 0) -> None:
        replies.append(reply)
        request = [b"EVAL", script, b"1", next(keys), next(keys)]
        simulation.timeline.after(0.01, partial(connection.send, [request], [partial(go_on, connection)]))

    for name in (A, B, C):
        go_on(Connection.open(simulation.nodes[name], Level.DC_QUORUM))
    add(simulation, "new")
    until(simulation, lambda: len(simulation.nodes[A].engine.table.routes) == 2)
    settle(simulation)
    ask(simulation, A, partial(changes.remove, names=["new"]))
    until(simulation, lambda: len(simulation.nodes[A].engine.table.routes) == 1)
    settle(simulation)

    assert len(replies) > 100
    assert {str(reply) for reply in replies if not isinstance(reply, int)} == set()


def increments_beside_a_late_primary(late_s: float) -> list[list[Any]]:
    """The only primary increments a key of each new one in one frame. That arrives `late_s` after the
    others have spread the primaries and got such a request themselves. Return the replies for each key."""
    settings = layout([1, 1, 1])
    simulation = Simulation(evolve(settings, cluster=evolve(settings.cluster, primaries="one rack")), 0)
    for node in simulation.settings.nodes:
        simulation.add(node, [A, B])
    begin(simulation)
    ask(simulation, A, lambda plan: plan)
    settle(simulation)
    connections = {name: Connection.open(node, Level.DC_QUORUM) for name, node in simulation.nodes.items()}
    view = simulation.nodes[A].engine.table.view
    spread = View.of(view.nodes.values(), view.partitioner)
    keys = {spread.placement_at(view.partitioner.position(key)).all[0]: key for key in KEYS}
    counts: list[list[Any]] = [[], [], []]

    simulation.isolate([A])
    connections[A].send([[b"INCR", keys[name]] for name in (A, B, C)], [one.append for one in counts])
    ask(simulation, B, partial(replace, spreads=True))
    until(simulation, lambda: len(simulation.nodes[C].engine.table.routes) == 3)
    for name, found in zip((B, C), counts[1:], strict=True):
        connections[name].send([[b"INCR", keys[name]]], [found.append])
    simulation.run_for(late_s)
    simulation.network.heal()
    simulation.run_for(1.0)
    return counts


def test_new_primaries_wait_a_moment_for_the_last_writes_of_the_former_one() -> None:
    assert increments_beside_a_late_primary(0.1) == [[1], [1, 2], [1, 2]]


def test_former_primary_cannot_write_moved_key_behind_unmoved() -> None:
    for first, second in increments_beside_a_late_primary(0.7)[1:]:
        assert first == 1
        assert "UNKNOWN" in str(second)


@pytest.mark.parametrize("is_late", [False, True])
def test_pipelines_keep_their_order_when_their_keys_get_different_primaries(is_late: bool) -> None:
    """`is_late`: their node hears of the new ring only when the primary serves in it."""
    settings = layout([1, 1, 1])
    simulation = Simulation(evolve(settings, cluster=evolve(settings.cluster, primaries="one rack")), 0)
    for node in simulation.settings.nodes:
        simulation.add(node, [A, B])
    begin(simulation)
    settle(simulation)
    script, sent = b"redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])", list[list[Any]]()

    def send() -> None:
        a, b = b"a%d" % len(sent), b"b%d" % len(sent)
        multi, run, incr = [b"MULTI"], [b"EVAL", script, b"1", a, b], [b"INCR", b]
        joint = [[run], [multi, [b"INCR", a], incr, [b"EXEC"]], [multi, run, [b"EXEC"]]][len(sent) % 3]
        requests = [*[incr] * (len(sent) % 2), *joint, incr]
        sent.append([])
        connection = Connection.open(simulation.nodes[C], Level.DC_QUORUM)
        connection.send(requests, [sent[-1].append] * len(requests))

    members, held = simulation.nodes[C].engine.roster.members, list[Any]()
    adopt = members.adopt
    if is_late:
        members.adopt = held.append
    ask(simulation, A, partial(replace, spreads=True))
    while len(simulation.nodes[A].engine.table.routes) == 1:
        simulation.run_for(0.0005)
    simulation.run_for(0.2 * is_late)
    assert len(simulation.nodes[C].engine.table.routes) == 1
    for _ in range(18):
        send()
    simulation.run_for(0.1)
    members.adopt = adopt
    if held:
        simulation.nodes[C].turn(partial(adopt, held[-1]))
    simulation.run_for(1.0)

    assert [replies[-1] for replies in sent] == [2, 3] * 9


def test_dead_nodes_keep_their_slots_while_only_they_may_have_some_writes() -> None:
    simulation = cluster(2, 2, 2)
    a, b, c = replicas = "d1r1n2", "d1r2n2", "d1r3n2"
    table, moves = simulation.nodes[A].engine.table, simulation.nodes[A].engine.moves
    key = next(key for key in KEYS if set(table.of_key(key).placement.all) == set(replicas))
    simulation.crash(c)
    simulation.run_for(2.0)
    assert simulation.ask(A, Level.DC_QUORUM, b"SET", key, b"new") == b"+OK\r\n"
    for name in (a, b):
        simulation.crash(name)
    simulation.restart(c)
    until(simulation, lambda: simulation.nodes[c].is_serving)

    ask(simulation, A, partial(changes.remove, names=[a, b], whole_racks=False))
    until(simulation, lambda: f"start {a} or {b}" in moves.obstacle or a not in table.view.nodes)
    assert simulation.ask(A, Level.DC_QUORUM, b"GET", key).startswith(b"-NOREPLICAS")
    simulation.restart(b)
    until(simulation, lambda: a not in table.view.nodes and not table.is_changing)

    assert simulation.ask(A, Level.DC_QUORUM, b"GET", key) == b"$3\r\nnew\r\n"


def planned() -> Simulation:
    simulation = cluster()
    ask(simulation, A, partial(changes.rebalance, weights={B: 2}))
    settle(simulation)
    return simulation


@pytest.mark.parametrize("edit", [{"rack": "other"}, {"datacenter": "other"}])
def test_an_empty_node_that_returns_in_another_rack_is_refused_and_keeps_its_share(edit) -> None:
    simulation = planned()
    plan, node = plan_of(simulation), simulation.nodes[C]
    settings = node.settings

    for nodes, serves in [((evolve(settings.nodes[0], **edit),), False), (settings.nodes, True)]:
        simulation.crash(C)
        node.disk.restore(None)
        node.settings = evolve(settings, nodes=nodes)
        simulation.restart(C)
        simulation.run_for(15.0)

        assert (plan_of(simulation), node.is_serving) == (plan, serves)
        assert replies(simulation) == FOUND
    assert held(simulation, C) == len(KEYS)


def test_gossip_of_another_rack_takes_no_share_away() -> None:
    simulation = planned()
    plan, members = plan_of(simulation), simulation.nodes[A].engine.roster.members
    simulation.crash(C)
    moved = evolve(members.known[C], rack="other", incarnation=members.known[C].incarnation + 1)

    simulation.nodes[A].turn(lambda: members.hear([moved]))
    simulation.run_for(5.0)

    assert plan_of(simulation) == plan
    assert members.roster.own.view.nodes[C].rack == plan.share(C).place[1]


def test_a_stored_plan_rules_out_another_rack() -> None:
    members = planned().nodes[C].engine.roster.members
    assert members.why_against_plan() is None

    members.known[C] = evolve(members.own, rack="other")

    assert "/other: change the file back" in members.why_against_plan()


def test_a_file_without_seeds_must_list_the_nodes_of_the_stored_plan() -> None:
    members = planned().nodes[C].engine.roster.members
    members.is_open = False
    assert members.why_against_plan() is None

    del members.known[A]

    assert f"also has {A}: put cluster.seeds back" in members.why_against_plan()


def test_backup_from_the_middle_of_a_copy_does_not_pass_for_the_whole_range(all_slots) -> None:
    simulation = cluster(1, repair=SLOWLY)
    add(simulation, "new")
    node = simulation.nodes["new"]
    until(simulation, lambda: held(simulation, "new"))
    backup, copied = node.disk.back_up(), held(simulation, "new")
    settle(simulation)
    assert copied < held(simulation, "new")
    simulation.crash("new")
    node.disk.restore(backup)

    simulation.restart("new")
    simulation.run_for(10.0)

    assert not node.is_serving
    assert "from before their move" in node.engine.roster.holdings.waits_for


def test_keys_of_one_former_owner_do_not_vouch_for_the_range_of_another() -> None:
    simulation, taker = cluster(3), "d1r1n3"
    backups = {name: simulation.nodes[name].disk.back_up() for name in (A, taker)}
    weigh(simulation, taker, 9)

    go_back(simulation, backups)

    assert "from before their move (d1r1n2)" in simulation.nodes[taker].engine.roster.holdings.waits_for


def go_back(simulation: Simulation, backups: dict[str, bytes | None]) -> None:
    for name, backup in backups.items():
        simulation.crash(name)
        simulation.nodes[name].disk.restore(backup)
    for name in backups:
        simulation.restart(name)
    simulation.run_for(10.0)


def weigh(simulation: Simulation, name: str, weight: int) -> None:
    ask(simulation, A, partial(changes.rebalance, weights={name: weight}))
    settle(simulation)


def test_keys_of_a_second_move_do_not_vouch_for_those_of_the_first() -> None:
    simulation, taker = cluster(2), "d1r1n2"
    backups = {taker: simulation.nodes[taker].disk.back_up()}
    weigh(simulation, taker, 2)
    backups[A] = simulation.nodes[A].disk.back_up()
    weigh(simulation, taker, 9)

    go_back(simulation, backups)

    assert "from before their move" in simulation.nodes[taker].engine.roster.holdings.waits_for


def test_copy_of_a_stopped_node_from_before_a_move_is_noticed() -> None:
    simulation = cluster(2)
    simulation.crash(A)
    copy = simulation.nodes[A].disk.back_up(is_last=True)
    simulation.restart(A)
    simulation.run_for(3.0)
    weigh(simulation, A, 9)

    go_back(simulation, {A: copy})

    assert "from before their move" in simulation.nodes[A].engine.roster.holdings.waits_for


def test_backup_that_serves_before_it_hears_of_a_removal_waits_for_the_removed_node() -> None:
    simulation, removed, other = cluster(3), "d1r1n2", "d1r1n3"
    weigh(simulation, A, 2)
    backups = {name: simulation.nodes[name].disk.back_up() for name in (A, removed)}
    ask(simulation, A, partial(changes.remove, names=[removed]))
    settle(simulation)
    simulation.crash(removed)
    until(simulation, lambda: removed not in simulation.nodes[other].engine.roster.peers)
    simulation.crash(other)
    go_back(simulation, {A: backups[A]})
    roster = simulation.nodes[A].engine.roster
    assert roster.has_served

    simulation.restart(other)
    simulation.run_for(10.0)

    assert "older than the removal" in roster.holdings.waits_for
    for name in (A, other):
        assert simulation.ask(name, Level.DC_ONE, b"DBSIZE").startswith(b"-")
        assert b":1\r\n" not in {simulation.ask(name, Level.DC_ONE, b"SETNX", key, b"v") for key in KEYS[::5]}
    simulation.nodes[removed].disk.restore(backups[removed])
    simulation.restart(removed)
    simulation.run_for(10.0)
    assert {simulation.ask(A, Level.DC_ONE, b"GET", key) for key in KEYS} == FOUND


@pytest.mark.parametrize("is_successor_down", [False, True])
def test_forgetting_the_last_copy_after_a_power_cut_accepts_its_loss_on_all_nodes(
    is_successor_down: bool,
) -> None:
    simulation, dead, rest = cluster(3), "d1r1n2", (A, "d1r1n3")
    simulation.crash(dead)
    go_back(simulation, {name: simulation.nodes[name].disk.back_up() for name in rest})
    if is_successor_down:
        simulation.crash(rest[1])
        simulation.run_for(3.0)

    simulation.nodes[A].turn(lambda: simulation.nodes[A].engine.roster.members.forget(dead))
    if is_successor_down:
        simulation.run_for(1.0)
        simulation.restart(rest[1])
    settle(simulation)

    assert {simulation.ask(A, Level.DC_ONE, b"GET", key) for key in KEYS} == {*FOUND, b"$-1\r\n"}


def lacking_a_moved_range() -> tuple[Simulation, str]:
    simulation, taker = cluster(2), "d1r1n2"
    backup = simulation.nodes[taker].disk.back_up()
    weigh(simulation, taker, 9)
    simulation.crash(A)
    go_back(simulation, {taker: backup})
    simulation.restart(A)
    simulation.run_for(5.0)
    return simulation, taker


def test_node_that_lacks_a_moved_range_is_no_source_for_its_removal() -> None:
    simulation, taker = lacking_a_moved_range()
    assert problems(simulation)["keys_unavailable"] == "Clients get NOREPLICAS"
    assert not all([part["is_readable"] for part in document(simulation, A)["datacenters"][0]["ranges"]])

    ask(simulation, A, partial(changes.remove, names=[taker]))
    simulation.run_for(15.0)

    assert f"see `status` about {taker}" in simulation.nodes[A].engine.moves.learning.obstacle


def test_wiped_replica_does_not_end_the_wait_of_a_restored_one() -> None:
    simulation, restored, wiped = cluster(2, 2), "d1r1n2", "d1r2n2"
    backup = simulation.nodes[restored].disk.back_up()
    ask(simulation, A, partial(changes.rebalance, weights={restored: 9, wiped: 9}))
    settle(simulation)

    go_back(simulation, {restored: backup, wiped: None})

    assert not simulation.nodes[restored].is_serving
    assert f"lack them, too ({restored})" in simulation.nodes[wiped].engine.roster.holdings.waits_for


def test_node_lists_no_keys_of_a_slot_that_it_lacks() -> None:
    simulation, taker = lacking_a_moved_range()
    engine, replies = simulation.nodes[taker].engine, []
    slot = b"%d" % engine.roster.holdings.missing(engine.own.view)[0].slots[0]

    requests = [[b"CLUSTER", b"COUNTKEYSINSLOT", slot], [b"CLUSTER", b"GETKEYSINSLOT", slot, b"9"]]
    Connection.open(simulation.nodes[taker], Level.DC_ONE).send(requests, [replies.append] * 2)
    simulation.run_for(0.1)

    assert [str(reply).split()[:2] for reply in replies] == [["NOREPLICAS", "slots"]] * 2


@pytest.mark.parametrize("racks", [(2, 1), (2, 1, 1)])
def test_heir_of_a_forgotten_node_is_no_primary_while_it_copies(racks, monkeypatch) -> None:
    simulation, dead = cluster(*racks), "d1r1n2"
    simulation.crash(dead)
    simulation.run_for(3.0)
    heir, start = simulation.nodes[A], Sync.start

    def slowly(sync: Sync) -> None:
        if sync.roster.own.has_all_data or sync.roster is not heir.engine.roster:
            start(sync)
        else:
            simulation.timeline.after(4.0, partial(heir.turn, partial(start, sync)))

    monkeypatch.setattr(Sync, "start", slowly)
    heir.turn(lambda: heir.engine.roster.members.forget(dead))
    simulation.run_for(0.3)

    for name, key in zip(cycle([A, B]), KEYS[:20]):
        assert simulation.ask(name, Level.DC_QUORUM, b"APPEND", key, b"v") == b":101\r\n"
    assert not heir.engine.own.has_all_data
    until(simulation, lambda: any([route.is_ready for route in heir.engine.table.routes]))
    assert {simulation.ask(A, Level.DC_ONE, b"STRLEN", key) for key in KEYS[:20]} == {b":101\r\n"}


def test_learner_is_not_passed_over_at_its_switch(monkeypatch) -> None:
    simulation, seen, report = cluster(), set(), OwnState.report
    monkeypatch.setattr(
        OwnState, "report", lambda own, turn: seen.add(own.has_unlearned) or report(own, turn)
    )

    add(simulation, "new")
    settle(simulation)
    ask(simulation, A, partial(changes.remove, names=["new"]))
    settle(simulation)

    assert seen == {False}


def test_heir_stays_primary_if_quorums_need_it() -> None:
    simulation, dead = cluster(2, 1), "d1r1n2"
    simulation.crash(dead)
    simulation.run_for(3.0)
    heir = simulation.nodes[A]
    roster = heir.engine.roster
    roster.settings = evolve(roster.settings, writes_quorums=True)

    heir.turn(lambda: roster.members.forget(dead))
    heir.turn(heir.engine.tick)

    assert (roster.own.has_unlearned, roster.own.is_copying) == (True, False)
