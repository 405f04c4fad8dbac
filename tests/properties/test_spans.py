"""Spans behave like sets of positions."""

from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.topology.spans import are_covered, common, spans_of, union

positions = st.sets(st.integers(0, 12))


@given(positions, positions, positions)
def test_span_operations_match_set_operations(one: set[int], two: set[int], three: set[int]) -> None:
    assert {number for first, last in spans_of(one) for number in range(first, last + 1)} == one
    assert spans_of([*one, *one]) == union([(number, number) for number in one])
    assert union(spans_of(one) + spans_of(two)) == spans_of(one | two)
    assert common(spans_of(one), spans_of(two)) == spans_of(one & two)
    assert are_covered(spans_of(one), [spans_of(two), spans_of(three)]) == (one <= two | three)
