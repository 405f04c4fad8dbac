"""A cache on Redis with timestamps: keys are evicted whole, on all replicas, and the counts stay right."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
import redis

from tests.clusters import PatientCluster, wait_logged
from tests.integration.storage_servers import facts
from tests.servers import REDIS, started
from trio_dynomite.storage.redis.layout import OWN, cells_at
from trio_dynomite.testing.local import LocalNode, wait_until

pytestmark = [
    pytest.mark.integration,
    pytest.mark.needs("redis-server"),
]
LIMIT = 4 << 20
VALUE = b"x" * 25_000
COUNT = 240


def settings(folder: Path, **section: Any) -> dict[str, Any]:
    return {"storage": {"engine": "redis", "path": str(folder)}, "redis": section}


def fill(node: LocalNode) -> None:
    """Write more than the limit, as hashes and strings."""
    with redis.Redis(port=node.port) as client:
        for first in range(0, COUNT, 4):
            pipeline = client.pipeline(transaction=False)
            for number in range(first, first + 4, 2):
                pipeline.hset(f"hash:{number}", mapping={"a": VALUE, "b": 1}).set(f"text:{number}", VALUE)
            pipeline.execute()


def whole_keys(server: redis.Redis) -> set[bytes]:
    """Return the keys of clients on a server. Every hash must have its cells, and nothing else any."""
    names = set(server.keys())
    keys = {name for name in names if not name.startswith(OWN)}
    cells = {name for name in names if name.startswith(cells_at(b""))}
    assert cells == {cells_at(key) for key in keys if key.startswith(b"hash:")}
    return keys


def wait_settled(nodes: list[LocalNode], servers: list[redis.Redis], limit: int) -> None:
    def is_settled() -> bool:
        first, *others = map(whole_keys, servers)
        is_equal = all([keys == first for keys in others])
        is_below = all([server.info("memory")["used_memory"] < limit * 1.05 for server in servers])
        return is_equal and is_below and {node.command("DBSIZE") for node in nodes} == {len(first)}

    wait_until(is_settled, "the replicas have the same keys, and count them")


@contextmanager
def external(folder: Path) -> Iterator[tuple[LocalNode, redis.Redis]]:
    with started(REDIS, folder) as path, redis.Redis(unix_socket_path=path) as server:
        server.config_set("maxmemory", LIMIT)
        server.config_set("maxmemory-policy", "allkeys-lru")
        with PatientCluster({"dc1": [1]}, settings(folder / "data", address=f"unix:{path}")) as cluster:
            yield cluster["node1"], server


@pytest.mark.thorough
def test_an_eviction_deletes_the_key_on_all_replicas(tmp_path: Path) -> None:
    """The second node has more memory, so the first must ask it to delete its keys."""
    section = settings(tmp_path, memory=LIMIT, memory_policy="allkeys-lru", append_only="no")
    cluster = PatientCluster({"dc1": [1, 1]}, section)
    cluster["node2"].variables["TRIO_DYNOMITE__REDIS__MEMORY"] = "1gb"
    with cluster:
        cluster.wait_stable()
        fill(cluster["node1"])
        paths = [str(tmp_path / node.name / "redis" / "socket") for node in cluster]
        with redis.Redis(unix_socket_path=paths[0]) as one, redis.Redis(unix_socket_path=paths[1]) as other:
            wait_settled([*cluster], [one, other], LIMIT * 33 // 32)
            assert len(whole_keys(one)) > COUNT // 8
            assert [server.info("stats")["evicted_keys"] for server in (one, other)] == [0, 0]
        assert [facts(node)["maxmemory"] for node in cluster] == [str(LIMIT), str(1 << 30)]


def test_the_node_evicts_before_an_external_server_does(tmp_path: Path) -> None:
    with external(tmp_path) as (node, server):
        fill(node)
        wait_settled([node], [server], LIMIT * 3 // 4)
        assert server.info("stats")["evicted_keys"] == 0
        wait_until(  # another key may go between the two commands
            lambda: node.command("DBSIZE") + int(node.info()["evicted_keys"]) == COUNT, "all keys are counted"
        )


def test_keys_are_counted_again_if_the_server_has_evicted(tmp_path: Path) -> None:
    with external(tmp_path) as (node, server):
        node.command("SET", "kept", 1)
        node.command("HSET", "hash:lost", "a", 1)
        node.command("EXPIRE", "hash:lost", 1000)
        with server.pipeline(transaction=False) as squeeze:
            squeeze.config_set("maxmemory-policy", "volatile-lru").config_set("maxmemory", 1)
            squeeze.config_set("maxmemory", LIMIT).execute()
        wait_logged(node, "has evicted 1 keys by itself")

        def is_counted() -> bool:
            with suppress(OSError, EOFError):
                return bool(node.command("DBSIZE") == 1)
            return False

        wait_until(is_counted, "the node serves again")
        assert whole_keys(server) == {b"kept"}


@pytest.mark.thorough
@pytest.mark.parametrize("policy", ["allkeys-lru", "volatile-lru"])
def test_write_to_a_key_evicted_by_the_primarys_redis_brings_no_old_value_back(
    tmp_path: Path, policy: str
) -> None:
    """Otherwise the replica merges it with the old value, which later returns to the primary."""
    script = "return redis.call('INCR', KEYS[1])"
    cases: dict[str, tuple[list[Any], list[Any], list[Any], Any]] = {  # before, the write, a read, its reply
        "del": (["SET", 7], ["DEL", "del"], ["GET"], None),
        "incr": (["SET", 7], ["INCR", "incr"], ["GET"], b"1"),
        "eval": (["SET", 7], ["EVAL", script, 1, "eval"], ["GET"], b"1"),
        "expire": (["SET", 7], ["EXPIRE", "expire", 100], ["GET"], None),
        "hset": (["HSET", "a", 1], ["HSET", "hset", "b", 2], ["HKEYS"], [b"b"]),
        "srem": (["SADD", "a"], ["SREM", "srem", "a"], ["SCARD"], 0),
        "lpop": (["RPUSH", "a"], ["LPOP", "lpop"], ["LLEN"], 0),
        "cells": (["HSET", "a", 7], ["HINCRBY", "cells", "a", 1], ["HGET", "a"], b"1"),
        "head": (["SET", 7], ["INCR", "head"], ["GET"], b"1" if policy == "allkeys-lru" else b"8"),
        "both": (["SET", 7], ["INCR", "both"], ["GET"], b"1" if policy == "allkeys-lru" else b"8"),
        "whole": (["SET", 7], ["INCR", "whole"], ["GET"], b"8"),
    }
    with started(REDIS, tmp_path) as path, redis.Redis(unix_socket_path=path) as server:
        server.config_set("maxmemory", 32 * LIMIT)
        server.config_set("maxmemory-policy", policy)
        section = settings(tmp_path / "data", append_only="no") | {"cluster": {"primaries": "one rack"}}
        section["storage"]["cache"] = "1mb"
        cluster = PatientCluster({"dc1": [1, 1]}, section)
        named, file = 'name = "node1"\n', cluster.directory / "cluster.toml"
        file.write_text(file.read_text().replace(named, f'{named}storage_address = "unix:{path}"\n'))
        with cluster, redis.Redis(port=cluster["node1"].port) as client:
            cluster.wait_stable()
            primary, replica = cluster
            for key, ((name, *words), *_) in cases.items():
                primary.command(name, key, *words)
            for key in [*cases][:-3]:
                primary.command("EXPIRE", key, 1000)
            fill(primary)  # displaces them from the node's cache
            with client.pipeline() as watching:  # so far, an absent key is known to be absent
                watching.watch("absent")
                primary.command("DEL", "absent")
                watching.multi()
                assert watching.ping().execute() == [True]

            # The node cannot make room, so its session goes on.
            server.execute_command("ACL", "SETUSER", "default", "-eval_ro")
            server.setrange("ballast", 8 * LIMIT, "x")
            tight = server.info("memory")["used_memory"] * 11 // 10
            with server.pipeline(transaction=False) as squeeze:
                squeeze.persist("cells").config_set("maxmemory-policy", "volatile-lru")
                squeeze.config_set("maxmemory", 1).config_set("maxmemory", tight)
                squeeze.config_set("maxmemory-policy", policy).expire("cells", 1000)
                squeeze.delete(cells_at(b"cells"))
                for heads in server.keys(OWN + b"t:*") if policy == "allkeys-lru" else ():
                    squeeze.hdel(heads, "head", "both").delete("both")
                squeeze.execute()

            for _, write, *_ in cases.values():
                primary.command(*write)
            primary.command("SET", "last", 1)
            wait_until(lambda: replica.command("GET", "last"), "the replica has the writes")
            for node in cluster:
                found = {
                    key: node.command(name, key, *words) for key, (_, _, (name, *words), _) in cases.items()
                }
                assert found == {key: case[-1] for key, case in cases.items()}


def test_a_volatile_policy_refuses_writes_without_a_key_to_evict(tmp_path: Path) -> None:
    section = settings(tmp_path, memory=LIMIT, memory_policy="volatile-lfu", append_only="no")
    with PatientCluster({"dc1": [1]}, section) as cluster, redis.Redis(port=cluster["node1"].port) as client:
        client.set("dated", VALUE, ex=1000)
        client.set("large", b"x" * LIMIT)
        wait_logged(cluster["node1"], "volatile-lfu finds no key to evict")
        with pytest.raises(redis.OutOfMemoryError):
            client.set("more", 1)
        assert client.keys() == [b"large"]
        client.delete("large")
        wait_logged(cluster["node1"], "memory.healed")
        assert client.set("more", 1)


def test_tombstones_of_evicted_keys_are_collected(tmp_path: Path) -> None:
    section = settings(tmp_path, memory=LIMIT, memory_policy="allkeys-random", append_only="no")
    with PatientCluster({"dc1": [1]}, section) as cluster, redis.Redis(port=cluster["node1"].port) as client:
        for first in range(0, COUNT, 10):
            client.mset({b"%d" % number + VALUE[:10_000]: 1 for number in range(first, first + 10)})
        wait_until(lambda: cluster["node1"].info()["tombstones_collected"] != "0", "tombstones are collected")


def test_tombstones_of_elements_are_collected(tmp_path: Path) -> None:
    section = settings(tmp_path, memory=LIMIT, memory_policy="allkeys-lru", append_only="no")
    with PatientCluster({"dc1": [1]}, section) as cluster, redis.Redis(port=cluster["node1"].port) as client:
        members = [b"%d" % number + VALUE for number in range(40)]
        client.sadd("queue", "kept", *members)
        client.srem("queue", *members)
        wait_until(lambda: cluster["node1"].info()["tombstones_collected"] == "40", "they are collected")
        assert client.smembers("queue") == {b"kept"}
