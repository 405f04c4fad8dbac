"""Clients whose requests wait for other nodes, with the native core and without."""

import pytest
from attrs import evolve

from trio_dynomite.model import Level
from trio_dynomite.native import why_missing
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

HERE = "d1r1n1"
REQUEST_S = 4.0


@pytest.fixture(params=[True, False], ids=["core", "Python"])
def frozen(request: pytest.FixtureRequest) -> Simulation:
    """A cluster in which two of three nodes have just been paused, and are not given up soon."""
    settings = layout([1, 1, 1])
    timeouts = evolve(settings.timeouts, request=REQUEST_S, down_after=30.0, idle=1.0)
    simulation = Simulation(evolve(settings, timeouts=timeouts), 1)
    for node in simulation.nodes.values():
        node.has_core = request.param
    simulation.start()
    for name in simulation.nodes.keys() - {HERE}:
        simulation.nodes[name].pause()
    return simulation


def write(simulation: Simulation, *, is_primary: bool) -> list[object]:
    """Write at a quorum on a new connection. The reply is added to the result."""
    node, replies = simulation.nodes[HERE], []
    keys = (b"k%d" % number for number in range(100))
    key = next(key for key in keys if node.engine.table.of_key(key).is_primary is is_primary)
    Connection.open(node, Level.DC_QUORUM).send([[b"SET", key, b"v"]], [replies.append])
    return replies


def test_waiting_client_is_not_idle(frozen: Simulation) -> None:
    replies = write(frozen, is_primary=False)
    frozen.run_for(REQUEST_S + 1)

    assert str(replies[0]).startswith("UNKNOWN")


def test_write_behind_an_unacknowledged_batch_has_a_deadline(frozen: Simulation) -> None:
    write(frozen, is_primary=True)
    replies = write(frozen, is_primary=True)
    frozen.run_for(REQUEST_S + 1)

    assert [str(reply)[:7] for reply in replies] == ["UNKNOWN"]


@pytest.mark.skipif(why_missing() is not None, reason="there is no native core here")
@pytest.mark.parametrize("level", [Level.DC_ONE, Level.DC_QUORUM])
def test_core_makes_a_megabyte_of_replies_behind_a_waiting_request(level: Level) -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    node, value, replies = simulation.nodes[HERE], b"v" * 300_000, []
    keys = [b"k%d" % number for number in range(100)]
    by_way = {node.engine.table.of_key(key).is_away: key for key in keys}
    near, far = by_way[False], by_way[True]
    simulation.ask(HERE, Level.DC_QUORUM, b"SET", near, value)

    Connection.open(node, level).send([[b"SET", far, b"v"], *[[b"GET", near]] * 20], [replies.append] * 21)
    node.front.catch_up()

    assert node.front.statistics.commands == 1 + 4
    simulation.run_for(1.0)
    assert replies == [b"OK", *[value] * 20]


def test_multi_key_commands_in_a_pipeline_do_not_wait_in_turn() -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    node, replies = simulation.nodes[HERE], []
    keys = (b"k%d" % number for number in range(100))
    far = next(key for key in keys if node.engine.table.of_key(key).is_away)
    requests = [[b"SET", far, b"v"], [b"DEL", far, b"{%b}other" % far]] * 200

    Connection.open(node, Level.DC_ONE).send(requests, [replies.append] * len(requests))
    simulation.run_for(0.1)  # about 30 round trips

    assert replies == [b"OK", 1] * 200
