"""If some keys lack replicas, a write of many keys changes none, or tells that it may have changed some."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

KEYS = [f"k{number}" for number in range(60)]
WRITES = {
    "MSET": ["MSET", *[word for key in KEYS for word in (key, "new")]],
    "DEL": ["DEL", *KEYS],
    "FLUSHALL": ["FLUSHALL"],
}


def with_old_keys() -> tuple[SimCluster, str]:
    """Return a cluster of six nodes, and two of the three replicas of some keys that a1 does not have."""
    cluster = SimCluster.started("a1 a2 b1 b2 c1 c2")
    assert cluster.ask("a1", ["MSET", *[word for key in KEYS for word in (key, "old")]]) == "OK"
    cluster.wait(0.5)
    return cluster, " ".join(cluster.replicas("a1", cluster.key_of("a2"))[:2])


def unchanged(cluster: SimCluster) -> int:
    return cluster.ask_each("a1", [f"GET {key}" for key in KEYS], "DC_ONE").count("old")


def test_a_write_of_many_keys_changes_none_if_some_lack_a_quorum() -> None:
    cluster, lost = with_old_keys()
    cluster.kill(lost)
    cluster.wait(3)
    for name, write in WRITES.items():
        reply = cluster.ask("a1", write)
        assert (reply.split()[0], "nothing was written" in reply) == ("NOREPLICAS", True), name
        assert unchanged(cluster) == len(KEYS), name


@pytest.mark.thorough
@pytest.mark.parametrize("name", WRITES)
def test_a_write_of_many_keys_that_a_partition_interrupts_says_what_it_has_done(name: str) -> None:
    words = set()
    for after_ms in range(0, 24, 3):
        cluster, lost = with_old_keys()
        replies = cluster.connect("a1").send(WRITES[name])
        cluster.wait(after_ms / 1000)
        cluster.isolate(lost)
        cluster.wait_until(replies.copy)
        reply = str(replies[0])
        cluster.heal()  # locked keys cannot be read before
        cluster.wait(4)
        if "nothing was" in reply:
            assert unchanged(cluster) == len(KEYS), f"{after_ms} ms: {reply}"
        elif reply in ("OK", str(len(KEYS))):
            assert unchanged(cluster) == 0
            break  # a later partition comes too late as well
        elif name != "FLUSHALL":
            assert unchanged(cluster) in (0, len(KEYS)), f"{after_ms} ms: {reply}"
        words.add(reply.split()[0])
    assert ("UNKNOWN" if name == "FLUSHALL" else "NOREPLICAS") in words
