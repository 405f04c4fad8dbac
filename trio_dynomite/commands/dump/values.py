"""Read and write the values of each type code, as plain Python values; `streams.py` has the streams.

All codes from Redis 2.6 to 8.8 and Valkey 9 can be read, except for arrays. The simplest one of each type is
written, a count and the elements, because it is also the oldest. Only a hash whose fields expire needs Valkey
9's own.
"""

import struct
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from itertools import chain
from operator import itemgetter
from types import MappingProxyType
from typing import Any

from trio_dynomite.commands.dump import listpack
from trio_dynomite.commands.dump.rdb import BAD_FORMAT, Reader, length_bytes, require, string_bytes
from trio_dynomite.commands.dump.streams import STREAM, STREAM_CODES, StreamForm, read_stream
from trio_dynomite.commands.dump.ziplist import unpack_intset, unpack_ziplist, unpack_zipmap
from trio_dynomite.commands.keyspace import PAGE, Hash, List, Pages, Scored, Set, SortedSet
from trio_dynomite.commands.numeric import INT64_MAX, bounded_argument
from trio_dynomite.commands.sorted_sets.scores import score_argument

type Loaded = tuple[str, Any]
"""A type as in TYPE, and: bytes; a list of bytes (list, set); of `Scored` (zset); of `Timed` (hash); a
`StreamBody`."""
type Dumped = tuple[int, Iterator[bytes]]
"""A type code, and the bytes of a value in pieces. Later writes do not change them."""
type Timed = tuple[bytes, bytes, int]
"""A field, its value, and when it expires, in Unix milliseconds; 0: never."""

STRING, LIST, SET, HASH, ZSET_2, HASH_2, HASH_METADATA = 0, 1, 2, 4, 5, 22, 24
VERSIONS: Mapping[int, int] = {STRING: 6, LIST: 6, SET: 6, HASH: 6, ZSET_2: 8, STREAM: 10, HASH_2: 80}
"""The RDB version that introduced each written code. Readers of that version can read the payload."""

WITH_FIELD_EXPIRY = frozenset([HASH_2, HASH_METADATA, 25])
"""The codes of hashes whose fields may expire."""

_DOUBLE = struct.Struct("<d")
_WORDS = {253: b"nan", 254: b"inf", 255: b"-inf"}
_PLAIN_NODE = 1
_PACKED_NODE = 2
_NEVER = -1


def load(code: int, reader: Reader) -> Loaded:
    """Read the next value, of type `code`. Raises CommandError if it is damaged."""
    if code == STRING:
        return "string", reader.string()
    if code in STREAM_CODES:
        return "stream", read_stream(reader, StreamForm(code))
    kind, pages = read_pages(code, reader)
    return checked(kind, list(chain.from_iterable(pages)))


def is_collection(code: int) -> bool:
    """Whether `code` is that of a hash, a list, a set, a sorted set or a stream."""
    return code in _LOADERS or code in STREAM_CODES


def read_pages(code: int, reader: Reader) -> tuple[str, Iterator[list[Any]]]:
    """Return the type of the next value, and what reads its elements. Both raise CommandError."""
    require(code in _LOADERS)
    kind, read = _LOADERS[code]
    return kind, read(reader)


def checked(kind: str, elements: list[Any]) -> Loaded:
    """Return the value with all these elements. Raises CommandError if there is none, or one is repeated."""
    require(elements)
    if kind != "list":
        require(len(set(elements if kind == "set" else map(itemgetter(0), elements))) == len(elements))
    return kind, elements


def dump_list(elements: List) -> Dumped:
    """Encode a list."""
    return _counted(LIST, elements.pages(0, len(elements)), string_bytes)


def dump_set(members: Set) -> Dumped:
    """Encode a set."""
    return _counted(SET, members.pages(), string_bytes)


def dump_sorted_set(members: SortedSet) -> Dumped:
    """Encode a sorted set, the highest member first, because Redis inserts that fastest."""
    pages = members.pages(0, len(members), reverse=True)
    return _counted(ZSET_2, pages, lambda pair: string_bytes(pair[0]) + _DOUBLE.pack(pair[1]))


def dump_hash(fields: Hash) -> Dumped:
    """Encode a hash."""
    if fields.has_expiries():
        return _counted(HASH_2, fields.timed_pages(), timed_field_bytes)
    return _counted(HASH, fields.pages(), string_bytes)


def field_bytes(timed: Timed) -> bytes:
    """Encode a field and its value."""
    return string_bytes(timed[0]) + string_bytes(timed[1])


def timed_field_bytes(timed: Timed) -> bytes:
    """Encode a field, its value and its expiry time, as in `HASH_2`."""
    return field_bytes(timed) + (timed[2] or _NEVER).to_bytes(8, "little", signed=True)


def _counted(code: int, pages: Pages, encode: Callable[[Any], bytes]) -> Dumped:
    return code, chain([length_bytes(pages[0])], (b"".join(map(encode, page)) for page in pages[1]))


def _strings(reader: Reader) -> Iterator[list[bytes]]:
    return map(reader.strings, _page_sizes(reader))


