"""Every kind of problem: when there is one, how bad it is, and what an operator reads."""

from typing import Any

import pytest
from attrs import evolve

from trio_dynomite.admin.advice import ADVICE
from trio_dynomite.admin.problems import Settings, find_problems, status_of
from trio_dynomite.server.report.troubles import Trouble

NOW = 1_797_560_764.0
SETTINGS = Settings(hint_window_s=3 * 3600, listed=frozenset({"a1", "b1", "c1"}))


def node(name: str, rack: str, **changed: Any) -> dict[str, Any]:
    facts = {"liveness": "up", "state": "NORMAL", "since": NOW - 9000, "reason": "", "clock_is_off": False}
    facts["version"] = "0.3.0"
    return {"name": name, "datacenter": "east", "rack": rack, "failed_per_second": 0, **facts, **changed}


def down(name: str, rack: str, **changed: Any) -> dict[str, Any]:
    facts = {"liveness": "down", "since": NOW - 848, "reason": "Connection refused"}
    return node(name, rack, **{**facts, **changed})


def document(
    nodes: list[dict[str, Any]] | None = None, level: str = "DC_QUORUM", **part: Any
) -> dict[str, Any]:
    """Three racks, one range; `part` changes the range."""
    nodes = nodes or [node("a1", "a"), node("b1", "b"), node("c1", "c")]
    range_ = {
        "replicas": [each["name"] for each in nodes],
        "serving": sum(each["liveness"] == "up" for each in nodes),
        "is_readable": True,
        "is_writable": True,
        **part,
    }
    usable = [float(range_["is_readable"]), float(range_["is_writable"])]
    datacenter = {
        "name": "east",
        "read_consistency": level,
        "write_consistency": level,
        "read_replicas_needed": 2 if level == "DC_QUORUM" else 1,
        "write_replicas_needed": 2 if level == "DC_QUORUM" else 1,
        "readable_ratio": usable[0],
        "writable_ratio": usable[1],
        "ranges": [range_],
        "is_home": False,
    }
    return {"time": NOW, "answered_by": "a1", "datacenters": [datacenter], "nodes": nodes, "hints": []}


def only(found: list[dict[str, Any]], kind: str) -> dict[str, Any]:
    (problem,) = [problem for problem in found if problem["kind"] == kind]
    return problem


def test_a_healthy_cluster_has_no_problems() -> None:
    assert find_problems(document(), {}, SETTINGS) == []
    assert status_of([]) == "ok"


def test_keys_unavailable_is_the_first_problem_and_says_which_requests_fail() -> None:
    nodes = [node("a1", "a", failed_per_second=4009), down("b1", "b"), down("c1", "c", since=NOW - 48)]
    found = find_problems(document(nodes, is_readable=False, is_writable=False), {}, SETTINGS)
    assert [problem["kind"] for problem in found] == ["keys_unavailable", "node_down", "node_down"]
    assert status_of(found) == "critical"
    assert found[0] == {
        "kind": "keys_unavailable",
        "severity": "critical",
        "nodes": ["b1", "c1"],
        "since": NOW - 48,
        "text": "Clients get NOREPLICAS",
        "detail": "4,009 requests a second. DC_QUORUM needs 2 of 3 replicas.",
        "advice": "Start b1 or c1. Or accept a single replica until then, on every node there:",
        "command": "CONFIG SET read-consistency DC_ONE write-consistency DC_ONE",
        "arguments": [],
    }


@pytest.mark.parametrize("kind", ["no_quorum", "writes_in_doubt"])
def test_no_lower_level_is_advised_for_a_replica_that_is_unsure_of_its_writes(kind: str) -> None:
    nodes = [node("a1", "a"), down("b1", "b"), down("c1", "c")]
    troubles = {"a1": [Trouble(kind, NOW)]}
    found = find_problems(document(nodes, is_readable=False, is_writable=False), troubles, SETTINGS)
    problem = only(found, "keys_unavailable")
    assert (problem["advice"], problem["command"]) == ("Start b1 or c1.", "")


