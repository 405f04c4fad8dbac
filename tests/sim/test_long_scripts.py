"""Peers wait for a node that runs a long script, and no longer than that."""

from collections.abc import Callable
from typing import Any

import pytest

from trio_dynomite.model import Level
from trio_dynomite.server.script_clock import ScriptClock
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

OTHER = "d1r2n1"
LOOK_S = 0.1
"""The virtual time between two looks of Lua at its clock, which are 2000 instructions apart."""
FOUR_SECONDS = b"for i = 1, 80000 do end return redis.call('INCR', KEYS[1])"
ENDLESS = b"redis.call('INCR', KEYS[1]) while true do end"


def start(meanwhile: Callable[[Simulation], None] = lambda cluster: None) -> tuple[Simulation, str]:
    """Return a cluster in which time passes during scripts, and the primary of `k`."""
    cluster = Simulation(layout([1, 1, 1]), 1)
    cluster.start()
    (node,) = [node for node in cluster.nodes.values() if node.engine.table.of_key(b"k").is_primary]
    assert node.name != OTHER

    def look() -> float:
        node.keep_busy(LOOK_S + 1e-3)
        cluster.run_for(LOOK_S)
        meanwhile(cluster)
        return cluster.timeline.now_s

    node.front.scripts.clock = ScriptClock(node.engine.roster, look, lambda: cluster.timeline.now_s).read
    return cluster, node.name


def send(cluster: Simulation, name: str, level: Level, *requests: list[bytes]) -> list[Any]:
    replies: list[Any] = []
    Connection.open(cluster.nodes[name], level).send(requests, [replies.append] * len(requests))
    return replies


def run_for(cluster: Simulation, seconds: int) -> None:
    for _ in range(10 * seconds):
        cluster.run_for(0.1)


@pytest.mark.parametrize("level", [Level.DC_ONE, Level.DC_QUORUM])
@pytest.mark.parametrize("is_forwarded", [False, True])
def test_a_long_script_and_the_writes_behind_it_are_answered(level: Level, is_forwarded: bool) -> None:
    behind: list[list[Any]] = []

    def write(cluster: Simulation) -> None:
        if not behind:
            behind.append(send(cluster, OTHER, level, [b"INCR", b"k"], [b"HSET", b"{k}", b"f", b"v"]))

    cluster, primary = start(write)
    began_s, cluster.notes[:] = cluster.timeline.now_s, []

    replies = send(cluster, OTHER if is_forwarded else primary, level, [b"EVAL", FOUR_SECONDS, b"1", b"k"])
    run_for(cluster, 1)

    assert cluster.timeline.now_s > began_s + 4
    assert (replies, behind) == ([1], [[2, 1]])
    assert [note for note in cluster.notes if "peer." in note] == []


def test_an_endless_script_is_stopped_at_the_limit() -> None:
    cluster, _ = start()
    began_s = cluster.timeline.now_s

    replies = send(cluster, OTHER, Level.DC_QUORUM, [b"EVAL", ENDLESS, b"1", b"k"])
    run_for(cluster, 1)

    assert str(replies[0]).startswith("ERR Script ran for too long")
    assert 5 < cluster.timeline.now_s - began_s < 7
    assert cluster.ask(OTHER, Level.DC_QUORUM, b"EXISTS", b"k") == b":0\r\n"


def test_a_node_that_is_cut_off_during_a_script_is_replaced() -> None:
    down_s: list[float] = []

    def cut_off(cluster: Simulation) -> None:
        if cluster.timeline.now_s > 2 and not cluster.network.cuts:
            cluster.isolate([primary])
        if cluster.nodes[OTHER].engine.table.of_key(b"k").primary_name != primary:
            down_s.append(cluster.timeline.now_s)

    cluster, primary = start(cut_off)

    replies = send(cluster, primary, Level.DC_QUORUM, [b"EVAL", FOUR_SECONDS, b"1", b"k"])
    run_for(cluster, 3)

    assert down_s[0] < 2 + 1.5 * cluster.settings.timeouts.down_after
    assert str(replies[0]).startswith("UNKNOWN")
