"""No write starts after the deadline that its client has set, with the native core and without."""

from typing import Any

import pytest
from attrs import evolve

from trio_dynomite.client.errors import LATE
from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("all_slots")  # the clusters outlive a test

HERE = "d1r1n1"
DEADLINE = b"DYNO_CONFIG:CONN_DEADLINE"
REQUESTS = {
    "one": [b"SET K v"],
    "pipeline": [b"SET K v", b"INCR {K}n"],
    "hash": [b"HSET K f v"],
    "several keys": [b"MSET K v {K}n v"],
    "transaction": [b"MULTI", b"SET K v", b"EXEC"],
    "script": [b"EVAL return(redis.call('SET',KEYS[1],1)) 1 K"],
}


@pytest.fixture(scope="module", params=[True, False], ids=["core", "Python"])
def simulation(request: pytest.FixtureRequest) -> Simulation:
    """A cluster whose nodes are patient with requests and with each other."""
    settings = layout([1, 1, 1])
    timeouts = evolve(settings.timeouts, request=4.0, down_after=30.0)
    simulation = Simulation(evolve(settings, timeouts=timeouts), 1)
    for node in simulation.nodes.values():
        node.has_core = request.param
    simulation.start()
    return simulation


def send(simulation: Simulation, connection: Connection, *requests: bytes) -> list[Any]:
    replies: list[Any] = []
    connection.send([request.split() for request in requests], [replies.append] * len(requests))
    simulation.run_for(0.1)
    return replies


@pytest.mark.parametrize("kind", REQUESTS)
@pytest.mark.parametrize("is_forwarded", [False, True])
@pytest.mark.parametrize(("pause_s", "runs"), [(0.1, True), (0.6, False)])
def test_write_runs_only_before_its_deadline(
    simulation: Simulation, kind: str, is_forwarded: bool, pause_s: float, runs: bool
) -> None:
    node = simulation.nodes[HERE]
    keys = (f"{kind[:3]}{runs}{number}".encode() for number in range(100))
    key = next(key for key in keys if node.engine.table.of_key(key).is_primary is not is_forwarded)
    primary = simulation.nodes[node.engine.table.of_key(key).primary_name] if is_forwarded else node
    connection = Connection.open(node, Level.DC_QUORUM)
    (now_ms,) = send(simulation, connection, DEADLINE)
    send(simulation, connection, b"%s %d" % (DEADLINE, now_ms + 600))
    primary.pause()
    words = [request.replace(b" K", b" " + key).replace(b"{K}", b"{%s}" % key) for request in REQUESTS[kind]]
    replies = send(simulation, connection, *words)
    simulation.run_for(pause_s)
    primary.resume()
    simulation.run_for(0.5)

    exists = send(simulation, connection, b"EXISTS " + key)
    assert (isinstance(replies[-1], Exception), exists) == (not runs, [runs])


@pytest.mark.parametrize("words", [b"FLUSHALL", b"FLUSHDB", b"BLPOP K 0.1", b"BLMOVE K {K}n LEFT LEFT 0.1"])
@pytest.mark.parametrize(("pause_s", "runs"), [(0.1, True), (0.8, False)])
def test_forwarded_flush_or_blocking_command_runs_only_before_its_deadline(
    simulation: Simulation, words: bytes, pause_s: float, runs: bool
) -> None:
    node = simulation.nodes[HERE]
    keys = (b"%s%d%d" % (words[:6].strip(), runs, number) for number in range(100))
    key = next(key for key in keys if not node.engine.table.of_key(key).is_primary)
    primary = simulation.nodes[node.engine.table.of_key(key).primary_name]
    connection = Connection.open(node, Level.DC_QUORUM)
    _, now_ms = send(simulation, connection, b"RPUSH %s job" % key, DEADLINE)
    send(simulation, connection, b"%s %d" % (DEADLINE, now_ms + 600))
    primary.pause()
    send(simulation, connection, words.replace(b" K", b" " + key).replace(b"{K}", b"{%s}" % key))
    simulation.run_for(pause_s)
    primary.resume()
    simulation.run_for(0.5)

    exists = send(simulation, connection, b"EXISTS " + key)
    assert exists == [not runs]


def test_blocked_command_takes_nothing_when_its_node_wakes_too_late(simulation: Simulation) -> None:
    node = simulation.nodes[HERE]
    keys = (b"queue%d" % number for number in range(100))
    key = next(key for key in keys if node.engine.table.of_key(key).is_primary)
    worker, producer = (Connection.open(node, Level.DC_QUORUM) for _ in range(2))
    (now_ms,) = send(simulation, worker, DEADLINE)
    replies = send(simulation, worker, b"%s %d" % (DEADLINE, now_ms + 300), b"BLPOP %s 0.3" % key)
    node.pause()
    send(simulation, producer, b"RPUSH %s job" % key)
    simulation.run_for(0.6)
    node.resume()
    simulation.run_for(0.5)

    length = send(simulation, producer, b"LLEN " + key)
    assert (replies[-1], length) == (None, [1])


def test_deadline_ends_with_zero_and_with_reset(simulation: Simulation) -> None:
    connection = Connection.open(simulation.nodes[HERE], Level.DC_ONE)
    for end in (DEADLINE + b" 0", b"RESET"):
        replies = send(simulation, connection, DEADLINE + b" 1", b"SET k v", end, b"SET k v")
        assert (str(replies[1]), replies[3]) == (LATE, b"OK")
    (refusal,) = send(simulation, connection, DEADLINE + b" -1")
    assert "must be a Unix time" in str(refusal)