def test_replicas_that_may_lack_writes_are_not_taken_for_a_fault_of_the_network() -> None:
    nodes, troubles = [node("a1", "a"), node("b1", "b"), node("c1", "c")], {"b1": [Trouble("no_quorum", NOW)]}
    found = find_problems(document(nodes, is_readable=False, is_writable=False), troubles, SETTINGS)
    assert only(found, "keys_unavailable")["advice"].startswith("Some replicas may lack writes")


def test_no_lower_level_is_advised_if_no_replica_serves() -> None:
    nodes = [down("a1", "a")]
    found = find_problems(document(nodes, level="DC_ONE", is_readable=False, is_writable=False), {}, SETTINGS)
    problem = only(found, "keys_unavailable")
    assert (problem["detail"], problem["advice"]) == ("There is one replica of these keys.", "Start a1.")
    assert problem["command"] == ""


@pytest.mark.parametrize(
    ("other", "advice"),
    [(down("c1", "c"), "Start c1."), (node("c1", "c", state="JOINING"), "Solve the problem of b1 or c1.")],
)
def test_keys_unavailable_does_not_advise_to_start_running_nodes(other: dict[str, Any], advice: str) -> None:
    told = document([node("a1", "a"), node("b1", "b", state="STANDBY"), other], is_readable=False)
    assert only(find_problems(told, {}, SETTINGS), "keys_unavailable")["advice"].startswith(advice)


def test_writes_during_a_failover_are_reported_as_waiting() -> None:
    nodes = [node("a1", "a"), node("b1", "b"), node("c1", "c", liveness="limbo", since=NOW - 1)]
    problem = only(find_problems(document(nodes, is_writable=False), {}, SETTINGS), "keys_unavailable")
    assert problem["text"] == "Some writes wait"


@pytest.mark.parametrize(("last", "unreached"), [(down("c1", "c"), []), (node("c1", "c"), ["c1"])])
def test_writes_that_fail_beyond_a_failover_are_reported_as_noreplicas(
    last: dict[str, Any], unreached: list[str]
) -> None:
    told = document([node("a1", "a"), node("b1", "b"), last], is_writable=False)
    troubles = {"b1": [Trouble("link_down", nodes=unreached)]}
    assert (
        only(find_problems(told, troubles, SETTINGS), "keys_unavailable")["text"] == "Clients get NOREPLICAS"
    )


def test_a_down_node_is_reported_with_its_hints() -> None:
    told = document([node("a1", "a"), down("b1", "b"), node("c1", "c")])
    told["hints"] = [{"peer": "b1", "hints": 30_000}, {"peer": "b1", "hints": 3_688}]
    problem = only(find_problems(told, {}, SETTINGS), "node_down")
    assert problem["text"] == "b1 is down"
    assert problem["detail"] == "Connection refused. 33,688 hints are kept for it until 05:11."
    assert problem["command"] == "trio-dynomite --node b1"
    assert problem["arguments"] == ["--node", "b1"]
    assert status_of([problem]) == "warning"


def test_advice_for_a_joined_node_names_its_own_file() -> None:
    problem = only(find_problems(document([node("a1", "a"), down("d1", "d")]), {}, SETTINGS), "node_down")
    assert problem["command"] == "trio-dynomite FILE --node d1"
    assert problem["advice"].endswith("or the file that join or replace wrote:")


def test_node_down_advice_mentions_the_storage_server() -> None:
    told = document([node("a1", "a"), down("b1", "b")])
    problem = only(find_problems(told, {}, Settings(has_storage_servers=True)), "node_down")
    assert "waiting for its storage server: see its log. Otherwise, start it" in problem["advice"]


def test_a_node_that_waits_for_its_storage_does_not_blame_its_peers() -> None:
    nodes = [node("a1", "a", state="INIT"), node("b1", "b", liveness="limbo"), down("c1", "c")]
    (problem,) = find_problems(document(nodes, is_readable=False, is_writable=False), {}, SETTINGS)
    assert (problem["severity"], problem["text"]) == ("critical", "a1 serves no clients")
    assert problem["advice"].endswith("Ask them.")


def test_down_rack_is_reported_as_one_problem() -> None:
    nodes = [node("a1", "a"), down("b1", "b"), down("b2", "b")]
    problem = only(find_problems(document(nodes), {}, SETTINGS), "node_down")
    assert (problem["text"], problem["nodes"]) == ("Rack b in east is down", ["b1", "b2"])


