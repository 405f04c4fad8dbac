"""What applications do with a Redis: the operations, their data, and the targets for their CPU time.

An operation is one or more commands. It is drawn for a place in a pipeline, on a connection with a hash tag
of its own.
"""

import hashlib
import itertools
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from random import Random

from attrs import evolve, frozen

from benchmarks.load import CONNECTIONS, Words

NOW = "@" * 9
"""In an operation, stands for the number of operations so far. It makes keys and times new."""
FIRST = 100_000_000
"""That number at the start."""
Operation = Callable[[Random, int, str], list[Words]]
Data = Callable[[], Iterable[Words]]

_KEYS, _RECORDS, _ELEMENTS, _TAGS = 20_000, 5000, 50_000, 400
_VALUE = "v" * 100
_WINDOW = """
local now = tonumber(ARGV[1])
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - tonumber(ARGV[2]))
if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[3]) then return 0 end
redis.call('ZADD', KEYS[1], now, ARGV[4])
redis.call('PEXPIRE', KEYS[1], 60000)
return 1
"""
_WINDOW_SHA = hashlib.sha1(_WINDOW.encode()).hexdigest()
_USERS, _CALLS = 200, 50


@frozen(kw_only=True)
class Workload:
    """One kind of work. Targets are the highest ratios of CPU time with 16 operations in flight."""

    name: str
    operation: Operation
    data: Data = tuple
    setup: tuple[Words, ...] = ()
    """Sent to every server process first."""
    hello: tuple[Words, ...] = ()
    """Sent on every connection of the load."""
    bystander: tuple[Words, ...] = ()
    """Sent by another client, which stays and reads nothing."""
    connections: int = CONNECTIONS
    scale: float = 1
    """Multiplies the number of different operations, so that they reach as much of more data."""
    target: float | None = None
    """Of one node, over redis-server."""
    single_target: float = 1.5
    """The same with one operation in flight."""
    quorum_target: float | None = None
    """Of three racks at DC_QUORUM, over a Valkey cluster. Without one, it is not measured there."""


def key_of(commands: list[Words]) -> str:
    """The key by which a cluster client routes an operation."""
    words = commands[commands[0][0] == "MULTI"]
    return words[{"EVALSHA": 3, "XGROUP": 2}.get(words[0], 1)]


@cache
def _weights(count: int) -> list[float]:
    return list(itertools.accumulate(1 / rank**0.99 for rank in range(1, count + 1)))


def skewed(chance: Random, count: int) -> int:
    """Draw a number below `count`, by Zipf's law."""
    return chance.choices(range(count), cum_weights=_weights(count))[0]


def _cache_of(size: str) -> tuple[Words, ...]:
    return (("CONFIG", "SET", "maxmemory", size, "maxmemory-policy", "allkeys-lru"),)


def _strings() -> Iterator[Words]:
    return (("SET", f"app:{number}", _VALUE) for number in range(_KEYS))


def _hashes(name: str, value: str, count: int = _RECORDS) -> Data:
    fields = [word for number in range(10) for word in (f"field{number}", value)]
    return lambda: (("HSET", f"{name}:{number}", *fields) for number in range(count))


def _set(chance: Random, at: int, tag: str) -> list[Words]:
    return [("SET", f"app:{chance.randrange(_KEYS)}", _VALUE)]


def _cache(chance: Random, at: int, tag: str) -> list[Words]:
    """Twitter's caches (Yang and others, OSDI 2020): small objects with a TTL, skewed, mostly read."""
    key = f"app:{skewed(chance, _KEYS)}"
    return [("GET", key) if chance.random() < 0.9 else ("SET", key, _VALUE * 2, "EX", "3600")]


def _mixed(chance: Random, at: int, tag: str) -> list[Words]:
    """A read and a write. Now and then, a command follows that the native core leaves to Python."""
    key = f"app:{chance.randrange(_KEYS)}"
    return [("GET", key), ("SET", key, _VALUE), *[("TIME",)] * (chance.random() < 0.05)]


