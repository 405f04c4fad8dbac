"""Anti-entropy: replicas that differ though nobody noticed agree again, and equal ones exchange nothing."""

from contextlib import ExitStack

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

KEYS = [f"key:{number}" for number in range(300)]


def write(cluster: SimCluster, keys: list[str] = KEYS) -> None:
    assert set(cluster.connect("a1").pipeline(*[f"SET {key} v" for key in keys])) == {"OK"}
    cluster.wait(0.1)


def write_and_lose_some_on_each_node(cluster: SimCluster) -> None:
    with ExitStack() as stack:
        for at, name in enumerate(cluster.nodes):
            stack.enter_context(cluster.losing_writes(name, KEYS[at * 50 : at * 50 + 80]))
        write(cluster)
    assert cluster.differences()


@pytest.mark.sampled
@pytest.mark.parametrize("nodes", ["a1 b1 c1", "a1 b1 x1 y1", "a1 b1 b2 c1"])
def test_silently_lost_records_are_repaired_everywhere(nodes: str) -> None:
    cluster = SimCluster.started(nodes, settings={"repair.interval": 1.0})
    write_and_lose_some_on_each_node(cluster)

    for _ in range(30):
        cluster.wait(1.0)
        if not cluster.differences() and cluster.total("repair_records") >= 80:
            break

    assert cluster.differences() == []
    assert cluster.total("repair_records") >= 80
    assert cluster.ask("a1", ["EXISTS", *KEYS], level="DC_ONE") == len(KEYS)


def test_equal_replicas_report_their_agreement_and_move_nothing() -> None:
    cluster = SimCluster.started(settings={"repair.interval": 1.0})
    write(cluster)

    cluster.wait(5.0)

    agreed = [one["agreed_seconds"] for node in cluster.status("a1")["nodes"] for one in node["replicas"]]
    assert [seconds < 5 for seconds in agreed] == [True] * 6
    assert cluster.total("repair_records") == 0


@pytest.mark.thorough
def test_comparisons_under_load_do_not_move_the_writes_that_are_under_way() -> None:
    cluster = SimCluster.started(settings={"repair.interval": 0.3})
    clients = [cluster.connect(name) for name in cluster.nodes]
    before = cluster.total("repair_comparisons")

    for number in range(2000):
        clients[number % 3].send(f"SET {KEYS[number % len(KEYS)]} {number}")
        cluster.wait(0.003)

    assert cluster.total("repair_comparisons") >= before + 9
    assert cluster.total("repair_records") < 66


def test_a_requested_repair_starts_at_once_on_every_node() -> None:
    cluster = SimCluster.started()
    write_and_lose_some_on_each_node(cluster)

    assert cluster.ask("a1", "CLUSTER REPAIR NOW") == 6  # pairs
    cluster.wait(12.0)

    assert cluster.differences() == []
    assert cluster.stored_keys("a1") == set(KEYS)
    for name in cluster.nodes:
        progress = cluster.ask(name, "HELLO 3", "CLUSTER REPAIR STATUS")
        assert [progress[field] for field in ("comparisons", "peers-waiting", "comparing-with")] == [2, 0, ""]


@pytest.mark.usefixtures("all_slots")
def test_a_repair_of_some_slots_skips_the_others_and_is_no_agreement() -> None:
    cluster = SimCluster.started()
    slots = cluster.connect("a1").pipeline(*[f"CLUSTER KEYSLOT {key}" for key in KEYS])
    with cluster.losing_writes("a1", KEYS):
        write(cluster)

    cluster.ask("a1", "CLUSTER REPAIR NOW 0 8191")
    cluster.wait(6.0)

    assert cluster.stored_keys("a1") == {key for key, slot in zip(KEYS, slots, strict=True) if slot < 8192}
    assert {node["agreed_seconds"] for node in cluster.status("a1")["nodes"]} == {None}


def test_one_repair_mends_a_hash_tag_with_very_many_keys() -> None:
    cluster = SimCluster.started("a1 b1")
    keys = [f"{{queue}}{number}" for number in range(4500)]  # a step reads 4000
    with cluster.losing_writes("a1", keys[:30]), cluster.losing_writes("b1", keys[30:60]):
        cluster.ask("a1", ["MSET", *sorted(2 * keys)])

    cluster.ask("a1", "CLUSTER REPAIR NOW")
    cluster.wait(5.0)

    assert cluster.stored_keys("a1") == cluster.stored_keys("b1") == set(keys)


def test_a_repair_is_done_while_two_datacenters_keep_writing_a_key() -> None:
    cluster = SimCluster("a1 x1")
    cluster.delay("a1", "x1", 0.075)
    cluster.start()
    cluster.wait_settled()
    clients = [cluster.connect(name, "DC_ONE") for name in cluster.nodes]

    def increment() -> None:
        for client in clients:
            client.send("INCR k")
        cluster.after(0.05, increment)

    def copied_seconds() -> list[float | None]:
        return [node["replicas"][0]["copied_seconds"] for node in cluster.status("a1")["nodes"]]

    increment()
    with cluster.losing_writes("a1", ["missed"]):
        cluster.ask("x1", "SET missed v")
        cluster.wait(1.0)
    assert (copied_seconds(), cluster.stored_keys("a1")) == ([None, None], {"k"})

    cluster.ask("a1", "CLUSTER REPAIR NOW")
    cluster.wait(3.0)

    assert None not in copied_seconds()
    assert "missed" in cluster.stored_keys("a1")