def test_node_silent_problem_says_how_long_the_node_was_silent() -> None:
    nodes = [node("a1", "a"), node("b1", "b", liveness="limbo", reason="silent for 2.1 s")]
    problem = only(find_problems(document(nodes), {}, SETTINGS), "node_silent")
    assert (problem["text"], problem["detail"]) == ("b1 does not answer", "Silent for 2.1 s.")


@pytest.mark.parametrize(
    ("state", "text"),
    [
        ("JOINING", "b1 is joining"),
        ("WRITES_ONLY", "b1 is syncing"),
        ("RESUMING", "b1 is syncing"),
    ],
)
def test_a_node_that_comes_back_is_no_warning(state: str, text: str) -> None:
    found = find_problems(
        document([node("a1", "a"), node("b1", "b", state=state, since=NOW - 50)]), {}, SETTINGS
    )
    assert only(found, "node_warming")["text"] == text
    assert status_of(found) == "ok"


def test_node_that_joins_for_minutes_is_a_warning() -> None:
    found = find_problems(document([node("a1", "a"), node("b1", "b", state="JOINING")]), {}, SETTINGS)
    assert status_of(found) == "warning"


@pytest.mark.parametrize("kind", ADVICE)
def test_every_problem_kind_has_its_detail_and_advice_in_whole_sentences(kind: str) -> None:
    trouble = Trouble(kind, NOW - 90_000, ["b1"], "it broke", 2.0)
    (problem,) = find_problems(document(), {"a1": [trouble]}, SETTINGS)
    named = {"nodes_leaving": "b1", "nodes_left": "b1", "home_unknown": "it broke", "home_taken": "it broke"}
    is_of_all_nodes = kind.startswith(("homes_unchosen", "cluster_", "destination_", "restore_"))
    is_of_all_nodes |= kind in ("policies_differ", "memory_limits_differ", "node_busy")
    assert is_of_all_nodes or named.get(kind, "a1") in problem["text"]
    assert problem["detail"].endswith(".")
    assert problem["advice"].endswith(":" if problem["command"] else ".")


TROUBLES = [
    (Trouble("clock_off", NOW - 60, figure=-2.34), "warning", "The clock of a1 is off"),
    (Trouble("storage_fails", NOW - 60, reason="i/o error"), "warning", "a1 cannot write to its storage"),
    (Trouble("disk_full", NOW - 60, reason="no space left"), "warning", "The disk of a1 is full"),
    (Trouble("hints_lost", NOW - 60, ["b1"]), "notice", "a1 dropped hints for b1"),
    (
        Trouble("rings_differ", NOW - 60, ["b1", "c1"]),
        "warning",
        "a1, b1 and c1 have different rings or lists",
    ),
    (Trouble("tombstones_held", NOW - 90_000, ["b1"]), "notice", "a1 cannot collect tombstones"),
    (Trouble("certificate_expires", NOW, figure=20.5), "warning", "A certificate of a1 expires in 20 days"),
    (Trouble("certificate_expires", NOW, figure=1.5), "critical", "A certificate of a1 expires in 1 day"),
    (Trouble("certificate_expires", NOW, figure=-2), "critical", "A certificate of a1 has expired"),
    (Trouble("memory_nearly_full", NOW - 60, figure=0.93), "warning", "The memory of a1 is nearly full"),
    (Trouble("server_nearly_full", NOW, figure=0.91), "warning", "The storage server of a1 is nearly full"),
    (Trouble("requests_fail", NOW - 60, figure=0.004), "warning", "Requests fail on a1"),
]


@pytest.mark.parametrize(("trouble", "severity", "text"), TROUBLES, ids=[each[0].kind for each in TROUBLES])
def test_a_node_reports_its_own_problems(trouble: Trouble, severity: str, text: str) -> None:
    (problem,) = find_problems(document(), {"a1": [trouble]}, SETTINGS)
    assert (problem["kind"], problem["severity"], problem["text"]) == (trouble.kind, severity, text)
    assert problem["since"] == trouble.since
    assert problem["detail"].endswith(".")
    assert problem["advice"]


