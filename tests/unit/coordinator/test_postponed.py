"""Which postponed reads of a client are sent again."""

import pytest
from attrs import define

from trio_dynomite.coordinator.requests.postponed import HELD_BYTES, Postponed


@define(eq=False)
class Read:
    order: int
    replica_set: str
    waiter: str
    sent: list

    def start_again(self, *, is_wanted):
        self.sent.append(self.waiter)


def with_reads(held: int) -> tuple[Postponed, list]:
    postponed, sent = Postponed(lambda: None), []
    postponed.hold("last", held)
    for order, name in [(2, "b1"), (0, "a1"), (1, "a2")]:
        postponed.add(Read(order, name[0], name, sent))
    return postponed, sent


def test_reads_go_in_their_order() -> None:
    postponed, sent = with_reads(HELD_BYTES)

    postponed.submit((), are_wanted=True)

    assert sent == ["a1", "a2", "b1"]
    assert not postponed.is_full


@pytest.mark.parametrize(
    ("behind", "expected"), [("a2 b1", ["a1"]), ("a1 a2", ["b1"]), ("a1 a2 b1", []), ("a1 b1", [])]
)
def test_held_replies_hold_back_all_reads_that_they_do_not_wait_for(behind, expected) -> None:
    postponed, sent = with_reads(HELD_BYTES + 1)

    postponed.submit(behind.split(), are_wanted=True)

    assert sent == expected


def test_bytes_count_until_their_place_has_left() -> None:
    postponed = Postponed(lambda: None)
    for place in ("first", "second", "second"):
        postponed.hold(place, HELD_BYTES)

    postponed.release("first")
    assert postponed.is_full
    postponed.release("second")
    assert not postponed.is_full
