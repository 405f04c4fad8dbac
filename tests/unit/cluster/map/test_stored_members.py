"""What `Members` concludes from data that a test has to forge: those of older versions, and empty ones."""

import msgspec
import pytest

from trio_dynomite.testing.disk import SimDirectory
from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.sim_node import PEER_PORT

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

KEYS = [f"{{user{number}}}:orders" for number in range(30)]
COLLECTING = {"repair.interval": 0.2, "repair.tombstone_grace": 1.0}
ONE = "DC_ONE"


def on_disks(nodes="a1 b1 c1", seeds=None):
    return SimCluster.started(nodes, seeds=seeds or nodes, storage="disk", settings=COLLECTING)


def start(cluster, nodes, then_s):
    cluster.start(nodes)
    cluster.wait(then_s)


def fill(cluster, node):
    assert set(cluster.ask_each(node, [f"SET {key} paid" for key in KEYS])) == {"OK"}


def values(cluster, node, level="DC_QUORUM"):
    return set(cluster.ask_each(node, [f"GET {key}" for key in KEYS], level))


def stop_around_writes(cluster):
    assert cluster.ask("a1", "SET first v") == "OK"
    cluster.kill("a1")
    cluster.wait(1.5)
    fill(cluster, "b1")
    cluster.kill()


def make_old(cluster, nodes, *, is_first_release=False):
    """Older versions stored no members, and the first one no identity."""
    for node in nodes.split():
        store = cluster._node(node).coordinator.store
        store.metadata.members = b""
        if is_first_release:
            store.metadata.identity = b""


def assert_whole(cluster):
    cluster.wait_settled()
    cluster.wait(1)
    assert [values(cluster, node) for node in cluster.nodes] == [{"paid"}] * 3


def two_in_a_map():
    cluster = SimCluster.started("a1 a2", seeds="a1", storage="disk", settings={"nodes.a2.joins": True})
    cluster.wait(1)
    return cluster


# Data of older versions


@pytest.mark.sampled
@pytest.mark.parametrize("seeds", ["a1 b1 c1", "a1"])
def test_a_node_with_old_data_that_runs_alone_deletes_no_keys_of_others(seeds):
    cluster = on_disks(seeds=seeds)
    stop_around_writes(cluster)
    make_old(cluster, "a1 b1 c1")

    start(cluster, "a1", 5)
    for command in ("SET {}:session v", "DEL {}:session"):
        assert set(cluster.ask_each("a1", map(command.format, KEYS), ONE)) <= {"OK", 1}
    cluster.wait(5)
    cluster.start()

    assert_whole(cluster)
    assert not cluster.logged("sync.dropped")


@pytest.mark.thorough
def test_old_data_is_no_quorum_until_another_node_is_met():
    cluster = on_disks()
    stop_around_writes(cluster)
    make_old(cluster, "a1 b1 c1")

    for _ in range(2):
        start(cluster, "a1", 5)
        assert cluster.ask("a1", "GET first", level=ONE) == "v"
        for reply in cluster.ask_each("a1", [f"GET {KEYS[0]}", f"SET {KEYS[0]} alone"]):
            assert "of an older version" in reply
        cluster.kill()

    cluster.start()
    assert_whole(cluster)


@pytest.mark.thorough
def test_an_upgraded_node_makes_a_quorum_while_another_is_down():
    cluster = on_disks()
    fill(cluster, "a1")
    cluster.wait(1)

    for stopped, upgraded in (("b1", "b1"), ("a1 c1", "c1")):
        cluster.kill(stopped)
        make_old(cluster, upgraded)
        start(cluster, upgraded, 5)

    fill(cluster, "c1")


def test_the_only_seed_with_data_of_the_first_release_sees_that_others_have_written_it():
    cluster = on_disks(seeds="a1")
    fill(cluster, "a1")
    cluster.wait(0.2)
    stop_around_writes(cluster)
    make_old(cluster, "a1", is_first_release=True)

    start(cluster, "a1", 5)

    assert cluster.info("a1")["cluster_id"] == ""
    assert "of an older version" in cluster.ask("a1", f"GET {KEYS[0]}")


@pytest.mark.parametrize("has_list", [True, False])
def test_a_single_node_with_old_data_serves_quorums_if_its_list_of_seeds_shows_that_it_is_alone(has_list):
    cluster = on_disks("a1")
    assert cluster.ask("a1", "SET key paid") == "OK"
    cluster.kill()
    make_old(cluster, "a1")
    metadata = cluster._node("a1").coordinator.store.metadata  # they gave a single node no id
    metadata.identity = msgspec.msgpack.encode(msgspec.msgpack.decode(metadata.identity) | {"founders": []})
    if not has_list:
        cluster.lose_seeds("a1")

    start(cluster, "a1", 3 if has_list else 5)

    reply = cluster.ask("a1", "GET key")
    assert reply == "paid" if has_list else "cluster.seeds" in reply


