"""With Dynomite's partitioners, the two parts of a slot have different replicas, and one cutoff."""

import pytest
from attrs import evolve

from tests.sim.old.equal_slots import SOON
from tests.sim.old.missing_data import ABSENT, OK, SECOND, VALUE, A, B, edit, restart
from trio_dynomite.cluster.peers import replica
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.model import Level
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

TOKEN, FAR = 1383429731, 3530913377
LOW, HIGH = (b"k3461", b"k33775", b"k44717"), (b"k81686", b"k171026", b"k193401")
"""Keys in the slot of TOKEN, before and after it."""


def with_token(nodes: tuple[NodeSettings, ...], token: int) -> tuple[NodeSettings, ...]:
    return tuple(evolve(node, tokens=(token if node.name.endswith("n1") else FAR,)) for node in nodes)


def filled(racks: list[int], token: int = TOKEN) -> Simulation:
    settings = layout(racks, partitioner="murmur", repair=SOON)
    simulation = Simulation(evolve(settings, nodes=with_token(settings.nodes, token)), seed=1)
    simulation.give_disks()
    simulation.start()
    fill(simulation)
    return simulation


def fill(simulation: Simulation) -> None:
    assert len(set(map(simulation.nodes[A].engine.store.slot_of, LOW + HIGH))) == 1
    for key in LOW + HIGH:
        assert simulation.ask(A, Level.DC_QUORUM, b"SET", key, b"v") == OK
    simulation.run_for(1.0)


def delete(simulation: Simulation, *keys: bytes) -> None:
    """Delete keys one by one, and wait until their replicas have collected them."""
    for key in keys:
        assert simulation.ask(A, Level.DC_QUORUM, b"DEL", key) == b":1\r\n"
        simulation.run_for(8.0)


def check(simulation: Simulation, *deleted: bytes) -> None:
    expected = {key: {ABSENT if key in deleted else VALUE} for key in LOW + HIGH}
    for level in (Level.DC_ONE, Level.DC_QUORUM):
        names = simulation.nodes
        assert {
            key: {simulation.ask(one, level, b"GET", key) for one in names} for key in expected
        } == expected


@pytest.mark.parametrize("racks", [[2], [2, 2, 2], [2, 1, 1]])
def test_restarts_lose_no_key_and_bring_none_back(racks: list[int]) -> None:
    simulation, deleted = filled(racks), (LOW[0], HIGH[0])
    restart(simulation, *simulation.nodes)  # the nodes copy each other's part
    delete(simulation, *deleted)

    for names in ([A], [B], simulation.nodes):
        restart(simulation, *names)
        check(simulation, *deleted)


