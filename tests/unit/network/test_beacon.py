"""The thread that says that its node is busy, with and without the native core."""

import socket
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from types import SimpleNamespace
from typing import Any

import pytest
from attrs import define

from trio_dynomite.membership.beacon import WORKING_SHARE, Beacon
from trio_dynomite.network import beacon
from trio_dynomite.network.sealing import Seal
from trio_dynomite.testing.local import HOST, PATIENCE_S

LOOK_S, MOST = 0.01, 3
SECRET = b"s" * 32


@define
class Node:
    """A beacon, and the socket of its peer."""

    busy: Any
    peer: socket.socket

    def tick(self) -> None:
        self.busy.beacon.ticked_s = time.monotonic()
        self.busy.on_tick()

    def received(self) -> list[bytes]:
        found = []
        with suppress(BlockingIOError):
            while True:
                found.append(self.peer.recv(1024))
        return found

    def work_until_heard(self, count: int) -> list[bytes]:
        found, until_s = list[bytes](), time.monotonic() + PATIENCE_S
        while len(found) < count and time.monotonic() < until_s:
            work(LOOK_S)
            found += self.received()
        return found


def work(seconds: float) -> None:
    until_s = time.thread_time() + seconds
    while time.thread_time() < until_s:
        pass


@pytest.fixture
def look_s() -> float:
    return LOOK_S


@pytest.fixture
def node(look_s: float) -> Iterator[Node]:
    with socket.socket(type=socket.SOCK_DGRAM) as own, socket.socket(type=socket.SOCK_DGRAM) as peer:
        peer.bind((HOST, 0))
        peer.setblocking(False)
        busy: Any = SimpleNamespace(beacon=Beacon(look_s, look_s, MOST), on_tick=None)
        gossip: Any = SimpleNamespace(busy_datagram=lambda: (b"busy", [peer.getsockname()]))
        address_of: Callable[[str], str] = str
        with beacon.beacon_on(own, busy, gossip, Seal(SECRET, encrypts=False, strict=True), address_of):
            yield Node(busy, peer)


def test_a_long_turn_is_announced_up_to_the_bound_and_the_next_one_again(node: Node) -> None:
    seal, stranger = Seal(SECRET, encrypts=False, strict=True), Seal(b"t" * 32, encrypts=False, strict=True)
    for _ in range(2):
        node.tick()
        heard = node.work_until_heard(MOST)
        work(5 * LOOK_S)

        assert node.received() == []
        assert node.busy.beacon.said_s > node.busy.beacon.ticked_s
        assert [seal.open(one) for one in heard] == [b"busy"] * MOST
        assert [seal.open(one) or stranger.open(one) for one in heard] == [None] * MOST


@pytest.mark.slow
@pytest.mark.parametrize("look_s", [0.2])
def test_a_turn_that_only_waits_is_not_announced_for_long(node: Node, look_s: float) -> None:
    """The threads of earlier tests may still work in this process, and each such look rightly counts."""
    before_s = time.process_time()
    node.tick()
    time.sleep(6 * look_s)

    heard = node.received()

    # The first look may still count the work before it.
    assert len(heard) <= 1 + (time.process_time() - before_s) / (WORKING_SHARE * look_s)


def test_a_wait_that_was_expected_is_announced(node: Node) -> None:
    node.tick()
    node.work_until_heard(MOST)
    node.tick()
    node.busy.beacon.patience_s = PATIENCE_S
    node.peer.settimeout(PATIENCE_S)

    assert all([node.peer.recv(1024) for _ in range(MOST)])
