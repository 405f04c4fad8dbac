"""The client follows the majority of its datacenter when a node is cut off from the others."""

import pytest

from trio_dynomite.client import simulated
from trio_dynomite.client.errors import ResponseError
from trio_dynomite.client.sync import Dynomite
from trio_dynomite.client.testing import FakeCluster
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.local import wait_until

pytestmark = pytest.mark.usefixtures("few_slots")


def cut_off(cluster: FakeCluster, name: str) -> None:
    cluster._run_in_thread(lambda: (cluster._cluster.simulation.isolate([name]), cluster._cluster.run_for(5)))


@pytest.mark.slow
@pytest.mark.parametrize(("is_connected", "region"), [(True, ""), (False, ""), (True, "us-east-1")])
def test_client_leaves_its_nearest_node_when_that_is_cut_off(
    is_connected: bool, region: str, monkeypatch
) -> None:
    monkeypatch.setenv("EC2_REGION", region)
    with FakeCluster() as cluster:
        rack = cluster._cluster.simulation.nodes["node1"].coordinator.node.rack
        with Dynomite.from_url(cluster.url, level="DC_QUORUM", rack=rack, refresh=0.1, timeout=60) as db:
            assert not is_connected or db.set("k", "v")
            cut_off(cluster, "node1")
            db.ping()

            others = {cluster.addresses["node2"], cluster.addresses["node3"]}
            wait_until(
                lambda: set(db._core.directory.topology.nodes) == others, "the client follows the majority"
            )
            assert all([db.set(f"k{number}", "v") for number in range(10)])


@pytest.mark.slow
def test_client_that_only_runs_scripts_leaves_a_cut_off_node() -> None:
    with (
        FakeCluster() as cluster,
        Dynomite.from_url(cluster.url, level="DC_QUORUM", refresh=3600, timeout=60) as db,
    ):

        def all_work() -> bool:
            try:
                return all([db.eval("return redis.call('incr', KEYS[1])", 1, f"k{at}") for at in range(10)])
            except ResponseError:
                return False

        assert all_work()
        wait_until(lambda: db._core.refresh_s > db._core.now + 60, "the client has no more questions")
        cut_off(cluster, "node1")
        wait_until(all_work, "the client follows the majority")


@pytest.mark.thorough
@pytest.mark.slow
@pytest.mark.parametrize("datacenter", ["dc1", "dc2"])
def test_client_writes_only_to_the_primaries_of_its_datacenter(datacenter: str, monkeypatch) -> None:
    monkeypatch.setattr(simulated, "layout", lambda racks, **more: layout([1, 1, 1], [1, 1, 1], **more))
    with FakeCluster(6) as cluster:
        nodes = cluster._cluster.simulation.nodes
        first, *others = [
            name for name, node in nodes.items() if node.coordinator.node.datacenter == datacenter
        ]
        options = {"datacenter": datacenter, "rack": nodes[first].coordinator.node.rack, "refresh": 0.1}
        with Dynomite.from_url(cluster.url, timeout=60, **options) as db:

            def primaries() -> set[str]:
                addresses = {replicas[0] for _, replicas in db._core.directory.topology.ranges}
                return {name for name in nodes if cluster.addresses[name] in addresses}

            db.set("k", "v")
            wait_until(lambda: primaries() == {first, *others}, "the client knows its datacenter")
            cut_off(cluster, first)
            wait_until(lambda: primaries() == {*others}, "the client follows the majority there")
