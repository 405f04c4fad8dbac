"""Wiped nodes whose files name only seeds: while they cannot know their cluster, they do it no harm."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

COLLECTING = {"repair.interval": 0.2, "repair.tombstone_grace": 1.0}
KEYS = [f"{{user{number}}}:orders" for number in range(30)]
ONE, QUORUM = "DC_ONE", "DC_QUORUM"


def on_disks(nodes="a1 b1 c1", seeds=None):
    return SimCluster.started(nodes, seeds=seeds or nodes, storage="disk", settings=COLLECTING)


def start(cluster, nodes, then_s):
    cluster.start(nodes)
    cluster.wait(then_s)


def fill(cluster, node, level=QUORUM):
    assert set(cluster.ask_each(node, [f"SET {key} paid" for key in KEYS], level)) == {"OK"}


def values(cluster, node, level=QUORUM):
    """The replies for all keys, as soon as the node is ready."""
    cluster.wait_until(lambda: not cluster.why_not_ready(node), 8)
    return set(cluster.ask_each(node, [f"GET {key}" for key in KEYS], level))


def stop_around_writes(cluster):
    cluster.kill("a1")
    cluster.wait(1.5)
    fill(cluster, "b1")
    cluster.kill()


def delete_beside(cluster, node, keys=KEYS):
    """Write and delete other keys in the same slots."""
    for command in ("SET {}:session v", "DEL {}:session"):
        cluster.ask_each(node, [command.format(key) for key in keys], ONE)


def collect_tombstones(cluster, node, keys=KEYS):
    delete_beside(cluster, node, keys)
    cluster.wait(5)
    assert int(cluster.info(node)["tombstones_collected"])


def knows(cluster, node, count):
    """Whether a node has so many members in its ring."""
    return len({name for key in KEYS for name in cluster.replicas(node, key)}) == count


def wait_met(cluster, nodes, count=3):
    """Wait for the first moment at which these nodes know all members."""
    cluster.wait_until(lambda: all([knows(cluster, node, count) for node in nodes.split()]), every_s=0.0005)


def assert_whole(cluster):
    cluster.wait_settled()
    cluster.wait(1)
    for node in cluster.running:
        assert values(cluster, node) == {"paid"}


def reported(cluster, node, kind):
    """The problems of this kind in `status` that are about the node itself."""
    return [one for one in cluster.status(node)["problems"] if one["kind"] == kind and node in one["text"]]


# Quorums


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("nodes", "seeds", "wiped"),
    [("a1 b1 c1", "a1 b1 c1", "a1"), ("a1 b1 c1", "a1", "a1"), ("a1 b1 c1 d1", "a1 c1 d1", "a1 b1")],
)
def test_wiped_nodes_take_no_client_while_the_others_are_stopped(nodes, seeds, wiped):
    cluster = on_disks(nodes, seeds)
    stop_around_writes(cluster)
    cluster.wipe(wiped)

    for _ in range(2):
        start(cluster, wiped, 5)
        assert "cluster.id shows that a cluster exists" in cluster.why_not_ready("a1")
        assert not any(map(cluster.accepts_clients, cluster.running))
        cluster.kill()

    cluster.start()
    assert_whole(cluster)


@pytest.mark.thorough
@pytest.mark.parametrize("is_list_empty", [False, True])
def test_a_wiped_rack_takes_no_client_while_its_other_seed_is_stopped(is_list_empty):
    nodes = "a1 a2 b1 b2 c1 c2"
    tokens = {f"nodes.{node}.tokens": (31 if node.endswith("1") else 63,) for node in nodes.split()}
    cluster = SimCluster.started(nodes, seeds="a1 b1", storage="disk", settings=tokens)
    fill(cluster, "a1")
    cluster.wait(0.2)
    cluster.kill()
    cluster.wipe("a1 a2")
    if is_list_empty:  # they know each other from the file of their machine
        cluster.edit("a1 a2", on="a1 a2")
        cluster.lose_seeds("a1 a2")

    start(cluster, "a1 a2", 6)

    assert not any(map(cluster.accepts_clients, cluster.running))
    assert all([reported(cluster, node, "data_missing") for node in ("a1", "a2")])
    cluster.start()
    cluster.wait_settled()
    assert values(cluster, "a1") == {"paid"}


@pytest.mark.sampled
@pytest.mark.parametrize("after_s", [0.0, 0.0008, 0.002])
def test_a_wiped_node_is_no_quorum_although_it_crashed_with_an_outdated_one_just_after_meeting(after_s):
    cluster = on_disks(seeds="a1")
    cluster.kill("b1")
    cluster.wait(1.5)
    assert cluster.ask("a1", "SET key paid") == "OK"
    cluster.kill()
    cluster.wipe("a1")
    start(cluster, "a1", 4)
    cluster.start("b1")
    wait_met(cluster, "a1")
    cluster.wait(after_s)
    cluster.kill()

    start(cluster, "a1 b1", 4)

    for node in ("a1", "b1"):
        assert cluster.ask(node, "GET key").startswith(("NOREPLICAS", "REFUSED"))
    start(cluster, "c1", 2)
    assert cluster.ask("a1", "GET key") == "paid"


# Members


@pytest.mark.thorough
@pytest.mark.parametrize("alone_s", [5.0, 0.0])
def test_a_node_that_joins_a_wiped_one_removes_no_stopped_owner(alone_s):
    cluster = on_disks()
    stop_around_writes(cluster)
    cluster.wipe("a1")
    cluster.add("a2", settings={"nodes.a2.joins": True})
    start(cluster, "a1", alone_s)
    start(cluster, "a2", 10)
    if alone_s:
        assert not cluster.accepts_clients("a1")
        assert not cluster.logged("plan.adopted")

    start(cluster, "b1 c1", 5)

    assert_whole(cluster)
    assert [one["owned_ratio"] > 0 for one in cluster.status("a1")["nodes"]] == [True] * 4


@pytest.mark.thorough
@pytest.mark.parametrize("storage", ["memory", "disk"])
def test_an_empty_node_whose_seeds_have_all_left_begins_no_second_cluster(storage):
    check(
        f"""
        kill c1; change-storage c1 {storage}; set cluster.seeds c1,e1 c1
        start c1; expect-ready c1; read c1; end
        """,
        seeds="a1",
        settings=COLLECTING,
    )


@pytest.mark.sampled
@pytest.mark.parametrize("down_s", [4.5, 5.0])
def test_seeds_that_all_restart_empty_wait_for_the_running_nodes(down_s):
    check(
        f"""
        kill a1 b1; change-storage a1 memory; change-storage b1 memory; wait {down_s}
        start a1 b1; expect-ready a1; expect-members a1 a1 b1 c1
        """,
        seeds="a1 b1",
        settings=COLLECTING,
    )


@pytest.mark.thorough
def test_a_new_cluster_of_wiped_nodes_reports_the_one_with_the_data_and_can_be_undone():
    cluster = on_disks(seeds="a1 b1")
    cluster.wait(4)
    stop_around_writes(cluster)

    def refusing(node):
        return [one["nodes"] for one in reported(cluster, node, "nodes_refuse")]

    cluster.wipe("a1 b1")
    start(cluster, "a1 b1", 6)
    assert cluster.admin("a1", "/api/create") == {"created": True}
    cluster.wait_settled()
    start(cluster, "c1", 2)
    assert "c1" in refusing("a1")[0]
    assert {"a1", "b1"} <= set(refusing("c1")[0])

    cluster.kill("a1 b1")
    cluster.wipe("a1 b1")
    start(cluster, "a1 b1", 6)
    cluster.admin("a1", "/api/accept-loss")
    assert_whole(cluster)
    assert refusing("a1") == refusing("c1") == []


def test_refusal_of_a_node_that_is_no_member_leaves_the_status_soon_after_it_has_stopped():
    cluster = on_disks(seeds="a1 b1")
    cluster.wait(4)
    cluster.kill("a1 b1 c1")
    cluster.wipe("a1 b1")
    start(cluster, "a1 b1", 6)
    cluster.admin("a1", "/api/create")
    start(cluster, "c1", 20)
    assert "nodes_refuse" in cluster.problems("a1")

    cluster.stop("c1")
    cluster.wait(20)

    assert "nodes_refuse" not in cluster.problems("a1")


# A node in memory that is its own only seed, and has lost its directory, runs alone as a cache


@pytest.mark.sampled
@pytest.mark.parametrize("size", [1, 2000])
def test_collections_that_a_wiped_node_begins_alone_delete_no_older_elements(size):
    cluster = on_disks(seeds="a1")
    old, new = ([f"{age} element {at}" for at in range(size)] for age in ("old", "new"))
    assert cluster.ask_each("b1", [["SADD", KEYS[0], *old], f"HSET {KEYS[1]} old 1"]) == [size, 1]
    cluster.kill()
    cluster.wipe("a1", storage="memory")
    start(cluster, "a1", 4)
    collect_tombstones(cluster, "a1")
    assert cluster.ask_each("a1", [["SADD", KEYS[0], *new], f"HINCRBY {KEYS[1]} new 1"]) == [size, 1]

    start(cluster, "b1 c1", 5)

    for node in cluster.nodes:
        assert cluster.ask_each(node, [f"SCARD {KEYS[0]}", f"HLEN {KEYS[1]}"], ONE) == [2 * size, 2]


def test_gc_horizons_of_a_wiped_node_delete_no_keys_after_another_has_copied_them():
    cluster = on_disks(seeds="a1")
    cluster.kill("b1")
    cluster.wait(1.5)
    fill(cluster, "a1")
    cluster.kill()
    cluster.wipe("a1", storage="memory")
    start(cluster, "a1", 4)
    cluster.ask_each("a1", [f"SET {key}:cart v" for key in KEYS], ONE)  # only slots that differ are copied
    collect_tombstones(cluster, "a1")

    start(cluster, "b1", 2)
    assert cluster.stored_keys("b1") == {f"{key}:cart" for key in KEYS}
    cluster.start("c1")

    assert_whole(cluster)


@pytest.mark.thorough
def test_quorum_reads_while_a_wiped_node_meets_the_others_delete_no_keys():
    cluster = on_disks(seeds="a1")
    fill(cluster, "b1")
    cluster.kill()
    cluster.wipe("a1", storage="memory")
    cluster.isolate("a1")
    start(cluster, "", 4)
    collect_tombstones(cluster, "a1")
    replies = []

    cluster.heal()
    for turn in range(120):
        for node in [node for node in cluster.nodes if knows(cluster, node, 3)]:
            cluster.connect(node).send(*[f"GET {key}" for key in KEYS[turn % 10 :: 10]], then=replies.extend)
        cluster.wait(0.005)

    assert None not in replies
    assert "paid" in replies
    assert_whole(cluster)


def test_gc_horizons_of_a_wiped_node_bring_no_deleted_keys_back():
    cluster = on_disks(seeds="a1")
    assert cluster.ask("a1", f"SET {KEYS[0]} paid") == "OK"
    cluster.wait(0.1)
    cluster.kill("c1")
    assert cluster.ask("a1", f"DEL {KEYS[0]}") == 1
    cluster.kill()
    cluster.wipe("a1", storage="memory")
    start(cluster, "a1", 4)
    collect_tombstones(cluster, "a1")

    start(cluster, "b1", 2)
    start(cluster, "c1", 3)

    assert [cluster.ask(node, f"GET {KEYS[0]}") for node in cluster.nodes] == [None] * 3


def test_a_wiped_node_hands_over_the_writes_that_it_took_alone():
    tokens = {"nodes.a1.tokens": (15,), "nodes.a2.tokens": (47,)}
    cluster = SimCluster.started("a1 a2", seeds="a1", storage="disk", settings=COLLECTING | tokens)
    cluster.kill("a1")
    cluster.wipe("a1", storage="memory")
    cluster.isolate("a1")
    start(cluster, "a1", 4)
    fill(cluster, "a1")
    collect_tombstones(cluster, "a2", [key for key in KEYS if cluster.replicas("a2", key) == ["a2"]])

    cluster.heal()
    cluster.wait(3)

    assert_whole(cluster)