def _count(reader: Reader) -> int:
    """A number of elements, each of which takes a byte at least."""
    count = reader.length()
    require(count <= len(reader.data) - reader.at)
    return count


def _page_sizes(reader: Reader) -> Iterator[int]:
    """The same, divided into pages."""
    return (min(left, PAGE) for left in range(_count(reader), 0, -PAGE))


def _scored(pairs: Iterable[Scored]) -> list[Scored]:
    found = [(member, score + 0.0) for member, score in pairs]
    require(all(score == score for _, score in found))
    return found


def _in_pairs(elements: list[bytes]) -> Iterable[tuple[bytes, bytes]]:
    require(len(elements) % 2 == 0)
    return zip(elements[::2], elements[1::2], strict=True)


def _text_score(text: bytes) -> float:
    return score_argument(text, BAD_FORMAT)


def _zset(read_score: Callable[[Reader], float], reader: Reader) -> Iterator[list[Scored]]:
    for size in _page_sizes(reader):
        yield _scored([(reader.string(), read_score(reader)) for _ in range(size)])


def _old_double(reader: Reader) -> float:
    size = reader.number(1)
    return _text_score(_WORDS[size] if size in _WORDS else reader.take(size))


def _double(reader: Reader) -> float:
    score: float = _DOUBLE.unpack(reader.take(_DOUBLE.size))[0]
    return score


def _hash(reader: Reader) -> Iterator[list[Timed]]:
    for size in _page_sizes(reader):
        yield _lasting(reader.strings(2 * size))


def _lasting(texts: list[bytes]) -> list[Timed]:
    return [(field, value, 0) for field, value in _in_pairs(texts)]


def _hash_2(reader: Reader) -> Iterator[list[Timed]]:
    """Valkey 9: the expiry time of a field follows its value; -1: none."""
    for size in _page_sizes(reader):
        yield [(reader.string(), reader.string(), _expires_ms(reader)) for _ in range(size)]


def _expires_ms(reader: Reader) -> int:
    at = reader.number(8, signed=True)
    require(at >= _NEVER)
    return 0 if at == _NEVER else max(at, 1)


def _hash_metadata(reader: Reader) -> Iterator[list[Timed]]:
    """Redis 7.4: the expiry time of a field precedes it, as 1 + the difference to the earliest one; 0:
    none."""
    first = reader.number(8, signed=True)
    for size in _page_sizes(reader):
        found = []
        for _ in range(size):
            after = reader.length()
            at = first + after - 1 if after else 0
            require(0 <= at <= INT64_MAX)
            found.append((reader.string(), reader.string(), at))
        yield found


def _hash_listpack_ex(reader: Reader) -> Iterator[list[Timed]]:
    """Redis 7.4, small: after the first expiry time a listpack of fields, values and expiry times."""
    reader.take(8)
    elements = reader.packed(listpack.unpack)
    require(len(elements) % 3 == 0)
    times = [bounded_argument(text, BAD_FORMAT, 0) for text in elements[2::3]]
    yield list(zip(elements[::3], elements[1::3], times, strict=True))


def _packed(
    unpack: Callable[[bytes], list[bytes]], convert: Callable[[list[bytes]], list[Any]] = list
) -> Callable[[Reader], Iterator[list[Any]]]:
    """Return what reads a small value, whose elements are packed into one string."""
    return lambda reader: iter([convert(reader.packed(unpack))])


def _with_scores(texts: list[bytes]) -> list[Scored]:
    return _scored((member, _text_score(score)) for member, score in _in_pairs(texts))


def _quicklist(reader: Reader) -> Iterator[list[bytes]]:
    """Redis 3.2 to 6.2: a list of ziplists."""
    return (reader.packed(unpack_ziplist) for _ in range(_count(reader)))


def _quicklist_2(reader: Reader) -> Iterator[list[bytes]]:
    """Redis 7: a list of listpacks, and of single elements that are too long for those."""
    for _ in range(_count(reader)):
        container = reader.length()
        require(container in (_PLAIN_NODE, _PACKED_NODE))
        yield [reader.string()] if container == _PLAIN_NODE else reader.packed(listpack.unpack)


_LOADERS: Mapping[int, tuple[str, Callable[[Reader], Iterator[list[Any]]]]] = MappingProxyType(
    {
        LIST: ("list", _strings),
        SET: ("set", _strings),
        3: ("zset", partial(_zset, _old_double)),
        HASH: ("hash", _hash),
        ZSET_2: ("zset", partial(_zset, _double)),
        9: ("hash", _packed(unpack_zipmap, _lasting)),
        10: ("list", _packed(unpack_ziplist)),
        11: ("set", _packed(unpack_intset)),
        12: ("zset", _packed(unpack_ziplist, _with_scores)),
        13: ("hash", _packed(unpack_ziplist, _lasting)),
        14: ("list", _quicklist),
        16: ("hash", _packed(listpack.unpack, _lasting)),
        17: ("zset", _packed(listpack.unpack, _with_scores)),
        18: ("list", _quicklist_2),
        20: ("set", _packed(listpack.unpack)),
        HASH_2: ("hash", _hash_2),
        HASH_METADATA: ("hash", _hash_metadata),
        25: ("hash", _hash_listpack_ex),
    }
)
