"""A node that is deleted from `[[nodes]]` stays an owner until others have its writes, or give them up."""

import pytest

from trio_dynomite.testing.stories.checker import check

QUORUM_WRITES = {"consistency.write": "DC_QUORUM"}
COLLECTING = {"repair.interval": 2.0, "repair.tombstone_grace": 0.3}
A1_MISSES_WRITES = "wait 2; kill a1; wait 1; write b1 string; kill"
FOUR = "a1 a2 b1 b2"
WITHOUT_A_RANGE = "kill a2 b2; edit a1 b1; wait 2"
NEEDED = "replicas_deleted"


def test_the_range_of_a_deleted_node_is_copied_from_another_rack() -> None:
    check("kill; edit a1 b1 b2; start; expect-ready a1", nodes=FOUR)


@pytest.mark.thorough
def test_nodes_in_memory_drop_a_node_one_restart_after_the_other() -> None:
    check(
        """
        kill c2; edit a1 b1 c1
        restart a1; expect-ready a1; restart b1; expect-ready b1; restart c1; expect-ready c1
        expect-keys c1 all DC_QUORUM; settle; expect-members a1 a1 b1 c1
        """,
        nodes="a1 b1 c1 c2",
        storage="memory",
    )


def test_the_deletion_of_the_only_replica_needs_an_accepted_loss() -> None:
    check(
        """
        kill; edit a1; start; wait 5; expect-problem a1 replicas_deleted; try-read a1
        accept-loss a1; wait 5; expect-members a1 a1; expect-keys a1 some; expect-no-problem a1 node_down; end
        """,
        nodes="a1 a2",
    )


def test_a_new_name_for_the_only_replica_needs_an_accepted_loss() -> None:
    check(
        """
        wait 2; kill; edit a1 a3; start; wait 5
        expect-waiting a3 start one of a2; expect-problem a3 replicas_deleted
        accept-loss a3; wait 8; expect-keys a3 some; end
        """,
        nodes="a1 a2",
    )


@pytest.mark.thorough
@pytest.mark.parametrize("storage", ["memory", "disk"])
def test_a_node_that_has_left_forwards_requests_also_after_the_others_restart(storage: str) -> None:
    in_turn = "; ".join(f"restart {name}; expect-ready {name}; wait 1" for name in ("a1", "b1", "c1"))
    story = check(
        f"edit a1 b1 c1; {in_turn}; wait 8; {in_turn}; wait 3; end", nodes="a1 a2 b1 c1", storage=storage
    )
    cluster = story.stage.cluster

    assert cluster.ask("a2", "SET key value") == "OK"
    assert cluster.problems("b1") == {"nodes_left": "a2 has left, and can be stopped"}


@pytest.mark.thorough
def test_a_new_name_for_one_of_two_replicas_copies_from_the_other() -> None:
    check("wait 2; kill; edit a1 a3 b1; start; wait 5; expect-ready a3; end", nodes="a1 a2 b1")


@pytest.mark.thorough
@pytest.mark.parametrize("storage", ["memory", "disk"])
@pytest.mark.parametrize("listed", ["a1 b1 c1", "a1 a2 b1 b2", "a1 b1 b2 c1 c2"])
def test_deleted_nodes_that_still_run_hand_their_keys_over(listed: str, storage: str) -> None:
    in_turn = "; ".join(f"restart {name}; expect-ready {name}; wait 1" for name in listed.split())
    story = check(f"edit {listed}; {in_turn}; wait 12; end", nodes="a1 a2 b1 b2 c1 c2", storage=storage)
    cluster = story.stage.cluster
    deleted = min(set(cluster.nodes) - set(listed.split()))

    assert cluster.why_not_ready(deleted).endswith("can be stopped")
    assert set(cluster.ask_each(deleted, [f"SET key:{number} v" for number in range(20)])) == {"OK"}
    assert cluster.problems("a1").keys() == {"nodes_left"}
    story.then(f"settle; expect-members a1 {listed}")


@pytest.mark.thorough
@pytest.mark.parametrize("storage", ["memory", "disk"])
def test_restarts_in_turn_without_all_replicas_of_a_range_need_an_accepted_loss(storage: str) -> None:
    """In memory, each node learns the ring from the other."""
    check(
        f"""
        {WITHOUT_A_RANGE}; restart a1; wait 4.5; expect-problem a1 {NEEDED}
        restart b1; wait 4.5; expect-problem b1 {NEEDED}; try-read a1 b1
        accept-loss a1; wait 8; expect-no-problem b1 {NEEDED}; expect-keys b1 some; end
        """,
        nodes=FOUR,
        storage=storage,
    )


@pytest.mark.thorough
def test_a_wiped_node_learns_of_deleted_replicas_and_remembers_them() -> None:
    check(
        f"""
        {WITHOUT_A_RANGE}; kill; wipe a1; start; wait 4.5; expect-problem a1 {NEEDED}
        kill; wipe b1; start; wait 8; expect-problem b1 {NEEDED}; try-read b1; end
        """,
        nodes=FOUR,
    )


