"""Nodes that are listed again with their old data neither miss nor undo the writes made without them."""

import pytest

from trio_dynomite.testing.stories.checker import Outcome, check

COLLECTING = {"repair.interval": 0.5, "repair.tombstone_grace": 0.3}
QUORUM_WRITES = {"consistency.write": "DC_QUORUM"}
FIVE, SIX = "a1 b1 c1 d1 e1", "a1 a2 b1 b2 c1 c2"
SILENT_S = 67
"""After a minute, a node that does not call counts as stopped. By this time, a round has ended as well."""
SLOWER = {"repair.interval": 2.0, "repair.tombstone_grace": 0.3, "timeouts.heartbeat": 0.4}
"""For the stories that wait so long."""
KEYS = [f"{{{tag}}}far" for tag in (701, 695, 325, 1459, 1676, 481, 0, 1, 2, 3)]
"""In the slots in which `delete-beside` leaves tombstones."""


def in_full_stops(*lists: str) -> str:
    return "; ".join(f"kill; edit {listed}; start; wait 5" for listed in lists)


def test_nodes_that_are_listed_again_wait_for_those_that_still_run_without_them() -> None:
    check(
        f"""
        {in_full_stops("a1 b1 b2 c1 c2", "a1 b1 c1 c2", "a1 b1 c1")}; write b1
        edit {SIX}; start a2 b2 c2; wait 5; try-read a2
        restart a1 b1 c1; wait 5; read a2; end
        """,
        nodes=SIX,
    )


def test_racks_that_are_listed_again_wait_for_the_former_quorum_that_a_restarted_node_names() -> None:
    check(
        f"""
        {in_full_stops("a1 b1 c1 e1", "a1 b1 c1")}; kill a1; wait 1; write b1 string; kill
        edit {FIVE}; start a1 d1 e1; wait 5; try-read d1 e1
        start b1; wait 2; expect-keys d1 all DC_QUORUM; read d1; end
        """,
        nodes=FIVE,
    )


def test_racks_listed_again_bring_no_deleted_key_back_if_they_share_a_tombstone_cutoff() -> None:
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


def test_deleted_nodes_that_run_on_refuse_quorums_once_most_racks_have_deleted_them() -> None:
    story = check("edit a1 b1 c1; restart a1; wait 5; end", nodes=SIX)
    cluster = story.stage.cluster
    reads = [f"EXISTS {key}" for key in sorted(cluster.stored_keys("c1") | cluster.stored_keys("c2"))]

    assert 1 in cluster.ask_each("c2", reads)
    story.then("restart b1; wait 5")
    assert not {0, 1} & set(cluster.ask_each("c2", reads))


def write_far_away(story: Outcome) -> Outcome:
    assert set(story.stage.cluster.ask_each("x1", [f"SET {key} v" for key in KEYS])) == {"OK"}
    return story.then("wait 0.2")


def assert_far_writes_stay(story: Outcome) -> None:
    for name in ("a1", "x1"):
        assert story.stage.cluster.ask_each(name, [f"GET {key}" for key in KEYS]) == ["v"] * len(KEYS)


@pytest.mark.parametrize(("near", "running_s"), [("a1", SILENT_S), ("a1 b1 c1", 8)])
def test_a_deleted_datacenter_that_runs_on_keeps_its_quorum_writes(near: str, running_s: float) -> None:
    """The cuts delay the next calls of its nodes."""
    nodes = f"{near} x1 y1 z1"
    story = check(f"edit {near}; restart {near}; wait 5; end", nodes=nodes, settings=SLOWER)

    write_far_away(story).then(f"""
        delete-beside a1; wait {running_s}
        cut x1 a1 one-way; cut y1 a1 one-way; cut z1 a1 one-way; restart a1; wait 5; heal
        expect-info a1 tombstones_held_by x1,y1,z1
        edit {nodes}; restart {near}; wait 10
    """)

    assert_far_writes_stay(story)


def test_tombstone_collection_by_a_remote_node_with_a_wrong_node_list_drops_no_write() -> None:
    story = check(
        "wait 4; edit a1; restart a1; wait 5; isolate a1; end", nodes="a1 x1 y1 z1", settings=SLOWER
    )

    write_far_away(story).then(f"""
        delete-beside a1; wait {SILENT_S}; expect-info a1 tombstones 0
        heal; edit a1 x1 y1 z1; restart a1; wait 5
    """)

    assert story.stage.cluster.ask("x1", ["EXISTS", *KEYS]) == len(KEYS)


def test_a_cache_keeps_no_tombstones_for_a_deleted_datacenter_that_has_stopped() -> None:
    check(
        f"""
        edit a1; restart a1; wait 5; delete-beside a1
        kill x1; wait {SILENT_S}; expect-info a1 tombstones 0; end
        """,
        nodes="a1 x1",
        storage="memory",
        settings=SLOWER,
    )


def deleted_behind_a_cut(storage: str) -> Outcome:
    """The far datacenter of a database takes writes behind a cut, and is deleted meanwhile."""
    settings = SLOWER | ({} if storage == "rocksdb" else QUORUM_WRITES)
    story = check("wait 4; isolate x1; end", nodes="a1 b1 x1", storage=storage, settings=settings)
    return write_far_away(story).then("edit a1 b1; restart a1 b1; wait 5; delete-beside a1")


@pytest.mark.parametrize("storage", ["disk", "rocksdb"])
def test_a_database_keeps_the_writes_of_a_deleted_datacenter_that_is_silent(storage: str) -> None:
    """An edit that is undone at once changes nothing."""
    story = deleted_behind_a_cut(storage).then(f"""
        wait 1; edit a1 b1 x1; restart a1 b1; wait 0.5; edit a1 b1; restart a1 b1
        wait {SILENT_S}; expect-info a1 tombstones_held_by x1
        heal; edit a1 b1 x1; restart; wait 5
    """)

    assert_far_writes_stay(story)
    story.then("wait 7; expect-info a1 tombstones 0")


def test_a_database_collects_tombstones_once_all_replicas_have_given_up_a_datacenter() -> None:
    deleted_behind_a_cut("disk").then("""
        accept-loss a1; wait 11; expect-info a1 tombstones_held_by b1
        accept-loss b1; wait 11; expect-info a1 tombstones 0
    """)


@pytest.mark.parametrize("how", ["wiped", "added"])
def test_nodes_with_new_data_keep_the_writes_of_a_deleted_datacenter(how: str) -> None:
    near = "a1 a2 b1 b2"
    first = near if how == "wiped" else "a1 b1"
    renewed = "; ".join(
        f"kill {name}; {f'wipe {name}' * (how == 'wiped')}; start; wait 3" for name in first.split()
    )
    story = check("wait 4; isolate x1; end", nodes=f"{first} x1", settings=SLOWER | QUORUM_WRITES)

    write_far_away(story).then(f"""
        edit {first}; restart {first}; wait 5; edit {near}; isolate x1; {renewed}
        delete-beside a1; wait {SILENT_S}
        heal; edit {near} x1; restart; wait 5
    """)

    assert_far_writes_stay(story)
