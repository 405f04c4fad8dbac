"""Nodes whose files name only seeds remember their cluster when all of them have stopped."""

from itertools import permutations

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

COLLECTING = {"repair.interval": 0.2, "repair.tombstone_grace": 1.0}
STOP_AROUND_WRITES = "write; kill a1; wait 1.5; write b1; kill"
"""All nodes are stopped, and a1 has missed the last writes."""
KEYS = [f"{{user{number}}}:orders" for number in range(30)]


def fill(cluster, node):
    assert set(cluster.ask_each(node, [f"SET {key} paid" for key in KEYS])) == {"OK"}
    cluster.wait(0.2)


def values(cluster, node, level="DC_ONE"):
    """The replies for all keys, as soon as the node is ready."""
    cluster.wait_until(lambda: not cluster.why_not_ready(node), 5)
    return set(cluster.ask_each(node, [f"GET {key}" for key in KEYS], level))


def members(cluster, node):
    return " ".join(sorted(cluster.members(node)))


def on_servers(nodes="a1 b1 c1", seeds="a1 b1", storage="synced-redis"):
    cluster = SimCluster.started(nodes, seeds=seeds, storage=storage)
    cluster.wait(5)  # the cluster gets its id
    fill(cluster, "a1")
    cluster.wait(3)
    return cluster


@pytest.mark.thorough
@pytest.mark.parametrize(("first", "second"), list(permutations(["a1", "b1", "c1"], 2)))
def test_the_first_node_after_a_full_stop_is_no_quorum_and_two_are(first, second):
    check(
        f"""
        {STOP_AROUND_WRITES}
        start {first}; wait 5; expect-members {first} a1 b1 c1; expect-refused {first} NOREPLICAS
        start {second}; wait 2; read {second}
        """,
        seeds="a1",
        settings=COLLECTING,
    )


@pytest.mark.parametrize("first", ["a1", "b1"], ids=["the seed", "no seed"])
def test_the_first_node_after_a_full_stop_is_ready_and_refuses_quorum_writes(first):
    cluster = SimCluster.started(seeds="a1", storage="disk")
    fill(cluster, "a1")
    cluster.kill()

    cluster.start(first)
    cluster.wait(5)

    assert not cluster.why_not_ready(first)
    assert cluster.ask(first, "SET key alone").startswith("NOREPLICAS")


@pytest.mark.thorough
@pytest.mark.parametrize(
    ("loss", "seeds"),
    [("", "a1 b1 c1"), ("", "a1"), ("change-storage a1 memory", "a1")],  # with other seeds, it would wait
)
def test_a_node_that_collects_tombstones_alone_deletes_no_keys_of_stopped_nodes(loss, seeds):
    # If it begins a new cluster, it can drop the last transactions: see `docs/rare-failures.md`.
    pause = "wait 0.1" if loss else ""
    stop = f"write; kill a1; wait 1.5; write b1; {pause}; kill"
    outcome = check(
        f"{stop}; {loss}; start a1; wait 5; delete-beside a1; wait 5; start b1 c1",
        seeds=seeds,
        settings=COLLECTING,
    )

    assert not outcome.stage.cluster.logged("sync.dropped")


@pytest.mark.thorough
def test_a_forgotten_node_stays_forgotten_after_a_full_stop():
    check(
        "kill c1; wait 3; forget c1; wait 1; kill; start b1; wait 1; expect-members b1 a1 b1",
        seeds="a1 b1 c1",
    )


def test_a_single_node_serves_quorums_after_a_restart():
    check("write; restart a1; wait 3; read a1", nodes="a1", seeds="a1")


def test_a_single_node_keeps_its_quorum_with_a_seed_that_is_yet_to_start():
    check("kill; set cluster.seeds a1,b1; start; wait 5; write a1; end", nodes="a1", seeds="a1")


def test_a_node_that_was_killed_before_its_first_snapshot_remembers_its_cluster_id():
    cluster = SimCluster.started(seeds="a1 b1 c1", storage="snapshots")
    cluster.wait(5)
    cluster_id = cluster.info("a1")["cluster_id"]
    cluster.kill()

    cluster.configure({"storage.accept_loss": True}, on="a1")  # or it would take no client alone
    cluster.start("a1")
    cluster.wait_until(lambda: cluster.accepts_clients("a1"))

    assert cluster.info("a1")["cluster_id"] == cluster_id
    assert int(cluster_id, 16)


