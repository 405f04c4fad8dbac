"""A replica that was away gets its hints, also after their keepers have crashed, and counts each once."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

KEEPERS = ("b1", "c1")
KEYS = [f"key:{number}" for number in range(100)]


def write(cluster: SimCluster, times: int = 1) -> None:
    for name, keys in zip(KEEPERS, (KEYS[::2], KEYS[1::2]), strict=True):
        # In turns, they would run as a transaction, whose locks become hints, too.
        writes = [f"INCR {key}" for key in keys] + [f"RPUSH list:{key} x" for key in keys]
        assert set(map(type, cluster.connect(name).pipeline(*writes * times))) == {int}


def values(cluster: SimCluster) -> set[str | int]:
    reads = [one for key in KEYS for one in (f"GET {key}", f"LLEN list:{key}")]
    return set(cluster.connect("a1", "DC_ONE").pipeline(*reads))


def counts(cluster: SimCluster, field: str) -> list[int]:
    return [int(cluster.info(name)[field]) for name in KEEPERS]


@pytest.mark.thorough
def test_hints_survive_a_crash_of_the_node_that_keeps_them() -> None:
    cluster = SimCluster.started(storage="disk", seed=3)
    write(cluster)
    cluster.kill("a1")
    cluster.wait(2.0)
    write(cluster, 2)
    missed = counts(cluster, "hints")
    assert sum(missed) == 2 * len(KEYS)
    cluster.wait(2.0)

    cluster.kill()
    cluster.start("b1 c1")
    cluster.wait(5.0)

    restored = counts(cluster, "hints")
    assert all(0 < now <= before for now, before in zip(restored, missed, strict=True))
    cluster.start("a1")
    cluster.wait_settled()
    assert (counts(cluster, "hints_delivered"), counts(cluster, "hints")) == (restored, [0, 0])
    assert values(cluster) == {"3", 3}


def test_a_replica_that_was_down_for_longer_than_hints_last_is_compared_at_once() -> None:
    cluster = SimCluster.started(storage="disk", seed=3, settings={"hints.max_window": 3.0})
    cluster.kill("a1")
    cluster.wait(2.0)
    write(cluster)
    cluster.wait(3.0)
    assert counts(cluster, "hints") == [0, 0]
    assert "hints_lost" in cluster.problems("b1")
    write(cluster)
    assert counts(cluster, "hints") == [0, 0]
    assert sum(counts(cluster, "hints_expired")) >= 2 * len(KEYS)

    cluster.start("a1")
    cluster.wait(8.0)

    assert values(cluster) == {"2", 2}
    assert min(counts(cluster, "repair_comparisons")) >= 1
    assert cluster.problems("b1") == {}
