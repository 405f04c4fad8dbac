"""One node with a Redis of its own, as its operator and its clients see it."""

import os
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import chain
from pathlib import Path
from random import Random

import pytest
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.clusters import PatientCluster, wait_logged
from tests.integration.cluster import sized
from tests.servers import binary_of
from trio_dynomite.testing.local import PATIENCE_S, LocalNode, wait_until

pytestmark = [
    pytest.mark.integration,
    pytest.mark.needs("redis-server"),
]


@pytest.fixture
def node(tmp_path: Path) -> Iterator[LocalNode]:
    with PatientCluster({"dc1": [1]}, {"storage": {"engine": "redis", "path": str(tmp_path)}}) as cluster:
        yield cluster["node1"]


def test_dbsize_keys_and_flush_see_the_earlier_commands_of_their_pipeline(node: LocalNode) -> None:
    rounds = sized(10, 50)
    with redis.Redis(port=node.port) as client, client.pipeline(transaction=False) as pipeline:
        for number in range(rounds):
            pipeline.flushall()
            pipeline.incr(f"cold:{number}")
            pipeline.dbsize()
            pipeline.get(f"cold:{number}")
            pipeline.flushdb()
            pipeline.keys("*")
        assert pipeline.execute() == [True, 1, 1, b"1", True, []] * rounds


def test_commands_do_not_overtake_one_that_waits_for_a_key(tmp_path: Path) -> None:
    with PatientCluster({"dc1": [2]}, {"storage": {"engine": "redis", "path": str(tmp_path)}}) as cluster:
        cluster.wait_stable()
        for node in cluster:  # one of them forwards
            source, target = f"{{tag}}source:{node.name}", f"{{tag}}target:{node.name}"
            node.command("SET", source, "old")
            with redis.Redis(port=node.port) as client, client.pipeline(transaction=False) as pipeline:
                pipeline.incr(f"{{tag}}cold:{node.name}").rename(source, target).set(source, "new")
                assert pipeline.get(source).get(target).execute() == [1, True, True, b"new", b"old"]


def test_a_replica_fetches_the_key_with_the_empty_name(tmp_path: Path) -> None:
    settings = {
        "storage": {"engine": "redis", "path": str(tmp_path)},
        "consistency": {"write": "DC_QUORUM"},
    }
    with PatientCluster({"dc1": [1, 1]}, settings) as cluster:
        cluster.wait_stable()
        assert cluster["node1"].command("HSET", "", "field", "value") == 1
        assert [node.command("HGET", "", "field") for node in cluster] == [b"value"] * 2


def test_requests_time_out_while_the_server_hangs_and_do_not_run_later(tmp_path: Path) -> None:
    settings = {
        "storage": {"engine": "redis", "path": str(tmp_path)},
        "redis": {"silent_after": "10m"},
        "timeouts": {"request": "200ms"},
    }
    with PatientCluster({"dc1": [1]}, settings) as cluster:
        node = cluster["node1"]
        server = int(node.info("all")["storage_server_pid"])
        with socket.create_connection((node.host, node.port), PATIENCE_S) as client:
            replies = client.makefile("rb")
            # Behind a write that the server has not confirmed, all replies would wait.
            client.sendall(b"PING\r\n")
            assert replies.readline() == b"+PONG\r\n"
            os.kill(server, signal.SIGSTOP)
            try:
                client.sendall(b"*2\r\n$3\r\nGET\r\n$1\r\na\r\n")
                assert replies.readline().startswith(b"-TIMEOUT")
                client.sendall(b"*2\r\n$4\r\nINCR\r\n$1\r\nb\r\n")
                assert b"nothing was written" in replies.readline()
            finally:
                os.kill(server, signal.SIGCONT)
                replies.close()
        wait_until(lambda: node.info("all")["storage_server_waiting"] == "0", "the server has answered")
        assert node.command("KEYS", "b") == []


def some_command(rng, client):
    """A command on one of few keys, which change their types and sizes."""
    key, other = (f"{{{client}}}{rng.randrange(40)}" for _ in range(2))
    value = rng.choice([b"7", b"word", b"x" * 1500, b"y" * 5000])
    return rng.choice(
        [
            *[("SET", key, value), ("GET", key)] * 3,
            *[("SET", key, value, "EX", 1000), ("SET", key, value, "EX", 0), ("SET", key, value, "NX")],
            *[("INCR", key), ("APPEND", key, value), ("STRLEN", key), ("EXPIRE", key, 900), ("PERSIST", key)],
            *[("MSET", key, value, other, "8"), ("MGET", key, other), ("DEL", key, other), ("TYPE", key)],
            *[("HSET", key, other, value), ("HLEN", key), ("RPUSH", key, value), ("LRANGE", key, 0, -1)],
            *[("RENAME", key, other), ("SORT", key, "BY", "nosort", "GET", f"{{{client}}}*")],
            ("EVAL", "return redis.pcall('INCRBY', KEYS[1], 2)", 1, key),
        ]
    )


