"""The document of a node whose peers have told nothing has every field, of the kind that the page draws."""

import json
from pathlib import Path
from typing import Any

import pytest
import trio

from tests.unit.admin.observed import agree, make, observer_of
from tests.unit.server.answers_subject import Subject
from trio_dynomite.model import Level
from trio_dynomite.testing import sim_admin
from trio_dynomite.testing.sim_cluster import SimCluster

SAMPLE = json.loads(Path(__file__).with_name("sample.json").read_text(encoding="utf-8"))


def document_of(subject: Subject) -> dict[str, Any]:
    """Made between two rounds of questions, which the peers here would not answer."""
    observer = observer_of(subject)
    observer.reports.turn = lambda act: observer.reports.look()
    return trio.run(observer.document)


def kind_of(value: Any) -> str:
    if isinstance(value, bool):
        return "flag"
    return "number" if isinstance(value, int | float) else type(value).__name__


def differences(sample: Any, value: Any, path: str = "") -> list[str]:
    """Where `value` has other fields than `sample`, or others kinds; what is not known is of no kind."""
    if value is None:
        return []
    if kind_of(sample) != kind_of(value):
        return [f"{path}: {kind_of(sample)} became {kind_of(value)}"]
    if isinstance(sample, dict):
        if sample.keys() != value.keys():
            return [f"{path}: {sorted(sample.keys() ^ value.keys())}"]
        return [
            found for name in sample for found in differences(sample[name], value[name], f"{path}.{name}")
        ]
    if isinstance(sample, list) and sample:
        return [found for one in value for found in differences(sample[0], one, f"{path}[]")]
    return []


def test_status_json_has_the_same_fields_and_types_as_the_sample_document() -> None:
    document = document_of(make())
    assert not differences(SAMPLE, document)
    assert len(document["nodes"]) == 3


def test_status_json_of_a_healthy_cluster_has_no_problems() -> None:
    document = document_of(make())
    assert document["status"] == "ok"
    assert document["problems"] == []
    (datacenter,) = document["datacenters"]
    assert (datacenter["readable_ratio"], datacenter["writable_ratio"]) == (1.0, 1.0)
    assert datacenter["spare_replicas"] == 2
    assert datacenter["ranges"][0]["first"] == 0
    assert datacenter["ranges"][-1]["last"] == 16383
    assert sum(node["led_ratio"] for node in document["nodes"]) == 1


def test_values_that_peers_have_not_reported_are_unknown() -> None:
    own, other, _ = document_of(make())["nodes"]
    assert own["heard_seconds"] == 0
    assert own["uptime_seconds"] == 5
    assert other["heard_seconds"] is other["keys"] is other["version"] is None
    assert other["history"]["requests_per_second"] == [None] * 60


def test_status_json_shows_no_spare_replica_with_one_node_down_at_quorum() -> None:
    subject = make()
    subject.server.set_levels(Level.DC_QUORUM, Level.DC_QUORUM)
    subject.down("n2")
    agree(subject)
    document = document_of(subject)
    (datacenter,) = document["datacenters"]
    assert document["status"] == "warning"
    assert [problem["text"] for problem in document["problems"]] == ["n2 is down"]
    assert (datacenter["spare_replicas"], datacenter["without_spare_ratio"]) == (0, 1.0)
    assert "n2" not in {part["leader"] for part in datacenter["ranges"]}


def test_status_json_is_critical_with_two_nodes_down_at_quorum() -> None:
    subject = make()
    subject.server.set_levels(Level.DC_QUORUM, Level.DC_QUORUM)
    subject.down("n2", "n3")
    document = document_of(subject)
    (datacenter,) = document["datacenters"]
    assert document["status"] == "critical"
    assert datacenter["readable_ratio"] == datacenter["writable_ratio"] == 0
    assert document["problems"][0]["kind"] == "keys_unavailable"


def test_where_gives_the_position_and_replicas_of_a_key() -> None:
    found = observer_of(make()).where(b"user:42")
    assert (found["key"], found["position"]) == ("user:42", 15880)
    (datacenter,) = found["datacenters"]
    (part,) = datacenter["ranges"]
    assert part["first"] <= 15880 <= part["last"]
    assert sorted(part["replicas"]) == ["n1", "n2", "n3"]


@pytest.mark.usefixtures("few_slots")
def test_reports_from_before_a_change_are_not_repeated():
    cluster = SimCluster.started("a1 b1 c1")
    observer = sim_admin.observer_of(cluster._node("a1"))
    for listed, has_problems in [("a1 a2 b1 c1", True), ("a1 b1 c1", False)]:
        cluster.edit(listed)
        cluster.reload("a1 b1")
        cluster.wait(0.2)
        assert bool(sim_admin.run(cluster._node("a1"), observer.document, 5)["problems"]) is has_problems
