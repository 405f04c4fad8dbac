"""DUMP and RESTORE: a value as Redis serialises it (https://valkey.io/commands/dump).

A payload is a type code, the value as in an RDB file, and a footer (`payloads.py`). We write the oldest
version that knows what we write, so that every server since Redis 7, and of most types since 2.6, takes what
we dump; and read everything up to Valkey 9.1 and Redis 8.8. A value is decoded whole before the keyspace is
touched.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial
from itertools import chain
from typing import Any

from attrs import define

from trio_dynomite.commands.data_types import DATA_TYPES
from trio_dynomite.commands.dump.modules import module_type, read_module
from trio_dynomite.commands.dump.payloads import crc64, sealed, unsealed
from trio_dynomite.commands.dump.rdb import Reader, require, string_bytes
from trio_dynomite.commands.dump.streams import dump_stream, operations
from trio_dynomite.commands.dump.values import (
    HASH_2,
    STRING,
    VERSIONS,
    Dumped,
    Loaded,
    dump_hash,
    dump_list,
    dump_set,
    dump_sorted_set,
    is_collection,
    load,
)
from trio_dynomite.commands.keyspace import Keyspace, delete_key
from trio_dynomite.commands.long_replies import LONG, long_reply
from trio_dynomite.commands.numeric import INT64_MAX, integer_argument
from trio_dynomite.commands.refusals import STRINGS_ONLY, SYNTAX, check_size
from trio_dynomite.commands.repeats import ELEMENT_BYTES, TOO_LONG, Repeats
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import NULL, OK, bulk

_REDIS_VERSIONS = range(12, 80)
"""Versions of Redis since 7.4, where a code may mean something else than in Valkey."""

BUILT = "built"
"""In place of the type of a `Loaded` whose value is ready to be `put` at a key (`storage/drafts.py`)."""
_LONG_BYTES = 1 << 17
_HEAD_MAX = 12
"""The bytes before a compressed string: the type code, the mark and two lengths."""

_BUSY_KEY = "BUSYKEY Target key name already exists."
_BAD_TTL = "ERR Invalid TTL value, must be >= 0"
_BAD_IDLETIME = "ERR Invalid IDLETIME value, must be >= 0"
_BAD_FREQ = "ERR Invalid FREQ value, must be >= 0 and <= 255"


@define
class _Options:
    replace: bool = False
    absolute: bool = False
    may_be_unreadable: bool = False
    idle_or_frequency: bytes = b""


def dump(ks: Keyspace, args: list[bytes]) -> bytes:
    """DUMP key."""
    key = args[1]
    if (kind := ks.kind(key)) is None:
        return NULL[ks.resp]
    if kind not in _DUMPS:
        payload = ks.opaque(key, kind) or b""
        return bulk(DATA_TYPES[kind].converted(payload) if kind in DATA_TYPES else payload)
    length, take = _DUMPS[kind](ks, key)
    if length > LONG:
        return long_reply(ks, lambda: (length, _reply(take(), ks.reply_max)))
    return b"".join(_reply(take(), ks.reply_max))


def payload_of(ks: Keyspace, key: bytes) -> bytes | None:
    """Return the DUMP payload of `key`; None if it is absent."""
    if (kind := ks.kind(key)) is None:
        return None
    return b"".join(_sealed_pieces(*_DUMPS[kind](ks, key)[1]())) if kind in _DUMPS else ks.opaque(key, kind)


_DUMPS: Mapping[str, Callable[[Keyspace, bytes], tuple[int, Callable[[], Dumped]]]] = {
    "string": lambda ks, key: (1, partial(_dump_string, ks.get(key) or b"")),
    "hash": lambda ks, key: ((fields := ks.hash_at(key)).span(), partial(dump_hash, fields)),
    "list": lambda ks, key: (len(elements := ks.list_at(key)), partial(dump_list, elements)),
    "set": lambda ks, key: (len(members := ks.set_at(key)), partial(dump_set, members)),
    "zset": lambda ks, key: (len(scored := ks.sorted_set_at(key)), partial(dump_sorted_set, scored)),
    "stream": lambda ks, key: ((view := ks.stream_at(key)).body.element_count, partial(dump_stream, view)),
}
"""For each built-in type: the number of elements at a key, and what encodes them."""


def _dump_string(value: bytes) -> Dumped:
    return STRING, iter([string_bytes(value)])


def _reply(dumped: Dumped, most: int) -> Iterator[bytes]:
    pieces, size = [], 0
    for piece in _sealed_pieces(*dumped):
        pieces.append(piece)
        size += len(piece)
        if size > most:
            raise CommandError(TOO_LONG)
        yield b""  # the size comes first
    yield b"$%d\r\n" % size
    yield from filter(None, pieces)
    yield b"\r\n"


def _sealed_pieces(code: int, pieces: Iterator[bytes]) -> Iterator[bytes]:
    """Like `encode`, piece by piece."""
    checksum = 0
    for piece in chain([bytes((code,))], pieces, [VERSIONS[code].to_bytes(2, "little")]):
        checksum = crc64(piece, checksum) if piece else checksum
        yield piece
    yield checksum.to_bytes(8, "little")


def is_long(args: list[bytes]) -> bool:
    """Whether the value of a RESTORE should be built in slices."""
    return len(args) > 3 and len(args[3]) > _LONG_BYTES and is_collection(args[3][0])


def restore(ks: Keyspace, args: list[bytes], loader: Callable[[bytes, int], Loaded] | None = None) -> bytes:
    """RESTORE key ttl payload [REPLACE] [ABSTTL] [IDLETIME s] [FREQ n]; the last two change nothing here.

    With our own option UNREADABLE, it also takes a value that its data type cannot read, as a backup may have
    it. `loader` replaces `decode`."""
    key = args[1]
    options = _parse_options(args[4:])
    if not options.replace and ks.kind(key) is not None:
        raise CommandError(_BUSY_KEY)
    ttl_ms = integer_argument(args[2])
    base_ms = ks.now_ms if ttl_ms and not options.absolute else 0
    if not 0 <= ttl_ms <= INT64_MAX - base_ms:
        raise CommandError(_BAD_TTL)
    loaded = (loader or (decode_stored if options.may_be_unreadable else decode))(args[3], ks.string_max)
    expires_ms = ttl_ms + base_ms
    if 0 < expires_ms <= ks.now_ms:
        delete_key(ks, key)
        return OK
    if ks.wants_events and loaded[0] == "string":
        ks.delete(key)  # it becomes a new key, like those of other types
    put_loaded(ks, key, loaded, expires_ms)
    if ks.wants_events:
        ks.event("restore", key)
    return OK


def put_loaded(ks: Keyspace, key: bytes, loaded: Loaded, expires_ms: int) -> None:
    """Set `key` to a loaded value."""
    kind, value = loaded
    if kind == "string":
        ks.put(key, value, expires_ms)
        return
    if not ks.has_types:
        raise CommandError(STRINGS_ONLY)  # before the old value is gone
    ks.delete(key)
    if kind not in _WRITES:
        ks.put_opaque(key, kind, value, expires_ms)
        return
    _WRITES[kind](ks, key, value)
    if expires_ms and ks.kind(key) is not None:
        ks.expire(key, expires_ms)


def _write_hash(ks: Keyspace, key: bytes, fields: list[Any]) -> None:
    by_expiry: dict[int, list[tuple[bytes, bytes]]] = {}
    for field, value, expires_ms in fields:
        by_expiry.setdefault(expires_ms, []).append((field, value))
    for expires_ms, pairs in by_expiry.items():
        ks.hash_at(key).put(pairs, expires_ms)


def _write_stream(ks: Keyspace, key: bytes, body: Any) -> None:
    stream = ks.stream_at(key)
    for operation in operations(body):
        stream.change(*operation)


_WRITES: Mapping[str, Callable[[Keyspace, bytes, Any], object]] = {
    "hash": _write_hash,
    "list": lambda ks, key, elements: ks.list_at(key).push(elements, left=False),
    "set": lambda ks, key, members: ks.set_at(key).add(members),
    "zset": lambda ks, key, scored: ks.sorted_set_at(key).put(scored),
    "stream": _write_stream,
    BUILT: lambda ks, key, draft: draft.put(key),
}


def encode(code: int, value: bytes) -> bytes:
    """Build the payload for the serialised `value` of type `code`."""
    return sealed(bytes((code,)) + value, VERSIONS[code])


def decode(payload: bytes, string_max: int | None = None) -> Loaded:
    """Return the type and the value in `payload`; for an opaque type, a whole payload.

    With `string_max`, it comes from a client, and what it expands to is limited.

    Raises:
        CommandError: the checksum is wrong, the version too new, the value damaged, or its type unknown.
    """
    body, version = unsealed(payload)
    reader, type_ = Reader(body), module_type(body)
    code = reader.number(1)
    if string_max is not None:
        reader.will_grow = Repeats().spend if is_collection(code) else _growth_up_to(string_max - len(body))
    if type_ is not None and type_ not in DATA_TYPES:
        return type_, payload
    if type_ is not None:
        if string_max is not None:  # the type's own reader has no limit
            elements = DATA_TYPES[type_].elements(*read_module(reader))
            Repeats().spend(max(elements - len(body), 0) * ELEMENT_BYTES)
        return type_, DATA_TYPES[type_].checked(payload)
    loaded = load_one(reader, code, version)
    require(reader.at == len(reader.data))
    return loaded


def _growth_up_to(most: int) -> Callable[[int], None]:
    """Return what limits a value that is stored as one string."""
    grown = 0

    def will_grow(size: int) -> None:
        nonlocal grown
        grown += size
        check_size(grown, most + _HEAD_MAX)

    return will_grow


def decode_stored(payload: bytes, string_max: int | None = None) -> Loaded:
    """Like `decode`, for what a node has held. Version 0.4.0 took any value of a module."""
    type_ = module_type(unsealed(payload)[0]) or ""
    if type_ in DATA_TYPES and not DATA_TYPES[type_].is_own(payload):
        with suppress(CommandError):
            return decode(payload, string_max)
        return type_, payload
    return decode(payload, string_max)


def opened(payload: bytes) -> tuple[Reader, int]:
    """Return a reader at the collection in a client's payload, and its type code. Raises CommandError."""
    body, version = unsealed(payload)
    reader = Reader(body, will_grow=Repeats().spend)
    code = reader.number(1)
    _check_code(code, version)
    return reader, code


def load_one(reader: Reader, code: int, version: int) -> Loaded:
    """Read the next value, of type `code` and RDB version `version`. Raises CommandError."""
    _check_code(code, version)
    return load(code, reader)


def _check_code(code: int, version: int) -> None:
    require(code != HASH_2 or version not in _REDIS_VERSIONS)


def _parse_options(words: list[bytes]) -> _Options:
    options = _Options()
    rest = iter(words)
    for argument in rest:
        match word := argument.upper():
            case b"REPLACE":
                options.replace = True
            case b"ABSTTL":
                options.absolute = True
            case b"UNREADABLE":
                options.may_be_unreadable = True
            case b"IDLETIME" | b"FREQ" if options.idle_or_frequency in (b"", word):
                _check_idle_or_frequency(word, next(rest, None))
                options.idle_or_frequency = word
            case _:
                raise CommandError(SYNTAX)
    return options


def _check_idle_or_frequency(word: bytes, text: bytes | None) -> None:
    if text is None:
        raise CommandError(SYNTAX)
    number = integer_argument(text)
    if word == b"IDLETIME" and number < 0:
        raise CommandError(_BAD_IDLETIME)
    if word == b"FREQ" and not 0 <= number <= 255:
        raise CommandError(_BAD_FREQ)