@pytest.mark.thorough
def test_core_with_tiny_cache_matches_the_memory_engine(tmp_path: Path) -> None:
    def converse(port, number):
        rng, replies = Random(number), []
        with redis.Redis(port=port, db=number % 2) as client:
            for _ in range(sized(60, 2000)):
                commands = [some_command(rng, number) for _ in range(rng.choice([1, 3, 20]))]
                may_join = all(name != "SORT" for name, *_ in commands)  # its patterns name cold keys
                pipeline = client.pipeline(transaction=may_join and rng.random() < 0.3)
                for command in commands:
                    pipeline.execute_command(*command)
                replies += zip(commands, map(str, pipeline.execute(raise_on_error=False)), strict=True)
        return replies

    def results(node):
        with ThreadPoolExecutor() as pool:
            return list(chain(*pool.map(partial(converse, node.port), range(4))))

    def contents(node):
        found = {name: line.rpartition(",")[0] for name, line in node.info("keyspace").items()}
        for database in range(2):
            with redis.Redis(port=node.port, db=database) as client:
                for key in client.keys("*"):
                    value = client.hgetall(key) if client.type(key) == b"hash" else client.dump(key)
                    found[database, key] = value, client.ttl(key) > 0
        return found

    storage = {"engine": "redis", "path": str(tmp_path), "cache": "1mb"}
    sections = {"storage": storage, "redis": {"append_only": "always"}}  # it is killed
    with PatientCluster({"dc1": [1]}, sections) as ours, PatientCluster({"dc1": [1]}) as like:
        for result, wanted in zip(results(ours["node1"]), results(like["node1"]), strict=True):
            assert result == wanted
        assert int(ours["node1"].info("stats")["native_commands_processed"]) > 100
        assert contents(ours["node1"]) == contents(like["node1"])
        ours["node1"].kill()
        ours["node1"].start()
        ours.wait_stable()
        assert contents(ours["node1"]) == contents(like["node1"])


def test_a_rank_with_its_score_does_not_depend_on_the_server(node: LocalNode) -> None:
    with socket.create_connection((node.host, node.port)) as client, client.makefile("rb") as replies:
        client.sendall(b"HELLO 3\r\nECHO greeted\r\nZRANK cold member WITHSCORE\r\n")
        assert b"greeted\r\n" in replies
        assert replies.readline() == b"_\r\n"


def test_nearly_full_redis_storage_accepts_only_deletes(node: LocalNode) -> None:
    server = ServerSide(node)
    with redis.Redis(port=node.port) as client:
        client.flushall()
        client.set("kept", "x" * 100_000)

        def is_noticed() -> bool:
            if "maxmemory" in node.info("persistence")["storage_failure"]:
                return True
            server.limit()  # it may take less by now
            time.sleep(0.5)
            return False

        wait_until(is_noticed, "it is noticed")
        with pytest.raises(redis.OutOfMemoryError, match="command not allowed: node1: its storage server"):
            client.set("more", "x")
        with client.pipeline() as pipeline, pytest.raises(redis.exceptions.ExecAbortError):
            pipeline.set("more", "x").execute()
        assert client.get("kept") == b"x" * 100_000
        assert client.delete("kept") == 1
        server.redis.config_set("maxmemory", 0)
        wait_until(lambda: _is_set(client, "more"), "it heals")
    wait_until(lambda: _told(node, "memory.full", "memory.healed") == [1, 1], "it is told")


def test_appendfsync_reaches_the_managed_server(node: LocalNode) -> None:
    server = ServerSide(node)
    with redis.Redis(port=node.port) as client:
        for value in ("always", "everysec"):
            assert client.config_set("appendfsync", value)
            client.set("after", value)
            assert server.redis.config_get("appendfsync") == {"appendfsync": value}


def test_waitaof_makes_the_managed_server_sync(node: LocalNode) -> None:
    server = ServerSide(node).redis
    with redis.Redis(port=node.port) as client, server.monitor() as monitor:
        assert (client.config_get("appendonly"), client.info()["aof_enabled"]) == ({"appendonly": "yes"}, 1)
        client.set("order", 1)
        assert client.waitaof(1, 0, 0) == [1, 0]
        # MONITOR omits CONFIG, which goes around this write.
        assert any(
            one["command"].startswith("HSET") and one["command"].endswith(" T ") for one in monitor.listen()
        )
    wait_until(lambda: server.info("commandstats")["cmdstat_config|set"]["calls"] >= 3, "it is set and reset")
    assert server.config_get("appendfsync") == {"appendfsync": "everysec"}


