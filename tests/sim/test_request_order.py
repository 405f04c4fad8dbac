"""Requests of one connection run in their order, and none runs after its client was told that it is given
up."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from attrs import define, evolve, field

from tests.sim.old.joining import a_node, nobody_yet, wait_serving
from trio_dynomite.cluster.peers.clocks import Offset
from trio_dynomite.config import Settings
from trio_dynomite.config.settings import Timeouts
from trio_dynomite.coordinator.engine import Engine
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.model import Level, NodeState
from trio_dynomite.node.engine_factory import build_engine
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

ONE, QUORUM = Level.DC_ONE, Level.DC_QUORUM
LOG, REGISTER = b"{k}log", b"{k}register"


@define(eq=False)
class Pipeline:
    """A client that gives a node one request after the other, and waits for no reply."""

    simulation: Simulation
    name: str
    level: Level
    sent: int = 0
    replies: dict[int, bytes] = field(factory=dict)
    writes: dict[int, bytes] = field(factory=dict)
    reads: dict[int, bytes] = field(factory=dict)
    is_running: bool = True
    lanes: Lanes = field(factory=Lanes)

    def go_on(self) -> None:
        if not self.is_running:
            return
        self.sent += 1
        number, value = self.sent, b"%d" % self.sent
        for request, replies in (
            ([b"RPUSH", LOG, value], self.replies),
            ([b"SET", REGISTER, value], self.writes),
            ([b"GET", REGISTER], self.reads),
        ):
            told = lambda reply, replies=replies: replies.__setitem__(number, reply)  # noqa: E731
            self.simulation.call(self.name, self.level, request, told, self.lanes)
        self.simulation.timeline.after(0.01, self.go_on)

    def judge(self, *, has_lost: bool = False) -> None:
        """All that was acknowledged is there once and in order, and no read is older than the write before
        it.

        `has_lost`: a node has crashed that may have been the only one to have some of it."""
        self.is_running = False
        self.simulation.run_for(4.0)
        log = parsed(self.simulation.ask(self.name, QUORUM, b"LRANGE", LOG, b"0", b"-1"))
        done = [number for number, reply in self.replies.items() if reply[:1] == b":"]
        held = [number for number in map(int, log) if number in set(done)]
        assert held == sorted(held)
        assert len(self.replies) == self.sent
        if has_lost:
            return
        assert held == sorted(done)
        found = {number: parsed(reply) for number, reply in self.reads.items() if reply[:1] == b"$"}
        sure = [number for number in found if self.writes[number] == b"+OK\r\n"]
        assert [(number, found[number]) for number in sure if int(found[number] or 0) < number] == []
        assert len(done) > 0.3 * self.sent


def start(seed: int, *racks: int) -> tuple[Simulation, str, str]:
    """A cluster, the primary of the keys, and another node."""
    simulation = Simulation(layout(list(racks or (1, 1, 1))), seed)
    simulation.start()
    ((_, (primary, *_, other)),) = simulation.nodes["d1r1n1"].engine.table.of_key(LOG).placement.replicas
    return simulation, primary, other


def stop_in_order(simulation: Simulation, primary: str, other: str) -> None:
    node = simulation.nodes[primary]
    node.turn(lambda: node.engine.set_state(NodeState.STANDBY))
    simulation.run_for(0.5)
    simulation.crash(primary)
    simulation.run_for(0.5)
    simulation.restart(primary)


def crash(simulation: Simulation, primary: str, other: str) -> None:
    simulation.crash(primary, power=True)
    simulation.run_for(0.7)
    simulation.restart(primary)


def pause(simulation: Simulation, primary: str, other: str) -> None:
    simulation.nodes[primary].pause()
    simulation.run_for(1.8)
    simulation.nodes[primary].resume()


def lose_connections(simulation: Simulation, primary: str, other: str) -> None:
    for _ in range(3):
        simulation.reset_connections(primary, other)
        simulation.run_for(0.2)


def take_over(simulation: Simulation, primary: str, other: str) -> None:
    """The client's own node becomes the primary."""
    for name in simulation.nodes:
        if name != other:
            node = simulation.nodes[name]
            node.turn(lambda node=node: node.engine.set_state(NodeState.STANDBY))  # type: ignore[misc]
            simulation.run_for(0.01)
    simulation.run_for(0.3)
    for name in simulation.nodes:
        if name != other:
            simulation.crash(name)
            simulation.run_for(0.3)
            simulation.restart(name)
            simulation.run_for(1.0)


Fault = Callable[[Simulation, str, str], None]


@pytest.mark.parametrize("level", [ONE, QUORUM], ids=lambda level: level.name)
@pytest.mark.parametrize(
    ("racks", "fault"),
    [
        *[((1, 1, 1), fault) for fault in (stop_in_order, crash, pause, lose_connections, take_over)],
        *[((2, 2, 2), fault) for fault in (stop_in_order, crash, pause, lose_connections)],
    ],
)
def test_pipelined_requests_run_in_order(racks: tuple[int, ...], fault: Fault, level: Level) -> None:
    simulation, primary, other = start(1, *racks)
    home = next(name for name in reversed(simulation.nodes) if name != primary) if racks[0] > 1 else other
    client = Pipeline(simulation, home, level)
    client.go_on()
    simulation.run_for(0.3)
    fault(simulation, primary, home)
    simulation.run_for(2.0)
    client.judge(has_lost=level is ONE and fault in (crash, take_over))


