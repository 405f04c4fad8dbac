"""The rows of the commands on keys of any type.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from trio_dynomite.commands.dump import dump
from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.keys import expiry, keys, sort
from trio_dynomite.commands.keys.sort_options import sort_keys
from trio_dynomite.commands.row import AFTER_SUBCOMMAND, NO_KEYS, Gather, Spread, row

GENERIC_ROWS = (
    row("del", -2, "write", "keyspace write slow", keys.delete, keys=(1, -1, 1), spread=Spread.SUM),
    row("unlink", -2, "write fast", "keyspace write fast", keys.delete, keys=(1, -1, 1), spread=Spread.SUM),
    row("exists", -2, "readonly fast", "keyspace read fast", keys.exists, keys=(1, -1, 1), spread=Spread.SUM),
    row("type", 2, "readonly fast", "keyspace read fast", keys.type_),
    row("touch", -2, "readonly fast", "keyspace read fast", keys.touch, keys=(1, -1, 1), spread=Spread.SUM),
    row("expire", -3, "write fast", "keyspace write fast", expiry.expire),
    row("pexpire", -3, "write fast", "keyspace write fast", expiry.pexpire),
    row("expireat", -3, "write fast", "keyspace write fast", expiry.expireat),
    row("pexpireat", -3, "write fast", "keyspace write fast", expiry.pexpireat),
    row("ttl", 2, "readonly fast", "keyspace read fast", expiry.ttl),
    row("pttl", 2, "readonly fast", "keyspace read fast", expiry.pttl),
    row("expiretime", 2, "readonly fast", "keyspace read fast", expiry.expiretime),
    row("pexpiretime", 2, "readonly fast", "keyspace read fast", expiry.pexpiretime),
    row("persist", 2, "write fast", "keyspace write fast", expiry.persist),
    row("rename", 3, "write", "keyspace write slow", keys.rename, keys=(1, 2, 1)),
    row("renamenx", 3, "write fast", "keyspace write fast", keys.renamenx, keys=(1, 2, 1)),
    row(
        "copy",
        -3,
        "write denyoom",
        "keyspace write slow",
        keys.copy,
        keys=(1, 2, 1),
        gather=Gather.ALL_BUT_LAST,
    ),
    row("move", 3, "write fast", "keyspace write fast", keys.move, keys_of=lambda args: args[1:2]),
    row("object", -2, "", "slow", keys=NO_KEYS, spread=Spread.SESSION),
    row("object|encoding", 3, "readonly", "keyspace read slow", keys.object_encoding, keys=AFTER_SUBCOMMAND),
    row("object|freq", 3, "readonly", "keyspace read slow", keys.object_freq, keys=AFTER_SUBCOMMAND),
    row(
        "object|help",
        2,
        "loading stale",
        "keyspace slow",
        documented_help,
        keys=NO_KEYS,
        spread=Spread.SESSION,
    ),
    row("object|idletime", 3, "readonly", "keyspace read slow", keys.object_idletime, keys=AFTER_SUBCOMMAND),
    row("object|refcount", 3, "readonly", "keyspace read slow", keys.object_refcount, keys=AFTER_SUBCOMMAND),
    row("dump", 2, "readonly", "keyspace read slow", dump.dump),
    row("restore", -4, "write denyoom", "keyspace write slow dangerous", dump.restore, waits_if=dump.is_long),
    row(
        "restore-asking",
        -4,
        "write denyoom asking",
        "keyspace write slow dangerous",
        dump.restore,
        waits_if=dump.is_long,
    ),
)

SORT_ROWS = (
    row(
        "sort",
        -2,
        "write denyoom movablekeys",
        "write set sortedset list slow dangerous",
        sort.sort,
        keys_of=sort_keys,
        gather=Gather.ALL_BUT_LAST,
        more_keys=sort.weight_keys,
    ),
    row(
        "sort_ro",
        -2,
        "readonly movablekeys",
        "read set sortedset list slow dangerous",
        sort.sort_ro,
        gather=Gather.READS,
        more_keys=sort.weight_keys,
    ),
)