@pytest.mark.parametrize(("nodes", "listed"), [("a1 b1", "b1"), ("a1 b1 c1 d1", "c1 d1")])
def test_deleted_voters_that_have_no_writes_of_their_own_need_no_accepted_loss(
    nodes: str, listed: str
) -> None:
    check(f"wait 2; kill; edit {listed}; start", nodes=nodes)


@pytest.mark.thorough
def test_one_wrong_file_deletes_no_node() -> None:
    story = check("wait 2; end")
    story.stage.cluster.edit("a1", on="a1")

    story.then("restart a1; wait 35; expect-members a1 a1 b1 c1; write a1; read b1")

    assert story.stage.cluster.info("a1")["ring"] == story.stage.cluster.info("b1")["ring"]
    assert "move_stuck" in story.stage.cluster.problems("b1")
    assert "rebalance" not in str(story.stage.cluster.status("b1")["problems"])


@pytest.mark.thorough
def test_a_node_with_the_new_list_does_not_wait_for_unknown_writes_of_the_previous_ring() -> None:
    steps = "kill a2; edit a1 b1 c1; restart a1; wait 5; isolate b1; end"
    story = check(steps, nodes="a1 a2 b1 c1", storage="memory")
    replies = story.stage.cluster.ask_each("c1", [f"SET key:{number} v" for number in range(40)])
    assert any(reply.startswith("UNKNOWN") for reply in replies)

    story.then("wait 1; heal; restart b1; wait 5; expect-info b1 state NORMAL")


@pytest.mark.thorough
def test_a_replica_that_may_lack_quorum_writes_waits_for_the_deleted_majority() -> None:
    check("""
        kill a1; wait 1; write b1 string; kill; set consistency.write DC_QUORUM
        edit a1 b1; start a1; wait 5
        edit a1; restart a1; wait 5; expect-refused a1; expect-problem a1 replicas_deleted
        edit a1 b1; kill; start; wait 5; read a1; end
    """)


@pytest.mark.thorough
def test_a_replica_that_serves_without_the_deleted_majority_reports_it_and_keeps_its_tombstones() -> None:
    check(
        f"""
        {A1_MISSES_WRITES}; edit a1; start; wait 5; expect-ready a1; wait 1
        restart a1; wait 5; expect-problem a1 replicas_deleted; delete-beside a1; wait 3
        edit a1 b1 c1; kill; start; wait 5; read a1; expect-no-problem a1; end
        """,
        settings=COLLECTING,
    )


def test_an_accepted_loss_ends_the_report_of_a_deleted_majority() -> None:
    check(
        f"""
        {A1_MISSES_WRITES}; edit a1; start; wait 5; expect-problem a1 replicas_deleted
        accept-loss a1; wait 4; restart a1; wait 5; expect-no-problem a1; end
        """,
        settings=COLLECTING,
    )


@pytest.mark.thorough
@pytest.mark.parametrize("collector", ["an added rack", "the memory limit"])
def test_no_collection_of_tombstones_drops_the_writes_of_the_deleted_majority(collector: str) -> None:
    has_rack = collector == "an added rack"
    begin = "edit a1 d1; start a1; wait 5; start d1; wait 5" if has_rack else "edit a1; start; wait 5"
    story = check(f"{A1_MISSES_WRITES}; {begin}; end", settings=COLLECTING)
    cluster = story.stage.cluster
    tags = [key.partition("}")[0] + "}" for key in sorted(cluster.stored_keys("b1")) if key.endswith(":s")]
    client = cluster.connect("a1", "DC_ONE")
    if not has_rack:
        assert client.ask("CONFIG SET maxmemory 100000 maxmemory-policy noeviction") == "OK"
    for number in range(300):
        assert client.ask(f"SET {tags[number % len(tags)]}{number} v PX 1") == "OK"

    story.then(f"wait 6; kill; edit a1 b1 c1 {'d1' * has_rack}; start; wait 8; read a1")


@pytest.mark.thorough
@pytest.mark.parametrize("starts_first", [False, True])
def test_added_replica_does_not_end_the_wait_for_a_deleted_majority(starts_first: bool) -> None:
    alone = "start d1; wait 5; expect-waiting d1; start a1; wait 5"
    check(
        f"""
        {A1_MISSES_WRITES}; edit a1 d1; backup last a1; restore last a1
        {alone if starts_first else "start; wait 5"}
        wait 3; expect-waiting d1; expect-refused a1; expect-problem a1 {NEEDED}
        accept-loss a1; wait 8; expect-keys d1 all DC_QUORUM; expect-no-problem d1 replicas_deleted; end
        """,
        settings=COLLECTING | QUORUM_WRITES,
    )


def test_an_accepted_loss_does_not_bring_deleted_nodes_back_with_seeds() -> None:
    check(
        f"""
        {A1_MISSES_WRITES}; edit a1 d1 e1; set cluster.seeds '' a1; set storage.accept_loss True a1
        start a1; wait 4; expect-members a1 a1 d1 e1; end
        """,
        settings=COLLECTING | QUORUM_WRITES,
    )


