"""A node without work takes few turns, and nothing that has its time comes late for that."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster


def idle():
    cluster = SimCluster.started("a1")
    cluster.wait(5)
    return cluster


def test_a_key_expires_in_time_on_an_idle_node():
    cluster = idle()
    subscriber = cluster.connect("a1")
    subscriber.ask("HELLO 3", "CONFIG SET notify-keyspace-events Ex")
    subscriber.send("SUBSCRIBE __keyevent@0__:expired")
    assert cluster.ask("a1", "SET key v PX 4500") == "OK"

    cluster.wait(4.4)
    assert subscriber.pushed[1:] == []
    cluster.wait(0.25)
    assert subscriber.pushed[1:] == [["message", "__keyevent@0__:expired", "key"]]


def test_a_blocked_command_ends_in_time_on_an_idle_node():
    cluster = idle()
    began_s = cluster.now_s

    assert cluster.ask("a1", "BLPOP key 3.3") is None

    assert cluster.now_s - began_s == pytest.approx(3.3, abs=0.051)
