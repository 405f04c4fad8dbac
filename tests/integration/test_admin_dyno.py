"""Clients of Dynomite's routes find a cluster by its admin port: Netflix's Dyno client in Java, and nodes."""

from collections.abc import Iterator
from pathlib import Path

import httpx
import pytest
import redis

from tests.clusters import PATIENCE_S, PatientCluster
from tests.integration.others import java
from tests.integration.seeded import SeededNodes, seed
from trio_dynomite.testing.local import HOST, LocalCluster

pytestmark = [pytest.mark.integration, pytest.mark.thorough]

KEYS = 100


@pytest.fixture
def cluster() -> Iterator[LocalCluster]:
    """Two racks of two nodes, placed as Dynomite does, each at an address of its own: Dyno tells hosts apart
    by their names. It takes those racks for a datacenter's whose names contain the datacenter's."""
    cluster = PatientCluster({"dc1": [2, 2]}, {"cluster": {"name": "local", "partitioner": "murmur"}})
    file = cluster.directory / "cluster.toml"
    text = file.read_text(encoding="utf-8").replace('"rack', '"dc1-')
    for number, node in enumerate(cluster, 1):
        node.host = f"127.0.0.{number}"
        text = text.replace(f'name = "{node.name}"\n', f'name = "{node.name}"\nhost = "{node.host}"\n')
    file.write_text(text, encoding="utf-8")
    with cluster:
        yield cluster


def test_netflix_dyno_client_finds_the_nodes_of_its_keys(
    pytestconfig: pytest.Config, cluster: LocalCluster
) -> None:
    seen = f"{HOST}:{cluster['node1'].admin_port}"
    place = {"LOCAL_DATACENTER": "dc1", "LOCAL_RACK": "dc1-1"}
    assert java(pytestconfig, "dyno/Find.java", seen, str(KEYS), **place) == f"4 nodes, {KEYS} keys\n"
    asked = [int(node.info("stats")["total_commands_processed"]) for node in cluster]
    assert min(asked[:2]) > KEYS // 4, "each node of the rack was asked for its keys"


def test_the_nodes_of_each_rack_list_every_key_once(cluster: LocalCluster) -> None:
    """That is what `dyno_scan` joins. Our own client asks one node for all keys, at the same ports, too."""
    keys = sorted([b"key:%d" % number for number in range(KEYS)])
    page = f"http://{HOST}:{cluster['node1'].admin_port}/REST/v1/admin/cluster_describe"
    hosts = httpx.get(page, timeout=PATIENCE_S).json()
    with redis.Redis(hosts[0]["ip"], int(hosts[0]["port"])) as first:
        first.execute_command("DYNO_CONFIG:CONN_CONSISTENCY", "DC_QUORUM")
        first.mset(dict.fromkeys(keys, 1))
    racks: dict[str, list[bytes]] = {}
    for host in hosts:
        with redis.Redis(host["ip"], int(host["port"])) as node:
            racks.setdefault(host["rack"], []).extend(node.scan_iter(count=1000))
            node.client_setinfo("LIB-NAME", "trio-dynomite")
            assert node.dbsize() == KEYS
    assert [sorted(listed) for listed in racks.values()] == [keys, keys]


def test_nodes_take_the_seeds_of_another_node(tmp_path: Path) -> None:
    with SeededNodes(tmp_path) as nodes:
        first = nodes.lay_out("node1", "rack1")
        nodes.configure("node1", seed(first)).start()
        page = f"http://{HOST}:{first.admin_port}/REST/v1/admin/get_seeds"
        for name, rack in (("node2", "rack2"), ("node3", "rack3")):
            nodes.lay_out(name, rack)
            nodes.configure(name, f'{{ http = "{page}" }}').start()
        nodes.wait_joined()
        assert len(httpx.get(page, timeout=PATIENCE_S).text.split("|")) == 3
