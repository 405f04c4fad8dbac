"""The specs of the commands on sorted sets.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from functools import partial
from typing import Any

from trio_dynomite.commands.extents import counted_ends, one_of_each
from trio_dynomite.commands.sorted_sets import algebra, pops, ranges, sorted_sets, uses
from trio_dynomite.commands.spec import (
    ALL_BUT_TIMEOUT,
    NO_KEYS,
    TO_SORTED_SET,
    TWO_KEYS,
    CommandSpec,
    Gather,
    keys_after,
    spec,
)
from trio_dynomite.commands.timeouts import first_timeout, last_timeout
from trio_dynomite.commands.uses import (
    UNKNOWN,
    at_once,
    common_count,
    counted,
    difference,
    draws,
    each,
    elements,
    intersection,
    ranks,
    scan,
    union,
)
from trio_dynomite.data.uses import Span

_SOURCES = keys_after(2)


def _target_and_sources(args: list[bytes]) -> list[bytes]:
    sources = _SOURCES(args)
    return [args[1], *sources] if sources else []


def _add_all_back(key: bytes, args: list[bytes], taken: list[Any]) -> list[bytes]:
    request = [b"ZADD", key, b"NX"]
    for member, score in taken[0]:
        request += [score if isinstance(score, bytes) else repr(score).encode(), member]
    return request


def _add_back(key: bytes, args: list[bytes], taken: list[Any]) -> list[bytes]:
    return _add_all_back(key, args, [[taken]])


_spec = partial(spec, categories="sortedset")
_adds = partial(_spec, uses=elements(-1, 2, -2), announces=TO_SORTED_SET)
_walks = partial(_spec, walks=True)
_removes = partial(_spec, builds=False)
_waits = partial(
    _spec,
    keys=ALL_BUT_TIMEOUT,
    extents=one_of_each,
    blocking=last_timeout,
    waits_for="zset",
    put_back=_add_back,
)
_combines = partial(_spec, keys=NO_KEYS, keys_of=keys_after(1), gather=Gather.READS)
_stores = partial(_spec, keys_of=_target_and_sources, gather=Gather.ALL_BUT_FIRST)

SORTED_SET_SPECS: tuple[CommandSpec, ...] = (
    _adds("zadd", -4, "write denyoom fast", sorted_sets.zadd, adds_from=2),
    _adds("zincrby", 4, "write denyoom fast", sorted_sets.zincrby),
    _removes("zrem", -3, "write fast", sorted_sets.zrem, uses=elements(2)),
    _spec("zscore", 3, "readonly fast", sorted_sets.zscore, uses=elements(2, 3)),
    _spec("zmscore", -3, "readonly fast", sorted_sets.zmscore, uses=elements(2)),
    _spec("zcard", 2, "readonly fast", sorted_sets.zcard),
    _spec("zrank", -3, "readonly fast", sorted_sets.zrank, uses=uses.rank),
    _spec("zrevrank", -3, "readonly fast", sorted_sets.zrevrank, uses=uses.rank),
    _spec("zrandmember", -2, "readonly", sorted_sets.zrandmember, uses=at_once(draws)),
    _walks("zscan", -3, "readonly", sorted_sets.zscan, uses=scan(b"NOSCORES")),
    _walks("zcount", 4, "readonly fast", ranges.zcount, uses=uses.zcount),
    _walks("zlexcount", 4, "readonly fast", ranges.zlexcount, uses=each(UNKNOWN, 1, 2)),
    _walks("zrange", -4, "readonly", ranges.zrange, uses=uses.members()),
    _walks("zrevrange", -4, "readonly", ranges.zrevrange, uses=uses.members(b"BYRANK", reverse=True)),
    _walks(
        "zrangebyscore", -4, "readonly", ranges.zrangebyscore, uses=uses.members(b"BYSCORE", reverse=False)
    ),
    _walks(
        "zrevrangebyscore",
        -4,
        "readonly",
        ranges.zrevrangebyscore,
        uses=uses.members(b"BYSCORE", reverse=True),
    ),
    _walks("zrangebylex", -4, "readonly", ranges.zrangebylex, uses=each(UNKNOWN, 1, 2)),
    _walks("zrevrangebylex", -4, "readonly", ranges.zrevrangebylex, uses=each(UNKNOWN, 1, 2)),
    _spec(
        "zrangestore",
        -5,
        "write denyoom",
        ranges.zrangestore,
        keys=TWO_KEYS,
        gather=Gather.ALL_BUT_FIRST,
        uses=at_once(uses.zrangestore),
    ),
    _removes("zremrangebyrank", 4, "write", ranges.zremrangebyrank, uses=at_once(ranks, removes=True)),
    _removes(
        "zremrangebyscore",
        4,
        "write",
        ranges.zremrangebyscore,
        uses=at_once(uses.members(b"BYSCORE", reverse=False), removes=True),
    ),
    _walks("zremrangebylex", 4, "write", ranges.zremrangebylex, uses=each(UNKNOWN, 1, 2), builds=False),
    _removes(
        "zpopmin", -2, "write fast", pops.zpopmin, uses=at_once(uses.ends(is_lowest=True), removes=True)
    ),
    _removes(
        "zpopmax", -2, "write fast", pops.zpopmax, uses=at_once(uses.ends(is_lowest=False), removes=True)
    ),
    _spec(
        "zmpop",
        -4,
        "write movablekeys",
        pops.zmpop,
        keys=NO_KEYS,
        keys_of=keys_after(1),
        uses=at_once(lambda args: uses.zmpop(args, 1), removes=True),
        extents=counted_ends(1, b"MIN", b"MAX"),
    ),
    _waits("bzpopmin", -3, "write blocking fast", pops.bzpopmin, uses=each(Span(0, 0), 1, -1), walks=True),
    _waits("bzpopmax", -3, "write blocking fast", pops.bzpopmax, uses=each(Span(-1, -1), 1, -1), walks=True),
    _walks(
        "bzmpop",
        -5,
        "write blocking movablekeys",
        pops.bzmpop,
        keys=NO_KEYS,
        keys_of=keys_after(2),
        blocking=first_timeout,
        uses=lambda args: uses.zmpop(args, 2),
        extents=counted_ends(2, b"MIN", b"MAX"),
        waits_for="zset",
        put_back=_add_all_back,
    ),
    _combines("zunion", -3, "readonly movablekeys", algebra.zunion, uses=counted(union, 1)),
    _combines("zinter", -3, "readonly movablekeys", algebra.zinter, uses=counted(intersection, 1)),
    _combines("zdiff", -3, "readonly movablekeys", algebra.zdiff, uses=counted(difference, 1)),
    _combines("zintercard", -3, "readonly movablekeys", algebra.zintercard, uses=common_count),
    _stores("zunionstore", -4, "write denyoom movablekeys", algebra.zunionstore, uses=counted(union, 2)),
    _stores(
        "zinterstore", -4, "write denyoom movablekeys", algebra.zinterstore, uses=counted(intersection, 2)
    ),
    _stores("zdiffstore", -4, "write denyoom movablekeys", algebra.zdiffstore, uses=counted(difference, 2)),
)
