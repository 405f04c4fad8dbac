"""The planner, for any history of changes: shares become equal, and the fewest slots move."""

from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from msgspec.structs import replace

from trio_dynomite.protocol.calls import Progress
from trio_dynomite.testing.storms.small_ring import FEW
from trio_dynomite.topology import changes, steps
from trio_dynomite.topology.cluster_map import OWNED, TARGET, ClusterMap, Share, decode_map
from trio_dynomite.topology.partitioner import SLOT_COUNT
from trio_dynomite.topology.planner import owners_of

PLACES = [("dc1", f"rack{number}") for number in (1, 2, 3)]
READY = Progress(0, 0, has_tokens=False, serves_quorums=True, has_copied=True, is_empty=True, obstacle="")
CHANGES = st.lists(
    st.tuples(
        st.sampled_from(["join", "join", "remove", "replace", "forget", "cancel", "step"]),
        st.integers(0, 100),
        st.integers(1, 3),
    ),
    max_size=14,
)


def first(slots: int) -> ClusterMap:
    last = (slots - 1,)
    return ClusterMap(0, 0, True, tuple([Share(place[1], place, 1, last, last, last) for place in PLACES]))


def stepped(cluster_map: ClusterMap) -> ClusterMap:
    return (
        steps.next_step(cluster_map, dict.fromkeys(steps.to_ask(cluster_map), READY), ()).cluster_map
        or cluster_map
    )


def finished(cluster_map: ClusterMap) -> ClusterMap:
    while (following := stepped(cluster_map)) is not cluster_map:
        assert len({one.place for one in following.shares if one.previous != one.tokens}) <= 1
        cluster_map = following
    assert not cluster_map.is_moving
    return cluster_map


def changed(cluster_map: ClusterMap, what: str, number: int, weight: int, name: str) -> ClusterMap:
    share = cluster_map.shares[number % len(cluster_map.shares)]
    has_others = any([one.tokens for one in cluster_map.racks()[share.place] if one is not share])
    match what:
        case "join":
            return changes.join(cluster_map, name, share.place, weight)
        case "remove":
            return changes.remove(cluster_map, [share.name])
        case "replace":
            return changes.take_place(cluster_map, name, share.place, share.name)
        case "forget" if has_others:
            return changes.forget(cluster_map, [share.name])
        case "cancel":
            return changes.cancel(cluster_map)
    return stepped(cluster_map)


def after(history: list[tuple[str, int, int]]) -> ClusterMap:
    cluster_map = first(FEW)
    for serial, change in enumerate(history):
        try:
            following = changed(cluster_map, *change, f"new{serial}")
        except changes.MapError:
            continue
        if change[0] not in ("step", "forget"):
            assert [one.tokens for one in following.shares if one.tokens] == [
                one.tokens for one in cluster_map.shares if one.tokens
            ]
        cluster_map = decode_map(following.encoded())
    return cluster_map


@pytest.mark.usefixtures("few_slots")
@settings(max_examples=60)
@given(CHANGES)
def test_shares_become_equal_with_the_fewest_moves(history: list[tuple[str, int, int]]) -> None:
    cluster_map = changes.rebalance(after(history), {})

    for rack in cluster_map.racks().values():
        total = sum([one.weight for one in rack if not one.is_leaving])
        exact = {one.name: 0 if one.is_leaving else FEW * one.weight / total for one in rack}
        owned, target = cluster_map.slot_counts(rack, OWNED), cluster_map.slot_counts(rack, TARGET)
        assert all([abs(target[name] - exact[name]) < 1 for name in exact])
        # Each node keeps what its share rounded down allows, and as many as possible one slot more.
        spare = FEW - sum(map(int, exact.values()))
        above = sum([owned[name] > exact[name] != int(exact[name]) for name in exact])
        most_kept = sum([min(owned[name], int(exact[name])) for name in exact]) + min(spare, above)
        assert sum(map(str.__eq__, owners_of(rack, OWNED), owners_of(rack, TARGET), strict=True)) == most_kept


@pytest.mark.usefixtures("few_slots")
@settings(max_examples=60)
@given(CHANGES)
def test_all_moves_end_one_rack_after_the_other_and_keep_the_replicas(
    history: list[tuple[str, int, int]],
) -> None:
    cluster_map = finished(after(history))

    assert [sum(cluster_map.slot_counts(rack, OWNED).values()) for rack in cluster_map.racks().values()] == [
        FEW
    ] * 3


def test_joining_node_keeps_its_highest_slots_when_more_nodes_join() -> None:
    """It copies them first."""
    cluster_map, highest = first(SLOT_COUNT), {}
    for name, place in [(f"{place[1]}-{number}", place) for number in range(3) for place in PLACES[:2]]:
        cluster_map = changes.join(cluster_map, name, place, 1, None)
        owners = owners_of(cluster_map.racks()[place], TARGET)
        highest[name, place] = [slot for slot, owner in enumerate(owners) if owner == name][-2048:]

    for (name, place), slots in highest.items():
        owners = owners_of(cluster_map.racks()[place], TARGET)
        assert {owners[slot] for slot in slots} == {name}


@pytest.mark.parametrize("size", [7, 333])
def test_the_largest_share_is_near_the_mean(size: int) -> None:
    cluster_map = first(SLOT_COUNT).with_shares(
        [Share(f"new{number}", PLACES[0]) for number in range(1, size)]
    )

    counts = cluster_map.slot_counts(changes.rebalance(cluster_map, {}).racks()[PLACES[0]], TARGET)

    assert max(counts.values()) <= 1.02 * SLOT_COUNT / size


