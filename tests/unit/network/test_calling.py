"""`timeouts.connect` limits each round trip of a call, so that a distant node can be authenticated."""

import socket

import pytest
import trio
import trio.testing

from trio_dynomite.cluster.links.proof import Proof
from trio_dynomite.cluster.links.security import Security
from trio_dynomite.config.security import Peers
from trio_dynomite.network.calling import Caller
from trio_dynomite.network.hub.channel import Traffic
from trio_dynomite.network.hub.hub import Hub

SECURITY = Security(settings=Peers(secret=b"0123456789abcdef0123"), place=("dc1", "rack1"))


async def answer(far: trio.socket.SocketType, round_trip_s: float) -> None:
    assert SECURITY.key is not None
    proof = Proof(SECURITY.key, bytes(32), is_caller=False)
    while not proof.is_done:
        data = await far.recv(1000)
        await trio.sleep(round_trip_s)
        await far.send(proof.feed(data))


async def is_answered(connect_s: float, round_trip_s: float) -> bool:
    hub = Hub(lambda: None, lambda: None)
    near, far = socket.socketpair()
    near.setblocking(False)

    async def connect(timeout_s: float) -> socket.socket:
        with trio.fail_after(timeout_s):
            await trio.sleep(connect_s)
        return near

    with near, trio.socket.from_stdlib_socket(far) as there:
        async with trio.open_nursery() as nursery:
            await nursery.start(hub.run)
            nursery.start_soon(answer, there, round_trip_s)
            try:
                await Caller(hub, SECURITY, None, Traffic(), 1 << 20, timeout_s=1.0).call(connect)
            except trio.TooSlowError:
                return False
            finally:
                nursery.cancel_scope.cancel()
                hub.close()
    return True


@pytest.mark.parametrize(
    ("connect_s", "round_trip_s", "expected"), [(0.9, 0.9, True), (1.1, 0.0, False), (0.0, 1.1, False)]
)
def test_connect_timeout_applies_to_each_round_trip_of_a_handshake(
    connect_s: float, round_trip_s: float, expected: bool
) -> None:
    clock = trio.testing.MockClock(autojump_threshold=0)
    assert trio.run(is_answered, connect_s, round_trip_s, clock=clock) is expected
