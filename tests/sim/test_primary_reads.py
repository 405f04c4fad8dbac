"""Reads that go the way of writes have the level and the errors of reads."""

import pytest

from tests.sim.old.spanning import ONE, QUORUM, Client, Cluster, started
from trio_dynomite.model import Level
from trio_dynomite.testing.simulation import Simulation

_GET = "EVAL_RO return(redis.call('GET',KEYS[1])) 1 $a"
READS = [
    ("PING", ["MULTI", "GET $a", "EXEC"], [b"new"]),
    ("SELECT 1", [_GET], b"new"),
    ("AUTH limited any", [_GET], b"new"),
    ("WATCH $b", ["GET $a"], b"new"),
    ("WATCH $b", ["MGET $a"], [b"new"]),
]
"""What a client sends first, its read, and the reply."""
OF_TWO_PRIMARIES = ("PING", ["MULTI", "GET $a", "GET $c", "EXEC"], [b"new", None])
AT_THE_BORROWER = ("PING", ["EVAL_RO return(redis.call('GET',KEYS[1])) 2 $a $c"], b"new")
USER = "ACL SETUSER limited on nopass ~key* +@all"


def client(cluster: Cluster, name: str, read: Level, write: Level) -> Client:
    made = cluster.client(name)
    made.connection.session.levels_chosen = False
    made(f"CONFIG SET read-consistency {read.name} write-consistency {write.name}")
    return made


def store(writer: Client, value: str) -> None:
    writer.all("SELECT 1", f"SET $a {value}", "SELECT 0", f"SET $a {value}")


@pytest.mark.parametrize("write", [QUORUM, Level.DC_EACH_SAFE_QUORUM])
def test_they_see_the_writes_of_another_datacenter(write: Level) -> None:
    cluster = started([1, 1, 1], [1])
    writer, distances = cluster.client("d2r1n1", QUORUM), cluster.simulation.network.distances
    writer(USER)
    store(writer, "old")
    cluster.simulation.run_for(0.1)
    distances.update({("d2r1n1", name): 0.05 for name in cluster.names})

    for number, (first, read, expected) in enumerate([*READS, OF_TWO_PRIMARIES, AT_THE_BORROWER]):
        reader = client(cluster, "d1r1n1", Level.DC_EACH_SAFE_QUORUM, write)
        reader(first)
        store(writer, "new")

        assert reader(*read) == expected, number
        store(writer, "old")
        cluster.simulation.run_for(0.1)


def test_a_script_that_has_strayed_before_sees_the_writes_of_another_datacenter() -> None:
    cluster = started([1, 1, 1], [1])
    reader = client(cluster, "d1r1n1", Level.DC_EACH_SAFE_QUORUM, QUORUM)
    cluster.simulation.network.distances.update({("d2r1n1", name): 0.05 for name in cluster.names})
    read = "EVAL_RO return(redis.call('GET',ARGV[1])) 1 $a"
    reader(f"{read} $c")

    cluster.client("d2r1n1", QUORUM)("SET $a new")

    assert reader(f"{read} $a") == b"new"


@pytest.mark.parametrize("streams", ["$a 0", "$c $a 0 0"])
def test_a_short_wait_for_a_stream_sees_the_entries_of_another_datacenter(streams: str) -> None:
    cluster = started([1, 1, 1], [1])
    reader = client(cluster, "d1r1n1", Level.DC_EACH_SAFE_QUORUM, QUORUM)
    cluster.simulation.network.distances.update({("d2r1n1", name): 0.05 for name in cluster.names})
    assert reader(f"XREAD BLOCK 1 STREAMS {streams}") is None

    cluster.client("d2r1n1", QUORUM)("XADD $a 1-1 a b")

    assert reader(f"XREAD BLOCK 1 STREAMS {streams}") == [[cluster.keys["$a"], [[b"1-1", [b"a", b"b"]]]]]
    cluster.client("d2r1n1", QUORUM)("XADD $a 2-1 a b")
    assert reader("XREAD BLOCK 500 STREAMS $a $") is None


