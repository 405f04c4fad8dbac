"""A forwarded quorum write runs once and gets its true reply, wherever its primary fails."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster


def six_nodes(level="DC_ONE", **options):
    """Return a cluster, a key of a1, b1 and c1, and a client of a node without a copy."""
    settings = {"timeouts.request": 4.0, "timeouts.peer_idle": 60.0, "consistency.write": level}
    cluster = SimCluster.started("a1 a2 b1 b2 c1 c2", settings=settings, **options)
    key, client = cluster.key_of("a1"), cluster.connect("b2")
    assert client.ask(f"DEL {key}") == 0
    cluster.wait(0.1)
    return cluster, key, client


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [True, False])
def test_a_write_that_a_replica_has_gets_its_recorded_reply(uses_core):
    cluster, key, client = six_nodes(uses_core=uses_core)
    client.ask(f"SADD {key} a b c d")
    cluster.cut("a1", "b2 b1", is_one_way=True)

    replies = client.send(f"SPOP {key}", f"SPOP {key}")
    cluster.wait(0.05)
    cluster.kill("a1", power=True)
    cluster.wait_until(lambda: len(replies) == 2)

    assert sorted(replies + client.ask(f"SMEMBERS {key}")) == ["a", "b", "c", "d"]


def test_a_reply_that_is_too_long_to_record_is_unknown_and_its_write_runs_once():
    cluster, key, client = six_nodes()
    client.ask(f"SETRANGE {key} {17 << 20} x")
    cluster.wait(0.5)
    cluster.cut("a1", "b2 b1", is_one_way=True)

    replies = client.send(f"GETSET {key} next")
    cluster.wait(0.05)
    cluster.kill("a1", power=True)
    cluster.wait_until(lambda: bool(replies))

    assert replies[0].startswith("UNKNOWN the request has run")
    assert client.ask(f"GET {key}") == "next"


def test_a_first_attempt_is_rolled_back_even_if_the_second_changes_nothing():
    cluster, key, client = six_nodes(storage="disk")
    client.ask(f"SET {key} lock PX 500")
    cluster.cut("a1", "b1 c1 a2 b2 c2", is_one_way=True)

    assert client.ask(f"SET {key} renewed XX") is None
    cluster.heal()
    cluster.wait_settled()

    assert cluster.ask("a1", f"GET {key}") is None
    assert cluster.logged("doubt.withdrawn", "a1")


def test_a_write_that_a_paused_primary_reads_late_does_not_run_there():
    cluster, key, client = six_nodes()
    cluster.pause("a1")

    assert client.ask(f"INCR {key}") == 1
    cluster.resume()
    cluster.wait_settled()

    assert client.ask(f"INCR {key}") == 2


@pytest.mark.thorough
def test_a_write_that_the_network_delays_does_not_run_after_its_second_attempt():
    cluster, key, client = six_nodes()
    cluster.delay("b2", "a1", 3.0, is_one_way=True)

    assert client.ask(f"INCR {key}") == 1
    cluster.wait(4)

    assert cluster.ask("a1", f"GET {key}") == "1"


@pytest.mark.thorough
def test_the_reply_is_unknown_if_the_only_record_is_lost_in_a_restart():
    cluster, key, client = six_nodes(storage="disk")
    cluster.cut("a1", "b2 b1", is_one_way=True)

    replies = client.send(f"INCR {key}")
    cluster.wait(0.05)
    cluster.kill("a1 c1")
    cluster.start("c1")
    cluster.wait_until(lambda: replies)

    assert str(replies[0]).startswith("UNKNOWN")
    assert client.ask(f"GET {key}") == "1"


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [True, False])
def test_a_primary_that_is_back_before_it_was_replaced_has_stored_its_replies(uses_core):
    cluster, key, client = six_nodes(storage="disk", uses_core=uses_core)
    cluster.delay("a1", "b1 c1", 0.3, is_one_way=True)

    replies = client.send(f"INCR {key}", f"INCR {key}")
    cluster.wait(0.15)
    cluster.kill("a1", power=True)
    cluster.delay("a1", "b1 c1", 0, is_one_way=True)
    cluster.start("a1")
    cluster.wait_until(lambda: len(replies) == 2)

    assert replies == [1, 2]
    assert cluster.logged("doubt.kept", "a1")


@pytest.mark.thorough
@pytest.mark.parametrize("uses_core", [True, False])
def test_only_the_attempt_that_counts_has_events(uses_core):
    cluster, key, client = six_nodes("DC_QUORUM", uses_core=uses_core)  # else the subscriber is disconnected
    client.ask("CONFIG SET notify-keyspace-events K$n")
    subscriber = cluster.connect("a2")
    subscriber.send("HELLO 3", f"SUBSCRIBE __keyspace@0__:{key}")
    cluster.wait(0.3)
    cluster.cut("a1", "b1 c1")

    replies = client.send(f"INCR {key}")
    cluster.wait(0.05)
    cluster.kill("a1")
    cluster.wait_until(lambda: replies)
    cluster.wait(0.1)

    assert [message[2] for message in subscriber.pushed[1:]] == ["new", "incrby"]


@pytest.mark.thorough
def test_a_write_at_dc_one_is_not_repeated():
    cluster, key, _ = six_nodes()
    cluster.pause("a1")

    assert cluster.ask("b2", f"INCR {key}", level="DC_ONE").startswith("UNKNOWN")


def test_a_write_that_its_primary_holds_after_a_refusal_outlasts_that_primary():
    cluster, key, client = six_nodes()
    cluster.cut("a1", "b1 c1")
    cluster.wait(0.7)  # until its leases have ended

    replies = client.send(f"INCR {key}")
    cluster.wait(0.05)
    cluster.kill("a1")
    cluster.wait_until(lambda: replies)

    assert replies == [1]


def test_a_new_owner_waits_for_the_last_writes_of_a_slow_previous_one():
    """The clients of that node have no request ids."""
    cluster, replies = SimCluster.started(settings={"cluster.primaries": "one rack"}), []
    cluster.delay("a1", "b1 c1", 0.15, is_one_way=True)
    keys = [cluster.key_of("a1", prefix) for prefix in "klmnopqr"]

    def write():
        client = cluster.connect("a1")
        client.send(*[f"INCR {key}" for key in keys], then=replies.extend)
        cluster.after(2, client.close)

    cluster.edit("a2 a1 b1 c1")
    cluster.reload()
    cluster.start()
    cluster.wait_until(
        lambda: write() or any("a2" in cluster.replicas("a1", key) for key in keys), every_s=0.05
    )
    cluster.wait(2)

    assert {type(reply) for reply in replies} == {int}, [one for one in replies if isinstance(one, str)]


@pytest.mark.parametrize(("command", "reply"), [("INCR", 1), ("EXISTS", 0)])
def test_a_request_that_reaches_its_node_just_after_a_cut_is_not_refused_for_lack_of_replicas(command, reply):
    cluster, key, _ = six_nodes()
    cluster.forbid_tunnels()
    cluster.ask("a2", f"GET {key}")
    cluster.cut("b1 c1 a2", "a1", is_one_way=True)
    cluster.cut("a1", "b1 c1")
    cluster.wait(0.5)
    replies = cluster.connect("a2").send(f"{command} {key}")
    cluster.wait(0.05)
    cluster.pause("a2")  # so that it keeps its link
    cluster.wait(1)

    cluster.heal()
    cluster.wait(0.01)
    cluster.resume()
    cluster.wait_until(lambda: replies)

    assert replies == [reply]
