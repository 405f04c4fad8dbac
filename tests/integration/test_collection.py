"""Real nodes collect tombstones when all replicas have them, and not while one is down."""

from pathlib import Path

import pytest

from tests.clusters import SUSPICIOUS
from tests.integration.cluster import HASTY, QUORUM, client, stat, wait_missed
from tests.integration.conftest import MakeCluster
from trio_dynomite.testing.local import wait_until

pytestmark = pytest.mark.integration

KEYS = 300


@pytest.mark.thorough
@pytest.mark.parametrize("engine", ["memory", "rocksdb"])
def test_tombstones_stay_until_the_down_replica_has_them(
    make_cluster: MakeCluster, tmp_path: Path, engine: str
) -> None:
    # A round of collection that lacks a node is repeated after `down_after`.
    cluster = make_cluster(
        {"dc1": [1, 1, 1]}, {**HASTY, **SUSPICIOUS, "storage": {"engine": engine, "path": str(tmp_path)}}
    )
    first, second, away = cluster
    with client(first, QUORUM) as connected:
        keys = [f"key:{number}" for number in range(KEYS)]
        for key in keys:  # one by one, since the locks of a transaction leave tombstones, too
            connected.set(key, "v")
        connected.sadd("set", *range(100))
        connected.incrby("counter", 5)
        away.kill()
        wait_missed(cluster, away)
        for key in (*keys, "counter"):
            connected.delete(key)
        connected.srem("set", *range(50))
        rounds = stat(first, "tombstone_rounds")
        wait_until(lambda: stat(second, "repair_comparisons") > 30, "the others have compared for a while")
        assert (stat(first, "tombstones"), stat(first, "tombstone_rounds")) == (KEYS + 1, rounds)

        away.start()
        away.wait_ready()
        wait_until(lambda: not any(stat(node, "tombstones") for node in cluster), "all is forgotten")
        assert stat(away, "tombstones_collected") > 0 or engine == "memory"

        assert connected.exists(*[f"key:{number}" for number in range(KEYS)]) == 0
        assert connected.scard("set") == 50
        assert connected.incr("counter") == 1
    wait_until(lambda: len({node.command("DEBUG", "DIGEST") for node in cluster}) == 1, "all hold the same")
    assert [node.command("DBSIZE") for node in cluster] == [2, 2, 2]
