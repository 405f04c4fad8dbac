"""The specs of the commands on keys of any type.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from functools import partial

from trio_dynomite.commands import databases
from trio_dynomite.commands.dump import dump
from trio_dynomite.commands.extents import outlines
from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.key_places import OVERWRITE, READ
from trio_dynomite.commands.keys import expiry, keys, sort
from trio_dynomite.commands.keys.sort_options import needs_every_key, patterns, sort_keys
from trio_dynomite.commands.spec import (
    AFTER_SUBCOMMAND,
    ALL_KEYS,
    TWO_KEYS,
    Access,
    Databases,
    Gather,
    Routing,
    container,
    help_of,
    spec,
)
from trio_dynomite.commands.uses import WHOLE, union
from trio_dynomite.data.entry_id import ID_MAX
from trio_dynomite.data.uses import ALL, Ids, Span, Uses


def _sort_accesses(args: list[bytes]) -> list[Access]:
    source, *target = sort_keys(args)
    return [(source, READ), *[(key, OVERWRITE) for key in target]]


def _copy_databases(args: list[bytes]) -> Databases:
    return Databases([args[at + 1] for at in range(3, len(args) - 1) if args[at].upper() == b"DB"])


def _whole_source(args: list[bytes]) -> Uses:
    return union(args[1:2])


_spec = partial(spec, categories="keyspace")
_summed = partial(_spec, keys=ALL_KEYS, routing=Routing.SUM, extents=outlines)
_object = partial(_spec, keys=AFTER_SUBCOMMAND)
_restores = partial(spec, categories="keyspace dangerous", waits_if=dump.is_long)
_sorts = partial(
    spec,
    categories="set sortedset list dangerous",
    more_keys=sort.weight_keys,
    patterns=patterns,
    lookups=(partial(sort.lookups, b"BY"), partial(sort.lookups, b"GET")),
    needs_every_key=needs_every_key,
    uses=_whole_source,
)

GENERIC_SPECS = (
    _summed("del", -2, "write", keys.delete, builds=False),
    _summed("unlink", -2, "write fast", keys.delete, builds=False),
    _summed("exists", -2, "readonly fast", keys.exists),
    _spec("type", 2, "readonly fast", keys.type_),
    _summed("touch", -2, "readonly fast", keys.touch),
    _spec("expire", -3, "write fast", expiry.expire, builds=False),
    _spec("pexpire", -3, "write fast", expiry.pexpire, builds=False),
    _spec("expireat", -3, "write fast", expiry.expireat, builds=False),
    _spec("pexpireat", -3, "write fast", expiry.pexpireat, builds=False),
    _spec("ttl", 2, "readonly fast", expiry.ttl),
    _spec("pttl", 2, "readonly fast", expiry.pttl),
    _spec("expiretime", 2, "readonly fast", expiry.expiretime),
    _spec("pexpiretime", 2, "readonly fast", expiry.pexpiretime),
    _spec("persist", 2, "write fast", expiry.persist, builds=False),
    _spec("rename", 3, "write", keys.rename, keys=TWO_KEYS, uses=_whole_source),
    _spec("renamenx", 3, "write fast", keys.renamenx, keys=TWO_KEYS, uses=_whole_source),
    _spec(
        "copy",
        -3,
        "write denyoom",
        keys.copy,
        keys=TWO_KEYS,
        gather=Gather.ALL_BUT_LAST,
        uses=_whole_source,
        databases=_copy_databases,
        with_names=databases.copy_with_names,
    ),
    _spec(
        "move",
        3,
        "write fast",
        keys.move,
        keys_of=lambda args: args[1:2],
        uses=_whole_source,
        databases=lambda args: Databases(args[2:3]),
        with_names=databases.move_with_names,
    ),
    container("object"),
    _object("object|encoding", 3, "readonly", keys.object_encoding),
    _object("object|freq", 3, "readonly", keys.object_freq, tells_usage=True),
    help_of("object", documented_help, categories="keyspace"),
    _object("object|idletime", 3, "readonly", keys.object_idletime, tells_usage=True),
    _object("object|refcount", 3, "readonly", keys.object_refcount),
    _spec(
        "dump",
        2,
        "readonly",
        dump.dump,
        uses=lambda args: [(args[1], part) for part in (WHOLE, Span(0, -1), Ids(0, ID_MAX, ALL))],
        walks=True,
    ),
    _restores("restore", -4, "write denyoom", dump.restore),
    _restores("restore-asking", -4, "write denyoom asking", dump.restore),
)

SORT_SPECS = (
    _sorts(
        "sort",
        -2,
        "write denyoom movablekeys",
        sort.sort,
        keys_of=sort_keys,
        gather=Gather.ALL_BUT_LAST,
        accesses=_sort_accesses,
    ),
    _sorts(
        "sort_ro",
        -2,
        "readonly movablekeys",
        sort.sort_ro,
        gather=Gather.READS,
        accesses=lambda args: [(args[1], READ)],
    ),
)
