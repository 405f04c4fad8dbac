"""Nodes keep links only to their neighbours, and everything still works with the peers that sleep.

The neighbours of a1 are b1 and c1, which have the same slots. a2 is far from it."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

NODES = "a1 a2 b1 b2 c1 c2"


def idle(nodes=NODES, drift_s=10.0):
    """A cluster in which no link is in use."""
    cluster = SimCluster.started(nodes, settings={"timeouts.max_clock_drift": drift_s})
    cluster.wait(3)
    return cluster


def links(cluster):
    """The number of nodes that are connected to a1."""
    return int(cluster.info("a1", "clients")["cluster_connections"])


def key_of(cluster, primary="a2"):
    return next(f"k{at}" for at in range(1000) if cluster.replicas("a1", f"k{at}")[0] == primary)


def connect(cluster, node="a1"):
    """A connection with RESP3."""
    client = cluster.connect(node)
    client.ask("HELLO 3")
    return client


def subscribed(cluster, node, command):
    """A client that has just got the confirmation of a subscription."""
    client = connect(cluster, node)
    client.send(command)
    cluster.wait_until(lambda: client.pushed, every_s=0.001)
    client.pushed.clear()
    return client


def caching(cluster, *keys):
    """A client that has read these keys."""
    client = connect(cluster)
    client.ask("CLIENT TRACKING ON")
    for key in keys:
        client.ask(f"GET {key}")
    return client


def has_user(cluster, node):
    return "ann" in cluster.ask(node, "ACL USERS")


def test_links_to_other_nodes_open_for_a_request_and_close_when_idle():
    cluster = idle()
    assert links(cluster) == 2
    assert "fail" not in cluster.ask("a1", "CLUSTER NODES")

    assert cluster.ask("a1", f"MSET {key_of(cluster)} 1 {key_of(cluster, 'b1')} 2") == "OK"
    assert links(cluster) > 2
    cluster.wait(1.5)

    assert links(cluster) == 2
    assert cluster.ask("a1", f"GET {key_of(cluster)}") == "1"
    assert not cluster.logged("peer.limbo")


def test_death_of_a_peer_without_an_open_link_is_noticed():
    cluster = idle()
    key = key_of(cluster)

    cluster.kill("a2")
    cluster.wait(6)

    assert cluster.info("a1")["peer_a2"].startswith("liveness=down")
    assert cluster.where("a1", key)["leader"] in ("b2", "c2")


def test_all_nodes_soon_name_the_successor_of_a_killed_primary():
    cluster = idle()
    cluster.kill("a2")
    cluster.wait(0.5)
    assert "'a2'" not in str(cluster.ask("a1", "CLUSTER SLOTS"))


def test_a_request_finds_a_dead_primary_before_gossip_does():
    cluster = idle()
    cluster.kill("a2")
    assert cluster.ask("a1", f"INCR {key_of(cluster)}") == 1


def test_gossip_brings_the_state_of_a_peer_without_an_open_link():
    cluster = idle()

    cluster.admin("a2", "/api/state", state="STANDBY")
    cluster.wait(1)

    assert "state=STANDBY" in cluster.info("a1")["peer_a2"]
    assert links(cluster) == 2


def test_acl_changes_reach_peers_without_an_open_link_before_the_reply():
    cluster = idle()

    assert cluster.ask("a1", "ACL SETUSER ann on") == "OK"
    cluster.isolate("a1")

    assert all([has_user(cluster, node) for node in cluster.nodes])


@pytest.mark.thorough
def test_acl_change_of_a_dead_node_still_reaches_peers_without_an_open_connection():
    cluster = idle()
    cluster.isolate("a1 b1 c1")
    cluster.connect("a1").send("ACL SETUSER ann reset on")
    cluster.wait(0.05)
    cluster.kill("a1")
    cluster.heal()
    cluster.wait(0.5)
    assert not has_user(cluster, "a2")

    cluster.wait_until(lambda: has_user(cluster, "a2"), within_s=23)  # a visit comes every 15 s


@pytest.mark.sampled
@pytest.mark.parametrize("nodes", ["a1 a2 a3", "a1 a2 b1 b2", NODES])
def test_a_wrong_clock_is_found_with_few_neighbours(nodes):
    cluster = idle(nodes, drift_s=1.0)

    cluster.set_clock("a1", 60)
    cluster.wait(2)

    assert [node for node in cluster.nodes if cluster.info(node)["clock_is_off"] == "1"] == ["a1"]


@pytest.mark.parametrize("command", ["DBSIZE", "FLUSHALL"])
def test_commands_on_all_keys_ask_all_nodes_at_once(command):
    cluster = idle("a1 a2 a3 a4")
    cluster.delay("a1", "a2 a3 a4", 0.1, is_one_way=True)
    cluster.ask("a1", command)
    began_s = cluster.now_s

    assert cluster.ask("a1", command) in (0, "OK")

    assert cluster.now_s - began_s < 0.2


# Clients that block or cache


def test_blocked_and_tracking_clients_keep_their_links():
    cluster = idle()
    key, tracking = key_of(cluster), connect(cluster, "b1")
    popped = connect(cluster).send(f"BLPOP {key} 0")
    assert tracking.pipeline("CLIENT TRACKING ON", f"LLEN {key}") == ["OK", 0]
    cluster.wait(3)
    assert tracking.pushed == []

    assert cluster.ask("a2", f"RPUSH {key} job") == 1
    cluster.wait(0.05)

    assert popped == [[key, "job"]]
    assert tracking.pushed[0] == ["invalidate", [key]]


def test_a_blocking_command_tries_its_keys_after_a_slow_connect():
    cluster = idle()
    key = key_of(cluster)
    cluster.ask("a2", f"RPUSH {key} job")
    cluster.delay("a1", NODES, 0.2, is_one_way=True)

    assert cluster.ask("a1", f"BLPOP {key} 0.01") == [key, "job"]


def test_a_write_at_a_far_primary_invalidates_only_its_key():
    cluster = idle()
    key = key_of(cluster, "b2")
    client = caching(cluster, key, key_of(cluster))

    cluster.ask("a1", f"SET {key} 1")
    cluster.wait(2)

    assert client.pushed == [["invalidate", [key]]]


def test_tracking_that_ends_and_begins_again_invalidates_nothing():
    cluster = idle()
    client = caching(cluster)

    client.ask("CLIENT TRACKING OFF")
    client.ask("CLIENT TRACKING ON BCAST")
    cluster.wait(0.5)

    assert client.pushed == []


def test_a_value_that_is_lost_with_its_primary_does_not_stay_cached():
    cluster = idle()
    key, client = key_of(cluster, "b2"), caching(cluster)
    client.ask("DYNO_CONFIG:CONN_CONSISTENCY DC_ONE")
    cluster.cut("b2", "a2 c2", is_one_way=True)
    assert (client.ask(f"SET {key} lost"), client.ask(f"GET {key}")) == ("OK", "lost")

    cluster.kill("b2")
    cluster.wait(5)

    assert client.pushed[0] == ["invalidate", None]
    assert client.ask(f"GET {key}") is None


def test_tracking_begins_before_the_next_write_of_its_pipeline():
    cluster = idle()
    client, key = connect(cluster), key_of(cluster)
    client.ask("DBSIZE")

    client.send("CLIENT TRACKING ON BCAST", f"SET {key} 1")
    cluster.wait(0.1)

    assert ["invalidate", [key]] in client.pushed


# Messages


def test_publish_does_not_wait_for_nodes_without_subscribers():
    cluster = idle("a1 x1")
    subscribed(cluster, "a1", "SUBSCRIBE news")
    before = cluster.now_s, cluster.bytes_sent

    assert cluster.ask("a1", "PUBLISH news text") == 1

    assert (cluster.now_s, cluster.bytes_sent) == before


@pytest.mark.sampled
@pytest.mark.parametrize("node", ["b1", "a2"], ids=["neighbour", "sleeping peer"])
def test_publish_right_after_a_subscription_is_confirmed_reaches_the_subscriber(node):
    cluster = idle()
    cluster.delay(node, "a1", 0.1, is_one_way=True)
    connect(cluster, node).send("SUBSCRIBE other")
    second = subscribed(cluster, node, "PSUBSCRIBE n*")

    assert cluster.ask("a1", "PUBLISH news text") == 1

    cluster.wait_until(lambda: ["pmessage", "n*", "news", "text"] in second.pushed, 5)


def test_messages_and_events_wake_only_nodes_with_subscribers_and_keep_their_order():
    cluster = idle()
    publisher, key = connect(cluster), key_of(cluster, "b1")
    publisher.ask("CONFIG SET notify-keyspace-events E$")
    subscriber = subscribed(cluster, "a2", "PSUBSCRIBE *")
    cluster.wait(2)
    assert links(cluster) == 2

    publisher.send("PUBLISH news 1", "PUBLISH news 2", "PUBLISH news 3", f"SET {key} value")
    cluster.wait_until(lambda: len(subscriber.pushed) == 4, 5)

    assert [message[3] for message in subscriber.pushed if message[3] != key] == ["1", "2", "3"]
    assert links(cluster) == 3