def _sessions(count: int) -> Workload:
    """Hashes of 10 fields, read whole or changed in two. Each use renews the TTL."""

    def operation(chance: Random, at: int, tag: str) -> list[Words]:
        key = f"session:{chance.randrange(count)}"
        use = ("HGETALL", key) if chance.random() < 0.8 else ("HSET", key, "field0", NOW, "field1", "w" * 30)
        return [use, ("EXPIRE", key, "1800")]

    data = _hashes("session", "v" * 30, count)
    return Workload(name="sessions", operation=operation, data=data, target=1.1, quorum_target=2.2)


def _ycsb(reads: float) -> Operation:
    """Records of 10 fields of 100 bytes, read whole or changed in one."""

    def operation(chance: Random, at: int, tag: str) -> list[Words]:
        key, field = f"user:{skewed(chance, _RECORDS)}", f"field{chance.randrange(10)}"
        return [("HGETALL", key) if chance.random() < reads else ("HSET", key, field, _VALUE)]

    return operation


def _fixed_window(chance: Random, at: int, tag: str) -> list[Words]:
    key = f"rate:{chance.randrange(_RECORDS)}"
    return [("MULTI",), ("INCR", key), ("EXPIRE", key, "60"), ("EXEC",)]


def _sliding_window(users: int) -> Operation:
    """A sorted set with about 50 calls. Time is the number of operations."""

    def operation(chance: Random, at: int, tag: str) -> list[Words]:
        key, span = f"window:{chance.randrange(users)}", str(users * _CALLS)
        return [("EVALSHA", _WINDOW_SHA, "1", key, NOW, span, "1000", f"{NOW}:{at}")]

    return operation


def _windows() -> Iterator[Words]:
    past = [word for at in range(FIRST - _USERS * _CALLS, FIRST, _USERS) for word in (str(at), f"{at}:old")]
    return (("ZADD", f"window:{user}", *past) for user in range(_USERS))


def _worn_window() -> Iterator[Words]:
    """A window through which 10,000 calls have passed."""
    for number in range(10_000):
        yield from (("ZADD", "window:0", "1", f"gone{number}"), ("ZREM", "window:0", f"gone{number}"))


def _leaderboard(chance: Random, at: int, tag: str) -> list[Words]:
    """Ten boards of 5000 players: points, a player's rank, and the top ten."""
    key, player, kind = f"board:{chance.randrange(10)}", f"p{chance.randrange(_RECORDS)}", chance.random()
    if kind < 0.5:
        return [("ZINCRBY", key, str(chance.randrange(1, 100)), player)]
    return [("ZREVRANK", key, player) if kind < 0.8 else ("ZREVRANGE", key, "0", "9", "WITHSCORES")]


def _boards() -> Iterator[Words]:
    players = [word for number in range(_RECORDS) for word in (str(number * 7919 % 10_007), f"p{number}")]
    return (("ZADD", f"board:{number}", *players) for number in range(10))


def _job(chance: Random, at: int, tag: str) -> list[Words]:
    """A job is queued, taken and done."""
    waiting, active, job = f"waiting{tag}", f"active{tag}", f"{NOW}:{_VALUE * 2}"
    return [("LPUSH", waiting, job), ("LMOVE", waiting, active, "RIGHT", "LEFT"), ("LREM", active, "1", job)]


def _message(chance: Random, at: int, tag: str) -> list[Words]:
    """A message is added, read by a group and acknowledged."""
    key, entry = f"stream{tag}", f"{NOW}-{at}"
    return [
        ("XADD", key, "MAXLEN", "~", "1000", entry, "kind", "click", "body", _VALUE),
        ("XREADGROUP", "GROUP", "group", "worker", "COUNT", "1", "BLOCK", "2000", "STREAMS", key, ">"),
        ("XACK", key, "group", entry),
    ]


def _groups() -> Iterator[Words]:
    return (("XGROUP", "CREATE", f"stream{{{number}}}", "group", "0", "MKSTREAM") for number in range(_TAGS))


def _on_one_large_key(size: int, *words: str) -> Workload:
    """One command on a large collection. `{}` stands for a random number."""
    return Workload(
        name=words[0].lower(),
        operation=lambda chance, at, tag: [tuple([word.format(chance.randrange(size)) for word in words])],
        data=lambda: (tuple([word.format(at).replace(NOW, "") for word in words]) for at in range(size)),
        target=1.5,
    )


