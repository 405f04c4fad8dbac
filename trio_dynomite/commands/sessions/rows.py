"""The rows of the commands without a handler, which the server or the coordinator answers.

Flags, arities, key positions and categories are Valkey 9.1's own (its COMMAND INFO), except those of
DYNO_CONFIG, SENTINEL and CLUSTERSCAN, whose cursor is no key because any node continues a scan.
"""

from attrs import evolve

from trio_dynomite.commands.keys import keys as key_commands
from trio_dynomite.commands.row import AFTER_SUBCOMMAND, NO_KEYS, ONE_KEY, Row, Spread, row

_ALL_ARE_KEYS = (1, -1, 1)
_ADMIN = ("admin noscript loading stale", "admin slow dangerous")
_ANYBODY = ("noscript loading stale", "slow")
_MOVING = {
    "addslots": -3,
    "addslotsrange": -4,
    "delslots": -3,
    "delslotsrange": -4,
    "flushslots": 2,
    "setslot": -4,
    "migrateslots": -4,
    "getslotmigrations": 2,
    "cancelslotmigrations": 2,
    "syncslots": -3,
    "bumpepoch": 2,
    "set-config-epoch": 3,
    "saveconfig": 2,
    "failover": -2,
    "replicate": -3,
}
"""The subcommands with which operators arrange a Redis Cluster, and their arities."""


def _row(
    name: str,
    arity: int,
    flags: str = _ADMIN[0],
    categories: str = _ADMIN[1],
    keys: tuple[int, int, int] = NO_KEYS,
    spread: Spread = Spread.SESSION,
) -> Row:
    return row(name, arity, flags, categories, keys=keys, spread=spread)


def _help(name: str) -> Row:
    return _row(name, 2, "loading stale", "slow")


def _container(name: str) -> Row:
    return _row(name, -2, "", "slow")


KEYSPACE_ROWS = (
    _row("keys", 2, "readonly", "keyspace read slow dangerous", spread=Spread.KEYSPACE),
    _row("scan", -2, "readonly", "keyspace read slow", spread=Spread.KEYSPACE),
    _row("clusterscan", -2, "readonly no_multi", "keyspace read slow", spread=Spread.KEYSPACE),
    _row("dbsize", 1, "readonly fast", "keyspace read fast", spread=Spread.KEYSPACE),
    _row("randomkey", 1, "readonly", "keyspace read slow", spread=Spread.KEYSPACE),
    _row("flushall", -1, "write", "keyspace write slow dangerous", spread=Spread.KEYSPACE),
    _row("flushdb", -1, "write", "keyspace write slow dangerous", spread=Spread.KEYSPACE),
)

