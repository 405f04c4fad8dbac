"""At a quorum level nobody is told what only the primary knows: if that is lost, it was never true."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

CASES = [
    ("DEL {k}1", "DEL {k}1", 0),
    ("SETNX {k}2 a", "SETNX {k}2 b", 0),
    ("SET {k}3 a", "SET {k}3 b NX", None),
    ("SET {k}4 new", "GETEX {k}4", "new"),
    ("DEL {k}5", "HDEL {k}5 field", 0),
]
"""A write, a second one that changes nothing, and the reply that tells of the first."""


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [True, False])
@pytest.mark.parametrize("is_cut", [True, False], ids=["the others are cut off", "the others answer"])
@pytest.mark.parametrize("level", ["DC_QUORUM", "DC_SAFE_QUORUM"])
def test_no_op_write_waits_until_the_write_that_it_saw_is_acknowledged(
    level: str, is_cut: bool, uses_core: bool
) -> None:
    cluster = SimCluster.started(uses_core=uses_core)
    primary = cluster.replicas("a1", "{k}")[0]
    cluster.ask(primary, "MSET {k}1 old {k}4 old", "HSET {k}5 field value")
    cluster.wait(1)
    if is_cut:
        cluster.isolate(primary)
    replies = []
    for first, second, _ in CASES:
        cluster.connect(primary, level).send(first)
        replies.append(cluster.connect(primary, level).send(second))
    cluster.wait(0.05)

    assert replies == [[] if is_cut else [reply] for _, _, reply in CASES]
    if is_cut:
        cluster.wait(4)
        assert {reply.split()[0] for (reply,) in replies} <= {"UNKNOWN", "NOREPLICAS"}


@pytest.mark.parametrize("uses_core", [True, False])
def test_a_pipeline_of_writes_that_change_nothing_waits_for_the_earlier_write(uses_core: bool) -> None:
    cluster = SimCluster.started(uses_core=uses_core)
    primary = cluster.replicas("a1", "k")[0]
    cluster.wait(1)
    cluster.isolate(primary)
    cluster.connect(primary).send("SETNX k a")
    cluster.wait(0.01)

    replies = cluster.connect(primary).send("SETNX k b", "SETNX k b")

    cluster.wait(0.05)
    assert replies == []
    cluster.wait(4)
    assert [reply.split()[0] for reply in replies] == ["NOREPLICAS"] * 2
