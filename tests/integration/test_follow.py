"""`import --follow` ends with the source's data, after random work during which it lags and is disconnected.

For a longer search, FOLLOW_SEEDS gives the number of runs, and FOLLOW_SERVERS the servers, separated by
spaces: kinds of `tests/servers.py`, or paths of programs.
"""

import os
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from random import Random
from typing import Any

import pytest
import redis
from redis.exceptions import AskError, MovedError

from tests.clusters import PatientCluster
from tests.integration.forking import Command
from tests.integration.moving import (
    HOSTED,
    HOUR_MS,
    SOON_MS,
    command,
    contents,
    differences,
    following,
    outcome_of,
    plain,
    serving,
    stop,
)
from tests.servers import REDIS, VALKEY, HoldPorts
from trio_dynomite.testing.local import HOST, LocalCluster, wait_until

pytestmark = pytest.mark.integration

SEEDS = range(int(os.environ.get("FOLLOW_SEEDS", "1")))
SERVERS = os.environ.get("FOLLOW_SERVERS", "").split()
BACKLOG = ("--repl-backlog-size", "16mb")
MODES = pytest.mark.parametrize("mode", [BACKLOG, HOSTED], ids=["replica", "events"])
SLIDING = [
    "RPUSH session begun",
    "HSET cart kept 1 renewed 1",
    "RPUSH session page",
    "PEXPIRE session {ms}",
    "HPEXPIRE cart {ms} FIELDS 1 renewed",
]
"""Keys that are renewed, and that no random command has copied as a whole."""


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    """Two nodes that each have half of the keys."""
    with PatientCluster({"dc1": [2]}, {"cluster": {"databases": 2}}) as cluster:
        yield cluster


