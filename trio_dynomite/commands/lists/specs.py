"""The specs of the commands on lists.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from functools import partial
from typing import Any

from trio_dynomite.commands.extents import counted_ends, one_of_each
from trio_dynomite.commands.lists import lists, moves, search, uses
from trio_dynomite.commands.spec import (
    ALL_BUT_TIMEOUT,
    NO_KEYS,
    TO_LIST,
    TWO_KEYS,
    CommandSpec,
    keys_after,
    spec,
)
from trio_dynomite.commands.timeouts import first_timeout, last_timeout
from trio_dynomite.commands.uses import at_once, each, ranks
from trio_dynomite.data.uses import Pop


def _push_all_back(key: bytes, args: list[bytes], taken: list[Any]) -> list[bytes]:
    """LEFT or RIGHT follows the timeout, the number of keys, and the keys."""
    is_left = args[3 + int(args[2])].upper() == b"LEFT"
    return [b"LPUSH" if is_left else b"RPUSH", key, *reversed(taken[0])]


_spec = partial(spec, categories="list")
_pushes = partial(_spec, announces=TO_LIST)
_moves = partial(_pushes, keys=TWO_KEYS, extents=one_of_each)
_waits_to_move = partial(_moves, blocking=last_timeout, waits_for="list")
_waits_to_pop = partial(
    _spec, keys=ALL_BUT_TIMEOUT, blocking=last_timeout, waits_for="list", extents=one_of_each
)

LIST_SPECS: tuple[CommandSpec, ...] = (
    _pushes("lpush", -3, "write denyoom fast", lists.lpush, adds_from=2),
    _pushes("rpush", -3, "write denyoom fast", lists.rpush, adds_from=2),
    _pushes("lpushx", -3, "write denyoom fast", lists.lpushx, builds=False),
    _pushes("rpushx", -3, "write denyoom fast", lists.rpushx, builds=False),
    _spec("lpop", -2, "write fast", lists.lpop, uses=uses.pop(is_left=True), builds=False),
    _spec("rpop", -2, "write fast", lists.rpop, uses=uses.pop(is_left=False), builds=False),
    _spec("llen", 2, "readonly fast", lists.llen),
    _spec("lindex", 3, "readonly", lists.lindex, uses=uses.index),
    _spec("lset", 4, "write denyoom", lists.lset, uses=uses.index, builds=False),
    _spec("lrange", 4, "readonly", lists.lrange, uses=ranks),
    _spec("ltrim", 4, "write", lists.ltrim, uses=uses.trim, builds=False),
    _pushes("linsert", 5, "write denyoom", search.linsert, uses=at_once(uses.linsert), builds=False),
    _spec("lrem", 4, "write", search.lrem, uses=at_once(uses.lrem), builds=False),
    _spec("lpos", -3, "readonly", search.lpos, uses=at_once(uses.lpos)),
    _moves("lmove", 5, "write denyoom", moves.lmove, uses=uses.move),
    _moves("rpoplpush", 3, "write denyoom", moves.rpoplpush, uses=each(Pop(1, is_left=False), 1, 2)),
    _spec(
        "lmpop",
        -4,
        "write movablekeys",
        moves.lmpop,
        keys=NO_KEYS,
        keys_of=keys_after(1),
        uses=lambda args: uses.mpop(args, 1),
        extents=counted_ends(1, b"LEFT", b"RIGHT"),
    ),
    _waits_to_pop(
        "blpop",
        -3,
        "write blocking",
        moves.blpop,
        uses=uses.pop_of_any(is_left=True),
        put_back=lambda key, args, taken: [b"LPUSH", key, *taken],
    ),
    _waits_to_pop(
        "brpop",
        -3,
        "write blocking",
        moves.brpop,
        uses=uses.pop_of_any(is_left=False),
        put_back=lambda key, args, taken: [b"RPUSH", key, *taken],
    ),
    _waits_to_move("blmove", 6, "write denyoom blocking", moves.blmove, uses=uses.move),
    _waits_to_move(
        "brpoplpush", 4, "write denyoom blocking", moves.brpoplpush, uses=each(Pop(1, is_left=False), 1, 2)
    ),
    _spec(
        "blmpop",
        -5,
        "write blocking movablekeys",
        moves.blmpop,
        keys=NO_KEYS,
        keys_of=keys_after(2),
        blocking=first_timeout,
        uses=lambda args: uses.mpop(args, 2),
        extents=counted_ends(2, b"LEFT", b"RIGHT"),
        waits_for="list",
        put_back=_push_all_back,
    ),
)
