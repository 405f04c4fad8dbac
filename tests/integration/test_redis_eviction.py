"""A cache on Redis with timestamps: keys are evicted whole, on all replicas, and the counts stay right."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
import redis

from tests.clusters import PatientCluster, wait_logged
from tests.integration.storage_servers import facts
from tests.servers import REDIS, program, started
from trio_dynomite.storage.redis.layout import OWN, cells_at
from trio_dynomite.testing.local import LocalNode, wait_until

pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(program(REDIS) is None, reason="redis-server is not installed"),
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


@pytest.mark.parametrize("expiry", [[], ["EX", 1000]])
def test_delete_reaches_the_replica_if_the_primarys_server_has_lost_the_key(
    tmp_path: Path, expiry: list[Any]
) -> None:
    with started(REDIS, tmp_path) as path, redis.Redis(unix_socket_path=path) as server:
        server.config_set("maxmemory", 8 * LIMIT)
        server.config_set("maxmemory-policy", "allkeys-lru")
        section = settings(tmp_path / "data", append_only="no") | {"cluster": {"primaries": "one rack"}}
        section["storage"]["cache"] = "1mb"
        cluster = PatientCluster({"dc1": [1, 1]}, section)
        named = 'name = "node1"\n'
        text = (
            (cluster.directory / "cluster.toml")
            .read_text()
            .replace(named, f'{named}storage_address = "unix:{path}"\n')
        )
        (cluster.directory / "cluster.toml").write_text(text)
        with cluster:
            cluster.wait_stable()
            primary, replica = cluster
            primary.command("SET", "k", "old", *expiry)
            fill(primary)  # displaces it from the node's cache
            assert (server.delete("k"), replica.command("GET", "k")) == (1, b"old")
            assert primary.command("DEL", "k") == 0
            wait_until(lambda: replica.command("GET", "k") is None, "the replica has deleted it")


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
