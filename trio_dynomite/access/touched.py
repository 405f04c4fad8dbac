"""Find the keys, channels and databases that a request needs permission for.

The key specifications of Valkey's command table have the positions of keys and how they are used.
"""

from collections.abc import Container, Iterator
from functools import cache
from typing import NamedTuple

from trio_dynomite.commands.key_places import keys_with_flags
from trio_dynomite.commands.numeric import parse_int64
from trio_dynomite.commands.reference import key_specs
from trio_dynomite.commands.spec import CommandSpec

READ = 1
WRITE = 2

_NEEDS = {"access": READ, "insert": WRITE, "delete": WRITE, "update": WRITE}
_OF_A_DATABASE = frozenset(["keyspace", "read", "write"])
_WITHOUT_KEY_PLACES = frozenset(["select", "cluster|getkeysinslot", "cluster|countkeysinslot"])
"""Commands that use a database, although they have neither keys nor one of these categories."""
_DEBUG_KEYS = {b"OBJECT": slice(2, 3), b"DIGEST-VALUE": slice(2, None)}
_DEBUG_DATA = frozenset([*_DEBUG_KEYS, b"POPULATE", b"DIGEST"])
"""The subcommands of DEBUG that use data."""
_CHANNELS = {
    "publish": slice(1, 2),
    "spublish": slice(1, 2),
    "subscribe": slice(1, None),
    "ssubscribe": slice(1, None),
    "psubscribe": slice(1, None),
}
"""The positions of channels. A user who may not subscribe may still unsubscribe."""


class Key(NamedTuple):
    """A key of a request."""

    name: bytes
    needs: int
    """READ, WRITE, both, or 0 if only properties of the key are read, as by TYPE and STRLEN."""


def has_keys(spec: CommandSpec) -> bool:
    """Whether requests of `spec` have keys. Channels that clients route like keys are not keys."""
    return (spec.first > 0 or spec.keys_of is not None or spec.name == "debug") and "pubsub" not in spec.flags


def has_channels(spec: CommandSpec) -> bool:
    """Whether requests of `spec` use channels."""
    return spec.name in _CHANNELS


def has_database(spec: CommandSpec) -> bool:
    """Whether `spec` accesses the data of a database."""
    return (
        has_keys(spec) or spec.name in _WITHOUT_KEY_PLACES or not _OF_A_DATABASE.isdisjoint(spec.categories)
    )


def keys(spec: CommandSpec, args: list[bytes]) -> list[Key]:
    """Return the keys of a request in order, with the access that each needs.

    A key without a specification needs full access.
    """
    if spec.name == "debug":
        return [Key(name, READ) for name in args[_DEBUG_KEYS.get(args[1].upper(), slice(0))]]
    found = [Key(name, _needs(flags)) for name, flags in keys_with_flags(spec, args)]
    # A module may not specify its keys, and PFMERGE's specifications find none if it has no sources.
    if spec.is_module or (not found and spec.keys_of is None and has_keys(spec)):
        specified = {key.name for key in found}
        found += [Key(name, READ | WRITE) for name in spec.keys(args) if name not in specified]
    return found


def needs_of_one_key(spec: CommandSpec) -> int | None:
    """Return the access that a spec with one key in a fixed position needs; None for other specs, or if it
    depends on the arguments."""
    return _needs_of_the_only_key(spec.name) if spec.has_one_key and has_keys(spec) else None


@cache
def _needs_of_the_only_key(name: str) -> int | None:
    found = key_specs(name)
    if len(found) != 1 or "variable_flags" in found[0]["flags"]:
        return None
    return _needs(found[0]["flags"])


def most_needs(spec: CommandSpec) -> int:
    """Return the access that suffices for every key of a spec, with any options."""
    found = 0
    for key_spec in key_specs(spec.name) or [{"flags": []}]:
        found |= READ | WRITE if "variable_flags" in key_spec["flags"] else _needs(key_spec["flags"])
    return found


def _needs(flags: list[str]) -> int:
    if not flags:
        return READ | WRITE
    found = 0
    for flag in flags:
        found |= _NEEDS.get(flag, 0)
    return found


def channels(spec: CommandSpec, args: list[bytes]) -> Iterator[tuple[bytes, bool]]:
    """Return the channels of a request, and whether each is a pattern."""
    place = _CHANNELS.get(spec.name)
    if place is not None:
        is_pattern = spec.name == "psubscribe"
        yield from [(channel, is_pattern) for channel in args[place]]


def refused_database(
    spec: CommandSpec, args: list[bytes], database: int, allowed: Container[int]
) -> bytes | None:
    """Return the argument that names a forbidden database, if there is any.

    The command itself rejects invalid numbers.
    """
    for word in _named_databases(spec.name, args):
        number = parse_int64(word)
        if number is not None and number not in allowed:
            return word
    if _uses_all_databases(spec, args):
        return args[0]
    if spec.name in ("select", "swapdb") or (spec.name == "debug" and args[1].upper() not in _DEBUG_DATA):
        return None
    return None if database in allowed else args[0]


def _uses_all_databases(spec: CommandSpec, args: list[bytes]) -> bool:
    if spec.is_module:
        # A storage server has all databases in one, so a module's search finds the keys of all.
        return not spec.keys(args)
    return spec.name == "flushall" or (spec.name == "debug" and args[1].upper() == b"DIGEST")


def _named_databases(name: str, args: list[bytes]) -> list[bytes]:
    match name:
        case "select":
            return args[1:2]
        case "move":
            return args[2:3]
        case "swapdb":
            return args[1:3]
        case "copy":
            return [args[at + 1] for at in range(3, len(args) - 1) if args[at].upper() == b"DB"]
    return []
