"""One replica that hangs holds up no write, and no quorum read for longer than a moment."""

from functools import partial

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster


@pytest.mark.sampled
@pytest.mark.parametrize(("hung", "uses_core"), [("a1", True), ("b1", True), ("c1", True), ("b1", False)])
def test_quorum_reads_go_on_while_one_of_three_replicas_hangs(hung: str, uses_core: bool) -> None:
    cluster = SimCluster.started(uses_core=uses_core)
    assert set(cluster.ask_each("a1", [f"SET k{number} value" for number in range(20)])) == {"OK"}
    cluster.wait(1)
    cluster.pause(hung)
    asked, waits = "b1" if hung == "a1" else "a1", []

    def replied(sent_s: float, replies: list[str]) -> None:
        assert replies == ["value"]
        waits.append(cluster.now_s - sent_s)

    for number in range(200):
        cluster.connect(asked).send(f"GET k{number % 20}", then=partial(replied, cluster.now_s))
        cluster.wait(0.004)
    cluster.wait(0.3)
    assert len(waits) == 200
    assert max(waits) < 0.25
    assert sorted(waits)[100] < 0.02


def test_one_quorum_write_at_a_time_is_as_fast_while_a_replica_hangs() -> None:
    cluster = SimCluster.started()
    key, client = cluster.key_of("a1"), cluster.connect("a1")

    def twenty_writes_s() -> float:
        began_s = cluster.now_s
        for _ in range(20):
            assert client.ask(f"SET {key} value") == "OK"
        return cluster.now_s - began_s

    usual_s = twenty_writes_s()
    cluster.pause("c1")

    assert twenty_writes_s() < 2 * usual_s


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [True, False])
@pytest.mark.parametrize("nodes", ["a1 b1 c1", "a1 b1 c1 d1 e1"])
@pytest.mark.parametrize("level", ["DC_QUORUM", "DC_SAFE_QUORUM"])
def test_a_quorum_request_takes_one_round_trip_if_all_replicas_are_slow(
    level: str, nodes: str, uses_core: bool
) -> None:
    cluster = SimCluster.started(nodes, uses_core=uses_core)
    a, b, c = [cluster.key_of(node) for node in ("a1", "b1", "c1")]
    client = cluster.connect("a1", level)
    cluster.wait(1)
    client.ask(f"SET {b} 1")
    cluster.wait(0.1)
    cluster.delay(nodes, nodes, 0.118)

    assert client.ask(f"GET {b}", within_s=0.4) == "1"
    # A read of several shards needs a second one, which shows that no key has changed meanwhile.
    # It needs a third one if a primary's lease runs out first.
    assert client.ask(f"EXISTS {a} {b} {c}", within_s=0.9) == 1
    assert client.ask(f"DEL {a}", within_s=0.4) == 0
    assert client.ask(f"SET {a} 1", within_s=0.4) == "OK"
