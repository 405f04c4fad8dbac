"""The elements that commands read, if their arguments tell that (`data/uses.py`).

Options may be taken for elements, and any argument for a key. The functions raise CommandError for some
requests that are refused anyway.
"""

from collections.abc import Callable, Mapping

from trio_dynomite.commands.bits.bitfield import first_bytes
from trio_dynomite.commands.lists.moves import mpop_arguments
from trio_dynomite.commands.lists.search import lpos_options
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.scan_options import cursor_argument, scan_options
from trio_dynomite.commands.sets.intsets import INTSET_MAX
from trio_dynomite.commands.sorted_sets.pops import zmpop_arguments
from trio_dynomite.commands.sorted_sets.ranges import score_range, use_of
from trio_dynomite.commands.streams import read_options
from trio_dynomite.commands.streams.ids import end_argument, parse_id, start_argument
from trio_dynomite.commands.streams.trims import trim_options
from trio_dynomite.data.entry_id import ID_MAX
from trio_dynomite.data.uses import (
    ALL,
    AtOnce,
    Draws,
    Every,
    Excess,
    Guess,
    Ids,
    Places,
    Pop,
    Search,
    Span,
    Undelivered,
    Use,
    Uses,
)

UsesOf = Callable[[list[bytes]], Uses]
_WHOLE, _UNKNOWN = Places(0, ALL), Guess([])
_GUESSES_MAX = 16


def _elements(start: int, stop: int | None = None, step: int = 1) -> UsesOf:
    return lambda args: [(args[1], args[start:stop:step])]


def _pop(*, is_left: bool) -> UsesOf:
    return lambda args: [(args[1], Pop(integer_argument(args[2]) if len(args) > 2 else 1, is_left))]


def _pop_of_any(*, is_left: bool) -> UsesOf:
    return lambda args: [(key, Pop(1, is_left)) for key in args[1:-1]]


def _mpop(args: list[bytes], at: int) -> Uses:
    keys, is_left, count = mpop_arguments(args, at)
    return [(key, Pop(count, is_left)) for key in keys]


def _span(first: bytes, last: bytes) -> Span:
    return Span(integer_argument(first), integer_argument(last))


def _each(use: Use, start: int = 1, stop: int | None = None) -> UsesOf:
    return lambda args: [(key, use) for key in args[start:stop]]


def _scan(bare: bytes) -> UsesOf:
    return lambda args: [(args[1], Places(cursor_argument(args[2]), scan_options(args, bare).count))]


def _sscan(args: list[bytes]) -> Uses:
    """The first page may be a whole set of integers."""
    cursor, count = cursor_argument(args[2]), scan_options(args).count
    return [(args[1], Places(cursor, count if cursor else max(count, INTSET_MAX)))]


def _members(by: bytes = b"", *, reverse: bool | None = None) -> UsesOf:
    return lambda args: [(args[1], use_of(args, by, reverse))]


def _ends(*, is_lowest: bool) -> UsesOf:
    def uses(args: list[bytes]) -> Uses:
        count = integer_argument(args[2]) if len(args) > 2 else 1
        return [(args[1], _end(count, is_lowest=is_lowest))] if count > 0 else []

    return uses


def _end(count: int, *, is_lowest: bool) -> Span:
    return Span(0, count - 1) if is_lowest else Span(-count, -1)


def _zmpop(args: list[bytes], at: int) -> Uses:
    keys, is_highest, count = zmpop_arguments(args, at)
    return [(key, _end(count, is_lowest=not is_highest)) for key in keys]


def _union(keys: list[bytes]) -> list[tuple[bytes, Use]]:
    return [(key, Every()) for key in keys]


def _intersection(keys: list[bytes]) -> list[tuple[bytes, Use]]:
    shared = Every()
    return [(key, shared) for key in keys]


def _difference(keys: list[bytes]) -> list[tuple[bytes, Use]]:
    return _union(keys[:1]) + _intersection(keys)


def _counted(combine: UsesOf, at: int) -> UsesOf:
    """For a command with the number of its sources at `at`."""
    return lambda args: combine(args[at + 1 : at + 1 + max(integer_argument(args[at]), 0)])


