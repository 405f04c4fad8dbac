"""During an edit of `[[nodes]]`, `status` says what it waits for, and which nodes can be stopped."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster


def details(cluster, node):
    return {problem["kind"]: problem["detail"] for problem in cluster.status(node)["problems"]}


def replacing_c1_without_b1():
    cluster = SimCluster.started("a1 b1 c1", storage="disk")
    cluster.edit("a1 b1 c2")
    cluster.start("c2")
    cluster.wait(4)
    cluster.stop("b1")
    cluster.wait(3)
    cluster.reload("a1")
    cluster.wait(35)
    return cluster


@pytest.mark.thorough
def test_a_replacement_beside_a_stopped_node_only_asks_to_start_that():
    cluster = replacing_c1_without_b1()

    found = details(cluster, "a1")
    assert found.keys() == {"node_down", "move_stuck", "tokens_pending", "nodes_leaving"}
    assert found["move_stuck"].endswith(": start b1.")
    assert cluster.why_not_ready("c2").endswith(": start b1")
    assert cluster.problems("c2")["node_down"] == "b1 is down"
    assert cluster.problems("c2")["node_unknown"].startswith("c1 is running")
    assert not cluster.logged("data.unread")

    cluster.start("b1")
    cluster.wait(15)
    assert cluster.problems("a1") == {"nodes_left": "c1 has left, and can be stopped"}


@pytest.mark.thorough
def test_a_node_that_falls_silent_after_its_refusal_is_down():
    cluster = replacing_c1_without_b1()
    cluster.isolate("c1")
    cluster.wait(20)
    assert "c1 is down" in cluster.problems("c2")["node_down"]


@pytest.mark.thorough
@pytest.mark.parametrize("accepts_loss", [False, True])
@pytest.mark.parametrize("nodes", ["a1 b1", "a1 b1 c1"])
def test_a_new_node_forces_out_no_node_that_refuses_it(nodes, accepts_loss):
    cluster = SimCluster.started(nodes, storage="disk")
    ring = cluster.info("a1")["ring"]
    cluster.edit("a2 b1")
    cluster.configure({"storage.accept_loss": accepts_loss}, on="a2")
    cluster.reload("b1")
    cluster.start("a2")
    cluster.wait(30)

    assert not cluster.logged("plan.adopted")
    assert cluster.info("b1")["ring"] == ring
    assert "give it to the deleted nodes" in details(cluster, "b1")["move_stuck"]


@pytest.mark.thorough
def test_deleted_nodes_must_keep_running_until_they_have_left():
    cluster = SimCluster.started("a1 a2 b1 b2 c1")
    cluster.edit("a2 b2 c1")
    for nodes in ("c1", "a2 b2"):
        cluster.reload(nodes)
        cluster.wait(1)
        assert cluster.problems("c1")["nodes_leaving"] == "a1 and b1 are leaving, and must keep running"
        assert "nodes_left" not in cluster.problems("c1")
        assert cluster.status("c1")["status"] == "ok"

    cluster.wait(15)
    for node in ("a1", "c1"):
        assert cluster.problems(node) == {"nodes_left": "a1 and b1 have left, and can be stopped"}

    cluster.stop("a1 b1")
    cluster.wait(5)
    assert not cluster.problems("c1")


@pytest.mark.thorough
def test_nobody_is_told_to_start_a_removed_node():
    cluster = SimCluster.started("a1 a2 b1 c1", seeds="a1")
    assert "error" not in cluster.admin("a1", "/api/plan", remove="a2")
    cluster.wait(15)
    cluster.stop("a2")
    cluster.wait(2.5)

    assert cluster.status("a1")["status"] == "ok"
    assert "Start" not in str(cluster.status("a1")["problems"])


@pytest.mark.usefixtures("few_slots")
def test_a_removed_node_leaves_status_when_it_stops_although_the_others_restart():
    cluster = SimCluster.started("a1 a2 b1 c1", seeds="a1 b1 c1", storage="disk")
    assert "error" not in cluster.admin("a1", "/api/plan", remove="a2")
    cluster.wait(1)
    cluster.wait_settled()
    for _ in range(3):  # each restart puts off the vote that forgets it
        cluster.stop()
        cluster.start("a1 b1 c1")
        cluster.wait(1.5)
        status = cluster.status("a1")
        assert [node["name"] for node in status["nodes"]] == ["a1", "b1", "c1"]
        assert status["cluster"]["removed"] == ["a2"]
    cluster.wait(10)
    assert cluster.members("a1") == ["a1", "b1", "c1"]


def test_a_dead_node_that_is_being_replaced_need_not_be_started():
    cluster = SimCluster.started("a1 b1 c1 c3")
    cluster.kill("c1")
    cluster.wait(3)
    cluster.edit("a1 b1 c2 c3")
    cluster.reload()
    cluster.wait(5)

    advice = {one["text"]: one["advice"] for one in cluster.status("a1")["problems"]}
    assert advice["c1 is down"].startswith("It is being removed")
    assert advice["c2 is down"].startswith("Start it")


def test_a_new_node_that_still_starts_is_no_stuck_move():
    cluster = SimCluster.started("a1 b1 c1", storage="disk")
    cluster.pause("c1")
    cluster.wait(3)
    cluster.edit("a1 a2 b1 c1")
    cluster.reload()
    cluster.wait(1)
    cluster.configure({"timeouts.warm_up": 30.0, "timeouts.down_after": 30.0}, on="a2")
    cluster.start("a2")
    cluster.wait(12)

    assert details(cluster, "a1").keys() == {"node_down", "node_warming", "slots_moving"}


def test_a_new_node_that_refuses_a_deleted_one_does_not_ask_for_seeds():
    cluster = SimCluster.started("a1 b1 c1", storage="disk")
    cluster.edit("a1 b1 c2")
    cluster.reload("a1 b1")
    cluster.wait(3)
    cluster.cut("c2", "a1 b1")
    cluster.start("c2")
    cluster.wait_until(lambda: cluster.logged("peer.refused", "c2"))

    assert "ends by itself" in cluster.logged("peer.refused", "c2")[0]
    assert "seeds" not in str(cluster.logged("peer.refused", "c2"))


def test_a_new_node_that_is_not_accepted_reports_no_outage_of_the_others():
    cluster = SimCluster.started("a1 b1 c1")
    cluster.edit("a1 a2 b1 c1")
    cluster.start("a2")
    cluster.wait(3)
    assert cluster.problems("a2")["keys_unavailable"] == "a2 serves no clients"


def test_nobody_is_simply_told_to_start_a_paused_node():
    cluster = SimCluster.started("a1 a2")
    cluster.pause("a2")
    cluster.wait(10)

    advice = {one["kind"]: one["advice"] for one in cluster.status("a1")["problems"]}
    assert "may be paused" in advice["node_down"]
    assert advice["keys_unavailable"] == "Resume, reconnect or start a2."


def test_a_slot_that_moves_in_two_racks_counts_once():
    cluster = SimCluster.started("a1 b1 c1 d1")
    slots = cluster.status("a1")["cluster"]["ring_size"]
    cluster.edit("a1 b1 c2 d2")
    cluster.reload()
    cluster.wait(5)
    assert details(cluster, "a1")["slots_moving"].startswith(f"Slots to move: {slots:,};")


@pytest.mark.parametrize("seeds", ["a1", "a1 b1"])
def test_the_last_node_does_not_wait_for_removed_ones_when_it_restarts(seeds):
    cluster = SimCluster.started("a1 b1", storage="disk", seeds=seeds)
    assert "error" not in cluster.admin("a1", "/api/plan", remove="b1", whole_racks=True)
    cluster.wait(8)
    cluster.stop()
    cluster.edit("a1")
    cluster.start("a1")
    cluster.wait(1)
    assert not cluster.why_not_ready("a1")
