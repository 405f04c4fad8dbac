"""The metrics are what Prometheus reads, under the names of the document, each with its help."""

import pytest
import trio
from prometheus_client import REGISTRY
from prometheus_client.parser import text_string_to_metric_families

from tests.unit.admin.observed import agree, make, observer_of
from tests.unit.server.answers_subject import Subject
from tests.unit.server.cluster_subject import Cluster
from trio_dynomite.server.report.report import report_of


def samples(subject: Subject) -> dict[str, dict[tuple[tuple[str, str], ...], float]]:
    """Name → labels → value."""
    found: dict[str, dict[tuple[tuple[str, str], ...], float]] = {}
    for family in text_string_to_metric_families(observer_of(subject).metrics().decode()):
        assert family.documentation, family.name
        for sample in family.samples:
            found.setdefault(sample.name, {})[tuple(sorted(sample.labels.items()))] = sample.value
    return found


def test_metrics_have_the_names_and_values_of_the_status_json() -> None:
    subject = make()
    found = samples(subject)
    (own, *_) = trio.run(observer_of(subject).document)["nodes"]
    for name in ("uptime_seconds", "owned_ratio", "led_ratio", "keys", "clients", "memory_limit_bytes"):
        assert found[f"trio_dynomite_{name}"] == {(): own[name]}, name
    assert found["trio_dynomite_status"][(("status", "ok"),)] == 1
    assert found["trio_dynomite_peer_up"] == {(("peer", "n2"),): 1, (("peer", "n3"),): 1}
    assert not [name for name in found if name.endswith("_created")]


def test_request_durations_are_exported_as_a_histogram() -> None:
    subject = make()
    client = subject.client()
    client("GET", "a")
    subject.server.statistics.durations.ended(0.0003)
    found = samples(subject)
    assert found["trio_dynomite_requests_total"] == {(): 1}
    assert found["trio_dynomite_request_duration_seconds_count"] == {(): 1}
    buckets = found["trio_dynomite_request_duration_seconds_bucket"]
    assert buckets[(("le", "0.000256"),)] == 0
    assert buckets[(("le", "0.000512"),)] == buckets[(("le", "+Inf"),)] == 1


@pytest.mark.slow
def test_only_transactions_across_primaries_are_counted_with_their_time() -> None:
    cluster = Cluster()
    here, there, _ = cluster.names
    client, subject = cluster.client(here), Subject(cluster.servers[here])
    assert client("MSETNX", cluster.key_led_by(here), "1", cluster.key_led_by(there), "1") == 1
    assert client("MSETNX", cluster.key_led_by(there, 1), "1", cluster.key_led_by(there, 2), "1") == 1
    reports = []
    for _ in range(10):
        cluster.pass_time(0.2)
        reports.append(report_of(subject.server))

    info = dict(line.partition(":")[::2] for line in client("INFO", "everything").decode().splitlines())
    found, seconds = samples(subject), pytest.approx(int(info["spanning_usec"]) / 1e6, rel=0.01)
    assert (info["spanning_requests"], found["trio_dynomite_spanning_requests_total"]) == ("1", {(): 1})
    assert 0 < found["trio_dynomite_spanning_seconds_total"][()] == seconds
    assert next(one.spanning_s for one in reports if one.spanning_per_s) == seconds


def test_a_node_down_is_a_problem_and_hints_are_reported_by_peer() -> None:
    subject = make()
    subject.down("n2")
    agree(subject)
    subject.peer("n2").hints.add(b"key")
    found = samples(subject)
    assert found["trio_dynomite_problem"] == {(("kind", "node_down"), ("severity", "warning")): 1}
    assert found["trio_dynomite_peer_hints"] == {(("peer", "n2"),): 1, (("peer", "n3"),): 0}


def test_metrics_are_not_added_to_the_global_prometheus_registry() -> None:
    samples(make())
    assert not [family.name for family in REGISTRY.collect() if family.name.startswith("trio_dynomite")]
