"""A node that starts empty learns a part from each of the others, neighbours first, nothing twice."""

from ast import literal_eval

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("all_slots")  # each peer sends a part of them
KEYS, VALUE_BYTES = 2000, 1000


def filled_and_without(name: str, nodes: str = "a1 b1 c1") -> SimCluster:
    cluster = SimCluster.started(nodes, seed=5)
    fill(cluster)
    cluster.kill(name)
    cluster.wait(2)
    return cluster


def fill(cluster: SimCluster) -> None:
    writes = [f"SET key:{number} {'v' * VALUE_BYTES}" for number in range(KEYS)]
    assert set(cluster.connect("a1").pipeline(*writes)) == {"OK"}
    cluster.wait(1)


def events(cluster: SimCluster, event: str, name: str) -> list[dict]:
    return [literal_eval(line.split(maxsplit=3)[3]) for line in cluster.logged(event, name)]


@pytest.mark.thorough
def test_an_empty_node_copies_no_record_from_two_peers() -> None:
    cluster = filled_and_without("c1")
    before = cluster.bytes_sent

    cluster.start("c1")
    cluster.wait(5)

    assert len(cluster.stored_keys("c1")) == KEYS
    assert VALUE_BYTES < (cluster.bytes_sent - before) / KEYS < 1.6 * VALUE_BYTES


@pytest.mark.thorough
def test_the_initial_sync_copies_from_its_own_datacenter() -> None:
    cluster = filled_and_without("z1", "a1 b1 c1 x1 y1 z1")
    cluster.log.clear()

    cluster.start("z1")
    cluster.wait(5)

    assert not cluster.why_not_ready("z1")
    syncs = events(cluster, "sync.done", "z1")
    assert {sync["peer"] for sync in syncs} <= {"x1", "y1"}
    assert sum(sync["records"] for sync in syncs) == KEYS


@pytest.mark.thorough
@pytest.mark.parametrize(("has_backup", "copying"), [(False, "WRITES_ONLY"), (True, "RESUMING")])
def test_a_syncing_node_reports_its_state_and_serves_no_reads(has_backup: bool, copying: str) -> None:
    cluster = SimCluster.started(seed=5, storage="disk" if has_backup else "memory")
    assert cluster.ask("c1", "SET key:0 old") == "OK"
    cluster.wait(0.1)
    backup = cluster.back_up("c1") if has_backup else None
    fill(cluster)
    cluster.kill("c1")
    if backup is not None:
        cluster.restore("c1", backup)
    cluster.wait(2)
    cluster.log.clear()

    cluster.start("c1")
    reads = []
    while cluster.why_not_ready("c1"):
        assert cluster.now_s < 20
        if cluster.accepts_clients("c1"):
            reads.append(cluster.connect("c1", "DC_ONE").send(f"STRLEN key:{len(reads)}"))
        assert "c1" not in cluster.where("c1", "key:0")["writers"]
        cluster.wait(0.005)

    assert [event["state"] for event in events(cluster, "node.state", "c1")] == ["JOINING", copying, "NORMAL"]
    assert len(cluster.stored_keys("c1")) == KEYS
    cluster.wait(1)
    assert reads == [[VALUE_BYTES]] * len(reads)


def test_the_initial_sync_takes_writes_and_resumes_after_a_lost_peer() -> None:
    cluster = filled_and_without("c1")
    cluster.log.clear()
    cluster.start("c1")
    while {"state": "WRITES_ONLY"} not in events(cluster, "node.state", "c1"):
        assert cluster.now_s < 20
        cluster.wait(0.005)
    assert cluster.why_not_ready("c1")

    cluster.reset_connections("b1 c1")
    assert cluster.ask("a1", "SET meanwhile v") == "OK"
    cluster.wait(5)

    assert not cluster.why_not_ready("c1")
    assert len(cluster.stored_keys("c1")) == KEYS + 1
