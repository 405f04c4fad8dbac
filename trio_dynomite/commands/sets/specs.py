"""The specs of the commands on sets.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from trio_dynomite.commands.sets import algebra, sets
from trio_dynomite.commands.spec import NO_KEYS, CommandSpec, Gather, keys_after, spec

ALL_KEYS = (1, -1, 1)

SET_SPECS: tuple[CommandSpec, ...] = (
    spec("sadd", -3, "write denyoom fast", "write set fast", sets.sadd),
    spec("srem", -3, "write fast", "write set fast", sets.srem),
    spec("smembers", 2, "readonly", "read set slow", sets.smembers),
    spec("sismember", 3, "readonly fast", "read set fast", sets.sismember),
    spec("smismember", -3, "readonly fast", "read set fast", sets.smismember),
    spec("scard", 2, "readonly fast", "read set fast", sets.scard),
    spec("smove", 4, "write fast", "write set fast", sets.smove, keys=(1, 2, 1)),
    spec("spop", -2, "write fast", "write set fast", sets.spop),
    spec("srandmember", -2, "readonly", "read set slow", sets.srandmember),
    spec("sscan", -3, "readonly", "read set slow", sets.sscan),
    spec("sinter", -2, "readonly", "read set slow", algebra.sinter, keys=ALL_KEYS, gather=Gather.READS),
    spec("sunion", -2, "readonly", "read set slow", algebra.sunion, keys=ALL_KEYS, gather=Gather.READS),
    spec("sdiff", -2, "readonly", "read set slow", algebra.sdiff, keys=ALL_KEYS, gather=Gather.READS),
    spec(
        "sinterstore",
        -3,
        "write denyoom",
        "write set slow",
        algebra.sinterstore,
        keys=ALL_KEYS,
        gather=Gather.ALL_BUT_FIRST,
    ),
    spec(
        "sunionstore",
        -3,
        "write denyoom",
        "write set slow",
        algebra.sunionstore,
        keys=ALL_KEYS,
        gather=Gather.ALL_BUT_FIRST,
    ),
    spec(
        "sdiffstore",
        -3,
        "write denyoom",
        "write set slow",
        algebra.sdiffstore,
        keys=ALL_KEYS,
        gather=Gather.ALL_BUT_FIRST,
    ),
    spec(
        "sintercard",
        -3,
        "readonly movablekeys",
        "read set slow",
        algebra.sintercard,
        keys=NO_KEYS,
        keys_of=keys_after(1),
        gather=Gather.READS,
    ),
)
