"""A subscriber gets each message of an answered write once, or its connection ends."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_client import ErrorReply, SimClient
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster
from trio_dynomite.testing.storms.subscribers import WAYS

pytestmark = pytest.mark.usefixtures("few_slots")
ONE, SIX = "DC_ONE", "a1 a2 b1 b2 c1 c2"
SCRIPT = WAYS["script"]


def started(nodes: str = "a1 b1 c1", level: str = QUORUM, **options: Any) -> SimCluster:
    settings = {"consistency.read": level, "consistency.write": level}
    return SimCluster.started(nodes, settings=settings, **options)


def subscriber(cluster: SimCluster, node: str, *commands: str) -> SimClient:
    client = cluster.connect(node, ONE)
    client.ask("HELLO 3")
    client.send(*commands or ["SUBSCRIBE news", "SSUBSCRIBE news", "PSUBSCRIBE __keyspace@0__:event*"])
    cluster.wait(0.1)
    return client


def heard(client: SimClient) -> list[str]:
    messages = [one for one in client.pushed if one[0].endswith("message")]
    return [one[2].partition(":")[2] if one[0] == "pmessage" else one[2] for one in messages]


def bystander(cluster: SimCluster, key: str) -> str:
    """Return a node without a copy of a key."""
    return next(name for name in cluster.nodes if name not in cluster.replicas("a1", key))


@pytest.mark.sampled("script")
@pytest.mark.parametrize("uses_core", [True, False])
@pytest.mark.parametrize("way", ["script", "reading", "event"])
def test_the_replicas_have_a_message_that_was_under_way_when_its_primary_lost_power(way, uses_core):
    cluster = started(SIX, uses_core=uses_core)
    cluster.ask("a1", "CONFIG SET notify-keyspace-events K$")
    key = cluster.key_of("a1", "event")
    client = subscriber(cluster, far := bystander(cluster, key))
    cluster.delay("a1", far, 0.3, is_one_way=True)

    assert not isinstance(cluster.ask("a1", *WAYS[way](f"{{{key}}}", key)), ErrorReply)
    cluster.kill("a1", power=True)
    assert heard(client) == []
    cluster.wait(3)

    assert (heard(client), client.is_open) == ([key], True)


def test_a_script_that_only_publishes_has_a_record_after_the_level_was_raised():
    cluster = started(SIX, ONE)
    for name in cluster.nodes:
        assert cluster.ask(name, "CONFIG SET write-consistency DC_QUORUM") == "OK"
    key = cluster.key_of("a1")
    client = subscriber(cluster, far := bystander(cluster, key))
    cluster.delay("a1", far, 0.3, is_one_way=True)

    assert cluster.ask("a1", *WAYS["reading"](key, "raised")) is None
    cluster.kill("a1", power=True)
    cluster.wait(3)

    assert (heard(client), client.is_open) == (["raised"], True)


@pytest.mark.parametrize("way", ["script", "reading"])
def test_a_script_that_an_outcome_query_answers_publishes_once_and_before_the_next(way):
    cluster = started()
    key, client = cluster.key_of("a1"), subscriber(cluster, "c1")
    cluster.delay("b1 c1", "a1", 0.05, is_one_way=True)

    writer = cluster.connect("b1")
    replies = writer.send(*WAYS[way](key, "first"))
    cluster.wait(0.07)
    cluster.kill("a1")
    assert (replies, heard(client)) == ([], [])
    writer.ask(*WAYS[way](key, "second"))
    cluster.wait(1)

    assert (replies, heard(client), client.is_open) == ([None], ["first", "second"], True)


def test_a_primary_that_has_lost_only_the_acknowledgements_publishes_late():
    cluster = started()
    key, client = cluster.key_of("a1"), subscriber(cluster, "a1")
    cluster.delay("b1 c1", "a1", 0.05, is_one_way=True)

    replies = cluster.connect("b1").send(*SCRIPT(key, "kept"))
    cluster.wait(0.07)
    cluster.reset_connections("a1 b1")
    cluster.reset_connections("a1 c1")
    cluster.wait(3)

    assert (replies, heard(client), client.is_open) == ([None], ["kept"], True)


def test_a_write_that_is_rolled_back_publishes_nothing():
    cluster = started()
    key, clients = cluster.key_of("a1"), [subscriber(cluster, name) for name in ("a1", "c1")]
    cluster.isolate("a1")

    assert isinstance(cluster.ask("a1", *SCRIPT(key, "undone")), ErrorReply)
    cluster.ask("b1", f"SET {key} 7")
    cluster.heal()
    cluster.wait(3)

    assert [heard(client) for client in clients] == [[], []]
    assert (clients[1].is_open, cluster.ask("a1", f"GET {key}")) == (True, "7")


def test_a_node_behind_a_cut_does_not_confirm_a_publish():
    cluster = started()
    client = subscriber(cluster, "c1")
    assert cluster.ask("a1", "PUBLISH news first") == 1
    cluster.isolate("a1")

    stays = "CLIENT SETINFO LIB-NAME trio-dynomite"  # a node that is cut off sends other clients away
    assert cluster.ask("a1", stays, "PUBLISH news second").startswith("UNKNOWN")
    cluster.wait(5)
    cluster.heal()
    cluster.wait(2)

    assert (heard(client), client.is_open) == (["first"], True)


@pytest.mark.parametrize(("seconds", "expected"), [(1.5, ["late"]), (5, [])])
def test_a_node_that_was_away_gets_its_messages_or_disconnects_their_subscribers(seconds, expected):
    cluster = started()
    client, sentinel = subscriber(cluster, "c1"), subscriber(cluster, "c1", "SUBSCRIBE +switch-master")
    cluster.pause("c1")
    cluster.wait(1.2)

    assert cluster.ask("a1", "PUBLISH news late") == 0
    cluster.wait(seconds - 1.2)
    cluster.resume()
    cluster.wait(1)

    assert (heard(client), client.is_open, sentinel.is_open) == (expected, bool(expected), True)


def test_a_second_failure_disconnects_the_subscribers():
    cluster = started(SIX)
    key = cluster.key_of("a1")
    client = subscriber(cluster, bystander(cluster, key))
    cluster.ask("a1", *SCRIPT(key, "first"))

    cluster.kill(" ".join(cluster.replicas("a1", key)[:2]))
    cluster.wait(3)

    assert not client.is_open
    assert cluster.logged("subscribers.disconnected")


@pytest.mark.parametrize(
    ("setup", "victim", "are_open"),
    [
        ("SCRIPT LOAD \"redis.call('PUBLISH', 'news', 1)\"", "a1", [False, False]),
        ("SCRIPT LOAD \"redis.call('PUBLISH', 'news', 1)\"", "b1", [True, True]),
        ("SCRIPT LOAD \"redis.call('INCR', KEYS[1])\"", "a1", [True, True]),
        ("CONFIG SET notify-keyspace-events KA", "a1", [True, False]),
        ("CONFIG SET notify-keyspace-events Ex", "a1", [True, True]),
        ("PUBLISH news 1", "a1", [True, True]),
    ],
)
def test_at_dc_one_a_kill_disconnects_only_those_that_may_miss_something(setup, victim, are_open):
    cluster = SimCluster.started(settings={"cluster.primaries": "one rack", "consistency.write": ONE})
    commands = "SUBSCRIBE news", "PSUBSCRIBE __key*", "PSUBSCRIBE __keyevent@*:expired"
    *clients, of_expiries = [subscriber(cluster, "c1", one) for one in commands]
    cluster.ask("a1", setup, level=ONE)

    cluster.kill(victim)
    cluster.wait(1)

    assert [client.is_open for client in clients] == are_open
    assert of_expiries.is_open is are_open[0]


@pytest.mark.parametrize(
    ("nodes", "default", "level"), [("a1 b1 c1", QUORUM, ONE), ("a1 b1", QUORUM, QUORUM)]
)
def test_a_primary_whose_messages_had_no_records_disconnects_their_subscribers(nodes, default, level):
    cluster = started(nodes, default)
    client = subscriber(cluster, "b1")
    cluster.ask("a1", *SCRIPT(cluster.key_of("a1"), "first"), level=level)
    cluster.wait(0.1)

    cluster.kill("a1")
    cluster.wait(1)

    assert (heard(client), client.is_open) == (["first"], False)


@pytest.mark.sampled
@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_a_rolling_restart_and_a_removal_disconnect_nobody(level):
    cluster = started(SIX, level, seeds="a1 b1 c1")
    client, sent = subscriber(cluster, "c2"), []

    for name in cluster.nodes[:-1]:
        cluster.delay(name, "c2", 0.02, is_one_way=True)
        cluster.ask(name, *SCRIPT(cluster.key_of(name), name), level=level)
        sent.append(name)
        assert "error" not in cluster.admin(name, "/api/drain")
        cluster.stop(name)
        cluster.wait(0.3)
        cluster.start(name)
        cluster.wait_settled()
    cluster.ask("a2", *SCRIPT(cluster.key_of("a2"), "last"), level=level)
    assert "error" not in cluster.admin("a1", "/api/plan", remove="a2")
    cluster.wait_until(lambda: cluster.logged("ring.shed", "a2"))
    assert "error" not in cluster.admin("a2", "/api/drain")
    cluster.stop("a2")
    cluster.wait(3)

    assert (heard(client), client.is_open) == ([*sent, "last"], True)


def test_nodes_that_are_killed_in_turn_disconnect_nobody():
    cluster = started(storage="disk")
    client = subscriber(cluster, "c1")

    for number, name in enumerate(["b1", "a1", "b1", "a1"]):
        cluster.ask("c1", *SCRIPT("key", str(number)))
        cluster.kill(name)
        cluster.wait(0.2)
        cluster.start(name)
        cluster.wait_settled()
        cluster.wait(0.5)

    assert (heard(client), client.is_open) == (["0", "1", "2", "3"], True)


@pytest.mark.parametrize("away_s", [0.0, 0.5])
def test_a_write_that_only_its_restarted_primary_has_publishes_once(away_s):
    cluster = started(storage="disk")
    key, client = cluster.key_of("a1"), subscriber(cluster, "c1")
    cluster.cut("a1", "b1 c1", is_one_way=True)

    replies = cluster.connect("b1").send(*SCRIPT(key, "stored"))
    cluster.wait(0.05)
    cluster.kill("a1", power=True)
    cluster.wait(away_s)
    cluster.start("a1")
    cluster.heal()
    cluster.wait(3)

    assert (replies, cluster.ask("b1", f"GET {key}")) == ([None], "1")
    assert (heard(client), client.is_open) == (["stored"], True)
