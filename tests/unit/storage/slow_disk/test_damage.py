"""A node on RocksDB that cannot read some blocks fails only what needs them, or ends."""

from typing import Any
from unittest.mock import Mock

import pytest

from tests.unit.storage.slow_disk.subject import DAMAGED, HOME, a_cluster, sent, store_of
from trio_dynomite.cluster.links.frame_queue import FrameQueue
from trio_dynomite.errors import UnreadableError
from trio_dynomite.model import ENGINES, Level
from trio_dynomite.protocol.messages import Gap
from trio_dynomite.storage.rocksdb.disk import Area, Disk
from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.storage.verify import Verifier
from trio_dynomite.testing import slow_disk
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.slow


def make_unreadable(monkeypatch: pytest.MonkeyPatch, store: RocksStore, key: bytes) -> None:
    """Let all reads in threads fail, and those of this key within a turn."""
    stored = store._book.stored

    def fail(name: bytes) -> bytes | None:
        if name.endswith(key):
            raise UnreadableError("Corruption")
        return stored(name)

    store._book.forget()
    monkeypatch.setattr(slow_disk, "_FAILS", 1)
    monkeypatch.setattr(store._book, "stored", fail)


def told(replies: list[Any]) -> list[Any]:
    return [DAMAGED if DAMAGED in str(reply) else reply for reply in replies]


def key_of_home(simulation: Simulation) -> str:
    table = simulation.nodes[HOME].coordinator.table
    return next(key for key in map("bad{}".format, range(99)) if table.of_key(key.encode()).is_ready)


def troubles(simulation: Simulation) -> set[str]:
    return {one.kind for one in simulation.nodes[HOME].front.troubles.look()}


