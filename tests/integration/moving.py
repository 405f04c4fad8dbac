"""Real servers with random work, and their contents, for the tests of `import` and `export`."""

import json
import os
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from random import Random
from typing import Any

import redis

from tests.integration import forking
from tests.servers import binary_of, listens
from trio_dynomite.cli.migration.server import facts_in
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.testing.local import HOST, PATIENCE_S, LocalCluster, wait_until

Contents = dict[tuple[int, bytes], tuple[Any, int]]
"""(database, key) → the value and its expiry time."""
HOUR_MS = 3_600_000
SOON_MS = 2500
"""The longest of the short times to live."""
TTLS_MS = [*range(1, SOON_MS, 100), *[HOUR_MS] * 25]
HIDDEN = tuple(
    word for name in ("psync", "sync", "replconf", "config") for word in ("--rename-command", name, "")
)
"""The options of a server that refuses what hosted services refuse."""
HOSTED = (*HIDDEN, "--notify-keyspace-events", "EA")


def plain(port: int, database: int = 0) -> Any:
    """A client that leaves replies as they are."""
    client = redis.Redis(HOST, port, database, protocol=2, socket_timeout=PATIENCE_S)
    client.response_callbacks.clear()
    return client


@contextmanager
def serving(kind: str, folder: Path, port: int, *options: str) -> Iterator[Any]:
    """A client of a real server. `kind` can also be the path of a program."""
    folder.mkdir(exist_ok=True)
    words = ["--port", str(port), "--bind", HOST, "--save", "", "--repl-diskless-sync-delay", "0", *options]
    program = kind if os.sep in kind else binary_of(kind)
    with subprocess.Popen([program, *words], cwd=folder, stdout=subprocess.DEVNULL) as server:
        try:
            wait_until(lambda: listens(port) or server.poll() is not None, "the server listens")
            with plain(port) as client:
                wait_until(lambda: b"loading:0" in client.execute_command("INFO"), "the server has its data")
                yield client
        finally:
            server.kill()


def run(server: Any, lines: str) -> Any:
    """Run commands that are separated by semicolons. Returns the last reply."""
    return [server.execute_command(*line.split()) for line in lines.split(";")][-1]


def facts(server: Any) -> dict[str, str]:
    """The fields of INFO."""
    return facts_in(server.execute_command("INFO"))


def accepts_writes(server: Any) -> bool:
    """Whether a server increments the key `writes`."""
    try:
        return bool(run(server, "INCR writes"))
    except redis.ResponseError:
        return False


def following(port: int, cluster: LocalCluster, *flags: str) -> AbstractContextManager[forking.Command]:
    """A running `import --follow`."""
    addresses = f"{HOST}:{port}", f"{HOST}:{cluster['node1'].port}"
    return forking.running("import", "--follow", "--json", *flags, *addresses)


def outcome_of(running: forking.Command) -> Any:
    """The next result that it prints."""
    line = running.stdout.readline()
    assert line, running.finish().stderr
    return json.loads(line)


def stop(running: forking.Command) -> tuple[int, Any]:
    """Its exit code and its last result after Ctrl-C."""
    running.process.send_signal(signal.SIGINT)
    return running.process.wait(), outcome_of(running)


def contents(port: int, databases: int, at_ms: float = 0) -> Contents:
    """Everything that a server or a cluster has, or still has at a later time, whatever its encoding."""
    found = {}
    for database in range(databases):
        with plain(port, database) as client:
            for key in client.execute_command("KEYS", "*"):
                expires_ms, payload = _expiry(client, key), client.dump(key)
                if payload is None or 0 < expires_ms <= at_ms:
                    continue
                if (value := value_of(payload, at_ms)) != ("hash", []):
                    found[database, key] = value, expires_ms
    return found


