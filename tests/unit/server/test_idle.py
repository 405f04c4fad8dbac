"""`timeout` and `tcp-keepalive`: idle clients are disconnected, silent ones are asked whether they live."""

import socket

import pytest

from tests.servers import HoldPorts
from tests.unit.server.cluster_subject import Cluster, ClusterClient
from trio_dynomite.config.settings import Timeouts
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.server.listener import Listener


@pytest.fixture(scope="module")
def cluster() -> Cluster:
    return Cluster()


def is_open(client: ClusterClient) -> bool:
    return client.wire.closed_for is None


@pytest.mark.thorough
@pytest.mark.slow
def test_an_idle_client_is_disconnected_and_one_that_waits_is_not(cluster: Cluster) -> None:
    busy, idle, listening, blocked, watching = [cluster.client("d1r1n1") for _ in range(5)]
    assert busy("CONFIG", "SET", "timeout", "3") == b"OK"
    assert busy("CONFIG", "GET", "timeout") == [b"timeout", b"3"]
    listening.raw("SUBSCRIBE", "news")
    blocked.send("BLPOP", "queue", "0")
    watching.raw("MONITOR")
    for _ in range(6):
        assert busy("PING") == b"PONG"
        cluster.pass_time(1)

    assert [is_open(client) for client in (busy, idle, listening, blocked, watching)] == [
        *(True, False, True, True, True)
    ]
    assert busy("CONFIG", "SET", "timeout", "0") == b"OK"
    cluster.pass_time(6)
    assert is_open(busy)
    for client in (listening, blocked, watching):
        client.wire.close()


def test_timeout_and_tcp_keepalive_have_the_defaults_of_redis(cluster: Cluster) -> None:
    client = cluster.client("d1r2n1")
    assert (Timeouts().idle, Timeouts().keepalive) == (0, 300)
    assert client("CONFIG", "GET", "timeout") == [b"timeout", b"0"]
    assert client("CONFIG", "GET", "tcp-keepalive") == [b"tcp-keepalive", b"300"]
    assert "between 0 and" in str(client("CONFIG", "SET", "timeout", "-1"))


@pytest.mark.parametrize(("seconds", "is_on", "idle_s"), [(300, 1, 300), (0, 0, None), (1 << 30, 1, 32767)])
def test_tcp_keepalive_is_set_on_client_sockets(
    hold_ports: HoldPorts, seconds: int, is_on: int, idle_s: int | None
) -> None:
    taken: list[socket.socket] = []
    (port,) = hold_ports(1)
    hub = Hub(lambda: None, lambda: None)
    listener = Listener(
        hub,
        "127.0.0.1",
        port,
        lambda channel, address: taken.append(channel.sock),
        keepalive_s=lambda: 0,
        on_no_room=pytest.fail,
    )
    listener.keepalive_s = lambda: seconds
    listener.open()
    try:
        with socket.create_connection(("127.0.0.1", port)):
            while not taken:
                hub.turn()
            assert taken[0].getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE) == is_on
            if idle_s is not None:
                assert taken[0].getsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE) == idle_s
            taken[0].close()
    finally:
        listener.close()
        hub.close()
