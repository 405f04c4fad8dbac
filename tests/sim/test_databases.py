"""Numbered databases on whole clusters: one is flushed, and the others lose nothing, whatever happens."""

from collections.abc import Callable
from random import Random
from typing import Any

import pytest

from trio_dynomite.commands.databases import named
from trio_dynomite.commands.table import lookup
from trio_dynomite.model import Level
from trio_dynomite.testing.client import Client
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.storms.judge import verdict
from trio_dynomite.testing.storms.workload import Workload

DATABASES = (0, 1, 7)
KEYS = [b"key:%d" % number for number in range(60)]


class Databases(Simulation):
    """A cluster whose clients say in which database they are."""

    database = 0

    def within(self, database: int, name: str, *args: bytes) -> Any:
        """The parsed reply of a node at a quorum."""
        self.database = database
        request = named(lookup(list(args)), list(args), database, int)[1]
        return parsed(self.ask(name, Level.DC_QUORUM, *request))

    def _submit(self, name: str, level: Level, on_reply: Any, act: Callable[..., Any], *more: Any) -> Client:
        def selected(engine: Any, client: Client) -> Any:
            client.database = self.database
            return act(engine, client)

        return super()._submit(name, level, on_reply, selected, *more)


def filled(*racks: list[int], seed: int) -> Databases:
    """Every key in every database."""
    simulation = Databases(layout(*racks), seed)
    simulation.start()
    rng, names = Random(seed), sorted(simulation.nodes)
    for database in DATABASES:
        for key in KEYS:
            assert simulation.within(database, rng.choice(names), b"SET", key, b"%d" % database) == b"OK"
    return simulation


def sizes(simulation: Databases, name: str) -> list[int]:
    return [simulation.within(database, name, b"DBSIZE") for database in DATABASES]


def found(simulation: Databases, database: int, name: str) -> list[bytes]:
    """All keys, by SCAN."""
    cursor, keys = b"0", list[bytes]()
    while True:
        cursor, some = simulation.within(database, name, b"SCAN", cursor, b"COUNT", b"30")
        keys += some
        if cursor == b"0":
            return keys


@pytest.mark.parametrize("database", DATABASES)
def test_a_flush_takes_one_database_at_every_node(database: int) -> None:
    simulation = filled([2, 2, 2], seed=3)
    first, *_, last = sorted(simulation.nodes)
    assert sizes(simulation, last) == [len(KEYS)] * 3
    assert simulation.within(database, first, b"FLUSHDB") == b"OK"
    left = [0 if other == database else len(KEYS) for other in DATABASES]
    for name in simulation.nodes:
        assert sizes(simulation, name) == left
    for other, count in zip(DATABASES, left, strict=True):
        assert sorted(found(simulation, other, last)) == sorted(KEYS[:count])
        assert len(simulation.within(other, first, b"KEYS", b"key:*")) == count
        assert (simulation.within(other, last, b"RANDOMKEY") in KEYS) is (count > 0)
    assert simulation.within(1, last, b"FLUSHALL") == b"OK"
    assert sizes(simulation, first) == [0, 0, 0]


def test_an_empty_node_learns_of_a_flush_in_few_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = Simulation(layout([1, 1]), 1)
    simulation.start()
    first, second = simulation.nodes
    simulation.ask(first, Level.DC_QUORUM, b"FLUSHALL")
    kind = type(simulation.nodes[second].engine.store)
    flush, calls = kind.flush, []

    def counted(*args: Any) -> None:
        calls.append(args)
        flush(*args)

    simulation.crash(second)
    monkeypatch.setattr(kind, "flush", counted)
    simulation.restart(second)
    simulation.run_for(3)

    assert simulation.nodes[second].engine.store.floors == simulation.nodes[first].engine.store.floors
    assert 0 < len(calls) < 100


def test_a_node_that_missed_a_flush_brings_nothing_back() -> None:
    simulation = filled([1, 1, 1], seed=4)
    first, _, late = sorted(simulation.nodes)
    simulation.isolate([late])
    simulation.run_for(3.0)
    assert simulation.within(1, first, b"FLUSHDB") == b"OK"
    assert simulation.within(1, first, b"SET", b"new", b"1") == b"OK"
    simulation.network.heal()
    simulation.run_for(10.0)
    assert [sizes(simulation, name) for name in (first, late)] == [[len(KEYS), 1, len(KEYS)]] * 2
    assert verdict(simulation, Workload(simulation, Random(1))) == []


def test_down_datacenter_loses_nothing_of_other_databases() -> None:
    simulation = filled([1, 1], [1, 1], seed=5)
    here, there = sorted(simulation.nodes)[:2], sorted(simulation.nodes)[2:]
    simulation.isolate(here)
    simulation.run_for(3.0)
    assert simulation.within(7, there[0], b"SET", b"of others", b"1") == b"OK"
    assert simulation.within(0, here[0], b"FLUSHDB") == b"OK"
    simulation.network.heal()
    simulation.run_for(10.0)
    for name in simulation.nodes:
        assert simulation.within(7, name, b"GET", b"of others") == b"1"
        assert sizes(simulation, name) == [0, len(KEYS), len(KEYS) + 1]
