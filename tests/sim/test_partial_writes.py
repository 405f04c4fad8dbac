"""Where a part of the ring is below its level, a command that writes many keys changes none, or tells that it
has changed some."""

import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

QUORUM = Level.DC_QUORUM
KEYS = [b"k%d" % number for number in range(60)]
WRITES = {
    "MSET": [b"MSET", *[part for key in KEYS for part in (key, b"new")]],
    "DEL": [b"DEL", *KEYS],
    "FLUSHALL": [b"FLUSHALL"],
}


def made() -> tuple[Simulation, str, list[str]]:
    """A cluster of six nodes with some keys; a node, and two others that hold a part of what it does not."""
    simulation = Simulation(layout([2, 2, 2]), 1)
    simulation.start()
    asked = "d1r1n1"
    assert (
        simulation.ask(asked, QUORUM, *WRITES["MSET"][:1], *[x for key in KEYS for x in (key, b"old")])
        == b"+OK\r\n"
    )
    simulation.run_for(0.5)
    table = simulation.nodes[asked].engine.table
    others = [route for route in table.routes if not route.is_replica]
    ((_, names),) = others[0].placement.replicas
    return simulation, asked, [name for name in names if name != asked][:2]


def kept(simulation: Simulation, asked: str) -> int:
    """How many of the keys are as they were."""
    replies = [parsed(simulation.ask(asked, Level.DC_ONE, b"GET", key)) for key in KEYS]
    return replies.count(b"old")


@pytest.mark.parametrize("name", WRITES)
def test_nothing_is_written_where_a_part_cannot_be(name: str) -> None:
    simulation, asked, lost = made()
    for other in lost:
        simulation.crash(other)
    simulation.run_for(3.0)
    reply = simulation.ask(asked, QUORUM, *WRITES[name])
    assert reply.startswith(b"-NOREPLICAS")
    assert b"nothing was written" in reply
    assert kept(simulation, asked) == len(KEYS)


@pytest.mark.parametrize("name", WRITES)
def test_a_part_that_was_written_is_reported(name: str) -> None:
    seen = set()
    for after_ms in range(0, 24, 3):
        simulation, asked, lost = made()
        replies: list[bytes] = []
        simulation.call(asked, QUORUM, WRITES[name], replies.append)
        simulation.run_for(after_ms / 1000)
        simulation.isolate(lost)
        simulation.run_for(4.0)
        left = kept(simulation, asked)
        if b"nothing was" in replies[0]:
            assert left == len(KEYS), f"{after_ms} ms: {replies}"
        elif replies[0][:1] != b"-":
            assert left == 0
        seen.add(replies[0][:4])
    assert b"-UNK" in seen
