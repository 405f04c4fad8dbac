"""The specs of the commands on keys of any type.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from trio_dynomite.commands.dump import dump
from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.keys import expiry, keys, sort
from trio_dynomite.commands.keys.sort_options import sort_keys
from trio_dynomite.commands.spec import AFTER_SUBCOMMAND, NO_KEYS, Gather, Routing, spec

GENERIC_SPECS = (
    spec("del", -2, "write", "keyspace write slow", keys.delete, keys=(1, -1, 1), routing=Routing.SUM),
    spec(
        "unlink", -2, "write fast", "keyspace write fast", keys.delete, keys=(1, -1, 1), routing=Routing.SUM
    ),
    spec(
        "exists", -2, "readonly fast", "keyspace read fast", keys.exists, keys=(1, -1, 1), routing=Routing.SUM
    ),
    spec("type", 2, "readonly fast", "keyspace read fast", keys.type_),
    spec(
        "touch", -2, "readonly fast", "keyspace read fast", keys.touch, keys=(1, -1, 1), routing=Routing.SUM
    ),
    spec("expire", -3, "write fast", "keyspace write fast", expiry.expire),
    spec("pexpire", -3, "write fast", "keyspace write fast", expiry.pexpire),
    spec("expireat", -3, "write fast", "keyspace write fast", expiry.expireat),
    spec("pexpireat", -3, "write fast", "keyspace write fast", expiry.pexpireat),
    spec("ttl", 2, "readonly fast", "keyspace read fast", expiry.ttl),
    spec("pttl", 2, "readonly fast", "keyspace read fast", expiry.pttl),
    spec("expiretime", 2, "readonly fast", "keyspace read fast", expiry.expiretime),
    spec("pexpiretime", 2, "readonly fast", "keyspace read fast", expiry.pexpiretime),
    spec("persist", 2, "write fast", "keyspace write fast", expiry.persist),
    spec("rename", 3, "write", "keyspace write slow", keys.rename, keys=(1, 2, 1)),
    spec("renamenx", 3, "write fast", "keyspace write fast", keys.renamenx, keys=(1, 2, 1)),
    spec(
        "copy",
        -3,
        "write denyoom",
        "keyspace write slow",
        keys.copy,
        keys=(1, 2, 1),
        gather=Gather.ALL_BUT_LAST,
    ),
    spec("move", 3, "write fast", "keyspace write fast", keys.move, keys_of=lambda args: args[1:2]),
    spec("object", -2, "", "slow", keys=NO_KEYS, routing=Routing.SESSION),
    spec("object|encoding", 3, "readonly", "keyspace read slow", keys.object_encoding, keys=AFTER_SUBCOMMAND),
    spec("object|freq", 3, "readonly", "keyspace read slow", keys.object_freq, keys=AFTER_SUBCOMMAND),
    spec(
        "object|help",
        2,
        "loading stale",
        "keyspace slow",
        documented_help,
        keys=NO_KEYS,
        routing=Routing.SESSION,
    ),
    spec("object|idletime", 3, "readonly", "keyspace read slow", keys.object_idletime, keys=AFTER_SUBCOMMAND),
    spec("object|refcount", 3, "readonly", "keyspace read slow", keys.object_refcount, keys=AFTER_SUBCOMMAND),
    spec("dump", 2, "readonly", "keyspace read slow", dump.dump),
    spec(
        "restore", -4, "write denyoom", "keyspace write slow dangerous", dump.restore, waits_if=dump.is_long
    ),
    spec(
        "restore-asking",
        -4,
        "write denyoom asking",
        "keyspace write slow dangerous",
        dump.restore,
        waits_if=dump.is_long,
    ),
)

SORT_SPECS = (
    spec(
        "sort",
        -2,
        "write denyoom movablekeys",
        "write set sortedset list slow dangerous",
        sort.sort,
        keys_of=sort_keys,
        gather=Gather.ALL_BUT_LAST,
        more_keys=sort.weight_keys,
    ),
    spec(
        "sort_ro",
        -2,
        "readonly movablekeys",
        "read set sortedset list slow dangerous",
        sort.sort_ro,
        gather=Gather.READS,
        more_keys=sort.weight_keys,
    ),
)