def test_keys_unavailable_does_not_advise_to_start_nodes_that_refuse_this_one() -> None:
    nodes = [node("a1", "a"), down("b1", "b"), down("c1", "c")]
    troubles = {"a1": [Trouble("nodes_refuse", NOW - 60, ["b1", "c1"], "b1 says: they are two")]}
    found = find_problems(document(nodes, is_readable=False, is_writable=False), troubles, SETTINGS)
    assert [problem["kind"] for problem in found] == ["keys_unavailable", "nodes_refuse"]
    assert found[0]["advice"].startswith("Solve the problem of b1 or c1.")
    assert found[1]["detail"] == "b1 says: they are two."


def test_problem_is_reported_although_its_time_is_slightly_ahead_of_the_status() -> None:
    assert find_problems(document(), {"a1": [Trouble("disk_full", NOW + 0.04)]}, SETTINGS)


def test_brief_problems_are_not_reported() -> None:
    troubles = [Trouble("rings_differ", NOW - 20, ["b1"]), Trouble("tombstones_held", NOW - 80_000, ["b1"])]
    assert find_problems(document(), {"a1": troubles}, SETTINGS) == []


def test_rings_differ_from_both_nodes_is_one_problem() -> None:
    troubles = {
        "a1": [Trouble("rings_differ", NOW - 60, ["b1"])],
        "b1": [Trouble("rings_differ", NOW - 59, ["a1"])],
    }
    assert len(find_problems(document(), troubles, SETTINGS)) == 1


def test_failing_requests_are_not_reported_twice() -> None:
    told = document(is_readable=False, is_writable=False, serving=1)
    found = find_problems(told, {"a1": [Trouble("requests_fail", NOW - 60, figure=0.5)]}, SETTINGS)
    assert [problem["kind"] for problem in found] == ["keys_unavailable"]


def test_the_command_for_an_expiring_certificate_replaces_it() -> None:
    (problem,) = find_problems(document(), {"a1": [Trouble("certificate_expires", 0, figure=9)]}, SETTINGS)
    assert problem["command"] == "trio-dynomite certs node a1 --renew"


def test_mixed_versions_are_a_notice_that_names_the_nodes() -> None:
    nodes = [node("a1", "a"), node("b1", "b", version="0.1.0"), node("c1", "c"), node("d", "d", version=None)]
    found = find_problems(document(nodes), {}, SETTINGS)
    assert only(found, "versions_differ")["detail"] == "0.1.0 on b1; 0.3.0 on a1 and c1."
    assert status_of(found) == "ok"


def test_the_version_of_a_node_that_is_down_does_not_count() -> None:
    nodes = [node("a1", "a"), down("b1", "b", version="0.1.0"), node("c1", "c")]
    assert [problem["kind"] for problem in find_problems(document(nodes), {}, SETTINGS)] == ["node_down"]


@pytest.mark.parametrize(
    ("platform", "command"),
    [
        ("", "trio-dynomite --node b1"),
        ("systemd", "systemctl restart trio-dynomite@b1"),
        ("kubernetes", "kubectl describe pod b1"),
    ],
)
def test_the_command_for_a_down_node_fits_the_platform(platform, command):
    found = find_problems(
        document([node("a1", "a"), down("b1", "b")]), {}, evolve(SETTINGS, platform=platform)
    )

    assert only(found, "node_down")["command"] == command


@pytest.mark.parametrize(
    ("kind", "engine", "words"),
    [
        ("disk_full", "rocksdb", ("MISCONF", "rocksdb.backup_path")),
        ("disk_nearly_full", "rocksdb", ("MISCONF",)),
        ("disk_nearly_full", "memory", ("snapshot",)),
        ("memory_full", "memory", ("OOM", "limits.max_memory")),
        ("memory_full", "redis", ("OOM", "its storage server")),
    ],
)
def test_advice_fits_the_engine_and_names_the_error_of_clients(kind, engine, words):
    found = find_problems(
        document([node("a1", "a", engine=engine)]), {"a1": [Trouble(kind, NOW, reason="x")]}, SETTINGS
    )

    assert all([word in only(found, kind)["detail"] + only(found, kind)["advice"] for word in words])
