"""The elements that commands on lists read (`commands/uses.py`)."""

from trio_dynomite.commands.lists.search import lpos_options
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.options import mpop_arguments
from trio_dynomite.commands.spec import UsesOf
from trio_dynomite.commands.uses import span
from trio_dynomite.data.uses import ALL, Pop, Search, Span, Uses


def pop(*, is_left: bool) -> UsesOf:
    """One end of a list."""
    return lambda args: [(args[1], Pop(integer_argument(args[2]) if len(args) > 2 else 1, is_left))]


def pop_of_any(*, is_left: bool) -> UsesOf:
    """One end of each list before the timeout."""
    return lambda args: [(key, Pop(1, is_left)) for key in args[1:-1]]


def mpop(args: list[bytes], at: int) -> Uses:
    """For a command with the number of its keys at `at`."""
    keys, is_left, count = mpop_arguments(args, at, b"LEFT", b"RIGHT")
    return [(key, Pop(count, is_left)) for key in keys]


def lpos(args: list[bytes]) -> Uses:
    """The search of LPOS."""
    wanted = lpos_options(args)
    return [
        (args[1], Search(args[2], wanted.most or ALL, wanted.rank < 0, wanted.within or ALL, shifts=False))
    ]


def lrem(args: list[bytes]) -> Uses:
    """The search of LREM."""
    count = integer_argument(args[2])
    return [(args[1], Search(args[3], abs(count) or ALL, count < 0, ALL, shifts=True))]


def move(args: list[bytes]) -> Uses:
    """The end of the source that an argument names."""
    return [(args[1], Pop(1, args[3].upper() == b"LEFT"))]


def trim(args: list[bytes]) -> Uses:
    """What LTRIM removes, which an undo must keep. A list that is capped at a length usually loses one."""
    start, stop = integer_argument(args[2]), integer_argument(args[3])
    left = Pop(start, is_left=True) if start >= 0 else Span(0, 0)
    right = Pop(-stop - 1, is_left=False) if stop < 0 else Span(-1, -1)
    return [(args[1], left), (args[1], right)]


def index(args: list[bytes]) -> Uses:
    """The element at an index."""
    return [(args[1], span(args[2], args[2]))]


def linsert(args: list[bytes]) -> Uses:
    """The search for the pivot."""
    return [(args[1], Search(args[3], 1, is_backwards=False, within=ALL, shifts=True))]
