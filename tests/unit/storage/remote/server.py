"""A server in the test's hand: it keeps what is written, and answers when it is told to."""

import random
from collections import deque
from collections.abc import Callable
from typing import Any

from attrs import define, field

from trio_dynomite.data.effect import pack_record
from trio_dynomite.data.record import Record
from trio_dynomite.storage.remote.listed import ListedStore
from trio_dynomite.storage.servers.pipe import LOST
from trio_dynomite.testing.network import Timeline
from trio_dynomite.testing.server import SimListingDriver, SimServer
from trio_dynomite.topology.partitioner import redis_slot

NOW_MS = 1_700_000_000_000


@define(eq=False)
class Server:
    """The connection too."""

    held: SimServer
    asked: deque[tuple[bytes, Callable[[Any], None]]] = field(factory=deque)
    closed: list[str] = field(factory=list)

    def send(self, data: bytes, on_reply: Callable[[Any], None]) -> None:
        self.asked.append((data, on_reply))

    def send_all(self, data: bytes, count: int, on_replies: Callable[[Any], None]) -> None:
        assert count == 1
        self.send(data, lambda reply: on_replies(reply if reply is LOST else [reply]))

    def close(self, reason: str = "") -> None:
        self.closed.append(reason)

    def answer(self, count: int = 1 << 30) -> int:
        """Answer what was asked, at most `count`; how many that were."""
        answered = 0
        while self.asked and answered < count:
            data, on_reply = self.asked.popleft()
            on_reply(*self.held.replies_to(data))
            answered += 1
        return answered

    def lose(self) -> None:
        """The connection ends."""
        while self.asked:
            self.asked.popleft()[1](LOST)


def connected(server: SimServer | None = None, cache_bytes: int = 1 << 20) -> tuple[ListedStore, Server]:
    """A store that has begun, and its server."""
    held = server or SimServer(Timeline(random.Random(1)), random.Random(1))
    held.now_ms, held._slot_of = lambda: NOW_MS, redis_slot
    connection = Server(held)
    driver = SimListingDriver(redis_slot, bundle_max=3)  # so that a turn needs several bundles
    store = ListedStore(redis_slot, driver=driver, cache_bytes=cache_bytes, now_ms=lambda: NOW_MS)
    store.observe = lambda stamp: None
    store.connection = connection
    begun: list[bool] = []
    store.begin(lambda: begun.append(True))
    while connection.answer():
        pass
    assert begun == [True]
    return store, connection


KEY = b"key"
SLOT = redis_slot(KEY)
STAMP = 1_700_000_000_000 << 48 | 7
TICK = 1 << 32


def fetch(store: ListedStore, server: Server, *keys: bytes) -> None:
    here: list[bool] = []
    store.fetch(keys, lambda: here.append(True))
    assert not here, "it is told in a later turn"
    server.answer()
    assert here == [True]


def put(store: ListedStore, value: bytes | None, stamp: int, key: bytes = KEY) -> None:
    store.put(redis_slot(key), key, stamp, value, 0)


def at_server(server: Server, key: bytes = KEY) -> object:
    return server.held.held.get(key, (b"", None))[1]


def packed(record: Record) -> object:
    return pack_record(record)
