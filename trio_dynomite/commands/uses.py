"""Make the `uses` of specs: the elements that commands read, if their arguments tell that (`data/uses.py`).

Options may be taken for elements, and any argument for a key. The functions raise CommandError for some
requests that are refused anyway. Those that only one family needs are in its folder.
"""

from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.scan_options import cursor_argument, scan_options
from trio_dynomite.commands.spec import UsesOf
from trio_dynomite.data.uses import ALL, AtOnce, Draws, Every, Guess, Places, Span, Use, Uses

WHOLE, UNKNOWN = Places(0, ALL), Guess([])


def elements(start: int, stop: int | None = None, step: int = 1) -> UsesOf:
    """The elements that are these arguments."""
    return lambda args: [(args[1], args[start:stop:step])]


def each(use: Use, start: int = 1, stop: int | None = None) -> UsesOf:
    """The same use of each key among these arguments."""
    return lambda args: [(key, use) for key in dict.fromkeys(args[start:stop])]


def scan(bare: bytes) -> UsesOf:
    """A page of a scan that has the option `bare`."""
    return lambda args: [(args[1], Places(cursor_argument(args[2]), scan_options(args, bare).count))]


def span(first: bytes, last: bytes) -> Span:
    """The ranks from one argument to another."""
    return Span(integer_argument(first), integer_argument(last))


def ranks(args: list[bytes]) -> Uses:
    """The ranks that follow the key."""
    return [(args[1], span(args[2], args[3]))]


def draws(args: list[bytes]) -> Uses:
    """Random elements, whose number follows the key."""
    return [(args[1], Draws(abs(integer_argument(args[2])) if len(args) > 2 else 1))]


def at_once(found: UsesOf, *, removes: bool = False) -> UsesOf:
    """The same uses, wrapped in `AtOnce`."""
    return lambda args: [(key, AtOnce(use, removes)) for key, use in found(args)]


def union(keys: list[bytes]) -> list[tuple[bytes, Use]]:
    """All elements of each key."""
    return [(key, Every()) for key in dict.fromkeys(keys)]


def intersection(keys: list[bytes]) -> list[tuple[bytes, Use]]:
    """The elements that the keys may share."""
    shared = Every()
    return [(key, shared) for key in dict.fromkeys(keys)]


def difference(keys: list[bytes]) -> list[tuple[bytes, Use]]:
    """All elements of the first key, and those that the others may share with it."""
    return union(keys[:1]) + intersection(keys)


def counted(combine: UsesOf, at: int) -> UsesOf:
    """For a command with the number of its sources at `at`."""
    return lambda args: combine(args[at + 1 : at + 1 + max(integer_argument(args[at]), 0)])


def common_count(args: list[bytes]) -> Uses:
    """The intersection, unless a LIMIT may end the count early."""
    may_end_early = len(args) > 2 + integer_argument(args[1])
    return each(UNKNOWN, 2)(args) if may_end_early else intersection(args[2:])


def byte(*, unit: int) -> UsesOf:
    """The byte at an offset, which counts `unit` for each byte."""
    return lambda args: [(args[1], Span(at := integer_argument(args[2]) // unit, at))]
