"""A node on RocksDB serves others while a client waits for the disk, with the native core and without."""

from collections.abc import Iterable, Iterator
from math import inf
from typing import Any
from unittest.mock import Mock

import pytest

from tests.rocks import counted
from trio_dynomite.cluster.peers.frame_queue import FrameQueue
from trio_dynomite.commands.table import ROWS
from trio_dynomite.commands.uses import USES
from trio_dynomite.config.settings import Repair
from trio_dynomite.errors import UnreadableError
from trio_dynomite.model import ENGINES, Level
from trio_dynomite.protocol.messages import Gap
from trio_dynomite.storage.rocksdb import sequence
from trio_dynomite.storage.rocksdb.disk import Area, Disk, Range
from trio_dynomite.storage.rocksdb.fetching import Batch, Fetcher
from trio_dynomite.storage.rocksdb.records import RECORDS, Book
from trio_dynomite.storage.rocksdb.shelf import BODIES
from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.storage.verify import Verifier
from trio_dynomite.testing import slow_disk
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

HOME, READ_S = "d1r1n1", 0.05
DAMAGED = "cannot read some keys from its disk"


@pytest.fixture(params=[True, False], ids=["core", "python"])
def has_core(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> bool:
    for name, value in {"_CACHES": [1 << 20], "_READS_S": [READ_S], "_AT_HAND": 0, "_FAILS": 0}.items():
        monkeypatch.setattr(slow_disk, name, value)
    monkeypatch.setattr(slow_disk, "_CONGESTS", 0)
    return bool(request.param)


def a_cluster(racks: list[int], has_core: bool) -> Simulation:
    simulation = Simulation(layout(racks, repair=Repair(interval=0)), seed=1)
    for node in simulation.nodes.values():
        node.has_core = has_core
    simulation.give_slow_disks()
    simulation.start()
    return simulation


def store_of(simulation: Simulation, name: str = HOME) -> RocksStore:
    store = simulation.nodes[name].engine.store
    assert isinstance(store, RocksStore)
    return store


def sent(simulation: Simulation, *requests: str, level: Level = Level.DC_ONE) -> list[Any]:
    """The list that gets the replies to one pipeline."""
    replies: list[Any] = []
    connection = Connection.open(simulation.nodes[HOME], level)
    connection.send([request.encode().split() for request in requests], [replies.append] * len(requests))
    return replies


def test_a_pipeline_waits_once_and_in_order_while_others_are_served(has_core: bool) -> None:
    simulation = a_cluster([1], has_core)
    sent(simulation, "MSET a 1 b 2 hot 3", "HSET h f 4")
    simulation.run_for(0.2)
    store_of(simulation)._book.forget()
    sent(simulation, "GET hot")
    simulation.run_for(0.2)

    cold = sent(simulation, "GET a", "INCR hot", "INCR b", "HGET h f", "GET hot")
    other = sent(simulation, "GET hot", "PING")
    simulation.run_for(READ_S / 2)
    assert (cold, other) == ([], [b"3", b"PONG"])

    simulation.run_for(READ_S)
    assert cold == [b"1", 4, 3, b"4", b"4"]


@pytest.mark.parametrize(("words", "expected"), [("SET k new", b"new"), ("DEL k", None), ("FLUSHALL", None)])
def test_a_read_that_a_write_has_overtaken_is_dropped(has_core: bool, words: str, expected: Any) -> None:
    simulation = a_cluster([1], has_core)
    simulation.ask(HOME, Level.DC_ONE, b"SET", b"k", b"old")
    store_of(simulation)._book.forget()
    replies = sent(simulation, "GET k")
    simulation.run_for(READ_S / 5)

    simulation.ask(HOME, Level.DC_ONE, *words.encode().split())  # without a session, it reads in its turn
    store_of(simulation)._book.cache.clear()
    simulation.run_for(2 * READ_S)

    assert replies == [expected]


def test_a_key_that_is_named_twice_is_not_fetched_once_it_is_here(
    has_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The fetch would not notice a write to the record in memory."""
    simulation = a_cluster([1], has_core)
    simulation.ask(HOME, Level.DC_ONE, b"SET", b"k", b"old")
    store = store_of(simulation)
    store._book.forget()
    monkeypatch.setattr(slow_disk.SlowDisk, "peek", lambda disk, name: (True, store.disk.database.get(name)))
    assert not store.when_here([b"k", b"cold", b"k"], lambda: None)
    store.commit()

    simulation.ask(HOME, Level.DC_ONE, b"SET", b"k", b"new")
    store._book.cache.clear()
    simulation.run_for(2 * READ_S)

    assert simulation.ask(HOME, Level.DC_ONE, b"GET", b"k") == b"$3\r\nnew\r\n"


@pytest.fixture
def waited_for(monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    """The keys of bodies that a turn has read before a thread did."""
    waited: list[bytes] = []
    cached: set[tuple[Disk, bytes]] = set()
    arrived, get, pairs = Fetcher.arrived, Area.get, Disk.pairs

    def note_batch(fetcher: Fetcher, batch: Batch, *rest: Any) -> Any:
        cached.update([(fetcher.disk, name) for name in batch.names])
        return arrived(fetcher, batch, *rest)

    def peek(disk: slow_disk.SlowDisk, name: bytes) -> tuple[bool, bytes | None]:
        assert disk._rocks is not None
        if (disk._rocks.disk, name) not in cached or name[:1] != BODIES:
            return True, None
        data = disk._rocks.disk.database.get(name)
        return data is not None, data

    def note_key(area: Area, key: bytes) -> bytes | None:
        if key[:1] == BODIES and key not in area.pending and (area.disk, key) not in cached:
            waited.append(key)
        return get(area, key)

    def note_range(disk: Disk, lower: bytes, *rest: Any, **options: Any) -> Any:
        found = pairs(disk, lower, *rest, **options)
        waited.extend([key for key, _ in found if key[:1] == BODIES and (disk, key) not in cached])
        return found

    monkeypatch.setattr(sequence, "_NEAR_BYTES", 0)  # here, each key has a block of its own
    monkeypatch.setattr(Verifier, "step", lambda verifier, now_s: None)
    monkeypatch.setattr(Fetcher, "arrived", note_batch)
    monkeypatch.setattr(slow_disk.SlowDisk, "peek", peek)
    monkeypatch.setattr(Area, "get", note_key)
    monkeypatch.setattr(Disk, "pairs", note_range)
    return waited


def fill_large(simulation: Simulation, *first: str) -> None:
    numbers = [str(number) for number in range(200)]
    singles, pairs = " ".join(numbers), " ".join([f"{number} {number}" for number in numbers])
    sets = [f"SADD {{t}}s {singles}", f"SADD {{t}}s2 {singles}", f"ZADD {{t}}z {pairs}"]
    sent(simulation, *first, f"HSET {{t}}h {pairs}", f"RPUSH {{t}}l {singles}", *sets, level=Level.DC_QUORUM)
    simulation.run_for(1)
    for name in simulation.nodes:
        store_of(simulation, name)._book.forget()


ON_ELEMENTS: dict[str, Any] = {
    "HGET {t}h 1": b"1",
    "HMGET {t}h 2 new": [b"2", None],
    "HSET {t}h 3 x more y": 1,
    "HSETEX {t}h FIELDS 2 4 x other y": 1,
    "HINCRBY {t}h 5 1": 6,
    "HDEL {t}h 6 7": 2,
    "HTTL {t}h FIELDS 1 8": [-1],
    "SADD {t}s 1 new": 1,
    "SISMEMBER {t}s 2": 1,
    "SMOVE {t}s {t}s2 3": 1,
    "ZADD {t}z CH 9 1 9 new": 2,
    "ZINCRBY {t}z 1 2": b"3",
    "ZSCORE {t}z 3": b"3",
    "ZREM {t}z 4": 1,
    "LINDEX {t}l -100": b"100",
    "LRANGE {t}l 50 52": [b"50", b"51", b"52"],
    "LPOP {t}l": b"0",
    "RPOP {t}l 2": [b"199", b"198"],
    "BLPOP {t}none {t}l 0": [b"{t}l", b"1"],
    "LMPOP 1 {t}l LEFT COUNT 2": [b"{t}l", [b"2", b"3"]],
    "LMOVE {t}l {t}to RIGHT LEFT": b"197",
    "LTRIM {t}l 3 -4": b"OK",
}


@pytest.mark.parametrize("racks", [[1], [1, 1, 1]], ids=["alone", "replicated"])
@pytest.mark.parametrize("form", ["singly", "pipeline", "transaction", "numbered"])
def test_no_turn_waits_for_named_elements(
    has_core: bool, waited_for: list[bytes], racks: list[int], form: str
) -> None:
    simulation, select = a_cluster(racks, has_core), f"SELECT {int(form == 'numbered')}"
    primary = simulation.nodes[HOME].engine.table.of_key(b"{t}").primary_name
    entrance = next((name for name in simulation.nodes if name != primary), HOME)
    connection = Connection.open(simulation.nodes[entrance], Level.DC_QUORUM)
    fill_large(simulation, select)
    waited_for.clear()
    replies: list[Any] = []

    def send(*requests: str) -> None:
        connection.send([one.encode().split() for one in requests], [replies.append] * len(requests))
        simulation.run_for(0.5 if len(requests) == 1 else 3)

    send(select)
    if form == "singly":
        for request in ON_ELEMENTS:
            send(request)
    else:
        send(*(["MULTI", *ON_ELEMENTS, "EXEC"] if form == "transaction" else ON_ELEMENTS))

    assert (replies[-1] if form == "transaction" else replies[1:]) == [*ON_ELEMENTS.values()]
    assert waited_for == []


@pytest.mark.parametrize(("words", "expected"), [("HSET {t}h 1 new", b"new"), ("HDEL {t}h 1", None)])
def test_a_fetched_cell_that_a_write_has_overtaken_is_dropped(
    has_core: bool, words: str, expected: Any
) -> None:
    simulation = a_cluster([1], has_core)
    fill_large(simulation)
    replies = sent(simulation, "HGET {t}h 1")
    simulation.run_for(1.2 * READ_S)

    simulation.ask(HOME, Level.DC_ONE, *words.encode().split())
    store_of(simulation).disk.recent.clear()
    simulation.run_for(2 * READ_S)

    assert replies == [expected]


def test_a_pipeline_on_many_large_hashes_reads_each_key_once(has_core: bool) -> None:
    simulation, keys = a_cluster([1], has_core), [f"h{number}" for number in range(200)]
    sent(simulation, *[f"HSET {key} long {'v' * 200} short old" for key in keys])
    simulation.run_for(1)
    store = store_of(simulation)
    store._book.forget()
    before = counted(store, ("rocksdb.number.keys.read",))

    replies = [sent(simulation, f"HGET {key} short") for key in keys]
    simulation.run_for(3 * READ_S)

    assert replies == [[b"old"]] * len(keys)
    assert counted(store, ("rocksdb.number.keys.read",)) == before  # lists of keys are counted apart


@pytest.mark.parametrize(("read_s", "clients", "most"), [(0.001, 10, 1), (0.001, 50, 3), (0.02, 50, 1)])
def test_many_clients_share_threads_unless_reads_take_long(
    has_core: bool, monkeypatch: pytest.MonkeyPatch, read_s: float, clients: int, most: int
) -> None:
    simulation, sizes, read = a_cluster([1], has_core), list[int](), slow_disk.SlowDisk.read
    fetcher = store_of(simulation).fetcher
    fetcher._read_s, fetcher._batch_size = read_s, 1

    def note(disk: slow_disk.SlowDisk, batch: Batch) -> None:
        sizes.append(len(batch.names))
        read(disk, batch)

    monkeypatch.setattr(slow_disk.SlowDisk, "read", note)
    for number in range(clients):
        assert not store_of(simulation).when_here([b"%d" % number], lambda: None)
    fetcher.send()

    assert (sum(sizes), max(sizes)) == (clients, most)


@pytest.mark.parametrize(("read_s", "is_wary"), [(0.00001, False), (0.001, True)])
def test_walks_are_read_twice_only_if_fetched_elements_took_long(
    has_core: bool, monkeypatch: pytest.MonkeyPatch, read_s: float, is_wary: bool
) -> None:
    monkeypatch.setattr(slow_disk, "_READS_S", [read_s])
    monkeypatch.setattr(slow_disk, "_WAITS", 0)
    simulation = a_cluster([1], has_core)
    fill_large(simulation)
    store_of(simulation).fetcher.wary = 0

    replies = sent(simulation, "HGET {t}h 1")
    simulation.run_for(READ_S)

    assert (replies, store_of(simulation).is_wary()) == ([b"1"], is_wary)


def test_consumers_of_a_queue_wait_together_while_others_are_served(
    has_core: bool, waited_for: list[bytes]
) -> None:
    simulation = a_cluster([1], has_core)
    fill_large(simulation)
    waited_for.clear()

    popped = [sent(simulation, "LPOP {t}l") for _ in range(20)]
    simulation.run_for(1.5 * READ_S)
    other = sent(simulation, "LLEN {t}l")
    simulation.run_for(READ_S / 4)
    assert other == [200]

    simulation.run_for(READ_S)
    assert (sorted([int(one) for (one,) in popped]), waited_for) == ([*range(20)], [])


def test_a_malformed_request_does_not_stop_the_fetching_for_others(
    has_core: bool, waited_for: list[bytes]
) -> None:
    simulation = a_cluster([1], has_core)
    fill_large(simulation)
    waited_for.clear()

    replies = sent(simulation, "LRANGE {t}l a b", "LPOP {t}l -1", "HGET {t}l 1", "LPOP {t}h", "HGET {t}h 1")
    simulation.run_for(1)

    assert (len(replies), replies[-1], waited_for) == (5, b"1", [])
    assert {name.encode() for name in USES} <= ROWS.keys()


def test_idle_nodes_read_nothing_once_a_wrong_sum_is_corrected(has_core: bool) -> None:
    simulation = Simulation(layout([1, 1], repair=Repair(interval=1)), seed=1)
    for node in simulation.nodes.values():
        node.has_core = has_core
    simulation.give_slow_disks()
    simulation.start()
    sent(simulation, *[f"SET k{number} v" for number in range(500)], level=Level.DC_QUORUM)
    simulation.run_for(3)
    stores = [store_of(simulation, name) for name in simulation.nodes]
    slot = max([stores[0].slot_of(b"k%d" % number) for number in range(500)])
    stores[0].set_counted(slot, (stores[0].sums[slot] + 1, 0))
    simulation.run_for(10)
    assert stores[0].slot_digests([slot]) == stores[1].slot_digests([slot])

    before = [*map(counted, stores)]
    simulation.run_for(30)

    assert [*map(counted, stores)] == before


def test_a_huge_slot_is_repaired_and_copied_with_its_names_in_a_file(
    has_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("trio_dynomite.storage.store.KEYS_A_STEP", 40)
    monkeypatch.setattr("trio_dynomite.cluster.peers.parts._KEYS_A_PART", 50)
    monkeypatch.setattr("trio_dynomite.storage.rocksdb.name_lists._MEMORY_BYTES", 2000)
    simulation, keys = a_cluster([1, 1], has_core), [b"{t}%d" % number for number in range(300)]
    sent(simulation, *[f"SET {key.decode()} v" for key in keys], level=Level.DC_QUORUM)
    simulation.run_for(3)
    here, there = (node.engine for node in simulation.nodes.values())
    slot, peer = here.store.slot_of(keys[0]), here.roster.peers[there.node.name]

    for mend in (here.repair.hurry, lambda peer: here.roster.syncs.copy_again(peer, [slot])):
        for key in keys[::3]:
            here.store.forget(slot, key)
        mend(peer)
        simulation.run_for(5)
        assert set(here.store.records[slot]) == set(keys)


def test_nothing_more_is_read_while_the_rest_of_a_long_pipeline_waits(
    has_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The end of the connection would drop it. Commands run 64 at a time."""
    simulation, held = a_cluster([1, 1], has_core), [False]
    monkeypatch.setattr(Connection, "hold", lambda connection, is_held: held.append(is_held))

    replies = sent(simulation, *["PING"] * 63, "FLUSHALL", "SET k v")
    simulation.run_for(1)

    assert (held[1], replies[63:]) == (True, [b"OK", b"OK"])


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


def test_an_unreadable_record_fails_only_its_requests(
    has_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = a_cluster([1], has_core)
    make_unreadable(monkeypatch, store_of(simulation), b"bad")

    replies = sent(simulation, "INCR n", "GET bad", "MGET n bad", "SET bad 1", "INCR n")
    simulation.run_for(1)

    assert told(replies) == [1, DAMAGED, DAMAGED, DAMAGED, 2]
    assert troubles(simulation) == {"disk_damaged"}


def told(replies: list[Any]) -> list[Any]:
    return [DAMAGED if DAMAGED in str(reply) else reply for reply in replies]


@pytest.mark.parametrize("level", [Level.DC_QUORUM, Level.DC_SAFE_QUORUM])
@pytest.mark.parametrize("words", ["GET {}", "SET {} 1", "DEL {}", "EXPIRE {} 9", "EVAL return(1) 1 {}"])
def test_a_primary_survives_the_comparison_of_its_unreadable_record(
    has_core: bool, monkeypatch: pytest.MonkeyPatch, level: Level, words: str
) -> None:
    simulation = a_cluster([1, 1, 1], has_core)
    key = key_of_home(simulation)
    make_unreadable(monkeypatch, store_of(simulation), key.encode())

    replies = sent(simulation, words.format(key), "INCR n", level=level)
    simulation.run_for(1)

    assert (isinstance(replies[0], Exception), replies[1]) == (True, 1)
    assert "disk_damaged" in troubles(simulation)


def test_another_replica_confirms_what_one_cannot_read(
    has_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    for damaged in ("d1r2n1", "d1r3n1"):
        simulation = a_cluster([1, 1, 1], has_core)
        key = key_of_home(simulation)
        sent(simulation, f"SET {key} v", level=Level.DC_QUORUM)
        simulation.run_for(1)
        make_unreadable(monkeypatch, store_of(simulation, damaged), key.encode())
        link = simulation.nodes[HOME].engine.roster.peers[damaged].link

        replies = sent(simulation, f"GET {key}", f"SETNX {key} w", level=Level.DC_QUORUM)
        simulation.run_for(1)

        assert (replies, link and link.is_open) == ([b"v", 0], True)


def key_of_home(simulation: Simulation) -> str:
    table = simulation.nodes[HOME].engine.table
    return next(key for key in map("bad{}".format, range(99)) if table.of_key(key.encode()).is_ready)


def troubles(simulation: Simulation) -> set[str]:
    return {one.kind for one in simulation.nodes[HOME].front.troubles.look()}


@pytest.mark.parametrize("waits", [0, 1])
@pytest.mark.parametrize(
    "words", ["KEYS *", "RANDOMKEY", "FLUSHDB", "CLUSTER GETKEYSINSLOT {} 9", "DEBUG DIGEST"]
)
def test_a_listing_that_meets_a_damaged_block_fails(
    words: str, waits: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(slow_disk, "_WAITS", waits)
    simulation = a_cluster([1], has_core=True)
    sent(simulation, "SET {b}k v", "SELECT 1", "SET k v")
    simulation.run_for(0.3)
    monkeypatch.setattr(Disk, "pairs", Mock(side_effect=UnreadableError("Corruption")))

    replies = sent(simulation, words.format(store_of(simulation).slot_of(b"b")), "PING")
    simulation.run_for(1)

    assert told(replies) == [DAMAGED, b"PONG"]
    assert "disk_damaged" in troubles(simulation)


def test_a_frame_that_fails_after_its_wait_closes_the_connection() -> None:
    store, pipe = Mock(is_congested=False, capabilities=ENGINES["rocksdb"]), Mock()
    store.when_here.return_value = False
    FrameQueue(store, Mock(), pipe, Mock(), Mock(side_effect=UnreadableError), Mock()).take(Gap([b"bad"]))

    store.when_here.call_args.args[1]()

    pipe.close.assert_called_once()
    store.on_unreadable.assert_called_once()


def test_a_sync_that_cannot_merge_its_page_ends_the_node() -> None:
    """A handler's exception only closes its connection, and the sync would wait for ever."""
    simulation = a_cluster([1, 1], has_core=True)
    engine = simulation.nodes[HOME].engine
    link = engine.roster.peers["d1r2n1"].link
    assert link is not None
    link.fetch([b"k"], Mock(side_effect=UnreadableError("Corruption")))

    with pytest.raises(UnreadableError) as raised:
        simulation.run_for(1)

    assert "commit" in [entry.name for entry in raised.traceback]


@pytest.mark.parametrize(
    "words", ["LPOP {0}list 150", "SMOVE {0}small {0}set new", "MSETNX {0}ok 1 {0}list 2"]
)
def test_a_write_that_damage_interrupts_is_neither_stored_nor_sent(
    has_core: bool, monkeypatch: pytest.MonkeyPatch, words: str
) -> None:
    simulation = a_cluster([1, 1, 1], has_core)
    tag, many = "{" + key_of_home(simulation) + "}", " ".join(map(str, range(300)))
    fill = f"RPUSH {tag}list {many}", f"SADD {tag}set {many}", f"SADD {tag}small new"
    sent(simulation, *fill, level=Level.DC_QUORUM)
    simulation.run_for(1)
    store, get = store_of(simulation), Area.get
    keys = [f"{tag}{name}".encode() for name in ("list", "set", "small", "ok")]
    others = [node.engine.replica for name, node in simulation.nodes.items() if name != HOME]
    digests = [replica.digest_of(keys) for replica in others]

    def get_or_fail(area: Area, key: bytes) -> bytes | None:
        if area.disk is store.disk and key[:1] == b"B" and (len(area.pending) > 100 or "SMOVE" in words):
            raise store.disk.unreadable(key, OSError("Corruption"))
        return get(area, key)

    monkeypatch.setattr(Area, "get", get_or_fail)
    monkeypatch.setattr(slow_disk, "_FAILS", "SMOVE" in words)  # or a thread would bring the member
    if "MSET" in words:
        make_unreadable(monkeypatch, store, keys[0])
    stored = store.disk.pairs(b"B", b"S", 1000)  # bodies and headers
    sent(simulation, words.format(tag))
    with pytest.raises(UnreadableError):
        simulation.run_for(1)

    assert store.disk.pairs(b"B", b"S", 1000) == stored
    assert [replica.digest_of(keys) for replica in others] == digests


def test_a_replica_that_cannot_merge_a_write_ends(has_core: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise it would get the hint again and again, and acknowledge nothing behind it."""
    simulation = a_cluster([1, 1, 1], has_core)
    key, replica = key_of_home(simulation), store_of(simulation, "d1r2n1")
    make_unreadable(monkeypatch, replica, key.encode())

    sent(simulation, f"SET {key} v")
    with pytest.raises(UnreadableError):
        simulation.run_for(1)

    assert replica.disk.abandoned is not None


def test_expiry_goes_on_behind_a_damaged_block_of_the_calendar(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = a_cluster([1], has_core=True)
    sent(simulation, "SET early v PX 500", "SET late v PX 2000")
    simulation.run_for(0.3)
    store, pairs = store_of(simulation), Disk.pairs
    ((damaged, _),) = store.disk.pairs(b"E", b"F", 1)

    def fail(disk: Disk, lower: bytes, upper: bytes, *more: Any, **options: Any) -> Any:
        if lower <= damaged < upper:
            raise UnreadableError("Corruption")
        return pairs(disk, lower, upper, *more, **options)

    monkeypatch.setattr(Disk, "pairs", fail)
    simulation.run_for(3)

    assert (len(store.expiry_index), troubles(simulation)) == (1, {"disk_damaged"})


def test_a_node_whose_compaction_meets_damage_stops_writing() -> None:
    simulation = a_cluster([1], has_core=True)
    disk = store_of(simulation).disk
    disk.error = "Corruption: block checksum mismatch"

    simulation.run_for(3)
    replies = sent(simulation, "SET k v", "GET k")
    simulation.run_for(1)

    assert (disk.reopened, "MISCONF" in str(replies[0]), replies[1]) == (0, True, None)
    assert troubles(simulation) >= {"disk_damaged", "storage_fails"}


def test_a_stall_delays_writes_but_neither_reads_nor_heartbeats(
    has_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = a_cluster([1, 1, 1], has_core)
    keys = [f"k{number}" for number in range(9)]
    sent(simulation, *[f"SET {key} old" for key in keys], level=Level.DC_QUORUM)
    simulation.run_for(0.5)
    store, route_of = store_of(simulation), simulation.nodes[HOME].engine.table.of_key
    own = next(key for key in keys if route_of(key.encode()).is_primary)
    foreign = next(key for key in keys if not route_of(key.encode()).is_primary)
    stalled, notes = {store.disk}, len(simulation.notes)
    monkeypatch.setattr(Disk, "stall_s", lambda disk: inf if disk in stalled else 0.0)
    sent(simulation, f"SET {own} last")
    simulation.run_for(0.1)
    commits = store.disk.commits

    written = sent(simulation, f"SET {own} new")
    simulation.ask(route_of(foreign.encode()).primary_name, Level.DC_QUORUM, b"SET", foreign.encode(), b"new")
    simulation.run_for(3 * simulation.settings.timeouts.down_after)
    read = sent(simulation, f"GET {own}")
    simulation.run_for(0.01)
    assert (written, read, store.disk.commits) == ([], [b"last"], commits)
    assert simulation.notes[notes:] == []

    stalled.clear()
    simulation.run_for(0.2)
    assert written == [b"OK"]
    assert simulation.ask(HOME, Level.DC_ONE, b"GET", foreign.encode()) == b"$3\r\nnew\r\n"


def test_writes_go_on_at_the_rate_that_rocksdb_allows(
    has_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = a_cluster([1], has_core)
    monkeypatch.setattr(Disk, "stall_s", lambda disk: 0.3)
    sent(simulation, "INCR k")
    simulation.run_for(0.1)

    for expected in (2, 3):
        replies = sent(simulation, "INCR k")
        simulation.run_for(0.1)
        assert replies == []
        simulation.run_for(0.27)
        assert replies == [expected]


@pytest.fixture
def unread(monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    """The keys that a walk has found before they were read ahead. Every step of that waits."""
    found: list[bytes] = []
    cached: set[tuple[Disk, bytes]] = set()
    read_ahead, pairs = Disk.read_ahead, Disk.pairs

    def note_ahead(disk: Disk, ranges: Iterable[Range], room: int) -> Iterator[None]:
        for one in ranges:
            yield from read_ahead(disk, [one], room)
            cached.update([(disk, key) for key, _ in pairs(disk, *one[:3], reverse=one.reverse)])

    def note_walk(disk: Disk, *range_: Any, **options: Any) -> Any:
        walked = pairs(disk, *range_, **options)
        found.extend([key for key, _ in walked if key[:1] in (BODIES, RECORDS) and (disk, key) not in cached])
        return walked

    monkeypatch.setattr(slow_disk, "_WAITS", 1)
    monkeypatch.setattr(Verifier, "step", lambda verifier, now_s: None)
    monkeypatch.setattr(Disk, "read_ahead", note_ahead)
    monkeypatch.setattr(Disk, "pairs", note_walk)
    return found


@pytest.mark.parametrize("words", ["KEYS k*", "SCAN 0 COUNT 1000", "RANDOMKEY", "FLUSHDB"])
def test_a_listing_reads_ahead_while_others_are_served(
    has_core: bool, unread: list[bytes], words: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(slow_disk, "_TURN_S", 0.005)
    monkeypatch.setattr("trio_dynomite.coordinator.all_keys.survey._LISTED_A_TURN", 1)
    simulation, keys = a_cluster([1], has_core), {b"k%d" % number for number in range(100)}
    sent(simulation, *[f"SET {key.decode()} v" for key in keys], "SELECT 1", "SET other v")
    simulation.run_for(1)

    listed, other = sent(simulation, words), sent(simulation, "GET k1")
    simulation.run_for(0.004)
    assert (listed, other) == ([], [b"v"])

    simulation.run_for(10)
    (reply,) = listed
    if isinstance(reply, list):
        assert set(reply[1] if words.startswith("SCAN") else reply) == keys
    else:
        assert reply in {*keys, b"OK"}
    assert unread == []


ON_RANGES: dict[str, Any] = {
    "HGETALL {t}h": 400,
    "HSCAN {t}h2 140000000000000 COUNT 5 NOVALUES": 2,
    "SMEMBERS {t}s": 200,
    "SSCAN {t}s2 0": 2,
    "ZRANGE {t}z 0 2": 3,
    "ZRANGE {t}z 100 101": 2,
    "ZREVRANGE {t}z2 0 3": 4,
    "ZRANGEBYSCORE {t}z3 (50 inf LIMIT 0 5": 5,
    "XRANGE {t}x 20 + COUNT 70": 70,
    "XREVRANGE {t}x2 150 - COUNT 6": 6,
    "LRANGE {t}l 10 -10": 181,
}
"""With the lengths of their replies."""


@pytest.mark.parametrize("racks", [[1], [1, 1, 1]], ids=["alone", "replicated"])
@pytest.mark.parametrize("form", ["singly", "pipeline", "transaction"])
def test_ranges_of_elements_are_read_ahead(
    has_core: bool, unread: list[bytes], monkeypatch: pytest.MonkeyPatch, racks: list[int], form: str
) -> None:
    for name, value in {"order._NEAR": 8, "order._BLOCK_MAX": 8, "sequence._AHEAD_MAX": 100}.items():
        monkeypatch.setattr(f"trio_dynomite.storage.rocksdb.{name}", value)
    simulation, pairs = a_cluster(racks, has_core), " ".join([f"{at} {at}" for at in range(200)])
    streams = [f"XADD {{t}}{key} {at} f v" for key in ("x", "x2") for at in range(1, 200)]
    fill_large(
        simulation, f"HSET {{t}}h2 {pairs}", f"ZADD {{t}}z2 {pairs}", f"ZADD {{t}}z3 {pairs}", *streams
    )
    unread.clear()

    requests = ["MULTI", *ON_RANGES, "EXEC"] if form == "transaction" else [*ON_RANGES]
    replies: list[Any] = []
    for some in [[one] for one in requests] if form == "singly" else [requests]:
        answered = sent(simulation, *some)
        simulation.run_for(1)
        replies += answered

    assert [*map(len, replies[-1] if form == "transaction" else replies)] == [*ON_RANGES.values()]
    assert unread == []


@pytest.mark.parametrize(
    "words",
    [
        *["SINTER {t}s {t}s2", "SINTERCARD 2 {t}s {t}s2", "SDIFF {t}s {t}s2", "SDIFFSTORE {t}d {t}s {t}no"],
        *[
            "ZUNION 2 {t}z {t}s",
            "ZINTERSTORE {t}d 2 {t}z {t}s",
            "ZDIFF 2 {t}z {t}s",
            "ZMPOP 1 {t}z MAX COUNT 9",
        ],
        *[
            "ZRANGESTORE {t}d {t}z 0 50",
            "SORT {t}l",
            "SORT_RO {t}s",
            "SORT {t}z",
            "DUMP {t}h",
            "COPY {t}x {t}d",
        ],
        *["XREAD COUNT 70 STREAMS {t}x 20", "XREADGROUP GROUP g c COUNT 5 STREAMS {t}x >"],
    ],
)
def test_the_sources_of_a_command_are_read_ahead(
    has_core: bool, unread: list[bytes], words: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sequence, "_AHEAD_MAX", 100)
    simulation = a_cluster([1], has_core)
    fill_large(simulation, *[f"XADD {{t}}x {at} f v" for at in range(1, 200)], "XGROUP CREATE {t}x g 100")
    simulation.ask(HOME, Level.DC_ONE, b"XLEN", b"{t}x")  # its groups are read with its record
    unread.clear()

    replies = sent(simulation, words)
    simulation.run_for(1)

    assert ([isinstance(reply, Exception) for reply in replies], unread) == ([False], [])


def test_an_intersection_with_few_members_does_not_walk_a_large_set(
    has_core: bool, unread: list[bytes]
) -> None:
    simulation = a_cluster([1], has_core)
    fill_large(simulation, "SADD {t}few 1 no")
    before = counted(store_of(simulation))

    replies = sent(simulation, "SINTER {t}s {t}few")
    simulation.run_for(1)

    assert replies == [[b"1"]]
    assert counted(store_of(simulation)) - before < 50


@pytest.mark.parametrize(
    "words", ["ZRANGE {t}z 300 310", "ZCOUNT {t}z 50 (400", "ZRANGEBYSCORE {t}z 200 inf LIMIT 20 300"]
)
def test_a_sorted_set_with_blocks_is_read_ahead_in_part(
    has_core: bool, unread: list[bytes], monkeypatch: pytest.MonkeyPatch, words: str
) -> None:
    monkeypatch.setattr("trio_dynomite.storage.rocksdb.order._BLOCK_MAX", 16)
    simulation = a_cluster([1], has_core)
    for first in range(0, 1000, 200):
        sent(simulation, "ZADD {t}z " + " ".join([f"{at} {at}" for at in range(first, first + 200)]))
    simulation.run_for(1)
    simulation.ask(HOME, Level.DC_ONE, b"ZRANK", b"{t}z", b"500")
    unread.clear()
    before = counted(store_of(simulation))

    replies = sent(simulation, words)
    simulation.run_for(1)

    assert (len(replies), unread) == (1, [])
    assert counted(store_of(simulation)) - before < 1100


@pytest.mark.parametrize("first", ["PING", "SELECT 1"])
@pytest.mark.parametrize("key", ["KEYS[1]", "KEYS[1]..''"], ids=["declared", "computed"])
def test_a_script_gets_the_elements_that_its_arguments_name(
    has_core: bool, waited_for: list[bytes], first: str, key: str
) -> None:
    simulation = a_cluster([1], has_core)
    fill_large(simulation, first)
    waited_for.clear()

    connection, replies = Connection.open(simulation.nodes[HOME], Level.DC_ONE), list[Any]()
    for words in (first, f"EVAL return(redis.call('HGET',{key},ARGV[2])) 1 {{t}}h none 7"):
        connection.send([words.encode().split()], [replies.append])
        simulation.run_for(1)

    assert (replies[1:], waited_for) == ([b"7"], [])


def test_draws_and_searches_are_read_ahead(
    has_core: bool, unread: list[bytes], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("trio_dynomite.storage.patches.weight", lambda key, record: 1 << 20)  # reads a sample
    simulation, numbers = a_cluster([1, 1], has_core), " ".join(map(str, range(2000)))
    lists = [f"RPUSH {{t}}l{at} {numbers}" for at in range(4)]
    fill_large(simulation, f"SADD {{t}}many {numbers}", *lists)
    unread.clear()
    draws = ["SPOP {t}many 3", "SRANDMEMBER {t}s2 -3", "HRANDFIELD {t}h 150", "ZRANDMEMBER {t}z -2"]
    searches = ["LPOS {t}l0 100", "LPOS {t}l1 1700 RANK -1", "LREM {t}l2 1 1300", "LINSERT {t}l3 AFTER 70 x"]

    replies = sent(simulation, *draws, *searches)
    simulation.run_for(10)

    assert ([*map(len, replies[:4])], replies[4:], unread) == ([3, 3, 150, 2], [100, 1700, 1, 2001], [])
    before = counted(store_of(simulation))
    sent(simulation, "LREM {t}l0 1 5")
    simulation.run_for(1)
    assert counted(store_of(simulation)) - before < 400, "a match near the end spares the rest"


FINDING = {
    "EVAL return{redis.call('INCR',KEYS[1]),redis.call('GET','{t}w1'),redis.call('HGET','{t}h',7)} 1 {t}n": [
        *(1, b"8", b"7")
    ],
    "EVAL return{redis.call('INCR',KEYS[1]),redis.call('HGET',KEYS[2],redis.call('LPOP',KEYS[3]))}"
    " 3 {t}n {t}h {t}l": [1, b"0"],
    "EVAL return(redis.call('SORT',KEYS[1],'BY','{t}w*')) 1 {t}ids": [b"2", b"1"],
    "SORT {t}ids BY {t}w* LIMIT 0 1 GET {t}v*": [b"b"],
}


@pytest.mark.parametrize("words", FINDING, ids=["keys", "elements", "inner", "sort"])
@pytest.mark.parametrize("is_primary", [True, False], ids=["here", "forwarded"])
def test_a_request_waits_in_order_for_what_it_finds(
    has_core: bool, waited_for: list[bytes], monkeypatch: pytest.MonkeyPatch, words: str, is_primary: bool
) -> None:
    simulation = a_cluster([1] if is_primary else [1, 1], has_core)
    fill_large(simulation, "MSET {t}w1 8 {t}w2 3 {t}v2 b", "RPUSH {t}ids 1 2")
    (primary,) = [
        name for name, node in simulation.nodes.items() if node.engine.table.of_key(b"t").is_primary
    ]
    store, home = store_of(simulation, primary), min(simulation.nodes, key=lambda name: name == primary)
    stored = Book.stored

    def note_record(book: Book, name: bytes) -> bytes | None:
        waited_for.extend([name] if book is store._book and store.fetcher.is_finding() else [])
        return stored(book, name)

    def ask() -> list[Any]:
        replies: list[Any] = []
        requests = [words.encode().split(), b"MSET {t}w1 0 {t}v2 c".split(), b"INCR {t}n".split()]
        Connection.open(simulation.nodes[home], Level.DC_ONE).send(requests, [replies.append] * 3)
        simulation.run_for(1)
        return replies

    monkeypatch.setattr(Book, "stored", note_record)
    waited_for.clear()
    store.fetcher.careful = 2
    assert (ask(), waited_for) == ([FINDING[words], b"OK", 1 + ("INCR" in words)], [])

    store._book.forget()
    store.fetcher.careful = 0
    monkeypatch.setattr(slow_disk, "_WAITS", 1)
    ask()
    assert store.fetcher.careful, "one that waits in its turn warns the next ones"


def test_a_script_reads_in_its_turn_before_it_would_time_out(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = a_cluster([1], has_core=True)
    fill_large(simulation)
    monkeypatch.setattr(slow_disk, "_READS_S", [5])
    store_of(simulation).fetcher.careful = 1

    replies = sent(simulation, "EVAL return(redis.call('LPOP','{t}l')) 0")
    simulation.run_for(10)

    assert (replies, simulation.ask(HOME, Level.DC_ONE, b"LLEN", b"{t}l")) == ([b"0"], b":199\r\n")


def test_a_script_that_has_run_for_long_is_not_repeated(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = a_cluster([1], has_core=True)
    fill_large(simulation)
    monkeypatch.setattr(slow_disk, "_READS_S", [5])
    store_of(simulation).fetcher.careful = 1
    engine, spent_s = simulation.nodes[HOME].engine, iter(range(1000))
    engine.read_mono_s = lambda: engine.turn.mono_s + next(spent_s) / 10

    replies = sent(simulation, "EVAL return(redis.call('LPOP','{t}l')) 0")
    simulation.run_for(0.1)

    assert replies == [b"0"]


def test_a_script_that_waits_for_the_disk_outlasts_a_long_script(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = a_cluster([1], has_core=True)
    fill_large(simulation)
    monkeypatch.setattr(slow_disk, "_READS_S", [0.2])
    store_of(simulation).fetcher.careful = 1
    node = simulation.nodes[HOME]
    long_s = 2 * node.engine.deadlines.request_timeout_s

    replies = sent(simulation, "EVAL return(redis.call('LPOP','{t}l')) 0")
    simulation.run_for(0.1)
    node.engine.roster.say_busy(node.engine.turn.mono_s + long_s)
    node.keep_busy(long_s)
    simulation.run_for(2 * long_s)

    assert replies == [b"0"]


def test_requests_without_a_forecast_take_a_turn_each(
    has_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = a_cluster([1], has_core)
    fill_large(simulation)
    sent(simulation, "ZCARD {t}z")
    simulation.run_for(1)
    monkeypatch.setattr(slow_disk, "_WAITS", 1)
    monkeypatch.setattr(slow_disk, "_TURN_S", 0.01)

    drawn = [sent(simulation, "ZLEXCOUNT {t}z - +") for _ in range(10)]
    simulation.run_for(0.055)
    assert sum(map(len, drawn)) == 5

    simulation.run_for(0.1)
    assert sum(map(len, drawn)) == 10


def test_walks_are_read_once_until_one_waits(has_core: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(slow_disk, "_WAITS", 0)
    monkeypatch.setattr(Verifier, "step", lambda verifier, now_s: None)
    simulation = a_cluster([1], has_core)
    fill_large(simulation)
    store = store_of(simulation)
    store.fetcher.wary = 0

    def passes() -> int:
        before = counted(store)
        sent(simulation, "SMEMBERS {t}s")
        simulation.run_for(1)
        return (counted(store) - before) // 200

    assert passes() == 1
    monkeypatch.setattr(slow_disk, "_WAITS", 1)
    assert (passes(), passes()) == (1, 2)


@pytest.mark.parametrize("work", ["repair", "sync"])
def test_replicas_read_ahead_what_they_compare_and_copy(
    has_core: bool, unread: list[bytes], work: str
) -> None:
    simulation, keys = a_cluster([1, 1], has_core), [b"{%d}%d" % divmod(number, 4) for number in range(100)]
    fill_large(simulation, *[f"SET {key.decode()} v" for key in keys])
    simulation.run_for(2)
    here, there = (node.engine for node in simulation.nodes.values())
    lost, peer = [*keys[::3], b"{t}h"], here.roster.peers[there.node.name]
    slots = sorted({here.store.slot_of(key) for key in lost})
    for key in lost:
        here.store.forget(here.store.slot_of(key), key)
    unread.clear()

    if work == "repair":
        here.repair.hurry(peer)
    else:
        here.roster.syncs.copy_again(peer, slots)
    simulation.run_for(10)

    assert (here.store.slot_digests(slots), unread) == (there.store.slot_digests(slots), [])


def test_tombstones_are_found_by_reading_ahead(has_core: bool, unread: list[bytes]) -> None:
    simulation = Simulation(layout([1, 1], repair=Repair(interval=1, tombstone_grace=1)), seed=1)
    for node in simulation.nodes.values():
        node.has_core = has_core
    simulation.give_slow_disks()
    simulation.start()
    writes = [words for number in range(20) for words in (f"SET k{number} v", f"DEL k{number}")]
    sent(simulation, *writes, level=Level.DC_QUORUM)
    simulation.run_for(1)
    stores = [store_of(simulation, name) for name in simulation.nodes]
    assert [sum(store.dead) for store in stores] == [20, 20]

    simulation.run_for(30)

    assert ([sum(store.dead) for store in stores], unread) == ([0, 0], [])


@pytest.mark.parametrize("damaged", [0, 1], ids=["asking", "answering"])
@pytest.mark.parametrize("work", ["repair", "sync"])
def test_a_comparison_that_meets_damage_after_its_wait_ends(
    has_core: bool, monkeypatch: pytest.MonkeyPatch, work: str, damaged: int
) -> None:
    monkeypatch.setattr(slow_disk, "_WAITS", 1)
    monkeypatch.setattr(Verifier, "step", lambda verifier, now_s: None)
    simulation = a_cluster([1, 1], has_core)
    sent(simulation, *[f"SET {{t}}{number} v" for number in range(5)], level=Level.DC_QUORUM)
    simulation.run_for(1)
    here, there = (node.engine for node in simulation.nodes.values())
    slot, peer = here.store.slot_of(b"{t}"), here.roster.peers[there.node.name]
    here.store.forget(slot, b"{t}0")
    disk, failures = store_of(simulation, [*simulation.nodes][damaged]).disk, []

    def fail_once(*range_: Any, **options: Any) -> Any:
        monkeypatch.delattr(disk, "pairs")
        failures.append(range_)
        raise UnreadableError("Corruption")

    disk.pairs = fail_once  # type: ignore[method-assign]
    if (work, damaged) == ("sync", 0):  # it could never finish, so the node ends
        here.roster.syncs.copy_again(peer, [slot])
        with pytest.raises(UnreadableError):
            simulation.run_for(5)
        return
    for _ in range(2):
        if work == "repair":
            here.repair.hurry(peer)
        else:
            here.roster.syncs.copy_again(peer, [slot])
        simulation.run_for(5)

    assert (len(failures), b"{t}0" in here.store.records[slot]) == (1, True)