SESSION_ROWS = (
    _row("ping", -1, "fast", "fast connection"),
    _row("echo", 2, "loading stale fast", "fast connection"),
    _row("hello", -1, "noscript loading stale fast no_auth allow_busy", "fast connection"),
    _row("auth", -2, "noscript loading stale fast no_auth allow_busy", "fast connection"),
    _row("select", 2, "loading stale fast allow_busy", "fast connection"),
    _container("client"),
    _row("client|caching", 3, "noscript loading stale allow_busy", "slow connection"),
    _row("client|capa", -3, "noscript loading stale allow_busy", "slow connection"),
    _row("client|getname", 2, "noscript loading stale allow_busy", "slow connection"),
    _row("client|getredir", 2, "noscript loading stale allow_busy", "slow connection"),
    _row("client|help", 2, "loading stale", "slow connection"),
    _row("client|id", 2, "noscript loading stale allow_busy", "slow connection"),
    _row("client|import-source", 3, "noscript loading stale", "slow connection"),
    _row("client|info", 2, "noscript loading stale", "slow connection"),
    _row("client|kill", -3, "admin noscript loading stale", "admin slow dangerous connection"),
    _row("client|list", -2, "admin noscript loading stale", "admin slow dangerous connection"),
    _row("client|no-evict", 3, "admin noscript loading stale allow_busy", "admin slow dangerous connection"),
    _row("client|no-touch", 3, "noscript loading stale allow_busy", "slow connection"),
    _row("client|pause", -3, "admin noscript loading stale", "admin slow dangerous connection"),
    _row("client|reply", 3, "noscript loading stale no_multi allow_busy", "slow connection"),
    _row("client|setinfo", 4, "noscript loading stale allow_busy", "slow connection"),
    _row("client|setname", 3, "noscript loading stale allow_busy", "slow connection"),
    _row("client|tracking", -3, "noscript loading stale", "slow connection"),
    _row("client|trackinginfo", 2, "noscript loading stale", "slow connection"),
    _row("client|unblock", -3, "admin noscript loading stale", "admin slow dangerous connection"),
    _row("client|unpause", 2, "admin noscript loading stale", "admin slow dangerous connection"),
    _row("command", -1, "loading stale", "slow connection"),
    _row("command|count", 2, "loading stale", "slow connection"),
    _row("command|docs", -2, "loading stale", "slow connection"),
    _row("command|getkeys", -3, "loading stale", "slow connection"),
    _row("command|getkeysandflags", -3, "loading stale", "slow connection"),
    _row("command|help", 2, "loading stale", "slow connection"),
    _row("command|info", -2, "loading stale", "slow connection"),
    _row("command|list", -2, "loading stale", "slow connection"),
    _row("info", -1, "loading stale", "slow dangerous"),
    _container("config"),
    _row("config|get", -3, "admin noscript loading stale", "admin slow dangerous"),
    _help("config|help"),
    _row("config|resetstat", 2, "admin noscript loading stale", "admin slow dangerous"),
    _row("config|rewrite", 2, "admin noscript loading stale", "admin slow dangerous"),
    _row("config|set", -4, "admin noscript loading stale", "admin slow dangerous"),
    _row("quit", -1, "noscript loading stale fast no_auth allow_busy", "fast connection"),
    _row("reset", 1, "noscript loading stale fast no_auth allow_busy", "fast connection"),
    _row("readonly", 1, "loading stale fast", "fast connection"),
    _row("readwrite", 1, "loading stale fast", "fast connection"),
    _row("asking", 1, "fast", "fast connection"),
    _container("cluster"),
    _row("cluster|count-failure-reports", 3, "admin stale", "admin slow dangerous"),
    _row("cluster|countkeysinslot", 3, "stale", "slow"),
    evolve(_row("cluster|forget", 3, "admin stale no_async_loading", "admin slow dangerous"), own_arity=4),
    _row("cluster|getkeysinslot", 4, "stale", "slow"),
    _help("cluster|help"),
    _row("cluster|info", 2, "loading stale", "slow"),
    _row("cluster|keyslot", 3, "stale", "slow"),
    _row("cluster|links", 2, "stale", "slow"),
    _row("cluster|meet", -4, "admin stale no_async_loading", "admin slow dangerous"),
    _row("cluster|myid", 2, "loading stale", "slow"),
    _row("cluster|myshardid", 2, "loading stale", "slow"),
    _row("cluster|nodes", 2, "loading stale", "slow"),
    _row("cluster|repair", -3, "admin stale", "admin slow dangerous"),
    _row("cluster|replicas", 3, "admin stale"),
    _row("cluster|slaves", 3, "admin stale"),
    _row("cluster|slot-stats", -4, "loading stale", "slow"),
    _row("cluster|flushslot", -3, "write admin no_async_loading", "keyspace write admin slow dangerous"),
    _row("cluster|reset", -2, "admin noscript stale"),
    *[_row(f"cluster|{name}", arity, "admin stale no_async_loading") for name, arity in _MOVING.items()],
    _row("cluster|shards", 2, "loading stale", "slow"),
    _row("cluster|slots", 2, "loading stale", "slow"),
    _row("sentinel", -2, "noscript loading stale", "slow connection"),
    _row("time", 1, "loading stale fast", "fast"),
    _row("wait", 3, "blocking", "slow blocking connection"),
    _row("lolwut", -1, "readonly fast", "read fast"),
    _row("role", 1, "noscript loading stale fast", "admin fast dangerous"),
    _row("dyno_config:conn_consistency", 2, "noscript loading stale fast", "fast connection"),
    _row("dyno_config:conn_deadline", -1, "noscript loading stale fast no_auth", "fast connection"),
    _row("dyno_config:members", 1, "noscript loading stale", "slow connection"),
)

TRANSACTION_ROWS = (
    _row("multi", 1, "noscript loading stale fast no_multi allow_busy", "fast transaction"),
    _row("exec", 1, "noscript loading stale skip_commandlog", "slow transaction"),
    _row("discard", 1, "noscript loading stale fast allow_busy", "fast transaction"),
    _row("watch", -2, "noscript loading stale fast no_multi allow_busy", "fast transaction", _ALL_ARE_KEYS),
    _row("unwatch", 1, "noscript loading stale fast allow_busy", "fast transaction"),
)

