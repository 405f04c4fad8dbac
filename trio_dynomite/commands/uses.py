"""The elements that commands read, if their arguments tell that (`data/uses.py`).

Options may be taken for elements. The functions raise CommandError for some requests that are refused anyway.
"""

from collections.abc import Callable, Mapping

from trio_dynomite.commands.lists.moves import mpop_arguments
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.data.uses import Pop, Span, Uses

UsesOf = Callable[[list[bytes]], Uses]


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


_BY_NAMES: dict[str, UsesOf] = {
    "hget hexists hstrlen hsetnx hincrby hincrbyfloat sismember zscore zrank zrevrank": _elements(2, 3),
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
    "lrange": lambda args: [(args[1], _span(args[2], args[3]))],
}
USES: Mapping[str, UsesOf] = {name: of for names, of in _BY_NAMES.items() for name in names.split()}
"""By the names of the commands."""
