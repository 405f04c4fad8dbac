"""`status` and the metrics show the conditions in which clients get errors or data is at risk."""

import json
from hashlib import sha256
from math import inf

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

RECENT_S = 300
"""For so long, an incident is a problem."""


@pytest.mark.parametrize(
    ("command", "nodes"),
    [
        ("SET other v", "a1"),
        (["EVAL", "return redis.call('SET', KEYS[1], 'v')", 1, "other"], "a1"),
        (["EVAL", "#!lua\nreturn 1", 1, "other"], "a1"),
        ("MSETNX " + " ".join([f"{key} v" for key in "abcdefgh"]), "a1 a2 a3"),
    ],
    ids=["write", "script", "script with flags", "keys of several primaries"],
)
def test_memory_that_was_full_for_a_moment_is_an_incident(command: str | list, nodes: str) -> None:
    cluster = SimCluster.started(nodes)
    cluster.ask("a1", f"SET k {'v' * 2000}")
    cluster.wait(1.0)
    for name in cluster.nodes:
        cluster.ask(name, "CONFIG SET maxmemory 1000")
    cluster.wait(0.1)
    assert cluster.ask("a1", command).startswith("OOM")
    cluster.ask("a1", "DEL k")
    cluster.wait(1.0)

    (text,) = cluster.problems("a1").values()
    assert text.endswith("has refused 1 write for lack of memory")


@pytest.mark.sampled
@pytest.mark.parametrize("script", ["while true do end", "return string.rep('x', 2^30)"])
def test_a_script_that_is_stopped_is_an_incident(script: str) -> None:
    cluster = SimCluster.started("a1")
    for source in ("error('its own')", script):
        assert isinstance(cluster.ask("a1", ["EVAL", source, 1, "k"], level="DC_ONE"), ErrorReply)
    cluster.wait(1.0)

    (text,) = cluster.problems("a1").values()
    assert text.endswith("has stopped 1 script")


def test_an_incident_is_a_problem_until_it_is_old() -> None:
    cluster = SimCluster.started("a1")

    def refuse_writes(count: int) -> None:
        cluster.ask("a1", "SET k v", "CONFIG SET maxmemory 1", *["SET k v"] * count, "CONFIG SET maxmemory 0")
        cluster.wait(1.0)

    refuse_writes(2)
    assert cluster.problems("a1") == {"out_of_memory": "a1 has refused 2 writes for lack of memory"}
    cluster.wait(RECENT_S + 1)
    assert cluster.problems("a1") == {}
    refuse_writes(1)
    assert cluster.problems("a1") == {"out_of_memory": "a1 has refused 1 write for lack of memory"}


def test_a_silent_datacenter_is_critical_in_the_metrics_too() -> None:
    cluster = SimCluster.started("a1 x1")
    cluster.isolate("x1")
    cluster.wait(10.0)

    assert cluster.status("a1")["status"] == "critical"
    assert cluster.metric("a1", 'problem{kind="keys_unavailable",severity="critical"}') == 1
    assert cluster.metric("a1", "writable_ratio") == 1


def test_a_drained_node_is_a_warning() -> None:
    cluster = SimCluster.started()
    cluster.admin("c1", "/api/drain")
    cluster.wait(0.5)
    assert cluster.problems("a1") == {"node_drained": "c1 is drained"}


def test_the_first_status_waits_for_the_report_of_a_far_node() -> None:
    cluster = SimCluster.started("a1 x1", settings={"homes.default": "none"})
    cluster.ask("x1", ["EVAL", "while true do end", 1, "k"], level="DC_ONE")
    cluster.delay("a1", "x1", 0.3)

    assert cluster.problems("a1") == {"scripts_stopped": "x1 has stopped 1 script"}


def test_a_node_whose_report_does_not_arrive_does_not_count_as_well() -> None:
    cluster = SimCluster.started("a1 x1", settings={"timeouts.down_after": 20.0, "homes.default": "none"})
    cluster.pause("x1")

    (problem,) = cluster.status("a1")["problems"]

    assert (problem["severity"], problem["text"]) == ("warning", "a1 has no current report from x1")


def test_the_lag_of_a_datacenter_is_shown_until_it_has_caught_up() -> None:
    cluster = SimCluster.started("a1 x1", storage="rocksdb", settings={"homes.default": "none"})
    cluster.fill_storage("x1")
    cluster.ask("a1", "SET k v", level="DC_ONE")
    cluster.wait(8.0)

    assert [round(each["lag_seconds"]) for each in cluster.status("a1")["datacenters"]] == [0, 8]
    assert round(cluster.metric("a1", 'datacenter_lag_seconds{datacenter="dc2"}')) == 8

    cluster.fill_storage("x1", after_writes=inf)
    cluster.wait(2.0)
    assert (cluster.problems("a1"), cluster.metric("a1", "peer_lag_seconds")) == ({}, 0)


def test_status_can_be_printed_as_json_after_a_connection_was_reset() -> None:
    cluster = SimCluster.started()
    cluster.isolate("b1")
    cluster.reset_connections("a1 b1")
    assert "connection reset" in json.dumps(cluster.status("a1"))


def test_a_third_node_sees_a_cut_link_and_since_when_keys_are_unavailable() -> None:
    cluster = SimCluster.started()
    cluster.forbid_tunnels()
    cluster.cut("b1", "c1")
    cluster.wait(20.0)

    problems = {problem["kind"]: problem for problem in cluster.status("a1")["problems"]}

    assert "cannot reach" in problems["link_down"]["text"]
    assert problems["keys_unavailable"]["since"] == problems["link_down"]["since"]


def test_a_new_node_with_another_password_is_a_warning() -> None:
    first, second = ({"access.requirepass": sha256(one).hexdigest().encode()} for one in (b"one", b"two"))
    cluster = SimCluster("a1 b1 c1", settings=first)
    cluster.configure(second, on="a1")
    cluster.start()
    cluster.wait_settled()
    cluster.wait(0.5)
    assert cluster.problems("a1") == {"users_differ": "a1 has other users or passwords than b1 and c1"}
    cluster.configure(second)
    cluster.reload("b1")
    cluster.wait(5.0)
    assert cluster.problems("a1") == {}


def test_an_empty_node_that_waits_for_a_replica_does_not_count_for_quorums() -> None:
    steps = "isolate c1; restart b1; wait 6; expect-problem a1 no_quorum b1 does not count for quorums"
    check(steps, storage="memory")


def test_an_empty_node_whose_replicas_hang_waits_for_its_data() -> None:
    steps = "isolate a1; restart a1; wait 6; expect-problem a1 data_missing a1 waits for data that it lacks"
    check(steps, storage="memory")


def test_a_node_that_waits_for_its_storage_server_has_metrics_and_a_status() -> None:
    cluster = SimCluster(storage="redis")
    cluster.pause_storage("a1", 60.0)
    cluster.start("a1")

    assert cluster.metric("a1", 'problem{kind="keys_unavailable"') == 1
    assert cluster.status("a1")["status"] == "critical"
    assert "storage_fails" in cluster.problems("a1")
