"""The native core forwards, splits and confirms any command, and its clients cannot tell."""

from typing import Any

import hiredis
import pytest

from trio_dynomite.config.settings import Repair
from trio_dynomite.model import Level
from trio_dynomite.native import why_missing
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.skipif(why_missing() is not None, reason=f"no native core: {why_missing()}")

HOME = "d1r1n1"
KEYS = [f"k{number}" for number in range(12)]


def a_cluster(racks: list[int], *, others_have_core: bool = True, read_chance: float = 0) -> Simulation:
    simulation = Simulation(layout(racks, repair=Repair(interval=0, read_chance=read_chance)), seed=1)
    for name, node in simulation.nodes.items():
        node.has_core = others_have_core or name == HOME
    simulation.start()
    return simulation


def asked(simulation: Simulation, level: Level, *requests: str, seconds: float = 0.3) -> list[Any]:
    """The replies to one pipeline; errors by their first word."""
    replies: list[Any] = []
    connection = Connection.open(simulation.nodes[HOME], level)
    connection.send([request.encode().split() for request in requests], [replies.append] * len(requests))
    simulation.run_for(seconds)
    return [str(reply).split()[0] if isinstance(reply, Exception) else reply for reply in replies]


def in_python(simulation: Simulation) -> int:
    server = simulation.nodes[HOME].front
    server.catch_up()
    assert server.native is not None
    return server.statistics.commands - server.statistics.native_commands


def own_key(simulation: Simulation) -> str:
    return next(key for key in KEYS if simulation.nodes[HOME].engine.table.of_key(key.encode()).is_primary)


@pytest.mark.parametrize("others_have_core", [True, False])
@pytest.mark.parametrize("level", [Level.DC_ONE, Level.DC_QUORUM])
@pytest.mark.parametrize("racks", [[1, 1, 1], [2, 2]])
def test_pipeline_runs_in_order_on_every_route(
    racks: list[int], level: Level, others_have_core: bool
) -> None:
    simulation = a_cluster(racks, others_have_core=others_have_core)
    talk: list[tuple[str, Any]] = [("MSET " + " ".join([f"{key} {key}" for key in KEYS]), b"OK")]
    for key in KEYS:
        talk += [
            (f"HGETALL {{{key}}}h", []),
            (f"HSET {{{key}}}h f 1", 1),
            ("MULTI", b"OK"),
            (f"HINCRBY {{{key}}}h f 1", b"QUEUED"),
            (f"RPUSH {{{key}}}l a", b"QUEUED"),
            ("EXEC", [2, 1]),
            (f"LMOVE {{{key}}}l {{{key}}}m LEFT LEFT", b"a"),
            (f"EVAL return(redis.call('HINCRBY',KEYS[1],'f',1)) 1 {{{key}}}h", 3),
            (f"LPUSH {key} a", "WRONGTYPE"),
        ]
    reads = [
        ("MGET absent " + " ".join(KEYS) + " {k1}h", [None, *[key.encode() for key in KEYS], None]),
        ("EXISTS absent " + " ".join(KEYS), len(KEYS)),
        *[(f"HGET {{{key}}}h f", b"3") for key in KEYS],
    ]
    asked(simulation, level, "EVAL return(redis.call('HINCRBY',KEYS[1],'f',1)) 1 h")  # Python shares it
    before = in_python(simulation)

    for some in (talk, reads, [("DEL absent " + " ".join(KEYS), len(KEYS))]):
        assert asked(simulation, level, *[request for request, _ in some]) == [reply for _, reply in some]
    assert (in_python(simulation) == before) is others_have_core


def test_write_that_changes_nothing_runs_once() -> None:
    simulation, script = a_cluster([1, 1, 1]), "return(redis.call('HDEL',KEYS[1],'f'))"
    request = f"EVAL {script} 1 {own_key(simulation)}"

    assert [asked(simulation, Level.DC_QUORUM, request) for _ in range(2)] == [[0], [0]]
    assert simulation.nodes[HOME].front.statistics.tallies.of("hdel").calls == 2
    assert in_python(simulation) == 1


def test_script_of_a_discarded_transaction_is_not_kept() -> None:
    simulation = a_cluster([1, 1, 1])

    replies = asked(simulation, Level.DC_ONE, "MULTI", "EVAL return(1) 1 k", "DISCARD")

    assert replies == [b"OK", b"QUEUED", b"OK"]
    assert not any(node.front.scripts.scripts.sources for node in simulation.nodes.values())


