"""A blocking command does not say that its keys have nothing while it lacks the replicas to know that."""

from typing import Any

import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
COMMANDS = [
    "XREAD BLOCK 2000 STREAMS s $",
    "XREAD BLOCK 2000 STREAMS s a b c 0 0 0 0",
    "XREADGROUP GROUP g me BLOCK 2000 STREAMS s >",
    *[f"{pop} {key} 2" for pop in ("BLPOP", "BZPOPMIN") for key in "abcdef"],
    "BLMPOP 2 1 a LEFT",
    "BLMOVE {a}1 {a}2 LEFT LEFT 2",
]


@pytest.mark.parametrize("level", [Level.DC_ONE, Level.DC_QUORUM])
@pytest.mark.parametrize("is_waiting", [False, True])
def test_lack_of_replicas_is_an_error(level: Level, is_waiting: bool) -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    simulation.ask(A, Level.DC_QUORUM, *b"XGROUP CREATE s g $ MKSTREAM".split())
    replies: list[Any] = []
    for has_crashed in (False, True):
        if has_crashed:
            simulation.crash(B)
            simulation.crash(C)
            simulation.run_for(0.5)
        if has_crashed is not is_waiting:
            for command in COMMANDS:
                Connection.open(simulation.nodes[A], level).send([command.encode().split()], [replies.append])
        simulation.run_for(0.5)
    simulation.run_for(5.0)
    expected = "NOREPLICAS" if level else "None"
    assert [str(reply).split()[0] for reply in replies] == [expected] * len(COMMANDS)


@pytest.mark.parametrize("level", [Level.DC_ONE, Level.DC_QUORUM])
def test_keys_whose_only_node_is_down_do_not_count_as_empty(level: Level) -> None:
    simulation = Simulation(layout([2]), 1)
    simulation.start()
    table = simulation.nodes[A].engine.table
    key = next(key for key in (b"a", b"b", b"c", b"d") if not table.of_key(key).is_replica)
    simulation.crash("d1r1n2")
    simulation.run_for(3.0)

    assert simulation.ask(A, level, b"BLPOP", key, b"0.1").startswith(b"-NOREPLICAS")
