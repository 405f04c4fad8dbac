"""A large change is stored in pages first. No read, restart or failed commit can tell."""

from contextlib import closing
from itertools import chain
from random import Random

import pytest
from attrs import evolve

from tests.engines import BOTH_FORMS, folder
from tests.rocks import faults, keyspace, opened, settle
from trio_dynomite.storage.rocksdb.backups import open_backup
from trio_dynomite.storage.rocksdb.disk import Disk, Range
from trio_dynomite.storage.rocksdb.keeping import Keeping
from trio_dynomite.storage.rocksdb.opening import Tuning, open_database
from trio_dynomite.storage.rocksdb.pinned import Pinned
from trio_dynomite.storage.rocksdb.store import open_store
from trio_dynomite.topology.partitioner import redis_slot

PREFIXES = [b"B12345678c", b"B12345678s"]
SLOT = redis_slot(b"k")


class Refusing:
    def write(self, batch):
        raise OSError("No space left on device")


class Subject:
    """A disk, and the dictionary that it must equal."""

    def __init__(self, path, rng):
        self.path, self.rng, self.model, self.pins, self.readers = path, rng, {}, [], []
        self.tuning = evolve(BOTH_FORMS, many=rng.choice([4, 20, 200]))
        self.disk = Disk(open_database(path, self.tuning), self.tuning)

    def key(self, prefix):
        return prefix + b"%03d" % self.rng.randrange(400)

    def part(self, prefix):
        lower, upper = sorted([self.key(prefix), self.key(prefix)])
        return lower, upper, sorted([pair for pair in self.model.items() if lower <= pair[0] < upper])

    def write(self, area):
        rng = self.rng
        keys = [self.key(area.prefix) for _ in range(rng.choice([1, 3, 30, 300]))]
        changes = {key: rng.choice([None, b"", rng.randbytes(3)]) for key in keys}
        area.put_all(changes)
        self.model = {key: value for key, value in (self.model | changes).items() if value is not None}

    def cut(self, area):
        lower, upper, pairs = self.part(area.prefix)
        area.cut(lower, upper, 10**6, [])
        self.model = dict(self.model.items() - pairs)

    def wipe(self, area):
        self.commit(area)
        lower, upper, pairs = self.part(area.prefix)
        self.disk.wipe(lower, upper)
        self.model = dict(self.model.items() - pairs)
        self.commit(area)

    def commit(self, area):
        assert self.disk.commit(settles=self.rng.random() < 0.5)

    def fail(self, area):
        database, self.disk.database = self.disk.database, Refusing()
        assert not self.disk.commit(settles=True)
        self.disk.database, self.disk.error = database, None

    def crash(self, area):
        self.commit(area)
        self.close()
        self.disk = Disk(open_database(self.path, self.tuning), self.tuning)

    def pin(self, area):
        lower, upper, pairs = self.part(area.prefix)
        reverse = self.rng.random() < 0.5
        if pairs:
            pinned = Pinned(area, Range(lower, upper, len(pairs), reverse), 7)
            self.pins.append((pinned, pairs[::-1] if reverse else pairs))

    def keep(self, area):
        self.readers.append(Keeping(self.disk)._range(Range(*self.part(area.prefix)[:2], 400)))
        for reader in self.readers:
            next(reader, None)

    def read(self, area):
        lower, upper, pairs = self.part(area.prefix)
        first, keys = (
            self.rng.choice([1, 64]),
            [self.key(area.prefix) for _ in range(self.rng.choice([2, 150]))],
        )
        assert [*area.walk(lower, upper, first=first)] == pairs
        assert [*area.walk(lower, upper, first=first, reverse=True)] == pairs[::-1]
        assert [*map(area.get, keys)] == [*map(self.model.get, keys)]
        if not area.cuts:  # cells are never cut
            assert area.get_all(keys, 400) == [*map(self.model.get, keys)]

    def close(self):
        for pinned, pairs in self.pins:
            assert [*chain.from_iterable(pinned)] == pairs
        self.pins, self.readers = [], []
        self.disk.close()


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(20))
def test_a_disk_with_pages_and_kept_ranges_equals_a_dictionary(seed):
    rng = Random(seed)
    with folder() as path, closing(Subject(path, rng)) as subject:
        often = [subject.write, subject.commit, subject.read, subject.keep]
        for _ in range(300):
            rare = [subject.cut, subject.wipe, subject.fail, subject.crash, subject.pin]
            rng.choice(often * 4 + rare)(subject.disk.area(rng.choice(PREFIXES)))
        while subject.disk.deferred.used or subject.disk.is_pending:
            subject.commit(None)

        assert dict(subject.disk.database.items()) == subject.model


@pytest.fixture
def filled(tmp_path):
    store = open_store(str(tmp_path), redis_slot, "slots/{}")
    keyspace(store).sorted_set_at(b"k").put([(b"%d" % number, float(number)) for number in range(20_000)])
    return store


def test_a_large_write_commits_few_keys_and_later_turns_write_the_others(filled):
    keys = []
    while not keys or filled.disk.deferred.used:
        before = filled.disk.sequence
        filled.commit()
        keys.append(filled.disk.sequence - before)

    assert (keys[0] < 1500, max(keys[1:]) < 300, sum(keys) > 40_000) == (True, True, True)
    assert not faults(filled)
    filled.close()


def test_pages_are_read_after_a_crash_and_in_a_backup(filled, tmp_path):
    filled.commit()
    digests = filled.slot_digests([SLOT])
    filled.disk.close()

    with open_backup(tmp_path) as (backup, _):
        assert len([*backup.get(SLOT, b"k")[4].items()]) == 20_000
    with closing(open_store(str(tmp_path), redis_slot, "slots/{}")) as store:
        assert store.disk.deferred.used
        assert (store.slot_digests([SLOT]), faults(store)) == (digests, [])


def test_closing_settles_all_pages(filled, tmp_path):
    filled.commit()
    assert filled.disk.deferred.used

    filled.close()

    with closing(open_database(str(tmp_path), Tuning()).database) as database:
        pages = [key for key, _ in database.items() if key[:1] == b"W"]
        assert not pages


def test_a_flush_deletes_the_pages_too(tmp_path):
    with closing(opened(str(tmp_path))) as store:
        ks = keyspace(store)
        ks.set_at(b"k").add([b"%d" % number for number in range(3000)])
        store.commit()

        ks.flush(SLOT, SLOT)
        settle(store)

        assert [*store.disk.area(b"B").walk()] == [*store.disk.area(b"W").walk()] == []
