"""Replace the keys of a request in a numbered database by names (`data/databases.py`), before it is routed.

Commands see names only. They need the database only where a reply contains a key (`key_of`).
"""

from collections.abc import Callable, Sequence

from trio_dynomite.commands.keys.keys import copy_options, move
from trio_dynomite.commands.keys.sort_options import patterns
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.spec import spec as make_spec
from trio_dynomite.data.databases import MARK, name_of

NumberOf = Callable[[bytes], int]
"""Return the database that an argument names. Raises CommandError if it may not be used."""

MOVE = make_spec("\0move", 3, "write fast", "", move, keys=(1, 2, 1))
"""MOVE as nodes send it to each other: with a name for source and target."""
_SORTS = frozenset(["sort", "sort_ro"])


class _Word(bytes):
    """An argument with an identity: equal arguments can be told apart."""


def named(
    spec: CommandSpec, args: list[bytes], database: int, number_of: NumberOf
) -> tuple[CommandSpec, list[bytes]]:
    """A request in `database`, with names in the places of its keys. Raises CommandError."""
    if spec.name == "copy":
        replace, number = copy_options(args[3:], number_of)
        target = name_of(database if number is None else number, args[2])
        return spec, [args[0], name_of(database, args[1]), target, *[b"REPLACE"] * replace]
    if spec.name == "move":
        names = (name_of(number, args[1]) for number in (database, number_of(args[2])))
        return MOVE, [MOVE.name.encode(), *names]
    if not database and max(args) < MARK:
        return spec, args
    places = _places(spec, args)
    return spec, [name_of(database, arg) if at in places else arg for at, arg in enumerate(args)]


def _places(spec: CommandSpec, args: list[bytes]) -> set[int]:
    """Return the indexes of the arguments that are keys or patterns of keys."""
    words: Sequence[bytes] = [_Word(arg) for arg in args]
    keys = spec.keys([*words])
    if spec.name in _SORTS:
        keys += [pattern for _, pattern in patterns([*words])]
    found = set(map(id, keys))
    return {at for at, word in enumerate(words) if id(word) in found}
