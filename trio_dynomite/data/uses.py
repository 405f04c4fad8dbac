"""Which elements of a collection a command or an effect will read, so that a store on disk can fetch them.

A use is only a forecast. It may name too much or too little, and that changes no result.
"""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from trio_dynomite.data.effect import FIELDS, PATCH, PUT, Flat
from trio_dynomite.data.elements import ACTS, elements_of
from trio_dynomite.data.entry_id import decode


class Span(NamedTuple):
    """Indexes of a list or string, or ranks of a sorted set; both ends count. Negative: from the right."""

    first: int
    last: int

    def within(self, size: int) -> range:
        """Return the indexes in a collection of this size."""
        first, last = (index + size if index < 0 else index for index in self)
        return range(min(max(first, 0), size), min(last + 1, size))


class Pop(NamedTuple):
    """Elements that are taken from an end of a list."""

    number: int
    is_left: bool


class Places(NamedTuple):
    """So many fields or members from the cursor of a scan on."""

    cursor: int
    number: int


class Scores(NamedTuple):
    """The ranks of two scores, and so many members with low <= score < high."""

    low: float
    high: float
    number: int


class Ids(NamedTuple):
    """So many entries of a stream from one end of a range of ids, which includes both."""

    first: int
    last: int
    number: int
    reverse: bool = False


class Undelivered(NamedTuple):
    """So many entries of a stream after the last one that a consumer group has got."""

    group: bytes
    number: int


class Draws(NamedTuple):
    """So many fields or members by chance."""

    number: int


class Search(NamedTuple):
    """The elements of a list from one end, up to so many that equal `element`, and at most `within`."""

    element: bytes
    number: int
    is_backwards: bool
    within: int
    shifts: bool
    """Whether elements are then inserted or removed there."""


class Shift(NamedTuple):
    """The elements of a list that move if some are inserted or removed at these indexes."""

    indexes: list[int]


class Every:
    """All elements, of any type. Collections that share one of these are intersected: the smallest is walked,
    and its members are looked up in the others."""


class Guess(NamedTuple):
    """Anything, as for a script. The words may be fields or members."""

    words: list[bytes]


class Excess(NamedTuple):
    """The first entries of a stream, so that `length` are left."""

    length: int


class AtOnce(NamedTuple):
    """A use whose elements the command needs in one turn, however many they are.

    `Every`, `Excess` and lists are always such uses. Long replies are not: they are read in pages."""

    use: Use
    removes: bool = False
    """Whether members of a sorted set are removed, which also reads their cells."""


ALL = 1 << 60
"""The number for a use without a limit."""
type Use = (
    list[bytes]
    | Span
    | Pop
    | Places
    | Scores
    | Ids
    | Undelivered
    | Draws
    | Search
    | Shift
    | Every
    | Guess
    | Excess
    | AtOnce
)
"""A list has fields or members."""
type Uses = Iterable[tuple[bytes, Use]]
"""Each with its key."""


def plain(use: Use) -> Use:
    """Return a use without `AtOnce`."""
    return use.use if type(use) is AtOnce else use


def elements_used(use: Use, size: int) -> int:
    """Estimate how many elements of a collection of this size a use takes."""
    match use := plain(use):
        case list():
            return len(use)
        case Span():
            return len(use.within(size))
        case Pop() | Places() | Scores() | Ids() | Undelivered() | Draws() | Search():
            return min(use.number, size)
        case Every():
            return size
        case _:
            return 1


def uses_of_effects(effects: Flat) -> Iterator[tuple[bytes, Use]]:
    """Iterate over what merging these effects reads."""
    replaced = None
    for kind, _, key, _, payload, _ in zip(*[iter(effects)] * FIELDS, strict=True):
        if kind == PUT:
            replaced = key
        elif kind in ACTS and key != replaced:
            yield key, elements_of(kind, payload)
        elif kind == PATCH and payload[1] in (b"append", b"setrange") and key != replaced:
            yield key, Span(-1, -1) if payload[1] == b"append" else Span(payload[2], payload[2])
        elif kind == PATCH and payload[1] == b"pop":
            yield key, Pop(payload[3], bool(payload[2]))
        elif kind == PATCH and payload[1] in (b"insert", b"remove"):
            yield key, AtOnce(Shift([payload[2]] if payload[1] == b"insert" else payload[2]))
        elif kind == PATCH and payload[1] == b"trim":
            yield key, AtOnce(Ids(0, decode(payload[2]), ALL))
