"""A node returns the requests of a pipeline that make too many bytes. Each still runs once, in its order."""

from collections.abc import Iterator
from contextlib import contextmanager
from types import SimpleNamespace
from zlib import crc32

import pytest

from tests.items import SHARDED
from tests.sim.test_storms import FIRST, KIND_SEEDS, check_all
from trio_dynomite.cluster.links.link import Link
from trio_dynomite.coordinator.forwarding import serving
from trio_dynomite.coordinator.locks.txn_coordinator import TxnCoordinator
from trio_dynomite.coordinator.requests import postponed
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.storage.rocksdb.records import Book
from trio_dynomite.testing import slow_disk
from trio_dynomite.testing.sim_client import SimClient
from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.storms.forms import SHORT

pytestmark = pytest.mark.slow
with_and_without_core = pytest.mark.parametrize("uses_core", [True, False])
MB = 1 << 20
SHORT_JOBS = [str(number) for number in range(150)]
LONG_JOBS = [f"{number:04}".ljust(MB // 2, "x") for number in range(40)]
JOBS = SHORT_JOBS + LONG_JOBS


def with_queues(*, uses_core: bool = True, primaries: str = "b1") -> tuple[SimCluster, list[str]]:
    """A cluster with a proxy, and a queue of `JOBS` at each of these primaries."""
    cluster = SimCluster.started(SHARDED, uses_core=uses_core)
    cluster.start_proxies("p1")
    queues = [cluster.key_of(name) for name in primaries.split()]
    for queue in queues:
        cluster.ask("a1", ["RPUSH", queue, *SHORT_JOBS])
        cluster.ask_each("a1", [["RPUSH", queue, job] for job in LONG_JOBS])
    return cluster, queues


@contextmanager
def not_reading(client: SimClient) -> Iterator[None]:
    client._connection.unsent += 1 << 30
    yield
    client._connection.unsent -= 1 << 30


def pop_all(client: SimClient, queue: str, *, before: tuple[str, ...] = ()) -> list:
    return client.send(*before, *[["LPOP", queue]] * len(JOBS))


def requests_in_flight(cluster: SimCluster, node: str) -> int:
    return cluster._node(node).raw.coordinator.load.in_flight


@with_and_without_core
@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
@pytest.mark.parametrize(("node", "before"), [("p1", ()), ("p1", ("SELECT 0",)), ("a1", ())])
@pytest.mark.usefixtures("few_slots")
def test_pops_wait_without_a_deadline_until_their_client_reads(node, before, level, uses_core) -> None:
    cluster, (queue,) = with_queues(uses_core=uses_core)
    client = cluster.connect(node, level)

    replies = pop_all(client, queue, before=before)
    with not_reading(client):
        cluster.wait(10)
        assert cluster.ask("c1", ["LLEN", queue]) >= len(LONG_JOBS) - 10
        assert requests_in_flight(cluster, node) == 0
    cluster.wait(2)

    assert replies[len(before) :] == JOBS
    assert requests_in_flight(cluster, node) == 0


@with_and_without_core
@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
@pytest.mark.usefixtures("few_slots")
def test_replies_keep_their_order_among_those_of_other_shards(level, uses_core) -> None:
    cluster, (first, second) = with_queues(uses_core=uses_core, primaries="b1 c2")
    near, far = cluster.key_of("a1", "n"), cluster.key_of("b1", "f")
    commands, expected = [], []
    for number, job in enumerate(JOBS, 1):
        commands += [["LPOP", first], ["INCR", near], ["LPOP", second], ["INCR", far]]
        expected += [job, number, job, number]
        if level == "DC_ONE":  # the core splits these
            commands += [["MGET", far, near], ["MSET", far, str(number), near, str(number)]]
            expected += [[str(number)] * 2, "OK"]

    assert cluster.connect("a1", level).pipeline(*commands) == expected


@with_and_without_core
@pytest.mark.usefixtures("few_slots")
def test_a_slow_shard_keeps_the_replies_of_another_from_piling_up(uses_core) -> None:
    cluster, (fast,) = with_queues(uses_core=uses_core)
    cluster.ask_each("a1", [["RPUSH", fast, job] for job in LONG_JOBS])
    slow = next(name for name in SHARDED.split() if name not in cluster.replicas("a1", fast))
    commands = [["INCR", cluster.key_of(slow)], *[["LPOP", fast]] * len(JOBS + LONG_JOBS)]
    cluster.delay("p1", slow, 0.3)

    replies = cluster.connect("p1").send(*commands)
    cluster.wait(0.4)
    assert (replies, cluster.ask("c1", ["LLEN", fast]) > 30) == ([], True)
    cluster.wait(2)

    assert replies == [1, *JOBS, *LONG_JOBS]


@with_and_without_core
@pytest.mark.parametrize("after_s", [0.0005, 0.002, 0.004, 0.008])
@pytest.mark.usefixtures("few_slots")
def test_no_job_is_lost_or_repeated_if_the_primary_dies(after_s, uses_core) -> None:
    cluster, (queue,) = with_queues(uses_core=uses_core)
    cluster.after(after_s, lambda: cluster.kill("b1"))

    replies = pop_all(cluster.connect("p1"), queue)
    cluster.wait(10)

    assert replies == JOBS


@with_and_without_core
@pytest.mark.parametrize("after_s", [0, 1])
@pytest.mark.usefixtures("few_slots")
def test_the_writes_of_a_client_that_has_left_still_run(after_s, uses_core) -> None:
    cluster, (queue,) = with_queues(uses_core=uses_core)
    client = cluster.connect("p1")

    pop_all(client, queue)
    with not_reading(client):
        cluster.wait(after_s)
        client.close()
        cluster.wait(2)

    assert cluster.ask("c1", ["LLEN", queue]) == 0
    assert requests_in_flight(cluster, "p1") == 0


@with_and_without_core
@pytest.mark.parametrize("writes", [0, 1])
@pytest.mark.usefixtures("few_slots")
def test_the_split_reads_of_a_client_that_has_left_end(writes, uses_core) -> None:
    cluster = SimCluster.started(SHARDED, uses_core=uses_core)
    cluster.start_proxies("p1")
    keys = [cluster.key_of("b1"), cluster.key_of("b2")]
    cluster.ask_each("a1", [["SET", key, LONG_JOBS[0]] for key in keys])
    client = cluster.connect("p1", "DC_ONE")

    client.send(*[["SET", cluster.key_of("b1", "w"), "1"]] * writes, *[["MGET", *keys]] * 100)
    with not_reading(client):
        cluster.wait(0.5)
        client.close()
        cluster.wait(2)

    assert requests_in_flight(cluster, "p1") == 0


@with_and_without_core
@pytest.mark.parametrize("push", ["RPUSH {} 1", "MULTI; RPUSH {} 1; EXEC"])
@pytest.mark.parametrize("leaves", [False, True])
@pytest.mark.usefixtures("few_slots")
def test_a_postponed_push_is_skipped_behind_a_failed_write(leaves, push, uses_core) -> None:
    cluster, (queue,) = with_queues(uses_core=uses_core)
    client, ids = cluster.connect("p1", "DC_ONE"), f"{{{queue}}}ids"
    jobs = [["SET", f"{{{queue}}}{number}", "job"] for number in range(100)]

    replies = client.send(*[["LPOP", queue]] * (len(SHORT_JOBS) + 10), *jobs, *push.format(ids).split("; "))
    with not_reading(client):
        cluster.wait(0.5)
        cluster.pause("b1")
    if leaves:
        client.close()
    cluster.wait(0.3)
    cluster.kill("b1")
    cluster.wait(10)

    assert leaves or replies[-1].startswith("SKIPPED")
    assert cluster.ask("c1", ["LLEN", ids]) == 0


@pytest.mark.usefixtures("few_slots")
def test_postponed_writes_all_end_after_a_new_ring_has_merged_their_lanes(monkeypatch) -> None:
    monkeypatch.setattr(postponed, "HELD_BYTES", MB // 2)
    monkeypatch.setattr(serving, "_PEER_BYTES", MB // 8)
    cluster, value = SimCluster.started(SHARDED), "v" * (MB // 16)
    cluster.start_proxies("p1")
    keys = [cluster.key_of(name, name) for name in SHARDED.split()]
    cluster.ask_each("a1", [["SET", key, value] for key in keys])
    client = cluster.connect("p1")

    replies = client.send(*[["GETEX", key, "PERSIST"] for key in keys] * 100)
    with not_reading(client):
        cluster.wait(0.5)
        cluster.edit("a1 b1 c1")
        cluster.reload()
        cluster.wait(7)
    cluster.wait(5)

    assert replies == [value] * 600


@pytest.mark.usefixtures("few_slots")
def test_a_node_of_the_last_release_gets_no_write_back() -> None:
    cluster, (queue,) = with_queues()
    cluster._node("a1").raw.coordinator.own.abilities &= ~Ability.POSTPONES
    cluster.wait(1)
    client = cluster.connect("a1")

    replies = pop_all(client, queue)
    with not_reading(client):
        cluster.wait(1)
        assert replies == JOBS


@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
@pytest.mark.parametrize(("node", "before"), [("p1", ()), ("b1", ()), ("b1", ("SELECT 0",))])
@pytest.mark.usefixtures("few_slots")
def test_copies_of_a_long_value_travel_a_few_at_a_time(node, before, level, monkeypatch) -> None:
    cluster = SimCluster.started()
    cluster.start_proxies("p1")
    tag = "{" + cluster.key_of("b1") + "}"
    cluster.ask("b1", ["SET", tag, LONG_JOBS[0]])
    sizes, send_effects = [], Link.send_effects

    def measured(link, batch, body, **options):
        sizes.append(len(body))
        send_effects(link, batch, body, **options)

    monkeypatch.setattr(Link, "send_effects", measured)
    replies = cluster.connect(node, level).pipeline(*before, *[["COPY", tag, f"{tag}2", "REPLACE"]] * 60)

    assert replies[len(before) :] == [1] * 60
    assert MB // 2 < max(sizes) < 8 * MB


@pytest.mark.parametrize(
    ("node", "before", "command", "reply"),
    [
        ("p1", (), "TTL {}", -1),
        ("p1", (), "EXPIRE {} 100", 1),
        pytest.param("b1", (), "EXPIRE {} 100", 1, marks=pytest.mark.thorough),
        pytest.param("b1", ("SELECT 0",), "EXPIRE {} 100", 1, marks=pytest.mark.thorough),
    ],
)
@pytest.mark.usefixtures("few_slots")
def test_long_values_are_loaded_from_the_disk_a_few_at_a_time(
    node, before, command, reply, monkeypatch
) -> None:
    cluster = SimCluster.started(storage="rocksdb", settings={"storage.cache": MB})
    cluster.start_proxies("p1")
    keys, cached, commit = [f"{{{cluster.key_of('b1')}}}{number}" for number in range(200)], [], Book.commit
    cluster.ask_each("b1", [["SET", key, "v" * (MB // 3)] for key in keys])

    def measured(book, **options):
        cached.append(book.cache.used)
        commit(book, **options)

    monkeypatch.setattr(Book, "commit", measured)
    replies = cluster.connect(node).pipeline(*before, *map(command.format, keys))

    assert replies[len(before) :] == [reply] * len(keys)
    assert MB < max(cached) < 40 * MB


@pytest.mark.parametrize(
    "kind",
    [
        "pipelined",
        "proxied",
        *[pytest.param(one, marks=pytest.mark.thorough) for one in ("moving", "spanning")],
    ],
)
def test_every_promise_is_kept_while_all_nodes_return_what_they_may(kind, monkeypatch) -> None:
    take, in_the_way = serving.Serving._take, SimpleNamespace(has_reads_like=lambda group: True)

    def crowded(self, acceptor, group, earlier):
        return take(self, acceptor, group, in_the_way if serving._may_return(acceptor, group) else earlier)

    monkeypatch.setattr(serving.Serving, "_take", crowded)
    monkeypatch.setattr(serving.Served, "is_crowded", True)

    check_all(kind, range(FIRST, FIRST + KIND_SEEDS), SHORT)


@pytest.mark.parametrize(
    "kind", ["proxied", *[pytest.param(one, marks=pytest.mark.thorough) for one in ("moving", "spanning")]]
)
def test_every_promise_is_kept_while_groups_wait_for_each_other(kind, monkeypatch) -> None:
    monkeypatch.setattr(serving, "_PEER_BYTES", 0)

    check_all(kind, range(FIRST, FIRST + KIND_SEEDS), SHORT)


@pytest.mark.parametrize(
    "kind", ["proxied", *[pytest.param(one, marks=pytest.mark.thorough) for one in ("moving", "pipelined")]]
)
def test_every_promise_is_kept_while_groups_overtake_each_other(kind, monkeypatch) -> None:
    monkeypatch.setattr(serving.Serving, "_has_room", lambda self, acceptor: not acceptor.under_way)
    monkeypatch.setattr(serving, "expected_bytes", lambda some, held: crc32(b"".join(some[0])) % 2 * 9 * MB)

    check_all(kind, range(FIRST, FIRST + KIND_SEEDS), SHORT)


def behind_greedy_clients(monkeypatch) -> tuple[SimCluster, list[list]]:
    """A cluster in which the reads of a proxy's other clients wait at the primary."""
    cluster = SimCluster.started(settings={"cluster.primaries": "one rack"})
    cluster.start_proxies("p1")
    cluster.ask("p1", ["SET", "long", "x" * MB], ["RPUSH", "q", *["y" * 1000] * 500], "SET {long}small 1")
    cluster.ask("p1", ["SET", "page", "p" * 100_000])
    monkeypatch.setattr(serving.Serving, "_has_room", lambda self, acceptor: False)
    greedy = [cluster.connect("p1").send(*["GET long"] * 100) for _ in range(5)]
    cluster.wait(0.1)
    return cluster, greedy


def test_the_size_of_a_value_is_estimated_without_the_disk(monkeypatch) -> None:
    monkeypatch.setattr(slow_disk, "_CACHES", (MB,))
    cluster = SimCluster.started("a1", storage="rocksdb")
    cluster.ask("a1", ["SET", "s", "x" * 1000], ["RPUSH", "q", *["y" * 200] * 3])
    cluster.stop()
    cluster.start()
    cluster.wait_settled()
    held = cluster._node("a1").raw.native.core.held
    assert [held(b"s"), held(b"q"), held(b"none")] == [None] * 3

    for key, size in (("s", (1000, 1)), ("none", (0, 1)), ("q", (pytest.approx(1500, rel=0.5), 3))):
        cluster.ask("a1", f"EXISTS {key}")
        assert held(key.encode()) == size


def test_requests_on_small_values_overtake_those_on_large_ones(monkeypatch) -> None:
    cluster, greedy = behind_greedy_clients(monkeypatch)
    script = ["EVAL", "return redis.call('LLEN', KEYS[1])", 1, "q"]
    light = ["INCR n", "GET n", "GET none", "LINDEX q 9", script, "MULTI", "LPOP q", "INCR {q}n", "EXEC"]

    replies = cluster.connect("p1").send(*light)
    lighter = cluster.connect("p1").send("GETEX page")
    heavy = [cluster.connect("p1").send(one) for one in ("LRANGE q 0 -1", "LPOP q 400", "GETEX long")]
    cluster.wait(0.2)

    assert replies == [1, "1", None, "y" * 1000, 500, "OK", "QUEUED", "QUEUED", ["y" * 1000, 1]]
    assert lighter == ["p" * 100_000]
    assert not any(greedy + heavy)
    monkeypatch.undo()
    cluster.wait(2)
    assert greedy == [["x" * MB] * 100] * 5
    assert all(heavy)


def test_no_read_overtakes_an_earlier_one_of_its_hash_tag(monkeypatch) -> None:
    cluster, _ = behind_greedy_clients(monkeypatch)

    replies = cluster.connect("p1").send("SELECT 0", "GET long", "GET {long}small")
    cluster.wait(0.1)
    assert cluster.connect("p1").pipeline("INCR {long}small") == [2]
    monkeypatch.undo()
    cluster.wait(2)

    assert replies == ["OK", "x" * MB, "2"]


def test_few_reads_of_a_greedy_pipeline_are_sent_in_vain(monkeypatch) -> None:
    cluster = SimCluster.started()
    cluster.start_proxies("p1")
    cluster.ask("p1", ["SET", "long", "x" * MB])
    counters = cluster._node("p1").raw.coordinator.counters
    client, before = cluster.connect("p1"), counters.forwarded

    replies = client.send("SELECT 0", *["GET long"] * 200)
    cluster.wait(2)

    assert len(replies) == 201
    assert counters.forwarded - before < 4 * 200


def test_deep_pipelines_leave_room_for_the_requests_of_others() -> None:
    cluster = SimCluster.started(settings={"limits.requests_in_flight": 1000})
    cluster.start_proxies("p1")
    cluster.delay("p1", "a1 b1 c1", 0.1)

    deep = cluster.connect("p1").send(*["GET k"] * 1500)
    cluster.wait(0.01)

    assert cluster.connect("p1").pipeline("INCR n") == [1]
    assert deep == [None] * 1500


@pytest.fixture
def most_under_way(monkeypatch) -> list[int]:
    """The most bytes that the requests of all peers had under way when a group began."""
    most, serve = [0], serving.Serving._serve

    def watched(self, *arguments):
        most[0] = max(most[0], sum([acceptor.under_way for acceptor in self.roster.acceptors]))
        serve(self, *arguments)

    monkeypatch.setattr(serving.Serving, "_serve", watched)
    return most


@with_and_without_core
@pytest.mark.parametrize(
    "requests",
    [["LPOP QUEUE 4"], ["MULTI", "INCR {QUEUE}n", "LRANGE QUEUE -4 -1", "EXEC"], ["LRANGE QUEUE -4 -1"]],
)
@pytest.mark.parametrize("proxies", ["p1", "p1 p2 p3 p4 p5 p6 p7 p8 p9 p10"])
def test_many_clients_with_one_long_reply_each_take_turns(
    uses_core, requests, proxies, most_under_way, monkeypatch
) -> None:
    monkeypatch.setattr(serving, "_NODE_BYTES", 6 * MB)
    cluster = SimCluster.started(settings={"cluster.primaries": "one rack"}, uses_core=uses_core)
    cluster.start_proxies(proxies)
    cluster.ask_each("a1", [["RPUSH", "q", job] for job in LONG_JOBS])
    clients = [cluster.connect(name) for name in (proxies.split() * 10)[:10]]

    sent = [client.send(*[one.replace("QUEUE", "q") for one in requests]) for client in clients]
    cluster.wait(1.0)

    jobs = [replies[-1][-1] if len(requests) > 1 else replies[0] for replies in sent]
    is_popped = requests[0].startswith("LPOP")
    assert sorted(job for four in jobs for job in four) == (
        LONG_JOBS if is_popped else sorted(LONG_JOBS[-4:] * 10)
    )
    assert most_under_way[0] < 7 * MB


def test_cross_shard_transactions_with_long_replies_take_turns(monkeypatch) -> None:
    cluster, sizes, commit = SimCluster.started(SHARDED), [], TxnCoordinator._commit
    first, second = cluster.key_of("a1"), cluster.key_of("a2")
    cluster.ask("a1", ["SET", first, "x" * MB])

    def watched(self, ledger, done):
        sizes.append(len(done))
        commit(self, ledger, done)

    monkeypatch.setattr(TxnCoordinator, "_commit", watched)
    sent = [cluster.connect("b1").send("MULTI", f"INCR {second}", f"GET {first}", "EXEC") for _ in range(12)]
    cluster.wait(1.0)

    assert sorted(replies[-1] for replies in sent) == [[count, "x" * MB] for count in range(1, 13)]
    assert max(sizes) == 4


@with_and_without_core
def test_requests_wait_for_room_beyond_their_deadline_and_run_once(uses_core, monkeypatch) -> None:
    cluster = SimCluster.started(settings={"cluster.primaries": "one rack"}, uses_core=uses_core)
    cluster.start_proxies("p1")
    cluster.ask("p1", "SET {t}a 1")
    pipelines = ["GET {t}a", "MGET {t}a {t}b", "INCR n", "MULTI; INCR m; EXEC", "INCR o; GET o; INCR o"]

    with monkeypatch.context() as patch:
        patch.setattr(serving, "_PEER_BYTES", -1)
        sent = [cluster.connect("p1").send(*one.split("; ")) for one in pipelines]
        cluster.wait(15)
        assert sent == [[], [], [], ["OK", "QUEUED"], []]
    cluster.wait(1)

    assert sent == [["1"], [["1", None]], [1], ["OK", "QUEUED", [1]], [1, "1", 2]]
    assert cluster.ask("p1", "MGET n m o") == ["1", "1", "2"]


def test_request_of_the_last_release_that_finds_no_room_in_time_is_refused(monkeypatch) -> None:
    cluster = SimCluster.started(settings={"cluster.primaries": "one rack"})
    cluster.start_proxies("p1")
    monkeypatch.setattr(serving, "_postpones", lambda acceptor: False)

    with monkeypatch.context() as patch:
        patch.setattr(serving, "_PEER_BYTES", -1)
        assert cluster.ask("p1", "INCR n").startswith("OVERLOADED")

    assert cluster.ask("p1", "INCR n") == 1
