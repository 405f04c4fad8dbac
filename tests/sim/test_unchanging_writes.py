"""A write that changes nothing keeps its reply when the ring changes before its quorum has confirmed it."""

from functools import partial

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

THREE = "a1 b1 c1"


@pytest.mark.parametrize(("new", "has_core"), [("b2", True), ("a2", False), ("n1", True)])
def test_a_switch_fails_no_write_that_changes_nothing(new, has_core):
    cluster = SimCluster.started(THREE, seeds=THREE, has_core=has_core)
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
