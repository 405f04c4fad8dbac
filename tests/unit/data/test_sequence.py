"""What the operations on a list cost, and that they can be taken back."""

from itertools import combinations

from trio_dynomite.data.inverses import Replaced
from trio_dynomite.data.record import with_body
from trio_dynomite.data.sequence import ListBody
from trio_dynomite.data.sized import SizedSequence


class NeverCleared(SizedSequence):
    def clear(self) -> None:
        raise AssertionError("the whole list is written again")


def test_removing_a_few_elements_near_the_ends_leaves_the_others_alone() -> None:
    body = ListBody()
    body.items = NeverCleared([b"%d" % number for number in range(100)])
    body.apply([b"remove", [0, 2, 98]])
    assert body.slice(0, 2) + body.slice(95, 97) == [b"1", b"3", b"97", b"99"]


def test_every_removal_from_a_list_can_be_undone() -> None:
    elements = [b"v" * number for number in range(7)]
    for count in range(1, 7):
        for indexes in combinations(range(7), count):
            body = ListBody()
            body.items.extend(elements)
            replaced = Replaced(0, with_body(1, body, 0))
            replaced.before_operation(body, [b"remove", list(indexes)])
            body.apply([b"remove", list(indexes)])
            assert list(body.items) == [one for one in elements if len(one) not in indexes]
            replaced.inverses[0]()
            assert (list(body.items), body.items.live_size) == (elements, 21)
