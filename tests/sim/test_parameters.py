"""Parameters of CONFIG SET outlast a restart, and those that promise safety are honoured or reported."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"
EVENTS = "notifications.keyspace_events"


def get(cluster: SimCluster, name: str, node: str = "a1") -> str:
    return cluster.ask(node, f"CONFIG GET {name}")[1]


def events(cluster: SimCluster) -> set[str]:
    cluster.wait(0.1)
    return {get(cluster, "notify-keyspace-events", name) for name in cluster.nodes}


def test_config_set_notify_keyspace_events_survives_a_restart() -> None:
    cluster = SimCluster.started(settings={EVENTS: "Ex"})
    assert events(cluster) == {"xE"}
    cluster.ask("a1", "CONFIG SET notify-keyspace-events Kg")
    cluster.kill("b1")
    cluster.start("b1")
    cluster.wait_settled()
    assert events(cluster) == {"gK"}


def test_reloaded_keyspace_events_setting_reaches_all_nodes() -> None:
    cluster = SimCluster.started(settings={EVENTS: "Ex"})
    cluster.configure({EVENTS: ""}, on="c1")
    cluster.reload("c1")
    assert events(cluster) == {""}


def test_node_without_a_keyspace_events_setting_takes_that_of_its_peers() -> None:
    cluster = SimCluster.started(settings={EVENTS: "Ex"})
    cluster.configure({EVENTS: ""}, on="b1")
    cluster.kill("b1")
    cluster.start("b1")
    cluster.wait_settled()
    assert events(cluster) == {"xE"}


def notices(cluster: SimCluster) -> list[Any]:
    return [one for one in cluster.status("b1")["problems"] if one["kind"] == "parameters_ignored"]


@pytest.mark.parametrize(
    ("name", "safe", "usual", "command"),
    [("min-replicas-to-write", "1", "0", "SET a 1"), ("slave-serve-stale-data", "no", "yes", "GET a")],
)
def test_redis_safety_parameters_make_a_node_without_replicas_answer_noreplicas(
    name: str, safe: str, usual: str, command: str
) -> None:
    cluster = SimCluster.started()
    assert cluster.ask("a1", f"CONFIG SET {name} {safe}") == "OK"
    assert (get(cluster, name), notices(cluster)) == (safe, [])
    cluster.kill("b1 c1")
    cluster.wait(5.0)
    assert cluster.ask("a1", command, level=None).startswith("NOREPLICAS")
    cluster.ask("a1", f"CONFIG SET {name} {usual}")
    assert (get(cluster, "read-consistency"), get(cluster, "write-consistency")) == (ONE, ONE)


def test_min_replicas_to_write_0_does_not_lower_a_chosen_consistency_level() -> None:
    cluster = SimCluster.started()
    for pair in ("min-replicas-to-write 1", "write-consistency DC_QUORUM", "min-replicas-to-write 0"):
        assert cluster.ask("a1", f"CONFIG SET {pair}") == "OK"
    assert get(cluster, "write-consistency") == "DC_QUORUM"


@pytest.mark.parametrize(
    ("name", "value", "usual", "advice"),
    [
        ("appendfsync", "always", "everysec", "rocksdb.durability"),
        ("min-slaves-to-write", "2", "0", "use 5 racks"),
        ("masterauth", "sesame", "", "peers.secret"),
    ],
)
def test_status_has_a_notice_for_a_config_set_parameter_that_is_not_honoured(
    name: str, value: str, usual: str, advice: str
) -> None:
    cluster = SimCluster.started()
    assert cluster.ask("a1", ["CONFIG", "SET", name, value]) == "OK"
    (notice,) = notices(cluster)
    assert (notice["nodes"], cluster.status("a1")["status"]) == (["a1"], "ok")
    assert advice in notice["detail"]
    assert "sesame" not in str(notice)
    cluster.ask("a1", ["CONFIG", "SET", name, usual])
    assert notices(cluster) == []
