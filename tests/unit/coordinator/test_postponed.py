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


def test_window_widens_as_far_as_its_replies_have_room() -> None:
    postponed, short, long, huge = Postponed(lambda: None), bytes(4000), bytes(1 << 19), bytes(5 << 20)

    rooms = [room_of(postponed, reply) for reply in (short, short, long, huge, short, short, short)]

    assert rooms == [NARROW, 32, WIDE, 8, 1, 8, WIDE]


def test_few_short_replies_widen_it_little() -> None:
    postponed = Postponed(lambda: None)
    postponed.note_unlimited()
    postponed.release(b"+OK\r\n", are_all=True)

    assert room_of(postponed, b"") == 8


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
