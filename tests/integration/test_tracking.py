"""Client-side caches are told of every key, on whichever node and in whichever storage it is."""

import select
import socket
import time
from collections import deque
from collections.abc import Callable
from contextlib import ExitStack, closing
from pathlib import Path
from random import Random
from typing import Any

import hiredis
import pytest
from attrs import define, field

from tests.caching import OnReply, Search, Words
from tests.integration.conftest import MakeCluster
from trio_dynomite.testing.local import PATIENCE_S, LocalNode

pytestmark = pytest.mark.integration

KEYS = [f"key:{number}" for number in range(40)]


class Cache:
    """A client with RESP3 that tracks."""

    def __init__(self, node: LocalNode, *options: str) -> None:
        self.wire = socket.create_connection((node.host, node.port), PATIENCE_S)
        self.reader = hiredis.Reader(encoding="utf-8")
        self.told: set[str] = set()
        self.ask("HELLO", 3)
        self.ask("CLIENT", "TRACKING", "ON", *options)

    def ask(self, *request: str | int) -> Any:
        self.wire.sendall(hiredis.pack_command(request))
        while isinstance(reply := self.next(), hiredis.PushNotification):
            self.hear(reply)
        return reply

    def next(self) -> Any:
        while (reply := self.reader.gets()) is False:
            self.reader.feed(self.wire.recv(1 << 16))
        return reply

    def hear(self, push: list[Any]) -> None:
        assert push[0] == "invalidate"
        self.told.update(push[1] or ["everything"])

    def wait_told(self, count: int) -> None:
        """Listen until it was told of so many keys."""
        while len(self.told) < count:
            self.hear(self.next())


@pytest.mark.sampled
@pytest.mark.parametrize("options", [[], ["BCAST", "PREFIX", "key:"]], ids=["keys that were read", "BCAST"])
def test_client_tracking_invalidates_keys_that_the_clients_node_does_not_hold(
    make_cluster: MakeCluster, options: list[str]
) -> None:
    cluster = make_cluster({"dc1": [2, 2]})
    writer = cluster["node4"]
    for key in KEYS:
        assert writer.command("SET", key, "old") == b"OK"
    cache = Cache(cluster["node1"], *options)
    with closing(cache.wire):
        for key in KEYS:
            cache.ask("GET", key)
        for key in KEYS:
            assert writer.command("SET", key, "new") == b"OK"
        cache.wait_told(len(KEYS))
        assert cache.told == set(KEYS)


@define(eq=False)
class RealWire:
    wire: socket.socket
    on_push: OnReply
    reader: hiredis.Reader = field(factory=hiredis.Reader)
    callbacks: deque[OnReply] = field(factory=deque)

    def send(self, requests: list[Words], callbacks: list[OnReply]) -> None:
        self.callbacks += callbacks
        self.wire.sendall(b"".join([hiredis.pack_command(words) for words in requests]))

    def close(self) -> None:
        self.wire.close()

    def fileno(self) -> int:
        return self.wire.fileno()

    def read(self) -> None:
        data = self.wire.recv(1 << 16)
        assert data, "the node closed the connection"
        self.reader.feed(data)
        while (reply := self.reader.gets()) is not False:
            is_push = isinstance(reply, hiredis.PushNotification)
            (self.on_push if is_push else self.callbacks.popleft())(reply)


@define
class Real:
    nodes: list[LocalNode]
    stack: ExitStack
    wires: list[RealWire] = field(factory=list)

    @property
    def size(self) -> int:
        return len(self.nodes)

    def connect(self, node: int, on_push: OnReply) -> RealWire:
        address = self.nodes[node].host, self.nodes[node].port
        wire = self.stack.enter_context(socket.create_connection(address, PATIENCE_S))
        wire.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.wires.append(RealWire(wire, on_push))
        return self.wires[-1]

    def run_for(self, seconds: float) -> None:
        self.wires = [wire for wire in self.wires if wire.fileno() >= 0]
        for wire in select.select(self.wires, [], [], seconds)[0]:
            wire.read()

    def has_come_true(self, condition: Callable[[], bool]) -> bool:
        end_s = time.monotonic() + PATIENCE_S
        while not condition():
            if time.monotonic() > end_s:
                return False
            self.run_for(0.01)
        return True


@pytest.mark.sampled
@pytest.mark.parametrize("engine", ["rocksdb", "redis"])
@pytest.mark.parametrize("racks", [[1], [2, 1]], ids=str)
def test_client_tracking_leaves_no_stale_value_on_any_engine(
    make_cluster: MakeCluster, tmp_path: Path, racks: list[int], engine: str
) -> None:
    # With so small a cache, requests keep waiting for the server.
    storage = {"engine": engine, "path": str(tmp_path), "cache": "1kb"}
    cluster = make_cluster({"dc1": racks}, {"storage": storage})
    with ExitStack() as stack:
        Search(Real(list(cluster), stack), Random(1)).run(rounds=30)
