"""Rest: who has nothing to do does nothing, and nothing that has its time comes late for it."""

from collections import defaultdict
from itertools import pairwise

import pytest

from trio_dynomite.cluster.peers.link import Link
from trio_dynomite.coordinator.pulse import BEAT_S
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.simulation import Simulation

HEARTBEAT_S = 0.2


def rested(*racks: int) -> Simulation:
    """A cluster that nobody has asked anything for a while."""
    simulation = Simulation(layout(racks), 1)
    simulation.start()
    simulation.run_for(5.0)
    return simulation


def only(simulation: Simulation) -> SimNode:
    (node,) = simulation.nodes.values()
    return node


def test_a_node_alone_has_a_turn_every_two_seconds() -> None:
    simulation = rested(1)
    before = simulation.timeline.steps
    simulation.run_for(100.0)
    assert simulation.timeline.steps - before <= 51


def test_idle_nodes_keep_their_heartbeats_and_keep_step(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = rested(1, 1, 1)
    asked_s: defaultdict[tuple[str, str], list[float]] = defaultdict(list)
    ping = Link.ping

    def noted(link: Link) -> None:
        asked_s[link.roster.node.name, link.peer.name].append(simulation.timeline.now_s)
        ping(link)

    monkeypatch.setattr(Link, "ping", noted)
    simulation.run_for(20.0)

    assert len(asked_s) == 6
    for times in asked_s.values():
        pauses = [later - earlier for earlier, later in pairwise(times)]
        assert max(pauses) <= HEARTBEAT_S + BEAT_S  # a beat for gossip may just have been
    all_times = sorted(time for times in asked_s.values() for time in times)
    moments = 1 + sum(later - earlier > 0.02 for earlier, later in pairwise(all_times))
    assert moments <= 20.0 / HEARTBEAT_S * 1.1


def test_a_key_expires_while_its_node_rests() -> None:
    simulation = rested(1)
    name, engine = only(simulation).name, only(simulation).engine
    assert simulation.ask(name, Level.DC_ONE, b"SET", b"k", b"v", b"PX", b"4500") == b"+OK\r\n"
    simulation.run_for(4.4)
    assert engine.expiry.expired == 0
    simulation.run_for(0.25)
    assert engine.expiry.expired == 1


def test_a_blocked_command_ends_in_time_while_its_node_rests() -> None:
    simulation = rested(1)
    replies: list[float] = []
    simulation.call(
        only(simulation).name,
        Level.DC_ONE,
        [b"BLPOP", b"k", b"3.3"],
        lambda reply: replies.append(simulation.timeline.now_s),
    )
    began_s = simulation.timeline.now_s
    simulation.run_for(10.0)
    assert [time - began_s for time in replies] == [pytest.approx(3.3, abs=0.051)]


def test_idle_primary_that_is_cut_off_stops_in_time() -> None:
    simulation = rested(1, 1, 1)
    node = next(iter(simulation.nodes.values()))
    assert any(route.is_ready for route in node.engine.table.routes)
    simulation.isolate([node.name])
    simulation.run_for(simulation.settings.timeouts.down_after * 0.6 + 0.051)
    assert not any(route.is_ready for route in node.engine.table.routes)
