"""`compat.Redis` uses TLS for commands and subscriptions, in each way that libraries ask for it."""

import ssl
from collections.abc import Iterator

import pytest
import redis

from tests.clusters import PatientCluster
from tests.integration.certificates import certify
from trio_dynomite.testing.local import PATIENCE_S, LocalCluster

compat = pytest.importorskip("trio_dynomite.client.compat", exc_type=ImportError)

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def secure() -> Iterator[tuple[LocalCluster, str]]:
    cluster = PatientCluster(sections={"tls": {}})
    trusted = certify(cluster)
    with cluster:
        yield cluster, trusted


@pytest.mark.parametrize(
    "connect",
    [
        lambda port, ca: compat.Redis("127.0.0.1", port, ssl=True, ssl_ca_certs=ca, ssl_password=None),
        lambda port, ca: compat.Redis("127.0.0.1", port, ssl=True, ssl_cert_reqs=None),
        lambda port, ca: compat.Redis.from_url(f"rediss://127.0.0.1:{port}?ssl_ca_certs={ca}"),
        lambda port, ca: compat.Redis.from_url(f"dynos://127.0.0.1:{port}?tls_ca={ca}"),
        lambda port, ca: compat.Redis.from_url(f"dyno://127.0.0.1:{port}", ssl=True, ssl_ca_certs=ca),
        lambda port, ca: compat.Redis(
            connection_pool=redis.Redis("127.0.0.1", port, ssl=True, ssl_ca_certs=ca).connection_pool
        ),
        lambda port, ca: redis.Redis(
            connection_pool=compat.ConnectionPool.from_url(f"dynos://127.0.0.1:{port}", tls_ca=ca)
        ),
    ],
    ids=["arguments", "unverified", "rediss", "dynos", "URL and arguments", "redis-py's pool", "our pool"],
)
def test_commands_and_subscriptions_of_compat_use_tls(secure: tuple[LocalCluster, str], connect) -> None:
    cluster, trusted = secure
    connected = connect(cluster["node1"].tls_port, trusted)
    subscriber = connected.pubsub()
    try:
        assert connected.pipeline().set("compat", "1").get("compat").execute() == [True, b"1"]
        subscriber.subscribe("news")
        assert subscriber.get_message(timeout=PATIENCE_S)["type"] == "subscribe"
        assert subscriber.connection.port in [node.tls_port for node in cluster]
    finally:
        subscriber.close()
        connected.connection_pool.disconnect()
        compat.client_of(connected.connection_pool.connection_kwargs["dynomite"]).close()


def test_compat_does_not_fall_back_to_plain_text_or_weaker_tls(secure: tuple[LocalCluster, str]) -> None:
    node = secure[0]["node1"]
    for port in (node.port, node.tls_port):  # no TLS; an unknown authority
        connected = compat.Redis.from_url(f"dynos://{node.host}:{port}?timeout=0.5")
        with pytest.raises(redis.ConnectionError):
            connected.get("compat")
        compat.client_of(connected._options).close()
    with pytest.raises(redis.DataError, match="ssl_min_version is not supported"):
        compat.Redis(node.host, node.tls_port, ssl=True, ssl_min_version=ssl.TLSVersion.TLSv1_3)
