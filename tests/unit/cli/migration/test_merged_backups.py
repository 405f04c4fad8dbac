"""Backups of several nodes are merged as replicas are, and stay as they were."""

from collections.abc import Callable
from pathlib import Path

import msgspec
import pytest

from tests.integration.released_data import unpack
from tests.rocks import keyspace
from tests.unit.topology.test_ring import node
from tests.writes import NOW
from trio_dynomite.cli.migration.backups import backups_at, merged, of_part
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.coordinator.locks.messages import bodies_of
from trio_dynomite.data.databases import commit_log_of
from trio_dynomite.data.effect import PUT
from trio_dynomite.data.stamp import NODE_BITS, horizon_at
from trio_dynomite.errors import MigrationError
from trio_dynomite.membership.member import Member, encode_member
from trio_dynomite.protocol.frames import encode_body
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.rocksdb.store import open_store
from trio_dynomite.storage.tombstones import raise_horizon
from trio_dynomite.topology.partitioner import make, redis_slot

TOKEN, FAR = 1383429731, 3530913377
LOW, HIGH = (b"k3461", b"k33775", b"k44717"), (b"k81686", b"k171026", b"k193401")
"""With murmur, keys in the slot of TOKEN, before and after it."""


def back_up(path: Path, *acts: Callable[[StoreKeyspace], object]) -> None:
    path.mkdir(parents=True)
    store = open_store(str(path), redis_slot, "slots/{}")
    ks = keyspace(store)
    for act in acts:
        act(ks)
        ks.clock.advance(ks.now_ms + 1000)
    store.close()


def read(path: Path, now_ms: int = NOW) -> dict[tuple[int, bytes], object]:
    with merged(backups_at(path), now_ms, lambda text: None) as items:
        return {(one.database, one.key): decode(one.payload)[1] for one in items if isinstance(one, Entry)}


def early(ks: StoreKeyspace) -> None:
    for key in (b"stays", b"changed", b"deleted", b"collected", b"flushed", b"\xff{db3}other"):
        ks.put(key, b"old")
    ks.set_at(b"{collected}set").add([b"a", b"b"])


def late(ks: StoreKeyspace) -> None:
    ks.put(b"changed", b"new")
    ks.delete(b"deleted")
    ks.delete(b"collected")
    ks.set_at(b"{collected}set").remove([b"a"])
    ks.flush(redis_slot(b"flushed"), redis_slot(b"flushed"))
    raise_horizon(ks.store, redis_slot(b"collected"), ks.clock.next())


@pytest.mark.sampled
@pytest.mark.parametrize(("behind", "ahead"), [("node1", "node2"), ("node2", "node1")])
def test_an_older_backup_brings_no_deleted_key_back(tmp_path: Path, behind: str, ahead: str) -> None:
    back_up(tmp_path / behind / "20260101T000000.000Z", lambda ks: ks.put(b"of an earlier backup", b""))
    back_up(tmp_path / behind / "20260102T000000.000Z", early, lambda ks: ks.put(b"only here", b"v"))
    back_up(tmp_path / ahead / "20260103T000000.000Z", early, late)
    (tmp_path / ahead / "20260104T000000.000Z.tmp").mkdir()
    files = {file: file.stat().st_mtime_ns for file in tmp_path.rglob("*")}

    strings = {(0, b"stays"): b"old", (0, b"changed"): b"new", (0, b"only here"): b"v", (3, b"other"): b"old"}
    assert read(tmp_path) == {**strings, (0, b"{collected}set"): [b"b"]}
    assert {file: file.stat().st_mtime_ns for file in tmp_path.rglob("*")} == files


@pytest.mark.parametrize(
    ("made", "is_copied"), [("19800101T000000.000Z", False), ("22990101T000000.000Z", True)]
)
def test_only_a_backup_from_after_a_gc_horizon_has_new_counters(
    tmp_path: Path, made: str, is_copied: bool
) -> None:
    back_up(tmp_path / "node1" / made, lambda ks: ks.count(b"counter", 5))
    back_up(
        tmp_path / "node2", lambda ks: raise_horizon(ks.store, redis_slot(b"counter"), horizon_at(NOW + 9))
    )

    assert ((0, b"counter") in read(tmp_path)) == is_copied


def transaction_at(version: int) -> bytes:
    return encode_body(bodies_of([(1, [PUT, redis_slot(b"changed"), b"changed", version, b"new", 0])]))


def test_a_part_gives_only_its_spans_and_the_transactions_of_the_manifest(tmp_path: Path) -> None:
    stamps: list[int] = []
    back_up(tmp_path / "part", early, lambda ks: stamps.append(ks.clock.next() >> NODE_BITS))
    slot = redis_slot(b"changed")

    with of_part(tmp_path / "part", [(slot, slot)], [transaction_at(stamps[0])], NOW) as items:
        found = [(one.key, decode(one.payload)[1]) for one in items if isinstance(one, Entry)]

    assert found == [(b"changed", b"new")]


