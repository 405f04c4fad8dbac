"""The native core encodes, decodes and removes many cells on disk as Python does."""

import struct
from contextlib import suppress
from math import inf

import msgspec
from hypothesis import given
from hypothesis import strategies as st

from tests.stored_cells import InPython, sign_of
from trio_dynomite.data.cells import HASH, SORTED_SET, score_of
from trio_dynomite.data.codec import encode_record, sortable
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.record import VALUE
from trio_dynomite.native import stored
from trio_dynomite.native.cells import NativeCells

CELLS, SCORES = b"B12345678c", b"B12345678s"
stamps = st.integers(1, (1 << 96) - 1)
counts = st.none() | st.tuples(st.tuples(stamps, st.integers(1, 9), st.integers(-99, 99)))
expiries = st.just((0, 0)) | st.tuples(stamps, st.integers(0, 1 << 50))
scores = st.floats(allow_nan=False) | st.sampled_from([0.0, -0.0, inf, 3.0, 0])


@st.composite
def bodies(draw):
    kind = draw(st.sampled_from([HASH, SORTED_SET]))
    values, dates = (st.binary(), expiries) if kind == HASH else (scores, st.just((0, 0)))
    live = st.builds(
        lambda stamp, value, date, count: (stamp, value, *date, count), stamps, values, dates, counts
    )
    dead = st.builds(lambda stamp: (stamp, None, 0, 0, None), stamps)
    return kind, draw(st.dictionaries(st.binary(max_size=20), live | dead, max_size=12))


@given(bodies(), stamps)
def test_both_find_the_same_pairs_cells_and_tombstones(body, stamp):
    kind, cells = body
    native = NativeCells(kind)
    for element, cell in cells.items():
        native.put(element, cell)
    keys, values = InPython.cell_keys(CELLS, cells), [*map(encode_record, cells.values())]
    pairs = [*zip(keys, values, strict=True)]

    assert stored.cell_keys(CELLS, cells) == keys
    assert stored.stored_cells(CELLS, native) == dict(pairs)
    assert repr(stored.cells_in(CELLS, pairs)) == repr(InPython.cells_in(CELLS, pairs))
    arguments = keys * 2, [*values, None, *values[1:]][: 2 * len(keys)], stamp, SCORES * (kind == SORTED_SET)
    found, expected = stored.burial(*arguments), InPython.burial(*arguments)
    assert (found[:2], found[3], (found[2] - expected[2]) & SUM_MASK) == (expected[:2], expected[3], 0)
    if kind == SORTED_SET:
        live = [(score_of(cell), member) for member, cell in cells.items() if cell[VALUE] is not None]
        order = {SCORES + sortable(score) + member: sign_of(score) for score, member in live}
        assert stored.stored_scores(SCORES, native) == order
        assert repr(stored.scores_in(SCORES, order.items())) == repr(
            InPython.scores_in(SCORES, order.items())
        )


@given(st.binary(max_size=30), st.sampled_from([b"", b"b", b"f", b"-", b"x"]), st.binary(max_size=24))
def test_damaged_pairs_raise_errors_or_are_read_within_their_bytes(key, letter, rest):
    pairs = [(key, letter + rest)]
    for read in (
        lambda: stored.cells_in(CELLS, pairs),
        lambda: stored.scores_in(SCORES, pairs),
        lambda: stored.burial([key], [letter + rest], 1 << 95, SCORES)[:1],
    ):
        with suppress(ValueError, TypeError, IndexError, OverflowError, struct.error, msgspec.DecodeError):
            assert len(read()) == 1
