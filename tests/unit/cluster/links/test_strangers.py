"""Connections to the peer port that send no hello are limited in number and time."""

import pytest

from tests.unit.cluster.peer_subject import A, B, Pair, make_pair
from trio_dynomite.cluster.connections.incoming import Incoming
from trio_dynomite.coordinator.ticker import LATE_S
from trio_dynomite.protocol.pipe import Pipe


class Silent:
    """The pipe of somebody who says nothing."""

    unsent = 0

    def __init__(self) -> None:
        self.closed_for: str | None = None
        self.incoming: Incoming | None = None

    def write(self, data: bytes) -> None:
        raise AssertionError("nothing is said to strangers")

    def close(self, reason: str = "") -> None:
        assert self.incoming is not None
        self.closed_for = reason
        self.incoming.closed(reason)

    close_when_sent = close

    def hold(self, held: bool) -> None:
        raise AssertionError("there is nothing to hold")


@pytest.fixture
def pair() -> Pair:
    return make_pair()


def come(pair: Pair) -> Silent:
    pipe = Silent()
    as_pipe: Pipe = pipe
    pipe.incoming = pair.coordinators[B].cluster.callers.accept(as_pipe)
    return pipe


def pass_time(pair: Pair, seconds: float, step_s: float = 0.05) -> None:
    coordinator = pair.coordinators[B]
    for _ in range(round(seconds / step_s)):
        coordinator.begin(coordinator.turn.now_ms + round(step_s * 1000), coordinator.turn.mono_s + step_s)
        if step_s > LATE_S:
            coordinator.was_late(step_s)
        coordinator.cluster.tick()


def test_silent_connection_is_closed_after_down_after(pair: Pair) -> None:
    patience_s = pair.coordinators[B].roster.settings.down_after_s
    pass_time(pair, 0.1)
    silent = come(pair)
    pass_time(pair, patience_s - 0.2)
    assert silent.closed_for is None
    pass_time(pair, 0.4)
    assert silent.closed_for == "it did not say HELLO"
    assert pair.coordinators[B].cluster.strangers.closed == 1


def test_pause_of_this_node_does_not_time_out_a_connection_without_hello(pair: Pair) -> None:
    patience_s = pair.coordinators[B].roster.settings.down_after_s
    pass_time(pair, 0.1)
    silent = come(pair)
    pass_time(pair, 10 * patience_s, step_s=10 * patience_s)
    assert silent.closed_for is None


def test_the_oldest_unidentified_connection_is_closed_at_the_limit(pair: Pair) -> None:
    pair.coordinators[B].cluster.strangers.most = 3
    pipes = [come(pair) for _ in range(5)]
    assert [pipe.closed_for is not None for pipe in pipes] == [True, True, False, False, False]


def test_a_peer_that_has_sent_hello_is_not_closed_as_a_stranger(pair: Pair) -> None:
    pair.connect(A, B)
    roster = pair.coordinators[B].roster
    assert len(roster.acceptors) == 1
    pass_time(pair, 2 * roster.settings.down_after_s)
    assert pair.coordinators[B].cluster.strangers.closed == 0