def test_a_transaction_that_is_only_in_the_commit_log_is_copied(tmp_path: Path) -> None:
    def commit(ks: StoreKeyspace) -> None:
        element = transaction_at(ks.clock.next() >> NODE_BITS)
        StoreKeyspace.list_at(ks, commit_log_of("dc1")).push([element], left=False)

    back_up(tmp_path / "node1", early)
    back_up(tmp_path / "node2", lambda ks: None, commit)

    assert read(tmp_path)[0, b"changed"] == b"new"


def test_data_of_the_released_version_is_read(tmp_path: Path) -> None:
    unpack("rocksdb", tmp_path)
    found = read(tmp_path, now_ms=1)
    assert (len(found), found[0, b"list"]) == (9, [b"b", b"c"])


def test_backups_of_two_clusters_are_refused(tmp_path: Path) -> None:
    for founder in (1, 2):
        identity = msgspec.msgpack.encode({"founders": [founder]})
        back_up(
            tmp_path / f"node{founder}",
            lambda ks, identity=identity: ks.store.metadata.keep_identity(identity),
        )
    with pytest.raises(MigrationError, match="different clusters"):
        read(tmp_path)


@pytest.mark.sampled
@pytest.mark.parametrize("kept", [{"founders": [1]}, {"peers_started_ms": {"wiped": 5}}])
def test_gc_horizon_of_a_wiped_node_that_ran_alone_removes_no_key(
    tmp_path: Path, kept: dict[str, object]
) -> None:
    def identify(name: str, facts: dict[str, object]) -> Callable[[StoreKeyspace], None]:
        holdings = {"owner": name, "ring": [encode_member(Member.of(node(name, 16383), 0))]}
        return lambda ks: ks.store.metadata.keep_identity(
            msgspec.msgpack.encode({"node": name, "holdings": holdings, **facts})
        )

    def collect(ks: StoreKeyspace) -> None:
        ks.put(b"{key}alone", b"v")
        raise_horizon(ks.store, redis_slot(b"key"), ks.clock.next())

    back_up(tmp_path / "kept", lambda ks: ks.put(b"key", b"v"), identify("kept", kept))
    back_up(tmp_path / "wiped", identify("wiped", {"runs_ms": [0, 9]}), collect)

    assert read(tmp_path) == {(0, b"key"): b"v", (0, b"{key}alone"): b"v"}


def test_each_part_of_a_divided_slot_has_the_gc_horizon_of_its_owner(tmp_path: Path) -> None:
    ring, tokens = make("murmur", ""), {"low": TOKEN, "high": FAR}
    members = [encode_member(Member.of(node(name, token), 0)) for name, token in tokens.items()]
    for later_ms, (name, keys) in enumerate([("low", LOW), ("high", HIGH)], 1):
        store = open_store(str(tmp_path / name), ring.slot, ring.fingerprint)
        store.metadata.keep_identity(msgspec.msgpack.encode({"holdings": {"owner": name, "ring": members}}))
        ks = keyspace(store)
        for key in LOW + HIGH:  # a sync copies the whole slot
            ks.put(key, b"v")
        ks.delete(keys[0])
        ks.clock.advance(ks.now_ms + later_ms)
        raise_horizon(store, ring.slot(keys[0]), ks.clock.next())
        store.close()

    assert {key for _, key in read(tmp_path)} == {*LOW[1:], *HIGH[1:]}


def test_gc_horizon_of_an_older_version_removes_no_key_of_the_other_part(tmp_path: Path) -> None:
    ring = make("murmur", "")
    for name, keys in [("low", LOW), ("high", HIGH)]:
        store = open_store(str(tmp_path / name), ring.slot, ring.fingerprint)
        ks = keyspace(store)
        for key in keys:
            ks.put(key, b"v")
        if keys is LOW:
            ks.delete(keys[0])
            ks.clock.advance(ks.now_ms + 1000)
            raise_horizon(store, ring.slot(keys[0]), ks.clock.next())
        store.close()

    assert {key for _, key in read(tmp_path)} == {*LOW[1:], *HIGH}


def test_gc_horizon_of_an_older_version_counts_inside_its_range(tmp_path: Path) -> None:
    ring = make("murmur", "")
    slot, names = ring.slot(LOW[0]), (b"k%d" % number for number in range(1_000_000))
    around = [next(key for key in names if ring.slot(key) == slot + step) for step in (-1, 1)]
    for name in ("behind", "ahead"):
        store = open_store(str(tmp_path / name), ring.slot, ring.fingerprint)
        ks = keyspace(store)
        for key in (*around, LOW[0]):
            ks.put(key, b"v")
        if name == "ahead":
            ks.delete(LOW[0])
            ks.clock.advance(ks.now_ms + 1000)
            raise_horizon(store, slot, ks.clock.next())
        store.close()

    assert {key for _, key in read(tmp_path)} == set(around)


def test_a_missing_part_of_a_slot_is_noticed(tmp_path: Path) -> None:
    ring = make("crc32", "")
    members = [encode_member(Member.of(node(*one), 0)) for one in [("low", 16000), ("high", 32767)]]
    store = open_store(str(tmp_path / "low"), ring.slot, ring.fingerprint)
    store.metadata.keep_identity(msgspec.msgpack.encode({"holdings": {"owner": "low", "ring": members}}))
    store.close()

    with pytest.raises(MigrationError, match="no backup has slot 0"):
        read(tmp_path)
