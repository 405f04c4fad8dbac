"""For whom a drain waits, in states that a test has to forge."""

import pytest

from trio_dynomite.admin.draining import hurry_repair, is_drained, left_behind, to_repair
from trio_dynomite.cluster.replication.delivery import HINTS_A_FRAME
from trio_dynomite.model import NodeState
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

KEYS = [str(number) for number in range(100)]


def with_keys(nodes, **options):
    cluster = SimCluster.started(nodes, **options)
    assert cluster.ask("a1", ["MSET", *sorted(KEYS * 2)]) == "OK"
    cluster.wait(1)
    return cluster, cluster._node("a1").coordinator


def drop_writes(cluster, node, keys):
    """Let a node lack keys, as if a1 had dropped its hints for them."""
    store = cluster._node(node).coordinator.store
    for key in map(str.encode, keys):
        store.forget(store.slot_of(key), key)
    cluster._node("a1").coordinator.roster.peers[node].hints.is_incomplete = True


@pytest.mark.parametrize(("nodes", "behind"), [("a1", ["a2"]), ("a1 b1 c1", [])])
def test_drain_waits_for_a_new_owner_only_if_no_other_node_has_its_slots(nodes, behind):
    tokens = {f"nodes.{node}.tokens": (63,) for node in nodes.split()}
    cluster, coordinator = with_keys(nodes, seeds="a1", settings=tokens)
    cluster.add("a2", settings={"nodes.a2.tokens": (62,)})
    cluster.delay(f"{nodes} a2", f"{nodes} a2", 0.04)

    cluster.start("a2")
    cluster.wait_until(
        lambda: (peer := coordinator.roster.peers.get("a2")) and peer.is_open and peer.node.tokens
    )

    assert left_behind(coordinator) == behind


@pytest.mark.parametrize(("nodes", "ends"), [("a1 b1 c1", True), ("a1 c1", False)])
def test_an_endless_comparison_delays_a_drain_only_for_the_last_copy(nodes, ends):
    cluster, coordinator = with_keys(nodes, settings={"repair.rate": 1})
    drop_writes(cluster, "c1", KEYS[:1])

    reply = cluster.admin("a1", "/api/drain", within_s=12)

    assert reply.get("unsent_to") == ([] if ends else None)
    assert left_behind(coordinator) == ([] if ends else ["c1"])


def test_a_node_in_memory_repairs_a_peer_also_if_the_hints_of_the_comparison_overflow():
    cluster, coordinator = with_keys("a1 x1", settings={"limits.hints_per_peer": 3000})
    drop_writes(cluster, "x1", KEYS)
    assert to_repair(coordinator) == [coordinator.roster.peers["x1"]]
    assert left_behind(coordinator) == ["x1"]

    for _ in range(100):
        cluster._node("a1").turn(lambda: hurry_repair(coordinator))
        cluster.wait(0.1)

    assert to_repair(coordinator) == left_behind(coordinator) == []
    assert cluster.stored_keys("x1") == set(KEYS)


def test_a_node_in_memory_is_not_drained_while_hints_in_files_wait_for_their_rate():
    cluster = SimCluster.started("a1 x1", storage="disk", settings={"hints.rate": 30_000})
    coordinator = cluster._node("a1").coordinator
    coordinator.cluster.identity.durable_nodes = ()  # the disk has only its hints
    cluster.isolate("x1")
    cluster.wait(4)
    pairs = [word for number in range(2 * HINTS_A_FRAME) for word in (number, bytes(100))]
    assert cluster.ask("a1", ["MSET", *pairs], level="DC_ONE") == "OK"
    assert is_drained(coordinator), "a peer that is down is not waited for"
    assert to_repair(coordinator) == []

    cluster.heal()
    peer = coordinator.roster.peers["x1"]
    cluster.wait_until(lambda: peer.is_open)
    coordinator.failover.set_state(NodeState.STANDBY)
    cluster.wait(0.2)
    assert peer.hints
    assert not peer.link.unacked_bytes
    assert not is_drained(coordinator)
    assert left_behind(coordinator) == ["x1"]

    cluster.wait(6)
    assert is_drained(coordinator)
