"""A node on RocksDB serves others while a client waits for its records and elements."""

from typing import Any

import pytest

from tests.rocks import counted
from tests.unit.storage.slow_disk.subject import HOME, READ_S, a_cluster, fill_large, sent, store_of
from trio_dynomite.data.sequence import ListBody
from trio_dynomite.model import Level
from trio_dynomite.storage.rocksdb.fetching import Batch
from trio_dynomite.storage.rocksdb.records import Book
from trio_dynomite.testing import slow_disk
from trio_dynomite.testing.connection import Connection


def test_pipeline_on_uncached_keys_waits_for_one_disk_read_while_others_are_served(uses_core: bool) -> None:
    simulation = a_cluster([1], uses_core)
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
def test_prefetched_record_is_discarded_if_a_write_came_during_the_read(
    uses_core: bool, words: str, expected: Any
) -> None:
    simulation = a_cluster([1], uses_core)
    simulation.ask(HOME, Level.DC_ONE, b"SET", b"k", b"old")
    store_of(simulation)._book.forget()
    replies = sent(simulation, "GET k")
    simulation.run_for(READ_S / 5)

    simulation.ask(HOME, Level.DC_ONE, *words.encode().split())  # without a session, it reads in its turn
    store_of(simulation)._book.cache.clear()
    simulation.run_for(2 * READ_S)

    assert replies == [expected]


