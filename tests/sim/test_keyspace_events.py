"""A subscriber hears of each new key, expiry and deletion once, whichever nodes notice it.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

from collections.abc import Callable

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"
TXN_COORDINATOR = "b1"


def listen(cluster: SimCluster) -> Callable[[str], set[str]]:
    """Subscribe on every node. Return what gives the different sequences of a key's events."""
    cluster.connect("a1", ONE).ask("CONFIG SET notify-keyspace-events Kgxn")
    listeners = [cluster.connect(name, ONE) for name in cluster.nodes]
    for listener in listeners:
        listener.ask("HELLO 3")
        listener.send(["PSUBSCRIBE", "__keyspace*"])
    cluster.wait(0.3)

    def heard(key: str) -> set[str]:
        cluster.wait_until(lambda: not cluster.total("keys_on_loan"))
        cluster.wait(0.6)
        channel = "__keyspace@0__:" + key
        return {
            " ".join([message[3] for message in listener.pushed[1:] if message[2] == channel])
            for listener in listeners
        }

    return heard


def expiring_fields(count: int) -> str:
    return f"HSETEX almond PX 1 FIELDS {count} " + " ".join([f"{number} 1" for number in range(count)])


def test_every_datacenter_hears_of_an_expiry_once() -> None:
    cluster = SimCluster.started("a1 b1 x1 y1")
    heard = listen(cluster)
    cluster.connect("b1", ONE).ask(expiring_fields(2), "SET beet 1 PX 200")
    assert heard("almond") == {"new del"}
    assert heard("beet") == {"new expire expired"}


def test_expiry_found_by_a_write_notifies_every_datacenter() -> None:
    cluster = SimCluster.started("a1 b1 x1 y1")
    heard, client = listen(cluster), cluster.connect("b1", ONE)
    for _ in range(5):
        client.ask("SET almond 1 PX 1")
        cluster.wait(0.003)
    assert [events.count("expired") for events in heard("almond")] in ([5], [5, 5], [5, 5, 5])


@pytest.mark.sampled
@pytest.mark.parametrize("count", [2, 1024])  # fields expire 512 at a time
@pytest.mark.parametrize("is_locked", [False, True])
def test_removing_the_last_field_beside_expired_ones_is_one_deletion(count: int, is_locked: bool) -> None:
    cluster = SimCluster.started("a1 b1 c1 x1")
    heard, client = listen(cluster), cluster.connect("a1", ONE)
    client.ask("HSET almond last 1", expiring_fields(count))
    cluster.wait(0.004)  # within 2 ms of the expiry, it may be published twice
    assert (
        client.ask("MULTI", "HDEL almond last", "SET beet 1" if is_locked else "EXISTS almond", "EXEC")[0]
        == 1
    )
    assert heard("almond") == {"new del"}
    assert heard("beet") == {"new" if is_locked else ""}


@pytest.mark.parametrize("skew_ms", [0, 300, -300])
def test_removing_a_field_just_before_the_last_one_expires_is_one_deletion(skew_ms: int) -> None:
    cluster = SimCluster("a1 b1 c1 x1")
    cluster.set_clock("x1", skew_ms / 1000)
    cluster.start()
    cluster.wait(1.0)
    heard, client = listen(cluster), cluster.connect("a1", ONE)
    client.ask("HSET almond other 1", "HSETEX almond PX 400 FIELDS 1 last 1")
    cluster.wait(0.3)
    cluster.delay("a1", " ".join(cluster.nodes), 0.25, is_one_way=True)  # it arrives after the expiry
    assert client.ask("HDEL almond other") == 1
    assert heard("almond") == {"new del"}


def test_a_stored_result_is_a_new_key_only_if_there_was_none() -> None:
    cluster = SimCluster.started()
    heard = listen(cluster)
    cluster.connect("a1", ONE).ask(
        "SADD almond 1", "SUNIONSTORE beet almond", "SUNIONSTORE beet almond", "ZUNIONSTORE beet 1 almond"
    )
    cluster.connect("a1", ONE).ask("SORT almond STORE beet")
    assert heard("beet") == {"new"}