@pytest.mark.parametrize("tokens", [(TOKEN, TOKEN // 2), (TOKEN // 2, TOKEN)])
@pytest.mark.parametrize("parts", [(LOW, HIGH), (HIGH, LOW)])
def test_token_moves_and_returns(tokens: tuple[int, int], parts: tuple[tuple[bytes, ...], ...]) -> None:
    simulation, deleted = filled([2], tokens[0]), list[bytes]()
    for token, keys in zip(tokens[::-1], zip(*parts, strict=True), strict=False):
        delete(simulation, *keys)
        deleted += keys
        edit(simulation, with_token(simulation.settings.nodes, token))
        restart(simulation, *simulation.nodes)
        simulation.run_for(5.0)
        check(simulation, *deleted)


@pytest.mark.parametrize("racks", [[2, 2, 2], [2, 1, 1]])
@pytest.mark.parametrize("is_wiped", [False, True])
def test_restored_node_gets_both_keys_and_deletions(racks: list[int], is_wiped: bool) -> None:
    simulation, name = filled(racks), SECOND
    restart(simulation, *simulation.nodes)
    backup = None if is_wiped else simulation.nodes[name].disk.back_up()
    delete(simulation, LOW[0], HIGH[0])
    simulation.crash(name)
    simulation.nodes[name].disk.restore(backup)

    restart(simulation, *simulation.nodes)

    check(simulation, LOW[0], HIGH[0])


def test_backup_from_before_its_partners_swapped_their_parts_brings_no_key_back() -> None:
    simulation = filled([2, 2, 2])
    backup = simulation.nodes[SECOND].disk.back_up()
    nodes = simulation.settings.nodes
    swapped = [evolve(node, tokens=nodes[at ^ 1].tokens) for at, node in enumerate(nodes)]
    edit(simulation, (*swapped[:2], *nodes[2:4], *swapped[4:]))
    restart(simulation, *simulation.nodes)
    delete(simulation, LOW[0])
    simulation.crash(SECOND)
    simulation.nodes[SECOND].disk.restore(backup)

    restart(simulation, SECOND)

    check(simulation, LOW[0])


@pytest.mark.parametrize("parts", [(LOW, HIGH), (HIGH, LOW)])
@pytest.mark.parametrize("is_in_turn", [False, True])
def test_added_node_gets_both_parts(parts: tuple[tuple[bytes, ...], ...], is_in_turn: bool) -> None:
    settings = layout([3], partitioner="murmur", repair=SOON)
    *old, new = settings.nodes
    nodes = (*with_token(tuple(old), TOKEN // 2), evolve(new, tokens=(TOKEN * 2,)))
    simulation = Simulation(evolve(settings, nodes=nodes), seed=1)
    simulation.give_disks()
    edit(simulation, with_token(tuple(old), TOKEN))
    restart(simulation, A, B)
    fill(simulation)
    deleted = [part[0] for part in parts]
    delete(simulation, *deleted)

    edit(simulation, nodes)
    for names in zip((new.name, A, B), strict=True) if is_in_turn else [simulation.nodes]:
        restart(simulation, *names)

    check(simulation, *deleted)
    restart(simulation, *simulation.nodes)
    check(simulation, *deleted)


@pytest.mark.parametrize("racks", [[2], [2, 2, 2]])
def test_parts_that_an_older_version_has_collected_separately_lose_no_key(racks: list[int]) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(replica, "holders_beside", lambda view, name: {})
        simulation = filled(racks)
        delete(simulation, LOW[0], HIGH[0])
    stores = [node.engine.store for node in simulation.nodes.values()]
    slot = stores[0].slot_of(LOW[0])
    assert len({store.cutoffs[slot] for store in stores}) > 1

    restart(simulation, *simulation.nodes)

    check(simulation, LOW[0], HIGH[0])
    assert len({store.cutoffs[slot] for store in stores}) == 1


def test_tombstones_stay_while_the_other_part_has_an_older_version() -> None:
    simulation = filled([2])
    simulation.nodes[B].engine.own.abilities &= ~Ability.WHOLE_SLOTS
    simulation.run_for(1.0)

    delete(simulation, LOW[0])

    engine = simulation.nodes[A].engine
    assert engine.repair.tombstones.collected == 0
    assert engine.replica.slots_shared_with(engine.roster.peers[B]) == []


@pytest.mark.parametrize("is_restarted", [False, True])
def test_write_in_doubt_does_not_return_from_the_other_part(is_restarted: bool) -> None:
    simulation, (a, b, c), replies = filled([2, 2, 2]), LOW, list[bytes]()
    primary, successor, _ = simulation.nodes[A].engine.table.of_key(a).local_names
    beside = primary.replace("n1", "n2")
    simulation.isolate([primary, beside])
    simulation.transact(primary, Level.DC_QUORUM, [[b"DEL", a], [b"DEL", b]], replies.append)
    simulation.run_for(8.0)
    assert replies[0].startswith(b"-UNKNOWN")
    if is_restarted:
        restart(simulation, beside)
    assert simulation.ask(beside, Level.DC_ONE, b"GET", HIGH[0]) == VALUE
    assert simulation.ask(successor, Level.DC_QUORUM, b"DEL", c) == b":1\r\n"

    simulation.network.heal()
    simulation.run_for(10.0)

    check(simulation, c)


def test_empty_node_takes_no_cutoff_from_an_older_version_of_the_other_part() -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(replica, "holders_beside", lambda view, name: {})
        simulation = filled([2, 2, 2])
        delete(simulation, LOW[0])
    for node in simulation.nodes.values():
        node.engine.own.abilities &= ~Ability.WHOLE_SLOTS
    simulation.crash(B)
    simulation.nodes[B].disk.restore(None)

    simulation.restart(B)
    engine = simulation.nodes[B].engine
    while not engine.own.has_all_data:
        simulation.run_for(0.005)

    assert set(HIGH) <= set(engine.store.records[engine.store.slot_of(HIGH[0])])
    simulation.run_for(3.0)
    check(simulation, LOW[0])


@pytest.mark.parametrize(("racks", "is_wiped"), [([2], False), ([2, 2], False), ([2, 2], True)])
def test_copies_that_an_older_version_has_left_bring_no_key_back(racks: list[int], is_wiped: bool) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(replica, "holders_beside", lambda view, name: {})
        simulation = filled(racks)
        restart(simulation, *simulation.nodes)  # nodes copy the other part
        delete(simulation, LOW[0], HIGH[0])
    stores = [node.engine.store for node in simulation.nodes.values()]
    slot = stores[0].slot_of(LOW[0])
    assert any([key in store.records[slot] for store in stores for key in (LOW[0], HIGH[0])])

    for name, node in simulation.nodes.items():
        simulation.crash(name)
        if is_wiped:
            node.disk.restore(None)
        restart(simulation, name)
    simulation.run_for(5.0)

    check(simulation, LOW[0], HIGH[0])
    assert {len(node.engine.store.records[slot]) for node in simulation.nodes.values()} == {4}


def test_node_takes_over_a_part_whose_keys_are_older_than_its_cutoff_of_an_older_version() -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(replica, "holders_beside", lambda view, name: {})
        simulation = filled([2, 2, 2])
        delete(simulation, LOW[0])
        simulation.crash(B)
    edit(simulation, tuple(node for node in simulation.settings.nodes if node.name != B))
    left = [name for name in simulation.nodes if name != B]

    for name in left:
        restart(simulation, name)

    assert {simulation.ask(name, Level.DC_QUORUM, b"GET", key) for name in left for key in HIGH} == {VALUE}
    assert {simulation.ask(name, Level.DC_QUORUM, b"GET", LOW[0]) for name in left} == {ABSENT}


def test_only_replica_that_restarts_empty_takes_no_old_copies() -> None:
    simulation = filled([2])
    simulation.run_for(3.0)
    store = simulation.nodes[B].engine.store
    assert set(LOW) <= set(store.records[store.slot_of(LOW[0])])
    assert simulation.ask(A, Level.DC_ONE, b"DEL", LOW[0]) == b":1\r\n"
    simulation.crash(A)
    simulation.nodes[A].disk.restore(None)

    restart(simulation, A)

    check(simulation, *LOW)
