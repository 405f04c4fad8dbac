"""Long replies are encoded in slices, on whichever node the command runs."""

from typing import Any

import pytest

from trio_dynomite.config.settings import Repair
from trio_dynomite.coordinator.long_replies import LongReplies
from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")
ELEMENTS = [b"%d" % number for number in range(200)]
"""More than a native function puts into a reply."""


def asked(simulation: Simulation, name: str, level: Level, *requests: list[bytes]) -> list[Any]:
    replies: list[Any] = []
    Connection.open(simulation.nodes[name], level).send(list(requests), [replies.append] * len(requests))
    simulation.run_for(0.3)
    return replies


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("uses_core", [True, False])
@pytest.mark.parametrize("level", [Level.DC_ONE, Level.DC_QUORUM])
def test_a_long_lrange_is_sliced_on_every_node(
    level: Level, uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("trio_dynomite.commands.lists.lists.LONG", 20)
    sliced: list[object] = []
    finish = LongReplies.finish
    monkeypatch.setattr(LongReplies, "finish", lambda *args: (sliced.append(args), finish(*args)))
    simulation = Simulation(layout([2, 2], repair=Repair(interval=0)), seed=1)
    for node in simulation.nodes.values():
        node.uses_core = node.uses_core and uses_core
    simulation.start()
    whole = [b"LRANGE", b"k", b"0", b"-1"]
    asked(simulation, "d1r1n1", level, [b"RPUSH", b"k", *ELEMENTS])

    for name in simulation.nodes:
        sliced.clear()
        talk = [[b"LLEN", b"k"], whole, [b"RPUSH", b"k", b"new"], whole, [b"RPOP", b"k"]]

        replies = asked(simulation, name, level, *talk)

        assert replies == [len(ELEMENTS), ELEMENTS, len(ELEMENTS) + 1, [*ELEMENTS, b"new"], b"new"]
        assert sliced
    script = [b"EVAL_RO", b"return #redis.call('LRANGE', KEYS[1], 0, -1)", b"1", b"k"]
    assert asked(simulation, "d1r1n1", level, script) == [len(ELEMENTS)]
    assert asked(simulation, "d1r1n1", level, [b"MULTI"], whole, [b"EXEC"])[2] == [ELEMENTS]
    assert [node.coordinator.load.in_flight for node in simulation.nodes.values()] == [0] * 4


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("level", [Level.DC_ONE, Level.DC_QUORUM])
def test_long_xread_is_sliced_whether_or_not_it_may_block(
    level: Level, monkeypatch: pytest.MonkeyPatch
) -> None:
    sliced: list[object] = []
    finish = LongReplies.finish
    monkeypatch.setattr(LongReplies, "finish", lambda *args: (sliced.append(args), finish(*args)))
    monkeypatch.setattr("trio_dynomite.commands.streams.reads.LONG", 2)
    simulation = Simulation(layout([2, 2], repair=Repair(interval=0)), seed=1)
    simulation.start()
    entries = [[b"1-%d" % number, [b"f", b"v"]] for number in range(3)]
    adds = [[b"XADD", b"k", entry_id, b"f", b"v"] for entry_id, _ in entries]
    others = [b"a", b"b", b"c", b"d"]

    for name in simulation.nodes:
        asked(simulation, name, level, [b"DEL", b"k"])
        woken = asked(simulation, name, level, b"XREAD BLOCK 0 STREAMS k $".split(), [b"XLEN", b"k"])
        sliced.clear()
        asked(simulation, name, level, [b"MULTI"], *adds, [b"EXEC"])
        assert woken == [[[b"k", entries]], 3]
        assert len(sliced) == 1

        for block, keys in (([], []), ([b"BLOCK", b"5000"], []), ([b"BLOCK", b"5000"], others)):
            sliced.clear()
            read = [b"XREAD", *block, b"STREAMS", *keys, b"k", *[b"0"] * len(keys), b"0"]
            talk = [read, [b"XADD", b"k", b"*", b"f", b"v"], [b"XLEN", b"k"]]
            replies = asked(simulation, name, level, *talk)
            assert (replies[0], replies[2], len(sliced)) == ([[b"k", entries]], 4, 1)
            asked(simulation, name, level, [b"XDEL", b"k", replies[1]])
        gathered = [b"XREAD", b"STREAMS", *others, b"k", *[b"0"] * len(others), b"0"]
        assert asked(simulation, name, level, gathered) == [[[b"k", entries]]]
    assert [node.coordinator.load.in_flight for node in simulation.nodes.values()] == [0] * 4