def test_key_named_twice_is_not_prefetched_once_it_is_in_memory(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The fetch would not notice a write to the record in memory."""
    simulation = a_cluster([1], uses_core)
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


@pytest.mark.parametrize(
    ("small", "size", "fetched"),
    [(0, 100, [100, 100]), (0, 30_000, [34, 34]), (0, 300_000, [16, 3]), (16, 300_000, [64, 64])],
)
def test_only_the_first_of_many_large_records_are_prefetched(
    uses_core: bool, small: int, size: int, fetched: list[int]
) -> None:
    simulation, keys = a_cluster([1], uses_core), [b"%d" % number for number in range(100)]
    for key in keys:
        simulation.ask(HOME, Level.DC_ONE, b"SET", key, b"x" * (size if int(key) >= small else 1))
    store, seen = store_of(simulation), []

    for _ in fetched:
        store._book.forget()
        store.fetcher.fetched = 0
        assert not store.when_here(keys, lambda: seen.append(store.fetcher.fetched))
        store.commit()
        simulation.run_for(100 * READ_S)

    assert seen == fetched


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


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("racks", [[1], [1, 1, 1]], ids=["alone", "replicated"])
@pytest.mark.parametrize("form", ["singly", "pipeline", "transaction", "numbered"])
def test_elements_named_in_commands_are_prefetched_off_the_event_loop(
    uses_core: bool, waited_for: list[bytes], racks: list[int], form: str
) -> None:
    simulation, select = a_cluster(racks, uses_core), f"SELECT {int(form == 'numbered')}"
    primary = simulation.nodes[HOME].coordinator.table.of_key(b"{t}").primary_name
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
def test_prefetched_hash_field_is_discarded_if_a_write_came_during_the_read(
    uses_core: bool, words: str, expected: Any
) -> None:
    simulation = a_cluster([1], uses_core)
    fill_large(simulation)
    replies = sent(simulation, "HGET {t}h 1")
    simulation.run_for(1.2 * READ_S)

    simulation.ask(HOME, Level.DC_ONE, *words.encode().split())
    store_of(simulation).disk.recent.clear()
    simulation.run_for(2 * READ_S)

    assert replies == [expected]


def test_a_pipeline_on_many_large_hashes_reads_each_key_once(uses_core: bool) -> None:
    simulation, keys = a_cluster([1], uses_core), [f"h{number}" for number in range(200)]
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
def test_disk_reads_of_many_clients_are_batched_unless_reads_are_slow(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch, read_s: float, clients: int, most: int
) -> None:
    simulation, sizes, read = a_cluster([1], uses_core), list[int](), slow_disk.SlowDisk.read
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


def test_concurrent_lpops_wait_for_the_disk_together_while_others_are_served(
    uses_core: bool, waited_for: list[bytes]
) -> None:
    simulation = a_cluster([1], uses_core)
    fill_large(simulation)
    waited_for.clear()

    popped = [sent(simulation, "LPOP {t}l") for _ in range(20)]
    simulation.run_for(1.5 * READ_S)
    other = sent(simulation, "LLEN {t}l")
    simulation.run_for(READ_S / 4)
    assert other == [200]

    simulation.run_for(READ_S)
    assert (sorted([int(one) for (one,) in popped]), waited_for) == ([*range(20)], [])


def test_pops_that_wait_together_fetch_few_long_jobs(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation, job = a_cluster([1], uses_core), "j" * (1 << 20)
    sent(simulation, *[f"RPUSH q {job}"] * 40)
    simulation.run_for(2)
    monkeypatch.setattr(slow_disk, "_AT_HAND", 0)

    popped = [sent(simulation, "LPOP q") for _ in range(40)]
    simulation.run_for(READ_S / 2)
    assert 10 < len(store_of(simulation).fetcher.wanted) < 20

    simulation.run_for(2)
    assert popped == [[job.encode()]] * 40


def test_a_queue_of_long_jobs_is_not_read_whole_when_it_gets_short(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation, job = a_cluster([1], uses_core), "j" * (1 << 20)
    sent(simulation, *["RPUSH q short"] * 200, *[f"RPUSH q {job}"] * 30)
    simulation.run_for(2)
    monkeypatch.setattr(ListBody, "on", lambda body, containers: pytest.fail("it was copied"))

    replies = sent(simulation, "LTRIM q 200 -1", "LLEN q")
    simulation.run_for(2)

    assert replies == [b"OK", 30]


def test_a_malformed_request_does_not_stop_the_fetching_for_others(
    uses_core: bool, waited_for: list[bytes]
) -> None:
    simulation = a_cluster([1], uses_core)
    fill_large(simulation)
    waited_for.clear()

    replies = sent(simulation, "LRANGE {t}l a b", "LPOP {t}l -1", "HGET {t}l 1", "LPOP {t}h", "HGET {t}h 1")
    simulation.run_for(1)

    assert (len(replies), replies[-1], waited_for) == (5, b"1", [])


def test_connection_stops_reading_while_the_rest_of_a_long_pipeline_waits(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The end of the connection would drop it. Commands run 64 at a time."""
    simulation, held = a_cluster([1, 1], uses_core), [False]
    monkeypatch.setattr(Connection, "hold", lambda connection, is_held: held.append(is_held))

    replies = sent(simulation, *["PING"] * 63, "FLUSHALL", "SET k v")
    simulation.run_for(1)

    assert (held[1], replies[63:]) == (True, [b"OK", b"OK"])


@pytest.mark.parametrize("first", ["PING", "SELECT 1"])
@pytest.mark.parametrize("key", ["KEYS[1]", "KEYS[1]..''"], ids=["declared", "computed"])
def test_elements_named_in_script_arguments_are_prefetched(
    uses_core: bool, waited_for: list[bytes], first: str, key: str
) -> None:
    simulation = a_cluster([1], uses_core)
    fill_large(simulation, first)
    waited_for.clear()

    connection, replies = Connection.open(simulation.nodes[HOME], Level.DC_ONE), list[Any]()
    for words in (first, f"EVAL return(redis.call('HGET',{key},ARGV[2])) 1 {{t}}h none 7"):
        connection.send([words.encode().split()], [replies.append])
        simulation.run_for(1)

    assert (replies[1:], waited_for) == ([b"7"], [])


FINDING = {
    "EVAL return{redis.call('INCR',KEYS[1]),redis.call('GET','{t}w1'),redis.call('HGET','{t}h',7)} 1 {t}n": [
        *(1, b"8", b"7")
    ],
    "EVAL return{redis.call('INCR',KEYS[1]),redis.call('HGET',KEYS[2],redis.call('LPOP',KEYS[3]))}"
    " 3 {t}n {t}h {t}l": [1, b"0"],
    "EVAL return(redis.call('SORT',KEYS[1],'BY','{t}w*')) 1 {t}ids": [b"2", b"1"],
    "SORT {t}ids BY {t}w* LIMIT 0 1 GET {t}v*": [b"b"],
}


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("words", FINDING, ids=["keys", "elements", "inner", "sort"])
@pytest.mark.parametrize("is_primary", [True, False], ids=["here", "forwarded"])
def test_request_that_finds_its_keys_at_run_time_waits_for_the_disk_in_order(
    uses_core: bool, waited_for: list[bytes], monkeypatch: pytest.MonkeyPatch, words: str, is_primary: bool
) -> None:
    simulation = a_cluster([1] if is_primary else [1, 1], uses_core)
    fill_large(simulation, "MSET {t}w1 8 {t}w2 3 {t}v2 b", "RPUSH {t}ids 1 2")
    (primary,) = [
        name for name, node in simulation.nodes.items() if node.coordinator.table.of_key(b"t").is_primary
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


def test_one_wait_slows_only_a_few_scripts_unless_they_lack_something(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    simulation = a_cluster([1], uses_core=True)
    store, script = store_of(simulation), "EVAL return(redis.call('INCR','n')) 0"

    def run(times: int) -> None:
        sent(simulation, *[script] * times)
        simulation.run_for(1)

    def warn() -> None:
        store._book.forget()
        monkeypatch.setattr(slow_disk, "_WAITS", 1)
        run(1)
        monkeypatch.setattr(slow_disk, "_WAITS", 0)
        assert store.fetcher.careful

    warn()
    run(20)
    assert not store.fetcher.careful

    warn()
    store._book.forget()
    run(20)
    assert store.fetcher.careful


def test_script_reads_the_disk_synchronously_before_its_prefetch_would_time_out(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    simulation = a_cluster([1], uses_core=True)
    fill_large(simulation)
    monkeypatch.setattr(slow_disk, "_READS_S", [5])
    store_of(simulation).fetcher.careful = 1

    replies = sent(simulation, "EVAL return(redis.call('LPOP','{t}l')) 0")
    simulation.run_for(10)

    assert (replies, simulation.ask(HOME, Level.DC_ONE, b"LLEN", b"{t}l")) == ([b"0"], b":199\r\n")


def test_long_running_script_is_not_restarted_to_prefetch_its_data(monkeypatch: pytest.MonkeyPatch) -> None:
    simulation = a_cluster([1], uses_core=True)
    fill_large(simulation)
    monkeypatch.setattr(slow_disk, "_READS_S", [5])
    store_of(simulation).fetcher.careful = 1
    coordinator, spent_s = simulation.nodes[HOME].coordinator, iter(range(1000))
    coordinator.read_mono_s = lambda: coordinator.turn.mono_s + next(spent_s) / 10

    replies = sent(simulation, "EVAL return(redis.call('LPOP','{t}l')) 0")
    simulation.run_for(0.1)

    assert replies == [b"0"]


def test_script_waiting_for_the_disk_does_not_time_out_while_the_node_is_busy(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    simulation = a_cluster([1], uses_core=True)
    fill_large(simulation)
    monkeypatch.setattr(slow_disk, "_READS_S", [0.2])
    store_of(simulation).fetcher.careful = 1
    node = simulation.nodes[HOME]
    long_s = 2 * node.coordinator.deadlines.request_timeout_s

    replies = sent(simulation, "EVAL return(redis.call('LPOP','{t}l')) 0")
    simulation.run_for(0.1)
    node.coordinator.roster.busy.say_busy(node.coordinator.turn.mono_s + long_s)
    node.keep_busy(long_s)
    simulation.run_for(2 * long_s)

    assert replies == [b"0"]


def test_commands_that_cannot_be_prefetched_run_one_per_event_loop_iteration(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation = a_cluster([1], uses_core)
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
