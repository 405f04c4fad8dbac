"""Find the keys of a request and how it uses them, for COMMAND GETKEYS (https://valkey.io/topics/key-specs).

A key specification says where keys begin (at an index, or after a keyword), how far they go (a range, or a
number among the arguments) and how they are used. For a few commands this depends on the arguments, so Valkey
calls a function instead (`getKeysFromCommandWithSpecs` in its `db.c`), and so does this module. Routing uses
`CommandSpec.keys`, which finds the same keys in every valid request.
"""

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Any, TypeAlias

from trio_dynomite.commands.keys.sort_options import sort_keys
from trio_dynomite.commands.numeric import parse_int64
from trio_dynomite.commands.reference import key_specs
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.streams.read_options import keys_of as stream_keys

Access: TypeAlias = tuple[bytes, list[str]]
"""A key and its flags: RO, RW, OW or RM, then access, update, insert, delete."""

_READ = ["RO", "access"]
_OVERWRITE = ["OW", "update"]
_UPDATE = ["RW", "access", "update"]
_TAKE = ["RW", "access", "delete"]
_BITFIELD_READS = {b"GET": 2, b"OVERFLOW": 1}
_MIGRATE_WORDS = {b"AUTH": 1, b"AUTH2": 2}
_GEO_OPTIONS = 5
_MIGRATE_OPTIONS = 6


def has_keys(spec: CommandSpec) -> bool:
    """Whether requests of `spec` can name keys. Channels have positions in the table, too, but are not
    keys."""
    return bool(_specs(spec.name))


def keys_with_flags(spec: CommandSpec, args: list[bytes]) -> list[Access]:
    """Return each key of the request `args` with its flags; nothing if the request is invalid."""
    ask = _ASKED.get(spec.name)
    if ask is not None and (asked := ask(args)) is not None:
        return asked
    found: list[Access] = []
    for key_spec in _specs(spec.name):
        places = _places(key_spec, args)
        if places is None:
            return []
        found += [(args[at], key_spec["flags"]) for at in places]
    return found


def _specs(name: str) -> list[dict[str, Any]]:
    return [key_spec for key_spec in key_specs(name) if "not_key" not in key_spec["flags"]]


def _places(key_spec: dict[str, Any], args: list[bytes]) -> range | None:
    """Return the indexes of the keys of one specification; None if they exceed the arguments."""
    first = _first(key_spec["begin_search"], args)
    if first == 0:
        return range(0)
    kind, finds = key_spec["find_keys"]["type"], key_spec["find_keys"]["spec"]
    step = finds["keystep"]
    if kind == "keynum":
        number = parse_int64(args[first]) if first < len(args) else None
        first += finds["firstkey"]
        last = first + ((number or 0) - 1) * step
    elif finds["lastkey"] >= 0:
        last = first + finds["lastkey"]
    elif finds["limit"]:
        # Keys are only the first part of the remaining arguments: XREAD STREAMS key key id id.
        last = first + (len(args) - first) // finds["limit"] + finds["lastkey"]
    else:
        last = len(args) + finds["lastkey"]
    return range(first, last + 1, step) if first <= last < len(args) else None


def _first(begin: dict[str, Any], args: list[bytes]) -> int:
    """Return the index of the first key; 0 if the keyword is missing, and with it the keys."""
    if begin["type"] == "index":
        index: int = begin["spec"]["index"]
        return index
    keyword, start = begin["spec"]["keyword"].encode(), begin["spec"]["startfrom"]
    words = [word.upper() for word in args[start:-1]]
    return start + words.index(keyword) + 1 if keyword in words else 0


def _set(args: list[bytes]) -> list[Access]:
    reads = any(argument.upper() == b"GET" for argument in args[3:])
    return [(args[1], _UPDATE if reads else _OVERWRITE)]


def _bitfield(args: list[bytes]) -> list[Access]:
    """The key is read only if every operation is complete and reads; otherwise assume an update."""
    at = 2
    while at < len(args):
        at += 1 + _BITFIELD_READS.get(args[at].upper(), len(args))
        if at > len(args):
            return [(args[1], _UPDATE)]
    return [(args[1], _READ)]


def _sort(args: list[bytes]) -> list[Access]:
    source, *target = sort_keys(args)
    return [(source, _READ), *[(key, _OVERWRITE) for key in target]]


def _sort_ro(args: list[bytes]) -> list[Access]:
    return [(args[1], _READ)]


def _xreadgroup(args: list[bytes]) -> list[Access] | None:
    """The specification would take a group or consumer called STREAMS for that keyword."""
    if [word.upper() for word in args].count(b"STREAMS") < 2:
        return None
    return [(key, _specs("xreadgroup")[0]["flags"]) for key in stream_keys(args)] or None


def _georadius(args: list[bytes]) -> list[Access]:
    """The last STORE or STOREDIST counts."""
    target: list[Access] = []
    rest = iter(args[_GEO_OPTIONS:])
    for word in rest:
        if word.upper() in (b"STORE", b"STOREDIST"):
            key = next(rest, None)
            target = target if key is None else [(key, _OVERWRITE)]
    return [(args[1], _READ), *target]


def _migrate(args: list[bytes]) -> list[Access]:
    """Return the single key, or those after KEYS, which requires an empty single key."""
    at = _MIGRATE_OPTIONS
    while at < len(args):
        word = args[at].upper()
        if word == b"KEYS":
            return [] if args[3] else [(key, _TAKE) for key in args[at + 1 :]]
        at += 1 + _MIGRATE_WORDS.get(word, 0)
    return [(args[3], _TAKE)]


_ASKED: Mapping[str, Callable[[list[bytes]], list[Access] | None]] = MappingProxyType(
    {
        "set": _set,
        "bitfield": _bitfield,
        "sort": _sort,
        "sort_ro": _sort_ro,
        "xreadgroup": _xreadgroup,
        "georadius": _georadius,
        "georadiusbymember": _georadius,
        "migrate": _migrate,
    }
)
"""The commands whose key specifications are incomplete. None leaves a request to the specifications."""