def scaled(scale: float) -> list[Workload]:
    """The workloads whose cost could depend on the size of their data, with `scale` times the usual size."""
    room = max(scale, 0.5)  # in a smaller cache, the buffers of the connections leave no room for keys
    keys, elements = int(5 * _KEYS * room), int(_ELEMENTS * scale)
    full_cache = Workload(
        name="lru-full",
        operation=lambda chance, at, tag: [("SET", f"app:{NOW}:{at}", _VALUE)],
        data=lambda: (("SET", f"old:{number}", _VALUE) for number in range(keys)),
        setup=_cache_of(str(int(12 * room * 2**20))),
        target=1.5,
    )
    workloads = (
        _sessions(int(_RECORDS * scale)),
        full_cache,
        _on_one_large_key(elements, "HSET", "large", "e{}", _VALUE),
        _on_one_large_key(elements, "ZADD", "large", f"{{}}{NOW}", "e{}"),
    )
    return [evolve(one, scale=scale) for one in workloads]


_PLAIN_SET = Workload(name="set", operation=_set, target=1.2)
_USER = ("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@all", "-@dangerous")
_LOAD_SCRIPT = (("SCRIPT", "LOAD", _WINDOW),)
WORKLOADS = (
    Workload(
        name="cache", operation=_cache, data=_strings, setup=_cache_of("1gb"), target=1.5, quorum_target=5
    ),
    *scaled(1),
    Workload(name="ycsb-a", operation=_ycsb(0.5), data=_hashes("user", _VALUE), target=1.5, quorum_target=5),
    Workload(name="ycsb-b", operation=_ycsb(0.95), data=_hashes("user", _VALUE), target=1.5, quorum_target=5),
    Workload(name="leaderboard", operation=_leaderboard, data=_boards, target=1.1, quorum_target=2.2),
    Workload(name="mixed", operation=_mixed, data=_strings),
    Workload(name="list-queue", operation=_job, target=1.1, quorum_target=2.2),
    Workload(name="streams", operation=_message, data=_groups, target=1.3, quorum_target=2.5),
    Workload(name="limiter-multi", operation=_fixed_window, target=1.5, quorum_target=5),
    Workload(
        name="limiter-lua",
        operation=_sliding_window(_USERS),
        data=_windows,
        setup=_LOAD_SCRIPT,
        target=2.5,
        single_target=2.5,
        quorum_target=3,
    ),
    Workload(
        name="churn",
        operation=_sliding_window(1),
        data=_worn_window,
        setup=_LOAD_SCRIPT,
        connections=1,
        target=4,
        single_target=2.5,
    ),
    Workload(
        name="mget-50",
        operation=lambda chance, at, tag: [("MGET", *[f"app:{chance.randrange(_KEYS)}" for _ in range(50)])],
        data=_strings,
        connections=10,
        target=1.5,
    ),
    Workload(
        name="value-100kb",
        operation=lambda chance, at, tag: [("SET", f"app:{chance.randrange(50)}", _VALUE * 1000)],
        connections=4,
        target=1.5,
    ),
    Workload(
        name="get-100kb",
        operation=lambda chance, at, tag: [("GET", f"app:{chance.randrange(50)}")],
        data=lambda: (("SET", f"app:{number}", _VALUE * 1000) for number in range(50)),
        connections=4,
        target=1.5,
    ),
    evolve(_PLAIN_SET, name="lru-not-full", setup=_cache_of("1gb")),
    evolve(_PLAIN_SET, name="acl", setup=(_USER,), hello=(("AUTH", "app", "secret"),)),
    evolve(_PLAIN_SET, name="one-blocked", bystander=(("BLPOP", "app:jobs", "0"),)),
    evolve(
        _PLAIN_SET,
        name="one-tracking",
        bystander=(("HELLO", "3"), ("CLIENT", "TRACKING", "on"), ("GET", "k")),
    ),
    evolve(
        _PLAIN_SET,
        name="events",
        setup=(("CONFIG", "SET", "notify-keyspace-events", "Ex"),),
        bystander=(("SUBSCRIBE", "__keyevent@0__:expired"),),
    ),
)
