"""Undeclared keys of scripts, and those of SORT's patterns, have the guarantees of the others.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

from typing import Any

import pytest

from trio_dynomite.testing.sim_client import Command
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
SIX = "a1 a2 b1 b2 c1 c2"
TXN_COORDINATOR = "b1"
BOTH = ("MULTI", "INCR almond", "INCR beet", "EXEC")
TRANSFER = ["EVAL", "redis.call('DECR', KEYS[1]) return redis.call('INCR', ARGV[1])", "1", "almond", "beet"]
SORT = ["{a}list", "GET", "{a}w*"]
SORT_IN_SCRIPT = "return redis.call('SORT_RO', KEYS[1], 'GET', '{a}w*')"
FOLLOW = "return redis.call('GET', redis.call('GET', ARGV[1]))"
ONE_REPLICA_SET = {"cluster.primaries": "one rack"}


@pytest.mark.thorough
@pytest.mark.parametrize("has_one_replica_set", [False, True])
def test_sort_reads_no_old_value_of_a_key_locked_by_a_transaction(has_one_replica_set: bool) -> None:
    cluster = (
        SimCluster.started("a1 b1 c1 d1 e1", settings=ONE_REPLICA_SET)
        if has_one_replica_set
        else SimCluster.started(SIX)
    )
    writer, value = cluster.connect(cluster.replicas("a1", "cocoa")[0]), 0
    writer.ask("RPUSH {a}list 1")
    reads: list[list[Command]] = [
        [["SORT", *SORT]],
        [["SORT_RO", *SORT]],
        ["MULTI", ["SORT", *SORT], "EXEC"],
        [["EVAL", SORT_IN_SCRIPT, "1", "{a}list"]],
        [["EVAL_RO", SORT_IN_SCRIPT, "1", "{a}list"]],
    ]
    for name in cluster.nodes[:2]:
        for level in (ONE, QUORUM):
            client = cluster.connect(name, level)
            for read in reads:
                cluster.wait_until(lambda: not cluster.total("keys_on_loan"))
                value = writer.ask("MULTI", "INCR {a}w1", "INCR b", "INCR c", "INCR d", "EXEC")[0]
                found = client.pipeline(*read, "INCR {a}w1")[-2]
                assert found in ([str(value)], [[str(value)]]), (name, level, read)


@pytest.mark.parametrize("has_one_replica_set", [False, True])
def test_quorum_read_at_a_lagging_replica_compares_every_key(has_one_replica_set: bool) -> None:
    cluster = SimCluster.started(settings=ONE_REPLICA_SET if has_one_replica_set else {})
    primary, _, lagging = cluster.replicas("a1", "{a}")
    writer, reader = cluster.connect(primary), cluster.connect(lagging)
    writer.ask("RPUSH {a}list 1", "SET {a}w1 old", "SET {a}next {a}w1")
    reads = [
        ["EVAL_RO", "return {redis.call('GET', ARGV[1])}", "1", "{a}list", "{a}w1"],
        ["EVAL_RO", "return {redis.call('GET', ARGV[1])}", "0", "{a}w1"],
        ["EVAL_RO", SORT_IN_SCRIPT, "1", "{a}list"],
        ["SORT_RO", *SORT],
    ]
    for number, read in enumerate([*reads, ["EVAL_RO", FOLLOW, "1", "{a}list", "{a}next"]]):
        reader.ask(read)
        cluster.wait(0.05)
        cluster.cut(primary, lagging, is_one_way=True)
        writer.ask(f"MSET {{a}}w1 {number} {{a}}next {{a}}n{number} {{a}}n{number} {number}")
        replies = reader.send(read)
        cluster.wait(0.1)
        cluster.heal()
        cluster.wait_until(lambda: replies)  # noqa: B023
        assert replies in ([[str(number)]], [str(number)]), read


def test_declared_key_is_tracked_after_an_undeclared_one() -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1", ONE)
    script = "redis.call('TIME') redis.call('GET', ARGV[1]) return redis.call('GET', KEYS[1])"
    client.ask("HELLO 3", "CLIENT TRACKING on", ["EVAL", script, "1", "almond", "beet"])
    cluster.connect("a1", ONE).ask("SET almond new")
    cluster.wait_until(lambda: ["invalidate", ["almond"]] in client.pushed)


@pytest.mark.parametrize("database", [0, 1])
def test_script_publishes_to_shard_channels_of_any_slot(database: int) -> None:
    cluster = SimCluster.started()
    client, listener = cluster.connect("a1", ONE), cluster.connect(TXN_COORDINATOR, ONE)
    channels = ["a", "b", "c", "\udcff"]  # the last one is the byte 255
    listener.ask("HELLO 3")
    listener.send(["SSUBSCRIBE", *channels])
    cluster.wait(0.1)
    client.ask(f"SELECT {database}")
    script = "for _, name in ipairs({'a', 'b', 'c', '\\255'}) do redis.call('SPUBLISH', name, 1) end return 1"

    for keys in (["0"], ["1", "almond"], ["2", "almond", "beet"]):
        assert client.ask(["EVAL", script, *keys]) == 1
    cluster.wait(0.2)
    heard = [message[1] for message in listener.pushed if message[0] == "smessage"]
    assert sorted(heard) == sorted(channels * 3)


def test_transaction_runs_once_if_its_second_script_uses_an_undeclared_key() -> None:
    cluster = SimCluster.started()
    client, listener = cluster.connect("a1", ONE), cluster.connect(TXN_COORDINATOR, ONE)
    listener.ask("HELLO 3", "CONFIG SET notify-keyspace-events El")
    listener.send(["SUBSCRIBE", "news", "__keyevent@0__:rpush"])
    cluster.wait(0.1)
    push = "redis.call('PUBLISH', 'news', 1) return redis.call('RPUSH', ARGV[1], 'x')"
    scripts = [["EVAL", push, "1", "almond", key] for key in ("almond", "beet")]

    assert client.ask("RPUSH almond x", "MULTI", "RPUSH almond x", *scripts, "EXEC") == [2, 3, 1]
    assert client.pipeline("LLEN almond", "LLEN beet") == [3, 1]
    cluster.wait(0.2)
    heard = [message[1][-4:] for message in listener.pushed if message[0] == "message"]
    assert sorted(heard) == ["news"] * 2 + ["push"] * 4


@pytest.mark.parametrize(
    "name",
    [
        "math.random(1e9)",
        "redis.call('TIME')[2]",
        "redis.call('SRANDMEMBER', KEYS[1])",
        "redis.call('XADD', KEYS[1] .. 's', '*', 'a', 1) .. redis.call('DEL', KEYS[1] .. 's')",
    ],
)
def test_script_finds_keys_that_depend_on_time_or_chance(name: str) -> None:
    client = SimCluster.started().connect("a1", ONE)
    client.ask(["SADD", "almond", *map(str, range(500))])
    assert client.ask(["EVAL", f"return redis.call('INCR', 'n' .. {name})", "1", "almond"]) == 1
    assert client.ask("DBSIZE") == 2


@pytest.mark.parametrize("size", [100, 3000])
@pytest.mark.parametrize(
    "members", ["redis.call('SPOP', KEYS[1], 5)", "{redis.call('SMEMBERS', KEYS[1])[1]}"]
)
def test_script_that_removes_members_chooses_the_same_in_each_run(members: str, size: int) -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1", ONE)
    client.ask(["SADD", "almond", *map(str, range(size))])
    step = "redis.call('SREM', KEYS[1], one) redis.call('INCR', one)"
    assert client.ask(["EVAL", f"for _, one in ipairs({members}) do {step} end", "1", "almond"]) is None
    assert 1 < client.ask("DBSIZE") == 1 + size - client.ask("SCARD almond")
    assert cluster.total("spanning_trials") <= 4


def test_scripts_with_hash_tags_need_no_cross_shard_transaction() -> None:
    cluster = SimCluster.started()
    script = ["EVAL", "return redis.call('INCR', KEYS[1] .. ':n')", "1", "{t}"]
    for name in cluster.nodes:
        cluster.connect(name, ONE).pipeline(*[script] * 5)
    assert (cluster.connect("a1", ONE).ask("GET {t}:n"), cluster.total("spanning_requests")) == ("15", 0)


def test_script_lists_a_key_that_a_transaction_has_just_made() -> None:
    cluster = SimCluster.started()
    listing = ["EVAL", "return redis.call('KEYS', KEYS[1] .. '*')", "1", "{t}"]
    assert cluster.connect("a1", ONE).ask(*BOTH, "MSETNX {t}new 1 cocoa 1 other 1", listing) == ["{t}new"]


def test_cross_shard_script_keeps_the_user_and_database_of_its_client() -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1", ONE)
    assert client.ask("SELECT 3", TRANSFER, "MGET almond beet") == ["-1", "1"]
    assert client.ask("SELECT 0", "MGET almond beet") == [None, None]
    assert client.ask("ACL SETUSER u on >pw +@all ~almond ~cocoa", "AUTH u pw") == "OK"
    denied = client.ask(["EVAL", "redis.call('GET', ARGV[1])", "2", "almond", "cocoa", "beet"])
    assert "ACL failure in script" in denied
    cluster.connect("a1", ONE).ask("ACL SETUSER u -incr")
    cluster.wait(0.1)
    denied = client.ask(
        ["EVAL", "redis.call('GET', KEYS[1]) redis.call('INCR', KEYS[1])", "2", "almond", "cocoa"]
    )
    assert "ACL failure in script" in denied


@pytest.mark.parametrize("storage", ["disk", "redis"])
def test_script_in_a_numbered_database_waits_for_its_keys(storage: Any) -> None:
    client = SimCluster.started(storage=storage).connect("a1", ONE)
    script = ["EVAL", "return redis.call('INCR', KEYS[1])", "1", "almond"]

    assert client.ask("SELECT 3", script) == 1
    assert client.ask(*BOTH, script) == 3
    assert client.ask(*BOTH, "MULTI", script, "EXEC") == [5]


def test_reading_script_keeps_its_own_error() -> None:
    client = SimCluster.started().connect("a1", ONE)
    for error in ("UNKNOWN_USER 7", "UNKNOWN user 7"):
        assert (
            client.ask(["EVAL_RO", "return redis.error_reply(ARGV[1])", "2", "almond", "beet", error])
            == error
        )


@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_script_without_declared_keys_lists_a_hash_tag_that_it_has_used(level: str) -> None:
    cluster = SimCluster.started()
    counts = ["EVAL", "return {redis.call('INCR', '{t}:n'), #redis.call('KEYS', '{t}:*')}", "0"]
    strays = ["EVAL", "redis.call('INCR', '{t}:n') return redis.call('INCR', ARGV[1])", "0", "almond"]
    for database, name in enumerate(cluster.nodes):
        client = cluster.connect(name, level)
        assert client.pipeline(f"SELECT {database}", counts, counts)[1:] == [[1, 1], [2, 1]]
        assert client.ask("MULTI", counts, "EXEC") == [[3, 1]]
        assert client.pipeline(strays, strays, counts) == [1, 2, [6, 1]]


def test_script_lists_its_hash_tag_after_a_locked_or_undeclared_key() -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1", ONE)
    counts = ["EVAL", "return {redis.call('INCR', ARGV[1]), #redis.call('KEYS', '{t}:*')}", "1", "{t}"]
    assert cluster.connect("a1", ONE).ask("MULTI", "INCR {t}:n", "INCR almond", "INCR beet", "EXEC") == [
        1,
        1,
        1,
    ]
    assert client.pipeline(*[[*counts, "{t}:n"]] * 2) == [[2, 1], [3, 1]]
    refused, listed, value = client.pipeline([*counts, "almond"], [*counts, "{t}:n"], "GET almond")
    assert (refused[:30], listed, value) == ("ERR a script that borrows keys", [4, 1], "1")
    assert client.ask("MULTI", "INCR {t}:m", [*counts, "{t}:n"], "EXEC") == [1, [5, 2]]
    cluster.wait_until(lambda: not cluster.total("keys_on_loan"))
