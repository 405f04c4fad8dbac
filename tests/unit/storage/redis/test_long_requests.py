"""A server gets more time while it works on a large collection, and only then."""

import pytest

from tests.unit.storage.redis.node import RemoteNode, plain
from tests.unit.storage.redis.sync_connection import SyncConnection
from trio_dynomite.storage.remote import batched, batched_reads
from trio_dynomite.storage.remote.listed import ListedStore

LONG = 100
WORDS = [b"%d" % number for number in range(4 * LONG)]
FILLS = {
    "list": [[b"RPUSH", b"k", *WORDS]],
    "set": [[b"SADD", b"k", *WORDS]],
    "hash": [[b"HSET", b"k", *WORDS]],
    "sorted set": [[b"ZADD", b"k", *WORDS]],
    "stream": [[b"XADD", b"k", b"*", b"f", word] for word in WORDS],
    "large values": [[b"RPUSH", b"k", *[b"x" * 50 * LONG] * 10]],
    "tombstones": [[b"SADD", b"k", *WORDS], [b"SREM", b"k", *WORDS[1:]]],
}


@pytest.fixture(autouse=True)
def long_sooner(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (batched, batched_reads):
        monkeypatch.setattr(module, "LONG", LONG)


def most_work_s(node: RemoteNode) -> float:
    """End the turn, and answer one request after the other. Return the most time that the server had."""
    store, most_s = node.store, 0.0
    assert isinstance(store, ListedStore)
    store.commit()
    while not node.wire.is_idle:
        most_s = max(most_s, store.work_s())
        node.wire.deliver()
        node.wire.answer(1)
        store.commit()
    assert store.work_s() == 0
    return most_s


def read_again(node: RemoteNode) -> float:
    before = plain(node.record(b"k"))
    node.forget()
    node.store.when_here([b"k"], lambda: None)
    work_s = most_work_s(node)
    assert plain(node.record(b"k")) == before
    return work_s


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("kind", FILLS)
def test_a_large_collection_has_more_time_to_be_written_and_read(wire: SyncConnection, kind: str) -> None:
    node = RemoteNode(wire)
    for request in FILLS[kind]:
        node.run(*request, is_told=False)

    assert most_work_s(node) > 0
    assert read_again(node) > 0


def test_small_requests_do_not_extend_the_redis_timeout(wire: SyncConnection) -> None:
    node = RemoteNode(wire)
    node.run(b"RPUSH", b"k", *[b"long" * LONG] * 10, is_told=False)

    assert most_work_s(node) == 0
    assert read_again(node) == 0


@pytest.mark.slow
def test_a_slot_with_many_keys_has_more_time_to_be_flushed(wire: SyncConnection) -> None:
    node = RemoteNode(wire)
    for word in WORDS:
        node.run(b"SET", b"{tag}" + word, b"v")
    node.forget()

    node.turn(lambda: node.ks.flush(0, len(node.store.records) - 1), set(), is_told=False)

    assert most_work_s(node) > 0
    assert wire.ask("EXISTS", b"{tag}0") == 0
