"""Commands on keys of any type (https://valkey.io/commands/#generic), except expiry and DUMP.

RENAME and COPY name two keys of one slot; DEL, EXISTS, TOUCH and UNLINK get those of the client's keys
that live on this node.
"""

from collections.abc import Callable
from typing import Any

from trio_dynomite.commands.keys.encodings import encoding
from trio_dynomite.commands.keyspace import Keyspace, delete_key
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.refusals import DB_OUT_OF_RANGE, NO_SUCH_KEY, SAME_OBJECT, SYNTAX
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import NULL, OK, ONE, ZERO, bulk, integer, simple

_NO_FREQUENCY = (
    "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when"
    " switching between policies at runtime LRU and LFU data will take some time to adjust."
)
_NO_IDLE_TIME = (
    "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when"
    " switching between policies at runtime LRU and LFU data will take some time to adjust."
)


def delete(ks: Keyspace, args: list[bytes]) -> bytes:
    """DEL key [key ...], and UNLINK: how many there were."""
    if len(args) == 2:
        return ONE if delete_key(ks, args[1]) else ZERO
    return integer(sum([delete_key(ks, key) for key in args[1:]]))


def exists(ks: Keyspace, args: list[bytes]) -> bytes:
    """EXISTS key [key ...]; a key named twice counts twice."""
    return integer(sum([ks.kind(key) is not None for key in args[1:]]))


def touch(ks: Keyspace, args: list[bytes]) -> bytes:
    """TOUCH key [key ...]."""
    found: dict[bytes, bool] = {}
    for key in args[1:]:
        # A key that is named again counts as a hit, too, but needs no look at its value.
        found[key] = ks.kind(key) is not None if key in found else ks.touch(key)
    return integer(sum([found[key] for key in args[1:]]))


def type_(ks: Keyspace, args: list[bytes]) -> bytes:
    """TYPE key."""
    return simple(ks.kind(args[1]) or "none")


def rename(ks: Keyspace, args: list[bytes]) -> bytes:
    """RENAME key newkey."""
    source, target = args[1], args[2]
    if ks.kind(source) is None:
        raise CommandError(NO_SUCH_KEY)
    _move(ks, source, target, "rename")
    return OK


def renamenx(ks: Keyspace, args: list[bytes]) -> bytes:
    """RENAMENX key newkey."""
    source, target = args[1], args[2]
    if ks.kind(source) is None:
        raise CommandError(NO_SUCH_KEY)
    if ks.kind(target) is not None:
        return ZERO
    _move(ks, source, target, "rename")
    return ONE


def _move(ks: Keyspace, source: bytes, target: bytes, event: str) -> None:
    if source == target:
        return
    ks.copy(source, target)
    ks.delete(source)
    if ks.wants_events:
        ks.event(f"{event}_from", source)
        ks.event(f"{event}_to", target)


def copy(ks: Keyspace, args: list[bytes]) -> bytes:
    """COPY source destination [DB 0] [REPLACE]: names have their databases in them (`databases.py`)."""
    source, target = args[1], args[2]
    replace, _ = copy_options(args[3:], only_database)
    if source == target:
        raise CommandError(SAME_OBJECT)
    if ks.kind(source) is None or (ks.kind(target) is not None and not replace):
        return ZERO
    ks.copy(source, target)
    if ks.wants_events:
        ks.event("copy_to", target)
    return ONE


def copy_options(words: list[bytes], number_of: Callable[[bytes], int]) -> tuple[bool, int | None]:
    """(may the destination be replaced?, its database if one is named). Raises CommandError."""
    replace, database = False, None
    rest = iter(words)
    for word in rest:
        if word.upper() == b"REPLACE":
            replace = True
        elif word.upper() == b"DB" and (number := next(rest, None)) is not None:
            database = number_of(number)
        else:
            raise CommandError(SYNTAX)
    return replace, database


def only_database(word: bytes) -> int:
    """Parse a database number where only 0 is allowed. Raises CommandError."""
    if integer_argument(word) != 0:
        raise CommandError(DB_OUT_OF_RANGE)
    return 0


def move(ks: Keyspace, args: list[bytes]) -> bytes:
    """MOVE source destination: names of one key in two databases."""
    source, target = args[1], args[2]
    if source == target:
        raise CommandError(SAME_OBJECT)
    if ks.kind(source) is None or ks.kind(target) is not None:
        return ZERO
    _move(ks, source, target, "move")
    return ONE


def object_encoding(ks: Keyspace, args: list[bytes]) -> bytes:
    """OBJECT ENCODING key."""
    name = encoding(ks, args[2])
    return NULL[ks.resp] if name is None else bulk(name)


def object_idletime(ks: Keyspace, args: list[bytes]) -> bytes:
    """OBJECT IDLETIME key: seconds since it was written or touched, or read where that is tracked."""
    if ks.kind(args[2]) is None:
        return NULL[ks.resp]
    if ks.frequency(args[2]) is not None:
        raise CommandError(_NO_IDLE_TIME)
    return integer(ks.idle_s(args[2]))


def object_freq(ks: Keyspace, args: list[bytes]) -> bytes:
    """OBJECT FREQ key: its counter of uses; refused where no policy goes by it."""
    if ks.kind(args[2]) is None:
        return NULL[ks.resp]
    frequency = ks.frequency(args[2])
    if frequency is None:
        raise CommandError(_NO_FREQUENCY)
    return integer(frequency)


def object_refcount(ks: Keyspace, args: list[bytes]) -> bytes:
    """OBJECT REFCOUNT key: 1, for values are never shared between keys."""
    return NULL[ks.resp] if ks.kind(args[2]) is None else ONE


def memory_usage(ks: Any, args: list[bytes]) -> bytes:
    """MEMORY USAGE key [SAMPLES count]: 0 samples means all elements."""
    rest = args[3:]
    if rest and (len(rest) != 2 or rest[0].upper() != b"SAMPLES" or integer_argument(rest[1]) < 0):
        raise CommandError(SYNTAX)
    size = ks.size_of(args[2], *map(integer_argument, rest[1:]))
    return NULL[ks.resp] if size is None else integer(size)