@pytest.mark.parametrize("write", ["SADD almond 1", "HSET almond 1 1", "ZADD almond 1 1"])
def test_a_collection_that_a_quorum_read_repairs_while_it_expires_does_so_once(write: str) -> None:
    cluster = SimCluster.started()
    heard, client = listen(cluster), cluster.connect("a1")
    client.ask(write, "PEXPIRE almond 30")
    for _ in range(40):
        client.ask("EXISTS almond")
        cluster.wait(0.005)
    assert heard("almond") == {"new expire expired"}


def poll(cluster: SimCluster, seconds: float) -> None:
    """Keep two keys locked."""
    client = cluster.connect("a1", ONE)
    for _ in range(round(seconds / 0.05)):
        client.ask("MULTI", "EXISTS almond", "EXISTS beet", "EXEC")
        cluster.wait(0.05)


@pytest.mark.sampled
@pytest.mark.parametrize("write", ["SET almond 1", "SADD almond 1"])
@pytest.mark.parametrize(("others", "skew_ms"), [("", 0), ("", 300), ("", -300), ("x1", 0)])
def test_key_that_expires_while_a_transaction_locks_it_gets_one_expired_event(
    write: str, others: str, skew_ms: int
) -> None:
    cluster = SimCluster(f"a1 b1 c1 {others}")
    cluster.set_clock(TXN_COORDINATOR, skew_ms / 1000)
    cluster.start()
    cluster.wait(1.0)
    heard, client = listen(cluster), cluster.connect("a1", ONE)
    client.ask(write, "PEXPIRE almond 200")
    poll(cluster, 0.6)
    client.ask("MULTI", write, "EXISTS beet", "EXEC")
    assert heard("almond") == {"new expire expired new"}


@pytest.mark.parametrize("write", ["HSET almond field 2", "HSET almond other 2"])
def test_field_that_expires_while_locked_gets_its_event_before_the_next_write(write: str) -> None:
    cluster = SimCluster.started()
    heard, client = listen(cluster), cluster.connect("a1", ONE)
    client.ask("HSETEX almond PX 200 FIELDS 1 field 1")
    poll(cluster, 0.3)
    client.ask("MULTI", write, "EXISTS beet", "EXEC")
    assert heard("almond") == {"new del new"}


def test_keys_and_fields_expire_although_transactions_keep_them_locked() -> None:
    cluster = SimCluster.started()
    listener = cluster.connect("a1", ONE)
    listener.ask(
        "CONFIG SET notify-keyspace-events Exh", "SET almond 1 PX 200", "HSETEX beet PX 200 FIELDS 1 field 1"
    )
    listener.ask("HELLO 3")
    listener.send(["PSUBSCRIBE", "__keyevent*expired"])
    poll(cluster, 0.4)
    keys = sorted(["almond", "beet"])
    assert sorted([event[3] for event in listener.pushed[1:]]) == keys
    locked = cluster.total("keys_borrowed")
    poll(cluster, 0.2)
    assert cluster.total("keys_borrowed") == locked


@pytest.mark.sampled
@pytest.mark.parametrize("storage", ["disk", "redis"])
@pytest.mark.parametrize("fault", ["stop", "kill", "pause", "isolate"])
def test_a_node_that_returns_announces_only_later_expiries(fault, storage):
    cluster = SimCluster.started(storage=storage)
    early, late, of_hash = [cluster.key_of("a1", prefix) for prefix in "elh"]
    subscriber = cluster.connect("b1")
    subscriber.send("HELLO 3", "CONFIG SET notify-keyspace-events Exh", "PSUBSCRIBE *expired")
    cluster.ask("b1", f"SET {early} v PX 2000", f"SET {late} v PX 7000")
    cluster.ask("b1", f"HSET {of_hash} f v g v", f"HPEXPIRE {of_hash} 2500 FIELDS 1 f")
    cluster.wait(0.2)

    getattr(cluster, fault)("a1")
    cluster.wait(2.8)
    cluster.heal()
    cluster.resume()
    cluster.start()
    cluster.wait(6)

    assert sorted([one[3] for one in subscriber.pushed[1:]]) == sorted([early, of_hash, late])
