"""The rules of `coordinator/loans/`, one by one."""

from math import inf
from typing import Any

import pytest

from tests.unit.simulated.spanning import QUORUM, Cluster, started
from trio_dynomite.data.databases import hidden_prefix, is_hidden, journal_of
from trio_dynomite.data.record import STAMP, Record, with_body, written
from trio_dynomite.data.sequence import ListBody
from trio_dynomite.protocol.calls import Borrow, GiveBack
from trio_dynomite.testing.contents import contents, record_on

pytestmark = pytest.mark.usefixtures("few_slots")
BOTH = ("MULTI", "INCR $a", "INCR $b", "EXEC")
JOURNAL = journal_of("dc1")


def record(cluster: Cluster, name: str, key: bytes) -> Record:
    return record_on(cluster.simulation.nodes[name].coordinator)(key)


def without_waves(cluster: Cluster, through: str = "") -> Cluster:
    """Let effects stay in the journal, and keys on loan, until somebody asks for them."""
    cluster.client(through)("MSETNX warm up the borrower and its journal")
    ledger = cluster.simulation.nodes[cluster.borrower].coordinator.router.loans.borrower.ledger
    assert ledger is not None
    ledger._wave_s = inf
    return cluster


def call(cluster: Cluster, message: Borrow | GiveBack) -> Any:
    """Send the lender a call, as a borrower would."""
    node, answers = cluster.simulation.nodes[cluster.borrower], list[Any]()
    replica_set = node.coordinator.table.of_key(message.keys[0])
    node.turn(lambda: node.coordinator.router.loans.lender.post.call(replica_set, message, answers.append))
    cluster.run_until(lambda: answers)
    return answers[0]


def test_replica_that_has_missed_a_lock_returns_no_old_value_at_a_quorum() -> None:
    cluster = without_waves(started())
    lender = cluster.primary(cluster.keys["$a"])
    (reader,) = set(cluster.names) - {lender, cluster.borrower}
    cluster.simulation.network.cut(lender, reader)
    assert cluster.client(cluster.borrower)("MULTI", "INCR $a", "INCR $c", "EXEC") == [1, 1]

    replies = cluster.client(reader, QUORUM).send("GET $a")
    cluster.simulation.run_for(0.3)
    cluster.simulation.network.heal()
    cluster.run_until(lambda: replies)
    assert replies == [b"1"]


@pytest.mark.slow
def test_transaction_coordinator_without_a_majority_neither_answers_nor_replicates() -> None:
    cluster = without_waves(started([2, 2, 2]))
    simulation, borrower = cluster.simulation, cluster.borrower
    replicas = simulation.nodes[borrower].coordinator.table.of_key(JOURNAL).local_names
    key = next(key for key in [b"k%d" % at for at in range(50)] if cluster.primary(key) not in replicas)
    write, read = (["MULTI", f"{name} {key.decode()}", "GET {journal}", "EXEC"] for name in ("INCR", "GET"))
    cluster.client(borrower)(*read)
    for name in replicas[1:]:
        simulation.network.cut(borrower, name)

    replies = [cluster.client(borrower).send(*commands) for commands in (read, write)]
    simulation.run_for(0.01)
    cluster.client(cluster.primary(key)).send(f"GET {key.decode()}")
    simulation.run_for(0.4)
    assert list(map(len, replies)) == [3, 3]
    assert contents(record(cluster, cluster.primary(key), key), 0) is None


def test_key_stays_locked_until_a_majority_has_its_writes() -> None:
    cluster = without_waves(started())
    key, client = cluster.keys["$a"], cluster.client(level=QUORUM)
    client(*BOTH)
    replies, lender = client.send("GET $a"), cluster.simulation.nodes[cluster.primary(key)]
    while key in lender.coordinator.router.loans.recalls.loans:
        copies = [contents(record(cluster, name, key), 0) for name in cluster.names]
        cluster.simulation.run_for(0.00002)
    assert copies.count(b"1") >= 2
    cluster.run_until(lambda: replies)
    assert replies == [b"1"]


