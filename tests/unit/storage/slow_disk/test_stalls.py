"""Writes wait while RocksDB would stall, and nothing else does."""

from math import inf
from types import SimpleNamespace

import pytest

from tests.unit.storage.slow_disk.subject import HOME, a_cluster, sent, store_of
from trio_dynomite.model import Level
from trio_dynomite.storage.rocksdb.disk import Disk


def test_a_stall_delays_writes_but_neither_reads_nor_heartbeats(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = a_cluster([1, 1, 1], uses_core)
    keys = [f"k{number}" for number in range(9)]
    sent(simulation, *[f"SET {key} old" for key in keys], level=Level.DC_QUORUM)
    simulation.run_for(0.5)
    store, replica_set_of = store_of(simulation), simulation.nodes[HOME].coordinator.table.of_key
    own = next(key for key in keys if replica_set_of(key.encode()).is_primary)
    foreign = next(key for key in keys if not replica_set_of(key.encode()).is_primary)
    stalled, notes = {store.disk}, len(simulation.notes)
    monkeypatch.setattr(Disk, "stall_s", lambda disk: inf if disk in stalled else 0.0)
    sent(simulation, f"SET {own} last")
    simulation.run_for(0.1)
    commits = store.disk.commits

    written = sent(simulation, f"SET {own} new")
    simulation.ask(
        replica_set_of(foreign.encode()).primary_name, Level.DC_QUORUM, b"SET", foreign.encode(), b"new"
    )
    simulation.run_for(3 * simulation.settings.timeouts.down_after)
    read = sent(simulation, f"GET {own}")
    simulation.run_for(0.01)
    assert (written, read, store.disk.commits) == ([], [b"last"], commits)
    assert simulation.notes[notes:] == []

    stalled.clear()
    simulation.run_for(0.2)
    assert written == [b"OK"]
    assert simulation.ask(HOME, Level.DC_ONE, b"GET", foreign.encode()) == b"$3\r\nnew\r\n"


def test_writes_go_on_at_the_rate_that_rocksdb_allows(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = a_cluster([1], uses_core)
    monkeypatch.setattr(Disk, "stall_s", lambda disk: 0.3)
    sent(simulation, "INCR k")
    simulation.run_for(0.1)

    for expected in (2, 3):
        replies = sent(simulation, "INCR k")
        simulation.run_for(0.1)
        assert replies == []
        simulation.run_for(0.27)
        assert replies == [expected]


def test_a_simulated_node_does_not_notice_how_long_rocksdb_takes_to_flush(uses_core: bool) -> None:
    """Otherwise, a seed would not repeat its run."""
    simulation = a_cluster([1], uses_core)
    simulation.run_for(0.1)
    disk = store_of(simulation).disk
    real, flushing = (
        disk.database.database,
        SimpleNamespace(property_int_value=lambda name: "errors" not in name),
    )

    disk.database.database = flushing
    stall_s = disk.stall_s()
    disk.database.database = real

    assert stall_s == 0
