"""List a small set of integers in ascending order.

Redis stores such a set as a sorted array, its intset. It does not promise that order, but programs depend on
it. Here only the replies are sorted.
"""

from trio_dynomite.commands.keyspace import Set
from trio_dynomite.commands.numeric import parse_int64

INTSET_MAX = 512
"""The default of `set-max-intset-entries`."""


def is_intset(members: Set | list[bytes]) -> bool:
    """Whether Redis would store these members as an intset."""
    return len(members) <= INTSET_MAX and None not in map(parse_int64, members)


def listed(members: list[bytes]) -> list[bytes]:
    """Return the members of a set in the order in which a reply has them."""
    return sorted(members, key=int) if is_intset(members) else members