@pytest.mark.slow
@pytest.mark.parametrize("cut_off", ["borrower", "lender"])
def test_transaction_log_and_lock_stay_while_the_writes_have_no_majority(cut_off: str) -> None:
    cluster = started([2, 2, 2])
    simulation, borrower = cluster.simulation, cluster.borrower
    coordinator = simulation.nodes[borrower].coordinator
    near = coordinator.table.of_key(JOURNAL).local_names
    key = next(key for key in [b"k%d" % at for at in range(50)] if cluster.primary(key) not in near)
    write = ["MULTI", f"INCR {key.decode()}", "GET {journal}", "EXEC"]
    cluster.client(borrower)(*write)
    first, *others = near if cut_off == "borrower" else coordinator.table.of_key(key).local_names
    for name in others:
        simulation.network.cut(first, name)

    cluster.client(borrower).send(*write)
    simulation.run_for(0.25)
    assert key in simulation.nodes[cluster.primary(key)].coordinator.router.loans.recalls.loans
    assert coordinator.router.loans.borrower.ledger is not None
    assert coordinator.router.loans.borrower.ledger.loans[key].effects


@pytest.mark.slow
def test_write_waiting_for_a_locked_key_never_starts_after_unknown() -> None:
    cluster = without_waves(started([2, 2, 2]))
    simulation, key = cluster.simulation, cluster.keys["$a"]
    lender = simulation.nodes[cluster.primary(key)]
    replicas = lender.coordinator.table.of_key(key).local_names
    client = cluster.client(next(name for name in cluster.names if name not in replicas))
    client("SET $a 0")
    cluster.client()(*BOTH)
    ledger = simulation.nodes[cluster.borrower].coordinator.router.loans.borrower.ledger
    assert ledger is not None
    ledger.loans[key].is_busy = True  # so the recall waits

    replies = client.send("SET $a late")
    simulation.run_for(0.5)
    lender.keep_busy(0.4)  # its own deadlines pass that much later
    cluster.run_until(lambda: replies)
    ledger.loans[key].is_busy = False
    simulation.run_for(0.5)
    assert replies[0].startswith("UNKNOWN")
    assert client("GET $a") == b"1"


def test_replica_confirms_an_unlocked_key_only_to_its_primary() -> None:
    cluster = started()
    key = cluster.keys["$a"]
    cluster.client()(*BOTH)
    cluster.run_until(lambda: not cluster.has_loans)

    replica = cluster.simulation.nodes[cluster.borrower].coordinator
    for name, peer in replica.roster.peers.items():
        assert replica.calls.lent_among(peer, [key]) == ([] if name == cluster.primary(key) else [0])


def test_locking_a_key_first_copies_its_value_to_a_majority() -> None:
    cluster = started()
    key = cluster.keys["$a"]
    cluster.client(level=QUORUM)("SET $a old")
    cluster.simulation.run_for(0.2)  # replicas sync once with a primary that begins to write
    lender = cluster.simulation.nodes[cluster.primary(key)].coordinator
    lender.store.merge(lender.store.slot_of(key), key, written(lender.keyspace.clock.next(), b"only here"))

    call(cluster, Borrow(b"\0", [key], [0]))
    assert [contents(record(cluster, name, key), 0) for name in cluster.names].count(b"only here") >= 2


def test_coordinator_drops_its_lock_table_when_the_term_of_the_transaction_log_ends() -> None:
    cluster = without_waves(started())
    coordinator = cluster.simulation.nodes[cluster.borrower].coordinator
    ledger = coordinator.router.loans.borrower.ledger
    coordinator.table.of_key(JOURNAL).succession.end_term()

    assert cluster.client()(*BOTH) == [1, 1]
    assert coordinator.router.loans.borrower.ledger is not ledger


