"""A replica that may have lost acknowledged writes makes no quorum until it has read the others."""

import pytest

from trio_dynomite.testing.stories.checker import check

ONLY_A1_HAS_WRITES = (
    "isolate c1; wait 2; write a1 string; kill b1; heal; isolate a1; reset a1 c1; start b1; wait 5"
)
"""In memory: a1 and b1 acknowledge writes without c1. Then a1 is cut off, and b1 restarts."""
C1_MISSES_WRITES = "kill c1; wait 2; write a1 string"


def assert_no_quorum(steps: str, names: str, **setup: object):
    """Play a story, after which these nodes refuse quorum reads and writes."""
    story = check(f"{steps}; end", **setup)
    for name in names.split():
        story.then(f"expect-refused {name} NOREPLICAS")
        assert story.stage.cluster.ask(name, "SET lock again NX").startswith("NOREPLICAS")
    return story


def test_a_replica_that_restarts_in_memory_makes_no_quorum_before_it_has_read_the_third() -> None:
    story = assert_no_quorum(f"{ONLY_A1_HAS_WRITES}; expect-ready b1 c1", "b1 c1", storage="memory")
    story.stage.cluster.heal()
    story.stage.cluster.wait_settled()

    story.then("wait 0.5; kill a1; wait 0.5; read b1 c1")


@pytest.mark.parametrize("way", ["kill a1; heal; wait 2", "accept-loss b1; wait 4"])
def test_a_replica_that_restarts_in_memory_counts_when_there_is_nothing_to_wait_for(way: str) -> None:
    check(f"{ONLY_A1_HAS_WRITES}; {way}; expect-keys c1 all DC_QUORUM; end", storage="memory")


def test_a_replica_without_its_disk_makes_no_quorum_with_a_restarted_peer() -> None:
    steps = "kill b1; wait 2; write a1 string; kill; change-storage a1 memory; start a1 b1; wait 5"
    assert_no_quorum(steps, "a1 b1").then("settle")


@pytest.mark.sampled
@pytest.mark.parametrize("restart", ["", "restart; wait 5"])
def test_a_replica_that_was_restored_from_a_backup_makes_no_quorum(restart: str) -> None:
    steps = f"backup old b1; {C1_MISSES_WRITES}; kill; restore old b1; start b1 c1; wait 5; {restart}"
    assert_no_quorum(steps, "b1 c1").then("settle")


def test_a_wiped_replica_still_makes_no_quorum_after_a_restart_during_its_initial_sync() -> None:
    steps = f"{C1_MISSES_WRITES}; kill; wipe b1; start b1 c1; wait 0.5; expect-waiting b1; restart b1; wait 5"
    assert_no_quorum(steps, "b1 c1").then("settle")


@pytest.mark.thorough
@pytest.mark.parametrize("restart", ["", "stop b1; start b1; wait 5"])
@pytest.mark.parametrize("loss", ["restore old b1", "wipe b1"])
def test_a_peer_notices_an_old_copy_of_a_disk_that_has_started_first(loss: str, restart: str) -> None:
    """The copy is from an orderly stop, so nothing in it shows that there were later writes."""
    steps = f"""
        stop b1; backup old b1; start b1; expect-ready b1; wait 1; {C1_MISSES_WRITES}; stop
        {loss}; start b1; wait 5; {restart}; start c1; wait 5
    """
    assert_no_quorum(steps, "b1 c1", racks={"b": "snapshots"}).then("settle")


def test_a_replica_that_lost_writes_reads_a_drained_one() -> None:
    check("""
        wait 2; backup old a1; kill c1; wait 2; write a1; wait 2; kill a1; restore old a1
        start c1; wait 5; drain b1; start a1; wait 5; read a1; expect-no-problem a1 no_quorum; end
    """)


@pytest.mark.parametrize("gap_s", [0, 5])
def test_a_majority_with_backups_waits_for_a_stopped_replica(gap_s: float) -> None:
    steps = f"backup old; write a1; kill; restore old b1 c1; start b1; wait {gap_s}; start c1; wait 5"
    assert_no_quorum(steps, "b1 c1").then(
        "expect-refused b1 a1 must answer; start a1; wait 2; read b1; settle"
    )


@pytest.mark.sampled
@pytest.mark.parametrize("nodes", ["a1 b1", "a1 b1 c1"])
@pytest.mark.parametrize("gap_s", [0, 5])
@pytest.mark.parametrize("blocks", [False, True], ids=["SET", "BLPOP"])
def test_a_request_waits_while_ready_nodes_with_backups_read_each_other(
    nodes: str, gap_s: float, blocks: bool
) -> None:
    story = check("end", nodes=nodes)
    cluster = story.stage.cluster
    assert cluster.ask("a1", "RPUSH jobs 1 2 3") == 3
    starts = "; ".join(f"wait {gap_s}; start {name}" for name in cluster.nodes)
    story.then(f"wait 0.1; backup last; kill; restore last; {starts}")

    while any(map(cluster.why_not_ready, cluster.nodes)):
        assert cluster.now_s < 30
        cluster.wait(0.001)

    if blocks:
        assert cluster.ask("a1", "BLPOP jobs 0") == ["jobs", "1"]
    else:
        story.then("write a1")