@pytest.mark.parametrize(("read", "expected"), [("GET $a", b"new"), ("MGET $a", [b"new"])])
def test_after_watch_the_server_of_a_lagging_replica_answers_none(read: str, expected: object) -> None:
    cluster = started(prepare=Simulation.give_servers)
    primary, key = cluster.primary(cluster.keys["$a"]), cluster.keys["$a"]
    lagging = next(name for name in cluster.names if name != primary)
    reader = cluster.client(lagging)
    reader("WATCH $b")
    assert cluster.simulation.nodes[lagging].engine.store.missing([key])
    cluster.simulation.network.distances[primary, lagging] = 0.05

    cluster.client(primary)("SET $a new")

    assert reader(read) == expected


def test_a_primary_without_a_majority_does_not_answer_them_at_a_quorum() -> None:
    cluster = started()
    primary = cluster.primary(cluster.keys["$a"])
    cluster.client()(USER)
    readers = [client(cluster, primary, QUORUM, ONE) for _ in READS]
    for reader, (first, _, _) in zip(readers, READS, strict=True):
        reader(first)
    cluster.simulation.isolate([primary])
    cluster.simulation.run_for(3)

    for reader, (_, read, _) in zip(readers, READS, strict=True):
        *_, reply, behind = reader.all(*read, "PING")

        assert (str(reply).split()[0], behind) == ("NOREPLICAS", b"PONG")


def test_they_see_the_earlier_writes_of_their_pipeline_and_no_later_ones() -> None:
    cluster = started()
    cluster.client()(USER)
    cluster.simulation.run_for(0.1)

    for first, read, expected in [*READS, OF_TWO_PRIMARIES]:
        reader = client(cluster, cluster.borrower, QUORUM, ONE)

        assert reader.all(first, "SET $a new", *read, "SET $a later")[-2] == expected


def test_they_are_repeated_when_their_primary_dies_unless_a_write_has_followed() -> None:
    cluster = started()
    primary, writer = cluster.primary(cluster.keys["$a"]), cluster.client(level=QUORUM)
    writer(USER)
    store(writer, "new")
    readers = [cluster.client(cluster.borrower, QUORUM) for _ in READS]
    for reader, (first, _, _) in zip(readers, READS, strict=True):
        reader(first)
    cluster.simulation.nodes[primary].pause()
    replies = [reader.send(*read) for reader, (_, read, _) in zip(readers, READS, strict=True)]
    followed = cluster.client(cluster.borrower, QUORUM).send("MULTI", "GET $a", "EXEC", "SET $a later")
    cluster.simulation.run_for(0.01)

    cluster.simulation.crash(primary)
    cluster.run_until(lambda: all(one.connection.is_idle for one in readers) and len(followed) == 4)

    assert [one[-1] for one in replies] == [expected for _, _, expected in READS]
    assert [reply.split()[0] for reply in followed[2:]] == ["TIMEOUT", "UNKNOWN"]


def test_a_group_reads_the_other_streams_if_one_cannot_be_checked() -> None:
    cluster = started()
    reader = cluster.client(cluster.borrower, QUORUM)
    reader.all("XGROUP CREATE $a g 0 MKSTREAM", "XGROUP CREATE $c g 0 MKSTREAM", "XADD $c 1-1 a b")
    cluster.simulation.nodes[cluster.primary(cluster.keys["$a"])].pause()

    reply = reader("XREADGROUP GROUP g one BLOCK 0 STREAMS $a $c > >")

    assert reply == [[cluster.keys["$c"], [[b"1-1", [b"a", b"b"]]]]]


