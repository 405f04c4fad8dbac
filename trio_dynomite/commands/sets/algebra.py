"""Intersections, unions and differences of sets: SINTER, SUNION, SDIFF, their STORE forms, SINTERCARD.

An absent key is an empty set. An intersection iterates over the smallest set and looks its members up in the
others. A difference iterates, for each set to subtract, over the smaller of that set and the rest. A stored
result replaces a value of any type; an empty result deletes the key.
"""

from collections.abc import Callable, Iterable
from itertools import islice

from trio_dynomite.commands.keyspace import Keyspace, Set, delete_key
from trio_dynomite.commands.numeric import bounded_argument
from trio_dynomite.commands.refusals import SYNTAX
from trio_dynomite.commands.sets.intsets import listed
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import ZERO, bulk, integer, set_of

_FILTERS_MAX = 100
"""Each filter calls the one before it, so a chain of all could overflow the stack of the process."""


def sinter(ks: Keyspace, args: list[bytes]) -> bytes:
    """SINTER key [key ...]."""
    return _reply(ks, _common(ks, args[1:]))


def sunion(ks: Keyspace, args: list[bytes]) -> bytes:
    """SUNION key [key ...]."""
    return _reply(ks, _united(ks, args[1:]))


def sdiff(ks: Keyspace, args: list[bytes]) -> bytes:
    """SDIFF key [key ...]: the members of the first that no other has."""
    return _reply(ks, _left(ks, args[1:]))


def sinterstore(ks: Keyspace, args: list[bytes]) -> bytes:
    """SINTERSTORE destination key [key ...]: how many members were stored."""
    return _store(ks, args, _common, "sinterstore")


def sunionstore(ks: Keyspace, args: list[bytes]) -> bytes:
    """SUNIONSTORE destination key [key ...]: how many members were stored."""
    return _store(ks, args, _united, "sunionstore")


def sdiffstore(ks: Keyspace, args: list[bytes]) -> bytes:
    """SDIFFSTORE destination key [key ...]: how many members were stored."""
    return _store(ks, args, _left, "sdiffstore")


def sintercard(ks: Keyspace, args: list[bytes]) -> bytes:
    """SINTERCARD numkeys key [key ...] [LIMIT limit]: how many members all have, counted up to `limit`."""
    number = bounded_argument(args[1], "ERR numkeys should be greater than 0", 1)
    if number > len(args) - 2:
        raise CommandError("ERR Number of keys can't be greater than number of args")
    limit = _limit(args[2 + number :])
    members = _common(ks, args[2 : 2 + number])
    return integer(sum(1 for _ in islice(members, limit or None)))


def _limit(options: list[bytes]) -> int:
    """Return the last LIMIT among the options; 0: none."""
    limit = 0
    rest = iter(options)
    for word in rest:
        value = next(rest, None)
        if word.upper() != b"LIMIT" or value is None:
            raise CommandError(SYNTAX)
        limit = bounded_argument(value, "ERR LIMIT can't be negative", 0)
    return limit


def _views(ks: Keyspace, keys: list[bytes]) -> list[Set]:
    """Return each set once: naming it again changes no union or intersection."""
    return [*{key: ks.set_at(key) for key in keys}.values()]


def _common(ks: Keyspace, keys: list[bytes]) -> Iterable[bytes]:
    """Iterate over the members that all sets have."""
    smallest, *others = sorted(_views(ks, keys), key=len)
    members: Iterable[bytes] = smallest
    for count, other in enumerate(others, 1):
        members = filter(other.__contains__, members)
        if not count % _FILTERS_MAX:
            members = list(members)
    return members


def _united(ks: Keyspace, keys: list[bytes]) -> Iterable[bytes]:
    return set[bytes]().union(*_views(ks, keys))


def _left(ks: Keyspace, keys: list[bytes]) -> Iterable[bytes]:
    first, others = ks.set_at(keys[0]), _views(ks, keys[1:])
    members = set(first)
    for other in others:
        if len(other) < len(members):
            members.difference_update(other)
        else:
            members = {member for member in members if member not in other}
    return members


def _reply(ks: Keyspace, members: Iterable[bytes]) -> bytes:
    return set_of([bulk(member) for member in listed([*members])], ks.resp)


def _store(
    ks: Keyspace, args: list[bytes], operation: Callable[[Keyspace, list[bytes]], Iterable[bytes]], event: str
) -> bytes:
    target = args[1]
    # A list, because the destination may be one of the sources.
    members = list(operation(ks, args[2:]))
    if not members:
        delete_key(ks, target)
        return ZERO
    ks.check_copy(len(members), sum(map(len, members)))
    with ks.replacing(target):
        ks.set_at(target).add(members)
    if ks.wants_events:
        ks.event(event, target)
    return integer(len(members))
