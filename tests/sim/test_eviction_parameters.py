"""All nodes evict in the same way, each within its own limit, and `status` notes where they differ."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("few_slots")

SHARED = {
    "lfu-decay-time": "7",
    "lfu-log-factor": "3",
    "maxmemory-policy": "allkeys-lfu",
    "maxmemory-samples": "9",
}
SET_ALL = "CONFIG SET " + " ".join([f"{name} {value}" for name, value in SHARED.items()])


def values(cluster: SimCluster, parameter: str) -> list[str]:
    replies = [cluster.ask(name, f"CONFIG GET {parameter}") for name in cluster.running]
    return [reply[parameter] if isinstance(reply, dict) else reply[1] for reply in replies]


def notices(cluster: SimCluster) -> dict[str, str]:
    cluster.wait(2.5)  # for new reports
    document = cluster.status("a1")
    assert document["status"] == "ok"
    return {one["kind"]: one["detail"].partition(". ")[0] for one in document["problems"]}


def test_all_nodes_get_the_parameters_of_eviction_but_not_the_limit() -> None:
    cluster = SimCluster.started()
    key = cluster.key_of("a1")
    cluster.ask("b1", f"SET {key} 1")

    assert cluster.ask("b1", f"{SET_ALL} maxmemory 1000000") == "OK"

    assert cluster.ask("b1", f"OBJECT FREQ {key}") == 5
    assert {name: values(cluster, name) for name in SHARED} == {
        name: [value] * 3 for name, value in SHARED.items()
    }
    assert values(cluster, "maxmemory") == ["0", "1000000", "0"]
    assert "between 1 and 64" in cluster.ask("b1", "CONFIG SET lfu-log-factor 4 maxmemory-samples 0")
    assert values(cluster, "lfu-log-factor") == ["3"] * 3


def test_reply_waits_for_the_nodes_that_are_up() -> None:
    cluster = SimCluster.started()
    client = cluster.connect("b1")
    cluster.pause("c1")

    replies = client.send(SET_ALL)
    cluster.wait(0.5)
    assert replies == []

    cluster.resume("c1")
    cluster.wait(0.5)
    assert replies == ["OK"]


def test_node_that_was_cut_off_gets_the_last_value() -> None:
    cluster = SimCluster.started()
    cluster.isolate("c1")
    cluster.wait(4)

    for policy in ("allkeys-lru", "allkeys-lfu", "allkeys-lru"):
        assert cluster.ask("a1", f"CONFIG SET maxmemory-policy {policy}") == "OK"
    assert values(cluster, "maxmemory-policy") == ["allkeys-lru", "allkeys-lru", "noeviction"]
    cluster.heal()
    cluster.wait(5)

    assert values(cluster, "maxmemory-policy") == ["allkeys-lru"] * 3


def test_peer_ignores_what_has_no_effect_with_its_storage() -> None:
    cluster = SimCluster()
    cluster.wipe("b1", storage="rocksdb")
    cluster.configure({"storage.engine": "rocksdb"}, on="b1")
    cluster.start()
    cluster.wait(3)

    assert cluster.ask("a1", SET_ALL) == "OK"

    assert values(cluster, "maxmemory-samples") == ["9", "5", "9"]
    assert values(cluster, "maxmemory-policy") == ["allkeys-lfu"] * 3
    for name in ("a1", "c1"):
        cluster.ask(name, "CONFIG SET maxmemory 1gb")
    assert "memory_limits_differ" not in cluster.problems("a1")


def test_status_notes_a_node_that_has_restarted_with_the_policy_of_its_file() -> None:
    cluster = SimCluster.started()
    cluster.ask("a1", SET_ALL)
    assert notices(cluster) == {}

    cluster.stop("c1")
    cluster.wait(2)
    cluster.start("c1")
    cluster.wait(3)

    assert notices(cluster) == {"policies_differ": "They have allkeys-lfu on a1 and b1; noeviction on c1"}
    cluster.ask("b1", "CONFIG SET maxmemory-policy allkeys-lfu")
    assert notices(cluster) == {}


def test_status_notes_other_limits_unless_the_racks_differ_in_size() -> None:
    cluster = SimCluster.started("a1 b1 c1 c2")

    def after(**limits: str) -> dict[str, str]:
        for name, limit in limits.items():
            cluster.ask(name, f"CONFIG SET maxmemory {limit}")
        return notices(cluster)

    assert after(a1="2gb", b1="2gb") == {
        "memory_limits_differ": "They have 2gb on a1 and b1; no limit on c1 and c2"
    }
    assert after(c1="1gb", c2="1gb") == {}
    assert after(b1="3gb") == {"memory_limits_differ": "They have 2gb on a1; 3gb on b1"}