def test_a_node_that_turns_seeds_on_does_not_take_old_data_for_a_whole_rack():
    cluster = SimCluster.started("a1 a2", storage="disk")
    fill(cluster, "a1")
    cluster.kill()
    make_old(cluster, "a1 a2", is_first_release=True)
    cluster.configure({"cluster.seeds": ""})

    cluster.start()
    cluster.wait_until(lambda: cluster.accepts_clients("a1"))

    assert values(cluster, "a1", ONE) == {"paid"}


# Data under other names


@pytest.mark.parametrize("is_divided", [False, True])
def test_a_copy_under_another_cluster_name_is_refused_if_a_cluster_map_divides_a_rack(is_divided):
    cluster = two_in_a_map()
    if not is_divided:
        cluster.admin("a1", "/api/plan", remove="a2")
        cluster.wait(8)
    roster = cluster._node("a1").coordinator.roster
    assert not cluster._node("a1").coordinator.cluster.members.stored.last_ring.why_no_copy()

    roster.settings.cluster += "-copy"

    assert bool(cluster._node("a1").coordinator.cluster.members.stored.last_ring.why_no_copy()) == is_divided


def test_a_renamed_node_replaces_its_former_name():
    cluster = on_disks("a1")
    assert cluster.ask("a1", "SET key paid") == "OK"
    cluster.kill()
    cluster.add("a2", settings={"cluster.seeds": "a2"})
    cluster._node("a2").disk = cluster._node("a1").disk

    start(cluster, "a2", 3)

    assert cluster.ask("a2", "GET key") == "paid"


@pytest.mark.sampled
@pytest.mark.parametrize("was_restored", [False, True])
def test_a_snapshot_from_before_a_removal_waits_for_the_removed_node(was_restored):
    cluster = two_in_a_map()
    fill(cluster, "a1")
    node = cluster._node("a1")
    backups = {name: cluster.back_up(name) for name in cluster.nodes}
    node.coordinator.cluster.unsaved.save = lambda saved: saved(None)
    cluster.admin("a1", "/api/plan", remove="a2")
    cluster.wait(8)
    cluster.kill("a2")
    cluster.wait_until(lambda: not node.coordinator.roster.peers)
    node.directory = SimDirectory(members=node.coordinator.store.metadata.members)
    cluster.kill("a1")
    cluster.restore("a1", backups["a1"] if was_restored else cluster.back_up("a1"))

    cluster.start("a1")
    node.coordinator.cluster.unsaved.save = lambda saved: saved(None)
    cluster.wait(8)

    if was_restored:
        assert "older than the removal" in node.coordinator.cluster.initial_sync.waits_for
        cluster.restore("a2", backups["a2"])
        start(cluster, "a2", 8)
    assert values(cluster, "a1", ONE) == {"paid"}


# Nodes without data


def test_an_empty_snapshot_does_not_let_a_node_begin_a_cluster_while_its_seed_is_silent():
    cluster = SimCluster("a1 b1", seeds="b1")
    cluster.isolate("b1")
    cluster.start("a1")
    cluster._node("a1").coordinator.store.is_restored = True

    cluster.wait(8)
    assert cluster.why_not_ready("a1").startswith("joining")

    cluster.heal()
    cluster.wait(1)
    assert not cluster.why_not_ready("a1")


def test_refused_nodes_with_empty_snapshots_begin_no_ring():
    cluster = SimCluster.started("a1", seeds="a1", settings={"nodes.a1.tokens": (63,)})
    cluster.add("b1 c1", settings={"cluster.seeds": "a1 b1 c1", "cluster.name": "misspelt"})
    cluster.start()
    coordinators = [cluster._node(node).coordinator for node in ("b1", "c1")]
    for coordinator in coordinators:
        coordinator.store.is_restored = True
        coordinator.cluster.members.discovery.seeds.silent = [("a1", PEER_PORT)]

    cluster.wait(4)

    assert not any([coordinator.cluster.members.table.is_introduced for coordinator in coordinators])


def test_a_node_that_has_not_asked_its_seeds_yet_begins_no_cluster(monkeypatch):
    monkeypatch.setattr("trio_dynomite.testing.sim_node.ask_seeds", lambda node, turn: None)
    cluster = SimCluster("a1", seeds="b1")
    cluster.start()
    members = cluster._node("a1").coordinator.cluster.members
    members.discovery.open(
        members.discovery.wait_s
    )  # again, since a simulated node begins without silent seeds

    cluster.wait(8)

    assert cluster.why_not_ready("a1").startswith("joining")


@pytest.mark.thorough
def test_stored_members_that_meet_before_a_foreign_seed_refuses_them_serve(monkeypatch):
    cluster = on_disks()
    cluster.wait(5)
    cluster.kill()
    cluster.add("other.a1 other.b1", storage="memory", settings={"cluster.seeds": "c1 other.b1"})
    cluster.move("other.a1", "c1")
    start(cluster, "other.a1 other.b1", 8)
    with monkeypatch.context() as slow_list:
        slow_list.setattr("trio_dynomite.testing.sim_node.ask_seeds", lambda node, turn: None)
        start(cluster, "a1 b1", 0.5)

    cluster.wait(8)

    assert cluster.ask("a1", "SET key v") == "OK"
