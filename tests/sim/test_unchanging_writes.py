"""A write that changes nothing keeps its reply when the ring changes before its quorum has confirmed it."""

from functools import partial
from random import Random

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

THREE = "a1 b1 c1"


@pytest.mark.thorough
@pytest.mark.parametrize(("new", "uses_core"), [("b2", True), ("a2", False), ("n1", True)])
def test_a_switch_fails_no_write_that_changes_nothing(new, uses_core):
    cluster = SimCluster.started(THREE, seeds=THREE, uses_core=uses_core)
    cluster.ask_each("a1", [f"SET taken:{number} 1" for number in range(9)])
    cluster.add(new, settings={} if new == "n1" else {f"nodes.{new}.joins": True})
    cluster.delay(THREE, THREE, 0.01)
    replies, answered_s = [], {}

    def send(client, command, last=()):
        replies.extend(last)
        answered_s[client] = cluster.now_s
        client.send(command, then=partial(send, client, command))

    for number, node in enumerate(THREE.split() * 3):
        send(cluster.connect(node), f"DEL absent:{number}")
        send(cluster.connect(node), f"SETNX taken:{number} 2")
    cluster.start(new)
    cluster.wait_until(lambda: any([new in cluster.replicas("a1", f"taken:{at}") for at in range(9)]))
    cluster.wait(1)

    assert set(replies) == {0}
    assert min(answered_s.values()) > cluster.now_s - 0.2


@pytest.mark.sampled
@pytest.mark.parametrize("seed", [1, 7, 10, 12])
def test_a_switch_fails_no_attempt_at_a_contended_lock(seed):
    cluster, rng = SimCluster.started(THREE, seeds=THREE, seed=seed), Random(seed)
    cluster.add("b2", settings={"nodes.b2.joins": True})
    cluster.delay(THREE, THREE, 0.01)
    commands = [one for lock in range(3) for one in (f"SETNX l{lock} 1", f"DEL l{lock}")]
    replies = []

    def send(client, last=()):
        replies.extend(last)
        client.send(rng.choice(commands), then=partial(send, client))

    for node in THREE.split() * 4:
        send(cluster.connect(node))
    cluster.start("b2")
    cluster.wait_until(lambda: any(["b2" in cluster.replicas("a1", f"key:{at}") for at in range(9)]))
    cluster.wait(0.5)

    assert set(replies) == {0, 1}
