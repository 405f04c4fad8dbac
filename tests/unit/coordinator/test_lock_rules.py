"""The rules of `coordinator/locks/`, one by one."""

from math import inf
from typing import Any

import pytest

from tests.unit.simulated.spanning import QUORUM, Cluster, started
from trio_dynomite.data.databases import commit_log_of, hidden_prefix, is_hidden
from trio_dynomite.data.record import STAMP, Record, with_body, written
from trio_dynomite.data.sequence import ListBody
from trio_dynomite.protocol.calls import LockKeys, UnlockKeys
from trio_dynomite.testing.contents import contents, record_on

pytestmark = pytest.mark.usefixtures("few_slots")
BOTH = ("MULTI", "INCR $a", "INCR $b", "EXEC")
COMMIT_LOG = commit_log_of("dc1")


def record(cluster: Cluster, name: str, key: bytes) -> Record:
    return record_on(cluster.simulation.nodes[name].coordinator)(key)


def without_waves(cluster: Cluster, through: str = "") -> Cluster:
    """Let effects stay in the commit log, and keys locked, until somebody asks for them."""
    cluster.client(through)("MSETNX warm up the borrower and its journal")
    ledger = cluster.simulation.nodes[cluster.txn_coordinator].coordinator.router.locks.txn_coordinator.ledger
    assert ledger is not None
    ledger._wave_s = inf
    return cluster


def call(cluster: Cluster, message: LockKeys | UnlockKeys) -> Any:
    """Send the participant a call, as a transaction coordinator would."""
    node, answers = cluster.simulation.nodes[cluster.txn_coordinator], list[Any]()
    replica_set = node.coordinator.table.of_key(message.keys[0])
    node.turn(
        lambda: node.coordinator.router.locks.participant.post.call(replica_set, message, answers.append)
    )
    cluster.run_until(lambda: answers)
    return answers[0]


def test_replica_that_has_missed_a_lock_returns_no_old_value_at_a_quorum() -> None:
    cluster = without_waves(started())
    participant = cluster.primary(cluster.keys["$a"])
    (reader,) = set(cluster.names) - {participant, cluster.txn_coordinator}
    cluster.simulation.network.cut(participant, reader)
    assert cluster.client(cluster.txn_coordinator)("MULTI", "INCR $a", "INCR $c", "EXEC") == [1, 1]

    replies = cluster.client(reader, QUORUM).send("GET $a")
    cluster.simulation.run_for(0.3)
    cluster.simulation.network.heal()
    cluster.run_until(lambda: replies)
    assert replies == [b"1"]


@pytest.mark.slow
def test_transaction_coordinator_without_a_majority_neither_answers_nor_replicates() -> None:
    cluster = without_waves(started([2, 2, 2]))
    simulation, txn_coordinator = cluster.simulation, cluster.txn_coordinator
    replicas = simulation.nodes[txn_coordinator].coordinator.table.of_key(COMMIT_LOG).local_names
    key = next(key for key in [b"k%d" % at for at in range(50)] if cluster.primary(key) not in replicas)
    write, read = (["MULTI", f"{name} {key.decode()}", "GET {journal}", "EXEC"] for name in ("INCR", "GET"))
    cluster.client(txn_coordinator)(*read)
    for name in replicas[1:]:
        simulation.network.cut(txn_coordinator, name)

    replies = [cluster.client(txn_coordinator).send(*commands) for commands in (read, write)]
    simulation.run_for(0.01)
    cluster.client(cluster.primary(key)).send(f"GET {key.decode()}")
    simulation.run_for(0.4)
    assert list(map(len, replies)) == [3, 3]
    assert contents(record(cluster, cluster.primary(key), key), 0) is None


