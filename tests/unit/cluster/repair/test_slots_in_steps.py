"""A hash tag with very many keys is compared, copied, verified and collected in steps."""

from collections.abc import Iterator
from functools import partial
from itertools import pairwise
from math import inf
from typing import Any

import pytest

from tests.engines import passes_check
from trio_dynomite.cluster.recovery import parts
from trio_dynomite.cluster.repair import comparison, handoff
from trio_dynomite.cluster.replication.replica import Replica
from trio_dynomite.config.settings import Repair
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.effect import FIELDS
from trio_dynomite.data.stamp import MAJORITY, horizon_at, partial_horizon
from trio_dynomite.model import Level
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.storage import store, tombstones, verify
from trio_dynomite.testing import sim_node
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

STEP = 40
KEYS = [b"{queue}%d" % number for number in range(10 * STEP)]


@pytest.fixture
def simulation(monkeypatch: pytest.MonkeyPatch) -> Simulation:
    for module in (handoff, store, tombstones, verify):
        monkeypatch.setattr(module, "KEYS_A_STEP", STEP)
    monkeypatch.setattr(parts, "_KEYS_A_PART", STEP // 4)
    monkeypatch.setattr(parts, "_SORTED_A_TURN", STEP)
    simulation = Simulation(layout([1, 1]), seed=1)
    simulation.start()
    for node in simulation.nodes.values():
        node.coordinator.repair.interval_s = 0.0
    write(simulation, b"MSET", *[word for key in KEYS for word in (key, b"v")])
    simulation.run_for(1.0)
    return simulation


def write(simulation: Simulation, *request: bytes) -> None:
    simulation.call(min(simulation.nodes), Level.DC_QUORUM, list(request), lambda reply: None)


@pytest.fixture
def sizes(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[int]]:
    """The numbers of keys whose digests were computed together."""
    found, digests_of = list[int](), comparison.digests_of  # type: ignore[attr-defined]

    def counting(totals: Any) -> list[int]:
        found.append(len(totals))
        return digests_of(totals)

    monkeypatch.setattr(comparison, "digests_of", counting)
    yield found
    assert found


@pytest.mark.parametrize(
    ("lost_here", "lost_there", "has_parts"),
    [(KEYS[5:], KEYS[:5], True), (KEYS[:30], KEYS[30:], True), (KEYS[:30], KEYS[30:60], False)],
    ids=["huge there", "huge here", "without parts"],
)
def test_one_comparison_repairs_a_busy_slot(
    simulation: Simulation, sizes: list[int], lost_here: list[bytes], lost_there: list[bytes], has_parts: bool
) -> None:
    here, there = (node.coordinator for node in simulation.nodes.values())
    slot = here.store.slot_of(KEYS[0])
    for coordinator, lost in ((here, lost_here), (there, lost_there)):
        coordinator.own.abilities &= ~0 if has_parts else ~Ability.PARTS
        for key in lost:
            coordinator.store.forget(slot, key)
    simulation.run_for(1.0)
    compared = here.repair.compared

    here.repair.repair(None)
    left = set[int]()
    for number in range(25):
        write(simulation, b"SET", b"{queue}new%d" % (number % 5), b"v")
        simulation.run_for(0.4)
        left.add(here.repair.comparison.slots_left if here.repair.comparison else 0)

    assert here.repair.compared == compared + 1
    assert dict(here.store.scan(slot)) == dict(there.store.scan(slot))
    assert len(here.store.records[slot]) == len(KEYS) + 5
    assert len(left) > 3 or not has_parts  # `repair now` waits while it sees progress
    assert (max(sizes) <= STEP) == has_parts


@pytest.mark.parametrize("lost", [KEYS, KEYS[::3]], ids=["all", "some"])
def test_sync_of_a_large_slot_copies_its_parts_before_it_takes_the_gc_horizon(
    simulation: Simulation, monkeypatch: pytest.MonkeyPatch, lost: list[bytes]
) -> None:
    here, there = (node.coordinator for node in simulation.nodes.values())
    slot, horizon = here.store.slot_of(KEYS[0]), horizon_at(here.turn.now_ms - 100)
    there.repair.horizons.adopt(slot, horizon)
    for key in lost:
        here.store.forget(slot, key)
    pages, merge = list[tuple[int, int]](), Replica.merge_records

    def merging(replica: Replica, effects: Any, horizons: Any) -> int:
        pages.append((len(effects) // FIELDS, replica.store.horizons[slot]))
        return merge(replica, effects, horizons)

    monkeypatch.setattr(Replica, "merge_records", merging)
    here.cluster.syncs.copy_again(here.roster.peers[max(simulation.nodes)], [slot])
    simulation.run_for(2.0)

    assert dict(here.store.scan(slot)) == dict(there.store.scan(slot))
    assert all(size <= STEP and not own for size, own in pages)
    assert here.store.horizons[slot] == horizon


@pytest.mark.parametrize("is_left_out", [False, True], ids=["restored", "left out"])
def test_an_outdated_copy_loses_its_deleted_keys_in_steps(
    simulation: Simulation, monkeypatch: pytest.MonkeyPatch, is_left_out: bool
) -> None:
    here, there = (node.coordinator for node in simulation.nodes.values())
    slot, old_ms = here.store.slot_of(KEYS[0]), here.turn.now_ms - 100
    horizon = partial_horizon(old_ms, there.node.id, MAJORITY) if is_left_out else horizon_at(old_ms)
    deleted, sizes, merge = here.replica.records_of(KEYS[::2]), list[int](), Replica.merge_records
    for key in KEYS[::2]:
        there.store.forget(slot, key)
    for key in KEYS[::4]:
        here.store.forget(slot, key)
    there.store.set_horizon(slot, horizon)
    here.own.data = here.own.data.outdated(set() if is_left_out else {slot})

    def merging(replica: Replica, effects: Any, horizons: Any) -> int:
        sizes.append(len(effects) // FIELDS)
        merge(replica, deleted)  # from another outdated replica
        return merge(replica, effects, horizons)

    monkeypatch.setattr(Replica, "merge_records", merging)
    here.cluster.syncs.copy_again(here.roster.peers[max(simulation.nodes)], [slot])
    simulation.run_for(2.0)

    assert set(here.store.records[slot]) == set(KEYS[1::2])
    assert (here.store.horizons[slot], here.store.early_horizons) == (horizon, {})
    assert max(sizes) <= STEP


@pytest.mark.sampled
@pytest.mark.usefixtures("simulation")
@pytest.mark.parametrize("has_parts", [True, False], ids=["in parts", "in one turn"])
def test_outdated_copy_keeps_live_keys_if_the_gc_horizons_of_peers_differ(has_parts: bool) -> None:
    simulation = Simulation(layout([1, 1, 1], repair=Repair(interval=0)), seed=1)
    simulation.start()
    write(simulation, b"MSET", *[word for key in KEYS for word in (key, b"v")])
    simulation.run_for(1.0)
    here, newer, older = (node.coordinator for node in simulation.nodes.values())
    slot, syncs, peers = here.store.slot_of(KEYS[0]), here.cluster.syncs, here.roster.peers
    for there, age_ms in ((newer, 100), (older, 200)):
        for key in KEYS[::2]:
            there.store.forget(slot, key)
        there.store.set_horizon(slot, horizon_at(here.turn.now_ms - age_ms))
    here.own.data = here.own.data.outdated({slot})
    if not has_parts:
        older.roster.peers[here.node.name].reported.flags &= ~Ability.PARTS
        peers[older.node.name].reported.flags &= ~Ability.PARTS

    syncs.copy_again(peers[newer.node.name], [slot])
    while len(here.store.records[slot]) > len(KEYS) - STEP:
        simulation.run_for(0.001)
    syncs.copy_again(peers[older.node.name], [slot])
    simulation.run_for(2.0)

    assert set(here.store.records[slot]) == set(KEYS[1::2])


@pytest.mark.sampled
@pytest.mark.usefixtures("simulation")
@pytest.mark.parametrize("is_collected", [False, True])
def test_previous_owner_deletes_a_large_slot_in_steps(
    monkeypatch: pytest.MonkeyPatch, is_collected: bool
) -> None:
    monkeypatch.setattr(handoff, "_RECORDS_A_TURN", STEP)
    simulation = Simulation(layout([2]), seed=1)
    simulation.start()
    write(simulation, b"MSET", *[word for key in KEYS for word in (key, b"v")])
    simulation.run_for(0.2)
    slot = simulation.nodes[min(simulation.nodes)].coordinator.store.slot_of(KEYS[0])
    former, owner = sorted(
        [node.coordinator for node in simulation.nodes.values()], key=lambda one: len(one.store.records[slot])
    )
    former.replica.merge_records(owner.replica.records_of(KEYS))
    owner.store.forget(slot, KEYS[0])
    if is_collected:
        owner.store.set_horizon(slot, horizon_at(owner.turn.now_ms - 100))

    left = [len(KEYS)]
    while left[-1] and len(left) < 30 / sim_node._TURN_S:
        simulation.run_for(sim_node._TURN_S)
        left.append(len(former.store.records[slot]))

    assert not left[-1]
    assert max(before - after for before, after in pairwise(left)) <= 2 * STEP
    assert set(owner.store.records[slot]) == set(KEYS[is_collected:])


def test_previous_owner_deletes_many_small_slots_in_several_turns(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation, keys = Simulation(layout([2]), seed=1), [b"key:%d" % number for number in range(400)]
    simulation.start()
    write(simulation, b"MSET", *sorted(keys * 2))
    simulation.run_for(1.0)
    former, owner = (node.coordinator for node in simulation.nodes.values())
    moved = [key for key in keys if owner.table.of_key(key).is_primary]
    former.replica.merge_records(owner.replica.records_of(moved))
    slots_at, forget = dict[float, set[int]](), type(former.store).forget

    def noting(self: Any, slot: int, key: bytes) -> None:
        if key in moved:
            slots_at.setdefault(former.turn.mono_s, set()).add(slot)
        forget(self, slot, key)

    monkeypatch.setattr(type(former.store), "forget", noting)
    simulation.run_for(10.0)

    assert former.repair.handoff.is_done
    assert max(map(len, slots_at.values())) < len(moved) / 2


@pytest.mark.sampled
@pytest.mark.parametrize("is_budget_spent", [False, True])
def test_a_previous_owner_keeps_the_keys_whose_hints_were_dropped(is_budget_spent: bool) -> None:
    simulation, keys = Simulation(layout([2]), seed=1), KEYS[:STEP]
    simulation.start()
    write(simulation, b"MSET", *sorted(keys * 2))
    slot = simulation.nodes[min(simulation.nodes)].coordinator.store.slot_of(keys[0])
    former, owner = sorted(
        [node.coordinator for node in simulation.nodes.values()], key=lambda one: len(one.store.records[slot])
    )
    former.replica.merge_records(owner.replica.records_of(keys))
    for key in keys:
        owner.store.forget(slot, key)
    if is_budget_spent:
        former.roster.hints.bytes_max = 0
    else:
        former.roster.peers[owner.node.name].hints.bytes_max = 2000

    simulation.run_for(10.0)

    assert (len(former.store.records[slot]), set(owner.store.records[slot])) == (0, set(keys))


def test_tombstones_go_in_steps_and_newer_writes_stay(simulation: Simulation) -> None:
    write(simulation, b"DEL", *KEYS[1:])
    simulation.run_for(1.0)
    coordinator = simulation.nodes[min(simulation.nodes)].coordinator
    slot, collection = coordinator.store.slot_of(KEYS[0]), coordinator.cluster.horizons.collector

    coordinator.cluster.horizons.adopt(slot, horizon_at(coordinator.turn.now_ms - 100))
    collection.work()
    assert 0 < collection.collected <= STEP
    write(simulation, b"MSET", *[word for key in KEYS[-STEP:] for word in (key, b"new")])
    simulation.run_for(5.0)

    assert not collection.is_busy
    assert set(coordinator.store.records[slot]) == {KEYS[0], *KEYS[-STEP:]}
    assert passes_check(coordinator.store, slot)


@pytest.mark.sampled
@pytest.mark.parametrize("drift", [0, 1])
def test_the_verifier_ends_on_a_slot_that_changes_at_every_step(simulation: Simulation, drift: int) -> None:
    node = simulation.nodes[min(simulation.nodes)]
    coordinator = node.coordinator
    slot = coordinator.store.slot_of(KEYS[0])
    coordinator.repair.verifier._next_s = inf
    check, ends = verify.Check(coordinator.store, slot), [False]
    coordinator.store.sums[slot] += drift
    requests = ["DEL $", "SET $new v", "HSET {queue}h $ v", "INCR {queue}n", "PEXPIRE $ 1", "APPEND $ v"]

    while not ends[-1]:
        node.turn(lambda: ends.append(check.step()))
        assert check.read <= 2 * STEP
        request = requests[len(ends) % len(requests)].encode()
        write(simulation, *request.replace(b"$", KEYS[len(ends) * 37 % len(KEYS)]).split())
        simulation.run_for(0.1)
        if not len(ends) % 15:
            horizon = horizon_at(coordinator.turn.now_ms - 500)
            node.turn(partial(coordinator.repair.horizons.collector.collect, [slot], horizon))

    assert check.is_right == (not drift)
    assert len(ends) < 50 * (1 + drift)  # a second recount only confirms a drift
    total, dead = coordinator.store.counted(slot)
    assert (total & SUM_MASK, dead) == (coordinator.store.sums[slot] & SUM_MASK, coordinator.store.dead[slot])
    assert coordinator.store.watched.recount is None