def disturb(rng: Random, running: Command, servers: list[Any], work: Callable[[], None]) -> None:
    """Work during the snapshot, while the import stands still for longer than keys live, and afterwards."""
    work()
    assert outcome_of(running)["is_complete"]
    work()
    for line in SLIDING:
        send(servers, line.format(ms=SOON_MS // 2).split())
    running.process.send_signal(signal.SIGSTOP)
    for line in SLIDING[2:]:
        send(servers, line.format(ms=HOUR_MS).split())
    began_s = time.monotonic()
    for step in range(1, 6):
        work()
        time.sleep(max(0, began_s + step * SOON_MS / 5000 - time.monotonic()))
    rng.choice(servers).execute_command("CLIENT", "KILL", "TYPE", "replica")
    rng.choice(servers).execute_command("CLIENT", "KILL", "TYPE", "pubsub")
    running.process.send_signal(signal.SIGCONT)
    work()


def soon_ms() -> float:
    """A time by which all short times to live have ended. What expires until then is not compared."""
    return time.time() * 1000 + 2 * SOON_MS


@pytest.mark.sampled
@MODES
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("kind", SERVERS or [VALKEY])
def test_a_server_under_random_writes_is_followed_through_delays_and_disconnections(
    kind: str, seed: int, mode: tuple[str, ...], cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    rng, (port,) = Random(seed), hold_ports(1)
    cluster["node1"].command("FLUSHALL")
    with serving(kind, tmp_path, port, *mode) as first, plain(port, 1) as second:

        def work() -> None:
            for _ in range(250):
                with suppress(redis.ResponseError):
                    rng.choice([first, first, second]).execute_command(*command(rng, has_databases=True))
            if rng.random() < 0.3:  # SWAPDB has all keys copied, which hides other faults
                second.execute_command(*(["SWAPDB", 0, 1] if seed % 2 else ["FLUSHDB"]))

        work()
        with following(port, cluster) as killed:  # it leaves keys that the source then deletes
            outcome_of(killed)
        former = contents(cluster["node1"].port, 2)
        work()
        with following(port, cluster, "--replace") as running:
            disturb(rng, running, [first], work)
            code, last = stop(running)
            assert code == 0, str(last)
        at_ms = soon_ms()
        there, here = contents(port, 2, at_ms), contents(cluster["node1"].port, 2, at_ms)
        # Before Redis 7, replicas get times to live instead of expiry times.
        tolerance_ms = 0 if first.execute_command("COMMAND", "INFO", "PEXPIRETIME")[0] else 1500
    here = {key: value for key, value in here.items() if key in there or key not in former}
    assert len(there) > 10
    assert differences(there, here, tolerance_ms) == {}


def send(servers: list[Any], words: list[Any]) -> None:
    """Run a command on the server that has its keys."""
    for server, other in zip(servers, servers[::-1], strict=True):
        (reply,) = server.pipeline(False).execute_command(*words).execute(False)
        if isinstance(reply, AskError) and not isinstance(reply, MovedError):
            other.pipeline(False).execute_command("ASKING").execute_command(*words).execute(False)
        if not isinstance(reply, MovedError):
            return


def move_slot(slot: int, old: Any, new: Any, work: Callable[[], None]) -> None:
    """The steps of `redis-cli --cluster reshard`, with work in between."""
    old_id, new_id = (each.execute_command("CLUSTER", "MYID") for each in (old, new))
    new.execute_command("CLUSTER", "SETSLOT", slot, "IMPORTING", old_id)
    old.execute_command("CLUSTER", "SETSLOT", slot, "MIGRATING", new_id)
    while keys := old.execute_command("CLUSTER", "GETKEYSINSLOT", slot, 5):
        old.execute_command(
            "MIGRATE", HOST, new.get_connection_kwargs()["port"], "", 0, 60_000, "KEYS", *keys
        )
        work()
    for each in (new, old):
        each.execute_command("CLUSTER", "SETSLOT", slot, "NODE", new_id)


@pytest.mark.thorough
@MODES
@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("kind", SERVERS or [REDIS])
def test_a_redis_cluster_is_followed_while_it_is_resharded(
    kind: str, seed: int, mode: tuple[str, ...], cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    rng, ports = Random(seed), hold_ports(2)
    cluster["node1"].command("FLUSHALL")
    with ExitStack() as stack:
        options = ("--cluster-enabled", "yes", "--cluster-allow-replica-migration", "no", *mode)
        servers = [stack.enter_context(serving(kind, tmp_path / str(port), port, *options)) for port in ports]
        for number, server in enumerate(servers):
            server.execute_command("CLUSTER", "ADDSLOTS", *range(number * 8192, (number + 1) * 8192))
            server.execute_command("CLUSTER", "SET-CONFIG-EPOCH", number + 1)
        servers[0].execute_command("CLUSTER", "MEET", HOST, ports[1])
        wait_until(
            lambda: all(b"state:ok" in one.execute_command("CLUSTER", "INFO") for one in servers), "ok"
        )
        owners = {slot: slot // 8192 for slot in (15495, 3300, 7365)}  # of the tags a, b and c

        def write(count: int = 10) -> None:
            for _ in range(count):
                send(servers, command(rng, has_databases=False))

        def work() -> None:
            write(100)
            slot = rng.choice(list(owners))
            move_slot(slot, servers[owners[slot]], servers[1 - owners[slot]], write)
            owners[slot] = 1 - owners[slot]

        work()
        with following(ports[0], cluster) as running:
            disturb(rng, running, servers, work)
            code, last = stop(running)
            assert code == 0, str(last)
        at_ms = soon_ms()
        there = contents(ports[0], 1, at_ms) | contents(ports[1], 1, at_ms)
        tolerance_ms = 0 if servers[0].execute_command("COMMAND", "INFO", "PEXPIRETIME")[0] else 1500
    assert len(there) > 10
    assert differences(there, contents(cluster["node1"].port, 1, at_ms), tolerance_ms) == {}


def test_a_broken_snapshot_is_repeated_and_a_refused_change_is_reported(
    cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    (port,) = hold_ports(1)
    cluster["node1"].command("FLUSHALL")
    with serving(REDIS, tmp_path, port, "--rdb-key-save-delay", "2000000") as server:
        server.set("first", 1)
        with following(port, cluster) as running:
            wait_until(lambda: b"sync_full:1" in server.execute_command("INFO"), "it makes a snapshot")
            server.execute_command("CONFIG", "SET", "rdb-key-save-delay", 0)
            server.execute_command("CLIENT", "KILL", "TYPE", "replica")
            assert outcome_of(running)["keys"] == 1
            for name in ("kept", "deleted"):
                server.function_load(f"#!lua name={name}\nredis.register_function('{name}', function() end)")
            server.function_delete("deleted")
            server.execute_command("COPY", "first", "second", "DB", 2)
            server.swapdb(0, 1)
            code, last = stop(running)
    assert (code, [refusal["key"] for refusal in last["refusals"]]) == (1, ["second"])
    assert [library[1] for library in cluster["node1"].command("FUNCTION", "LIST")] == [b"kept"]
    assert contents(cluster["node1"].port, 2) == {(1, b"first"): (("string", b"1"), 0)}


def test_changes_from_a_replica_stay_in_their_database(
    cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    first, second = hold_ports(2)
    cluster["node1"].command("FLUSHALL")
    with (
        serving(REDIS, tmp_path / "primary", first),
        serving(REDIS, tmp_path / "replica", second, "--replicaof", HOST, str(first)),
        plain(first, 1) as writer,
        plain(second, 1) as reader,
    ):

        def write(key: str) -> None:
            writer.set(key, 1)
            wait_until(lambda: reader.exists(key), "the replica has it")

        wait_until(lambda: b"link_status:up" in reader.execute_command("INFO"), "the replica is in step")
        write("before")
        with following(second, cluster) as running:
            outcome_of(running)
            write("after")
            assert stop(running)[0] == 0
    assert set(contents(cluster["node1"].port, 2)) == {(1, b"before"), (1, b"after")}


@pytest.mark.thorough
@pytest.mark.parametrize(
    "settings",
    [
        {"limits": {"max_memory": "2mb", "max_memory_policy": "allkeys-lru"}},
        {"storage": {"engine": "redis"}, "redis": {"memory": "4mb", "memory_policy": "allkeys-lru"}},
        {
            "cluster": {"name": "local", "partitioner": "murmur", "hash_tag": "{}"},
            "limits": {"max_memory": "2mb", "max_memory_policy": "allkeys-lru"},
        },
    ],
    ids=["memory", "redis", "without slots"],
)
def test_keys_that_the_cluster_evicts_are_reported(
    settings: Any, make_cluster: Any, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    storage = {"path": str(tmp_path / "data"), **settings.get("storage", {})}
    cluster, (port,) = make_cluster({"dc1": [2]}, settings | {"storage": storage}), hold_ports(1)
    with serving(REDIS, tmp_path, port) as server, following(port, cluster) as running:
        assert outcome_of(running)["is_complete"]
        for number in range(100):  # the slot belongs to node2, whose address the command was not given
            server.set(f"{{a}}{number}", "x" * 50_000)
        code, last = stop(running)
    assert (code, [refusal["key"] for refusal in last["refusals"]]) == (1, ["(evictions)"])
