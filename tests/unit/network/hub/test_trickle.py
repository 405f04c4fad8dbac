"""Stretched output arrives in pieces while no turn runs, and the rest comes whole before the next output."""

import select
import socket
from collections.abc import Iterator

import pytest

from tests.unit.network.hub.lines import Line, make_line
from trio_dynomite.network.hub import trickle


@pytest.fixture
def line() -> Iterator[Line]:
    line = make_line(output_max=1 << 24)
    yield line
    line.hub.close()
    line.far.close()


def receive(sock: socket.socket, size: int) -> bytes:
    found = b""
    while len(found) < size:
        assert select.select([sock], [], [], 10)[0], "silence"
        found += sock.recv(size - len(found))
    return found


def test_all_but_the_end_is_sent_without_a_turn(line: Line, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trickle, "_PAUSE_MS", 3_600_000)
    data = bytes(range(256)) * 8192  # more than the socket takes at once
    line.channel.write(data)
    line.turn()

    line.channel.stretch()

    assert receive(line.far, len(data) - trickle.PIECES) == data[: -trickle.PIECES]
    line.turn()
    assert line.read() == b""
    line.channel.write(b"reply")
    line.turn()
    assert line.read() == data[-trickle.PIECES :] + b"reply"
    assert (line.channel.unsent, line.channel.traffic.sent) == (0, len(data) + 5)


def test_the_end_is_sent_piece_by_piece(line: Line, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trickle, "_PAUSE_MS", 1)
    line.channel.write(b"+QUEUED\r\n")

    line.channel.stretch()

    assert receive(line.far, 9) == b"+QUEUED\r\n"
    assert line.channel.unsent, "the native loop must not take the socket before the next reply"
    line.channel.write(b"reply")
    line.turn()
    assert (line.read(), line.channel.unsent) == (b"reply", 0)


def test_a_channel_that_ends_sends_the_rest_first(line: Line) -> None:
    line.channel.write(b"+QUEUED\r\n")
    line.channel.stretch()

    line.channel.close_when_sent()
    line.turn()

    assert line.read() == b"+QUEUED\r\n"
    assert line.handler.ends == ["closed here"]


def test_a_client_that_leaves_ends_the_thread(line: Line) -> None:
    line.channel.write(bytes(1 << 21))
    line.channel.stretch()

    line.far.close()
    line.turn()

    assert len(line.handler.ends) == 1
