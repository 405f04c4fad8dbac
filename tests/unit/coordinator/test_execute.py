"""Commands behave alike in transactions, scripts and repeated reads."""

import pytest

from tests.unit.coordinator.lone_node import lone_node
from trio_dynomite.coordinator.requests.internal_commands import TRANSACTION, pack_transaction
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")


def test_script_may_use_its_keys_when_read_repair_runs_it_again() -> None:
    simulation = Simulation(layout([1, 1]), 1)
    simulation.start()
    simulation.ask("d1r1n1", Level.DC_QUORUM, b"SET", b"k", b"v")
    coordinator = simulation.nodes["d1r1n1"].coordinator
    coordinator.store.forget(coordinator.store.slot_of(b"k"), b"k")

    script = b"return redis.call('GET', KEYS[1])"
    assert simulation.ask("d1r1n1", Level.DC_QUORUM, b"EVAL_RO", script, b"1", b"k") == b"$1\r\nv\r\n"
    assert coordinator.counters.read_repairs == 1


def test_reads_in_a_transaction_count_as_hits_and_misses() -> None:
    coordinator = lone_node().coordinator
    packed = pack_transaction([], [[b"SET", b"k", b"v"], [b"GET", b"k"], [b"GET", b"absent"]])

    reply = coordinator.executor.execute(TRANSACTION, [TRANSACTION.name.encode(), packed], 3)

    assert reply == b"*3\r\n+OK\r\n$1\r\nv\r\n_\r\n"
    assert (coordinator.keyspace.hits, coordinator.keyspace.misses) == (1, 1)
