"""The timestamps of a node's records show whether other nodes have written them."""

import pytest

from trio_dynomite.data.record import written
from trio_dynomite.data.stamp import expiry_at, horizon_at
from trio_dynomite.storage.authors import has_other_authors
from trio_dynomite.storage.redis.cells import FOREIGN
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.usefixtures("few_slots")


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("nodes", ["a1", "a1 b1 c1"])
@pytest.mark.parametrize("write", ["SET {} v", "INCR {}", "SADD {} m", "HINCRBY {} f 1", "ZINCRBY {} 1 m"])
def test_records_on_a_storage_server_show_whether_there_were_other_nodes(nodes, write):
    cluster = SimCluster.started(nodes, storage="synced-redis")
    cluster.ask_each("a1", map(write.format, range(20)))
    cluster.wait(0.5)
    cluster.kill("a1")
    cluster.start("a1")
    cluster.wait(1)

    coordinator = cluster._node("a1").coordinator
    assert has_other_authors(coordinator.store, coordinator.node.id) == (nodes != "a1")


@pytest.mark.parametrize("stamp", [FOREIGN, expiry_at(1000), horizon_at(1000)])
def test_a_timestamp_that_no_node_has_given_is_no_sign_of_another_node(stamp):
    coordinator = SimCluster.started("a1")._node("a1").coordinator
    coordinator.store.set(0, b"k", written(stamp, b"v"))

    assert not has_other_authors(coordinator.store, coordinator.node.id)