def test_key_stays_locked_until_a_majority_has_its_writes() -> None:
    cluster = without_waves(started())
    key, client = cluster.keys["$a"], cluster.client(level=QUORUM)
    client(*BOTH)
    replies, participant = client.send("GET $a"), cluster.simulation.nodes[cluster.primary(key)]
    while key in participant.coordinator.router.locks.recalls.locks:
        copies = [contents(record(cluster, name, key), 0) for name in cluster.names]
        cluster.simulation.run_for(0.00002)
    assert copies.count(b"1") >= 2
    cluster.run_until(lambda: replies)
    assert replies == [b"1"]


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("cut_off", ["txn_coordinator", "participant"])
def test_transaction_log_and_lock_stay_while_the_writes_have_no_majority(cut_off: str) -> None:
    cluster = started([2, 2, 2])
    simulation, txn_coordinator = cluster.simulation, cluster.txn_coordinator
    coordinator = simulation.nodes[txn_coordinator].coordinator
    near = coordinator.table.of_key(COMMIT_LOG).local_names
    key = next(key for key in [b"k%d" % at for at in range(50)] if cluster.primary(key) not in near)
    write = ["MULTI", f"INCR {key.decode()}", "GET {journal}", "EXEC"]
    cluster.client(txn_coordinator)(*write)
    first, *others = near if cut_off == "txn_coordinator" else coordinator.table.of_key(key).local_names
    for name in others:
        simulation.network.cut(first, name)

    cluster.client(txn_coordinator).send(*write)
    simulation.run_for(0.25)
    assert key in simulation.nodes[cluster.primary(key)].coordinator.router.locks.recalls.locks
    assert coordinator.router.locks.txn_coordinator.ledger is not None
    assert coordinator.router.locks.txn_coordinator.ledger.locks[key].effects


@pytest.mark.slow
def test_write_waiting_for_a_locked_key_never_starts_after_unknown() -> None:
    cluster = without_waves(started([2, 2, 2]))
    simulation, key = cluster.simulation, cluster.keys["$a"]
    participant = simulation.nodes[cluster.primary(key)]
    replicas = participant.coordinator.table.of_key(key).local_names
    client = cluster.client(next(name for name in cluster.names if name not in replicas))
    client("SET $a 0")
    cluster.client()(*BOTH)
    ledger = simulation.nodes[cluster.txn_coordinator].coordinator.router.locks.txn_coordinator.ledger
    assert ledger is not None
    ledger.locks[key].is_busy = True  # so the recall waits

    replies = client.send("SET $a late")
    simulation.run_for(0.5)
    participant.keep_busy(0.4)  # its own deadlines pass that much later
    cluster.run_until(lambda: replies)
    ledger.locks[key].is_busy = False
    simulation.run_for(0.5)
    assert replies[0].startswith("UNKNOWN")
    assert client("GET $a") == b"1"


def test_replica_confirms_an_unlocked_key_only_to_its_primary() -> None:
    cluster = started()
    key = cluster.keys["$a"]
    cluster.client()(*BOTH)
    cluster.run_until(lambda: not cluster.has_locks)

    replica = cluster.simulation.nodes[cluster.txn_coordinator].coordinator
    for name, peer in replica.roster.peers.items():
        assert replica.calls.locked_among(peer, [key]) == ([] if name == cluster.primary(key) else [0])


def test_locking_a_key_first_copies_its_value_to_a_majority() -> None:
    cluster = started()
    key = cluster.keys["$a"]
    cluster.client(level=QUORUM)("SET $a old")
    cluster.simulation.run_for(0.2)  # replicas sync once with a primary that begins to write
    participant = cluster.simulation.nodes[cluster.primary(key)].coordinator
    participant.store.merge(
        participant.store.slot_of(key), key, written(participant.keyspace.clock.next(), b"only here")
    )

    call(cluster, LockKeys(b"\0", [key], [0]))
    assert [contents(record(cluster, name, key), 0) for name in cluster.names].count(b"only here") >= 2


def test_coordinator_drops_its_lock_table_when_the_term_of_the_transaction_log_ends() -> None:
    cluster = without_waves(started())
    coordinator = cluster.simulation.nodes[cluster.txn_coordinator].coordinator
    ledger = coordinator.router.locks.txn_coordinator.ledger
    coordinator.table.of_key(COMMIT_LOG).succession.end_term()

    assert cluster.client()(*BOTH) == [1, 1]
    assert coordinator.router.locks.txn_coordinator.ledger is not ledger


