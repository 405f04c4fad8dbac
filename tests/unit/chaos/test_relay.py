"""The relay between the nodes of a chaos test forwards, cuts and delays traffic."""

import socket
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any

import pytest
import trio

from tests.chaos.relay import PEER_PORT, RelayLab
from trio_dynomite.protocol.frames import Kind, encode
from trio_dynomite.testing.local import PATIENCE_S

HELLO = encode(Kind.HELLO, 2, "chaos", "slots", "node1")
SOON_S = 0.3


def with_relay(act: Callable[[RelayLab], Coroutine[Any, Any, None]]) -> None:
    """Run `act` beside a relay for two hosts, of which the second answers all that it hears."""

    async def main() -> None:
        lab = RelayLab(2)
        async with trio.open_nursery() as nursery:
            await lab.serve(nursery)
            (listener,) = await trio.open_tcp_listeners(PEER_PORT, host=lab.address(2))
            nursery.start_soon(trio.serve_listeners, echo, [listener])
            with trio.fail_after(PATIENCE_S):
                await act(lab)
            nursery.cancel_scope.cancel()

    trio.run(main)


async def echo(stream: trio.SocketStream) -> None:
    with suppress(trio.BrokenResourceError):
        async for data in stream:
            await stream.send_all(data)


async def call(lab: RelayLab) -> trio.SocketStream:
    """Host 1 calls host 2."""
    stream = await trio.open_tcp_stream(lab.announced(2), PEER_PORT)
    await stream.send_all(HELLO)
    return stream


async def connected(lab: RelayLab) -> trio.SocketStream:
    """And is answered."""
    stream = await call(lab)
    assert await stream.receive_some() == HELLO
    return stream


async def hears(stream: trio.SocketStream) -> bytes:
    """The next bytes."""
    return bytes(await stream.receive_some())


async def is_silent(stream: trio.SocketStream) -> bool:
    """Whether nothing comes for a while."""
    with trio.move_on_after(SOON_S) as waiting:
        await stream.receive_some()
    return waiting.cancelled_caught


@pytest.mark.parametrize("pair", [(1, 2), (2, 1)])
def test_relay_delivers_data_sent_during_a_one_way_partition_after_healing(pair: tuple[int, int]) -> None:
    async def act(lab: RelayLab) -> None:
        async with await connected(lab) as stream:
            await lab.cut([pair])
            await lab.cut([pair])
            await stream.send_all(b"hello?")
            assert await is_silent(stream)
            await lab.mend([pair])
            assert await is_silent(stream), "another fault lasts"
            await lab.mend([pair])
            assert await hears(stream) == b"hello?"

    with_relay(act)


def test_relay_keeps_a_new_connection_silent_until_the_partition_heals() -> None:
    async def act(lab: RelayLab) -> None:
        await lab.cut([(1, 2)])
        async with await call(lab) as stream:
            assert await is_silent(stream)
            await lab.mend([(1, 2)])
            assert await hears(stream) == HELLO

    with_relay(act)


def test_relay_partition_spares_other_links_and_a_delay_holds_data_back() -> None:
    async def act(lab: RelayLab) -> None:
        async with await connected(lab) as stream:
            await lab.cut([(2, 2)])
            await stream.send_all(b"now")
            assert await hears(stream) == b"now"
            await lab.delay([(1, 2)], SOON_S)
            sent_s = trio.current_time()
            await stream.send_all(b"later")
            assert await hears(stream) == b"later"
            assert trio.current_time() - sent_s >= SOON_S

    with_relay(act)


def test_relay_reset_breaks_open_connections() -> None:
    async def act(lab: RelayLab) -> None:
        async with await connected(lab) as stream:
            await lab.reset(2, 1)
            with pytest.raises(trio.BrokenResourceError):
                await stream.receive_some()

    with_relay(act)


def test_datagrams_come_from_the_announced_address_and_are_lost_in_a_cut() -> None:
    async def act(lab: RelayLab) -> None:
        first, second = [trio.socket.socket(type=socket.SOCK_DGRAM) for _ in range(2)]
        with first, second:
            await first.bind((lab.address(1), PEER_PORT))
            await second.bind((lab.address(2), PEER_PORT))
            await lab.cut([(1, 2)])
            await first.sendto(b"lost", (lab.announced(2), PEER_PORT))
            await trio.sleep(SOON_S)
            await lab.mend([(1, 2)])
            await first.sendto(b"heard", (lab.announced(2), PEER_PORT))
            assert await second.recvfrom(100) == (b"heard", (lab.announced(1), PEER_PORT))

    with_relay(act)
