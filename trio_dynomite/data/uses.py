"""Which elements of a collection a command or an effect will read, so that a store on disk can fetch them.

A use is only a forecast. It may name too much or too little, and that changes no result.
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple, TypeAlias

from trio_dynomite.data.effect import FIELDS, PATCH, Flat
from trio_dynomite.data.elements import ACTS, elements_of


class Span(NamedTuple):
    """Indexes of a list, including both ends. Negative ones count from the right."""

    first: int
    last: int


class Pop(NamedTuple):
    """Elements that are taken from an end of a list."""

    number: int
    is_left: bool


Use: TypeAlias = list[bytes] | Span | Pop
"""A list has fields or members."""
Uses: TypeAlias = Iterable[tuple[bytes, Use]]
"""Each with its key."""


def uses_of_effects(effects: Flat) -> Iterator[tuple[bytes, Use]]:
    """Iterate over what merging these effects reads."""
    for kind, _, key, _, payload, _ in zip(*[iter(effects)] * FIELDS, strict=True):
        if kind in ACTS:
            yield key, elements_of(kind, payload)
        elif kind == PATCH and payload[1] == b"pop":
            yield key, Pop(payload[3], bool(payload[2]))
