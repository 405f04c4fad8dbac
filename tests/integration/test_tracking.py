"""Client-side caches where a rack has several nodes: they are told of every key, wherever it is."""

import socket
from contextlib import closing
from typing import Any

import hiredis
import pytest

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


@pytest.mark.parametrize("options", [[], ["BCAST", "PREFIX", "key:"]], ids=["keys that were read", "BCAST"])
def test_caches_hear_of_keys_that_their_node_does_not_hold(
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
