"""Spans: sets of positions. Unlike replica sets and placements, they mean the same keys in every ring."""

from bisect import bisect_right
from collections.abc import Iterable

Spans = tuple[tuple[int, int], ...]
"""The first and last position of each stretch. Stretches are in order, and do not touch."""


def union(stretches: Iterable[tuple[int, int]]) -> Spans:
    """Return the positions that are in any of these stretches."""
    joined: list[tuple[int, int]] = []
    for first, last in sorted(stretches):
        if joined and first <= joined[-1][1] + 1:
            joined[-1] = joined[-1][0], max(last, joined[-1][1])
        else:
            joined.append((first, last))
    return tuple(joined)


def spans_of(positions: Iterable[int]) -> Spans:
    """Return these positions as spans. It takes a step for each stretch, not for each position."""
    ordered, found, at = sorted({*positions}), [], 0
    while at < len(ordered):
        # Within a stretch, a position minus its place in the list stays the same.
        end = bisect_right(range(len(ordered)), ordered[at] - at, key=lambda place: ordered[place] - place)
        found.append((ordered[at], ordered[end - 1]))
        at = end
    return tuple(found)


def common(ours: Spans, theirs: Spans) -> Spans:
    """Return the positions that are in both."""
    found, here, there = [], 0, 0
    while here < len(ours) and there < len(theirs):
        first, last = max(ours[here][0], theirs[there][0]), min(ours[here][1], theirs[there][1])
        if first <= last:
            found.append((first, last))
        if ours[here][1] == last:
            here += 1
        else:
            there += 1
    return tuple(found)


def without(spans: Spans, first: int, last: int) -> Spans:
    """Return the positions that are not in this stretch."""
    return common(spans, ((0, first - 1), (last + 1, spans[-1][1]))) if spans else ()


def are_covered(spans: Spans, others: Iterable[Spans]) -> bool:
    """Whether each position of `spans` is in one of `others`."""
    return common(spans, union([stretch for other in others for stretch in other])) == spans
