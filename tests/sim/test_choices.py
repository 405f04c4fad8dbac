"""Where the files name no primaries or no default home, a new cluster chooses, and a running one keeps."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

SILENT = {"cluster.primaries": None, "homes.default": None}


def primaries(cluster):
    """The nodes that are primary for any key. All nodes must agree."""
    keys = [f"key{number}" for number in range(40)]
    (agreed,) = {tuple([cluster.replicas(node, key)[0] for key in keys]) for node in cluster.running}
    return set(agreed)


def home(cluster):
    (agreed,) = {cluster.homes(node)[0].get("default") for node in cluster.running}
    return agreed


def restart(cluster, nodes="", *, is_wiped=False):
    cluster.stop(nodes)
    if is_wiped:
        cluster.wipe(nodes)
    cluster.start(nodes)
    cluster.wait_settled()


@pytest.mark.parametrize(("nodes", "count"), [("a1 b1 c1", 1), ("a1 a2 b1 b2 c1 c2", 6)])
def test_new_cluster_has_one_primary_while_each_rack_has_one_node(nodes, count):
    assert len(primaries(SimCluster.started(nodes, settings=SILENT))) == count


@pytest.mark.parametrize("seeds", [None, "a1 b1 c1"])
@pytest.mark.parametrize("storage", ["memory", "disk"])
def test_running_cluster_keeps_its_primaries_when_the_files_no_longer_state_them(storage, seeds):
    cluster = SimCluster.started(storage=storage, seeds=seeds)
    cluster.ask("a1", "SET key value")
    cluster.configure(SILENT)

    for node in cluster.nodes:
        restart(cluster, node, is_wiped=node == "b1")
        assert primaries(cluster) == {"a1", "b1", "c1"}
        assert cluster.ask(node, "GET key") == "value"
    assert cluster.problems("a1") == {}


def test_primaries_outlast_a_stop_of_all_nodes_also_if_an_empty_one_starts_first():
    cluster = SimCluster.started(storage="disk")
    cluster.configure(SILENT)
    cluster.stop()
    cluster.wipe("a1")

    cluster.start("a1")
    cluster.wait(1)
    cluster.start()
    cluster.wait_settled()

    assert primaries(cluster) == {"a1", "b1", "c1"}


def test_node_that_states_other_primaries_changes_no_running_cluster():
    cluster = SimCluster.started(storage="disk", settings=SILENT)
    cluster.stop("c1")
    cluster.configure({"cluster.primaries": "spread"}, on="c1")

    cluster.start("c1")
    cluster.wait(5)

    assert "primaries: spread" in cluster.logged("peer.refuses", "c1")[0]
    cluster.stop("c1")
    assert primaries(cluster) == {"a1"}


def test_keys_have_their_home_where_the_first_listed_node_is():
    cluster = SimCluster.started("x1 y1 a1 b1", settings=SILENT)
    cluster.delay("a1 b1", "x1 y1", 0.05)
    clients = [cluster.connect(node) for node in ("a1", "x1")]

    replies = [[client.send(f"SET lock{at} mine NX") for client in clients] for at in range(20)]
    for at in range(20):
        clients[at % 2].send(f"RPUSH jobs {at}")
    cluster.wait(5)

    assert home(cluster) == "dc2"
    assert [pair.count(["OK"]) for pair in replies] == [1] * 20
    assert cluster.ask("a1", "LLEN jobs") == 20
    assert cluster.problems("a1") == {}


def test_files_that_list_only_their_own_node_agree_on_a_home():
    assert home(SimCluster.started("x1 y1 a1 b1", seeds="x1 a1", settings=SILENT)) in ("dc1", "dc2")


def test_home_stays_when_the_files_list_another_node_first():
    cluster = SimCluster.started("x1 y1 a1 b1", storage="disk", settings=SILENT)
    cluster.edit("a1 b1 x1 y1")

    restart(cluster, "a1", is_wiped=True)
    assert home(cluster) == "dc2"
    restart(cluster)
    assert home(cluster) == "dc2"


@pytest.mark.parametrize(("stated", "expected"), [(None, "dc2"), ("none", "none")])
def test_datacenter_that_joins_takes_the_home_of_the_cluster(stated, expected):
    cluster = SimCluster.started("x1 y1 z1", seeds="x1 y1", settings=SILENT | {"homes.default": stated})
    assert home(cluster) == stated

    cluster.add("a1", settings=SILENT)
    cluster.start("a1")
    cluster.wait_settled()

    assert home(cluster) == expected
    assert cluster.ask("a1", "RPUSH jobs one") == 1


def test_rule_from_before_the_second_datacenter_leaves_the_other_keys_their_home():
    cluster = SimCluster.started("x1 y1 z1", seeds="x1 y1", settings=SILENT)
    assert "error" not in cluster.admin("x1", "/api/homes", home="none", prefix="cache:")

    cluster.add("a1")
    cluster.start("a1")
    cluster.wait_settled()

    assert cluster.homes("a1")[0] == {b"cache:": "none", "default": "dc2"}
    assert home(cluster) == "dc2"


def test_node_that_has_begun_alone_does_not_move_the_home():
    cluster = SimCluster.started("x1 y1 a1", settings=SILENT)
    cluster.edit("a1 x1 y1", on="a1")
    cluster.kill("a1")
    cluster.isolate("a1")
    cluster.start("a1")
    cluster.wait(10)

    cluster.heal()
    cluster.wait_settled()

    assert home(cluster) == "dc2"


def test_proxy_in_another_datacenter_writes_at_the_chosen_home():
    cluster = SimCluster.started("a1 b1 x1 y1", settings=SILENT)

    cluster.start_proxies("px1")

    assert cluster.homes("px1")[0] == {"default": "dc1"}
    assert cluster.ask("px1", "RPUSH jobs one") == 1
