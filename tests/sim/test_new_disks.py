"""A member is a name and a disk. A new or older one counts after it has read every majority of replicas."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

SEEDS = "a1 b1 c1"
with_both_losses = pytest.mark.parametrize("loss", ["wipe", "restore old"], ids=["new", "older"])


def written_without(names: str) -> str:
    """All nodes are stopped, and these have missed the last writes. All have the backup `old`."""
    return f"backup old; kill {names}; wait 2; write a1; wait 0.2; kill"


@with_both_losses
def test_one_lost_disk_heals_without_an_operator(loss: str) -> None:
    check(f"{written_without('c1')}; {loss} b1; start; wait 3; kill a1; wait 2; read b1; write b1")


@pytest.mark.sampled("new")
@with_both_losses
@pytest.mark.parametrize("seeds", [None, SEEDS])
def test_a_lost_disk_lets_no_outdated_replica_write_at_any_moment(loss: str, seeds: str | None) -> None:
    story = check("backup old; kill c1; wait 2; end", seeds=seeds)
    cluster, replies = story.stage.cluster, list[str]()
    lock = cluster.key_of("c1", "lock")
    assert cluster.ask("a1", f"SET {lock} first NX") == "OK"
    story.then(f"kill; {loss} b1; start c1; wait 5; start b1")

    for _ in range(150):
        cluster.connect("c1").send(f"SET {lock} second NX", then=replies.extend)
        cluster.wait(0.002)

    story.then("wait 5; expect-refused b1 a1 must answer; start a1; wait 3")
    assert "OK" not in replies
    assert cluster.ask("c1", f"GET {lock}") == "first"


@with_both_losses
def test_with_five_racks_a_lost_disk_reads_three_replicas(loss: str) -> None:
    check(
        f"""
        {written_without("c1 d1")}; {loss} e1; start c1 d1 e1; wait 5
        expect-refused e1 a1, b1 must answer; expect-refused c1 NOREPLICAS
        start b1; wait 3; kill b1; wait 2; read e1
        """,
        nodes="a1 b1 c1 d1 e1",
    )


def test_with_five_racks_two_new_disks_heal_and_three_wait() -> None:
    check(
        """
        write; kill d1 e1; wipe d1 e1; start d1 e1; wait 4; read e1
        kill c1 d1 e1; wipe c1 d1 e1; start c1 d1 e1; wait 5
        expect-refused a1 NOREPLICAS; expect-refused e1 c1, d1, e1 must start with the former disk; end
        """,
        nodes="a1 b1 c1 d1 e1",
    )


def test_a_disk_that_was_only_unmounted_ends_the_wait() -> None:
    check("""
        kill c1; wait 2; write a1; stop; backup unmounted a1 b1; wipe a1 b1; start; wait 5
        expect-refused c1 NOREPLICAS; expect-refused a1 a1, b1 must start with the former disk
        kill a1 b1; restore unmounted a1 b1; start a1 b1; wait 5; read c1
    """)


def test_a_node_that_does_not_count_is_not_ready_if_it_writes_quorums() -> None:
    check(
        f"{written_without('c1')}; wipe b1; start b1 c1; wait 5; expect-waiting b1 a1 must answer",
        settings={"consistency.write": "DC_QUORUM"},
    )


@with_both_losses
def test_a_lost_disk_votes_only_when_it_counts(loss: str) -> None:
    story = check(f"rebalance; settle; backup old; kill a1 b1; {loss} b1; start b1; wait 5; end", seeds=SEEDS)
    cluster = story.stage.cluster
    plans = cluster.logged("plan.adopted")
    assert plans

    story.then("add c2 joins=True; start c2; wait 8")

    assert [line for line in cluster.logged("plan.adopted") if " c2 " not in line] == plans
    assert story.then("start a1; settle").stage.cluster.stored_keys("c2")


def test_slots_that_a_node_gets_without_a_move_wait_for_a_stopped_replica() -> None:
    story = check(
        "restart a1; wait 3; kill c1; wait 2; write b1; wait 0.2; kill a2 b1; start c1; wait 5; end",
        nodes="a1 a2 b1 c1",
        seeds=SEEDS,
        settings={"hints.max_window": 0.1},
    )
    assert story.stage.cluster.ask("a1", "CLUSTER FORGET a2 FORCE") == "OK"

    story.then("wait 5; expect-refused a1 NOREPLICAS; restart a1; wait 5; try-read a1")
    story.then("start b1; wait 3; read a1")


def test_the_only_replica_waits_if_a_peer_knows_a_later_disk() -> None:
    cluster = SimCluster.started("a1 a2", storage="disk")
    key, old = cluster.key_of("a1"), cluster.back_up("a1", is_plain_copy=True)
    cluster.stop("a1")
    cluster.start("a1")
    cluster.wait_settled()
    assert cluster.ask("a1", f"SET {key} paid") == "OK"
    cluster.stop("a1")

    cluster.restore("a1", old)
    cluster.start("a1")
    cluster.wait(5)

    assert "a1 must start with the former disk" in cluster.ask("a1", f"GET {key}")
