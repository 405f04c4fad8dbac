"""Processes take an edited `[[nodes]]` at SIGHUP, and refuse one that keeps none of them."""

import signal

import pytest

from tests.clusters import wait_logged
from tests.integration.conftest import MakeCluster
from tests.integration.storage_servers import kill_server, wait_replaced
from tests.servers import listens
from trio_dynomite.testing.local import wait_until

pytestmark = pytest.mark.integration
KEYS = [f"key:{number}" for number in range(20)]


@pytest.mark.thorough
@pytest.mark.parametrize("engine", ["memory", pytest.param("redis", marks=pytest.mark.needs("redis-server"))])
def test_a_node_is_exchanged_for_another_without_a_restart(make_cluster: MakeCluster, engine: str) -> None:
    cluster = make_cluster({"dc1": [3]}, {"storage": {"engine": engine}}, start=False)
    file, (staying, old, new) = cluster.directory / "cluster.toml", cluster
    head, first, second, third = file.read_text("utf-8").split("[[nodes]]")
    file.write_text("[[nodes]]".join([head, first, second]), "utf-8")
    staying.start()
    old.start()
    staying.wait_ready()
    old.wait_ready()
    cluster.wait_stable()
    assert {staying.command("SET", key, "v") for key in KEYS} == {b"OK"}

    file.write_text("[[nodes]]".join([head, first, third]), "utf-8")
    staying.send_signal(signal.SIGHUP)
    old.send_signal(signal.SIGHUP)
    new.start()
    new.wait_ready()
    cluster.wait_stable()
    assert old.stop() == 0
    if engine == "redis":  # the next run of the process must keep the list
        wait_replaced(staying, kill_server(staying))

    wait_until(lambda: staying.info()["members"] == "2" and staying.sees(new.name), "the old node has left")
    cluster.wait_stable()
    assert {new.command("GET", key) for key in KEYS} == {b"v"}


def test_a_list_that_replaces_all_nodes_is_refused(make_cluster: MakeCluster) -> None:
    cluster = make_cluster({"dc1": [1, 1]}, {"storage": {"engine": "rocksdb"}})
    file = cluster.directory / "cluster.toml"
    file.write_text(file.read_text("utf-8").replace('"node', '"new'), "utf-8")

    cluster["node1"].send_signal(signal.SIGHUP)
    wait_logged(cluster["node1"], "keeps no node of the cluster")
    assert [node.stop() for node in cluster] == [0, 0]

    for node in cluster:
        node.name = node.name.replace("node", "new")
        node.start()
    for node in cluster:
        wait_logged(node, "cluster.id shows that a cluster exists")
        assert not listens(node.port)
