"""One cluster stays one, and two stay two, whatever their names are and whoever is at an address."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

KEYS = [f"key:{number}" for number in range(20)]
ONE = "DC_ONE"
OTHERS = "other.a1 other.b1 other.c1"


def ids(cluster, nodes=""):
    """The ids of the clusters in which nodes hold themselves to be; 0: in none yet."""
    return {int(cluster.info(node)["cluster_id"] or "0", 16) for node in nodes.split() or cluster.running}


def hosts(cluster, node):
    status = cluster.status(node)
    return {one["name"]: one["host"] for one in status["nodes"]} | dict.fromkeys(status["cluster"]["removed"])


def members(cluster, node):
    return " ".join(sorted(hosts(cluster, node)))


def start(cluster, nodes, then_s):
    cluster.start(nodes)
    cluster.wait(then_s)


def on_disks(seeds="a1 b1 c1", nodes="a1 b1 c1"):
    """A cluster that has its id."""
    cluster = SimCluster.started(nodes, seeds=seeds, storage="disk")
    cluster.wait(5)
    return cluster


def without_id():
    """A cluster that was renamed while a seed has never run. Those of earlier releases are alike."""
    cluster = SimCluster(seeds="a1 b1 c1", storage="disk", settings={"cluster.name": "same"})
    cluster.configure({"cluster.name": "former"})
    start(cluster, "", 5)
    fill(cluster)
    cluster.stop()
    cluster.configure({"cluster.name": "same", "cluster.seeds": "a1 b1 c1 d1"})
    cluster.start()
    cluster.wait_settled()
    cluster.wait(1)
    assert ids(cluster) == {0}
    return cluster


def start_other_cluster(cluster, places, seeds, then_s):
    """Start the nodes of a second cluster of the same name, in memory and at these hosts."""
    names = " ".join([f"other.{name}" for name in places])
    cluster.add(names, storage="memory", settings={"cluster.seeds": seeds})
    for name, host in places.items():
        cluster.move(f"other.{name}", host)
    start(cluster, names, then_s)


def fill(cluster):
    assert set(cluster.ask_each("a1", [f"SET {key} v" for key in KEYS])) == {"OK"}
    cluster.wait(0.2)


def values(cluster, level):
    return set(cluster.ask_each("a1", [f"GET {key}" for key in KEYS], level))


# Founding


@pytest.mark.sampled
@pytest.mark.parametrize("nodes", ["a1 b1", "a1 b1 c1", "a1 b1 c1 d1 e1"])
def test_nodes_that_start_together_found_one_cluster(nodes):
    for seed in range(3):
        cluster = SimCluster.started(nodes, seed=seed)
        cluster.wait(2.5)
        (cluster_id,) = ids(cluster)
        assert cluster_id


def test_minority_of_new_nodes_gets_no_cluster_id_until_the_others_start():
    cluster = SimCluster("a1 b1 c1 d1 e1")
    start(cluster, "a1 b1", 5)
    assert ids(cluster) == {0}
    assert cluster.ask("a1", "SET early v", level=ONE) == "OK"

    start(cluster, "", 5)

    (cluster_id,) = ids(cluster)
    assert cluster_id
    assert cluster.ask("e1", "GET early", level=ONE) == "v"


@pytest.mark.thorough
def test_a_cluster_gets_an_id_if_its_seeds_have_other_addresses_than_they_announce():
    cluster = SimCluster(seeds="a1.example b1.example c1.example", storage="disk")
    for node in cluster.nodes:
        cluster.redirect(f"{node}.example", node)

    start(cluster, "", 12)

    (cluster_id,) = ids(cluster)
    assert cluster_id


# Clusters in memory forget their id


@pytest.mark.thorough
@pytest.mark.parametrize("seeds", [None, "a1 b1"])
def test_nodes_in_memory_that_founded_a_cluster_in_a_partition_rejoin(seeds):
    cluster = SimCluster.started(seeds=seeds)
    cluster.wait(5)
    fill(cluster)
    cluster.isolate("c1")
    cluster.kill("a1 b1")
    cluster.wait(0.5)
    start(cluster, "a1 b1", 8)
    assert len(ids(cluster)) == 2

    cluster.heal()
    cluster.wait(5)

    assert len(ids(cluster)) == 1
    assert values(cluster, "DC_QUORUM") == {"v"}


@pytest.mark.thorough
@pytest.mark.parametrize(
    "moved", [{"a1": "b1", "b1": "a1"}, {"a1": "b1"}, {"a1": "new"}, {"a1": "new", "b1": "newer"}]
)
def test_empty_seeds_at_other_addresses_take_the_node_that_kept_running(moved):
    cluster = SimCluster.started("a1 b1 c1 d1", seeds="a1 b1 c1")
    cluster.wait(5)
    assert 0 not in ids(cluster)
    fill(cluster)
    cluster.kill("a1 b1 c1")
    for node, host in moved.items():
        cluster.move(node, host)
    cluster.configure({"cluster.seeds": " ".join([moved.get(node, node) for node in ("a1", "b1", "c1")])})

    start(cluster, " ".join(moved), 6)

    assert members(cluster, "a1") == "a1 b1 c1 d1"
    assert values(cluster, ONE) == {"v"}


# Another cluster at a former address


def test_an_address_that_moves_to_another_cluster_does_not_join_the_two():
    cluster = SimCluster.started()
    cluster.wait(2.5)
    assert cluster.ask("a1", "SET ours v") == "OK"
    cluster.kill("c1")
    cluster.add(OTHERS)
    cluster.edit(OTHERS, on=OTHERS)
    cluster.redirect("c1", "other.c1")

    start(cluster, OTHERS, 5)
    assert cluster.ask("other.a1", "SET theirs v") == "OK"
    cluster.wait(5)

    assert len(ids(cluster)) == 2
    for node in cluster.running:
        assert cluster.stored_keys(node) == {"theirs" if node in OTHERS.split() else "ours"}


@pytest.mark.thorough
@pytest.mark.parametrize("seeds", ["e1 f1 g1", "e1 f1", "e1.example"])
def test_a_cluster_without_an_id_takes_no_caller_that_expects_another_node(seeds):
    cluster = on_disks()
    fill(cluster)
    cluster.kill("c1")
    cluster.add("e1 f1", storage="memory", settings={"cluster.seeds": seeds})
    for host in ("c1", "e1.example"):
        cluster.redirect(host, "e1")

    start(cluster, "e1 f1", 12)

    assert (members(cluster, "a1"), members(cluster, "e1")) == ("a1 b1 c1", "e1 f1")


@pytest.mark.thorough
@pytest.mark.parametrize("seeds", ["e1 f1 g1", "e1 f1"])
def test_a_caller_without_an_id_joins_no_cluster_at_the_address_of_a_stopped_node(seeds):
    cluster = without_id()
    cluster.add("e1 f1", storage="memory", settings={"cluster.seeds": seeds})
    start(cluster, "e1 f1", 8)
    assert ids(cluster, "a1 b1 c1") == {0}

    cluster.kill("c1")
    cluster.redirect("c1", "e1")
    cluster.wait(12)

    assert (members(cluster, "a1"), members(cluster, "e1")) == ("a1 b1 c1", "e1 f1")


@pytest.mark.thorough
@pytest.mark.parametrize("host", ["b1", "left"], ids=["a member", "a seed that has left"])
def test_a_new_cluster_with_the_same_node_names_stays_apart_at_a_former_address(host):
    cluster = on_disks()
    if host == "b1":
        cluster.kill("b1")
    else:
        cluster.configure({"cluster.seeds": "a1 b1 c1 left"}, on="c1")

    start_other_cluster(cluster, {"a1": host, "b1": "new"}, f"{host} new", 10)

    assert (members(cluster, "c1"), members(cluster, "other.a1")) == ("a1 b1 c1", "a1 b1")
    assert len(ids(cluster, "c1 other.a1") - {0}) == 2


@pytest.mark.thorough
def test_node_of_another_cluster_with_a_stopped_members_name_and_address_stays_apart():
    cluster = on_disks("a1 b1", "a1 b1 c1 d1")
    cluster.kill("c1")

    start_other_cluster(cluster, {"a1": "new", "b1": "newer", "c1": "c1"}, "new newer", 10)

    assert (members(cluster, "d1"), members(cluster, "other.c1")) == ("a1 b1 c1 d1", "a1 b1 c1")
    assert len(ids(cluster, "d1 other.c1") - {0}) == 2


@pytest.mark.thorough
def test_a_new_cluster_with_other_names_stays_apart_at_two_former_addresses():
    cluster = on_disks("a1 b1")
    cluster.kill("a1 b1")

    start_other_cluster(cluster, {"e1": "a1", "f1": "new", "g1": "b1"}, "a1 new", 10)

    assert (members(cluster, "c1"), members(cluster, "other.e1")) == ("a1 b1 c1", "e1 f1 g1")


def test_the_gossip_of_two_clusters_without_ids_stays_apart():
    cluster = without_id()
    cluster.kill("b1")

    start_other_cluster(cluster, {"a1": "b1", "b1": "new"}, "b1 new missing", 6)

    assert hosts(cluster, "c1")["b1"] == "b1"
    assert cluster.logged("gossip.refused") == cluster.logged("gossip.conflict") == []


@pytest.mark.sampled
@pytest.mark.parametrize("is_met", [False, True])
def test_node_without_seeds_joins_by_cluster_meet_but_not_by_a_stale_seed_entry(is_met):
    cluster = on_disks()
    cluster.add("e1", storage="memory", settings={"cluster.seeds": ""})
    cluster.lose_seeds("e1")
    if is_met:
        assert cluster.ask("a1", "CLUSTER MEET e1 1") == "OK"
    else:
        cluster.configure({"cluster.seeds": "a1 b1 c1 e1"}, on="a1")

    start(cluster, "e1", 6)

    assert members(cluster, "e1") == ("a1 b1 c1 e1" if is_met else "e1")


def test_a_node_that_reaches_itself_at_the_address_of_a_peer_does_not_blame_that_peer():
    cluster = on_disks()
    cluster.kill("a1 b1")
    cluster.redirect("b1", "a1")
    cluster.wait(0.1)  # or c1 may still have its link to the last run

    start(cluster, "a1", 5)

    (peer,) = [one for one in cluster.status("a1")["nodes"] if one["name"] == "b1"]
    assert peer["liveness"] == "down"
    assert "leads to a1 itself" in peer["reason"]
    assert not cluster.logged("peer.refuses", "a1")


# All nodes return at other addresses


def from_one_file(nodes="a1 b1 c1"):
    """A cluster with an id and keys, whose files list all nodes and no seed, as those of the setups do."""
    cluster = SimCluster(nodes, seeds="", storage="disk")
    cluster.edit(nodes)
    start(cluster, "", 8)
    assert 0 not in ids(cluster)
    fill(cluster)
    return cluster


def move_all(cluster, places, **options):
    cluster.stop()
    for node, host in places.items():
        cluster.move(node, host, **options)
    cluster.edit(" ".join(places), on=" ".join(places))


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("nodes", "new_hosts", "leaves_void"),
    [
        ("a1 b1 c1", "h1 h2 h3", False),
        ("a1 b1 c1", "h1 h2 h3", True),
        ("a1 b1 c1", "b1 c1 h3", False),
        ("a1 a2 b1 b2 c1 c2", "h1 h2 h3 h4 h5 h6", False),
    ],
)
def test_nodes_that_have_all_moved_find_each_other_by_their_file(nodes, new_hosts, leaves_void):
    cluster, places = from_one_file(nodes), dict(zip(nodes.split(), new_hosts.split(), strict=True))
    before = ids(cluster)
    move_all(cluster, places, leaves_void=leaves_void)

    cluster.start()
    cluster.wait_until(lambda: all(hosts(cluster, node) == places for node in places))
    cluster.wait_settled()

    assert ids(cluster) == before
    assert values(cluster, "DC_QUORUM") == {"v"}


@pytest.mark.thorough
@pytest.mark.parametrize("age_s", [0.1, 8], ids=["without an id", "with an id"])
def test_a_wrong_address_in_the_file_joins_no_other_cluster(age_s):
    cluster = from_one_file()
    move_all(cluster, {"a1": "h1", "b1": "h2", "c1": "h3"})
    cluster.move("c1", "unused")
    start_other_cluster(cluster, {"a1": "new", "b1": "newer", "c1": "h3"}, "new newer h3", age_s)

    start(cluster, "a1 b1", 15)

    assert hosts(cluster, "a1") == {"a1": "h1", "b1": "h2", "c1": "c1"}
    assert hosts(cluster, "other.c1") == {"a1": "new", "b1": "newer", "c1": "h3"}
    assert len(ids(cluster) - {0}) == 2
    assert not cluster.stored_keys("other.c1")


@pytest.mark.thorough
def test_a_removed_node_that_the_file_still_lists_gets_no_slots_at_a_new_address():
    cluster = from_one_file("a1 b1 c1 d1")
    cluster.kill("d1")
    cluster.wait(5)
    assert cluster.ask("a1", "CLUSTER FORGET d1 FORCE") == "OK"
    cluster.wait(5)
    assert cluster.ask("a1", f"DEL {KEYS[0]}") == 1
    move_all(cluster, {"a1": "h1", "b1": "h2", "c1": "h3", "d1": "h4"})

    start(cluster, "a1 b1 c1", 10)
    assert hosts(cluster, "a1") == {"a1": "h1", "b1": "h2", "c1": "h3"}
    start(cluster, "d1", 15)

    assert "h4" not in str(cluster.ask("a1", "CLUSTER SLOTS"))
    assert [cluster.ask(node, f"GET {KEYS[0]}") for node in cluster.running] == [None] * 4


@pytest.mark.thorough
def test_the_outdated_address_in_a_file_is_not_asked_once_its_node_was_found():
    cluster = from_one_file()
    cluster.kill("c1")
    cluster.move("c1", "elsewhere")
    start(cluster, "c1", 5)
    cluster.kill("a1")
    start(cluster, "a1", 5)
    cluster.kill("c1")

    start_other_cluster(cluster, {"c1": "c1"}, "c1", 15)

    assert members(cluster, "other.c1") == "c1"
    assert hosts(cluster, "a1")["c1"] == hosts(cluster, "b1")["c1"] == "elsewhere"


# Data and settings of another cluster


@pytest.mark.thorough
def test_a_node_with_the_data_of_another_cluster_is_refused():
    cluster = SimCluster(storage="disk")
    cluster.add(OTHERS)
    cluster.edit(OTHERS, on=OTHERS)
    start(cluster, "", 3)
    for node in ("a1", "other.a1"):
        assert cluster.ask(node, f"SET key {node}") == "OK"
    cluster.wait(1)
    cluster.kill(f"c1 {OTHERS}")
    cluster.restore("c1", cluster.back_up("other.c1"))
    cluster.wait(2)

    start(cluster, "c1", 10)

    assert "they are two" in cluster.why_not_ready("c1")
    assert "they are two" in cluster.logged("peer.refuses", "c1")[0]
    assert cluster.ask("a1", "GET key") == "a1"


def test_nodes_that_place_primaries_differently_refuse_each_other():
    outcome = check(
        """
        kill c1; set cluster.primaries one,rack c1; start; wait 3
        expect-waiting c1 primaries: one rack; end
        """,
        storage="memory",
    )

    assert "primaries: one rack" in outcome.stage.cluster.logged("peer.refuses", "a1")[0]


# Two nodes with one name


def test_a_new_cluster_at_the_former_address_of_a_seed_ends_no_node():
    cluster = on_disks()
    cluster.kill()
    cluster.move("b1", "moved")
    start_other_cluster(cluster, {"a1": "b1", "b1": "new"}, "b1 new", 0.5)

    start(cluster, "b1", 3)

    assert not cluster.logged("node.name_taken")


@pytest.mark.sampled
@pytest.mark.parametrize("host", ["b1", "d1"], ids=["a member", "a seed"])
def test_name_clash_with_another_cluster_stops_no_node_of_a_cluster_without_an_id(host):
    cluster = without_id()
    cluster.kill()
    cluster.move("c1", "moved")
    start_other_cluster(cluster, {"a1": "new", "b1": host, "c1": "newer"}, "new newer", 5)

    start(cluster, "c1", 3)

    assert not cluster.logged("node.name_taken")
    assert hosts(cluster, "other.b1")["c1"] == "newer"


@pytest.mark.parametrize("seeds", ["a1", "a1 b1"])
def test_a_new_node_with_the_name_of_a_member_is_ended_by_its_seeds(seeds):
    cluster = SimCluster.started(seeds=seeds, storage="disk")

    start_other_cluster(cluster, {"c1": "new"}, seeds, 3)

    assert cluster.logged("node.name_taken", "other.c1")


def add_namesake(cluster):
    """Set up a second b1 at another address, with the file of the cluster."""
    listed = " ".join(cluster.nodes).replace("b1", "other.b1")
    cluster.edit(listed, on="other.b1")


@pytest.mark.parametrize("nodes", ["a1 b1", "a1 b1 c1"])
def test_the_second_of_two_nodes_with_one_name_is_asked_to_end(nodes):
    cluster = SimCluster.started(nodes)
    cluster.wait(2)
    add_namesake(cluster)

    cluster.start("other.b1")
    for number in range(100):
        assert cluster.ask("a1", f"SET key:{number} v") == "OK"
        cluster.wait(0.02)

    (line,) = cluster.logged("node.name_taken")
    assert " other.b1 " in line
    assert "another node 'b1' is connected, from b1 port 1, and runs" in line
    assert not cluster.accepts_clients("other.b1")


@pytest.mark.parametrize("power", [False, True])
def test_a_node_that_restarts_elsewhere_replaces_its_dead_run(power):
    cluster = SimCluster.started()
    cluster.wait(2)
    add_namesake(cluster)
    cluster.kill("b1", power=power)
    cluster.redirect("b1", "other.b1")

    start(cluster, "other.b1", 6)

    assert not cluster.logged("node.name_taken")
    assert not cluster.why_not_ready("other.b1")
    assert len(ids(cluster)) == 1