@pytest.mark.parametrize(
    "first",
    [
        ["DBSIZE"],
        ["GET $a", "KEYS *"],
        ["PUBLISH news x", "SCAN 0"],
        ["SET $b 1", "DBSIZE"],
        ["SORT $b", "DBSIZE", "GET $b", "DBSIZE"],
        [["EVAL", "return 1", "0"], "DBSIZE"],
    ],
)
def test_watch_guards_a_write_behind_a_list_of_keys(first: list) -> None:
    cluster = started()
    clients = [cluster.client(name, QUORUM) for name in cluster.names]
    for client in clients:
        client("WATCH $a")

    sent = [client.send("MULTI", *first, "INCR $a", "EXEC") for client in clients]
    cluster.simulation.run_for(2.0)

    assert [replies[-1] for replies in sent].count(None) == 2
    assert clients[0]("GET $a") == b"1"


@pytest.mark.parametrize(
    "first",
    [
        ["SET $b 1", *["DBSIZE"] * 21],
        ["FUNCTION FLUSH", "DBSIZE"],
        ["SELECT 1", "FLUSHDB", "SELECT 0"],
    ],
)
def test_watch_guards_a_write_behind_a_step_that_may_have_written(first: list) -> None:
    cluster = started()
    clients = [cluster.client(name, QUORUM) for name in cluster.names]
    for client in clients:
        client("WATCH $a")

    sent = [client.send("MULTI", *first, "INCR $a", "PUBLISH news x", "EXEC") for client in clients]
    cluster.simulation.run_for(2.0)

    ends = {tuple([str(one).split()[0] for one in replies[-1][-2:]]) for replies in sent if replies[-1]}
    assert ends == {("1", "0"), ("SKIPPED", "SKIPPED")}
    assert clients[0]("GET $a") == b"1"


@pytest.mark.parametrize("watched", ["$a", "$a $b"])
@pytest.mark.parametrize("database", [0, 1])
def test_own_writes_of_earlier_steps_are_no_change_for_watch(watched: str, database: int) -> None:
    cluster = started()
    client = cluster.client(cluster.borrower, QUORUM)
    client(f"SELECT {database}", "RPUSH $a x", f"WATCH {watched}")
    writes = ["RPUSH $a y", "RENAME $a $c", "INCR $a", "DEL $a", "SADD $a x", "EXPIRE $a 99", "SPOP $a"]
    steps = [one for write in [*writes, "INCR $a", "FLUSHDB"] for one in (write, "DBSIZE")]

    replies = client("MULTI", *steps, "INCR $a", "EXEC")

    assert replies[::2] == [2, b"OK", 1, 1, 1, 1, b"x", 1, b"OK", 1]


def test_watch_guards_a_flush_behind_a_list_of_keys() -> None:
    cluster = started()
    client, other = cluster.client(level=QUORUM), cluster.client(level=QUORUM)
    client("WATCH $a")
    replies = client.send("MULTI", *["KEYS *"] * 5, "FLUSHALL", "EXEC")

    other("SET $a 1")
    cluster.simulation.run_for(2.0)

    assert (replies[-1], other("GET $a")) == (None, b"1")


@pytest.mark.parametrize("first", [["FUNCTION FLUSH"], ["PING", "FLUSHALL"]])
def test_nothing_is_written_behind_a_step_that_has_failed(first: list[str]) -> None:
    cluster = started([1, 2, 2])
    client = cluster.client("d1r1n1", QUORUM)
    code = "#!lua name=lib\nredis.register_function('add', function(k) return redis.call('INCR', k[1]) end)"
    client(["FUNCTION", "LOAD", code])
    for name in ("d1r2n2", "d1r3n2"):
        cluster.simulation.crash(name)
    cluster.simulation.run_for(3.0)
    key = next(f"k{at}" for at in range(99) if client(f"GET k{at}") is None)

    replies = client("MULTI", *first, f"FCALL add 1 {key}", "EXEC")

    assert str(replies[-1]).startswith("SKIPPED an earlier step")
    assert client(f"GET {key}") is None
