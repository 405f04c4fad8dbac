"""The transaction coordinator holds few bytes of copies, however many its requests need."""

import pytest

from tests.items import SHARDED
from trio_dynomite.commands.repeats import TOO_LARGE
from trio_dynomite.coordinator.locks import ledger, participant
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.slow
KB = 1 << 10
VALUE = "x" * 10 * KB


@pytest.fixture
def cluster(monkeypatch):
    monkeypatch.setattr(participant, "_ANSWER_BYTES", 20 * KB)
    monkeypatch.setattr(ledger, "_CROWDED_BYTES", 100 * KB)
    cluster = SimCluster.started(SHARDED)
    for name in cluster.nodes:
        cluster._node(name).coordinator.keyspace.copied_max = 300 * KB
    return cluster


@pytest.fixture
def held(monkeypatch):
    """The bytes of the copies, at each round of calls."""
    sizes, call_participants = [], ledger.Ledger.call_participants

    def noted(self, *arguments):
        sizes.append(self.size)
        assert self.size == sum(lock.size for lock in self.locks.values())
        call_participants(self, *arguments)

    monkeypatch.setattr(ledger.Ledger, "call_participants", noted)
    return sizes


def filled(cluster, count):
    keys = [f"key:{number}" for number in range(count)]
    cluster.ask_each("a1", [["SET", key, VALUE] for key in keys])
    return keys


def appending(keys):
    return ["MULTI", *[["APPEND", key, "y"] for key in keys], "EXEC"]


def test_copies_come_in_several_answers(cluster):
    keys = filled(cluster, 25)

    assert cluster.connect("b1").ask(*appending(keys)) == [len(VALUE) + 1] * 25
    assert cluster.ask_each("b2", [["STRLEN", key] for key in keys]) == [len(VALUE) + 1] * 25


@pytest.mark.parametrize("count", [100, 1500])
def test_a_transaction_on_too_many_bytes_is_refused_before_it_has_them(cluster, held, count):
    keys = filled(cluster, count)

    assert cluster.connect("b1").ask(*appending(keys)) == TOO_LARGE
    assert max(held) < 600 * KB
    assert set(cluster.ask_each("b2", [["STRLEN", key] for key in keys])) == {len(VALUE)}


def test_many_transactions_get_their_copies_in_turn(cluster, held):
    keys = filled(cluster, 100)
    cluster.delay(" ".join(cluster.nodes), " ".join(cluster.nodes), 0.02)

    each = [cluster.connect("b1").send(*appending(keys[at : at + 10])) for at in range(0, 100, 10)]
    cluster.wait(4)

    assert [replies[-1] for replies in each] == [[len(VALUE) + 1] * 10] * 10
    assert max(held) < 500 * KB
