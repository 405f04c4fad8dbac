"""Added racks could make a quorum of their own, so they count only when they have all acknowledged writes."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

FIVE = "a1 b1 c1 d1 e1"
SEEDS = "a1 b1 c1"
NO_SEEDS_NEEDED = {"cluster.seeds": ""}
"""Members may join, and each file lists them all."""
WITH_AND_WITHOUT_SEEDS = pytest.mark.parametrize("settings", [{}, NO_SEEDS_NEEDED], ids=["listed", "seeds"])
QUORUM_WRITES = {"consistency.write": "DC_QUORUM", "repair.interval": 2.0, "repair.tombstone_grace": 0.3}
A1_MISSES_WRITES = "wait 2; kill a1; wait 1; write b1 string; kill"
ONLY_B1_HAS_WRITES = "kill c1; wait 1; write b1 string; kill; wipe a1"
WAITING_FOR_B1 = f"wait 2; {ONLY_B1_HAS_WRITES}; edit {FIVE}; start a1 c1 d1 e1; wait 15"


def refused(names: str) -> str:
    return "; ".join(f"expect-refused {name}" for name in names.split())


def waiting_for_b1_and_c1(added: str) -> SimCluster:
    steps = f"{A1_MISSES_WRITES}; edit a1 b1 c1 {added}; set cluster.seeds ''; start a1 {added}; wait 8; end"
    return check(steps, settings=QUORUM_WRITES).stage.cluster


@pytest.mark.thorough
@pytest.mark.parametrize("before_seeds", ["", "start a1 d1 e1; wait 5; kill"])
def test_added_racks_with_seeds_make_no_quorum_without_the_former_one(before_seeds: str) -> None:
    check(
        f"""
        {A1_MISSES_WRITES}; edit {FIVE}; {before_seeds}; set cluster.seeds ''
        start a1 d1 e1; wait 5; {refused("a1 d1 e1")}
        start b1 c1; wait 5; read a1 d1 e1; end
        """,
        settings=QUORUM_WRITES,
    )


@pytest.mark.thorough
@pytest.mark.parametrize(
    "starts",
    ["start a1 d1 e1", "start a1; wait 5; start d1 e1", "start a1; wait 5; start d1 e1; wait 8; restart a1"],
)
def test_racks_that_only_their_own_file_adds_wait_for_the_previous_quorum(starts: str) -> None:
    story = check(f"{A1_MISSES_WRITES}; edit {FIVE}; set cluster.seeds ''; end", settings=QUORUM_WRITES)
    story.stage.cluster.edit("a1 b1 c1", on="a1 b1 c1")

    story.then(f"{starts}; wait 8; {refused('a1 d1 e1')}; start b1 c1; wait 5; read a1 d1 e1")


@pytest.mark.thorough
@pytest.mark.parametrize("join_s", [None, 0.0, 0.3, 5.0], ids=lambda join_s: f"joined {join_s} s before")
def test_a_rack_that_joins_in_memory_makes_no_quorum_with_a_replica_that_lost_writes(join_s) -> None:
    early, late = f"heal; cut a1 b1 one-way; start d1; wait {join_s}", "start d1; wait 6"
    story = check(
        "wait 2; isolate b1; wait 4; write a1 string; wait 0.2; pause c1; edit a1 b1 c1 d1; end",
        storage="memory",
        settings=NO_SEEDS_NEEDED,
    )
    story.stage.cluster.edit("a1 b1 c1", on="a1 b1 c1")

    story.then(f"""
        {"" if join_s is None else early}; kill a1; heal; start a1; wait 6; {late if join_s is None else ""}
        try-read; resume c1; wait 5; read d1
    """)


@pytest.mark.thorough
@pytest.mark.parametrize(
    "starts",
    [
        "start a1; wait 1; start d1; wait 1",
        "start a1 d1 e1",
        "start a1; wait 6; start d1 e1; wait 6",
        "start d1; wait 4; start e1; wait 4; start a1; wait 4",
        "start d1 e1 a1",
    ],
)
def test_racks_that_join_in_any_order_make_no_quorum_without_lost_writes(starts: str) -> None:
    check(
        f"""
        pause b1; wait 3; write a1 string; wait 0.2; pause c1; kill a1; resume b1
        add d1; add e1; {starts}; wait 6; try-read
        resume c1; wait 3; read b1; end
        """,
        storage="memory",
        seeds=SEEDS,
    )


@pytest.mark.thorough
def test_racks_join_when_the_voters_that_have_died_in_memory_are_forgotten() -> None:
    story = check(
        "kill a1 b1; wait 2; add d1; add e1; start d1 e1; wait 12; expect-waiting d1 start a1, b1; end",
        storage="memory",
        seeds=SEEDS,
    )

    story.then("forget a1; forget b1; expect-ready d1 e1; read d1; write e1")


@pytest.mark.sampled
@pytest.mark.parametrize("added", ["d1", "d1 e1"])
def test_added_racks_do_not_let_the_previous_quorum_be_forgotten(added: str) -> None:
    cluster = waiting_for_b1_and_c1(added)

    assert list(filter(cluster.accepts_clients, cluster.running)) == ["a1"]
    assert "start b1 or c1" in cluster.ask("a1", "CLUSTER FORGET b1")


@pytest.mark.thorough
def test_a_node_of_another_datacenter_does_not_let_the_previous_quorum_be_forgotten() -> None:
    story = check(
        f"kill x1; {A1_MISSES_WRITES}; edit {FIVE} x1; start a1 d1 e1 x1; wait 8; end",
        nodes="a1 b1 c1 x1",
        settings=NO_SEEDS_NEEDED,
    )

    assert "start b1 or c1" in story.stage.cluster.ask("x1", "CLUSTER FORGET b1")


@pytest.mark.thorough
def test_a_replica_that_lost_writes_does_not_let_the_last_writer_be_forgotten() -> None:
    cluster = check(f"{WAITING_FOR_B1}; end", settings=NO_SEEDS_NEEDED).stage.cluster

    for name in ("a1", "c1"):
        assert "may have acknowledged writes" in cluster.ask(name, "CLUSTER FORGET b1")


@pytest.mark.thorough
def test_the_first_map_waits_for_the_previous_quorum_that_it_removes() -> None:
    cluster = waiting_for_b1_and_c1("d1 e1")

    reply = cluster.admin("a1", "/api/plan", remove="b1,c1", whole_racks=True)

    assert reply["error"].startswith("a change of the ring needs a majority of a1, b1, c1: start b1, c1")


@pytest.mark.thorough
def test_the_removal_of_the_last_writer_waits_for_it() -> None:
    story = check(f"{WAITING_FOR_B1}; end", settings=NO_SEEDS_NEEDED)

    reply = story.stage.cluster.admin("a1", "/api/plan", remove="b1", whole_racks=True)

    assert "nodes that may lack data do not vote" in reply["error"]
    story.then(f"wait 8; {refused('a1 c1')}; start b1; wait 8; read a1")


@pytest.mark.thorough
@WITH_AND_WITHOUT_SEEDS
def test_replica_that_lost_writes_does_not_count_for_the_previous_quorum(settings: dict) -> None:
    check(
        f"{WAITING_FOR_B1}; {refused('a1 c1 d1 e1')}; start b1; wait 5; read a1 c1 d1 e1; end",
        settings=settings,
    )


@pytest.mark.thorough
def test_a_planned_rack_makes_no_quorum_with_a_replica_that_lost_writes() -> None:
    story = check("wait 2; end", settings=NO_SEEDS_NEEDED)
    cluster = story.stage.cluster
    assert "error" not in cluster.admin("a1", "/api/plan", rebalance=True)

    story.then(f"""
        wait 5; {ONLY_B1_HAS_WRITES}; edit a1 b1 c1 d1; start a1 c1 d1; wait 12
        expect-refused c1
    """)

    story.then("expect-waiting d1; expect-refused a1 b1 must answer; start b1; wait 5; read d1")
    assert "d1" in cluster.replicas("d1", "key")


@pytest.mark.thorough
@WITH_AND_WITHOUT_SEEDS
def test_added_replicas_read_a_drained_former_one(settings: dict) -> None:
    check(
        f"""
        wait 4; backup last a1; kill; restore last a1; edit {FIVE}; start b1 c1; wait 5; drain c1
        start a1; wait 5; start d1 e1; wait 5; expect-keys d1 all DC_QUORUM; expect-keys e1 all DC_QUORUM; end
        """,
        settings=settings,
    )


@pytest.mark.thorough
def test_a_wiped_replica_that_began_alone_learns_the_previous_quorum() -> None:
    check(f"""
        wait 2; kill c1; wait 2; write a1; wait 2; kill; wipe a1; edit {FIVE}
        start a1; wait 5; start c1 d1 e1; wait 5; expect-refused a1
        start b1; wait 5; read a1; end
    """)


@pytest.mark.thorough
def test_a_wiped_replica_that_meets_only_added_nodes_knows_that_it_has_lost_writes() -> None:
    check(f"""
        {A1_MISSES_WRITES}; wipe c1; edit {FIVE}; start a1 d1 e1; wait 5; kill a1
        start c1; wait 5; expect-refused c1; end
    """)


@pytest.mark.sampled
@WITH_AND_WITHOUT_SEEDS
def test_an_added_rack_writes_at_dc_one_beside_a_replica_that_lost_writes(settings: dict) -> None:
    steps = "wait 4; backup last a1; kill; restore last a1; edit a1 b1 c1; start a1 c1; wait 8; end"
    story = check(steps, nodes="a1 b1", settings=settings)

    replies = story.stage.cluster.ask_each("a1", [f"SET {key} v" for key in range(20)], level="DC_ONE")

    assert set(replies) == {"OK"}
    story.then("expect-refused a1 NOREPLICAS; expect-waiting c1")


@pytest.mark.sampled
@WITH_AND_WITHOUT_SEEDS
def test_two_primaries_resolve_their_unknown_writes_after_a_rack_was_added(settings: dict) -> None:
    story = check("wait 4; isolate a1; end", nodes="a1 b1", settings=settings)
    cluster = story.stage.cluster
    for name in ("a1", "b1"):
        for key in range(20):
            cluster.connect(name).send(f"SET {key} v")

    story.then("wait 0.05; kill; heal; edit a1 b1 c1; start; wait 8; read c1; write c1")

    assert set(cluster.ask_each("c1", [f"SET {key} new" for key in range(20)])) == {"OK"}
    assert "writes_in_doubt" not in cluster.problems("c1")


@pytest.mark.thorough
def test_a_new_majority_founds_no_cluster_while_the_older_nodes_start() -> None:
    check(
        f"wait 6; kill; edit {FIVE}; start c1 d1 e1; wait 2; start a1 b1; wait 5; read c1; end",
        nodes="a1 b1",
    )


@pytest.mark.thorough
def test_a_new_rack_with_most_of_the_disks_begins_no_cluster() -> None:
    check(
        """
        wait 4; kill; edit a1 b1 c1 d1 d2; start d1 d2; wait 8; start a1 b1; wait 8
        expect-waiting a1; expect-waiting b1; expect-waiting d1; expect-waiting d2
        start c1; expect-ready d1; end
        """,
        racks={"a": "memory", "b": "memory"},
    )
