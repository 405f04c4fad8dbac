"""Nodes in memory remember which of their replicas have a disk, and wait for these after a full stop."""

import pytest

from trio_dynomite.testing.stories.checker import Outcome, check

SEEDS = "a1 b1 c1"
SILENT = "must answer"


def with_disks(racks: str, steps: str, **setup: object) -> Outcome:
    """Play a story in which only these racks have disks. It begins when the cluster has its id."""
    return check(f"wait 3; {steps}; end", storage="memory", racks=dict.fromkeys(racks, "disk"), **setup)


def waiting(names: str, reason: str = "") -> str:
    return "; ".join(f"expect-waiting {name} {reason}" for name in names.split())


@pytest.mark.thorough
def test_a_replica_in_memory_waits_for_a_stopped_one_with_a_disk_that_its_file_does_not_list() -> None:
    with_disks(
        "c",
        """
        pause b1; wait 3; write a1 string; wait 0.2; kill c1 a1; resume b1; start a1; wait 6
        expect-refused a1 NOREPLICAS; expect-refused b1 NOREPLICAS
        start c1; wait 3; read a1
        """,
        seeds=SEEDS,
    )


@pytest.mark.thorough
@pytest.mark.parametrize(("racks", "first"), [("c", "a1"), ("c", "a1 b1"), ("bc", "a1")])
def test_nodes_in_memory_wait_for_those_with_disks_after_a_full_stop(racks: str, first: str) -> None:
    steps = f"kill; start {first}; wait 10; {waiting(first, SILENT)}; start; wait 5; read a1"
    with_disks(racks, steps, seeds=SEEDS)


@pytest.mark.sampled
@pytest.mark.parametrize("edit", ["", "edit a1 b1"], ids=["down", "deleted"])
def test_listed_nodes_in_memory_wait_for_the_only_disk_until_the_loss_is_accepted(edit: str) -> None:
    starts = "start a1; wait 4; start b1; wait 4" if edit else "start a1 b1; wait 10"
    with_disks(
        "c",
        f"""
        kill; {edit}; {starts}; expect-waiting a1 c1 {SILENT}
        accept-loss a1; wait 6; expect-keys b1 none DC_QUORUM
        """,
    )


@pytest.mark.thorough
@pytest.mark.parametrize("earlier_run", ["", "start a1; wait 4; kill a1"])
def test_a_node_in_memory_tells_added_nodes_of_the_former_ones_with_disks(earlier_run: str) -> None:
    with_disks(
        "bc",
        f"""
        kill; edit a1 a2 b1 b2 c1; change-storage b2 memory; {earlier_run}
        start a1 a2 b2; wait 8; {waiting("a1 a2 b2")}
        start b1 c1; wait 8; read b2
        """,
    )


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("first", "second", "racks"), [("a1 b1", "d1", "c"), ("a1 b1", "d1", "cd"), ("d1", "a1 b1", "cd")]
)
def test_a_new_rack_does_not_end_the_wait_for_a_stopped_disk(first: str, second: str, racks: str) -> None:
    all_wait = waiting("a1 b1 d1")
    with_disks(
        racks,
        f"""
        kill; add d1; start {first}; wait 4; start {second}; wait 8
        {all_wait}; restart a1 b1; wait 5; {all_wait}; restart d1; wait 5; {all_wait}; restart; wait 5
        start c1; wait 8; read d1
        """,
        seeds=SEEDS,
    )


@pytest.mark.thorough
def test_a_new_node_in_memory_that_has_begun_as_a_cache_makes_no_quorum_without_the_disk() -> None:
    with_disks(
        "c",
        """
        kill; add d1; start d1; wait 4; start a1 b1; wait 8
        expect-refused a1 c1 must answer; expect-refused d1 NOREPLICAS; start c1; wait 8; read d1
        """,
        seeds=SEEDS,
    )


