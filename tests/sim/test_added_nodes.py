"""A node that is added to a rack in `[[nodes]]` owns nothing before it has copied its slots."""

import pytest

from trio_dynomite.testing.stories.checker import check

SIX = "a1 a2 b1 b2 c1 c2"
MUST_RESTART = "must restart with this node in [[nodes]]"


def test_an_added_node_copies_from_a_node_that_starts_with_it() -> None:
    check("wait 1; kill; edit a1 a2; start; expect-ready a2; end", nodes="a1")


@pytest.mark.thorough
def test_an_added_node_waits_for_a_node_that_runs_with_the_old_file() -> None:
    check(
        f"""
        wait 2; edit a1 a2 a3; kill a1; start a3 a1; wait 5; expect-waiting a3 {MUST_RESTART} (a2)
        kill a2; wait 3; expect-waiting a3
        """,
        nodes="a1 a2",
    )


@pytest.mark.thorough
@pytest.mark.parametrize("restart", ["", "kill; start a3 a1; wait 5"])
def test_an_added_node_waits_for_a_stopped_node_that_it_has_never_met(restart: str) -> None:
    check(
        f"wait 2; kill; edit a1 a2 a3; start a3 a1; wait 5; {restart}; expect-waiting a3 start one of a2",
        nodes="a1 a2",
    )


@pytest.mark.thorough
def test_an_added_node_waits_if_only_a_node_of_another_rack_shows_that_the_cluster_is_older() -> None:
    story = check(f"wait 2; kill; start a1; edit {SIX}; start a2 b2 c2; wait 5; end")

    story.then(f"expect-waiting c2 {MUST_RESTART} (a1)")
    assert "accept-loss" not in story.stage.cluster.why_not_ready("c2")
    assert not any(map(story.stage.cluster.accepts_clients, ["a2", "b2", "c2"]))


@pytest.mark.thorough
def test_nodes_in_memory_keep_the_keys_of_added_nodes_while_they_restart_in_turn() -> None:
    check(
        f"""
        wait 2; edit {SIX}; start a2 b2 c2; write a1; wait 0.2
        expect-waiting a2; restart a1; wait 5
        expect-waiting a2; restart b1; wait 5
        expect-waiting a2; restart c1; wait 5; read a2; end
        """,
        storage="memory",
    )


@pytest.mark.thorough
@pytest.mark.parametrize("restart", ["", "restart a2 b2 c2; wait 5"])
def test_the_ring_stays_until_all_nodes_have_restarted_with_the_new_list(restart: str) -> None:
    story = check(f"wait 2; edit {SIX}; start a2 b2 c2; restart a1; wait 5; {restart}; end")
    cluster, locks = story.stage.cluster, [f"lock:{number}" for number in range(8)]
    assert cluster.why_not_ready("a2") == f"other nodes {MUST_RESTART} (b1, c1)"

    old, new = (cluster.ask_each(name, [f"SET {lock} v NX" for lock in locks]) for name in ("b1", "a1"))

    assert (old, new) == (["OK"] * len(locks), [None] * len(locks))
    assert {cluster.info(name)["ring"] for name in ("a1", "b1")} == {cluster.info("c1")["ring"]}
    story.then("restart b1 c1; expect-ready a2 b2 c2; settle")
    assert cluster.ask("a2", ["EXISTS", *locks]) == len(locks)
    assert {cluster.info(name)["ranges_changing"] for name in cluster.nodes} == {"0"}


@pytest.mark.thorough
@pytest.mark.parametrize(("storage", "partitioner"), [("memory", "murmur"), ("disk", "slots")])
def test_restarts_in_turn_with_a_longer_list_fail_no_request(storage: str, partitioner: str) -> None:
    in_turn = "; ".join(f"drain {name}; stop {name}; start {name}; wait 1" for name in ("a1", "b1", "c1"))
    story = check(
        f"load 0.03; edit {SIX}; start a2 b2 c2; wait 1; {in_turn}; end",
        storage=storage,
        settings={"cluster.partitioner": partitioner},
    )

    assert not [error for impact in story.stage.impacts for error in impact.errors]
    assert story.then("expect-ready a2 b2 c2; settle").stage.cluster.stored_keys("a2")


@pytest.mark.thorough
def test_added_nodes_make_no_quorum_with_a_replica_that_has_missed_writes() -> None:
    check(f"""
        wait 2; kill c1; wait 2; write a1; wait 2; kill; edit {SIX}
        start c1; wait 5; restart c1; wait 5; start a2 b2 c2; wait 5; expect-waiting a2; expect-refused c1
        start a1; wait 5; expect-ready a2; read a2; end
    """)


def test_an_added_node_that_starts_first_waits_for_the_older_one() -> None:
    check(
        "kill; edit a1 a2; start a2; wait 6; expect-waiting a2 a1; start a1; expect-ready a1 a2", nodes="a1"
    )


@pytest.mark.sampled
@pytest.mark.parametrize("edited", ["a1", "a1 b1"])
def test_an_undone_edit_whose_added_nodes_have_never_run_blocks_no_cold_start(edited: str) -> None:
    check(f"""
        wait 2; kill; set consistency.write DC_QUORUM; edit a1 a2 b1 b2 c1; start {edited}; wait 5
        kill; edit a1 b1 c1; start; wait 5; expect-ready c1; end
    """)


@pytest.mark.thorough
@pytest.mark.parametrize("seed", [2, 3])
def test_a_replica_that_lost_writes_copies_the_slots_that_its_former_partner_gives_up(seed: int) -> None:
    """No hints are kept for a1."""
    steps = "wait 2; kill a1; wait 2; write b1 string counter; wait 0.2; expect-info c1 hints 0; kill; end"
    story = check(steps, settings={"hints.max_window": 0.1}, seed=seed)
    cluster = story.stage.cluster
    written = cluster.stored_keys("b1")

    story.then("wipe b1; edit a1 b1 c1 c2; start a1 b1 c2; wait 5; restart b1; wait 5; start c1; wait 5")

    assert cluster.stored_keys("b1") == written


@pytest.mark.thorough
def test_write_of_unknown_outcome_is_not_rolled_back_with_one_that_another_replica_has_lost() -> None:
    check(f"""
        wait 2; kill c1; wait 2; write b1; wait 0.2; isolate a1; try-write b1; wait 1
        kill a1; heal; wipe a1; edit {SIX}; start; wait 5; restart b1; wait 5; read a1; end
    """)


@pytest.mark.thorough
def test_a_node_with_seeds_waits_for_the_stopped_owner_of_its_token() -> None:
    check(
        """
        kill a2; add a3 tokens=(30,); start a3; wait 6
        expect-waiting a3 finds no node that serves slot 11: start one of a2
        """,
        nodes="a1 a2",
        seeds="a1",
        settings={"nodes.a1.tokens": (10,), "nodes.a2.tokens": (40,)},
    )
