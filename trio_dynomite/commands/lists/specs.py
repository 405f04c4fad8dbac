"""The specs of the commands on lists.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from trio_dynomite.commands.lists import lists, moves, search
from trio_dynomite.commands.spec import NO_KEYS, CommandSpec, keys_after, spec
from trio_dynomite.commands.timeouts import seconds

_TWO_KEYS = (1, 2, 1)
_ALL_BUT_TIMEOUT = (1, -2, 1)
_READ = "read list slow"
_WRITE = "write list slow"
_FAST = "write list fast"
_BLOCKING = "write list slow blocking"


def _first_timeout(args: list[bytes]) -> float:
    return seconds(args[1])


def _last_timeout(args: list[bytes]) -> float:
    return seconds(args[-1])


LIST_SPECS: tuple[CommandSpec, ...] = (
    spec("lpush", -3, "write denyoom fast", _FAST, lists.lpush),
    spec("rpush", -3, "write denyoom fast", _FAST, lists.rpush),
    spec("lpushx", -3, "write denyoom fast", _FAST, lists.lpushx),
    spec("rpushx", -3, "write denyoom fast", _FAST, lists.rpushx),
    spec("lpop", -2, "write fast", _FAST, lists.lpop),
    spec("rpop", -2, "write fast", _FAST, lists.rpop),
    spec("llen", 2, "readonly fast", "read list fast", lists.llen),
    spec("lindex", 3, "readonly", _READ, lists.lindex),
    spec("lset", 4, "write denyoom", _WRITE, lists.lset),
    spec("lrange", 4, "readonly", _READ, lists.lrange),
    spec("ltrim", 4, "write", _WRITE, lists.ltrim),
    spec("linsert", 5, "write denyoom", _WRITE, search.linsert),
    spec("lrem", 4, "write", _WRITE, search.lrem),
    spec("lpos", -3, "readonly", _READ, search.lpos),
    spec("lmove", 5, "write denyoom", _WRITE, moves.lmove, keys=_TWO_KEYS),
    spec("rpoplpush", 3, "write denyoom", _WRITE, moves.rpoplpush, keys=_TWO_KEYS),
    spec("lmpop", -4, "write movablekeys", _WRITE, moves.lmpop, keys=NO_KEYS, keys_of=keys_after(1)),
    spec(
        "blpop",
        -3,
        "write blocking",
        _BLOCKING,
        moves.blpop,
        keys=_ALL_BUT_TIMEOUT,
        blocking=_last_timeout,
    ),
    spec(
        "brpop",
        -3,
        "write blocking",
        _BLOCKING,
        moves.brpop,
        keys=_ALL_BUT_TIMEOUT,
        blocking=_last_timeout,
    ),
    spec(
        "blmove",
        6,
        "write denyoom blocking",
        _BLOCKING,
        moves.blmove,
        keys=_TWO_KEYS,
        blocking=_last_timeout,
    ),
    spec(
        "brpoplpush",
        4,
        "write denyoom blocking",
        _BLOCKING,
        moves.brpoplpush,
        keys=_TWO_KEYS,
        blocking=_last_timeout,
    ),
    spec(
        "blmpop",
        -5,
        "write blocking movablekeys",
        _BLOCKING,
        moves.blmpop,
        keys=NO_KEYS,
        keys_of=keys_after(2),
        blocking=_first_timeout,
    ),
)
