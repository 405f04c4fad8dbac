"""The specs of the commands on streams.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO). XDELEX and XACKDEL are
Redis 8.2's.
"""

from functools import partial

from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.spec import (
    AFTER_SUBCOMMAND,
    NO_KEYS,
    TO_STREAM,
    Access,
    CommandSpec,
    Gather,
    container,
    help_of,
    spec,
)
from trio_dynomite.commands.streams import deletes, groups, info, pending, reads, streams, uses
from trio_dynomite.commands.streams.read_options import blocking, keys_of
from trio_dynomite.commands.uses import UNKNOWN, each


def _xreadgroup_accesses(args: list[bytes]) -> list[Access] | None:
    """The specification would take a group or consumer called STREAMS for that keyword."""
    if [word.upper() for word in args].count(b"STREAMS") < 2:
        return None
    return [(key, ["RO", "access"]) for key in keys_of(args)] or None


_spec = partial(spec, categories="stream")
_walks = partial(_spec, walks=True)
_waits = partial(_walks, keys=NO_KEYS, keys_of=keys_of, blocking=blocking, uses=uses.read, waits_for="stream")
_subcommand = partial(_spec, keys=AFTER_SUBCOMMAND)

STREAM_SPECS: tuple[CommandSpec, ...] = (
    _spec("xadd", -5, "write denyoom fast", streams.xadd, announces=TO_STREAM),
    _spec("xlen", 2, "readonly fast", streams.xlen),
    _walks("xrange", -4, "readonly", streams.xrange_, uses=uses.entries(reverse=False)),
    _walks("xrevrange", -4, "readonly", streams.xrevrange, uses=uses.entries(reverse=True)),
    _spec("xdel", -3, "write fast", streams.xdel, builds=False),
    _spec("xdelex", -5, "write fast", deletes.xdelex),
    _spec("xtrim", -4, "write", streams.xtrim, uses=uses.trim, builds=False),
    _spec("xsetid", -3, "write denyoom fast", streams.xsetid),
    _waits("xread", -4, "readonly blocking movablekeys", reads.xread, gather=Gather.READS),
    _waits(
        "xreadgroup",
        -7,
        "write blocking movablekeys",
        reads.xreadgroup,
        accesses=_xreadgroup_accesses,
        extents=reads.group_extents,
    ),
    _spec("xack", -4, "write fast", groups.xack, builds=False),
    _spec("xackdel", -6, "write fast", deletes.xackdel),
    _spec("xpending", -3, "readonly", pending.xpending),
    _spec("xclaim", -6, "write fast", pending.xclaim, builds=False),
    _walks("xautoclaim", -6, "write fast", pending.xautoclaim, uses=each(UNKNOWN, 1, 2), builds=False),
    container("xgroup"),
    _subcommand("xgroup|create", -5, "write denyoom", groups.xgroup_create),
    _subcommand("xgroup|createconsumer", 5, "write denyoom", groups.xgroup_createconsumer),
    _subcommand("xgroup|delconsumer", 5, "write", groups.xgroup_delconsumer),
    _subcommand("xgroup|destroy", 4, "write", groups.xgroup_destroy),
    help_of("xgroup", documented_help, categories="stream"),
    _subcommand("xgroup|setid", -5, "write", groups.xgroup_setid),
    container("xinfo"),
    _subcommand("xinfo|consumers", 4, "readonly", info.xinfo_consumers),
    _subcommand("xinfo|groups", 3, "readonly", info.xinfo_groups),
    help_of("xinfo", documented_help, categories="stream"),
    _subcommand("xinfo|stream", -3, "readonly", info.xinfo_stream),
)
