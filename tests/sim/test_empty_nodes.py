"""That nobody answers does not mean that nobody has data: a node that starts empty waits for an answer."""

import pytest

from trio_dynomite.testing.stories.checker import check

LONG_S = 5
"""Longer than `timeouts.warm_up`."""


@pytest.mark.parametrize(("silence", "end"), [("isolate b1", "heal"), ("pause", "resume")])
@pytest.mark.parametrize("nodes", ["a1 b1", "a1 b1 c1"])
def test_an_empty_node_does_not_serve_before_a_peer_answers(nodes: str, silence: str, end: str) -> None:
    check(
        f"""
        wait 1; kill b1; wait 0.5; {silence}; start b1; wait {LONG_S}; expect-waiting b1
        {end}; expect-ready b1; end
        """,
        nodes=nodes,
        storage="memory",
    )


def test_a_node_that_has_its_data_serves_without_an_answer() -> None:
    check(f"kill b1; isolate b1; start b1; wait {LONG_S}; expect-ready b1; end", nodes="a1 b1")


@pytest.mark.thorough
def test_empty_node_serves_once_one_peer_with_all_keys_has_answered() -> None:
    check(
        f"kill b1; cut b1 c1; cut b1 d1; cut b1 e1; start b1; wait {LONG_S}; expect-keys b1 all; end",
        nodes="a1 b1 c1 d1 e1",
        storage="memory",
    )


@pytest.mark.thorough
def test_an_empty_node_waits_for_the_replicas_of_its_own_ranges() -> None:
    check(
        "pause b1 c1; restart a1; wait 6; expect-waiting a1 b1, c1 must answer; resume; expect-ready a1; end",
        nodes="a1 a2 b1 b2 c1 c2",
        storage="memory",
    )


@pytest.mark.parametrize("down_after_s", [1.0, 30.0])
@pytest.mark.parametrize(("end", "keys"), [("resume a1", "all"), ("kill a1", "none")])
def test_two_empty_nodes_wait_for_the_replica_that_hangs(end: str, keys: str, down_after_s: float) -> None:
    check(
        f"""
        pause a1; set timeouts.down_after {down_after_s} b1 c1; restart b1 c1; wait 6
        expect-waiting b1 a1 must answer; {end}; wait 0.5; expect-keys b1 {keys} DC_QUORUM; end
        """,
        storage="memory",
    )


@pytest.mark.thorough
def test_a_replica_that_restarts_in_memory_does_not_wait_for_a_stopped_first_node() -> None:
    check(
        """
        start a1; wait 4; settle; kill a1; wait 2
        restart c1; wait 3; expect-ready c1; read c1; write c1; end
        """,
        storage="memory",
        seeds="a1 b1 c1",
        is_cold=True,
    )


@pytest.mark.sampled
@pytest.mark.parametrize("storage", ["memory", "disk"])
def test_a_node_that_all_peers_refuse_does_not_serve(storage: str) -> None:
    steps = f"wait 1; set cluster.name typo c1; restart c1; wait {LONG_S}; expect-waiting c1 refused by; end"
    said = check(steps, storage=storage).stage.cluster.logged("peer.refuses", "c1")

    assert len(said) == 2, "each peer once"
    assert "you are of cluster 'typo'" in said[0]


@pytest.mark.parametrize("gap_s", [0, 4])
def test_a_new_cache_has_a_quorum_without_a_silent_node(gap_s: float) -> None:
    steps = f"isolate a1; start b1; wait {gap_s}; start c1; wait {LONG_S}; write b1; write c1; end"
    check(steps, storage="memory", is_cold=True)


@pytest.mark.sampled
@pytest.mark.parametrize("restart", ["", "restart a1; wait 5"])
def test_an_empty_node_waits_for_a_replica_that_has_crashed_before_it_was_read(restart: str) -> None:
    story = check("kill; wipe a1; start a1; wait 4; end").then("start b1")
    cluster = story.stage.cluster
    end_s = cluster.now_s + 1
    met = len(cluster.logged("peer.up", "a1"))
    while len(cluster.logged("peer.up", "a1")) == met:
        assert cluster.now_s < end_s
        cluster.wait(0.0001)

    story.then(f"kill b1; wait 5; {restart}; expect-waiting a1 b1, c1; start b1 c1; expect-ready a1")


@pytest.mark.thorough
@pytest.mark.parametrize(("first", "second"), [("a1", "a2"), ("a2", "a1")])
def test_a_wiped_node_waits_for_its_replica_once_a_node_of_another_range_remembers_it(
    first: str, second: str
) -> None:
    check(
        f"""
        kill; wipe a1; start {first}; wait 5; start {second}; wait 5; expect-waiting a1 b1 must answer
        kill a2; restart a1; wait 5; expect-waiting a1; start; expect-ready a1; end
        """,
        nodes="a1 a2 b1 b2",
    )


@pytest.mark.thorough
def test_two_nodes_with_emptied_servers_wait_for_the_third_also_after_a_restart() -> None:
    check(
        """
        wait 2; kill; lose a1 b1; start a1 b1; wait 1; restart a1 b1; wait 5; expect-waiting a1 c1 must answer
        start c1; wait 3; read a1; end
        """,
        storage="redis",
    )


def test_a_node_notices_an_emptied_server_within_its_first_second() -> None:
    check(
        "write; kill; lose b1; wipe c1; start b1 c1; wait 5; expect-waiting b1 a1 must answer",
        storage="redis",
    )


@pytest.mark.parametrize("restart", ["", "restart c1; wait 5"])
def test_a_node_that_was_killed_before_its_first_snapshot_tells_added_nodes_of_the_former_ones(
    restart: str,
) -> None:
    check(
        f"""
        kill; edit a1 a2 b1 b2 c1 c2; start c1; wait 5; {restart}
        start a2 b2; wait 5; expect-waiting a2; expect-waiting b2
        """,
        racks={"c": "snapshots"},
    )


def test_two_nodes_with_damaged_snapshots_wait_for_the_third_and_rejoin_its_cluster() -> None:
    story = check("wait 2; end", storage="snapshots")
    cluster_id = story.stage.cluster.info("c1")["cluster_id"]

    story.then(f"""
        stop c1; kill; lose a1 b1; start a1 b1; wait 5; expect-waiting a1 c1 must answer
        start c1; expect-ready a1 b1; expect-info a1 cluster_id {cluster_id}
    """)

    assert cluster_id.strip("0")


@pytest.mark.parametrize(
    ("way", "keys"), [("start b1", "all"), ("accept-loss a1; wait 4", "none"), ("lose b1 c1; start", "none")]
)
def test_a_node_with_a_damaged_snapshot_waits_for_stopped_replicas(way: str, keys: str) -> None:
    check(
        f"""
        stop; lose a1; start a1; wait 5; expect-waiting a1 b1, c1 must answer
        {way}; expect-keys a1 {keys}; end
        """,
        storage="snapshots",
    )
