"""A stated limit is told at once, and what concerns all keys takes few steps where there are few."""

import pytest

from trio_dynomite.coordinator.all_keys import keyspace_commands, walk
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

MB = 1 << 20
FIRST = "d1r1n1"


@pytest.fixture
def cluster(all_slots: None) -> Simulation:
    simulation = Simulation(layout([1, 1, 1]), 7)
    simulation.start()
    simulation.run_for(3.0)
    return simulation


def flush_takes_s(simulation: Simulation) -> float:
    """Virtual seconds."""
    began_s = simulation.timeline.now_s
    assert simulation.ask(FIRST, Level.DC_QUORUM, b"FLUSHALL") == b"+OK\r\n"
    return simulation.timeline.now_s - began_s


def test_an_empty_cluster_is_flushed_in_few_steps(
    cluster: Simulation, monkeypatch: pytest.MonkeyPatch
) -> None:
    took_s = flush_takes_s(cluster)
    monkeypatch.setattr(
        keyspace_commands, "stretches_to_flush", lambda table, _: walk.stretches(table, walk.SLOTS_A_SLICE)
    )

    assert took_s < flush_takes_s(cluster) / 10


@pytest.mark.parametrize(
    "request_",
    [
        (b"SETRANGE", b"k", b"%d" % (100 * MB), b"x"),
        (b"SETBIT", b"k", b"%d" % (8 * 100 * MB), b"1"),
        (b"BITFIELD", b"k", b"SET", b"u8", b"%d" % (8 * 100 * MB), b"1"),
    ],
    ids=lambda request: request[0].decode(),
)
def test_no_string_grows_beyond_what_can_be_replicated(
    cluster: Simulation, request_: tuple[bytes, ...]
) -> None:
    assert cluster.ask(FIRST, Level.DC_QUORUM, *request_).startswith(b"-ERR string exceeds maximum allowed")
    assert cluster.ask(FIRST, Level.DC_QUORUM, b"EXISTS", b"k") == b":0\r\n"


def test_more_keys_than_a_turn_can_drop_are_flushed_too(cluster: Simulation) -> None:
    for at in range(0, 2 * walk.KEYS_A_FLUSH, 500):
        pairs = [word for number in range(at, at + 500) for word in (b"{a}%d" % number, b"v")]
        assert cluster.ask(FIRST, Level.DC_QUORUM, b"MSET", *pairs) == b"+OK\r\n"

    assert cluster.ask(FIRST, Level.DC_QUORUM, b"FLUSHALL") == b"+OK\r\n"
    assert cluster.ask(FIRST, Level.DC_QUORUM, b"DBSIZE") == b":0\r\n"
