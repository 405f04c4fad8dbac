"""The edits of `[[nodes]]` that a running node refuses."""

import pytest

from trio_dynomite.node.reload import apply
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("few_slots")


def test_no_node_confirms_a_list_that_keeps_none():
    cluster = SimCluster.started("a1 b1")
    cluster.edit("a2 b2")
    cluster.reload()
    assert not cluster._node("a1").coordinator.cluster.members.table.deleting_list


def test_a_single_node_says_that_its_first_peer_needs_a_restart():
    cluster = SimCluster.started("a1")
    cluster.edit("a1 b1")
    node = cluster._node("a1")
    _, outcomes = apply(node.front, node.front.settings, node.settings)
    assert outcomes[-1][1].endswith("because it gives a single node its first peer")