PUBSUB_ROWS = (
    _row("subscribe", -2, "pubsub noscript loading stale", "pubsub slow"),
    _row("unsubscribe", -1, "pubsub noscript loading stale", "pubsub slow"),
    _row("psubscribe", -2, "pubsub noscript loading stale", "pubsub slow"),
    _row("punsubscribe", -1, "pubsub noscript loading stale", "pubsub slow"),
    _row("ssubscribe", -2, "pubsub noscript loading stale", "pubsub slow", _ALL_ARE_KEYS),
    _row("sunsubscribe", -1, "pubsub noscript loading stale", "pubsub slow", _ALL_ARE_KEYS),
    _row("publish", 3, "pubsub loading stale fast", "pubsub fast"),
    _row("spublish", 3, "pubsub loading stale fast", "pubsub fast", ONE_KEY),
    _container("pubsub"),
    _row("pubsub|channels", -2, "pubsub loading stale", "pubsub slow"),
    _help("pubsub|help"),
    _row("pubsub|numpat", 2, "pubsub loading stale", "pubsub slow"),
    _row("pubsub|numsub", -2, "pubsub loading stale", "pubsub slow"),
    _row("pubsub|shardchannels", -2, "pubsub loading stale", "pubsub slow"),
    _row("pubsub|shardnumsub", -2, "pubsub loading stale", "pubsub slow"),
)

ACL_ROWS = (
    _container("acl"),
    _row("acl|cat", -2, *_ANYBODY),
    _row("acl|deluser", -3),
    _row("acl|dryrun", -4),
    _row("acl|genpass", -2, *_ANYBODY),
    _row("acl|getuser", 3),
    _help("acl|help"),
    _row("acl|list", 2),
    _row("acl|load", 2),
    _row("acl|log", -2),
    _row("acl|save", 2),
    _row("acl|setuser", -3),
    _row("acl|users", 2),
    _row("acl|whoami", 2, *_ANYBODY),
)

TOOL_ROWS = (
    _container("slowlog"),
    _row("slowlog|get", -2, "admin loading stale"),
    _help("slowlog|help"),
    _row("slowlog|len", 2, "admin loading stale"),
    _row("slowlog|reset", 2, "admin loading stale"),
    _container("commandlog"),
    _row("commandlog|get", 4, "admin loading stale"),
    _help("commandlog|help"),
    _row("commandlog|len", 3, "admin loading stale"),
    _row("commandlog|reset", 3, "admin loading stale"),
    _container("latency"),
    _row("latency|doctor", 2),
    _row("latency|graph", 3),
    _help("latency|help"),
    _row("latency|histogram", -2),
    _row("latency|history", 3),
    _row("latency|latest", 2),
    _row("latency|reset", -2),
    _container("memory"),
    _row("memory|doctor", 2, "", "slow"),
    _help("memory|help"),
    _row("memory|malloc-stats", 2, "loading", "slow"),
    _row("memory|purge", 2, "loading", "slow"),
    _row("memory|stats", 2, "", "slow"),
    row("memory|usage", -3, "readonly", "read slow", key_commands.memory_usage, keys=AFTER_SUBCOMMAND),
    _container("module"),
    _help("module|help"),
    _row("module|list", 2, "admin noscript"),
    _row("module|load", -3, "admin noscript no_async_loading"),
    _row("module|loadex", -3, "admin noscript no_async_loading"),
    _row("module|unload", 3, "admin noscript no_async_loading"),
    _row("monitor", 1),
    _row("debug", -2),
    _row("save", 1, "admin noscript no_async_loading no_multi"),
    _row("bgsave", -1, "admin noscript no_async_loading"),
    _row("bgrewriteaof", 1, "admin noscript no_async_loading"),
    _row("lastsave", 1, "loading stale fast", "admin fast dangerous"),
    _row("shutdown", -1, "admin noscript loading stale no_multi allow_busy"),
    _row("replicaof", 3, "admin noscript stale no_async_loading"),
    _row("slaveof", 3, "admin noscript stale no_async_loading"),
    _row("failover", -1, "admin noscript stale"),
    _row("replconf", -1, "admin noscript loading stale allow_busy"),
    _row("psync", -3, "admin noscript no_async_loading no_multi"),
    _row("sync", 1, "admin noscript no_async_loading no_multi"),
    _row("waitaof", 4, "blocking", "slow blocking connection"),
    _row("swapdb", 3, "write fast", "keyspace write fast dangerous"),
    _row("migrate", -6, "write movablekeys", "keyspace write slow dangerous", (3, 3, 1)),
)
