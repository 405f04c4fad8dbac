"""A quorum write of unknown outcome is whole or absent, and never comes back over later writes."""

from math import inf
from typing import Any

import pytest

from trio_dynomite.testing.sim_client import DISCONNECTED, ErrorReply
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
FIVE_RACKS = "a1 b1 c1 d1 e1"
TRANSFER = "MULTI; SET {t}a 90; SET {t}b 110; EXEC"
LATER_TRANSFER = "MULTI; SET {t}a 95; SET {t}c 105; EXEC"
KEPT, ROLLED_BACK = ["90", "110", "100"], ["95", "100", "105"]
"""The accounts after `TRANSFER` alone, and after `LATER_TRANSFER` alone."""


def with_accounts(nodes: str = "a1 b1 c1", **options: Any) -> tuple[SimCluster, list[str]]:
    """Return a cluster with three accounts of 100, and their replicas: the primary first."""
    cluster = SimCluster.started(nodes, **options)
    cluster.wait(1)
    replicas = cluster.replicas("a1", "{t}")
    write(cluster, replicas[0], "MSET {t}a 100 {t}b 100 {t}c 100")
    return cluster, replicas


def send(cluster: SimCluster, node: str, text: str, level: str = QUORUM) -> list[Any]:
    return cluster.connect(node, level).send(*text.split(";"))


def write(cluster: SimCluster, node: str, text: str, level: str = QUORUM) -> None:
    reply = cluster.ask(node, *text.split(";"), level=level)
    assert not isinstance(reply, ErrorReply), reply
    cluster.wait(0.1)


def write_alone(cluster: SimCluster, primary: str, text: str, level: str = QUORUM) -> None:
    """Cut a primary off, let it write, and wait for the failover."""
    cluster.isolate(primary)
    assert cluster.ask(primary, *text.split(";"), level=level).startswith("UNKNOWN")
    cluster.wait(1.5)


def heal(cluster: SimCluster) -> None:
    cluster.heal()
    cluster.wait(2.5)


def agreed(cluster: SimCluster, read: str = "MGET {t}a {t}b {t}c") -> Any:
    """The reply on which all running nodes agree, without a repair."""
    assert cluster.differences() == []
    first, *others = [cluster.ask(node, read, level=ONE) for node in cluster.running]
    assert others == [first] * len(others)
    return first


# The primary was cut off


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [True, False])
@pytest.mark.parametrize("level", [QUORUM, "DC_SAFE_QUORUM"])
def test_an_unknown_transaction_is_rolled_back_if_a_successor_has_written(
    level: str, uses_core: bool
) -> None:
    cluster, (first, second, _) = with_accounts(uses_core=uses_core)
    write_alone(cluster, first, TRANSFER, level)
    write(cluster, second, LATER_TRANSFER)
    heal(cluster)
    assert agreed(cluster) == ROLLED_BACK
    assert len(cluster.logged("doubt.withdrawn")) == 1


@pytest.mark.sampled
@pytest.mark.parametrize("level", [QUORUM, "DC_SAFE_QUORUM"])
def test_an_unknown_mset_is_rolled_back_in_five_racks(level: str) -> None:
    cluster, (first, second, *_) = with_accounts(FIVE_RACKS)
    write_alone(cluster, first, "MSET {t}a 90 {t}b 110", level)
    write(cluster, second, "MSET {t}a 95 {t}c 105")
    heal(cluster)
    assert agreed(cluster) == ROLLED_BACK


def test_an_unknown_transaction_is_kept_if_no_other_primary_has_written() -> None:
    cluster, (first, _, _) = with_accounts()
    write_alone(cluster, first, TRANSFER)
    heal(cluster)
    assert agreed(cluster) == KEPT


def test_a_transaction_that_reaches_the_replicas_after_the_failover_is_dropped() -> None:
    cluster, (first, second, _) = with_accounts()
    cluster.isolate(first)
    send(cluster, first, TRANSFER)
    cluster.wait(0.05)
    cluster.pause(first)  # so that it does not end its connections
    cluster.wait(2)
    write(cluster, second, LATER_TRANSFER)
    heal(cluster)
    cluster.resume(first)
    heal(cluster)
    assert agreed(cluster) == ROLLED_BACK


