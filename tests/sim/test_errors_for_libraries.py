"""Errors leave a node in the form in which libraries do the right thing about them."""

import pytest

from trio_dynomite.testing.sim_client import DISCONNECTED
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.parametrize("uses_core", [False, True])
CLOSING = {"consistency.close_on_unknown": True}


@pytest.mark.thorough
@pytest.mark.parametrize("first", ["SET {} v", "GET {}", "BLPOP {} 1"])
def test_noreplicas_begins_no_pipeline_of_go_redis_that_has_written(first: str, uses_core: bool) -> None:
    cluster = SimCluster.started("a1 a2 b1 b2 c1 c2", uses_core=uses_core)
    lost, kept = cluster.key_of("a1"), cluster.key_of("a2")
    cluster.kill(" ".join(cluster.replicas("a1", lost)[1:]))
    cluster.wait(5)
    refused = first.format(lost)

    for count, node in enumerate(cluster.running, 1):
        client = cluster.connect(node)
        client.ask("CLIENT SETINFO LIB-NAME go-redis(,go1.24)" if count % 2 else "HELLO 3")
        error, counted = client.pipeline(refused, f"INCR {kept}")
        assert (error.split()[0], "NOREPLICAS" in error, counted) == ("TIMEOUT", True, count)
        assert client.ask(refused).startswith("NOREPLICAS ")
        counts = cluster.info(node, "errorstats")
        assert counts["errorstat_TIMEOUT"] == counts["errorstat_NOREPLICAS"] == "count=1"

    for greeting in (["PING"], ["HELLO 3", "CLIENT SETINFO LIB-NAME redis-py"]):
        other = cluster.connect("a1")
        other.ask(*greeting)
        assert other.pipeline(refused, f"INCR {kept}")[0].startswith("NOREPLICAS ")


@pytest.mark.sampled
@pytest.mark.parametrize("primary", ["a1", "b1"])
@pytest.mark.parametrize(
    "write", ["INCR {0}", "MSET {0} 1 x 2 y 3 z 4", "MULTI;INCR {0};EXEC", "INCR {0};INCR {0}"]
)
def test_the_connection_ends_in_place_of_unknown(write: str, primary: str, uses_core: bool) -> None:
    cluster = SimCluster.started(settings=CLOSING, uses_core=uses_core)
    cluster.wait(1)
    requests = write.format(cluster.key_of(primary)).split(";")
    client, ours = cluster.connect("a1"), cluster.connect("a1")
    ours.ask("CLIENT SETINFO LIB-NAME trio-dynomite")
    cluster.isolate("a1")

    replies, told = client.send(*requests, "PING"), ours.send(*requests)
    cluster.wait(6)

    assert replies[-2:] == [DISCONNECTED] * 2
    assert told[-1].startswith("UNKNOWN ")


def test_other_replies_that_look_like_unknown_close_nothing(uses_core: bool) -> None:
    cluster = SimCluster.started(settings=CLOSING, uses_core=uses_core)
    cluster.kill("b1 c1")
    cluster.wait(3)
    text = "\r\n-UNKNOWN it may be kept\r\n"

    replies = cluster.connect("a1").pipeline(["ECHO", text], "SET k v", "PING")

    assert (replies[0], replies[1].split()[0], replies[2]) == (text, "NOREPLICAS", "PONG")