@pytest.mark.usefixtures("all_slots")
def test_and_while_the_ring_changes() -> None:
    simulation = nobody_yet()
    for number in (1, 2, 3):
        node = simulation.add(a_node(f"n{number}", f"rack{number}", (8000,)), ["n1"] if number > 1 else [])
        node.start()
    wait_serving(simulation)
    clients = [Pipeline(simulation, "n1", ONE), Pipeline(simulation, "n3", QUORUM)]
    clients[0].go_on()
    simulation.run_for(0.2)
    for number in (4, 5, 6):
        simulation.add(a_node(f"n{number}", f"rack{number - 3}", (16383,)), ["n1"]).start()
        simulation.run_for(0.7)
    wait_serving(simulation)
    clients[0].judge()


def test_node_cut_off_from_the_primary_forwards_through_peers() -> None:
    simulation, primary, other = start(1)
    client = Pipeline(simulation, other, QUORUM)
    client.go_on()
    simulation.run_for(0.2)
    simulation.network.cut(primary, other)
    simulation.network.cut(other, primary)
    simulation.run_for(5.0)
    late = client.sent
    simulation.run_for(2.0)
    assert sum(reply[:1] == b":" for number, reply in client.replies.items() if number > late) > 100
    simulation.network.heal()
    simulation.run_for(2.0)
    client.judge()


# What was given up


WRITES = {
    "SET": ([b"SET", b"k", b"old"], [b"SET", b"k", b"new"], b"$3\r\nnew\r\n"),
    "MSET": ([b"MSET", b"k", b"old", b"other", b"old"], [b"SET", b"k", b"new"], b"$3\r\nnew\r\n"),
    "DEL": ([b"DEL", b"k"], [b"SET", b"k", b"new"], b"$3\r\nnew\r\n"),
    "FLUSHALL": ([b"FLUSHALL"], [b"SET", b"k", b"new"], b"$3\r\nnew\r\n"),
}


@pytest.mark.parametrize("skew_ms", [0, -3000, 3000])
@pytest.mark.parametrize("how", ["pause", "cut"])
@pytest.mark.parametrize("kind", WRITES)
def test_a_write_that_was_given_up_does_not_run_later(kind: str, how: str, skew_ms: int) -> None:
    first, second, expected = WRITES[kind]
    simulation = Simulation(layout([1, 1, 1]), 1)
    ((_, (primary, home, other)),) = simulation.nodes["d1r1n1"].settings and _replicas(simulation)
    simulation.nodes[primary].skew_ms = skew_ms
    simulation.start()
    simulation.ask(other, QUORUM, b"SET", b"k", b"first")
    if how == "pause":
        simulation.nodes[primary].pause()
    else:
        simulation.network.cut(home, primary)
        simulation.network.cut(primary, home)
    said: list[bytes] = []
    simulation.call(home, QUORUM, first, said.append)
    simulation.run_for(4.5)
    assert len(said) == 1
    assert simulation.ask(other, QUORUM, *second) == b"+OK\r\n"
    simulation.nodes[primary].resume()
    simulation.network.heal()
    simulation.run_for(3.0)
    assert simulation.ask(other, QUORUM, b"GET", b"k") == expected


def set_again_while_a_link_is_slow() -> bytes:
    """What is left of two writes of which the first was given up, as only its link did not deliver it."""
    timeouts = Timeouts(request=0.5, down_after=3.0)
    simulation = Simulation(evolve(layout([1, 1, 1]), timeouts=timeouts), 1)
    simulation.start()
    ((_, (primary, home, other)),) = _replicas(simulation)
    simulation.network.cut(home, primary)
    said: list[bytes] = []
    simulation.call(home, QUORUM, [b"SET", b"k", b"old"], said.append)
    simulation.run_for(1.0)
    assert said[0].startswith(b"-UNKNOWN")
    assert simulation.ask(other, QUORUM, b"SET", b"k", b"new") == b"+OK\r\n"
    simulation.network.heal()
    simulation.run_for(1.0)
    return simulation.ask(other, QUORUM, b"GET", b"k")


def test_a_write_that_arrives_too_late_does_not_run() -> None:
    assert set_again_while_a_link_is_slow() == b"$3\r\nnew\r\n"


def test_a_write_that_runs_too_late_would_be_seen(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Offset, "at", lambda self, mono_s: self.ms + int(mono_s * 1000) + 3_600_000)
    assert set_again_while_a_link_is_slow() == b"$3\r\nold\r\n"


def _replicas(simulation: Simulation) -> tuple[tuple[str, tuple[str, ...]], ...]:
    other = Simulation(simulation.settings, 1)
    other.start()
    return other.nodes["d1r1n1"].engine.table.of_key(b"k").placement.replicas


# Nodes of the last release


@pytest.mark.parametrize("old", [["d1r1n1"], ["d1r2n1"], ["d1r1n1", "d1r3n1"]], ids=str)
def test_nodes_that_announce_nothing_are_spoken_to_as_before(
    old: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def build(settings: Settings, name: str, *more: Any) -> Engine:
        engine = build_engine(settings, name, *more)
        engine.own.abilities = 0 if name in old else engine.own.abilities
        return engine

    monkeypatch.setattr("trio_dynomite.node.raw.build_engine", build)
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    keys = [b"k%d" % number for number in range(30)]
    for name in simulation.nodes:
        for key in keys:
            assert simulation.ask(name, QUORUM, b"APPEND", key, b"x")[:1] == b":"
        assert simulation.ask(name, QUORUM, b"MGET", *keys).startswith(b"*30\r\n")
        assert simulation.ask(name, ONE, b"FLUSHALL") == b"+OK\r\n"
    told = simulation.nodes["d1r2n1"].engine.roster.peers
    assert all(peer.takes_groups == (name not in old) for name, peer in told.items())