@pytest.mark.parametrize("reset", ["SET {t}a 0", "DEL {t}a"])
def test_unknown_overwrite_of_a_counter_wipes_no_later_increments(reset: str) -> None:
    cluster, (first, second, _) = with_accounts()
    write_alone(cluster, first, reset)
    write(cluster, second, "INCR {t}a")
    heal(cluster)
    assert agreed(cluster, "GET {t}a") == "101"


@pytest.mark.parametrize("gone", [1, 2], ids=["the successor", "the other replica"])
def test_a_rollback_needs_only_one_other_replica(gone: int) -> None:
    cluster, replicas = with_accounts()
    write_alone(cluster, replicas[0], TRANSFER)
    write(cluster, replicas[1], LATER_TRANSFER)
    cluster.kill(replicas[gone])
    heal(cluster)
    assert agreed(cluster) == ROLLED_BACK
    write(cluster, replicas[0], "INCR {t}a")


def test_two_primaries_with_unknown_writes_recover_without_the_third_node() -> None:
    cluster, (first, second, third) = with_accounts()
    write_alone(cluster, first, TRANSFER)
    write(cluster, second, LATER_TRANSFER)
    cluster.kill(third, power=True)
    assert cluster.ask(second, "MULTI", "SET {t}a 94", "SET {t}c 106", "EXEC").startswith("UNKNOWN")
    heal(cluster)
    assert agreed(cluster) == ["94", "100", "106"]
    write(cluster, first, "INCR {t}a")


def with_lost_successor() -> tuple[SimCluster, list[str]]:
    """The successor has written and died before the third replica could copy all its keys."""
    cluster, (first, second, third) = with_accounts(storage="disk")
    write_alone(cluster, first, TRANSFER)
    assert cluster.ask(second, *LATER_TRANSFER.split(";")) == ["OK", "OK"]
    cluster.kill(second, power=True)
    heal(cluster)
    return cluster, [first, second, third]


def test_a_rollback_waits_for_the_successor_if_no_replica_has_copied_it() -> None:
    cluster, (first, second, _) = with_lost_successor()
    assert cluster.ask(first, "INCR {t}b").startswith("NOREPLICAS")
    (problem,) = [one for one in cluster.status(first)["problems"] if one["kind"] == "writes_in_doubt"]
    assert second in str(problem)

    cluster.start(second)
    heal(cluster)
    assert agreed(cluster) == ROLLED_BACK


def test_a_starting_replica_does_not_serve_without_the_keys_of_an_unknown_write() -> None:
    cluster, (_, second, third) = with_lost_successor()
    cluster.kill(third)
    cluster.start(third)
    cluster.wait(8)
    assert not cluster.accepts_clients(third)

    cluster.start(second)
    heal(cluster)
    assert agreed(cluster) == ROLLED_BACK


def test_a_replica_that_restarted_empty_does_not_let_a_replaced_primary_keep_its_write() -> None:
    cluster, (first, second, third) = with_accounts()
    write_alone(cluster, first, TRANSFER)
    write(cluster, second, LATER_TRANSFER)
    cluster.kill(third)
    cluster.start(third)
    cluster.wait(1)
    cluster.kill(second)
    heal(cluster)
    assert not cluster.logged("doubt.kept")


@pytest.mark.thorough
def test_a_rollback_from_a_lagging_replica_loses_no_acknowledged_write() -> None:
    cluster, (first, second, lagging, *others) = with_accounts(FIVE_RACKS)
    write_alone(cluster, first, "RPUSH {t}l unknown")
    write(cluster, second, "RPUSH {t}l copied")
    cluster.wait(0.5)
    cluster.isolate(lagging)
    write(cluster, second, "RPUSH {t}l acknowledged")
    cluster.wait(1.5)

    # It asks the lagging replica, and syncs with the others before it has that one's records.
    cluster.delay(lagging, first, 0.25, is_one_way=True)
    cluster.heal()
    cluster.isolate(f"{first} {lagging}")
    met = len(cluster.logged("peer.up", first))
    cluster.wait_until(lambda: len(cluster.logged("peer.up", first)) > met)
    cluster.wait(0.1)
    assert not cluster.logged("doubt.withdrawn")
    cluster.heal()
    cluster.cut(lagging, " ".join([second, *others]))
    cluster.wait(1.5)
    write(cluster, first, "RPUSH {t}l later")
    heal(cluster)
    assert agreed(cluster, "LRANGE {t}l 0 -1") == ["copied", "acknowledged", "later"]


