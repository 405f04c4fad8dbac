"""The specs of the commands on hashes.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO).
"""

from trio_dynomite.commands.hashes import expiry, fields, hashes
from trio_dynomite.commands.spec import CommandSpec, spec

HASH_SPECS: tuple[CommandSpec, ...] = (
    spec("hset", -4, "write denyoom fast", "write hash fast", hashes.hset),
    spec("hmset", -4, "write denyoom fast", "write hash fast", hashes.hmset),
    spec("hsetnx", 4, "write denyoom fast", "write hash fast", hashes.hsetnx),
    spec("hget", 3, "readonly fast", "read hash fast", hashes.hget),
    spec("hmget", -3, "readonly fast", "read hash fast", hashes.hmget),
    spec("hdel", -3, "write fast", "write hash fast", hashes.hdel),
    spec("hexists", 3, "readonly fast", "read hash fast", hashes.hexists),
    spec("hlen", 2, "readonly fast", "read hash fast", hashes.hlen),
    spec("hstrlen", 3, "readonly fast", "read hash fast", hashes.hstrlen),
    spec("hgetall", 2, "readonly", "read hash slow", hashes.hgetall),
    spec("hkeys", 2, "readonly", "read hash slow", hashes.hkeys),
    spec("hvals", 2, "readonly", "read hash slow", hashes.hvals),
    spec("hincrby", 4, "write denyoom fast", "write hash fast", hashes.hincrby),
    spec("hincrbyfloat", 4, "write denyoom fast", "write hash fast", hashes.hincrbyfloat),
    spec("hrandfield", -2, "readonly", "read hash slow", hashes.hrandfield),
    spec("hscan", -3, "readonly", "read hash slow", hashes.hscan),
    spec("hsetex", -6, "write denyoom fast", "write hash fast", fields.hsetex),
    spec("hgetex", -5, "write fast", "write hash fast", fields.hgetex),
    spec("hgetdel", -5, "write fast", "write hash fast", fields.hgetdel),
    spec("hexpire", -6, "write fast", "write hash fast", expiry.hexpire),
    spec("hpexpire", -6, "write fast", "write hash fast", expiry.hpexpire),
    spec("hexpireat", -6, "write fast", "write hash fast", expiry.hexpireat),
    spec("hpexpireat", -6, "write fast", "write hash fast", expiry.hpexpireat),
    spec("httl", -5, "readonly fast", "read hash fast", expiry.httl),
    spec("hpttl", -5, "readonly fast", "read hash fast", expiry.hpttl),
    spec("hexpiretime", -5, "readonly fast", "read hash fast", expiry.hexpiretime),
    spec("hpexpiretime", -5, "readonly fast", "read hash fast", expiry.hpexpiretime),
    spec("hpersist", -5, "write fast", "write hash fast", expiry.hpersist),
)
