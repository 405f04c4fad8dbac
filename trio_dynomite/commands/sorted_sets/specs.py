"""The specs of the commands on sorted sets.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from trio_dynomite.commands.sorted_sets import algebra, pops, ranges, sorted_sets
from trio_dynomite.commands.spec import NO_KEYS, CommandSpec, Gather, Handler, keys_after, spec
from trio_dynomite.commands.timeouts import seconds

_TWO_KEYS = (1, 2, 1)
_ALL_BUT_TIMEOUT = (1, -2, 1)
_READ = "read sortedset slow"
_FAST_READ = "read sortedset fast"
_WRITE = "write sortedset slow"
_FAST_WRITE = "write sortedset fast"
_SOURCES = keys_after(2)


def _target_and_sources(args: list[bytes]) -> list[bytes]:
    sources = _SOURCES(args)
    return [args[1], *sources] if sources else []


def _first_timeout(args: list[bytes]) -> float:
    return seconds(args[1])


def _last_timeout(args: list[bytes]) -> float:
    return seconds(args[-1])


def _reader(name: str, arity: int, handler: Handler) -> CommandSpec:
    """Make the spec of a command that reads several keys, after their number."""
    flags = "readonly movablekeys"
    return spec(name, arity, flags, _READ, handler, keys=NO_KEYS, keys_of=keys_after(1), gather=Gather.READS)


def _storer(name: str, handler: Handler) -> CommandSpec:
    """Make the spec of a command that reads several keys, after their number, and stores the result."""
    flags = "write denyoom movablekeys"
    return spec(name, -4, flags, _WRITE, handler, keys_of=_target_and_sources, gather=Gather.ALL_BUT_FIRST)


def _waiter(name: str, handler: Handler) -> CommandSpec:
    """Make the spec of a blocking command, whose last argument is the timeout."""
    flags, categories = "write blocking fast", "write sortedset fast blocking"
    return spec(name, -3, flags, categories, handler, keys=_ALL_BUT_TIMEOUT, blocking=_last_timeout)


SORTED_SET_SPECS: tuple[CommandSpec, ...] = (
    spec("zadd", -4, "write denyoom fast", _FAST_WRITE, sorted_sets.zadd),
    spec("zincrby", 4, "write denyoom fast", _FAST_WRITE, sorted_sets.zincrby),
    spec("zrem", -3, "write fast", _FAST_WRITE, sorted_sets.zrem),
    spec("zscore", 3, "readonly fast", _FAST_READ, sorted_sets.zscore),
    spec("zmscore", -3, "readonly fast", _FAST_READ, sorted_sets.zmscore),
    spec("zcard", 2, "readonly fast", _FAST_READ, sorted_sets.zcard),
    spec("zrank", -3, "readonly fast", _FAST_READ, sorted_sets.zrank),
    spec("zrevrank", -3, "readonly fast", _FAST_READ, sorted_sets.zrevrank),
    spec("zrandmember", -2, "readonly", _READ, sorted_sets.zrandmember),
    spec("zscan", -3, "readonly", _READ, sorted_sets.zscan),
    spec("zcount", 4, "readonly fast", _FAST_READ, ranges.zcount),
    spec("zlexcount", 4, "readonly fast", _FAST_READ, ranges.zlexcount),
    spec("zrange", -4, "readonly", _READ, ranges.zrange),
    spec("zrevrange", -4, "readonly", _READ, ranges.zrevrange),
    spec("zrangebyscore", -4, "readonly", _READ, ranges.zrangebyscore),
    spec("zrevrangebyscore", -4, "readonly", _READ, ranges.zrevrangebyscore),
    spec("zrangebylex", -4, "readonly", _READ, ranges.zrangebylex),
    spec("zrevrangebylex", -4, "readonly", _READ, ranges.zrevrangebylex),
    spec(
        "zrangestore",
        -5,
        "write denyoom",
        _WRITE,
        ranges.zrangestore,
        keys=_TWO_KEYS,
        gather=Gather.ALL_BUT_FIRST,
    ),
    spec("zremrangebyrank", 4, "write", _WRITE, ranges.zremrangebyrank),
    spec("zremrangebyscore", 4, "write", _WRITE, ranges.zremrangebyscore),
    spec("zremrangebylex", 4, "write", _WRITE, ranges.zremrangebylex),
    spec("zpopmin", -2, "write fast", _FAST_WRITE, pops.zpopmin),
    spec("zpopmax", -2, "write fast", _FAST_WRITE, pops.zpopmax),
    spec(
        "zmpop",
        -4,
        "write movablekeys",
        _WRITE,
        pops.zmpop,
        keys=NO_KEYS,
        keys_of=keys_after(1),
    ),
    _waiter("bzpopmin", pops.bzpopmin),
    _waiter("bzpopmax", pops.bzpopmax),
    spec(
        "bzmpop",
        -5,
        "write blocking movablekeys",
        "write sortedset slow blocking",
        pops.bzmpop,
        keys=NO_KEYS,
        keys_of=keys_after(2),
        blocking=_first_timeout,
    ),
    _reader("zunion", -3, algebra.zunion),
    _reader("zinter", -3, algebra.zinter),
    _reader("zdiff", -3, algebra.zdiff),
    _reader("zintercard", -3, algebra.zintercard),
    _storer("zunionstore", algebra.zunionstore),
    _storer("zinterstore", algebra.zinterstore),
    _storer("zdiffstore", algebra.zdiffstore),
)
