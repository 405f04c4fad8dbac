"""A forecast takes steps in proportion to its uses, and a walk holds a bounded number of bytes."""

import gc
import sys
from contextlib import closing
from itertools import chain

import pytest

from trio_dynomite.data.cells import SORTED_SET, PythonCells
from trio_dynomite.data.uses import ALL, AtOnce, Every, Places, Span
from trio_dynomite.storage.rocksdb import disk
from trio_dynomite.storage.rocksdb.bodies import used_of
from trio_dynomite.storage.rocksdb.opening import Tuning, open_database


def lines_of(function, *args) -> int:
    """How many lines of Python a call runs."""
    lines, former = 0, sys.gettrace()

    def count(frame, event, argument):
        nonlocal lines
        lines += event == "line"
        return count

    gc.disable()  # its callbacks and finalizers would count
    sys.settrace(count)
    try:
        function(*args)
    finally:
        sys.settrace(former)
        gc.enable()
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


@pytest.mark.parametrize("reverse", [False, True])
@pytest.mark.parametrize("has_pending", [False, True])
def test_long_values_among_short_ones_end_a_chunk(tmp_path, monkeypatch, reverse, has_pending):
    monkeypatch.setattr(disk, "CHUNK_BYTES", 20_000)
    values = {b"k%04d" % at: bytes(5000 if 400 <= at < 600 and at % 2 else 1) for at in range(1000)}
    with closing(disk.Disk(open_database(str(tmp_path), Tuning()), Tuning())) as database:
        area = database.area(b"k")
        area.put_all(values)
        database.commit()
        changes = {b"k0450": b"new", b"k0999": b"new"} if has_pending else {}
        area.put_all(changes)

        chunks = [*area.chunks(reverse=reverse)]

    assert [*chain.from_iterable(chunks)] == sorted((values | changes).items(), reverse=reverse)
    assert max([sum([len(value) for _, value in chunk]) for chunk in chunks]) < 20_000 + 5000