def test_racks_that_grow_and_shrink_alike_keep_the_same_bounds() -> None:
    cluster_map = first(SLOT_COUNT)
    for number in range(3):
        for at, place in enumerate(PLACES):
            cluster_map = changes.join(cluster_map, f"{(number + at) % 3}-{at}", place)
        cluster_map = finished(cluster_map)
    cluster_map = finished(changes.remove(cluster_map, ["0-0", "1-1", "2-2"]))

    replicas = Counter(zip(*[owners_of(rack, OWNED) for rack in cluster_map.racks().values()], strict=True))

    assert len(replicas) == 3


def test_joining_node_gets_no_other_slots_when_another_node_joins() -> None:
    one = changes.join(first(SLOT_COUNT), "b", PLACES[0])
    two = changes.join(one, "a", PLACES[0])

    before, now = (
        {slot for move in cluster_map.moves() if move.learner == "b" for slot in move.slots}
        for cluster_map in (one, two)
    )

    assert now < before


def test_a_new_rack_waits_until_it_is_as_large_as_the_others() -> None:
    cluster_map = changes.join(with_pairs(), "a", ("dc2", "rack1"))

    assert "a" not in [move.learner for move in cluster_map.moves()]
    complete = changes.join(cluster_map, "b", ("dc2", "rack1"))
    assert sorted([len(move.slots) for move in complete.moves() if move.source is None]) == [8192, 8192]
    assert replace(changes.rebalance(cluster_map, {}), incomplete=cluster_map.incomplete) == cluster_map


def with_pairs() -> ClusterMap:
    cluster_map = first(SLOT_COUNT)
    for at, place in enumerate(PLACES):
        cluster_map = changes.join(cluster_map, f"second{at}", place, 3)
    return finished(cluster_map)


def test_a_new_rack_stops_waiting_when_another_rack_shrinks_to_its_size() -> None:
    cluster_map = changes.join(with_pairs(), "a", ("dc2", "rack1"))

    assert cluster_map.incomplete
    assert not changes.remove(cluster_map, ["second0"]).incomplete
    assert not changes.forget(cluster_map, ["second0"]).incomplete


def test_a_new_rack_waits_also_after_a_cancelled_attempt() -> None:
    cancelled = changes.cancel(changes.join(with_pairs(), "a", ("dc2", "rack1")))

    assert changes.join(cancelled, "b", ("dc2", "rack1")).moves() == []


def test_a_cancel_restores_the_weights_of_racks_that_have_not_switched() -> None:
    before = with_pairs()
    changing = changes.rebalance(changes.rebalance(before, {"second0": 5}), {"second0": 1, "second1": 1})

    assert changes.cancel(changing) == before
    cancelled = finished(changes.cancel(stepped(changing)))
    assert [one.weight for one in cancelled.shares if one.name.startswith("second")] == [1, 3, 3]
    assert not changes.rebalance(cancelled, {}).is_moving


def test_a_node_that_replaces_a_leaving_one_gets_its_weight() -> None:
    cluster_map = changes.take_place(changes.remove(with_pairs(), ["second0"]), "a", PLACES[0], "second0")

    assert cluster_map.slot_counts(cluster_map.racks()[PLACES[0]], TARGET) == {
        "a": 12288,
        "rack1": 4096,
        "second0": 0,
    }


def test_a_replacement_can_be_repeated_right_after_it_was_cancelled() -> None:
    cluster_map = changes.take_place(with_pairs(), "a", PLACES[0], "second0")

    assert changes.take_place(changes.cancel(cluster_map), "a", PLACES[0], "second0") == cluster_map


def test_a_node_stays_if_its_replacement_is_removed_before_the_switch() -> None:
    before = first(SLOT_COUNT)
    replacing = changes.take_place(before, "a", PLACES[0], "rack1")

    cluster_map = changes.remove(replacing, ["a"])

    assert changes.remove(cluster_map, ["a"]) == cluster_map
    assert finished(cluster_map).shares == before.shares
    assert PLACES[0] not in finished(changes.remove(replacing, ["a"], whole_racks=True)).racks()
    for unwilling, names in ((replacing, ["a", "rack1"]), (stepped(replacing), ["a"])):
        with pytest.raises(changes.MapError, match="fewer replicas"):
            changes.remove(unwilling, names)


def test_removing_the_last_node_of_a_rack_needs_whole_racks() -> None:
    with pytest.raises(changes.MapError, match="fewer replicas"):
        changes.remove(first(SLOT_COUNT), ["rack1"])
    with pytest.raises(changes.MapError, match="no rack"):
        changes.remove(first(SLOT_COUNT), ["rack1", "rack2", "rack3"], whole_racks=True)

    cluster_map = finished(changes.remove(first(SLOT_COUNT), ["rack1", "rack2"], whole_racks=True))

    assert [share.name for share in cluster_map.shares] == ["rack3"]


def test_a_move_says_for_whom_it_waits() -> None:
    moving = changes.join(first(FEW), "new", PLACES[0], 1)
    awaited = []
    while moving.is_moving:
        behind = replace(READY, serves_quorums=False, has_copied=False, is_empty=False)
        awaited.append(steps.next_step(moving, dict.fromkeys(steps.to_ask(moving), behind), ()).awaited)
        moving = stepped(moving)
    assert awaited == ["new to copy and compare the new slots", "new to read the last writes"]
