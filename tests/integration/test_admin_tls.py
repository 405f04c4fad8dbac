"""The admin port with TLS: beside the plain one, and instead of it."""

import socket
import ssl
from contextlib import ExitStack

import httpx
import pytest

from tests.clusters import wait_logged
from tests.integration.certificates import certify
from tests.integration.conftest import MakeCluster
from tests.servers import HoldPorts
from trio_dynomite.admin.serving import CONNECTIONS_MAX
from trio_dynomite.testing.local import HOST, PATIENCE_S, LocalCluster

pytestmark = pytest.mark.integration

Beside = tuple[LocalCluster, int, str]


@pytest.fixture
def beside(make_cluster: MakeCluster, hold_ports: HoldPorts) -> Beside:
    """A node with a second port, that port, and what to trust."""
    cluster, (port, client_port) = make_cluster({"dc1": [1]}, {"tls": {}}, start=False), hold_ports(2)
    cluster["node1"].variables["TRIO_DYNOMITE__NODES__NODE1__ADMIN_TLS_PORT"] = str(port)
    cluster["node1"].variables["TRIO_DYNOMITE__NODES__NODE1__CLIENT_TLS_PORT"] = str(client_port)
    trusted = certify(cluster)
    cluster.start()
    return cluster, port, trusted


def get(port: int, trusted: str, path: str = "/readyz") -> httpx.Response:
    context = ssl.create_default_context(cafile=trusted)
    return httpx.get(f"https://localhost:{port}{path}", verify=context, timeout=20)


def test_admin_api_answers_on_the_plain_and_the_tls_port(beside: Beside) -> None:
    cluster, port, trusted = beside
    assert httpx.get(f"http://{HOST}:{cluster['node1'].admin_port}/readyz", timeout=20).status_code == 200
    assert get(port, trusted).json()["ready"]
    assert get(port, trusted, "/api/cluster").json()["answered_by"] == "node1"
    with pytest.raises(httpx.ConnectError, match="CERTIFICATE_VERIFY_FAILED"):
        httpx.get(f"https://localhost:{port}/readyz", timeout=20)


def test_cluster_describe_reports_the_client_tls_port(beside: Beside) -> None:
    cluster, port, trusted = beside
    (node,) = get(port, trusted, "/REST/v1/admin/cluster_describe").json()
    assert node["secure_port"] == cluster["node1"].variables["TRIO_DYNOMITE__NODES__NODE1__CLIENT_TLS_PORT"]


def test_a_plain_text_request_gets_an_error(beside: Beside) -> None:
    reply = httpx.get(f"http://{HOST}:{beside[1]}/readyz", timeout=20)
    assert (reply.status_code, "https://" in reply.json()["error"]) == (400, True)


def test_connections_without_a_tls_handshake_do_not_block_others(beside: Beside) -> None:
    _, port, trusted = beside
    with ExitStack() as silent:
        for _ in range(CONNECTIONS_MAX + 20):
            silent.enter_context(socket.create_connection((HOST, port), PATIENCE_S))
        for _ in range(3):
            assert get(port, trusted).status_code == 200


def test_new_admin_connections_get_a_replaced_certificate(beside: Beside) -> None:
    cluster, port, trusted = beside
    old = ssl.create_default_context(cafile=trusted)
    with httpx.Client(base_url=f"https://localhost:{port}", verify=old, timeout=20) as kept:
        assert kept.get("/livez").status_code == 200
        certify(cluster)
        cluster["node1"].send_signal(1)  # SIGHUP
        wait_logged(cluster["node1"], "new certificates are in use")
        assert get(port, trusted).status_code == 200
        assert kept.get("/livez").status_code == 200
