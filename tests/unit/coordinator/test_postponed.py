"""How many requests of a client may be under way whose replies can be large."""

import pytest

from trio_dynomite.coordinator.requests.postponed import HELD_BYTES, Postponed
from trio_dynomite.protocol.window import NARROW, WIDE


def room_of(postponed: Postponed, reply: bytes) -> int:
    """Fill the window, answer each request with `reply`, and return their number."""
    count = 0
    while not postponed.is_full:
        postponed.note_unlimited()
        count += 1
    postponed.release(reply * count, are_all=True)
    return count


def test_window_is_wide_only_while_replies_are_short() -> None:
    postponed, short, long = Postponed(lambda: None), bytes(4000), bytes(5000)

    rooms = [room_of(postponed, reply) for reply in (long, short, short, long, long)]

    assert rooms == [NARROW, NARROW, WIDE, WIDE, NARROW]


def test_few_short_replies_do_not_widen_it() -> None:
    postponed = Postponed(lambda: None)
    postponed.note_unlimited()
    postponed.release(b"+OK\r\n", are_all=True)

    assert room_of(postponed, b"") == NARROW


@pytest.mark.parametrize(
    ("held", "waits_for_write", "expected"), [(0, True, [0, 1, 2]), (1, False, [0]), (1, True, [])]
)
def test_held_replies_hold_back_all_reads_that_they_do_not_wait_for(held, waits_for_write, expected) -> None:
    postponed, sent = Postponed(lambda: None), []
    postponed.hold(bytes(HELD_BYTES + held))
    for order in (2, 0, 1):
        postponed.add(order, None, lambda order=order: sent.append(order))

    postponed.submit(waits_for_write=waits_for_write)

    assert sent == expected
