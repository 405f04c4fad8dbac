"""A client fills a server between two of the node's periodic measurements."""

import pytest

from tests.unit.storage.redis.node import RemoteNode
from tests.unit.storage.redis.sync_connection import SyncConnection
from trio_dynomite.storage.redis.room import Room
from trio_dynomite.storage.remote.listed import ListedStore

pytestmark = pytest.mark.usefixtures("few_slots")


@pytest.mark.slow
def test_writers_wait_on_a_nearly_full_redis_until_the_shortage_is_confirmed(wire: SyncConnection) -> None:
    node = RemoteNode(wire)
    store, told = node.store, list[str | None]()
    assert isinstance(store, ListedStore)
    store.room = Room()
    wire.ask("CONFIG", "SET", "maxmemory", 16 << 20)
    try:
        store.recover(1.0)
        wire.pump()
        for number in range(400):
            node.run(b"SET", b"%d" % number, b"x" * 50_000)
            if not store.when_writable(lambda: told.append(store.health.shortage)):
                break
        assert store.health.failure is None, "there is room for deletes"

        store.recover(1.0)
        assert not told
        store.recover(1.0)
        assert len(told) == 1
        assert told[0] is not None
    finally:
        wire.ask_anew("CONFIG", "SET", "maxmemory", 0)
