"""What a node concludes from its list of seeds: whether it is alone, and whether it is a quorum."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

KEYS = [f"key:{number}" for number in range(30)]


def start(cluster, nodes, then_s):
    cluster.start(nodes)
    cluster.wait(then_s)


def fill(cluster, node):
    assert set(cluster.ask_each(node, [f"SET {key} paid" for key in KEYS])) == {"OK"}
    cluster.wait(0.2)


def values(cluster, node):
    return set(cluster.ask_each(node, [f"GET {key}" for key in KEYS]))


def cut_power(cluster, node):
    """Stop a node, and give it a backup of this moment. A power cut looks the same."""
    cluster.kill(node)
    cluster.restore(node, cluster.back_up(node))


def owners(cluster):
    return " ".join(sorted([one["name"] for one in cluster.status("a1")["nodes"] if one["owned_ratio"]]))


def only_seeds(cluster):
    """The nodes of which `status` says that they are their own only seed."""
    problems = [one for node in cluster.running for one in cluster.status(node)["problems"]]
    return sorted({one["nodes"][0] for one in problems if one["kind"] == "seeds_lack_others"})


# New clusters


def test_a_seed_under_another_host_name_can_be_the_first_to_join():
    settings = {"nodes.b1.joins": True, "nodes.b1.announce_host": "b1.example"}
    cluster = SimCluster("a1 b1", seeds="a1 b1", storage="disk", settings=settings)
    start(cluster, "a1", 5)
    assert "no answer has come from b1:" in cluster.why_not_ready("a1")

    cluster.start("b1")
    cluster.wait_settled()

    assert cluster.ask("a1", "SET key v") == "OK"
    assert owners(cluster) == "a1 b1"


@pytest.mark.sampled("disk")
@pytest.mark.parametrize("storage", ["memory", "disk"])
def test_an_empty_node_that_served_before_its_seeds_joins_their_rack(storage):
    cluster = SimCluster("a1 a2 b1", seeds="a2 b1", storage=storage)
    start(cluster, "a1", 6)
    cluster.kill("a1")
    start(cluster, "a2 b1", 4)
    fill(cluster, "a2")

    start(cluster, "a1", 10)
    cluster.wait_settled()

    assert owners(cluster) == "a1 a2 b1"
    assert values(cluster, "a1") == {"paid"}
    assert not cluster.problems("a1")


def test_new_nodes_create_no_cluster_while_one_has_an_empty_list():
    cluster = SimCluster("a1 b1", seeds="a1", storage="disk")
    cluster.lose_seeds("a1")

    start(cluster, "", 8)

    assert "the list of seeds" in cluster.why_not_ready("a1")
    assert not any(map(cluster.accepts_clients, cluster.nodes))


# Backups


@pytest.mark.parametrize("is_restored", [False, True])
def test_an_empty_list_of_seeds_does_not_show_that_a_restored_node_is_alone(is_restored):
    cluster = SimCluster.started("a1", seeds="a1", storage="disk")
    assert cluster.ask("a1", "SET key paid") == "OK"
    cluster.kill("a1")
    if is_restored:
        cluster.restore("a1", cluster.back_up("a1"))
    cluster.lose_seeds("a1")

    start(cluster, "a1", 5)

    reply = cluster.ask("a1", "GET key")
    assert "cluster.seeds" in reply if is_restored else reply == "paid"


def test_a_backup_with_an_empty_list_of_seeds_waits_for_another_owner():
    cluster = SimCluster.started("a1 a2", seeds="a1", storage="disk", settings={"nodes.a2.joins": True})
    fill(cluster, "a1")
    cluster.kill("a2")
    cut_power(cluster, "a1")
    cluster.lose_seeds("a1")

    start(cluster, "a1", 5)
    assert all([reply.startswith("NOREPLICAS") for reply in values(cluster, "a1")])

    start(cluster, "a2", 5)
    assert values(cluster, "a1") == {"paid"}


def test_a_backup_that_knows_no_other_node_is_no_quorum_while_its_seeds_are_stopped():
    check(
        """
        backup now; kill; restore now; set cluster.seeds a1,b1
        start; wait 5; expect-refused a1 cluster.seeds
        restart; wait 5; expect-refused a1 cluster.seeds; end
        """,
        nodes="a1",
        seeds="a1",
    )


@pytest.mark.parametrize(
    ("seeds", "verdict"), [("a1,c1,d1", "expect-refused a1 cluster.seeds"), ("a1,b1", "read a1")]
)
def test_a_backup_of_the_last_node_waits_only_for_seeds_that_it_has_never_known(seeds, verdict):
    check(
        f"""
        kill b1; wait 3; forget b1; wait 1; backup now; kill; restore now; set cluster.seeds {seeds}
        start a1; wait 5; {verdict}
        restart; wait 5; {verdict}; end
        """,
        nodes="a1 b1",
        seeds="a1",
    )


def test_the_last_node_waits_for_no_former_member_that_its_seeds_name_differently():
    settings = {"nodes.b1.announce_host": "b1.example"}
    cluster = SimCluster("b1 a1", seeds="a1 b1", storage="disk", settings=settings)
    start(cluster, "", 5)
    assert cluster.ask("a1", "SET key paid") == "OK"
    cluster.kill("b1")
    cluster.wait(3)
    assert cluster.ask("a1", "CLUSTER FORGET b1") == "OK"
    cluster.wait(1)

    for _ in range(2):
        cut_power(cluster, "a1")
        start(cluster, "a1", 5)
        assert cluster.ask("a1", "GET key") == "paid"


def test_a_backup_from_before_racks_were_added_is_no_quorum_alone():
    check(
        """
        add a2 joins=True; settle; write; kill a2; backup now a1; kill; restore now
        set cluster.seeds a1,b1,c1 a1; start a1; wait 5; expect-refused a1 NOREPLICAS
        start a2; wait 5; read
        """,
        nodes="a1",
        seeds="a1",
    )


# A node that is its own only seed


def test_a_node_that_is_its_own_only_seed_says_so_once_there_are_others():
    cluster = SimCluster.started("a1", seeds="a1", storage="disk")
    assert only_seeds(cluster) == []

    cluster.add("a2", settings={"nodes.a2.joins": True})
    start(cluster, "a2", 6)

    assert only_seeds(cluster) == ["a1"]


@pytest.mark.parametrize("seeds", ["", "a1", "a1 a2", "a1 b1"])
def test_the_processes_of_one_machine_are_no_seeds_for_each_other(seeds):
    cluster = SimCluster("a1 a2 b1", seeds=seeds, storage="disk")
    cluster.configure({"cluster.seeds": "a1"}, on="b1")
    for node, token in (("a1", 15), ("a2", 31)):
        table = {"host": "machine", "announce_host": node, "tokens": (token,)}
        cluster.configure({f"nodes.{node}.{key}": value for key, value in table.items()})
    cluster.edit("a1 a2", on="a1 a2")
    cluster.configure({"cluster.processes": 2}, on="a1 a2")
    start(cluster, "a1 a2", 6)
    assert only_seeds(cluster) == []

    start(cluster, "b1", 6)

    assert only_seeds(cluster) == ([] if "b1" in seeds else ["a1", "a2"])


def test_the_other_nodes_of_the_file_count_as_seeds():
    cluster = SimCluster(storage="disk")
    for node in cluster.nodes:
        cluster.configure({"cluster.seeds": node}, on=node)

    start(cluster, "", 5)

    assert not cluster.problems("a1")
