"""At a quorum level nobody is told what only the primary knows: if that is lost, it was never true."""

import pytest

from trio_dynomite.coordinator.forwarding.pipeline import divide
from trio_dynomite.model import Level
from trio_dynomite.testing.client import Client
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

QUORUM, SAFE = Level.DC_QUORUM, Level.DC_SAFE_QUORUM
CASES = {
    "DEL": ([b"DEL", b"k"], [b"DEL", b"k"], b":0\r\n"),
    "SETNX": ([b"SETNX", b"{k}lock", b"a"], [b"SETNX", b"{k}lock", b"b"], b":0\r\n"),
    "SET NX": ([b"SET", b"{k}lock", b"a"], [b"SET", b"{k}lock", b"b", b"NX"], b"$-1\r\n"),
    "GETEX": ([b"SET", b"k", b"new"], [b"GETEX", b"k"], b"$3\r\nnew\r\n"),
    "HDEL": ([b"DEL", b"{k}hash"], [b"HDEL", b"{k}hash", b"field"], b":0\r\n"),
}


@pytest.fixture
def cluster() -> Simulation:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    return simulation


def replicas(simulation: Simulation) -> list[str]:
    ((_, names),) = simulation.nodes["d1r1n1"].engine.table.of_key(b"k").placement.replicas
    return list(names)


@pytest.mark.parametrize("is_cut", [True, False], ids=["the others are cut off", "the others answer"])
@pytest.mark.parametrize("level", [QUORUM, SAFE], ids=lambda level: level.name)
@pytest.mark.parametrize("case", CASES)
def test_a_write_that_changes_nothing_waits_for_what_it_returns(
    cluster: Simulation, case: str, level: Level, is_cut: bool
) -> None:
    writes, tells, reply = CASES[case]
    primary, *_ = replicas(cluster)
    cluster.ask(primary, QUORUM, b"SET", b"k", b"old")
    cluster.ask(primary, QUORUM, b"HSET", b"{k}hash", b"field", b"value")
    cluster.run_for(0.5)
    if is_cut:
        cluster.isolate([primary])
    first: list[bytes] = []
    second: list[bytes] = []
    cluster.call(primary, level, writes, first.append)
    cluster.call(primary, level, tells, second.append)
    cluster.run_for(0.05)

    assert second == ([] if is_cut else [reply])
    cluster.run_for(4.0)
    assert len(second) == 1
    assert is_cut == second[0].startswith((b"-UNKNOWN", b"-NOREPLICAS"))


def test_and_so_do_those_of_a_pipeline(cluster: Simulation) -> None:
    primary, *_ = replicas(cluster)
    node = cluster.nodes[primary]
    cluster.isolate([primary])
    cluster.call(primary, QUORUM, [b"SETNX", b"k", b"a"], lambda reply: None)
    cluster.run_for(0.01)
    replies: list[bytes] = []
    client = Client(QUORUM, QUORUM, replies.append)
    rows = []
    node.turn(lambda: rows.extend(divide(node.engine.forwarder, client, [[b"SETNX", b"k", b"b"]] * 2)))
    assert len(rows) == 2
    cluster.run_for(0.05)
    assert replies == []
    cluster.run_for(4.0)
    assert replies[0].count(b"-NOREPLICAS") == 2
