"""A simulated cluster with an index of items, for the tests of search."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

CREATE = "FT.CREATE items PREFIX 1 item: SCHEMA color TAG price NUMERIC SORTABLE"
SHARDED = "a1 a2 b1 b2 c1 c2"
on_each_storage = pytest.mark.parametrize(
    ("storage", "uses_core"), [("memory", True), ("memory", False), ("rocksdb", True), ("rocksdb", False)]
)


def with_items(count: int, nodes: str = "a1 b1 c1", **options) -> SimCluster:
    """Half of the items exist before the index."""
    cluster = SimCluster.started(nodes, seed=3, **options)
    writes = [f"HSET item:{n} color {['red', 'blue'][n % 2]} price {n}" for n in range(count)]
    replies = cluster.connect("b1").pipeline(*writes[: count // 2], CREATE, *writes[count // 2 :])
    assert set(replies) == {2, "OK"}
    return cluster


def found(cluster: SimCluster, node: str, query: str = "*", **options) -> list[int] | str:
    words = ["FT.SEARCH", "items", query, "NOCONTENT", "SORTBY", "price", "LIMIT", "0", "10000"]
    reply = cluster.ask(node, words, **options)
    if isinstance(reply, str):
        return reply
    assert reply[0] == len(reply) - 1
    return [int(key.removeprefix("item:")) for key in reply[1:]]


def keep_finding(cluster: SimCluster, nodes: str, numbers: list[int], is_over) -> None:
    while not is_over():
        for node in nodes.split():
            assert found(cluster, node) == numbers
        cluster.wait(0.05)
