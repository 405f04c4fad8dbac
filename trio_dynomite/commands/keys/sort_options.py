"""Parse the options of SORT, in any order; of options that exclude each other the last one counts."""

from collections.abc import Callable

from attrs import define, field

from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.refusals import SYNTAX
from trio_dynomite.errors import CommandError

_ARGUMENTS = {b"LIMIT": 2, b"BY": 1, b"GET": 1, b"STORE": 1}


@define
class SortOptions:
    """The parsed options of SORT."""

    by: bytes | None = None
    """The pattern of the keys that hold the weights."""
    offset: int = 0
    count: int = -1
    """The maximum number of elements from `offset` on; negative: all."""
    gets: list[bytes] = field(factory=list)
    """The patterns of the values to return for each element; if empty, return the element."""
    descending: bool = False
    alpha: bool = False
    store: bytes | None = None

    @property
    def keeps_order(self) -> bool:
        """Whether the elements keep their own order."""
        return self.by is not None and b"*" not in self.by

    def bounds(self, size: int) -> tuple[int, int]:
        """Return the first index that LIMIT selects out of `size`, and the one after the last."""
        first = min(max(self.offset, 0), size)
        return first, size if self.count < 0 else min(first + self.count, size)

    def take(self, word: bytes, arguments: list[bytes]) -> None:
        """Store one option. Raises CommandError if it is unknown or its numbers are invalid."""
        match word:
            case b"ASC" | b"DESC":
                self.descending = word == b"DESC"
            case b"ALPHA":
                self.alpha = True
            case b"LIMIT":
                self.offset, self.count = integer_argument(arguments[0]), integer_argument(arguments[1])
            case b"BY":
                self.by = arguments[0]
            case b"GET":
                self.gets.append(arguments[0])
            case b"STORE":
                self.store = arguments[0]
            case _:
                raise CommandError(SYNTAX)


def sort_options(args: list[bytes], *, may_store: bool) -> SortOptions:
    """The options of the request `args`. Raises CommandError."""
    options = SortOptions()
    position = 2
    while position < len(args):
        word = args[position].upper()
        end = position + 1 + _ARGUMENTS.get(word, 0)
        if end > len(args) or (word == b"STORE" and not may_store):
            raise CommandError(SYNTAX)
        options.take(word, args[position + 1 : end])
        position = end
    return options


def patterns(args: list[bytes]) -> list[tuple[bytes, bytes]]:
    """Return (BY or GET, pattern) for all patterns that refer to other keys; none if the request is
    invalid."""
    try:
        options = sort_options(args, may_store=True)
    except CommandError:
        return []
    named = [(b"BY", options.by)] + [(b"GET", pattern) for pattern in options.gets]
    return [(word, pattern) for word, pattern in named if pattern is not None and b"*" in pattern]


def straying_option(
    args: list[bytes], position_of: Callable[[bytes], int], *, is_strict: bool = True
) -> bytes | None:
    """Return BY or GET if its pattern lacks the hash tag of the sorted key; None if all have it.

    `is_strict`: only a tag before the star counts, since an element can bring its own."""
    for word, pattern in patterns(args):
        before, _, after = pattern.partition(b"*")
        names = [before + element + (b"" if is_strict else after) for element in (b"0", b"1")]
        if any([position_of(name) != position_of(args[1]) for name in names]):
            return word
    return None


def sort_keys(args: list[bytes]) -> list[bytes]:
    """For `CommandSpec.keys_of`: the key to sort and, last, the one to store in when there is one."""
    store: list[bytes] = []
    position = 2
    while position < len(args):
        word = args[position].upper()
        if word == b"STORE":
            store = args[position + 1 : position + 2] or store
        position += 1 + _ARGUMENTS.get(word, 0)
    return args[1:2] + store
