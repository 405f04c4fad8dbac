"""The ticker schedules ticks and heartbeats: often on a busy node, rarely on an idle one."""

import random

from attrs import define, field

from trio_dynomite.coordinator.ticker import REST_S, TICK_S, Ticker


@define(eq=False)
class Node:
    """What a ticker asks, and what it does; time is told."""

    done: list[str] = field(factory=list)
    tick_due_s: float = 0.0
    beat_due_s: float = 0.0
    alarm_s: float = 0.0
    late_s: float = 0.0
    ticker: Ticker = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.ticker = Ticker(
            lambda: self.done.append("tick"),
            lambda: self.tick_due_s,
            lambda: self.done.append("beat"),
            lambda: self.beat_due_s,
            self.set_alarm,
            on_late=self.was_late,
        )

    def set_alarm(self, when_s: float) -> None:
        self.alarm_s = when_s

    def was_late(self, late_s: float) -> None:
        self.late_s += late_s

    def turn(self, now_s: float) -> list[str]:
        """A turn, after which the node waits; what it took along."""
        self.done.clear()
        if now_s >= self.ticker.may_s:
            self.ticker.go_on(now_s)
        self.ticker.look()
        return list(self.done)


def resting(tick_due_s: float = 1000.0, beat_due_s: float = 1000.0) -> Node:
    """A node that had its first tick at time 100, and has nothing to do before these times."""
    node = Node(tick_due_s=tick_due_s, beat_due_s=beat_due_s)
    node.ticker.begin()
    assert node.turn(100.0) == ["tick"]
    return node


def test_tick_scheduler_does_nothing_before_it_is_started() -> None:
    node = Node()
    assert node.turn(100.0) == []
    assert node.alarm_s == 0.0


def test_a_busy_node_ticks_at_every_interval() -> None:
    node = resting(tick_due_s=0.0)
    assert node.alarm_s == 100.0 + TICK_S
    assert node.turn(100.0 + TICK_S / 2) == []
    assert node.turn(node.alarm_s) == ["tick"]


def test_idle_node_sets_its_tick_timer_to_the_longest_interval() -> None:
    node = resting()
    assert node.alarm_s == 100.0 + REST_S
    assert node.turn(node.alarm_s) == ["tick"]


def test_tick_timer_is_set_to_the_next_due_time() -> None:
    assert resting(tick_due_s=100.7).alarm_s == 100.7
    assert resting(beat_due_s=100.2).alarm_s == 100.2


def test_loop_iteration_moves_the_tick_timer_to_an_earlier_due_time() -> None:
    node = resting()
    node.tick_due_s = 100.3
    assert node.turn(100.1) == []
    assert node.alarm_s == 100.3
    node.tick_due_s = 0.0
    assert node.turn(100.12) == []
    assert node.alarm_s <= 100.12
    assert node.turn(100.12) == ["tick"]


def test_loop_iteration_shortly_before_the_timer_sends_the_heartbeat_early() -> None:
    node = resting(beat_due_s=100.2)
    assert node.turn(100.09) == []
    assert node.turn(100.11) == ["beat"]
    node.beat_due_s = 100.31
    assert node.turn(100.12) == []
    assert node.alarm_s == 100.31


def test_heartbeats_run_between_ticks() -> None:
    node = resting(beat_due_s=0.0)
    taken = [node.turn(100.0 + number * TICK_S * 1.001) for number in range(1, 41)]
    assert taken.count(["tick"]) == 2
    assert taken.count(["beat"]) == 38


def test_expired_tick_timer_always_runs_work_and_is_set_later() -> None:
    """Else it would ring again and again."""
    rng = random.Random(1)
    node = resting()
    for _ in range(1000):
        now_s = node.alarm_s
        node.tick_due_s, node.beat_due_s = now_s + rng.uniform(-0.1, 0.4), now_s + rng.uniform(-0.1, 0.4)
        assert node.turn(now_s) != []
        assert node.alarm_s > now_s


def test_frequent_loop_iterations_keep_the_timer_at_the_tick_interval() -> None:
    node = resting()
    for number in range(20):
        node.turn(100.0 + number / 1000)
    assert node.alarm_s == 100.0 + TICK_S


def test_punctual_ticks_add_no_event_loop_lag() -> None:
    node = resting(tick_due_s=0.0)
    for number in range(100):
        node.turn(100.0 + number * TICK_S)
    assert node.late_s == 0.0


def test_tick_long_after_its_timer_counts_as_event_loop_lag() -> None:
    node = resting(beat_due_s=100.2)
    node.turn(103.2)
    assert round(node.late_s, 3) == 3.0


def test_long_loop_iteration_counts_as_event_loop_lag() -> None:
    node = resting(tick_due_s=0.0)
    node.ticker.go_on(100.1)
    node.ticker.go_on(102.15)
    assert round(node.late_s, 3) == 2.0
