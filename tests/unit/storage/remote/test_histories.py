"""Random histories on a server that answers late and is full at times, beside the same ones in memory."""

from random import Random

import pytest

from tests.search import TIMES
from tests.unit.storage.redis.node import Node, plain
from tests.unit.storage.remote.server import NOW_MS, connected
from trio_dynomite.data.effect import unpack_record
from trio_dynomite.data.record import ABSENT
from trio_dynomite.storage import contract
from trio_dynomite.testing.space import Space
from trio_dynomite.topology.partitioner import redis_slot

pytestmark = pytest.mark.usefixtures("few_slots")

KEYS = [b"{a}1", b"{a}2", b"{a}3", b"b", b"c", b"\xff{db1}c"]
WRITES = [
    (b"SET", b"7"),
    (b"SET", b"x" * 3000),
    (b"SETEX", b"1000", b"8"),
    (b"INCR",),
    (b"APPEND", b"y" * 1000),
    (b"EXPIRE", b"2000"),
    (b"PERSIST",),
    (b"DEL",),
    (b"HSET", b"f", b"v"),
    (b"RPUSH", b"e"),
]


class History(Node):
    """A node whose cache has room for few keys, and its server."""

    def __init__(self, seed):
        self.rng, self.now_s = Random(seed), 0.0
        super().__init__(now_ms=NOW_MS)
        self.like, self.sent = Node(now_ms=NOW_MS), 0

    def make_store(self):
        store, self.server = connected(cache_bytes=self.rng.choice([300, 1 << 20]))
        return store

    def write(self):
        key, (name, *rest) = self.rng.choice(KEYS), self.rng.choice(WRITES)
        if not self.store.missing([key]):
            assert self.run(name, key, *rest) == self.like.run(name, key, *rest)
        elif name == b"SET" and self.store.may_overwrite(key):
            assert self.run(name, key, *rest) == self.like.run(name, key, *rest)
            self.store.overwritten(key)
        else:
            self.store.fetch([key], lambda: self.compare(key))

    def compare(self, key):
        assert plain(self.record(key)) == plain(self.like.record(key))

    def answer(self):
        """Answer some of the requests of earlier turns."""
        self.sent -= self.server.answer(min(self.rng.randint(1, 3), self.sent))

    def commit(self):
        self.store.commit()
        self.sent = len(self.server.asked)
        if not (self.store.gate.is_shut or self.store.health.has_unstored):
            self.check_the_server()

    def check_the_server(self):
        for key in KEYS:
            record, held = self.like.record(key), self.server.held.held.get(key)
            if record != ABSENT:
                assert plain(unpack_record(held[1])) == plain(record)

    def fill_or_empty(self):
        self.server.held.space = Space(0) if self.rng.random() < 0.4 else Space()

    def recover(self):
        self.now_s += 5
        self.store.recover(self.now_s)

    def lock(self):
        keys = [self.rng.choice(KEYS)]
        if not self.store.missing(keys):
            self.store.lock(keys, lambda: self.store.unlock(keys))

    def list_a_slot(self):
        slot = redis_slot(self.rng.choice(KEYS))
        flush_stamp = self.store.flush_stamps[slot]

        def compare():
            if self.store.flush_stamps[slot] == flush_stamp:  # else it may show the time before the flush
                assert dict(self.store.digests(slot)) == dict(self.like.store.digests(slot))

        self.store.look([slot], compare, is_full=True)

    def flush_both(self):
        for node in (self, self.like):
            node.turn(lambda node=node: node.ks.flush(0, contract.SLOTS - 1), set())

    def settle(self):
        self.server.held.space.free()
        for _ in range(3):
            self.recover()
            self.commit()
            while self.sent:
                self.answer()
                self.commit()


def figures_of(store):
    slots, whole = sorted(set(map(redis_slot, KEYS))), (0, contract.SLOTS - 1)
    return store.slot_digests(slots), store.key_count(*whole), store.expiring([whole], NOW_MS)


@pytest.mark.slow
def test_server_has_all_confirmed_writes_and_correct_counts():
    for seed in range(int(300 * TIMES)):
        node = History(seed)
        steps = [node.write] * 8 + [node.answer, node.commit] * 4
        rare = [node.fill_or_empty, node.lock, node.list_a_slot, node.flush_both]
        steps += [node.recover, *node.rng.sample(rare, node.rng.randint(0, len(rare)))]
        for _ in range(100):
            node.rng.choice(steps)()
        node.settle()
        assert not any([node.store.gate.is_shut, node.store.health.has_unstored, node.store.cache.busy]), seed
        node.check_the_server()
        assert figures_of(node.store) == figures_of(node.like.store), seed
        assert figures_of(connected(node.server.held)[0]) == figures_of(node.like.store), seed