@pytest.mark.parametrize(("pause_s", "is_kept"), [(0.7, True), (2.0, False)])
def test_lock_table_survives_lapsed_leases_unless_another_coordinator_was_accepted(
    pause_s: float, is_kept: bool
) -> None:
    cluster = without_waves(started())
    node = cluster.simulation.nodes[cluster.borrower]
    ledger = node.coordinator.router.loans.borrower.ledger
    replica_set = node.coordinator.table.of_key(JOURNAL)
    assert cluster.client()(*BOTH) == [1, 1]
    term = replica_set.succession.term
    node.keep_busy(pause_s)
    cluster.simulation.run_for(pause_s + 1)

    assert cluster.client(level=QUORUM)(*BOTH) == [2, 2]
    assert replica_set.succession.term > term
    assert (node.coordinator.router.loans.borrower.ledger is ledger) is is_kept


def test_new_coordinator_writes_the_transaction_log_before_it_unlocks_a_key() -> None:
    cluster = started()
    lender = cluster.primary(cluster.keys["$a"])
    call(cluster, Borrow(b"\0", [cluster.keys["$a"]], [0]))
    assert record(cluster, lender, JOURNAL)[STAMP] == 0
    assert cluster.client()("INCR $a") == 1
    assert record(cluster, lender, JOURNAL)[STAMP] > 0


def test_primary_ignores_lock_requests_with_lower_tickets_and_rewrites_repeated_ones() -> None:
    cluster = started()
    keys = [cluster.keys["$a"]]

    def loan() -> Record:
        return record(cluster, cluster.primary(keys[0]), hidden_prefix("dc1") + keys[0])

    call(cluster, Borrow(b"5", keys, [0]))
    first = loan()
    assert call(cluster, Borrow(b"4", keys, [0])) == call(cluster, GiveBack(b"4", keys)) == b"5"
    assert loan() == first
    call(cluster, Borrow(b"5", keys, [0]))
    assert loan()[STAMP] > first[STAMP]


def test_lock_that_no_transaction_coordinator_knows_is_released() -> None:
    cluster = started()
    call(cluster, Borrow(b"\0", [cluster.keys["$a"]], [0]))
    cluster.run_until(lambda: not cluster.has_loans)


def test_committed_transaction_wins_over_a_late_write_of_a_former_primary() -> None:
    cluster = started()
    simulation, key = cluster.simulation, cluster.keys["$a"]
    lender, other = cluster.primary(key), cluster.primary(cluster.keys["$b"])
    cluster.client()("RPUSH $a first")  # at DC_ONE, so that a late write would not be withdrawn
    simulation.run_for(1.0)
    simulation.crash(lender)
    simulation.run_for(2.0)
    without_waves(cluster, other).client(other, QUORUM)(
        "MULTI", "RPUSH $a committed", "INCR $b", "INCR $c", "EXEC"
    )

    stamp = record(cluster, other, key)[STAMP] + 1
    for store in [simulation.nodes[name].coordinator.store for name in (other, cluster.borrower)]:
        body = ListBody()
        body.apply([b"push", 0, [b"first", b"late"]])
        store.merge(store.slot_of(key), key, with_body(stamp, body))
    simulation.crash(cluster.borrower)
    simulation.restart(lender)
    simulation.run_for(4.0)
    assert cluster.client(level=QUORUM)("LRANGE $a 0 -1") == [b"first", b"committed"]


def test_eviction_spares_locked_keys_and_internal_records() -> None:
    cluster = started()
    client, lender = cluster.client(), cluster.simulation.nodes[cluster.primary(cluster.keys["$a"])]
    client(*BOTH, "CONFIG SET maxmemory-policy allkeys-random maxmemory 1")
    lender.turn(lender.coordinator.eviction.tick)
    assert any(map(is_hidden, lender.coordinator.store.hidden.records))
    assert lender.coordinator.eviction.evicted == 0


def test_transaction_log_and_lock_records_are_deleted_with_the_last_lock() -> None:
    cluster = started()
    cluster.client()(*BOTH)
    assert cluster.has_loans
    assert not any([node.coordinator.store.is_numbered for node in cluster.simulation.nodes.values()])
    cluster.run_until(lambda: not cluster.has_loans)
