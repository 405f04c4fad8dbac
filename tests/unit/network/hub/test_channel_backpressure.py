"""A client that sends and never reads costs a bounded amount, and goes on when it reads."""

import socket
from random import Random

import pytest

from tests.unit.network.hub.lines import PIECE, make_line


@pytest.mark.parametrize("echo", [1, 4, 40])
def test_a_peer_that_never_reads_is_not_read_from_beyond_output_max(echo: int) -> None:
    line = make_line(output_max=1 << 20, echo=echo)
    sent = 0
    for _ in range(200):
        sent += line.send(b"x" * PIECE)
        line.turn()
        assert line.channel.unsent <= (1 << 20) + echo * PIECE

    found = 0
    while found < echo * sent:
        found += len(piece := line.read())
        line.turn()
        assert piece or line.channel.unsent or len(line.handler.got) < sent, "it goes on when it is read from"
    assert len(line.handler.got) == sent
    line.hub.close()
    line.far.close()


@pytest.mark.parametrize("ends", [False, True])
def test_a_client_that_reads_only_after_sending_all_gets_every_reply_in_order(ends: bool) -> None:
    line, data, found = make_line(output_max=1 << 18, echo=1), Random(1).randbytes(6 << 20), bytearray()
    line.channel.spool_max, rest = 8 << 20, memoryview(data)
    line.channel.answers_first = lambda: line.channel.close_when_sent() or True
    for _ in range(1000):
        rest = rest[line.send(rest) :] if rest else rest
        line.turn()
    assert not rest
    assert line.channel.unsent < 1 << 19
    if ends:
        line.far.shutdown(socket.SHUT_WR)
        line.turn()

    for _ in range(1000):
        found += line.read()
        line.turn()

    assert (found == data, line.channel.traffic.received) == (True, len(data))
    assert not line.hub.turn() or ends
    line.hub.close()
    line.far.close()


def test_input_beyond_the_spool_waits_in_the_socket() -> None:
    line = make_line(output_max=1 << 18, echo=1)
    line.channel.spool_max = 1 << 20
    for _ in range(200):
        line.send(bytes(PIECE))
        line.turn()

    assert 1 << 20 <= len(line.channel.spool) < (1 << 20) + PIECE
    assert (line.send(b"more"), line.hub.turn()) == (0, False)
    line.hub.close()
    line.far.close()


@pytest.mark.parametrize(("size", "times"), [(1000, 0), (1001, 1), (50_000, 1)])
def test_handler_hears_of_room_also_if_the_socket_takes_all_at_once(size: int, times: int) -> None:
    line = make_line(output_max=1000)

    line.channel.write(bytes(size))
    line.turn(2)

    assert (len(line.read()), line.handler.times_drained) == (size, times)
    line.hub.close()
    line.far.close()
