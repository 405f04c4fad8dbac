"""Conditions that no client's error reveals become problems of `status`."""

from functools import partial
from unittest.mock import Mock

import pytest

from tests.unit.server.answers_subject import Subject, make_subject
from tests.unit.server.memcached_subject import Alone
from trio_dynomite.cluster.liveness.gossip_view import GossipView
from trio_dynomite.coordinator.remote.eviction import ServerEviction
from trio_dynomite.membership.events import Event, EventKind
from trio_dynomite.server.report.troubles import RECENT_S
from trio_dynomite.storage.health import Health
from trio_dynomite.storage.redis.evictions import sample_in
from trio_dynomite.testing.sim_cluster import SimCluster


def kinds(subject: Subject) -> list[str]:
    return [one.kind for one in subject.server.troubles.look()]


@pytest.mark.parametrize(
    ("event", "kind"), [(EventKind.CONFLICT, "name_conflicts"), (EventKind.REFUSED, "name_taken")]
)
def test_two_nodes_with_one_name_are_a_problem(event: EventKind, kind: str) -> None:
    subject = make_subject(hosts=("127.0.0.1",))
    roster = subject.coordinator.roster
    subject.coordinator.cluster.detector.gossip_view = view = GossipView(
        roster, subject.coordinator.cluster.identity, {}, Mock(settings=Mock(interval_s=1.0))
    )
    view.hear([Event(event, Mock(), "10.0.0.9:7101")])
    assert kinds(subject) == [kind]


def test_a_failed_delayed_flush_is_a_problem_for_a_while() -> None:
    alone = Alone()
    assert alone.say(b"flush_all 10\r\n") == b"OK\r\n"
    alone.service._flushed(b"-NOREPLICAS a node is down\r\n")
    assert kinds(alone.subject) == ["flush_failed"]
    alone.later(RECENT_S + 1)
    assert kinds(alone.subject) == []


def test_a_server_that_refuses_eviction_is_a_problem(monkeypatch: pytest.MonkeyPatch) -> None:
    subject = make_subject(hosts=("127.0.0.1",))
    store = Mock(health=Health())
    monkeypatch.setattr(ServerEviction, "_sample", Mock())  # the next attempt
    eviction = ServerEviction(subject.coordinator, store, Mock(excess=1, counted=2, target=1))
    eviction._choose(sample_in(b"-NOPERM no permissions to run the 'eval_ro' command\r\n"))
    subject.coordinator.store.health.eviction_refusals = store.health.eviction_refusals
    assert kinds(subject) == ["eviction_refused"]


def test_an_unwritable_file_of_members_is_a_problem() -> None:
    subject = make_subject(hosts=("127.0.0.1",))
    subject.coordinator.store.health.members_failure = "Permission denied"
    assert kinds(subject) == ["members_unstored"]


@pytest.mark.parametrize(("total_mb", "warned_mb"), [(200, 142), (500, 202), (100_000, 20_102)])
@pytest.mark.usefixtures("few_slots", "closed_slow_disks")
def test_a_disk_of_any_size_is_reported_before_its_reserve_stops_writes(
    total_mb: int, warned_mb: int
) -> None:
    cluster = SimCluster.started("a1", storage="rocksdb")
    server = cluster._node("a1").front
    server.disk_space = lambda: ((warned_mb + 1) << 20, total_mb << 20)
    assert cluster.problems("a1") == {}
    server.disk_space = lambda: (warned_mb << 20, total_mb << 20)
    assert [*cluster.problems("a1")] == ["disk_nearly_full"]


@pytest.mark.usefixtures("few_slots")
def test_users_that_too_few_nodes_can_store_are_not_confirmed() -> None:
    cluster, full, written = SimCluster.started("a1 b1 c1"), {"c1"}, []

    def write(name: str, users: bytes) -> None:
        if name in full:
            raise OSError("No space left")
        written.append(name)

    for name in cluster.nodes:
        cluster._node(name).front.shared_users.open(b"", partial(write, name), uses_files=True)
    assert cluster.ask_each("a1", [f"ACL SETUSER user{number}" for number in range(100)]) == ["OK"] * 100
    assert [*cluster.problems("a1")] == ["users_unstored"]
    full.add("b1")
    assert "cannot store users: No space left" in cluster.ask("a1", "ACL DELUSER user0")
    assert "user0" not in cluster.ask("c1", "ACL USERS")
    full.clear()
    cluster.wait(6.0)
    assert sorted(written[-2:]) == ["b1", "c1"]
    assert cluster.problems("a1") == {}