def _common_count(args: list[bytes]) -> Uses:
    may_end_early = len(args) > 2 + integer_argument(args[1])
    return _each(_UNKNOWN, 2)(args) if may_end_early else _intersection(args[2:])


def _read(args: list[bytes]) -> Uses:
    reading = read_options.parse(args)
    number = reading.count or ALL
    for key, text in zip(reading.keys, reading.ids, strict=True):
        if reading.group is not None:
            yield key, Undelivered(reading.group, number) if text == b">" else _UNKNOWN
        elif (after := parse_id(text)) is not None:
            yield key, Ids(after + 1, ID_MAX, number)


def _entries(*, reverse: bool) -> UsesOf:
    def uses(args: list[bytes]) -> Uses:
        first, last = start_argument(args[2 + reverse]), end_argument(args[3 - reverse])
        return [(args[1], Ids(first, last, integer_argument(args[5]) if len(args) > 5 else ALL, reverse))]

    return uses


def _draws(args: list[bytes]) -> Uses:
    return [(args[1], Draws(abs(integer_argument(args[2])) if len(args) > 2 else 1))]


def _lpos(args: list[bytes]) -> Uses:
    wanted = lpos_options(args)
    return [
        (args[1], Search(args[2], wanted.most or ALL, wanted.rank < 0, wanted.within or ALL, shifts=False))
    ]


def _lrem(args: list[bytes]) -> Uses:
    count = integer_argument(args[2])
    return [(args[1], Search(args[3], abs(count) or ALL, count < 0, ALL, shifts=True))]


def _script(args: list[bytes]) -> Uses:
    end = 3 + integer_argument(args[2])
    return _each(Guess(args[end : end + _GUESSES_MAX]), 3, end)(args)


def _at_once(uses: UsesOf, *, removes: bool = False) -> UsesOf:
    return lambda args: [(key, AtOnce(use, removes)) for key, use in uses(args)]


def _trim(args: list[bytes]) -> Uses:
    options = trim_options(args)
    if options.minid is not None:
        return [(args[1], AtOnce(Ids(0, options.minid, options.limit or ALL)))]
    return [(args[1], _UNKNOWN if options.limit else Excess(options.maxlen or 0))]


def _ranks(args: list[bytes]) -> Uses:
    return [(args[1], _span(args[2], args[3]))]


