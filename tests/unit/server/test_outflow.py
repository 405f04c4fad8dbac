"""Clients that ask for long replies at once take turns, and small requests do not wait for them."""

import pytest

from trio_dynomite.server.connection import outflow
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("uses_core", [True, False])]
KB = 1 << 10
VALUE = "x" * (200 * KB)


@pytest.fixture
def cluster(uses_core, monkeypatch) -> SimCluster:
    monkeypatch.setattr(outflow, "ROOM_BYTES", 1000 * KB)
    made = SimCluster.started(settings={"cluster.primaries": "one rack"}, uses_core=uses_core)
    made.ask("a1", ["SET", "long", VALUE], ["HSET", "hash", "f", VALUE, "g", "1"], "SET short 1")
    made.ask("a1", "SELECT 1", ["SET", "numbered", VALUE])
    made.wait(0.1)
    return made


@pytest.mark.parametrize(
    ("requests", "reply"),
    [
        (["GET long"], VALUE),
        (["GET long", "GET long"], VALUE),
        (["SELECT 1", "GET numbered"], VALUE),
        (["MULTI", "INCR {long}n", "GET long", "DEL {long}n", "EXEC"], [1, VALUE, 1]),
    ],
    ids=["one", "pipeline", "database", "transaction"],
)
def test_few_long_replies_wait_for_other_replicas_at_a_time(cluster, requests, reply) -> None:
    node = "a1" if requests[0] == "MULTI" else "b1"
    cluster.delay("a1 b1 c1", "a1 b1 c1", 0.02)
    sent = [cluster.connect(node).send(*requests) for _ in range(40)]

    cluster.wait(0.06)
    assert 0 < sum(len(replies) == len(requests) for replies in sent) <= 6
    cluster.wait(2)

    assert [replies[len(requests) - 1] for replies in sent] == [reply] * 40


def with_stopped_readers(cluster: SimCluster) -> list[list]:
    """Crowd the primary, and return the replies of clients that read none."""
    clients = [cluster.connect("a1") for _ in range(12)]
    for client in clients:
        client._connection.unsent += 200 * KB
    sent = [client.send("GET long") for client in clients]
    cluster.wait(0.01)
    assert not all(sent)
    return sent


def test_small_requests_overtake(cluster) -> None:
    with_stopped_readers(cluster)

    light = cluster.connect("a1").send("GET short", "INCR n", "PING", "MULTI", "GET short", "EXEC")
    wrong = cluster.connect("a1").send("GET", "EVAL", ["\0transaction"])
    heavy = cluster.connect("a1").send("HGETALL hash")
    cluster.wait(0.05)

    assert (light, heavy) == (["1", 1, "PONG", "OK", "QUEUED", ["1"]], [])
    assert [reply[:3] for reply in wrong] == ["ERR"] * 3


def test_clients_that_do_not_read_keep_nobody_waiting_for_long(cluster) -> None:
    sent = with_stopped_readers(cluster)

    assert cluster.ask("a1", "HGET hash f") == VALUE
    assert sent == [[VALUE]] * 12
    cluster.wait(1)
    assert not cluster._node("a1").raw.server.connections.outflow.is_crowded


def test_a_write_of_a_client_that_leaves_while_it_waits_still_runs(cluster) -> None:
    with_stopped_readers(cluster)
    client = cluster.connect("a1")

    client.send("GET long", "INCR n")
    cluster.wait(0.01)
    client.close()
    cluster.wait(3)

    assert cluster.ask("b1", "GET n") == "1"
    room = cluster._node("a1").raw.server.connections.outflow
    assert (room._waiting, room._called) == ({}, {})
