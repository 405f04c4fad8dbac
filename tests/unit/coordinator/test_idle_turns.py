"""The turns of idle nodes: they are few, and come in time."""

from collections import defaultdict
from itertools import pairwise

import pytest

from trio_dynomite.cluster.links.link import Link
from trio_dynomite.coordinator.ticker import BEAT_S
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("few_slots")

HEARTBEAT_S, DOWN_AFTER_S = 0.2, 1.0


def idle(nodes="a1 b1 c1"):
    cluster = SimCluster.started(nodes)
    cluster.wait(5)
    return cluster


def test_idle_single_node_wakes_only_every_two_seconds():
    cluster = idle("a1")
    timeline = cluster._simulation.timeline
    before = timeline.steps
    cluster.wait(100)
    assert timeline.steps - before <= 51


@pytest.mark.slow
def test_idle_nodes_send_their_heartbeats_in_time_and_together(monkeypatch):
    cluster, asked_s, ping = idle(), defaultdict(list), Link.ping

    def noted(link):
        asked_s[link.owner.roster.node.name, link.node.name].append(cluster.now_s)
        ping(link)

    monkeypatch.setattr(Link, "ping", noted)
    cluster.wait(20)

    assert len(asked_s) == 6
    for times in asked_s.values():
        pauses = [later - earlier for earlier, later in pairwise(times)]
        assert max(pauses) <= HEARTBEAT_S + BEAT_S  # a beat for gossip may just have been
    all_times = sorted(time for times in asked_s.values() for time in times)
    moments = 1 + sum(later - earlier > 0.02 for earlier, later in pairwise(all_times))
    assert moments <= 20 / HEARTBEAT_S * 1.1


def test_idle_primary_that_is_cut_off_stops_serving_before_down_after():
    cluster = idle()
    table = cluster._node("a1").coordinator.table
    assert any([replica_set.is_ready for replica_set in table.replica_sets])

    cluster.isolate("a1")
    cluster.wait(DOWN_AFTER_S * 0.6 + 0.051)

    assert not any([replica_set.is_ready for replica_set in table.replica_sets])