@pytest.mark.parametrize(
    ("requests", "errors"),
    [
        (["HDEL {} f"], ["NOREPLICAS"]),
        (["HGET {} f", "HDEL {} f"], ["TIMEOUT", "NOREPLICAS"]),
        (["HGET {} f", "HSET {} f 1"], ["TIMEOUT", "UNKNOWN"]),
    ],
)
def test_primary_that_is_cut_off_confirms_nothing(requests: list[str], errors: list[str]) -> None:
    simulation = a_cluster([1, 1, 1])
    key = own_key(simulation)
    simulation.isolate([HOME])

    assert asked(simulation, Level.DC_QUORUM, *[one.format(key) for one in requests], seconds=4) == errors


def test_quorum_read_before_a_write_does_not_go_back() -> None:
    simulation = a_cluster([1, 1, 1])
    key, near, far = own_key(simulation), "d1r2n1", "d1r3n1"
    simulation.isolate([far])
    simulation.run_for(3)
    assert simulation.ask(far, Level.DC_ONE, b"SET", key.encode(), b"new") == b"+OK\r\n"
    simulation.network.cuts -= {(near, far), (far, near)}
    simulation.network.distances[far, near] = (
        0.2  # so the primary syncs with `near` before that has the write
    )
    simulation.run_for(3)

    assert simulation.ask(far, Level.DC_QUORUM, b"GET", key.encode()) == b"$3\r\nnew\r\n"
    assert asked(simulation, Level.DC_QUORUM, f"GET {key}", f"SET {{{key}}}x 1") == [b"new", b"OK"]


def test_split_write_with_a_lost_part_is_unknown() -> None:
    simulation = a_cluster([2])
    simulation.isolate([HOME])

    assert asked(simulation, Level.DC_ONE, "MSET " + " 1 ".join(KEYS) + " 1", seconds=4) == ["UNKNOWN"]


def test_read_of_the_core_is_repaired_by_chance() -> None:
    simulation = a_cluster([1, 1, 1], read_chance=1.0)
    asked(simulation, Level.DC_QUORUM, *[f"SET {key} 1" for key in KEYS])
    store = simulation.nodes[HOME].engine.store
    for key in KEYS:
        store.forget(store.slot_of(key.encode()), key.encode())

    assert asked(simulation, Level.DC_ONE, "EXISTS " + " ".join(KEYS)) == [0]
    assert asked(simulation, Level.DC_ONE, "EXISTS " + " ".join(KEYS)) == [len(KEYS)]
    assert in_python(simulation) == 0


def streamed(simulation: Simulation, requests: list[tuple[str, ...]], patch: pytest.MonkeyPatch) -> list[Any]:
    """The replies to a client like `redis-cli --pipe`, which waits for none, and cuts its bytes anywhere."""
    is_held, replies = [False], []
    patch.setattr(Connection, "hold", lambda self, held: is_held.append(held))
    connection = Connection.open(simulation.nodes[HOME], Level.DC_QUORUM)
    connection._waiting += [replies.append] * len(requests)
    data = b"".join(map(hiredis.pack_command, requests))
    for at in range(0, len(data), 5001):
        while is_held[-1] or connection.session.client.has_work():
            simulation.run_for(0.001)
        connection.node.receive(connection.session, data[at : at + 5001])
    simulation.run_for(0.3)
    return replies


@pytest.mark.parametrize("racks", [[1], [1, 1, 1]])
def test_a_stream_of_requests_returns_to_the_core(racks: list[int], monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = a_cluster(racks)
    requests = [("CLIENT", "SETNAME", "loader"), *[("INCR", KEYS[at % len(KEYS)]) for at in range(2400)]]

    replies = streamed(simulation, requests, monkeypatch)

    assert replies == [b"OK", *[at // len(KEYS) + 1 for at in range(2400)]]
    assert in_python(simulation) < len(requests) / 8
    assert asked(simulation, Level.DC_ONE, "CONFIG RESETSTAT") == [b"OK"]
    assert in_python(simulation) == 0


@pytest.mark.parametrize("racks", [[1], [1, 1, 1]])
def test_python_runs_only_the_transactions_of_a_stream_that_are_cut(
    racks: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation, requests, expected = a_cluster(racks), [], []
    for at in range(600):
        key, count = KEYS[at % len(KEYS)], at // len(KEYS) + 1
        requests += [("MULTI",), ("INCR", key), ("GET", key), ("EXEC",)]
        expected += [b"OK", b"QUEUED", b"QUEUED", [count, b"%d" % count]]

    assert streamed(simulation, requests, monkeypatch) == expected
    assert in_python(simulation) < len(requests) / 20
