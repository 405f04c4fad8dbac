"""A primary answers a quorum read alone, unless another node could know more or its reply could be undone."""

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.parametrize("has_core", [True, False])


def with_key(has_core, nodes="a1 b1 c1", **options):
    cluster = SimCluster.started(nodes, has_core=has_core, **options)
    key = cluster.key_of("a1")
    assert cluster.ask("a1", f"SET {key} old") == "OK"
    cluster.wait(0.5)
    return cluster, key


def seconds_of(cluster, node, *commands, level="DC_QUORUM"):
    start_s = cluster.now_s
    assert cluster.ask(node, *commands, level=level) == "old"
    return cluster.now_s - start_s


def test_a_read_at_the_primary_waits_for_no_replica(has_core):
    cluster, key = with_key(has_core, "a1 a2 b1 b2 c1 c2")
    cluster.delay("a1", "b1 c1", 0.03)

    assert seconds_of(cluster, "a1", f"GET {key}") < 0.03
    assert seconds_of(cluster, "a2", f"GET {key}", f"GET {key}") < 0.03
    assert seconds_of(cluster, "a1", f"GET {key}", level="DC_SAFE_QUORUM") > 0.06


@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
@pytest.mark.parametrize("wait_s", [0, 0.05])
def test_a_read_shows_no_write_that_only_the_primary_has(has_core, level, wait_s):
    cluster, key = with_key(has_core)
    writer, reader = cluster.connect("a1", level), cluster.connect("a1")
    cluster.isolate("a1")

    writer.send(f"SET {key} new")
    cluster.wait(wait_s)

    assert reader.ask(f"GET {key}") != "new"


def test_a_primary_that_was_paused_and_replaced_returns_no_old_value(has_core):
    cluster, key = with_key(has_core)
    client = cluster.connect("a1")
    cluster.pause("a1")
    assert cluster.ask("b1", f"SET {key} new") == "OK"
    replies = client.send(f"GET {key}")

    cluster.isolate("a1")
    cluster.resume()
    cluster.wait_until(lambda: replies)

    assert isinstance(replies[0], ErrorReply)


def test_a_handover_waits_for_the_lease_of_a_primary_that_has_not_heard_of_it(has_core):
    settings = {"timeouts.down_after": 6.0, "timeouts.request": 8.0}
    cluster, key = with_key(has_core, storage="rocksdb", settings=settings)
    _, stand_in, _ = cluster.replicas("a1", key)
    cluster.crowd_storage("a1")
    cluster.wait(3)
    assert cluster.ask(stand_in, f"SET {key} old") == "OK"
    cluster.wait(0.1)
    cluster.isolate(stand_in)
    assert cluster.ask(stand_in, f"GET {key}") == "old"
    cluster.crowd_storage("a1", 0)
    cluster.wait_until(lambda: cluster.where("a1", key)["leader"] == "a1")

    assert cluster.ask("a1", f"SET {key} new") == "OK"
    assert cluster.ask(stand_in, f"GET {key}") != "old"
