"""Every key counts once, whether a plain client asks any node or a cluster client asks all primaries."""

import json
import re
import subprocess
from collections.abc import Iterator

import pytest

from tests.clusters import PatientCluster
from tests.integration import others
from tests.integration.cluster import QUORUM, set_all
from trio_dynomite.testing.local import LocalCluster

pytestmark = pytest.mark.integration

COUNT = 500


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    with PatientCluster(sections={"consistency": {"read": QUORUM, "write": QUORUM}}) as cluster:
        set_all(cluster["node1"], {f"total:{number}": b"v" for number in range(COUNT)})
        yield cluster


@pytest.mark.thorough
def test_node_js_cluster_clients_count_each_key_once(cluster: LocalCluster) -> None:
    done = others.run("node/totals.mjs", "cluster", str(COUNT), *(str(node.port) for node in cluster))
    parts = [json.loads(line) for line in done.stdout.splitlines() if line.startswith('{"part"')]

    assert len(parts) == 7, done.stdout
    assert not [part for part in parts if part["error"]]


def test_python_cluster_clients_count_each_key_once(cluster: LocalCluster) -> None:
    done = others.run("clients/totals.py", "cluster", str(COUNT), *(str(node.port) for node in cluster))

    assert done.returncode == 0, done.stdout


@pytest.mark.needs("redis-cli")
def test_redis_cli_reports_how_many_keys_the_cluster_has(cluster: LocalCluster) -> None:
    for port in (cluster["node2"].port, cluster["node2"].shard_port):
        command = ["redis-cli", "--cluster", "info", f"127.0.0.1:{port}"]
        said = subprocess.run(command, capture_output=True, text=True, timeout=30, check=True).stdout

        assert re.search(rf"\b{COUNT} keys in 3 masters", said), said
