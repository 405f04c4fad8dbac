"""A replica answers its client's quorum write when it has stored the frame, unless a reply promises more."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("few_slots")

ROUND_TRIP_S = 0.04


def far_racks(nodes="a1 b1 c1", **options):
    """Return a cluster, a key of a1, and a client of b1."""
    cluster = SimCluster.started(nodes, **options)
    cluster.delay("a1", nodes.removeprefix("a1 "), ROUND_TRIP_S / 2)
    cluster.wait(0.5)
    return cluster, cluster.key_of("a1"), cluster.connect("b1")


def round_trips(cluster, client, command, reply):
    start_s = cluster.now_s
    assert client.ask(command) == reply
    return round((cluster.now_s - start_s) / ROUND_TRIP_S)


@pytest.mark.parametrize("storage", ["memory", "rocksdb"])
def test_a_write_takes_one_round_trip_to_its_primary(storage):
    cluster, key, client = far_racks(storage=storage)
    assert client.ask(f"INCR {key}") == 1  # reading the key from a disk may take as long as a round trip

    assert round_trips(cluster, client, f"INCR {key}", 2) == 1
    assert cluster.ask("b1", f"GET {key}", level="DC_ONE") == "2"


def test_the_write_outlasts_a_primary_that_never_heard_of_its_commit():
    cluster, key, client = far_racks(storage="disk")
    cluster.cut("a1", "c1")

    assert round_trips(cluster, client, f"INCR {key}", 1) == 1
    cluster.kill("a1 b1", power=True)
    cluster.heal()
    cluster.start("b1")
    cluster.wait(5)
    assert cluster.ask("c1", f"INCR {key}") == 2
    cluster.start("a1")
    cluster.wait_settled()

    assert cluster.ask("a1", f"GET {key}") == "2"


def test_a_replica_that_cannot_store_the_write_does_not_answer_it():
    cluster, key, client = far_racks(storage="rocksdb")
    cluster.cut("a1", "c1")
    cluster.fill_storage("b1")

    assert client.ask(f"SET {key} v") != "OK"


@pytest.mark.parametrize(("nodes", "level"), [("a1 b1 c1 d1", "DC_QUORUM"), ("a1 b1 c1", "DC_SAFE_QUORUM")])
def test_a_level_that_needs_more_waits_for_the_primary(nodes, level):
    cluster, key, _ = far_racks(nodes)

    assert round_trips(cluster, cluster.connect("b1", level), f"INCR {key}", 1) >= 2


@pytest.mark.parametrize("listening", ["b1", "c1"])
def test_only_a_write_with_messages_waits_for_the_primary_to_publish_them(listening):
    cluster, key, client = far_racks()
    listener = cluster.connect(listening)
    listener.ask("HELLO 3")
    listener.send(f"SUBSCRIBE __keyspace@0__:{key}")
    cluster.wait(0.5)
    assert round_trips(cluster, client, f"INCR {key}", 1) == 1
    client.ask("CONFIG SET notify-keyspace-events KA")
    cluster.wait(0.5)

    assert round_trips(cluster, client, f"INCR {key}", 2) == 2
    cluster.wait(0.5)
    assert listener.pushed[-1] == ["message", f"__keyspace@0__:{key}", "incrby"]
