"""A node is drained only when its connected peers have all of its writes."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

KEYS = [str(number) for number in range(100)]
MSET = ["MSET", *sorted(KEYS * 2)]
ONE = "DC_ONE"


def with_keys(nodes, **options):
    cluster = SimCluster.started(nodes, **options)
    cluster.wait(1)
    assert cluster.ask("a1", *[f"SET {key} {key}" for key in KEYS]) == "OK"
    return cluster


def drain(cluster, within_s):
    """Drain a1, and return the peers that it leaves behind."""
    reply = cluster.admin("a1", "/api/drain", within_s=within_s)
    assert reply.get("drained"), reply
    return reply["unsent_to"]


def slow_down(cluster):
    nodes = " ".join(cluster.nodes)
    cluster.delay(nodes, nodes, 0.04)


def wait_connected(cluster, peer):
    """Wait for the moment at which a1 connects to a peer again."""
    before = len(cluster.log)
    cluster.wait_until(
        lambda: f"a1 peer.up {{'peer': '{peer}'" in "".join(cluster.log[before:]), every_s=0.001
    )


def test_a_drain_ends_although_clients_keep_the_node_busy():
    cluster = with_keys("a1 b1 c1")
    slow_down(cluster)

    def write():
        cluster.connect("a1").send("SET key value")
        cluster.after(0.05, write)

    write()
    reply = cluster.admin("a1", "/api/drain", within_s=5)

    assert (reply["drained"], reply["unsent_to"]) == (True, [])
    assert reply["requests_in_flight"]


def test_a_drain_waits_for_a_starting_peer_if_no_other_has_the_data():
    cluster = with_keys("a1 b1")
    cluster.kill("b1")
    cluster.wait(1)
    cluster.start("b1")
    wait_connected(cluster, "b1")
    slow_down(cluster)
    assert not cluster.accepts_clients("b1")

    assert drain(cluster, 20) == []

    assert cluster.logged("drain.waiting")
    assert cluster.accepts_clients("b1")
    assert cluster.stored_keys("b1") == set(KEYS)


@pytest.mark.sampled
@pytest.mark.parametrize("nodes", ["a1", "a1 b1 c1"])
def test_a_drain_leaves_the_new_owner_of_its_slots_with_their_keys(nodes):
    cluster = with_keys(nodes, seeds="a1", settings={f"nodes.{one}.tokens": (63,) for one in nodes.split()})
    cluster.add("a2", settings={"nodes.a2.tokens": (62,)})
    slow_down(cluster)
    cluster.start("a2")
    cluster.wait_until(lambda: "a2" in cluster.replicas("a1", KEYS[0]))

    assert drain(cluster, 20) == []
    cluster.kill("a1")
    cluster.wait(3)

    moved = {key for key in KEYS if "a2" in cluster.replicas("a2", key)}
    assert len(moved) > 90
    assert cluster.stored_keys("a2") == moved


@pytest.mark.parametrize("has_ended", [False, True])
def test_an_unreachable_peer_is_left_behind_unless_it_has_ended(has_ended):
    cluster = with_keys("a1 x1")
    cluster.kill("x1")  # an earlier refusal proves nothing
    cluster.wait(1)
    cluster.start("x1")
    cluster.wait(2)
    (cluster.kill if has_ended else cluster.isolate)("x1")
    assert cluster.ask("a1", "SET key value", level=ONE) == "OK"

    assert drain(cluster, 5) == ([] if has_ended else ["x1"])


@pytest.mark.parametrize("peer", ["b1", "a2"])
@pytest.mark.parametrize("returns", [False, True])
def test_a_peer_that_has_missed_a_change_of_functions_is_left_behind(peer, returns):
    cluster = with_keys(f"a1 {peer}")
    cluster.isolate(peer)
    replies = cluster.connect("a1", ONE).send("FUNCTION FLUSH")
    cluster.wait(5)
    assert replies == ["OK"]
    if returns:
        cluster.heal()

    assert drain(cluster, 20) == ([] if returns else [peer])


@pytest.mark.parametrize("has_ended", [False, True])
def test_a_drain_does_not_skip_a_peer_whose_reconnect_is_not_due(has_ended):
    cluster = with_keys("a1 x1")
    cluster.isolate("x1")
    cluster.wait(4)
    assert cluster.ask("a1", "SET key value", level=ONE) == "OK"
    cluster.heal()
    if has_ended:
        cluster.kill("x1")

    assert drain(cluster, 3) == []

    assert has_ended or "key" in cluster.stored_keys("x1")


def test_a_drain_does_not_wait_for_a_peer_with_a_full_disk():
    cluster = SimCluster()
    cluster.wipe("c1", storage="rocksdb")
    cluster.start()
    cluster.wait_settled()
    cluster.fill_storage("c1")
    cluster.ask("a1", MSET)
    cluster.wait(2)
    assert cluster.ask("a1", MSET) == "OK"
    assert cluster.info("c1")["storage_failure"]

    assert drain(cluster, 2) == []


def test_a_node_in_memory_is_not_drained_while_its_hints_wait_for_their_rate():
    cluster = SimCluster.started("a1 x1", settings={"hints.rate": 30_000})
    cluster.isolate("x1")
    cluster.wait(4)
    pairs = [word for number in range(1000) for word in (number, "v" * 100)]  # two frames of hints
    assert cluster.ask("a1", ["MSET", *pairs], level=ONE) == "OK"
    cluster.heal()
    wait_connected(cluster, "x1")
    cluster.wait(0.2)
    assert int(cluster.info("a1")["hints"])

    assert drain(cluster, 8) == []

    assert cluster.info("a1")["hints"] == "0"
    assert len(cluster.stored_keys("x1")) == 1000


def test_a_node_in_memory_repairs_a_peer_whose_hints_were_dropped_before_it_is_drained():
    cluster = SimCluster.started("a1 x1", settings={"limits.hints_per_peer": 3000})
    cluster.isolate("x1")
    cluster.wait(4)
    assert cluster.ask("a1", MSET, level=ONE) == "OK"
    assert int(cluster.info("a1")["hints_refused"])
    slow_down(cluster)
    cluster.heal()
    wait_connected(cluster, "x1")

    assert drain(cluster, 20) == []

    assert cluster.logged("drain.waiting")
    assert cluster.stored_keys("x1") == set(KEYS)


@pytest.mark.parametrize("nodes", ["a1 c1", "a1 b1 c1"])
def test_the_last_serving_replica_takes_writes_beside_a_drained_one(nodes):
    cluster = SimCluster.started(nodes)
    increments = [f"INCR {key}" for key in KEYS[:12]]
    if "b1" in nodes:
        cluster.isolate("b1")
        cluster.wait(4)
    assert set(cluster.ask_each("a1", increments)) == {1}

    cluster.admin("a1", "/api/state", state="STANDBY")
    cluster.wait(1)

    assert set(cluster.ask_each("c1", increments, ONE)) == {2}
    assert set(cluster.ask_each("a1", increments, ONE)) == {3}
