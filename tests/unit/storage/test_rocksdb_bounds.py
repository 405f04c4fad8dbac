"""A forecast takes steps in proportion to its uses, and a walk holds a bounded number of bytes."""

import sys

from trio_dynomite.data.cells import SORTED_SET, PythonCells
from trio_dynomite.data.uses import ALL, AtOnce, Every, Places, Span
from trio_dynomite.storage.rocksdb.bodies import used_of


def lines_of(function, *args) -> int:
    """How many lines of Python a call runs."""
    lines, former = 0, sys.gettrace()

    def count(frame, event, argument):
        nonlocal lines
        lines += event == "line"
        return count

    sys.settrace(count)
    try:
        function(*args)
    finally:
        sys.settrace(former)
    return lines


def test_twice_as_many_uses_of_whole_bodies_take_twice_as_many_steps():
    large = {b"k": PythonCells(SORTED_SET)}
    few, many = (lines_of(used_of, large, [(b"k", Every()) for _ in range(count)]) for count in (200, 400))
    assert many <= 2 * few


def test_only_a_sorted_set_that_is_intersected_has_its_cells_read():
    alone, intersected, shared = PythonCells(SORTED_SET), PythonCells(SORTED_SET), Every()
    uses = [(b"alone", Every()), (b"intersected", shared), (b"small", shared)]

    assert used_of({b"alone": alone, b"intersected": intersected}, iter(uses)) == [
        (alone, AtOnce(Span(0, -1))),
        (intersected, AtOnce(Span(0, -1))),
        (intersected, AtOnce(Places(0, ALL))),
    ]
