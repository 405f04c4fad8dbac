"""Collections of more than 10,000 elements, which nodes encode and build in steps."""

from functools import partial

import pytest

from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
ELEMENTS = [f"{number:020}" for number in range(10_001)]
WHOLE = "LRANGE k 0 -1"


@pytest.mark.parametrize(("level", "uses_core"), [(ONE, True), (QUORUM, False)])
def test_a_long_reply_keeps_its_place_in_a_pipeline_on_every_node(level: str, uses_core: bool) -> None:
    cluster = SimCluster.started("a1 a2 b1 b2", uses_core=uses_core)
    cluster.ask("a1", ["RPUSH", "k", *ELEMENTS])

    for name in cluster.nodes:
        replies = cluster.connect(name, level).pipeline("LLEN k", WHOLE, "RPUSH k new", WHOLE, "RPOP k")
        assert replies == [len(ELEMENTS), ELEMENTS, len(ELEMENTS) + 1, [*ELEMENTS, "new"], "new"]
        cluster.wait(0.1)
    script = ["EVAL_RO", "return #redis.call('LRANGE', KEYS[1], 0, -1)", "1", "k"]
    assert cluster.ask("a1", script, level=level) == len(ELEMENTS)
    assert cluster.ask("a1", "MULTI", WHOLE, "EXEC", level=level) == [ELEMENTS]
    cluster.wait(0.3)
    assert cluster.total("requests_in_flight") == 0


def test_long_replies_beyond_the_limit_of_waiting_bytes_are_all_sent() -> None:
    cluster = SimCluster.started("a1", settings={"limits.request_bytes": 1 << 20})
    cluster.ask("a1", ["RPUSH", "k", *ELEMENTS])

    assert cluster.ask_each("a1", [WHOLE] * 5, ONE) == [ELEMENTS] * 5
    assert cluster.total("request_bytes") == 0


@pytest.mark.sampled
@pytest.mark.parametrize("fill", ["RPUSH", "SADD"])
def test_a_large_restored_or_copied_value_reaches_all_datacenters_and_a_restarted_node(fill: str) -> None:
    cluster = SimCluster.started("a1 b1 x1")
    payload = cluster.ask("a1", [fill, "{k}source", *ELEMENTS], "DUMP {k}source")
    replies = cluster.connect("a1").pipeline(
        "SET k old", ["RESTORE", "k", 0, payload, "REPLACE"], "COPY k {k}copy"
    )
    assert replies == ["OK", "OK", 1]
    cluster.wait(0.5)
    cluster.kill("b1")
    cluster.start("b1")
    cluster.wait_settled()

    assert cluster.differences() == []
    assert sorted(cluster.ask("x1", "SMEMBERS {k}copy" if fill == "SADD" else WHOLE)) == ELEMENTS


def test_a_large_set_is_merged_with_the_small_one_of_a_replica() -> None:
    cluster = SimCluster.started()
    primary, _, late = cluster.replicas("a1", "k")
    cluster.ask(primary, "SADD k gone kept")
    cluster.wait(0.1)
    cluster.isolate(late)
    cluster.wait(3)
    assert cluster.ask(primary, "SREM k gone", ["SADD", "k", *ELEMENTS]) == len(ELEMENTS)
    assert cluster.ask(late, "SADD k own", level=ONE) == 1

    cluster.heal()
    cluster.wait(5)

    assert cluster.differences() == []
    assert cluster.ask(late, "SMISMEMBER k gone kept own") == [0, 1, 1]


def test_long_writes_of_members_are_merged_with_the_others() -> None:
    cluster = SimCluster.started()

    replies = cluster.connect("a1").pipeline(
        "SADD k first", ["SADD", "k", *ELEMENTS], ["SREM", "k", *ELEMENTS[1:]]
    )
    cluster.wait(0.1)

    assert replies == [1, len(ELEMENTS), len(ELEMENTS) - 1]
    assert cluster.differences() == []


@pytest.mark.parametrize("node", ["a1", "b1"])
def test_one_transaction_beyond_the_limit_of_waiting_bytes_leaves_room_for_others(node: str) -> None:
    cluster = SimCluster.started(settings={"limits.request_bytes": 1 << 20})
    key = cluster.key_of("a1")
    cluster.delay("a1", "b1 c1", 0.1)
    for name in ("a1", "b1"):
        cluster.after(0.05, partial(cluster.connect(name).send, f"INCR {{{key}}}:count"))

    replies = cluster.ask(node, "MULTI", *[["SET", key, "x" * 100_000]] * 30, "EXEC")

    cluster.wait(1)
    assert replies == ["OK"] * 30
    assert cluster.ask("a1", f"GET {{{key}}}:count") == "2"
    assert cluster.total("request_bytes") == 0
