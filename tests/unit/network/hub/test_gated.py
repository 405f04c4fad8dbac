"""A gated channel over a real socket: nothing leaves before it is safe, and all leaves in order."""

import socket
from collections.abc import Iterator

import pytest
from attrs import define, field

from trio_dynomite.network.hub.gated import GatedChannel
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.storage.gate import Gate


@define(eq=False)
class Line:
    """A hub with two gated channels, and the far ends of their sockets."""

    hub: Hub
    gate: Gate
    channels: list[GatedChannel] = field(factory=list)
    far: list[socket.socket] = field(factory=list)

    def received(self, data: bytes) -> None:
        """Nothing is sent to us."""

    def drained(self) -> None:
        """It was never too much."""

    def closed(self, reason: str) -> None:
        """That is no surprise."""

    def says(self, at: int, data: bytes, *, writes: bool = False) -> None:
        """In one turn: perhaps a commit, and something said on a channel."""

        def act() -> None:
            self.channels[at].write(data)
            self.gate.made += writes

        self.hub.turn(act)

    def confirms(self, number: int) -> None:
        self.hub.turn(lambda: self.gate.confirm(number))

    def heard(self, at: int = 0) -> bytes:
        try:
            return self.far[at].recv(1 << 20)
        except BlockingIOError:
            return b""


@pytest.fixture
def line() -> Iterator[Line]:
    hub = Hub(lambda: None, lambda: None)
    line = Line(hub, Gate())
    for _ in range(2):
        near, far = socket.socketpair()
        far.setblocking(False)
        channel = GatedChannel(hub, near, gate=line.gate)
        channel.open(line)
        line.channels.append(channel)
        line.far.append(far)
    yield line
    hub.close()
    for far in line.far:
        far.close()


def test_output_without_a_write_leaves_immediately(line: Line) -> None:
    line.says(0, b"pong")
    assert line.heard() == b"pong"


def test_output_after_a_write_is_held_until_the_commit_is_confirmed(line: Line) -> None:
    line.says(0, b"ok", writes=True)
    assert line.heard() == b""
    assert line.channels[0].unsent == 2
    line.confirms(1)
    assert line.heard() == b"ok"
    assert not line.channels[0].unsent


def test_the_reply_to_a_read_waits_for_earlier_writes_to_be_safe(line: Line) -> None:
    line.says(0, b"ok", writes=True)
    line.says(1, b"value")
    assert line.heard(1) == b""
    line.confirms(1)
    assert line.heard(1) == b"value"


def test_a_later_commit_holds_back_only_later_output(line: Line) -> None:
    line.says(0, b"1", writes=True)
    line.says(0, b"2", writes=True)
    line.says(0, b"3")
    line.confirms(1)
    assert line.heard() == b"1"
    line.confirms(2)
    assert line.heard() == b"23"


def test_output_in_the_turn_that_confirms_a_commit_waits_for_its_own_commit(line: Line) -> None:
    line.says(0, b"1", writes=True)

    def act() -> None:
        line.channels[0].write(b"2")
        line.gate.made += 1
        line.gate.confirm(1)

    line.hub.turn(act)
    assert line.heard() == b"1"
    line.confirms(2)
    assert line.heard() == b"2"


def test_gated_channel_closes_only_after_its_held_output_is_sent(line: Line) -> None:
    line.says(0, b"bye", writes=True)
    line.hub.turn(line.channels[0].close_when_sent)
    assert line.heard() == b""
    assert not line.channels[0].is_closed
    line.confirms(1)
    assert line.heard() == b"bye"
    assert line.channels[0].is_closed


def test_gate_drops_the_held_output_of_a_closed_channel(line: Line) -> None:
    line.says(0, b"lost", writes=True)
    line.hub.turn(line.channels[0].close)
    line.confirms(1)
    assert line.heard() == b""
    assert not line.gate.held


def test_stretched_output_does_not_wait_for_the_commits_of_others(line: Line) -> None:
    line.says(0, b"held ", writes=True)
    line.channels[0].write(b"staged ")

    line.channels[0].stretch(pieces=0)

    line.far[0].settimeout(10)
    assert line.heard() == b"held staged "
    line.says(0, b"reply")
    line.far[0].setblocking(False)
    assert line.heard() == b""
    line.confirms(1)
    assert line.heard() == b"reply"
