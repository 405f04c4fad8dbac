"""Fixtures: a real Valkey 9 and a cluster for each module, and connections in each protocol to both."""

from collections.abc import Iterator

import pytest

from tests import servers
from tests.clusters import PatientCluster
from tests.conformance.cluster_subject import ClusterSubject, connected
from tests.conformance.oracle import Connection
from tests.conformance.subjects import MakeSubject, memory_subject
from tests.integration import forking
from trio_dynomite.testing.local import LocalCluster


@pytest.fixture(scope="module")
def server_path(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with servers.started(servers.VALKEY, tmp_path_factory.mktemp("valkey"), "--rdbcompression", "no") as path:
        yield path


@pytest.fixture(params=[2, 3], ids=["RESP2", "RESP3"])
def resp(request: pytest.FixtureRequest) -> int:
    """The version of the protocol. `ONE_PROTOCOL` (`oracle.py`) is for tests to which it means nothing."""
    number: int = request.param
    return number


@pytest.fixture
def valkey(server_path: str, resp: int) -> Iterator[Connection]:
    with servers.connected(server_path) as wire:
        connection = Connection(wire)
        connection(b"HELLO", b"%d" % resp)
        connection(b"FLUSHALL")
        yield connection


@pytest.fixture
def make_subject(few_slots: None) -> MakeSubject:
    """Makes our side. `test_storage_oracle.py` repeats the same tests over the other stores."""
    return memory_subject


@pytest.fixture(scope="module")
def whole_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    """Three racks of two nodes, each rack on its own engine; for tests that leave all nodes alive."""
    folder = tmp_path_factory.mktemp("mixed")
    sections = {"storage": {"path": str(folder)}}
    engines = [engine for engine in ("memory", "rocksdb", "redis") for _ in range(2)]
    with forking.for_nodes(), PatientCluster({"dc1": [2, 2, 2]}, sections, engines=engines) as cluster:
        yield cluster


@pytest.fixture
def nodes(whole_cluster: LocalCluster, resp: int) -> Iterator[ClusterSubject]:
    """Connections to the nodes of the cluster."""
    with connected(whole_cluster, resp) as subject:
        yield subject