def test_a_rollback_restores_a_key_although_the_others_have_collected_tombstones_meanwhile() -> None:
    settings = {"limits.max_memory": 24_000, "limits.max_memory_policy": "volatile-lru"}
    cluster = SimCluster.started(settings=settings)
    first, second, _ = cluster.replicas("a1", "{t}")
    write(cluster, first, "RPUSH {t}a job")
    write_alone(cluster, first, "LMOVE {t}a {t}b LEFT LEFT")
    cluster.ask(second, *[f"SET {{t}}x{at} value PX 20" for at in range(200)], level=ONE)
    cluster.wait(3)
    assert len(cluster.stored_keys(second)) < 200
    heal(cluster)
    for node in cluster.nodes:
        lists = [cluster.ask(node, f"LRANGE {key} 0 -1", level=ONE) for key in ("{t}a", "{t}b")]
        assert lists == [["job"], []]


# Nodes crash, or cannot store


@pytest.mark.sampled
@pytest.mark.parametrize("storage", ["disk", "synced-redis"])
@pytest.mark.parametrize("uses_core", [True, False])
def test_an_unknown_transaction_is_rolled_back_after_a_crash_of_all_nodes(
    storage: str, uses_core: bool
) -> None:
    cluster, (first, second, _) = with_accounts(storage=storage, uses_core=uses_core)
    cluster.wait(1)  # until nothing else is left to store
    cluster.isolate(first)
    send(cluster, first, TRANSFER)
    cluster.wait(0.1)
    cluster.kill(first)
    cluster.wait(1.5)
    write(cluster, second, LATER_TRANSFER)
    cluster.kill()
    cluster.start()
    cluster.heal()
    cluster.wait_settled()
    assert agreed(cluster) == ROLLED_BACK


STORAGES_THAT_FILL = pytest.mark.parametrize("storage", ["synced-redis", "rocksdb"])


@pytest.mark.thorough
@STORAGES_THAT_FILL
@pytest.mark.parametrize("is_urgent", [False, True], ids=["at the end of the turn", "within the turn"])
def test_a_write_that_its_primary_has_not_stored_reaches_no_replica(storage: str, is_urgent: bool) -> None:
    script = "EVAL redis.call('SET',KEYS[1],1)redis.call('PUBLISH','news',1) 1 {t}other"
    cluster, (first, second, third) = with_accounts(storage=storage)
    cluster.wait(1)
    write(cluster, first, f"MSET {{t}}a 100 {{t}}b 100; {script}")  # so that the keys are in the cache
    cluster.cut(first, third, is_one_way=True)
    cluster.fill_storage(first)

    cluster.pause(first)  # so that one turn has all requests
    send(cluster, first, "MSET {t}a 90 {t}b 110")
    if is_urgent:  # a message behind such a script makes the node send its writes at once
        send(cluster, first, script, ONE)
        send(cluster, first, "PUBLISH news x", ONE)
    cluster.resume(first)
    cluster.wait(0.02)
    cluster.kill(f"{first} {second}")
    cluster.fill_storage(first, after_writes=inf)
    cluster.heal()
    cluster.start(first)
    cluster.wait(3)
    write(cluster, first, LATER_TRANSFER)
    cluster.start(second)
    heal(cluster)

    assert agreed(cluster) == ROLLED_BACK


def with_unstored_write(storage: str) -> tuple[SimCluster, list[str]]:
    """The primary's storage has refused a transfer while the third replica is down."""
    cluster, (first, second, third) = with_accounts(storage=storage)
    cluster.kill(third)
    cluster.wait(2.5)
    write(cluster, first, "MSET {t}a 100 {t}b 100")
    cluster.fill_storage(first)
    replies = send(cluster, first, "MSET {t}a 90 {t}b 110")
    cluster.wait(4)
    assert isinstance(replies[0], ErrorReply)
    return cluster, [first, second, third]


