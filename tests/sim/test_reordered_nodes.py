"""A node whose place in `[[nodes]]` has changed serves its old ranges until it has copied the new ones."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import Outcome, check

COLLECTING = {"repair.interval": 2.0, "repair.tombstone_grace": 0.5}
SIX = "a1 a2 b1 b2 c1 c2"
RINGS = [("a1 a2", "slots"), ("a1 a2", "murmur"), (SIX, "slots"), (SIX, "murmur")]
MOVED_AFTER_A_BACKUP = "backup old a1; kill; edit a2 a1; start; wait 10; kill; restore old a1"


@pytest.mark.sampled
@pytest.mark.parametrize(("nodes", "partitioner"), RINGS)
def test_reordered_nodes_exchange_their_ranges(nodes: str, partitioner: str) -> None:
    reordered = " ".join(reversed(nodes.split()))
    settings = {"cluster.partitioner": partitioner}
    story = check("end", nodes=nodes, settings=settings)
    keys = story.stage.cluster.stored_keys("a1")

    story.then(f"kill; edit {reordered}; start; expect-ready a1; settle; wait 2")

    assert story.stage.cluster.stored_keys("a2") == keys


def test_a_slot_that_a_token_divides_is_learned_by_the_owner_of_its_other_part() -> None:
    check("kill; edit a3 a1 a2; start", nodes="a1 a2 a3", settings={"cluster.partitioner": "murmur"})


@pytest.mark.sampled
@pytest.mark.parametrize(("nodes", "partitioner"), RINGS)
def test_nodes_with_swapped_disks_copy_their_ranges_before_they_serve(nodes: str, partitioner: str) -> None:
    story = check(
        "stop; end", nodes=nodes, storage="snapshots", settings={"cluster.partitioner": partitioner}
    )
    cluster = story.stage.cluster
    disks = [cluster.back_up(name) for name in cluster.nodes]
    for at, name in enumerate(cluster.nodes):
        cluster.restore(name, disks[at ^ 1])

    story.then("start; wait 3")
    if "b1" in nodes:  # no replica of any range has its former disk
        cluster.admin("a1", "/api/accept-loss")

    story.then("wait 1; expect-ready a1")


def test_a_copy_of_another_nodes_disk_is_not_taken_for_a_swap() -> None:
    story = check("stop; end", nodes="a1 a2", storage="snapshots")
    story.stage.cluster.restore("a1", story.stage.cluster.back_up("a2"))

    story.then("""
        start; wait 5; expect-waiting a1 this node has the data of a2, which has no records of them
        accept-loss a1; wait 4; expect-keys a1 some
    """)


def test_nodes_are_reordered_one_restart_after_the_other() -> None:
    check(
        """
        edit a2 a1; restart a1; wait 4; expect-info a1 state NORMAL
        restart a2; wait 4; expect-ready a2 a1; end
        """,
        nodes="a1 a2",
    )


def test_a_node_keeps_its_range_while_the_previous_owner_of_its_new_one_is_down() -> None:
    story = check("end", nodes="a1 a2")
    cluster = story.stage.cluster
    own = [key for key in cluster.stored_keys("a1") if cluster.ask("a1", f"EXISTS {key}")]
    story.then("kill; edit a2 a1")

    for start in ("start", "restart"):
        story.then(f"{start} a1; wait 11; expect-problem a1 move_stuck")
        assert cluster.ask("a1", ["EXISTS", *own]) == len(own)

    story.then("settle")


@pytest.mark.sampled
@pytest.mark.parametrize("is_undone", [False, True])
def test_a_range_that_has_moved_between_two_backups_needs_an_accepted_loss(is_undone: bool) -> None:
    lacks = "start; wait 5; expect-waiting a1 from before their move (a2)"
    check(
        f"""
        {MOVED_AFTER_A_BACKUP}; {lacks}; {f"kill; edit a1 a2; {lacks}" if is_undone else ""}
        accept-loss a1; wait 8; expect-keys a1 some; end
        """,
        nodes="a1 a2",
    )


@pytest.mark.thorough
@pytest.mark.parametrize("restarted", ["", "a3", "a1 a2 a3"])
def test_an_added_node_waits_for_a_range_that_its_restored_previous_owner_lacks(restarted: str) -> None:
    before_its_first_snapshot = f"kill {restarted}; wipe a3; start; wait 10" if restarted else ""
    check(
        f"""
        {MOVED_AFTER_A_BACKUP}; edit a2 a1 a3; start; wait 10; {before_its_first_snapshot}; wait 3
        expect-waiting a3 see `status` about a1; expect-waiting a1 from before their move; end
        """,
        nodes="a1 a2",
    )


def test_a_wiped_previous_owner_is_no_source() -> None:
    check(
        """
        kill; wipe a1; edit a2 a1 b1; start a2; wait 5; start a1; wait 5
        expect-waiting a1 b1 must answer; start b1; expect-ready a1 a2
        """,
        nodes="a1 a2 b1",
    )


def test_a_rack_switches_only_when_all_its_new_owners_have_copied() -> None:
    story = check("kill; edit a3 a1 a2; start a1 a2; wait 8; end", nodes="a1 a2 a3")
    cluster = story.stage.cluster

    assert cluster.ask("a1", "SET {c} v", level="DC_ONE") == "OK"
    assert cluster.replicas("a1", "{c}") == ["a1"]

    story.then("settle")
    assert (cluster.replicas("a1", "{c}"), cluster.ask("a1", "GET {c}")) == (["a3"], "v")


@pytest.mark.thorough
@pytest.mark.parametrize("restart", ["", "restart a1 a3; wait 5"])
def test_a_node_that_was_down_during_two_edits_gets_its_slots_from_their_last_owners(restart: str) -> None:
    check(
        f"""
        wait 2; kill; edit a2 a1 a3; start a1 a2; wait 12
        kill; edit a3 a2 a1; start a1; wait 12
        start a3; wait 5; {restart}; try-read a1 a3
        """,
        nodes="a1 a2 a3",
        settings=COLLECTING,
    )


@pytest.mark.thorough
def test_a_replica_that_was_down_during_an_undone_edit_makes_no_quorum_without_its_writes() -> None:
    check(
        """
        wait 2; kill; edit a1 b1 c3 c2 c1; start b1 c3 c2 c1; wait 6; write b1 string counter
        kill; edit a1 b1 c1 c2 c3; start a1; wait 5; start c1; wait 5; try-read a1
        """,
        nodes="a1 b1 c1 c2 c3",
    )


@pytest.mark.thorough
def test_replicas_that_were_down_during_an_edit_make_no_quorum_without_its_writes() -> None:
    story = check(
        """
        wait 2; kill; edit a2 a1 a3 b1 c1; start a1 a2 c1; wait 6; try-write a1
        kill; edit a3 a2 a1 b1 c1; start a3 a1 b1; wait 8; try-read
        """,
        nodes="a1 a2 a3 b1 c1",
    )

    assert story.stage.cluster.ask("a1", "DBSIZE") > 16, "some of the writes were acknowledged"


@pytest.mark.thorough
@pytest.mark.parametrize("edited", ["a2 a1 b1 b2 c1 c2", "a1 a2 b2 b1 c1 c2"])
def test_replica_that_lost_writes_is_not_the_only_source_of_a_moving_range(edited: str) -> None:
    check(
        f"""
        wait 2; backup old a1; kill c1; wait 2; write a1; wait 2; kill; restore old a1
        edit {edited}; start a1 a2 b2 c1 c2; wait 10
        load 0.01; wait 1.5; load inf; start b1; wait 3
        """,
        nodes=SIX,
    )


def from_before_two_edits(command: str) -> tuple[Outcome, list[str]]:
    """a2 has its first data. The first edit gave the returned keys to a3, which ran a command on each."""
    steps = "wait 6; expect-info a2 tombstones 0; backup old a2; kill; edit a1 a3 a2; start; wait 5; end"
    story = check(steps, nodes="a1 a2", settings=COLLECTING)
    cluster = story.stage.cluster
    moved = sorted(cluster.stored_keys("a3"))
    assert set(cluster.ask_each("a1", [command.format(key) for key in moved])) in ({"OK"}, {1})
    return story.then("wait 5; kill; restore old a2; edit a1 a3 a2 a4"), moved


@pytest.mark.thorough
def test_an_older_copy_waits_for_the_node_that_had_its_slots_in_between() -> None:
    story, moved = from_before_two_edits("SET {} new")

    story.then("""
        start a1 a2 a4; wait 5
    """)
    cluster = story.stage.cluster
    replies = cluster.ask_each("a1", [f"GET {key}" for key in moved], level="DC_ONE")
    assert {reply.split()[0] for reply in replies} == {"NOREPLICAS"}

    story.then("start a3; wait 10")

    assert set(cluster.ask("a2", ["MGET", *moved], level="DC_ONE")) == {"new"}


@pytest.mark.thorough
def test_an_older_copy_that_starts_first_loses_the_keys_that_were_deleted_in_between() -> None:
    story, moved = from_before_two_edits("DEL {}")

    cluster = story.then("start a2; wait 5; start; wait 10").stage.cluster

    assert ["a2"] in [cluster.replicas("a2", key) for key in moved]
    assert cluster.ask("a2", ["EXISTS", *moved], level="DC_ONE") == 0


def test_an_empty_cluster_serves_after_one_wrong_file_was_corrected() -> None:
    cluster = SimCluster("a1 a2", storage="disk")
    cluster.edit("a2 a1", on="a1")
    for name in ("a2", "a1"):
        cluster.start(name)
        cluster.wait(5)

    cluster.kill("a1")
    cluster.edit("a1 a2")
    cluster.start("a1")

    cluster.wait_until(lambda: not cluster.why_not_ready("a1"), within_s=5)
    assert cluster.ask_each("a1", ["GET a", "GET b"], level="DC_ONE") == [None, None]


@pytest.mark.parametrize(("nodes", "serves"), [("a1 b1", False), ("a1 a2", True)])
def test_a_copy_of_a_cluster_under_another_name_serves_only_with_all_its_ranges(
    nodes: str, serves: bool
) -> None:
    expected = "expect-ready a1" if serves else "expect-problem a1 replicas_deleted"
    check(f"kill; edit {nodes}; set cluster.name copy; start; wait 5; {expected}; end", nodes="a1 a2 b1 b2")