@pytest.mark.sampled
@pytest.mark.parametrize("edited", ["a1 b2 b1", "a1 b2"])
@pytest.mark.parametrize("gap_s", [0, 4])
def test_nodes_wait_for_the_previous_replica_with_a_disk_and_not_the_one_in_memory(
    edited: str, gap_s: float
) -> None:
    steps = (
        f"kill; edit {edited}; start b2; wait {gap_s}; start a1; wait 8; expect-waiting a1 b1; try-read b2"
    )
    with_disks("b", steps, nodes="a1 b1 b2")


@pytest.mark.sampled
@pytest.mark.parametrize("restart", ["", "restart; wait 6"])
def test_a_node_that_gets_a_disk_in_a_full_stop_still_waits_for_the_others(restart: str) -> None:
    with_disks(
        "c",
        f"""
        kill; change-storage a1 disk in-place; change-storage b1 disk in-place
        start a1 b1; wait 6; {restart}; expect-waiting a1 c1 {SILENT}
        """,
        seeds=SEEDS,
    )


def test_a_node_in_memory_keeps_its_ring_although_its_list_is_wrong() -> None:
    story = check("change-storage a2 memory; start; settle; wait 3; end", nodes="a1 a2", is_cold=True)
    cluster = story.stage.cluster
    cluster.add("a3", storage="memory")
    cluster.edit("a2 a3", on="a2")
    story.then("restart a2; wait 5; expect-keys a2 some")

    cluster.edit("a1 a2", on="a2")

    story.then("restart a2; wait 5; expect-keys a2 some")


@pytest.mark.thorough
def test_nodes_in_memory_that_have_copied_their_previous_ranges_again_are_a_source() -> None:
    with_disks("c", "edit a1 a2 b1 b2; start a2 b2; wait 4; restart a1; wait 6; restart b1; wait 6; read a2")


@pytest.mark.thorough
@pytest.mark.parametrize("change", ["", "change-storage a1 disk in-place; change-storage a2 disk in-place"])
def test_a_node_that_has_lost_its_range_waits_for_the_deleted_replica_after_restarts(change: str) -> None:
    restarts = "; ".join(
        f"restart {name}; wait 5; expect-waiting a1 b1; try-read" for name in ("b2", "a1", "a2", "b2")
    )
    with_disks("b", f"kill; edit a2 a1 b2; {change}; start; wait 6; {restarts}", nodes="a1 a2 b1 b2")


@pytest.mark.sampled
@pytest.mark.parametrize("restart", ["", "restart c2; wait 5"])
def test_an_added_disk_that_starts_first_does_not_stand_in_for_the_only_one(restart: str) -> None:
    with_disks(
        "c",
        f"""
        kill; edit a1 b1 c1 c2; start c2; wait 4; {restart}; expect-waiting c2
        start a1 b1; wait 5; {waiting("a1 b1", "c1")}; expect-waiting c2; start c1; expect-ready c2
        """,
    )


def test_a_node_does_not_say_that_it_waits_for_a_replica_that_it_copies_from() -> None:
    cluster = with_disks("c", "kill; start a1; wait 5; expect-waiting a1 c1; start c1").stage.cluster
    reasons, states = set(), len(cluster.logged("node.state", "a1"))

    while reason := cluster.why_not_ready("a1"):
        assert cluster.now_s < 20
        if len(cluster.logged("node.state", "a1")) > states:  # it has begun to copy
            reasons.add(reason)
        cluster.wait(0.001)

    assert reasons
    assert not [reason for reason in reasons if "c1" in reason]


def test_listed_nodes_in_memory_learn_that_a_peer_has_got_a_disk() -> None:
    check(
        f"""
        kill c1; change-storage c1 disk; start c1; wait 3
        kill; start a1 b1; wait 8; expect-waiting a1 c1 {SILENT}; end
        """,
        storage="memory",
    )


def test_nodes_in_memory_forget_their_cluster_when_the_last_disk_has_left() -> None:
    story = with_disks("c", "kill c1; wait 3", seeds=SEEDS)
    assert story.stage.cluster.ask("a1", "CLUSTER FORGET c1 FORCE") == "OK"

    story.then("wait 1; kill; start b1; wait 6; expect-keys b1 none")