@pytest.mark.parametrize(("pause_s", "is_kept"), [(0.7, True), (2.0, False)])
def test_lock_table_survives_lapsed_leases_unless_another_coordinator_was_accepted(
    pause_s: float, is_kept: bool
) -> None:
    cluster = without_waves(started())
    node = cluster.simulation.nodes[cluster.txn_coordinator]
    ledger = node.coordinator.router.locks.txn_coordinator.ledger
    replica_set = node.coordinator.table.of_key(COMMIT_LOG)
    assert cluster.client()(*BOTH) == [1, 1]
    term = replica_set.succession.term
    node.keep_busy(pause_s)
    cluster.simulation.run_for(pause_s + 1)

    assert cluster.client(level=QUORUM)(*BOTH) == [2, 2]
    assert replica_set.succession.term > term
    assert (node.coordinator.router.locks.txn_coordinator.ledger is ledger) is is_kept


def test_new_coordinator_writes_the_transaction_log_before_it_unlocks_a_key() -> None:
    cluster = started()
    participant = cluster.primary(cluster.keys["$a"])
    call(cluster, LockKeys(b"\0", [cluster.keys["$a"]], [0]))
    assert record(cluster, participant, COMMIT_LOG)[STAMP] == 0
    assert cluster.client()("INCR $a") == 1
    assert record(cluster, participant, COMMIT_LOG)[STAMP] > 0


def test_primary_ignores_lock_requests_with_lower_fencing_tokens_and_rewrites_repeated_ones() -> None:
    cluster = started()
    keys = [cluster.keys["$a"]]

    def lock() -> Record:
        return record(cluster, cluster.primary(keys[0]), hidden_prefix("dc1") + keys[0])

    call(cluster, LockKeys(b"5", keys, [0]))
    first = lock()
    assert call(cluster, LockKeys(b"4", keys, [0])) == call(cluster, UnlockKeys(b"4", keys)) == b"5"
    assert lock() == first
    call(cluster, LockKeys(b"5", keys, [0]))
    assert lock()[STAMP] > first[STAMP]


def test_lock_that_no_transaction_coordinator_knows_is_released() -> None:
    cluster = started()
    call(cluster, LockKeys(b"\0", [cluster.keys["$a"]], [0]))
    cluster.run_until(lambda: not cluster.has_locks)


def test_committed_transaction_wins_over_a_late_write_of_a_former_primary() -> None:
    cluster = started()
    simulation, key = cluster.simulation, cluster.keys["$a"]
    participant, other = cluster.primary(key), cluster.primary(cluster.keys["$b"])
    cluster.client()("RPUSH $a first")  # at DC_ONE, so that a late write would not be rolled back
    simulation.run_for(1.0)
    simulation.crash(participant)
    simulation.run_for(2.0)
    without_waves(cluster, other).client(other, QUORUM)(
        "MULTI", "RPUSH $a committed", "INCR $b", "INCR $c", "EXEC"
    )

    stamp = record(cluster, other, key)[STAMP] + 1
    for store in [simulation.nodes[name].coordinator.store for name in (other, cluster.txn_coordinator)]:
        body = ListBody()
        body.apply([b"push", 0, [b"first", b"late"]])
        store.merge(store.slot_of(key), key, with_body(stamp, body))
    simulation.crash(cluster.txn_coordinator)
    simulation.restart(participant)
    simulation.run_for(4.0)
    assert cluster.client(level=QUORUM)("LRANGE $a 0 -1") == [b"first", b"committed"]


def test_eviction_spares_locked_keys_and_internal_records() -> None:
    cluster = started()
    client, participant = cluster.client(), cluster.simulation.nodes[cluster.primary(cluster.keys["$a"])]
    client(*BOTH, "CONFIG SET maxmemory-policy allkeys-random maxmemory 1")
    participant.turn(participant.coordinator.eviction.tick)
    assert any(map(is_hidden, participant.coordinator.store.hidden.records))
    assert participant.coordinator.eviction.evicted == 0


def test_transaction_log_and_lock_records_are_deleted_with_the_last_lock() -> None:
    cluster = started()
    cluster.client()(*BOTH)
    assert cluster.has_locks
    assert not any([node.coordinator.store.is_numbered for node in cluster.simulation.nodes.values()])
    cluster.run_until(lambda: not cluster.has_locks)
