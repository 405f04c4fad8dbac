"""Channels over real sockets: order, backpressure, and one notification at the end."""

from collections.abc import Iterator

import pytest

from tests.unit.network.hub.lines import Line, make_line


@pytest.fixture
def line() -> Iterator[Line]:
    line = make_line()
    yield line
    line.hub.close()
    line.far.close()


def test_channel_sends_and_receives_bytes(line: Line) -> None:
    line.send(b"hello")
    line.turn()
    line.channel.write(b"a")
    line.channel.write(b"b")
    assert line.read() == b"", "nothing leaves before the turn ends"
    line.turn()

    assert line.handler.got == b"hello"
    assert line.read() == b"ab"
    assert line.channel.unsent == 0


def test_unsent_bytes_follow_in_order(line: Line) -> None:
    data = b"".join([b"%07d\n" % number for number in range(500_000)])
    line.channel.write(data)
    line.turn()
    assert 0 < line.channel.unsent < len(data)
    line.turn()
    assert line.channel.room_made == 0, "the other side takes nothing"
    line.channel.write(b"the end")
    found = b""
    for _ in range(500):
        found += line.read()
        line.turn()

    assert found == data + b"the end"
    assert line.channel.unsent == 0
    assert line.channel.room_made > 0


def test_send_ahead_overtakes_queued_output_but_never_splits_a_frame(line: Line) -> None:
    long = bytes(4_000_000)
    line.channel.write(long)
    line.channel.send_ahead(b"first")
    assert line.read() == b"first"
    line.turn()
    found = line.read()
    line.channel.send_ahead(b"second")
    more = line.read()
    assert more
    found += more
    while line.channel.unsent:
        line.turn()
        found += line.read()

    assert found == long


def test_a_held_channel_is_not_read_until_it_is_let_go(line: Line) -> None:
    line.channel.hold(True)
    line.send(b"hello")
    line.turn(3)
    assert line.handler.got == b""
    line.channel.hold(False)
    line.turn()

    assert line.handler.got == b"hello"


def test_unread_large_reply_pauses_reading_from_the_peer(line: Line) -> None:
    line.channel.write(b"x" * (4 << 20))
    line.turn()
    line.send(b"more")
    line.turn(3)
    assert line.handler.got == b""
    for _ in range(200):
        line.read()
        line.turn()

    assert line.handler.got == b"more"
    assert line.handler.times_drained == 1


def test_a_channel_reports_that_the_other_side_has_closed(line: Line) -> None:
    line.far.close()
    line.turn(3)

    assert line.handler.ends == ["closed by the other side"]
    assert line.channel.is_closed


def test_a_reset_drops_unsent_bytes_and_is_reported_once(line: Line) -> None:
    line.channel.write(b"x" * (8 << 20))
    line.turn()
    line.far.close()
    line.turn(3)

    assert len(line.handler.ends) == 1
    assert line.channel.unsent == 0


def test_a_reset_is_reported_while_the_channel_is_held(line: Line) -> None:
    line.channel.hold(True)
    line.far.close()
    line.turn(3)

    assert line.handler.ends == ["connection lost"]


def test_closing_twice_notifies_once_and_sends_nothing_more(line: Line) -> None:
    line.channel.write(b"unsent")
    line.channel.close("enough")
    line.channel.close("again")
    line.channel.write(b"late")
    line.channel.hold(False)
    line.channel.close_when_sent()
    line.turn(2)

    assert line.handler.ends == ["enough"]
    assert line.read() == b""
    assert line.is_at_an_end()


def test_close_when_sent_sends_everything_first(line: Line) -> None:
    data = b"y" * (4 << 20)
    line.channel.write(data)
    line.channel.close_when_sent()
    found = b""
    for _ in range(500):
        line.turn()
        found += line.read()

    assert len(found) == len(data)
    assert line.handler.ends == ["closed here"]


def test_close_when_sent_with_nothing_unsent_closes_now(line: Line) -> None:
    line.channel.close_when_sent()

    assert line.handler.ends == ["closed here"]


def test_handler_that_closes_gets_no_more_bytes(line: Line) -> None:
    line.handler.received = lambda data: line.channel.close("seen enough")  # type: ignore[method-assign]
    line.send(b"hello")
    line.turn(3)

    assert line.handler.ends == ["seen enough"]


def test_closing_the_hub_closes_every_channel_once(line: Line) -> None:
    line.hub.close()

    assert len(line.handler.ends) == 1
    assert line.is_at_an_end()


def test_marked_bytes_are_read_apart_from_later_ones(line: Line) -> None:
    line.send(b"early")
    line.channel.mark()
    line.send(b"late")
    assert line.channel.marked == 5

    line.turn()
    assert (line.handler.got, line.channel.marked) == (b"early", 0)
    line.turn()
    assert line.handler.got == b"earlylate"