def test_parameters_of_eviction_reach_the_managed_server(node: LocalNode) -> None:
    server = ServerSide(node).redis
    wanted = {"maxmemory": "40000000", "maxmemory-policy": "allkeys-lfu", "lfu-log-factor": "3"}
    with redis.Redis(port=node.port) as client:
        assert client.config_set(*[word for pair in wanted.items() for word in pair])
        assert client.config_get(*wanted) == wanted
        for number in range(100):
            client.set(f"key:{number}", "x" * 100_000)
        wait_until(lambda: client.dbsize() < 70, "the node evicts")
        assert server.config_get(*wanted) == wanted | {"maxmemory": str(1 << 60)}
        assert server.info()["evicted_keys"] == 0

        client.config_set("maxmemory-policy", "noeviction", "maxmemory", "50mb")
        client.set("after", 1)
        assert server.config_get("maxmemory") == {"maxmemory": str(50 << 20)}
        with pytest.raises(redis.ResponseError, match="samples as many keys as it needs"):
            client.config_set("maxmemory-samples", 9)


def test_refused_write_keeps_the_storage_connection(node: LocalNode) -> None:
    """Full of a sudden, before anybody looked: who was writing does not know what became of it."""
    server = ServerSide(node)
    with (
        redis.Redis(port=node.port) as client,
        redis.Redis(port=node.port, retry=Retry(NoBackoff(), 0)) as writer,
    ):
        client.flushall()
        client.set("before", "kept")
        assert server.redis.config_set("min-replicas-to-write", 1)
        with pytest.raises(redis.ConnectionError):
            writer.set("during", "x")
        with pytest.raises(
            redis.ResponseError, match="MISCONF node1 cannot write: its storage server says: NOREPL"
        ):
            client.set("after", "x")
        with pytest.raises(redis.ResponseError, match="MISCONF"):
            client.flushall()
        assert client.get("before") == b"kept"
        assert server.redis.config_set("min-replicas-to-write", 0)
        wait_until(lambda: _is_set(client, "after"), "it heals")
        assert client.get("during") == server.redis.get("during") == b"x", "it was written when that could be"
    events = "storage server connected", "disk.full", "disk.healed"
    wait_until(lambda: _told(node, *events) == [1, 1, 1], "it is told")


def test_foreign_data_is_reported_and_a_read_only_server_is_read(tmp_path: Path) -> None:
    path = tmp_path / "socket"
    command = [binary_of("redis"), "--port", "0", "--unixsocket", str(path), "--save", ""]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.DEVNULL) as server:
        try:
            other = redis.Redis(unix_socket_path=str(path))
            wait_until(path.exists, "the server listens")
            other.mset({"theirs": "1", "more": "2"})
            sections = {"storage": {"engine": "redis"}, "redis": {"address": f"unix:{path}"}}
            with PatientCluster({"dc1": [1]}, sections) as cluster:
                (node,) = cluster
                log = wait_logged(node, "has keys that no node has written")
                assert "has keys that no node has written keys=2" in log.replace('"', "")
                assert node.command("GET", "theirs") == b"1"

                node.command("SET", "ours", "2")
                other.config_set("min-replicas-to-write", 1)
                node.kill()
                node.start()
                node.wait_ready()
                assert node.command("GET", "ours") == b"2", "a server that takes no writes can be read from"
        finally:
            server.kill()


class ServerSide:
    """The node's server, as its operator has it."""

    def __init__(self, node: LocalNode) -> None:
        address = node.info("stats")["storage_server"].removeprefix("managed in ")
        self.redis = redis.Redis(unix_socket_path=f"{address}/socket")
        # So that what a connection takes for a moment is little beside it.
        redis.Redis(unix_socket_path=f"{address}/socket", db=1).set("ballast", b"x" * 30_000_000)

    def limit(self) -> None:
        """It may take hardly more than it takes."""
        used = self.redis.info("memory")["used_memory"]
        self.redis.config_set("maxmemory", used + used // 20)


def _told(node: LocalNode, *events: str) -> list[int]:
    return [node.log_text().count(event) for event in events]


def _is_set(client: redis.Redis, key: str) -> bool:
    try:
        return bool(client.set(key, "x"))
    except redis.ResponseError:
        return False


def test_sort_finds_the_uncached_keys_of_its_patterns(tmp_path: Path) -> None:
    sections = {"storage": {"engine": "redis", "path": str(tmp_path), "cache": "1mb"}}
    with PatientCluster({"dc1": [1]}, sections) as cluster:
        node, numbers = cluster["node1"], range(100)
        node.command("RPUSH", "list", *numbers)
        for number in numbers:  # they do not fit into the cache together
            node.command("HSET", f"weight:{number}", "by", -number, "filler", "x" * 20_000)
        script = "return {redis.call('INCR', 'runs'), redis.call('SORT', KEYS[1], 'BY', 'weight:*->by')}"
        wanted = [b"%d" % number for number in reversed(numbers)]

        assert node.command("SORT", "list", "BY", "weight:*->by") == wanted
        node.stop()
        cluster.start()
        page = "return redis.call('SORT', KEYS[1], 'BY', 'nosort', 'LIMIT', 0, 2, 'GET', 'weight:*->by')"
        assert node.command("EVAL", page, 1, "list") == [b"0", b"-1"]
        assert int(node.info()["storage_fetched"]) < 50, "it has needed only the keys of that page"
        assert node.command("EVAL", script, 2, "list", "runs") == [1, wanted]
