"""A session hands a stream of requests back to the native core, wherever its bytes are cut."""

from typing import Any

import hiredis
import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = [
    pytest.mark.usefixtures("few_slots"),
]
HOME = "d1r1n1"
KEYS = [f"k{number}" for number in range(12)]


def a_cluster(racks: list[int]) -> Simulation:
    simulation = Simulation(layout(racks), seed=1)
    simulation.start()
    return simulation


def in_python(simulation: Simulation) -> int:
    server = simulation.nodes[HOME].front
    server.catch_up()
    assert server.connections.native is not None
    return server.statistics.commands - server.statistics.native_commands


def streamed(simulation: Simulation, requests: list[tuple[str, ...]], patch: pytest.MonkeyPatch) -> list[Any]:
    """The replies to a client like `redis-cli --pipe`, which waits for none, and cuts its bytes anywhere."""
    is_held, replies = [False], []
    patch.setattr(Connection, "hold", lambda self, held: is_held.append(held))
    connection = Connection.open(simulation.nodes[HOME], Level.DC_QUORUM)
    connection._waiting += [replies.append] * len(requests)
    data = b"".join(map(hiredis.pack_command, requests))
    for at in range(0, len(data), 5001):
        while is_held[-1] or connection.at_node.client.has_work():
            simulation.run_for(0.001)
        connection.node.receive(connection.at_node, data[at : at + 5001])
    simulation.run_for(0.3)
    return replies


@pytest.mark.parametrize("racks", [[1], [1, 1, 1]])
def test_native_core_takes_over_a_long_pipeline_after_a_python_command(
    racks: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = a_cluster(racks)
    requests = [("CLIENT", "SETNAME", "loader"), *[("INCR", KEYS[at % len(KEYS)]) for at in range(2400)]]

    replies = streamed(simulation, requests, monkeypatch)

    assert replies == [b"OK", *[at // len(KEYS) + 1 for at in range(2400)]]
    assert in_python(simulation) < len(requests) / 8
    assert streamed(simulation, [("CONFIG", "RESETSTAT")], monkeypatch) == [b"OK"]
    assert in_python(simulation) == 0


@pytest.mark.parametrize("racks", [[1], [1, 1, 1]])
def test_python_runs_only_the_pipelined_transactions_that_span_two_reads(
    racks: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation, requests, expected = a_cluster(racks), [], []
    for at in range(600):
        key, count = KEYS[at % len(KEYS)], at // len(KEYS) + 1
        requests += [("MULTI",), ("INCR", key), ("GET", key), ("EXEC",)]
        expected += [b"OK", b"QUEUED", b"QUEUED", [count, b"%d" % count]]

    assert streamed(simulation, requests, monkeypatch) == expected
    assert in_python(simulation) < len(requests) / 20
