"""A final error reaches a client that is still sending."""

import socket
import time

import pytest

from tests.unit.network.hub.lines import Recorder
from trio_dynomite.network.hub import lingering
from trio_dynomite.network.hub.channel import Channel
from trio_dynomite.network.hub.hub import Hub

MANY = b"x" * (1 << 20)


def nothing() -> None:
    pass


@pytest.fixture
def hub() -> Hub:
    return Hub(nothing, nothing)


def connected(hub: Hub) -> tuple[Channel, Recorder, socket.socket]:
    """A connection by TCP, where a reset takes along what was said."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        far = socket.create_connection(listener.getsockname())
        near, _ = listener.accept()
    channel, handler = Channel(hub, near), Recorder("a", [])
    channel.open(handler)
    return channel, handler, far


def refuse(hub: Hub, channel: Channel) -> None:
    channel.write(b"-ERR too long\r\n")
    channel.close_when_sent()
    hub.turn(nothing)


def test_client_that_is_still_sending_receives_the_final_error(hub: Hub) -> None:
    channel, handler, far = connected(hub)
    far.setblocking(False)
    far.send(MANY)
    refuse(hub, channel)
    assert handler.ends == ["closed here"]

    sent = 0
    while sent < 8 * len(MANY):
        try:
            sent += far.send(MANY)
        except BlockingIOError:
            hub.turn()
    far.setblocking(True)

    assert far.recv(100) == b"-ERR too long\r\n"
    assert far.recv(100) == b""
    assert handler.events == []
    far.close()
    while hub.lingering.leaving:
        hub.turn(nothing)


def test_client_that_never_closes_is_dropped(hub: Hub, monkeypatch: pytest.MonkeyPatch) -> None:
    channel, _, far = connected(hub)
    refuse(hub, channel)
    hub.turn(nothing)
    assert hub.lingering.leaving

    monkeypatch.setattr(lingering, "SILENT_S", 0.0)
    monkeypatch.setattr(hub.lingering, "_look_s", 0.0)
    time.sleep(0.001)
    hub.turn(nothing)

    assert not hub.lingering.leaving
    far.close()


def test_the_number_of_lingering_connections_is_limited(hub: Hub, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(lingering, "MOST", 2)
    ends = [connected(hub) for _ in range(3)]
    for channel, _, _ in ends:
        refuse(hub, channel)

    assert len(hub.lingering.leaving) == 2
    hub.close()
    assert not hub.lingering.leaving
    for _, _, far in ends:
        assert far.recv(100) == b"-ERR too long\r\n"
        far.close()