def test_an_unreadable_record_fails_only_its_requests(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = a_cluster([1], uses_core)
    make_unreadable(monkeypatch, store_of(simulation), b"bad")

    replies = sent(simulation, "INCR n", "GET bad", "MGET n bad", "SET bad 1", "INCR n")
    simulation.run_for(1)

    assert told(replies) == [1, DAMAGED, DAMAGED, DAMAGED, 2]
    assert troubles(simulation) == {"disk_damaged"}


@pytest.mark.sampled
@pytest.mark.parametrize("level", [Level.DC_QUORUM, Level.DC_SAFE_QUORUM])
@pytest.mark.parametrize("words", ["GET {}", "SET {} 1", "DEL {}", "EXPIRE {} 9", "EVAL return(1) 1 {}"])
def test_a_primary_survives_the_comparison_of_its_unreadable_record(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch, level: Level, words: str
) -> None:
    simulation = a_cluster([1, 1, 1], uses_core)
    key = key_of_home(simulation)
    make_unreadable(monkeypatch, store_of(simulation), key.encode())

    replies = sent(simulation, words.format(key), "INCR n", level=level)
    simulation.run_for(1)

    assert (isinstance(replies[0], Exception), replies[1]) == (True, 1)
    assert "disk_damaged" in troubles(simulation)


@pytest.mark.sampled
def test_quorum_read_succeeds_although_one_replica_cannot_read_the_record(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    for damaged in ("d1r2n1", "d1r3n1"):
        simulation = a_cluster([1, 1, 1], uses_core)
        key = key_of_home(simulation)
        sent(simulation, f"SET {key} v", level=Level.DC_QUORUM)
        simulation.run_for(1)
        make_unreadable(monkeypatch, store_of(simulation, damaged), key.encode())
        link = simulation.nodes[HOME].coordinator.roster.peers[damaged].link

        replies = sent(simulation, f"GET {key}", f"SETNX {key} w", level=Level.DC_QUORUM)
        simulation.run_for(1)

        assert (replies, link and link.is_open) == ([b"v", 0], True)


@pytest.mark.parametrize("waits", [0, 1])
@pytest.mark.parametrize(
    "words", ["KEYS *", "RANDOMKEY", "FLUSHDB", "CLUSTER GETKEYSINSLOT {} 9", "DEBUG DIGEST"]
)
def test_key_listing_fails_at_a_damaged_block_and_the_node_goes_on(
    words: str, waits: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(slow_disk, "_WAITS", waits)
    simulation = a_cluster([1], uses_core=True)
    sent(simulation, "SET {b}k v", "SELECT 1", "SET k v")
    simulation.run_for(0.3)
    monkeypatch.setattr(Disk, "chunk", Mock(side_effect=UnreadableError("Corruption")))

    replies = sent(simulation, words.format(store_of(simulation).slot_of(b"b")), "PING")
    simulation.run_for(1)

    assert told(replies) == [DAMAGED, b"PONG"]
    assert "disk_damaged" in troubles(simulation)


def test_peer_frame_that_hits_disk_damage_after_a_fetch_closes_the_connection() -> None:
    store, pipe = Mock(is_congested=False, capabilities=ENGINES["rocksdb"]), Mock()
    store.when_here.return_value = False
    FrameQueue(store, Mock(), pipe, Mock(), Mock(side_effect=UnreadableError), Mock()).take(Gap([b"bad"]))

    store.when_here.call_args.args[1]()

    pipe.close.assert_called_once()
    store.health.on_unreadable.assert_called_once()


def test_disk_damage_while_merging_synced_records_stops_the_node() -> None:
    """A handler's exception only closes its connection, and the sync would wait for ever."""
    simulation = a_cluster([1, 1], uses_core=True)
    coordinator = simulation.nodes[HOME].coordinator
    link = coordinator.roster.peers["d1r2n1"].link
    assert link is not None
    link.fetch([b"k"], Mock(side_effect=UnreadableError("Corruption")))

    with pytest.raises(UnreadableError) as raised:
        simulation.run_for(1)

    assert "commit" in [entry.name for entry in raised.traceback]


@pytest.mark.parametrize(
    "words", ["LPOP {0}list 15", "SMOVE {0}small {0}set new", "MSETNX {0}ok 1 {0}list 2"]
)
def test_a_write_that_damage_interrupts_is_neither_stored_nor_sent(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch, words: str
) -> None:
    simulation = a_cluster([1, 1, 1], uses_core)
    tag, many = "{" + key_of_home(simulation) + "}", " ".join(map(str, range(300)))
    fill = f"RPUSH {tag}list {many}", f"SADD {tag}set {many}", f"SADD {tag}small new"
    sent(simulation, *fill, level=Level.DC_QUORUM)
    simulation.run_for(1)
    store, get = store_of(simulation), Area.get
    keys = [f"{tag}{name}".encode() for name in ("list", "set", "small", "ok")]
    others = [node.coordinator.replica for name, node in simulation.nodes.items() if name != HOME]
    digests = [replica.digest_of(keys) for replica in others]

    def get_or_fail(area: Area, key: bytes) -> bytes | None:
        if area.disk is store.disk and key[:1] == b"B" and (len(area.pending) > 10 or "SMOVE" in words):
            raise store.disk.unreadable(key, OSError("Corruption"))
        return get(area, key)

    monkeypatch.setattr(Area, "get", get_or_fail)
    monkeypatch.setattr(slow_disk, "_FAILS", "SMOVE" in words)  # or a thread would bring the member
    if "MSET" in words:
        make_unreadable(monkeypatch, store, keys[0])
    stored = store.disk.chunk(b"B", b"S", 1000)  # bodies and headers
    sent(simulation, words.format(tag))
    with pytest.raises(UnreadableError):
        simulation.run_for(1)

    assert store.disk.chunk(b"B", b"S", 1000) == stored
    assert [replica.digest_of(keys) for replica in others] == digests


def test_replica_stops_if_disk_damage_prevents_merging_a_write(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise it would get the hint again and again, and acknowledge nothing behind it."""
    simulation = a_cluster([1, 1, 1], uses_core)
    key, replica = key_of_home(simulation), store_of(simulation, "d1r2n1")
    make_unreadable(monkeypatch, replica, key.encode())

    sent(simulation, f"SET {key} v")
    with pytest.raises(UnreadableError):
        simulation.run_for(1)

    assert replica.disk.abandoned is not None


def test_expiry_continues_past_a_damaged_block_of_the_expiry_index(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = a_cluster([1], uses_core=True)
    sent(simulation, "SET early v PX 500", "SET late v PX 2000")
    simulation.run_for(0.3)
    store, chunk = store_of(simulation), Disk.chunk
    ((damaged, _),) = store.disk.chunk(b"E", b"F", 1)[0]

    def fail(disk: Disk, lower: bytes, upper: bytes, *more: Any, **options: Any) -> Any:
        if lower <= damaged < upper:
            raise UnreadableError("Corruption")
        return chunk(disk, lower, upper, *more, **options)

    monkeypatch.setattr(Disk, "chunk", fail)
    simulation.run_for(3)

    assert (len(store.expiry_index), troubles(simulation)) == (1, {"disk_damaged"})


def test_a_node_whose_compaction_meets_damage_stops_writing() -> None:
    simulation = a_cluster([1], uses_core=True)
    disk = store_of(simulation).disk
    disk.error = "Corruption: block checksum mismatch"

    simulation.run_for(3)
    replies = sent(simulation, "SET k v", "GET k")
    simulation.run_for(1)

    assert (disk.reopened, "MISCONF" in str(replies[0]), replies[1]) == (0, True, None)
    assert troubles(simulation) >= {"disk_damaged", "storage_fails"}


@pytest.mark.sampled
@pytest.mark.parametrize("damaged", [0, 1], ids=["asking", "answering"])
@pytest.mark.parametrize("work", ["repair", "sync"])
def test_replica_comparison_is_aborted_when_it_hits_disk_damage_after_a_fetch(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch, work: str, damaged: int
) -> None:
    monkeypatch.setattr(slow_disk, "_WAITS", 1)
    monkeypatch.setattr(Verifier, "step", lambda verifier, now_s: None)
    simulation = a_cluster([1, 1], uses_core)
    sent(simulation, *[f"SET {{t}}{number} v" for number in range(5)], level=Level.DC_QUORUM)
    simulation.run_for(1)
    here, there = (node.coordinator for node in simulation.nodes.values())
    slot, peer = here.store.slot_of(b"{t}"), here.roster.peers[there.node.name]
    here.store.forget(slot, b"{t}0")
    disk, failures = store_of(simulation, [*simulation.nodes][damaged]).disk, []

    def fail_once(*range_: Any, **options: Any) -> Any:
        monkeypatch.delattr(disk, "chunk")
        failures.append(range_)
        raise UnreadableError("Corruption")

    disk.chunk = fail_once  # type: ignore[method-assign]
    if (work, damaged) == ("sync", 0):  # it could never finish, so the node ends
        here.cluster.syncs.copy_again(peer, [slot])
        with pytest.raises(UnreadableError):
            simulation.run_for(5)
        return
    for _ in range(2):
        if work == "repair":
            here.repair.hurry(peer)
        else:
            here.cluster.syncs.copy_again(peer, [slot])
        simulation.run_for(5)

    assert (len(failures), b"{t}0" in here.store.records[slot]) == (1, True)