@pytest.mark.thorough
def test_a_backup_from_before_most_replicas_were_replaced_is_served() -> None:
    check(
        """
        wait 2; kill a1; wait 1; write b1 constant; kill; backup old a1
        edit a1 b1 d1; start; wait 5; kill; edit a1 d1 e1; start; wait 5
        kill a1; restore old a1; start a1; wait 5; expect-ready a1; end
        """,
        settings=COLLECTING | QUORUM_WRITES,
    )


@pytest.mark.thorough
def test_a_replica_that_lost_writes_copies_all_its_slots_from_a_node_with_the_former_list() -> None:
    """The keys of a2 wait for b1."""
    story = check("wait 2; backup old a1; kill c1; wait 2; end", nodes="a1 a2 b1 c1")
    cluster, keys = story.stage.cluster, [f"key:{number}" for number in range(40)]
    assert set(cluster.ask_each("a1", [f"SET {key} v" for key in keys])) == {"OK"}

    story.then("wait 2; kill a1 a2; restore old a1; edit a1 b1 c1; start a1 c1; wait 10")

    assert {"v", None}.intersection(cluster.ask_each("a1", [f"GET {key}" for key in keys])) == {"v"}


@pytest.mark.thorough
def test_a_deleted_datacenter_does_not_count_for_the_previous_ring() -> None:
    check("kill; edit a1 b1 c1; start a1 b1; wait 5; read a1; end", nodes="a1 b1 c1 x1 y1")


@pytest.mark.thorough
def test_deleted_racks_that_still_run_count_until_they_have_left() -> None:
    check(
        """
        edit a1 b1 c1; restart a1 b1; wait 5; write a1; read b1
        restart c1; wait 10; expect-waiting e1 can be stopped
        """,
        nodes="a1 b1 c1 d1 e1",
    )


def replaced(*lists: str) -> str:
    """The steps of a full stop for each list, after which all nodes serve."""
    return "; ".join(
        f"kill; edit {listed}; start; expect-ready {listed}; wait 3; read {listed}" for listed in lists
    )


@pytest.mark.thorough
@pytest.mark.parametrize("has_old_file", [False, True])
def test_edits_that_have_ended_block_no_later_one_while_a_node_is_down(has_old_file: bool) -> None:
    with_old_file = "edit a2 b1 c1 x1; start x1; wait 5; kill x1; edit a2 b2 c2 x1" if has_old_file else ""
    check(
        f"""
        wait 2; {replaced("a2 b1 c1 x1", "a2 b2 c1 x1", "a2 b2 c2 x1")}
        kill c2 x1; restart a2 b2; wait 5; {with_old_file}; start x1; wait 3
        read a2 b2; expect-info a2 ranges_changing 0; expect-info b2 ranges_changing 0
        kill; start; expect-ready a2 b2 c2; read a2; end
        """,
        nodes="a1 b1 c1 x1",
        settings=QUORUM_WRITES,
    )


@pytest.mark.thorough
@pytest.mark.parametrize("loss", ["restore old c1", "wipe c1"])
def test_an_outdated_node_makes_no_peer_wait_for_an_edit_that_has_ended(loss: str) -> None:
    story = check(
        f"wait 2; backup old c1; {replaced('a2 b1 c1')}; restart a2; wait 5; kill c1; {loss}; start c1; end",
        settings=QUORUM_WRITES,
    )
    cluster = story.stage.cluster
    client, end_s = cluster.connect("a2"), cluster.now_s + 1

    while cluster.now_s < end_s:
        assert "ranges_changing:0" in client.ask("INFO dynomite")
        cluster.wait(0.002)


@pytest.mark.thorough
def test_a_restarted_node_keeps_a_deleted_one_that_still_runs() -> None:
    story = check("wait 2; edit a1 b1 c1; restart a1 b1 c1; wait 10; end", nodes="a1 a2 b1 c1")
    cluster = story.stage.cluster
    downs = cluster.logged("peer.down", "a1")

    story.then("restart a1; wait 3; end")

    assert cluster.logged("peer.down", "a1") == downs
    assert not cluster.logged("peer.refused", "a1")
    assert set(cluster.ask_each("a2", [f"SET {key} v" for key in range(20)])) == {"OK"}


@pytest.mark.thorough
@pytest.mark.parametrize("seed", range(4))
def test_a_dead_node_of_two_racks_leaves_after_all_were_killed_under_load(seed: int) -> None:
    check("load; wait 0.5; kill; edit a1 b1 b2; start; expect-ready a1", nodes=FOUR, seed=seed)


@pytest.mark.thorough
def test_a_new_node_does_not_wait_for_a_dead_one_before_it_copies() -> None:
    story = check(
        "wait 2; kill a2; wait 2; edit a1 a3 b1 c1; end",
        nodes="a1 a2 b1 c1",
        settings={"timeouts.warm_up": 30.0},
    )
    story.stage.cluster.reload("a1 b1 c1")

    story.then("start a3; wait 8; end")

    assert story.stage.cluster.accepts_clients("a3")
