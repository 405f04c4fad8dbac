"""Random histories in which keys are written again before the server has answered, or are lost there."""

from random import Random

import pytest

from tests.search import TIMES
from tests.servers import connected
from tests.unit.storage.redis.looks import expected, litter, seen
from tests.unit.storage.redis.node import SLOT_OF, Node, RemoteNode, plain
from tests.unit.storage.redis.sync_connection import SyncConnection
from tests.unit.storage.redis.test_commands import rounded
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.redis import bundle

pytestmark = pytest.mark.usefixtures("few_slots")

KEYS = {b"{a}hash": "hash", b"{a}set": "set", b"scores": "zset", b"\xff{db1}hash": "hash"}
WRITES = {
    "hash": ["HSET ? v", "HSET ? v ? w", "HINCRBY ? 2", "HDEL ?", "HEXPIRE 9000 FIELDS 1 ?"],
    "set": ["SADD ?", "SADD ? ? ?", "SREM ?", "SREM ? ?"],
    "zset": ["ZADD 1.5 ?", "ZADD 0 ?", "ZADD -0 ?", "ZADD inf ?", "ZINCRBY 2 ?", "ZREM ?"],
}
ON_ANY = ["DEL", "EXPIRE 5000", "PERSIST", "SET 7", "SET 7 EX 900", "RPUSH e", "DEL", "DEL"]


class History(RemoteNode):
    """A node on a server, and one in memory that gets the same commands."""

    def __init__(self, wire, other, seed):
        self.rng, self.other, self.like, self.now_s = Random(seed), other, Node(), 0.0
        self.cache_bytes = self.rng.choice([300, 3000, 1 << 20])
        other.ask("FLUSHALL")
        super().__init__(wire)

    def fetch(self, keys):
        """`write` has done that."""

    def write(self):
        key = self.rng.choice([*KEYS])
        name, *rest = self.rng.choice(WRITES[KEYS[key]] * 4 + ON_ANY).split()
        words = [name.encode(), key, *[self.rng.choice("fgh") if one == "?" else one for one in rest]]
        words[2:] = map(str.encode, words[2:])
        if self.store.missing([key]):
            self.store.fetch([key], lambda: None)
        else:
            assert self.run(*words, is_told=False) == self.like.run(*words)

    def write_and_evict(self):
        """The server loses a value that the node has just changed."""
        before = {key: plain(self.like.record(key)) for key in KEYS}
        self.write()
        for key in KEYS:
            if plain(self.like.record(key)) != before[key]:
                self.other.ask("UNLINK", key)

    def commit(self):
        self.store.commit()
        self.wire.deliver()
        if not (self.store.gate.is_shut or self.store.health.has_unstored):
            self.check_the_server()

    def answer(self):
        self.wire.answer(self.rng.randint(1, 12))

    def fill_or_empty(self):
        self.other.ask("CONFIG", "SET", "maxmemory", int(self.rng.random() < 0.4))

    def recover(self):
        self.now_s += 5
        self.store.recover(self.now_s)

    def lock(self):
        keys = [self.rng.choice([*KEYS])]
        if not self.store.missing(keys):
            self.store.lock(keys, lambda: self.store.unlock(keys))

    def settle(self):
        self.other.ask("CONFIG", "SET", "maxmemory", 0)
        for _ in range(3):
            self.recover()
            self.commit()
            while not self.wire.is_idle:
                self.wire.answer(1000)
                self.commit()

    def check_the_server(self):
        for key in KEYS:
            assert rounded(seen(self.other, key)) == rounded(expected(self.like.record(key))), key


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize(("limit", "most"), [("_KEYS_MAX", 1), ("_BYTES_MAX", 1), ("_KEYS_MAX", 1000)])
def test_the_server_has_every_confirmed_write(wire, socket_path, monkeypatch, limit, most):
    monkeypatch.setattr(bundle, limit, most)
    with connected(socket_path) as opened:
        other = SyncConnection(opened)
        for seed in range(int(20 * TIMES)):
            node = History(wire, other, seed)
            steps = [node.write] * 6 + [node.answer, node.commit] * 3 + [node.recover]
            steps += node.rng.sample([node.write_and_evict, node.fill_or_empty, node.lock], seed % 4)
            try:
                for _ in range(150):
                    node.rng.choice(steps)()
            finally:
                node.settle()
            assert not any(
                [node.store.gate.is_shut, node.store.health.has_unstored, node.store.cache.busy]
            ), seed
            check_what_is_read_back(node)


def check_what_is_read_back(node):
    node.forget()
    RemoteNode.fetch(node, set(KEYS))
    records, slots = {key: node.record(key) for key in KEYS}, [*map(SLOT_OF, KEYS)]
    assert [*map(plain, records.values())] == [plain(node.like.record(key)) for key in KEYS]
    assert litter(node.other, records) == []
    assert node.store.slot_digests(slots) == node.like.store.slot_digests(slots)
    assert node.store.key_count(0, SLOTS - 1) == node.like.store.key_count(0, SLOTS - 1)


def test_large_collections_of_one_commit_go_to_redis_in_separate_requests(wire, monkeypatch):
    monkeypatch.setattr(bundle, "_BYTES_MAX", 25_000)
    node, keys = RemoteNode(wire), [b"%d" % number for number in range(9)]
    for value in (b"a" * 10_000, b"b" * 10_000):  # whole, then in parts
        node.fetch({*keys, b"field", value})
        for key in keys:
            node.run(b"HSET", key, b"field", value, is_told=False)
        node.end_turn()
        assert [request.count(value) for request in wire.requests] == [3, 3, 3]
        assert [wire.ask("HGET", key, "field") for key in keys] == [value] * 9


class OneKey(RemoteNode):
    def fetch(self, keys):
        super().fetch({b"k"})


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("add", [b"HSET", b"SADD", b"ZADD"])
@pytest.mark.parametrize("cache_bytes", [1000, 64 << 20], ids=["small cache", "large cache"])
def test_a_large_collection_is_written_in_parts_and_stays_cached(wire, add, cache_bytes, monkeypatch):
    monkeypatch.setattr(OneKey, "cache_bytes", cache_bytes)
    node, like = OneKey(wire), Node()
    elements = [b"%d" % number for number in range(1, 1800)]
    each, remove = (1, b"SREM") if add == b"SADD" else (2, b"HDEL" if add == b"HSET" else b"ZREM")
    many = [one for one in elements for _ in range(each)]
    for words in ([add, b"k", *many[:6]], [add, b"k", *many], [remove, b"k", *elements[500:]]):
        assert node.run(*words) == like.run(*words)
    fetched, sent = node.store.fetched, wire.sent
    for _ in range(3):
        assert node.run(add, b"k", *many[-2:]) == like.run(add, b"k", *many[-2:])
    assert (node.store.fetched, node.store.conflicts) == (fetched, 0)
    assert wire.sent - sent < 3 * 600
    node.forget()
    node.fetch({b"k"})
    assert plain(node.record(b"k")) == plain(like.record(b"k"))