def _expiry(client: Any, key: bytes) -> int:
    with suppress(redis.ResponseError):  # before Redis 7
        return max(0, int(client.execute_command("PEXPIRETIME", key)))
    (seconds, micros), left_ms = client.execute_command("TIME"), client.execute_command("PTTL", key)
    return 0 if left_ms < 0 else int(int(seconds) * 1000 + int(micros) // 1000 + left_ms)


def value_of(payload: bytes, at_ms: float = 0) -> Any:
    """The value in a payload, without the times that replicas of Redis do not share either."""
    kind, value = decode(payload)
    if kind == "stream":
        groups = {name: (group.last_id, dict(group.pending)) for name, group in value.groups.items()}
        return kind, dict(value.entries), value.last_id, groups
    if kind == "hash":  # servers dump expired fields until they have deleted them
        value = [one for one in value if not 0 < one[2] <= (at_ms or time.time() * 1000)]
    return kind, value if kind in ("string", "list") else sorted(value)


def differences(one: Contents, other: Contents, tolerance_ms: int = 0) -> dict[Any, Any]:
    """The keys that differ, with both sides."""
    pairs = {key: (one.get(key, (None, 0)), other.get(key, (None, 0))) for key in {*one, *other}}
    return {key: (a, b) for key, (a, b) in pairs.items() if a[0] != b[0] or abs(a[1] - b[1]) > tolerance_ms}


def command(rng: Random, *, has_databases: bool, ttls_ms: Sequence[int] = TTLS_MS) -> list[Any]:
    """A random write. Some are refused, by all servers or by older ones."""
    tag = rng.choice("abcd")

    def key(kind: str = "") -> str:
        kind = kind or rng.choice(["text", "number", "list", "set", "zset", "hash", "stream"])
        return f"{{{rng.choice([tag, tag, 'e']) if has_databases else tag}}}{kind}:{rng.randrange(3)}"

    ttl, item = rng.choice(ttls_ms), rng.randrange(8)
    commands: list[list[Any]] = [
        ["SET", key("text"), rng.random(), *rng.choice([[], ["PX", ttl], ["KEEPTTL"], ["XX"], ["NX"]])],
        ["PSETEX", key("text"), ttl, item],
        ["GETEX", key("text"), "PX", ttl],
        ["APPEND", key("text"), item],
        ["MSET", key("text"), 1, key("text"), 2],
        ["INCR", key("number")],
        ["INCRBYFLOAT", key("number"), 1],
        ["RPUSH", key("list"), item, item + 1],
        ["RPOPLPUSH", key("list"), key("list")],
        ["LTRIM", key("list"), rng.randrange(2), rng.choice([-2, 20])],
        ["SMOVE", key("set"), key("set"), item],
        ["ZPOPMIN", key("zset")],
        ["SORT", key("list"), "BY", f"{{{tag}}}number:*", "STORE", key("list")],
        ["SADD", key("set"), item, item + 1],
        ["SPOP", key("set")],
        ["SUNIONSTORE", key("set"), key("set"), key("set")],
        ["ZINCRBY", key("zset"), 0.5, item],
        ["HINCRBY", key("hash"), item, 1],
        ["HPEXPIRE", key("hash"), ttl, "FIELDS", 1, item],
        ["HPERSIST", key("hash"), "FIELDS", 1, item],
        ["XADD", key("stream"), "MAXLEN", "~", 5, "LIMIT", 100, "*", "f", item],
        ["XADD", key("stream"), "IDMP", "producer", rng.random(), "*", "f", item],
        ["XGROUP", "CREATE", key("stream"), "group", 0],
        ["XREADGROUP", "GROUP", "group", item, "COUNT", 2, "STREAMS", key("stream"), ">"],
        *[["PEXPIRE", key(), ttl] for _ in range(4)],
        ["PERSIST", key()],
        ["DEL", key(), key()],
        ["RENAME", key("zset"), key("zset")],
        [
            "EVAL",
            "redis.call('incr', KEYS[1]) redis.call('pexpire', KEYS[1], ARGV[1])",
            1,
            key("number"),
            ttl,
        ],
    ]
    if has_databases:
        commands += [["MOVE", key(), rng.randrange(2)], ["COPY", key("set"), key("set"), "DB", 1, "REPLACE"]]
    return rng.choice(commands)