def _byte(*, unit: int) -> UsesOf:
    return lambda args: [(args[1], Span(at := integer_argument(args[2]) // unit, at))]


def _bits(start: int) -> UsesOf:
    def uses(args: list[bytes]) -> Uses:
        ends, unit = [*map(integer_argument, args[start : start + 2])], 8 if args[-1].upper() == b"BIT" else 1
        return [(args[1], Span(*[end // unit for end in ends], *[0, -1][len(ends) :]))]

    return uses


_BY_NAMES: dict[str, UsesOf] = {
    "getbit setbit": _byte(unit=8),
    "setrange": _byte(unit=1),
    "append": _each(Span(-1, -1), 1, 2),
    "bitfield bitfield_ro": lambda args: [(args[1], Span(at, at)) for at in first_bytes(args)],
    "hget hexists hstrlen hsetnx hincrby hincrbyfloat sismember zscore": _elements(2, 3),
    "zrank zrevrank": lambda args: [(args[1], args[2:3]), (args[1], _UNKNOWN)],
    "hmget hdel sadd srem smismember zrem zmscore geopos geohash geodist": _elements(2),
    "hset hmset": _elements(2, None, 2),
    "hsetex": _elements(-2, 3, -2),
    "hgetex hgetdel httl hpttl hexpiretime hpexpiretime hpersist": _elements(4),
    "hexpire hpexpire hexpireat hpexpireat": _elements(5),
    "zadd zincrby": _elements(-1, 2, -2),
    "geoadd": _elements(-1, 3, -3),
    "smove": lambda args: [(args[1], args[3:]), (args[2], args[3:])],
    "lpop": _pop(is_left=True),
    "rpop": _pop(is_left=False),
    "blpop": _pop_of_any(is_left=True),
    "brpop": _pop_of_any(is_left=False),
    "lmove blmove": lambda args: [(args[1], Pop(1, args[3].upper() == b"LEFT"))],
    "rpoplpush brpoplpush": lambda args: [(args[1], Pop(1, is_left=False))],
    "lmpop": lambda args: _mpop(args, 1),
    "blmpop": lambda args: _mpop(args, 2),
    "lindex lset": lambda args: [(args[1], _span(args[2], args[2]))],
    "lrange getrange substr": _ranks,
    "zremrangebyrank": _at_once(_ranks, removes=True),
    "zremrangebyscore": _at_once(_members(b"BYSCORE", reverse=False), removes=True),
    "zrangestore": _at_once(lambda args: [(args[2], use_of(args[1:]))]),
    "zpopmin": _at_once(_ends(is_lowest=True), removes=True),
    "zpopmax": _at_once(_ends(is_lowest=False), removes=True),
    "zmpop": _at_once(lambda args: _zmpop(args, 1), removes=True),
    "sort sort_ro copy move rename renamenx": lambda args: _union(args[1:2]),
    "sunion": lambda args: _union(args[1:]),
    "sunionstore": lambda args: _union(args[2:]),
    "sinter": lambda args: _intersection(args[1:]),
    "sinterstore": lambda args: _intersection(args[2:]),
    "sdiff": lambda args: _difference(args[1:]),
    "sdiffstore": lambda args: _difference(args[2:]),
    "zunion": _counted(_union, 1),
    "zunionstore": _counted(_union, 2),
    "zinter": _counted(_intersection, 1),
    "zintercard sintercard": _common_count,
    "zinterstore": _counted(_intersection, 2),
    "zdiff": _counted(_difference, 1),
    "zdiffstore": _counted(_difference, 2),
    "hrandfield spop srandmember zrandmember": _at_once(_draws),
    "lpos": _at_once(_lpos),
    "lrem": _at_once(_lrem),
    "linsert": _at_once(
        lambda args: [(args[1], Search(args[3], 1, is_backwards=False, within=ALL, shifts=True))]
    ),
    "xtrim": _trim,
}
_WALKS_BY_NAMES: dict[str, UsesOf] = {
    "get getex getdel getset": _each(Span(0, -1), 1, 2),
    "mget": _each(Span(0, -1)),
    "bitop": _each(Span(0, -1), 3),
    "bitcount": _bits(2),
    "bitpos": _bits(3),
    "hscan": _scan(b"NOVALUES"),
    "sscan": _sscan,
    "zscan": _scan(b"NOSCORES"),
    "hgetall hkeys hvals smembers": _each(_WHOLE),
    "dump": lambda args: [(args[1], part) for part in (_WHOLE, Span(0, -1), Ids(0, ID_MAX, ALL))],
    "zrange": _members(),
    "zrevrange": _members(b"BYRANK", reverse=True),
    "zrangebyscore": _members(b"BYSCORE", reverse=False),
    "zrevrangebyscore": _members(b"BYSCORE", reverse=True),
    "bzmpop": lambda args: _zmpop(args, 2),
    "xread xreadgroup": _read,
    "zcount": lambda args: [(args[1], score_range(args[2], args[3]).use(0))],
    "bzpopmin": _each(Span(0, 0), 1, -1),
    "bzpopmax": _each(Span(-1, -1), 1, -1),
    "xrange": _entries(reverse=False),
    "xrevrange": _entries(reverse=True),
    "eval evalsha eval_ro evalsha_ro fcall fcall_ro": _script,
    "xautoclaim": _each(_UNKNOWN, 1, 2),
    "zrangebylex zrevrangebylex zremrangebylex zlexcount geosearch": _each(_UNKNOWN, 1, 2),
}
USES: Mapping[str, UsesOf] = {
    name: of for names, of in (_BY_NAMES | _WALKS_BY_NAMES).items() for name in names.split()
}
"""By the names of the commands."""
WALKS = frozenset(" ".join(_WALKS_BY_NAMES).split())
"""The commands that read short ranges or pages, or anything. Only a slow disk needs their uses."""