def test_a_copy_under_another_cluster_name_knows_no_members():
    check(
        f"""
        {STOP_AROUND_WRITES}
        set cluster.name copy b1; start b1; wait 5; expect-members b1 b1; read b1; end
        """,
        seeds="a1 b1 c1",
    )


@pytest.mark.parametrize("way", ["it starts", "the loss is accepted"])
def test_nodes_with_damaged_snapshots_wait_for_a_stopped_seed(way):
    cluster = SimCluster.started(seeds="a1 b1 c1", storage="disk", settings=COLLECTING)
    fill(cluster, "a1")
    cluster.kill()

    def start_damaged(nodes):
        cluster.wipe(nodes, storage="snapshots")  # no file of members is left
        cluster.lose_data(nodes)
        cluster.start(nodes)

    start_damaged("a1 b1")
    cluster.wait(8)
    assert "no answer has come from c1:" in cluster.why_not_ready("a1")

    if way == "it starts":
        cluster.start("c1")
    else:
        cluster.admin("a1", "/api/accept-loss")

    assert values(cluster, "a1") == {"paid" if way == "it starts" else None}


# Storage servers


@pytest.mark.thorough
def test_nodes_whose_servers_were_all_emptied_wait_for_no_seed_that_was_no_member():
    cluster = on_servers()
    cluster.stop()
    cluster.configure({"cluster.seeds": "a1 b1 d1"})
    cluster.start()
    cluster.wait_settled()

    cluster.lose_data("a1 b1 c1")
    cluster.wait(8)

    assert values(cluster, "a1") == {None}


@pytest.mark.thorough
def test_a_node_whose_server_was_emptied_brings_no_members_into_another_cluster():
    cluster = on_servers()
    cluster.kill("a1 b1")
    cluster.add("e1 f1", settings={"cluster.seeds": "e1 f1"})
    cluster.start("e1 f1")
    cluster.wait(8)

    cluster.configure({"cluster.seeds": "e1 f1"}, on="c1")
    cluster.lose_data("c1")
    cluster.wait(8)

    assert members(cluster, "e1") == "e1 f1"
    assert "they are two" in cluster.why_not_ready("c1")


@pytest.mark.thorough
def test_running_nodes_remember_the_members_when_their_servers_are_emptied():
    check(
        """
        wait 3; kill c1; lose a1 b1; wait 8; expect-waiting a1 c1 must answer
        start c1; expect-ready a1 c1
        """,
        seeds="a1 b1",
        storage="synced-redis",
    )


@pytest.mark.thorough
def test_a_killed_node_notices_a_dump_from_before_writes_of_its_last_run():
    check(
        """
        wait 3; backup old a1; kill b1; wait 1.5; write a1; wait 1; kill; restore old a1
        start a1 b1; wait 5; expect-refused a1 NOREPLICAS
        start c1; wait 2; read a1
        """,
        seeds="a1 b1",
        storage="synced-redis",
    )


def test_a_killed_node_serves_no_moved_slots_from_a_dump_of_its_last_run():
    cluster = on_servers("a1", seeds="a1")
    dump = cluster.back_up("a1")
    cluster.add("a2", storage="disk", settings={"nodes.a2.joins": True})
    cluster.start("a2")
    cluster.wait(8)
    moved = next(key for key in KEYS if cluster.replicas("a1", key) == ["a2"])
    assert cluster.ask("a1", f"SET {moved} sent", level="DC_ONE") == "OK"
    cluster.kill()
    cluster.restore("a1", dump)

    cluster.start("a1")
    cluster.wait(5)
    assert cluster.ask("a1", f"GET {moved}", level="DC_ONE").startswith(("NOREPLICAS", "REFUSED"))

    cluster.start("a2")
    cluster.wait(3)
    assert cluster.ask("a1", f"GET {moved}", level="DC_ONE") == "sent"


@pytest.mark.thorough
@pytest.mark.parametrize("was_killed", [False, True])
def test_a_stop_during_the_start_leaves_the_files_as_complete_as_they_were(was_killed):
    cluster = on_servers(storage="redis")
    (cluster.kill if was_killed else cluster.stop)("a1")
    cluster.stop("b1 c1")
    states = len(cluster.logged("node.state", "a1"))
    cluster.start("a1")
    cluster.wait_until(lambda: len(cluster.logged("node.state", "a1")) > states)  # it has read its server
    assert not cluster.accepts_clients("a1")

    cluster.stop("a1")
    cluster.start("a1 b1")
    cluster.wait(8)

    reply = cluster.ask("a1", f"GET {KEYS[0]}")
    assert reply.startswith("NOREPLICAS") if was_killed else reply == "paid"
