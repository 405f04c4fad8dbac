"""Quiet gossip: when it has something to do, and who needs no probe."""

from math import inf

from tests.unit.membership.gossip_subject import SETTINGS, datagram, gossip, member, sent
from trio_dynomite.membership.gossip import Gossip
from trio_dynomite.membership.messages import Kind, Ping

TICK_S = 0.05


def run(machine: Gossip, from_s: float, until_s: float) -> list[tuple[float, str]]:
    """Tick, and answer every probe at once; when who was probed."""
    probed: list[tuple[float, str]] = []
    now_s = from_s
    while now_s < until_s:
        machine.tick(now_s)
        for _, message in sent(machine):
            if isinstance(message, Ping):
                probed.append((now_s, message.name))
                answer = datagram(Kind.ACK, message.number, sender=message.name)
                machine.receive(answer, (f"host-of-{message.name}", 8101), now_s)
        now_s += TICK_S
    return probed


def test_gossip_of_a_lone_member_sleeps_for_over_a_minute() -> None:
    machine = gossip()
    machine.tick(1.0)
    assert machine.due_s > 60.0


def test_member_with_a_refused_name_is_idle() -> None:
    machine = gossip("a")
    machine.names.is_refused = True
    assert machine.due_s == inf


def test_queued_rumour_makes_gossip_due_immediately() -> None:
    machine = gossip("a")
    run(machine, 0.0, 1.0)
    assert machine.due_s > machine.now_s
    machine.table.queue_rumour(member("a"))
    assert machine.due_s <= machine.now_s


def test_the_next_probe_is_due_an_interval_after_the_last() -> None:
    machine = gossip("a", "b")
    run(machine, 1.0, 3.0)
    assert 3.0 - TICK_S < machine.due_s < 3.0 + 1.1 * SETTINGS.interval_s


def test_unanswered_probe_is_due_at_indirect_probe_and_timeout() -> None:
    machine = gossip("a", "b")
    machine.tick(0.1)
    sent(machine)
    assert machine.due_s == 0.1 + SETTINGS.probe_timeout_s
    machine.tick(machine.due_s)
    sent(machine)
    assert machine.due_s == 0.1 + SETTINGS.interval_s
    machine.tick(machine.due_s)
    assert "a" in machine.table.suspicions or "b" in machine.table.suspicions


def test_member_heard_on_a_link_is_rarely_probed() -> None:
    machine = gossip("a", "b")
    machine.prober.is_heard = lambda name: True
    probed = run(machine, 1.0, 61.0)
    assert 20 <= len(probed) <= 31
    assert {name for _, name in probed} == {"a", "b"}


def test_member_that_falls_silent_is_probed_immediately() -> None:
    machine = gossip("a", "b")
    machine.prober.is_heard = lambda name: True
    run(machine, 1.0, 11.0)
    machine.prober.is_heard = lambda name: name == "a"
    probed = run(machine, 11.0, 11.0 + 3 * SETTINGS.interval_s)
    assert "b" in {name for _, name in probed}


def test_late_gossip_tick_keeps_the_health_score_if_nothing_was_due() -> None:
    machine = gossip()
    machine.tick(0.1)
    machine.receive(datagram(Kind.PING, 1, "me"), ("host-of-a", 8101), 30.0)
    assert machine.table.health.score == 0


def test_late_gossip_tick_raises_the_health_score_if_something_was_due() -> None:
    machine = gossip("a", "b")
    run(machine, 1.0, 3.0)
    machine.tick(5.0)
    assert machine.table.health.score > 0
