"""A node that has missed a change of functions does not use the old ones at a quorum level."""

from typing import Any

import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
KEYED = [f"{command} f 1 {key}" for command in ("FCALL", "FCALL_RO") for key in "abcdef"]
USES = ["FCALL f 0", "MULTI,FCALL f 0,EXEC", "FUNCTION LIST WITHCODE", "FUNCTION DUMP", *KEYED]


def send(simulation: Simulation, name: str, text: str, level: Level = Level.DC_QUORUM) -> list[Any]:
    """Send requests, and return the list that gets their replies."""
    requests, replies = [one.encode().split(b" ") for one in text.split(",")], list[Any]()
    Connection.open(simulation.nodes[name], level).send(requests, [replies.append] * len(requests))
    return replies


def load(simulation: Simulation, version: str) -> None:
    function = f"function_name='f', callback=function() return '{version}' end, flags={{'no-writes'}}"
    code = f"#!lua name=lib\nredis.register_function{{{function}}}"
    replies: list[Any] = []
    request = [b"FUNCTION", b"LOAD", b"REPLACE", code.encode()]
    Connection.open(simulation.nodes[A], Level.DC_QUORUM).send([request], [replies.append])
    simulation.run_for(0.1)
    assert replies == [b"lib"]


def started(seed: int = 1, nodes: int = 1) -> Simulation:
    simulation = Simulation(layout([nodes] * 3), seed)
    simulation.start()
    load(simulation, "first")
    return simulation


@pytest.mark.parametrize("seed", range(4))
def test_node_waits_for_the_functions_that_it_has_missed_in_a_pause(seed: int) -> None:
    simulation = started(seed)
    simulation.nodes[C].pause()
    asked = [send(simulation, C, use) for use in USES]  # it reads them before it learns of its peers
    simulation.run_for(4.0)
    load(simulation, "second")
    simulation.nodes[C].resume()
    simulation.run_for(1.0)
    assert [use for use, replies in zip(USES, asked, strict=True) if "second" not in str(replies[-1])] == []


@pytest.mark.parametrize("seed", range(8))
def test_no_old_function_runs_while_a_partition_heals(seed: int) -> None:
    simulation = started(seed)
    simulation.isolate([C])
    simulation.run_for(4.0)
    load(simulation, "second")
    simulation.network.heal()
    asked = []
    for _ in range(100):
        asked += [send(simulation, name, use) for name in (A, C) for use in USES[::3]]
        simulation.run_for(0.004)
    simulation.run_for(3.0)
    assert "first" not in str(asked)
    assert all(asked)


def test_node_that_stays_cut_off_refuses_a_transaction_as_a_whole() -> None:
    simulation = started()
    simulation.nodes[C].engine.deadlines.request_timeout_s = 0.5  # before its peers are down
    simulation.nodes[C].pause()
    call = send(simulation, C, "FCALL f 0,PING")
    transaction = send(simulation, C, "MULTI,INCR a,FCALL f 0,EXEC")
    relaxed = send(simulation, C, "FCALL f 0", Level.DC_ONE)
    simulation.run_for(4.0)
    simulation.isolate([C])
    simulation.nodes[C].resume()
    simulation.run_for(0.01)
    assert (call, relaxed) == ([], [b"first"])
    simulation.run_for(4.0)
    assert "NOREPLICAS too few replicas have confirmed" in str(call[0])
    assert "PONG" in str(call[1])
    assert str(transaction[-1]).startswith("EXECABORT")


def test_healthy_node_asks_no_peer() -> None:
    simulation = started(nodes=2)
    simulation.crash(B)
    for _ in range(20):
        simulation.run_for(0.37)
        replies = send(simulation, C, "FCALL f 0")
        simulation.run_for(simulation.network.delay_min_s)
        assert replies == [b"first"]


def test_node_whose_neighbours_are_down_asks_the_replicas_of_another_range() -> None:
    simulation = started(nodes=2)
    simulation.crash(A)
    simulation.crash(B)
    simulation.run_for(100.0)
    replies = send(simulation, C, "FCALL f 0")
    simulation.run_for(1.0)
    assert replies == [b"first"]


def test_no_change_is_acknowledged_that_another_range_would_miss() -> None:
    simulation = started(nodes=2)
    simulation.isolate([A, B])
    simulation.run_for(8.0)

    replies = send(simulation, A, "FUNCTION DELETE lib")
    simulation.run_for(3.0)

    assert str(replies[0]).startswith("NOREPLICAS")
