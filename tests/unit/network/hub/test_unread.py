"""The replies that all clients together have not read, over real sockets."""

from collections.abc import Iterator

import pytest

from tests.unit.network.hub.lines import Line, make_line
from trio_dynomite.network.hub.unread import CROWDED_BYTES, Unread

MB = 1 << 20
EACH = 4 * MB


@pytest.fixture
def lines() -> Iterator[list[Line]]:
    lines = [make_line(EACH) for _ in range(4)]
    yield lines
    for line in lines:
        line.hub.close()
        line.far.close()


def share(lines: list[Line], all_max: int) -> list[int | str]:
    """Let the lines count together. The list gets what the node is told."""
    told: list[int | str] = []
    unread = Unread(EACH, lambda: all_max, told.append, lambda: told.append("aborted"))
    for line in lines:
        line.channel.unread, line.channel.spool_max = unread, MB
    return told


def fall_behind(line: Line, size: int) -> None:
    line.channel.write(bytes(size))
    line.turn()


def catch_up(line: Line) -> None:
    while line.channel.unsent:
        line.read()
        line.turn()


def test_each_client_has_little_room_while_several_are_behind(lines: list[Line]) -> None:
    told, first = share(lines, 100 * MB), lines[0]
    for line in lines[:2]:
        assert not told
        fall_behind(line, EACH)
    assert told == [CROWDED_BYTES]

    first.send(b"request")
    first.turn(2)
    assert (first.handler.got, first.channel.spool) == (b"", b"request"), "its client can go on sending"

    catch_up(first)
    first.turn(2)
    assert first.handler.got == b"request"
    assert told == [CROWDED_BYTES, EACH]


def test_a_client_that_leaves_makes_room(lines: list[Line]) -> None:
    told = share(lines, 100 * MB)
    for line in lines[:2]:
        fall_behind(line, EACH)

    lines[1].channel.close()

    assert told == [CROWDED_BYTES, EACH]


def test_the_client_that_is_behind_for_longest_is_closed_but_never_for_one_long_reply(lines) -> None:
    told = share(lines, 6 * MB)
    fall_behind(lines[0], EACH)
    fall_behind(lines[1], 20 * MB)
    assert "aborted" not in told

    fall_behind(lines[2], EACH)

    assert [bool(line.handler.ends) for line in lines] == [True, False, False, False]
    assert told.count("aborted") == 1
