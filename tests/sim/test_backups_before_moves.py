"""A backup from before a move of a planned ring lacks the moved keys, and never serves them as absent."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

KEYS = [f"key:{number}" for number in range(100)]
ONE = "DC_ONE"
BEFORE_MOVE = "from before their move"


def with_keys(nodes, settings=None):
    cluster = SimCluster.started(nodes, seeds="a1", storage="disk", settings=settings or {})
    settle(cluster)
    assert set(cluster.ask_each("a1", [f"SET {key} {'v' * 100}" for key in KEYS])) == {"OK"}
    return cluster


def settle(cluster):
    """Wait until all moves have ended, and previous owners have handed their keys over."""

    def has_only_own_keys(node):
        return all([node in cluster.replicas(node, key) for key in cluster.stored_keys(node) & set(KEYS)])

    cluster.wait(1)
    cluster.wait_settled(within_s=40)
    cluster.wait_until(lambda: all(map(has_only_own_keys, cluster.running)), every_s=0.1)


def change(cluster, **fields):
    assert "error" not in cluster.admin("a1", "/api/plan", **fields)
    settle(cluster)


def go_back(cluster, backups):
    cluster.kill(" ".join(backups))
    for node, backup in backups.items():
        cluster.restore(node, backup)
    cluster.start(" ".join(backups))
    cluster.wait(10)


def lengths(cluster, node):
    """The replies to STRLEN for all keys: 0 if one is absent."""
    return set(cluster.ask_each(node, [f"STRLEN {key}" for key in KEYS], ONE))


def detail(cluster, node, kind):
    return " ".join([one["detail"] for one in cluster.status(node)["problems"] if one["kind"] == kind])


@pytest.mark.thorough
def test_a_backup_from_before_the_first_map_accepts_a_node_that_has_joined_its_rack():
    check(
        "backup old; add a2; settle; wait 3; kill; restore old a1; start; wait 8; expect-ready a2",
        nodes="a1",
        seeds="a1",
    )


@pytest.mark.thorough
def test_keys_of_one_previous_owner_do_not_mark_the_range_of_another_as_complete():
    check(
        f"""
        backup old a1 a3; rebalance a3=9; settle; wait 3
        kill a1 a3; restore old; start; wait 10; expect-waiting a3 {BEFORE_MOVE} (a2); end
        """,
        nodes="a1 a2 a3",
        seeds="a1",
    )


@pytest.mark.thorough
def test_keys_of_a_second_move_do_not_mark_the_range_of_the_first_as_complete():
    check(
        f"""
        backup old a2; rebalance a2=2; settle; wait 3; backup old a1; rebalance a2=9; settle; wait 3
        kill; restore old; start; wait 10; expect-waiting a2 {BEFORE_MOVE}; end
        """,
        nodes="a1 a2",
        seeds="a1",
    )


@pytest.mark.thorough
def test_a_wiped_replica_does_not_end_the_wait_of_a_restored_one():
    check(
        """
        backup old a2; rebalance a2=9 b2=9; settle; wait 3
        kill a2 b2; restore old; wipe b2; start; wait 10
        expect-refused a2 REFUSED; expect-waiting b2 accept-loss; end
        """,
        nodes="a1 a2 b1 b2",
        seeds="a1 b1",
    )


@pytest.mark.thorough
def test_a_copy_of_a_stopped_node_from_before_a_move_is_noticed():
    cluster = SimCluster.started("a1 a2", seeds="a1", storage="snapshots")
    settle(cluster)
    cluster.ask_each("a1", [f"SET {key} v" for key in KEYS])
    cluster.stop("a1")
    copy = cluster.back_up("a1")
    cluster.start("a1")
    cluster.wait(3)
    change(cluster, weights="a1=9")

    cluster.stop("a1")
    cluster.wipe("a1", storage="disk")  # no note in its directory tells of the later run
    cluster.restore("a1", copy)
    cluster.start("a1")
    cluster.wait(10)

    assert BEFORE_MOVE in cluster.why_not_ready("a1")


@pytest.mark.thorough
@pytest.mark.usefixtures("all_slots")
def test_a_backup_from_the_middle_of_a_copy_does_not_pass_for_the_whole_range():
    cluster = with_keys("a1", {"repair.move_rate": 2000})
    cluster.add("a2")
    cluster.start("a2")
    cluster.wait_until(lambda: cluster.stored_keys("a2"), every_s=0.1)
    backup, copied = cluster.back_up("a2"), cluster.stored_keys("a2")
    settle(cluster)
    assert copied < cluster.stored_keys("a2")

    go_back(cluster, {"a2": backup})

    assert not cluster.accepts_clients("a2")
    assert BEFORE_MOVE in cluster.why_not_ready("a2")


@pytest.mark.thorough
@pytest.mark.parametrize("runs_alone", [1, 2])
def test_a_backup_that_serves_before_it_hears_of_a_move_reads_no_moved_key_as_absent(runs_alone):
    cluster = with_keys("a1 a2", {"nodes.a2.joins": True})
    backup = cluster.back_up("a1")
    change(cluster, remove="a2")
    cluster.wait(3)
    cluster.kill()
    cluster.restore("a1", backup)
    for _ in range(runs_alone):
        cluster.kill()
        cluster.start("a1")
        cluster.wait(4)

    cluster.start("a2")
    cluster.wait(5)

    assert BEFORE_MOVE in detail(cluster, "a1", "data_missing")
    assert 0 not in lengths(cluster, "a1")
    cluster.kill("a1")
    cluster.configure({"storage.accept_loss": True}, on="a1")
    cluster.start("a1")
    cluster.wait(4)
    assert lengths(cluster, "a1") == {100, 0}


@pytest.mark.thorough
def test_a_backup_that_serves_before_it_hears_of_a_removal_waits_for_the_removed_node():
    cluster = with_keys("a1 a2 a3")
    change(cluster, weights="a1=2")
    backups = {node: cluster.back_up(node) for node in ("a1", "a2")}
    change(cluster, remove="a2")
    cluster.kill("a2")
    cluster.wait_until(lambda: "a2:" not in cluster.ask("a3", "CLUSTER NODES"))
    cluster.kill("a3")
    go_back(cluster, {"a1": backups["a1"]})
    assert cluster.accepts_clients("a1")

    cluster.start("a3")
    cluster.wait(10)

    assert "older than the removal" in detail(cluster, "a1", "data_missing")
    for node in ("a1", "a3"):
        assert isinstance(cluster.ask(node, "DBSIZE", level=ONE), str)
        assert 1 not in cluster.ask_each(node, [f"SETNX {key} v" for key in KEYS[::5]], ONE)
    cluster.restore("a2", backups["a2"])
    cluster.start("a2")
    cluster.wait(10)
    assert lengths(cluster, "a1") == {100}


def test_a_restored_node_takes_a_range_without_keys_in_a_later_move():
    cluster = SimCluster.started("a1 a2", seeds="a1", storage="disk", settings={"nodes.a2.joins": True})
    settle(cluster)
    key = next(key for key in KEYS if cluster.replicas("a1", key) == ["a1"])
    assert cluster.ask("a1", f"SET {key} v") == "OK"
    go_back(cluster, {"a1": cluster.back_up("a1")})

    change(cluster, remove="a2")

    assert set(cluster.ask_each("a1", [f"GET {one}" for one in KEYS])) == {"v", None}


@pytest.mark.sampled
@pytest.mark.parametrize("is_successor_down", [False, True])
def test_forgetting_the_last_copy_after_a_power_cut_accepts_its_loss_on_all_nodes(is_successor_down):
    cluster = with_keys("a1 a2 a3")
    cluster.kill("a2")
    go_back(cluster, {node: cluster.back_up(node) for node in ("a1", "a3")})
    if is_successor_down:
        cluster.kill("a3")
        cluster.wait(3)

    assert cluster.ask("a1", "CLUSTER FORGET a2 FORCE") == "OK"
    if is_successor_down:
        cluster.wait(1)
        cluster.start("a3")
    settle(cluster)

    assert lengths(cluster, "a1") == {100, 0}


def test_restored_replicas_go_on_when_the_one_that_they_wait_for_is_removed_by_force():
    cluster = with_keys("a1 b1 c1")
    cluster.kill("c1")
    go_back(cluster, {node: cluster.back_up(node) for node in ("a1", "b1")})

    assert cluster.ask("a1", "CLUSTER FORGET c1 FORCE") == "OK"
    settle(cluster)

    assert set(cluster.ask_each("a1", [f"STRLEN {key}" for key in KEYS])) == {100}


def lacking_a_moved_range():
    """a2 serves, and then hears that it has had more slots than its backup."""
    cluster = with_keys("a1 a2")
    backup = cluster.back_up("a2")
    change(cluster, weights="a2=9")
    cluster.kill("a1")
    go_back(cluster, {"a2": backup})
    cluster.start("a1")
    cluster.wait(5)
    return cluster


@pytest.mark.thorough
def test_a_node_that_lacks_a_moved_range_is_no_source_for_its_removal():
    cluster = lacking_a_moved_range()
    assert cluster.problems("a1")["keys_unavailable"] == "Clients get NOREPLICAS"
    assert not all([part["is_readable"] for part in cluster.status("a1")["datacenters"][0]["ranges"]])

    cluster.admin("a1", "/api/plan", remove="a2")
    cluster.wait(15)

    assert "see `status` about a2" in detail(cluster, "a1", "move_stuck")


def test_a_node_lists_no_keys_of_a_slot_that_it_lacks():
    cluster = lacking_a_moved_range()
    lost = set(KEYS) - cluster.stored_keys("a1") - cluster.stored_keys("a2")
    slot = cluster.ask("a2", f"CLUSTER KEYSLOT {min(lost)}")

    replies = cluster.ask_each(
        "a2", [f"CLUSTER COUNTKEYSINSLOT {slot}", f"CLUSTER GETKEYSINSLOT {slot} 9"], ONE
    )

    assert [reply.split()[:2] for reply in replies] == [["NOREPLICAS", "slots"]] * 2
