"""Nodes are killed, frozen and restarted: acknowledged writes are kept, and writes without a quorum fail."""

from collections.abc import Callable
from typing import Any

import pytest
import redis

from tests.clusters import NO_TIMEOUTS, SUSPICIOUS
from tests.integration.cluster import (
    ONE,
    QUORUM,
    Writers,
    assert_kept,
    client,
    key_led_by,
    wait_converged,
    wait_missed,
    wait_read,
)
from tests.integration.conftest import MakeCluster
from trio_dynomite.testing.local import LocalCluster, LocalNode, wait_until

pytestmark = pytest.mark.integration


def survivors(cluster: LocalCluster) -> list[LocalNode]:
    return [cluster["node2"], cluster["node3"]]


def test_flushall_works_right_after_the_start(make_cluster: MakeCluster) -> None:
    for node in make_cluster():
        assert node.command("FLUSHALL") == b"OK"


def test_a_killed_primary_loses_nothing_that_was_acknowledged(make_cluster: MakeCluster) -> None:
    cluster = make_cluster()
    victim = cluster["node1"]
    with Writers(survivors(cluster) * 2, QUORUM) as writers:
        writers.wait_more()
        victim.kill()
        writers.wait_more()
        victim.start()
        victim.wait_ready()
        writers.wait_more()
    cluster.wait_stable()
    assert not writers.refused, writers.refused[:3]
    for node in cluster:
        assert_kept(writers, node, QUORUM)
    wait_converged(cluster, writers)


@pytest.mark.thorough
def test_every_node_is_killed_in_turn_under_load(make_cluster: MakeCluster) -> None:
    cluster = make_cluster()
    with Writers([*cluster], QUORUM) as writers:
        writers.wait_more()
        for node in cluster:
            node.kill()
            writers.wait_more()
            node.start()
            node.wait_ready()
            cluster.wait_stable()
            writers.wait_more()
    for node in cluster:
        assert_kept(writers, node, QUORUM)
    wait_converged(cluster, writers)


def test_a_frozen_primary_is_replaced_and_comes_back(make_cluster: MakeCluster) -> None:
    # A write that was sent to the frozen node waits for its deadline.
    cluster = make_cluster(sections={"timeouts": {"down_after": "2s", "request": "2s"}})
    silent = cluster["node1"]
    with Writers(survivors(cluster) * 2, QUORUM) as writers:
        writers.wait_more()
        silent.freeze()
        writers.wait_more()
        with client(cluster["node2"], QUORUM) as connected:
            key = key_led_by(cluster, cluster["node2"], asked=cluster["node2"])
            assert connected.set(key, "written while one is silent")
        silent.thaw()
        writers.wait_more()
    cluster.wait_stable()
    for node in cluster:
        assert_kept(writers, node, QUORUM)
    wait_converged(cluster, writers)


def test_refused_quorum_write_fails_at_once_and_stores_nothing(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(sections=NO_TIMEOUTS)
    last = cluster["node1"]
    with client(last, QUORUM) as connected:
        connected.set("before", "kept")
    with client(last, ONE) as connected:
        wait_read(connected, "before", b"kept")
    for node in survivors(cluster):
        node.kill()
    key = "refused"
    cluster.wait_stable()
    with client(last, QUORUM) as connected:
        with pytest.raises(redis.ResponseError, match=r"NOREPLICAS .*needs 2 replicas in dc1, 1 alive"):
            connected.set(key, "x")
        with pytest.raises(redis.ResponseError, match="NOREPLICAS"):
            connected.get("before")
    with client(last, ONE) as connected:
        assert connected.get(key) is None
        assert connected.get("before") == b"kept"
        assert connected.set("alone", "goes on")
        assert connected.incr("counter") == 1
    for node in survivors(cluster):
        node.start()
        node.wait_ready()
    cluster.wait_stable()
    for node in cluster:
        with client(node, QUORUM) as connected:
            assert connected.mget("before", "alone", "counter", key) == [b"kept", b"goes on", b"1", None]


@pytest.mark.thorough
def test_node_that_restarts_empty_serves_only_after_it_has_copied_all_keys(make_cluster: MakeCluster) -> None:
    cluster = make_cluster()
    with client(cluster["node2"], QUORUM) as connected:
        for start in range(0, 20_000, 1000):
            connected.mset({f"k:{number}": number for number in range(start, start + 1000)})
    for node in cluster:
        node.kill()
        node.start()
        node.wait_ready()
        with client(node, ONE) as connected:
            values = connected.mget([f"k:{number}" for number in range(20_000)])
        assert values == [b"%d" % number for number in range(20_000)], node.name
        cluster.wait_stable()


def test_delete_reaches_a_node_that_was_down(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(sections=SUSPICIOUS)
    keys = [f"d:{number}" for number in range(1000)]
    away = cluster["node1"]
    with client(cluster["node2"], QUORUM) as connected:
        connected.mset(dict.fromkeys(keys, "x"))
        away.freeze()
        wait_missed(cluster, away)
        for key in keys[::100]:
            wait_deleted(connected, key)
        away.thaw()
    for node in cluster:
        with client(node, QUORUM) as connected:
            wait_exist(connected, keys, 990)


def wait_deleted(connected: Any, key: str) -> None:
    """Delete it, again while nobody knows whether that was done."""
    wait_until(lambda: replied(connected.delete, key) in (0, 1), f"{key} is deleted")


def replied(command: Callable[..., Any], *args: str) -> Any:
    """The reply to a command, or the error that it was answered with."""
    try:
        return command(*args)
    except redis.ResponseError as error:
        return error


def wait_exist(connected: Any, keys: list[str], count: int) -> None:
    wait_until(lambda: replied(connected.exists, *keys) == count, f"{count} keys are there")


def test_node_that_was_frozen_marks_no_peer_down(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(sections=SUSPICIOUS)
    frozen = cluster["node1"]
    with client(frozen, QUORUM) as connected:
        connected.set("key", "value")
        frozen.freeze()
        wait_missed(cluster, frozen)
        frozen.thaw()
        for _ in range(50):
            assert connected.get("key") == b"value"
    assert "peer.down" not in frozen.log_text().partition("ready")[2]
