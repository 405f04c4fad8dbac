"""A subscriber hears of each new key, expiry and deletion once, whichever nodes notice it."""

from collections.abc import Callable

import pytest

from tests.sim.old.spanning import QUORUM, Cluster, started
from trio_dynomite.storage.expiry import FIELDS_A_SLICE
from trio_dynomite.testing.simulation import Simulation


def listen(cluster: Cluster) -> Callable[[str], set[str]]:
    """Subscribe on every node. Return what gives the different sequences of a key's events."""
    cluster.client()("CONFIG SET notify-keyspace-events Kgxn")
    listeners = [cluster.client(name) for name in cluster.names]
    for listener in listeners:
        listener("HELLO 3")
        listener.connection.send([[b"PSUBSCRIBE", b"__keyspace*"]], [])
    cluster.simulation.run_for(0.3)

    def heard(key: str) -> set[str]:
        cluster.run_until(lambda: not cluster.has_loans)
        cluster.simulation.run_for(0.6)
        channel = b"__keyspace@0__:" + cluster.keys[key]
        return {
            " ".join([message[3].decode() for message in listener.pushed[1:] if message[2] == channel])
            for listener in listeners
        }

    return heard


def expiring_fields(count: int) -> str:
    return f"HSETEX $a PX 1 FIELDS {count} " + " ".join([f"{number} 1" for number in range(count)])


def test_every_datacenter_hears_of_an_expiry_once() -> None:
    cluster = started([1, 1], [1, 1])
    heard = listen(cluster)
    cluster.client()(expiring_fields(2), "SET $b 1 PX 200")
    assert heard("$a") == {"new del"}
    assert heard("$b") == {"new expire expired"}


def test_expiry_found_by_a_write_notifies_every_datacenter() -> None:
    cluster = started([1, 1], [1, 1])
    heard, client = listen(cluster), cluster.client()
    for _ in range(5):
        client("SET $a 1 PX 1")
        cluster.simulation.run_for(0.003)
    assert [events.count("expired") for events in heard("$a")] in ([5], [5, 5], [5, 5, 5])


@pytest.mark.parametrize("count", [2, 2 * FIELDS_A_SLICE])
@pytest.mark.parametrize("is_borrowed", [False, True])
def test_removing_the_last_field_beside_expired_ones_is_one_deletion(count: int, is_borrowed: bool) -> None:
    cluster = started([1, 1, 1], [1])
    heard, client = listen(cluster), cluster.client()
    client("HSET $a last 1", expiring_fields(count))
    cluster.simulation.run_for(0.004)  # within 2 ms of the expiry, it may be published twice
    assert client("MULTI", "HDEL $a last", "SET $b 1" if is_borrowed else "EXISTS $a", "EXEC")[0] == 1
    assert heard("$a") == {"new del"}
    assert heard("$b") == {"new" if is_borrowed else ""}


@pytest.mark.parametrize("skew_ms", [0, 300, -300])
def test_removing_a_field_just_before_the_last_one_expires_is_one_deletion(skew_ms: int) -> None:
    def prepare(simulation: Simulation) -> None:
        simulation.nodes["d2r1n1"].skew_ms = skew_ms

    cluster = started([1, 1, 1], [1], prepare=prepare)
    heard, client = listen(cluster), cluster.client()
    client("HSET $a other 1", "HSETEX $a PX 400 FIELDS 1 last 1")
    cluster.simulation.run_for(0.3)
    cluster.simulation.network.slow[cluster.primary(cluster.keys["$a"])] = 0.25  # it arrives after the expiry
    assert client("HDEL $a other") == 1
    assert heard("$a") == {"new del"}


def test_a_stored_result_is_a_new_key_only_if_there_was_none() -> None:
    cluster = started()
    heard = listen(cluster)
    cluster.client()("SADD $a 1", "SUNIONSTORE $b $a", "SUNIONSTORE $b $a", "ZUNIONSTORE $b 1 $a")
    cluster.client()("SORT $a STORE $b")
    assert heard("$b") == {"new"}


@pytest.mark.parametrize("write", ["SADD $a 1", "HSET $a 1 1", "ZADD $a 1 1"])
def test_a_collection_that_a_quorum_read_repairs_while_it_expires_does_so_once(write: str) -> None:
    cluster = started()
    heard, client = listen(cluster), cluster.client(level=QUORUM)
    client(write, "PEXPIRE $a 30")
    for _ in range(40):
        client("EXISTS $a")
        cluster.simulation.run_for(0.005)
    assert heard("$a") == {"new expire expired"}


def poll(cluster: Cluster, seconds: float) -> None:
    """Keep two keys on loan."""
    client = cluster.client()
    for _ in range(round(seconds / 0.05)):
        client("MULTI", "EXISTS $a", "EXISTS $b", "EXEC")
        cluster.simulation.run_for(0.05)


@pytest.mark.parametrize("write", ["SET $a 1", "SADD $a 1"])
@pytest.mark.parametrize(("others", "skew_ms"), [([], 0), ([], 300), ([], -300), ([[1]], 0)])
def test_a_key_that_expires_on_loan_and_is_overwritten_expires_once(
    write: str, others: list[list[int]], skew_ms: int
) -> None:
    borrower = started([1, 1, 1], *others).borrower

    def prepare(simulation: Simulation) -> None:
        simulation.nodes[borrower].skew_ms = skew_ms

    cluster = started([1, 1, 1], *others, prepare=prepare)
    heard, client = listen(cluster), cluster.client()
    client(write, "PEXPIRE $a 200")
    poll(cluster, 0.6)
    client("MULTI", write, "EXISTS $b", "EXEC")
    assert heard("$a") == {"new expire expired new"}


@pytest.mark.parametrize("write", ["HSET $a field 2", "HSET $a other 2"])
def test_a_field_that_expires_on_loan_does_so_before_the_next_write(write: str) -> None:
    cluster = started()
    heard, client = listen(cluster), cluster.client()
    client("HSETEX $a PX 200 FIELDS 1 field 1")
    poll(cluster, 0.3)
    client("MULTI", write, "EXISTS $b", "EXEC")
    assert heard("$a") == {"new del new"}


def test_keys_and_fields_expire_although_they_stay_on_loan() -> None:
    cluster = started()
    listener = cluster.client()
    listener("CONFIG SET notify-keyspace-events Exh", "SET $a 1 PX 200", "HSETEX $b PX 200 FIELDS 1 field 1")
    listener("HELLO 3")
    listener.connection.send([[b"PSUBSCRIBE", b"__keyevent*expired"]], [])
    poll(cluster, 0.4)
    keys = sorted([cluster.keys["$a"], cluster.keys["$b"]])
    assert sorted([event[3] for event in listener.pushed[1:]]) == keys
    borrowed = cluster.count("borrowed")
    poll(cluster, 0.2)
    assert cluster.count("borrowed") == borrowed
