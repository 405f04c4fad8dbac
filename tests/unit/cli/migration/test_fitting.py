"""What is known not to fit into a cluster is found before a restore deletes anything."""

import re
from random import Random

import pytest

from tests.unit.cli.migration.test_large import made
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.fitting import Fit
from trio_dynomite.testing.sim_cluster import SimCluster

NOISE, ZEROS = Random(1).randbytes(100_000), bytes(100_000)
PIECE = 10_000


def node(name: str, **more: object) -> dict[str, str]:
    """Its first letter is its rack."""
    return {
        "node": name,
        "datacenter": "dc1",
        "rack": name[0],
        **{key: str(one) for key, one in more.items()},
    }


@pytest.mark.parametrize(
    ("nodes", "value", "why"),
    [
        ([node("a1", maxmemory=0)], NOISE, ""),
        ([node("a1", maxmemory=95_000)], NOISE, ""),  # a full node is above its limit by its last write
        ([node("a1", maxmemory=60_000), node("b1", maxmemory=60_000)], NOISE, "raise limits.max_memory"),
        ([node("a1", maxmemory=60_000), node("a2", maxmemory=60_000)], NOISE, ""),
        ([node("a1", maxmemory=60_000, peer_a2="state=NORMAL,datacenter=dc1,rack=a")], NOISE, ""),
        ([node("a1", storage_server_maxmemory=60_000)], NOISE, "give the storage servers more"),
        ([node("a1", rocksdb_room_bytes=60_000)], NOISE, "of disk"),
        ([node("a1", rocksdb_room_bytes=60_000)], ZEROS, ""),
        ([node("a1", rocksdb_room_bytes=60_000, rocksdb_tables_bytes=60_000)], NOISE, ""),
        ([node("a1", maxmemory=80_000)], NOISE, "a1 has 78"),
        ([node("a1", maxmemory=80_000, maxmemory_policy="allkeys-lru")], NOISE, ""),
        ([node("a1", maxmemory=60_000, maxmemory_policy="allkeys-lru")], NOISE, "a1 has 59"),
        ([node("a1", maxmemory=60_000, trio_dynomite_core="Python: not compiled")], NOISE, "of memory"),
        ([node("a1", maxmemory=0), node("b1", maxmemory=60_000)], NOISE, "the rack of b1"),
    ],
    ids=range(14),
)
def test_keys_must_have_room_in_each_rack(nodes: list[dict[str, str]], value: bytes, why: str) -> None:
    fit = Fit(nodes, [0], 1 << 20)

    assert fit.add([made([["SET", "k", value[at : at + PIECE]]]) for at in range(0, len(value), PIECE)]) == ""
    assert (why in fit.why_no_room(), bool(fit.why_no_room())) == (True, bool(why))


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("size", [1, 100, 20_000])
def test_keys_of_a_full_node_fit_into_it(size: int) -> None:
    cluster, value = SimCluster.started("a1"), NOISE.hex()[:size]
    cluster.ask("a1", "CONFIG SET maxmemory 30000")
    keys = []
    while cluster.ask("a1", f"SET key:{len(keys)} {value}") == "OK":
        keys.append(f"key:{len(keys)}")
    fit = Fit([node("a1", maxmemory=30_000)], [0], 1 << 20)

    fit.add([Entry(0, key.encode(), made([["SET", "k", value]]).payload) for key in keys])

    assert (bool(keys), fit.why_no_room()) == (True, "")


@pytest.mark.usefixtures("few_slots")
@pytest.mark.parametrize("count", [1, 200])
@pytest.mark.parametrize(
    "words",
    [
        "SADD {0} {1}",
        "ZADD {0} {1} m{1}",
        "HSET {0} {1} v",
        "RPUSH {0} {1}",
        "XADD {0} * f {1}",
        "SET {0} {1} EX 99",
    ],
)
def test_keys_weigh_what_the_node_counts(words: str, count: int) -> None:
    cluster, keys = SimCluster.started("a1"), ["k0", "k1", "k2", "k3"]
    cluster.ask("a1", "CONFIG SET maxmemory 1000000000")
    entries = [made([words.format(key, one).split() for one in range(count)]) for key in keys]
    for one in range(count):
        cluster.ask("a1", words.format("k0", one))
    used = int(re.findall(r"used_memory_keys:(\d+)", str(cluster.ask("a1", "INFO memory")))[0])

    def is_refused(limit: float) -> bool:
        fit = Fit([node("a1", maxmemory=int(limit))], [0], 1 << 20)
        return bool(fit.add(entries) or fit.why_no_room())

    assert (is_refused(3 * used), is_refused(3 * used * 0.9)) == (False, True)


def test_a_key_that_the_cluster_would_refuse_is_named() -> None:
    fit = Fit([node("a1", storage_engine="memcached")], [0], 1000)

    assert "database 1: the cluster does not have" in fit.add([Entry(1, b"k", b"\0")])
    assert "limits.bulk" in fit.add([made([["SET", "k", NOISE]])])
    assert "strings" in fit.add([made([["SADD", "k", 1]])])
