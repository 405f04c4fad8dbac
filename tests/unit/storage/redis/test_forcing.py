"""Clients can free a server that is full."""

import re
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.servers import connected
from tests.unit.storage.redis.node import Node, RemoteNode
from tests.unit.storage.redis.sync_connection import SyncConnection
from tests.unit.storage.redis.test_troubles import CHANGE, KINDS, MAKE, assert_there
from trio_dynomite.data.stamp import pack
from trio_dynomite.storage.redis.layout import NOTES
from trio_dynomite.storage.redis.room import Room
from trio_dynomite.storage.remote.listed import ListedStore

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]
LIMIT = 160_000
"""Less than an empty server uses."""


def begun(wire: SyncConnection) -> RemoteNode:
    node = RemoteNode(wire)
    assert isinstance(node.store, ListedStore)
    node.store.room = Room()
    node.store.begin(lambda: None)
    wire.pump()
    return node


@contextmanager
def full(wire: SyncConnection, node: RemoteNode, limit: int) -> Iterator[None]:
    wire.ask("CONFIG", "SET", "maxmemory", limit)
    try:
        node.turn(lambda: node.store.recover(1.0), set())
        yield
    finally:
        wire.ask_anew("CONFIG", "SET", "maxmemory", 0)


@pytest.mark.parametrize("kind", KINDS)
def test_full_redis_still_stores_deletes_and_flushes(wire: SyncConnection, kind: str) -> None:
    node, like = begun(wire), Node()
    node.run(*MAKE[kind])
    like.run(*MAKE[kind])

    with full(wire, node, 1):
        assert node.run(b"DEL", b"k") == like.run(b"DEL", b"k")
        assert not node.store.health.has_unstored
        assert_there(node, like)
        node.flush()
        assert not node.store.health.has_unstored
        assert wire.ask("KEYS", "*") == [NOTES]
        assert wire.ask("HVALS", NOTES) == [pack(node.store.flush_stamps[0])]


@pytest.mark.parametrize("kind", KINDS)
def test_full_redis_stores_writes_up_to_a_sixteenth_above_maxmemory(wire: SyncConnection, kind: str) -> None:
    node, like = begun(wire), Node()

    with full(wire, node, LIMIT):
        for words in (MAKE[kind], CHANGE[kind]):
            assert node.run(*words) == like.run(*words)
        assert_there(node, like)
        node.run(b"SET", b"large", b"x" * (LIMIT // 16))
        assert not node.store.health.has_unstored
        node.run(b"SET", b"more", b"x")
        assert "OOM" in (node.store.health.failure or "")


@pytest.mark.sampled
def test_del_of_many_keys_on_a_full_redis_is_one_eval(wire: SyncConnection) -> None:
    node, keys = begun(wire), [b"{t}%d" % at for at in range(9000)]
    node.run(b"MSET", *[word for key in keys for word in (key, b"v")])

    with full(wire, node, 1):
        node.run(b"DEL", *keys, is_told=False)
        wire.ask("CONFIG", "RESETSTAT")
        node.end_turn()
        assert b"cmdstat_eval:calls=1," in wire.ask("INFO", "commandstats")

    assert (node.store.health.has_unstored, wire.ask("KEYS", "{t}*")) == (False, [])


@pytest.mark.sampled
@pytest.mark.parametrize("command", [b"DEL", b"MSET"])
def test_command_on_many_keys_is_stored_although_it_fills_redis(wire: SyncConnection, command: bytes) -> None:
    node, keys = begun(wire), [b"{t}%d" % at for at in range(9000)]
    node.run(b"MSET", *[word for key in keys for word in (key, b"v")])
    refusals: list[None] = []
    node.store.health.on_refused = lambda: refusals.append(None)
    used = re.search(rb"used_memory:(\d+)", wire.ask("INFO", "memory"))

    with full(wire, node, int(used[1]) * 11 // 10):
        node.run(command, *keys)

    assert (refusals, wire.ask("GET", keys[0])) == ([], None if command == b"DEL" else keys[1])


def test_full_redis_without_eval_permission_makes_the_store_report_oom(
    wire: SyncConnection, socket_path: str
) -> None:
    wire.ask("ACL", "SETUSER", "no-eval", "on", "nopass", "~*", "+@all", "-eval")
    with connected(socket_path) as opened:
        limited = SyncConnection(opened)
        limited.ask("AUTH", "no-eval", "any")
        node = begun(limited)

        with full(wire, node, LIMIT):
            node.run(b"SET", b"k", b"x")
            assert "OOM" in (node.store.health.failure or "")


def test_metadata_write_to_a_full_redis_does_not_end_the_refusal_of_writes(wire: SyncConnection) -> None:
    node = begun(wire)

    with full(wire, node, 1):
        node.run(b"SET", b"k", b"x")
        node.turn(lambda: node.store.metadata.keep_members(b"members"), set())
        commits = node.store.gate.made
        node.turn(lambda: node.store.recover(10.0), set())
        assert node.store.gate.made == commits, "replies would wait for a commit that is refused"
        wire.ask("CONFIG", "SET", "maxmemory", 0)
        node.turn(lambda: node.store.recover(20.0), set())
        assert not node.store.health.has_unstored


@pytest.mark.parametrize("is_value_left", [False, True])
def test_full_redis_stores_deletes_that_follow_a_refused_write(
    wire: SyncConnection, *, is_value_left: bool
) -> None:
    node = begun(wire)
    keys = [b"k%d" % number for number in range(2000 if is_value_left else 1)]
    node.run(b"MSET", *[word for key in keys for word in (key, b"x")])

    with full(wire, node, 1):
        node.run(b"SET", b"refused", b"x")
        node.turn(lambda: node.store.metadata.keep_members(b"members"), set())
        node.run(b"DEL", *keys, b"other" if is_value_left else b"refused")
        node.turn(lambda: node.store.recover(10.0), set())
        assert not wire.ask("EXISTS", keys[-1])
        assert node.store.health.has_unstored == is_value_left