@pytest.mark.sampled("rocksdb")
@STORAGES_THAT_FILL
def test_a_write_that_its_primary_has_not_stored_is_not_kept_by_one_replica_alone(storage: str) -> None:
    cluster, (first, second, third) = with_unstored_write(storage)

    cluster.kill()
    cluster.fill_storage(first, after_writes=inf)
    cluster.start(f"{first} {third}")
    cluster.wait(3)
    write(cluster, first, LATER_TRANSFER)
    cluster.start(second)
    heal(cluster)

    assert agreed(cluster) == ROLLED_BACK


@pytest.mark.sampled
@STORAGES_THAT_FILL
def test_an_unstored_write_that_waits_for_a_replica_holds_up_no_other_key(storage: str) -> None:
    cluster, (first, second, _) = with_unstored_write(storage)

    for node in (first, second):
        assert cluster.ask(node, "GET {t}c") == "100"
        write(cluster, node, "SET {t}d 1", ONE)
    cluster.fill_storage(first, after_writes=inf)
    cluster.wait(6)

    write(cluster, second, "INCR {t}c")
    assert agreed(cluster, "MGET {t}a {t}b {t}c {t}d") == ["90", "110", "101", "1"]


@pytest.mark.thorough
def test_a_deletion_that_its_primary_has_not_stored_wipes_no_later_increments() -> None:
    cluster, (first, second, third) = with_accounts(storage="rocksdb")
    cluster.fill_storage(f"{first} {third}")
    send(cluster, first, "DEL {t}a")
    cluster.wait(1)
    cluster.kill()
    cluster.fill_storage(f"{first} {third}", after_writes=inf)
    cluster.start(f"{first} {third}")
    cluster.wait(2)
    write(cluster, first, "INCR {t}a")

    cluster.start(second)
    cluster.wait(2)

    assert cluster.ask(second, "GET {t}a") == "101"


def test_a_primary_whose_storage_is_slow_keeps_its_links_to_the_replicas() -> None:
    cluster, (first, _, _) = with_accounts(storage="redis")
    cluster.pause_storage(first, 4)
    before = len(cluster.log)

    replies = send(cluster, first, "MSET {t}a 90 {t}b 110")
    cluster.wait(3.5)

    assert replies != ["OK"]
    assert [line for line in cluster.log[before:] if f" {first} peer." in line] == []


def test_a_primary_that_is_back_lets_its_successor_finish_its_writes() -> None:
    """The third replica drops them once the returning node has read it."""
    cluster = SimCluster.started()
    key = cluster.key_of("a1")
    cluster.kill("a1")
    cluster.wait(2.5)
    cluster.delay("b1", "c1", 0.08, is_one_way=True)
    cluster.start("a1")
    client, replies = cluster.connect("b1"), []
    for at in range(300):
        replies.append(client.send(f"SET k{at} v"))
        cluster.wait(0.005)
    cluster.wait(2.5)
    assert replies == [["OK"]] * 300
    assert cluster.where("b1", key)["leader"] == "a1"


# Another datacenter


def test_another_datacenter_gets_nothing_of_an_unknown_write() -> None:
    cluster, (first, second, third) = with_accounts("a1 b1 c1 x1")
    cluster.cut(first, f"{second} {third}")
    send(cluster, first, TRANSFER)
    cluster.wait(0.1)
    cluster.reset_connections(f"{first} x1")  # so that it syncs
    cluster.wait(2.5)
    assert cluster.ask("x1", "MGET {t}a {t}b", level=ONE) == ["100", "100"]
    write(cluster, first, "SET {t}d 1", ONE)
    assert cluster.ask("x1", "GET {t}d", level=ONE) == "1"
    write(cluster, second, LATER_TRANSFER)
    heal(cluster)
    assert agreed(cluster) == ROLLED_BACK


def test_an_empty_node_copies_the_keys_of_an_unknown_write_from_another_replica() -> None:
    cluster, (first, second, third) = with_accounts("a1 b1 c1 x1")
    cluster.cut(first, f"{second} {third}")
    send(cluster, first, TRANSFER)
    cluster.wait(0.1)
    cluster.kill(f"{third} x1")
    cluster.start("x1")
    cluster.wait(4)
    assert cluster.ask("x1", "MGET {t}a {t}b") == ["100", "100"]


