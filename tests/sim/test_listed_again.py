"""Nodes that are listed again with their old data neither miss nor undo the writes made without them."""

import pytest

from trio_dynomite.testing.stories.checker import Outcome, check

COLLECTING = {"repair.interval": 0.5, "repair.tombstone_grace": 0.3}
FIVE, SIX = "a1 b1 c1 d1 e1", "a1 a2 b1 b2 c1 c2"
KEYS = [f"{{{tag}}}far" for tag in (701, 695, 325, 1459, 1676, 481, 0, 1, 2, 3)]
"""In the slots in which `delete-beside` leaves tombstones."""


def in_full_stops(*lists: str) -> str:
    return "; ".join(f"kill; edit {listed}; start; wait 5" for listed in lists)


@pytest.mark.thorough
def test_nodes_that_are_listed_again_wait_for_those_that_still_run_without_them() -> None:
    check(
        f"""
        {in_full_stops("a1 b1 b2 c1 c2", "a1 b1 c1 c2", "a1 b1 c1")}; write b1
        edit {SIX}; start a2 b2 c2; wait 5; expect-waiting a2
        restart a1 b1 c1; expect-ready a2; read a2
        """,
        nodes=SIX,
    )


@pytest.mark.thorough
def test_racks_that_are_listed_again_make_no_quorum_with_a_replica_that_has_missed_writes() -> None:
    check(
        f"""
        {in_full_stops("a1 b1 c1 e1", "a1 b1 c1")}; kill a1; wait 1; write b1 string; kill
        edit {FIVE}; start a1 d1 e1; wait 5; expect-waiting d1; expect-refused a1
        start b1; wait 2; expect-keys d1 all DC_QUORUM; read d1; end
        """,
        nodes=FIVE,
    )


@pytest.mark.thorough
def test_racks_listed_again_bring_no_deleted_key_back_if_they_share_a_gc_horizon() -> None:
    check(
        f"""
        {in_full_stops("a1 b1 c1 e1", "a1 b1 c1")}; delete a1; wait 8; expect-info a1 tombstones 0
        edit {FIVE}; start d1 e1; wait 5
        cut a1 e1; restart a1; wait 5; reset d1 e1; wait 2
        heal; restart b1 c1; wait 5; read e1; end
        """,
        nodes=FIVE,
        settings=COLLECTING,
    )


def write_far_away(story: Outcome) -> Outcome:
    assert set(story.stage.cluster.ask_each("x1", [f"SET {key} v" for key in KEYS])) == {"OK"}
    return story.then("wait 0.2")


def assert_far_writes_stay(story: Outcome) -> None:
    for name in ("a1", "x1"):
        assert story.stage.cluster.ask_each(name, [f"GET {key}" for key in KEYS]) == ["v"] * len(KEYS)


@pytest.mark.thorough
@pytest.mark.parametrize("near", ["a1 b1", "a1 b1 c1"])
def test_a_deleted_datacenter_that_runs_hands_its_last_writes_over(near: str) -> None:
    story = check("wait 1; isolate x1 y1 z1; end", nodes=f"{near} x1 y1 z1 u1 v1", settings=COLLECTING)

    write_far_away(story).then(f"""
        edit {near}; restart {near}; wait 5; delete-beside a1; wait 4; expect-problem a1 replicas_deleted
        heal; wait 12; expect-waiting x1 can be stopped
    """)

    assert story.stage.cluster.ask("a1", ["EXISTS", *KEYS]) == len(KEYS)


@pytest.mark.thorough
def test_tombstone_collection_by_a_remote_node_with_a_wrong_node_list_drops_no_write() -> None:
    story = check(
        "wait 4; edit a1; restart a1; wait 5; isolate a1; end", nodes="a1 x1 y1 z1", settings=COLLECTING
    )

    write_far_away(story).then("""
        delete-beside a1; wait 6; expect-info a1 tombstones_held_by x1
        heal; edit a1 x1 y1 z1; restart a1; wait 5
    """)

    assert_far_writes_stay(story)


def test_a_cache_keeps_no_tombstones_for_a_deleted_datacenter_that_has_stopped() -> None:
    check(
        """
        wait 1; kill x1; edit a1 b1; restart a1; wait 3; restart b1; wait 3
        delete-beside a1; wait 8; expect-info a1 tombstones 0
        """,
        nodes="a1 b1 x1",
        storage="memory",
        settings=COLLECTING,
    )


def deleted_behind_a_cut(storage: str) -> Outcome:
    """The far datacenter of a database takes writes behind a cut, and is deleted meanwhile."""
    story = check("wait 4; isolate x1; end", nodes="a1 b1 x1", storage=storage, settings=COLLECTING)
    return write_far_away(story).then("edit a1 b1; restart a1 b1; wait 5; delete-beside a1")


@pytest.mark.thorough
@pytest.mark.parametrize("storage", ["disk", "rocksdb"])
def test_a_database_keeps_the_writes_of_a_deleted_datacenter_that_is_silent(storage: str) -> None:
    """An edit that is undone at once changes nothing."""
    story = deleted_behind_a_cut(storage).then("""
        wait 1; edit a1 b1 x1; restart a1 b1; wait 0.5; edit a1 b1; restart a1 b1
        wait 8; expect-info a1 tombstones_held_by x1
        heal; edit a1 b1 x1; restart; wait 5
    """)

    assert_far_writes_stay(story)
    story.then("wait 7; expect-info a1 tombstones 0")


@pytest.mark.thorough
def test_a_database_collects_tombstones_once_one_node_has_given_up_a_datacenter() -> None:
    deleted_behind_a_cut("disk").then("accept-loss a1; wait 11; expect-info b1 tombstones 0")


@pytest.mark.thorough
@pytest.mark.parametrize("how", ["wiped", "added"])
def test_nodes_with_new_data_keep_the_writes_of_a_deleted_datacenter(how: str) -> None:
    near = "a1 a2 b1 b2"
    first = near if how == "wiped" else "a1 b1"
    renewed = "; ".join(
        f"kill {name}; {f'wipe {name}' * (how == 'wiped')}; start; wait 3" for name in first.split()
    )
    story = check("wait 4; isolate x1; end", nodes=f"{first} x1", settings=COLLECTING)

    write_far_away(story).then(f"""
        edit {first}; restart {first}; wait 5; edit {near}; isolate x1; {renewed}
        delete-beside a1; wait 8
        heal; edit {near} x1; restart; wait 5
    """)

    assert_far_writes_stay(story)
