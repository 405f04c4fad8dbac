"""Real nodes with equal names: the second one exits with the reason, and the others go on."""

import shutil
from pathlib import Path

import pytest
from attrs import evolve

from tests.integration.cluster import QUORUM, client
from tests.integration.conftest import MakeCluster
from tests.servers import HoldPorts
from trio_dynomite.testing.local import PATIENCE_S, LocalNode, wait_until

pytestmark = pytest.mark.integration


def twin(node: LocalNode, directory: Path, ports: list[int]) -> LocalNode:
    """The same node on another machine: with the same file, and at other ports."""
    shutil.copy(node.directory / "cluster.toml", directory)
    kinds = ("CLIENT", "PEER", "MEMCACHED")
    place = f"TRIO_DYNOMITE__NODES__{node.name.upper()}__"
    variables = {f"{place}{kind}_PORT": str(port) for kind, port in zip(kinds, ports, strict=True)}
    return evolve(node, directory=directory, port=ports[0], process=None, ready_fd=-1, variables=variables)


def test_a_second_node_with_one_name_ends_and_the_others_go_on(
    make_cluster: MakeCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    cluster = make_cluster()
    wait_until(
        lambda: len({node.info("dynomite")["cluster_id"] for node in cluster} - {""}) == 1, "one number"
    )
    second = twin(cluster["node2"], tmp_path, hold_ports(3))
    try:
        second.start()
        assert second.process is not None
        with client(cluster["node1"], QUORUM) as connected:
            while second.process.poll() is None:
                assert connected.set("key", "value")
        assert second.process.returncode == 2
    finally:
        second.end()
    (line,) = [line for line in second.log_text().splitlines() if "cannot go on" in line]
    assert f"another node 'node2' is connected, from 127.0.0.1 port {cluster['node2'].peer_port}" in line
    assert cluster["node2"].info("dynomite")["state"] == "NORMAL"


def test_node_exits_if_one_config_change_enables_seeds_and_replaces_a_node(make_cluster: MakeCluster) -> None:
    sections: dict[str, dict[str, object]] = {"storage": {"engine": "rocksdb"}}
    cluster = make_cluster(sections=sections)
    node = cluster["node1"]
    assert node.stop() == 0
    cluster.configure({**sections, "cluster": {"name": "local", "seeds": []}})
    file = cluster.directory / "cluster.toml"
    file.write_text(file.read_text().replace('"node2"', '"heir"'))

    node.start()

    assert node.process is not None
    assert node.process.wait(PATIENCE_S) == 2
    assert "may have data that this node lacks (node2)" in node.log_text()


@pytest.mark.thorough
def test_node_exits_if_seeds_are_enabled_while_a_deleted_majority_may_have_writes(
    make_cluster: MakeCluster,
) -> None:
    sections: dict[str, dict[str, object]] = {"storage": {"engine": "rocksdb"}}
    cluster = make_cluster(sections=sections)
    node, *deleted = cluster
    for each in (node, *deleted):
        assert each.stop() == 0
    for each in deleted:
        del cluster.nodes[each.name]
    cluster.configure(sections)
    cluster.start()
    assert node.stop() == 0
    cluster.configure({**sections, "cluster": {"name": "local", "seeds": []}})

    for _ in range(2):  # a refusal changes nothing
        node.start()
        assert node.process is not None
        assert node.process.wait(PATIENCE_S) == 2
    assert "may have data that this node lacks (node2, node3)" in node.log_text()