def test_an_empty_node_waits_while_its_only_source_has_an_unknown_write() -> None:
    cluster, (first, second, third) = with_accounts("a1 b1 c1 x1")
    cluster.cut(first, f"{second} {third}")
    send(cluster, first, TRANSFER)
    cluster.wait(0.1)
    cluster.kill(f"{second} {third} x1")
    cluster.start("x1")
    cluster.wait(4)
    assert f"writes in doubt ({first})" in cluster.why_not_ready("x1")

    cluster.heal()
    cluster.cut("x1", second, is_one_way=True)  # so that it has to read the first one again
    cluster.start(second)
    cluster.wait(6)
    assert cluster.ask("x1", "MGET {t}a {t}b") == ["90", "110"]


@pytest.mark.thorough
@pytest.mark.parametrize("is_rolled_back", [False, True], ids=["kept", "rolled back"])
def test_tombstones_of_an_unknown_write_are_collected_only_after_its_outcome(is_rolled_back: bool) -> None:
    settings = {"repair.interval": 0.2, "repair.tombstone_grace": 0.5}
    cluster, (first, second, third) = with_accounts("a1 b1 c1 x1", settings=settings)
    write(cluster, first, "MULTI; SET {t}d 1; DEL {t}d; EXEC")
    cluster.wait_until(lambda: "{t}d" not in cluster.stored_keys(first))

    cluster.cut(first, f"{second} {third}")
    send(cluster, first, "MULTI; DEL {t}a; INCR {t}b; SET {t}d 5; EXEC")
    cluster.wait(6)
    if is_rolled_back:
        write(cluster, second, "INCR {t}c")
    assert "{t}a" in cluster.stored_keys(first)
    cluster.heal()
    cluster.wait(8.5)

    kept, rolled_back = [None, "101", "100", "5"], ["100", "100", "101", None]
    assert agreed(cluster, "MGET {t}a {t}b {t}c {t}d") == (rolled_back if is_rolled_back else kept)
    assert len(cluster.stored_keys(first)) == 3


# Writes at DC_ONE were acknowledged


def test_a_rollback_spares_the_writes_at_dc_one_during_and_after_it() -> None:
    cluster, (first, second, _) = with_accounts()
    cluster.isolate(first)
    cluster.pause(first)  # so that one batch has both levels
    send(cluster, first, TRANSFER)
    send(cluster, first, "SET {t}d same-batch", ONE)
    send(cluster, first, "SET {t}e unknown")
    cluster.resume(first)
    cluster.wait(3)
    write(cluster, first, "APPEND {t}e -later", ONE)
    write(cluster, second, LATER_TRANSFER)
    heal(cluster)
    assert agreed(cluster, "MGET {t}a {t}b {t}c {t}d {t}e") == [*ROLLED_BACK, "same-batch", "unknown-later"]


def test_a_rollback_spares_a_key_with_an_earlier_write_at_dc_one() -> None:
    cluster, (first, second, _) = with_accounts()
    cluster.isolate(first)
    write(cluster, first, "SADD {t}s acknowledged", ONE)
    write_alone(cluster, first, "MULTI; SADD {t}s unknown; SET {t}b 110; EXEC")
    write(cluster, second, "SADD {t}s other")
    heal(cluster)
    assert agreed(cluster, "SMISMEMBER {t}s acknowledged unknown other") == [1, 1, 1]
    assert agreed(cluster, "GET {t}b") == "100"


def test_a_rollback_after_a_crash_spares_a_key_with_a_stored_write_at_dc_one() -> None:
    cluster, (first, second, _) = with_accounts(storage="disk")
    cluster.isolate(first)
    replies = send(cluster, first, "MULTI; SADD {t}s unknown; SET {t}b 110; EXEC")
    cluster.wait(0.05)
    write(cluster, first, "SADD {t}s acknowledged", ONE)
    cluster.wait(0.3)
    cluster.kill(first)
    assert replies[-1] == DISCONNECTED
    cluster.wait(2)
    write(cluster, second, "SADD {t}s other")
    cluster.start(first)
    heal(cluster)
    assert agreed(cluster, "SMISMEMBER {t}s acknowledged unknown other") == [1, 1, 1]
    assert agreed(cluster, "GET {t}b") == "100"
