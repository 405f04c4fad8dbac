"""Requests on keys of several primaries behave as on one server, together with all other features."""

from collections.abc import Callable
from functools import partial
from hashlib import sha1
from typing import Any

import pytest

from tests.sim.old.spanning import ONE, QUORUM, Client, Cluster, started
from trio_dynomite.data.databases import is_hidden, journal_of
from trio_dynomite.model import Level, NodeState
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.simulation import Simulation

TRANSFER = ["EVAL", "redis.call('DECR', KEYS[1]) return redis.call('INCR', ARGV[1])", "1", "$a", "$b"]
BOTH = ("MULTI", "INCR $a", "INCR $b", "EXEC")


def without_core(simulation: Simulation) -> None:
    for node in simulation.nodes.values():
        node.has_core = False


@pytest.mark.parametrize(
    ("racks", "prepare", "level"),
    [
        ([2, 2, 2], Simulation.give_disks, ONE),
        ([1, 1, 1], without_core, QUORUM),
        ([1, 1, 1], Simulation.give_servers, Level.DC_SAFE_QUORUM),
        ([3], without_core, ONE),
    ],
)
def test_commands_work_on_any_keys_and_are_read_immediately(
    racks: list[int], prepare: Callable[[Simulation], None], level: Level
) -> None:
    cluster = started(racks, prepare=prepare)
    for name in cluster.names:
        client = cluster.client(name, level)
        assert client("FLUSHALL", "MSETNX $a 1 $b 2") == 1
        assert client.all("MSETNX $b 3 $c 3", "MGET $a $b $c") == [0, [b"1", b"2", None]]
        assert client.all(*BOTH, TRANSFER, "GET $a", "GET $b")[3:] == [[2, 3], 4, b"1", b"4"]
        assert client("EXPIRE $a 100", "RENAME $a $c", "TTL $c") == 100
        assert client("DEL $b $c", "RPUSH $a x y z", "LMOVE $a $b LEFT LEFT", "LRANGE $b 0 -1") == [b"x"]
        assert client("LMPOP 2 $c $a RIGHT") == [cluster.keys["$a"], [b"z"]]
        assert client("COPY $a $b REPLACE", "DEL $a", "SADD $a m", "SMOVE $a $c m", "SMEMBERS $c") == [b"m"]
        assert client.all("DBSIZE", "LRANGE $b 0 -1") == [2, [b"y"]]
    cluster.run_until(lambda: not cluster.has_loans)


def test_watch_sees_writes_at_the_primary_and_at_the_borrower() -> None:
    cluster = started()
    client, other = cluster.client(), cluster.client(cluster.borrower)
    assert client("WATCH $a $c", *BOTH) == [1, 1]
    for write in (["INCR $a"], BOTH):
        client("WATCH $a $c")
        other(*write)
        assert client(*BOTH) is None
    assert client("WATCH $a $b", *BOTH) == [4, 3]


@pytest.mark.parametrize(("command", "level"), [("WATCH $a $b", QUORUM), ("SUNIONSTORE $b $a", ONE)])
def test_read_that_only_the_primary_serves_is_repeated_when_that_dies(command: str, level: Level) -> None:
    cluster = started()
    replies = cluster.client(cluster.primary(cluster.keys["$b"]), level).send(command)
    cluster.simulation.crash(cluster.primary(cluster.keys["$a"]))
    cluster.run_until(lambda: replies)
    assert replies in ([b"OK"], [0])


@pytest.mark.parametrize("then", ["PING", "WATCH $c", "WATCH $a", "UNWATCH"])
def test_failed_watch_aborts_the_transaction_until_it_is_repeated(then: str) -> None:
    cluster = started()
    client = cluster.client(cluster.borrower, QUORUM)
    others = [name for name in cluster.names if name != cluster.borrower]
    for name in others:
        cluster.simulation.crash(name)
    assert client("WATCH $a").startswith(("TIMEOUT", "NOREPLICAS"))
    for name in others:
        cluster.simulation.restart(name)
    cluster.simulation.run_for(3)
    aborted = "EXECABORT Transaction discarded because of: WATCH has failed"
    assert client(then, *BOTH) == ([1, 1] if then in ("WATCH $a", "UNWATCH") else aborted)
    assert isinstance(client(*BOTH), list)


@pytest.mark.parametrize("database", [0, 1])
def test_script_publishes_to_shard_channels_of_any_slot(database: int) -> None:
    cluster = started()
    client, listener = cluster.client(), cluster.client(cluster.borrower)
    channels = [b"a", b"b", b"c", b"\xff"]
    listener("HELLO 3")
    listener.connection.send([[b"SSUBSCRIBE", *channels]], [])
    cluster.simulation.run_for(0.1)
    client(f"SELECT {database}")
    script = "for _, name in ipairs({'a', 'b', 'c', '\\255'}) do redis.call('SPUBLISH', name, 1) end return 1"

    for keys in (["0"], ["1", "$a"], ["2", "$a", "$b"]):
        assert client(["EVAL", script, *keys]) == 1
    cluster.simulation.run_for(0.2)
    heard = [message[1] for message in listener.pushed if message[0] == b"smessage"]
    assert sorted(heard) == sorted(channels * 3)


def test_transaction_whose_second_script_strays_runs_once() -> None:
    cluster = started()
    client, listener = cluster.client(), cluster.client(cluster.borrower)
    listener("HELLO 3", "CONFIG SET notify-keyspace-events El")
    listener.connection.send([[b"SUBSCRIBE", b"news", b"__keyevent@0__:rpush"]], [])
    cluster.simulation.run_for(0.1)
    push = "redis.call('PUBLISH', 'news', 1) return redis.call('RPUSH', ARGV[1], 'x')"
    scripts = [["EVAL", push, "1", "$a", key] for key in ("$a", "$b")]

    assert client("RPUSH $a x", "MULTI", "RPUSH $a x", *scripts, "EXEC") == [2, 3, 1]
    assert client.all("LLEN $a", "LLEN $b") == [3, 1]
    cluster.simulation.run_for(0.2)
    heard = [message[1][-4:] for message in listener.pushed if message[0] == b"message"]
    assert sorted(heard) == [b"news"] * 2 + [b"push"] * 4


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
    client = started().client()
    client(["SADD", "$a", *map(str, range(500))])
    assert client(["EVAL", f"return redis.call('INCR', 'n' .. {name})", "1", "$a"]) == 1
    assert client("DBSIZE") == 2


@pytest.mark.parametrize("size", [100, 3000])
@pytest.mark.parametrize(
    "members", ["redis.call('SPOP', KEYS[1], 5)", "{redis.call('SMEMBERS', KEYS[1])[1]}"]
)
def test_script_that_removes_members_chooses_the_same_in_each_run(members: str, size: int) -> None:
    cluster = started()
    client = cluster.client()
    client(["SADD", "$a", *map(str, range(size))])
    step = "redis.call('SREM', KEYS[1], one) redis.call('INCR', one)"
    assert client(["EVAL", f"for _, one in ipairs({members}) do {step} end", "1", "$a"]) is None
    assert 1 < client("DBSIZE") == 1 + size - client("SCARD $a")
    assert cluster.count("trials") <= 4


@pytest.mark.parametrize(
    ("push", "take"),
    [
        ("RPUSH $a x", "BLPOP $a 0.001"),
        ("ZADD $a 1 x", "BZPOPMIN $b $a 0.001"),
        ("XADD $a * f v", "XREAD BLOCK 1 STREAMS $a 0"),
    ],
)
@pytest.mark.parametrize("has_failed", [False, True])
def test_blocking_command_tries_its_key_after_recall_or_failover(
    push: str, take: str, has_failed: bool
) -> None:
    cluster = started()
    client = cluster.client(cluster.borrower, QUORUM) if has_failed else cluster.client()
    client("MULTI", push, "INCR $c", "EXEC")
    if has_failed:
        cluster.run_until(lambda: not cluster.has_loans)
        cluster.simulation.crash(cluster.primary(cluster.keys["$a"]))
        cluster.simulation.run_for(0.002)
    else:
        cluster.simulation.network.slow[cluster.borrower] = 0.05
    assert isinstance(client(take), list)
    assert client("DEL $a", take) is None


def test_blocking_commands_pass_keys_that_stay_on_loan() -> None:
    cluster = started([2, 2, 2])
    table = cluster.simulation.nodes["d1r1n1"].engine.table
    journal = table.of_key(journal_of("dc1")).local_names
    by_primary = {cluster.primary(key): key.decode() for key in [b"k%d" % at for at in range(60)]}
    (name, own), (_, x), (_, y) = [pair for pair in by_primary.items() if pair[0] not in journal]
    expected = {
        f"BRPOP {x} {y} 0.1": "NOREPLICAS no primary became ready in time; nothing was written",
        f"XREAD BLOCK 100 STREAMS {x} {y} 0 0": "NOREPLICAS no primary became ready in time",
        f"BRPOP {x} {y} {own} 0": [own.encode(), b"job"],
    }
    clients = [cluster.client(name, QUORUM) for _ in expected]
    clients[0](f"RPUSH {own} job", "MULTI", f"DEL {x} {y}", "EXEC")
    for victim in journal[:2]:
        cluster.simulation.crash(victim)
    replies = [client.send(command) for client, command in zip(clients, expected, strict=True)]
    cluster.run_until(lambda: all(replies), 9.0)
    assert replies == [[reply] for reply in expected.values()]


def test_blocking_command_does_not_wait_for_each_lent_key_in_turn() -> None:
    cluster = started()
    client = cluster.client()
    client("MULTI", "DEL $a $b $c", "EXEC")
    cluster.simulation.isolate([cluster.primary(cluster.keys["$a"])])
    cluster.simulation.run_for(3.0)
    replies = client.send("BRPOP $a $b $c 0.1")
    cluster.run_until(lambda: replies, 2.5)
    assert replies[0].startswith("NOREPLICAS")


def test_pipeline_keeps_its_order_around_a_script_that_strays() -> None:
    cluster = started([2, 2, 2])
    for name in cluster.names:
        replies = cluster.client(name).all("SET $b 10", TRANSFER, "INCR $b", TRANSFER, TRANSFER, "GET $b")
        assert replies == [b"OK", 11, 12, 13, 14, b"14"]


@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_pipeline_keeps_order_at_a_scripts_first_undeclared_key(level: Level) -> None:
    cluster = started([2, 2, 2])
    for name in cluster.names:
        client = cluster.client(name, level)
        source = f"return {{redis.call('INCR', KEYS[1]), redis.call('INCR', ARGV[1])}} -- {name}"
        stays, strays, other = (["EVAL", source, "1", *keys.split()] for keys in ("$a $a", "$a $b", "$b $b"))
        declared = ["EVAL", "return redis.call('INCR', KEYS[1])", "1", "$a"]
        client.all(stays, "MSET $a 0 $b 0")
        replies = client.all("INCR $b", stays, strays, stays, declared, other, "INCR $a", "GET $b")
        assert replies == [1, [1, 2], [3, 2], [4, 5], 6, [3, 4], 7, b"4"]


def test_scripts_on_one_primary_do_not_wait_for_each_other() -> None:
    cluster = started()
    client, timeline = cluster.client(cluster.borrower), cluster.simulation.timeline
    script, took_s = ["EVAL", "return redis.call('INCR', ARGV[1])", "1", "$a", "$a"], []
    for count in (1, 100):
        start_s = timeline.now_s
        last = client(*[script] * count)
        took_s.append(timeline.now_s - start_s)
    assert last == 101
    assert took_s[1] < 10 * took_s[0]


@pytest.mark.parametrize(("nodes", "prepare"), [(1, without_core), (2, lambda simulation: None)])
def test_evalsha_finds_the_script_of_an_eval_in_its_pipeline(
    nodes: int, prepare: Callable[[Simulation], None]
) -> None:
    cluster = started([nodes] * 3, prepare=prepare)
    for run, name in enumerate(cluster.names, 1):
        source = f"return redis.call('INCR', KEYS[1]) -- {name}"
        by_sha = [f"EVALSHA {sha1(source.encode()).hexdigest()} 1 {key}" for key in ("$b", "$c")]
        assert cluster.client(name).all(["EVAL", source, "1", "$a"], *by_sha) == [run] * 3


def test_restarted_node_gets_the_scripts_of_eval_unless_they_were_flushed() -> None:
    cluster = started()
    simulation, (first, second, *_) = cluster.simulation, cluster.names
    shas = [sha1(source).hexdigest() for source in (b"return(1)", b"return(2)")]
    cluster.client(first)("EVAL return(1) 0")
    simulation.isolate([first])
    simulation.run_for(3.0)
    cluster.client(second)("SCRIPT FLUSH", "EVAL return(2) 0")
    simulation.network.heal()
    simulation.run_for(2.0)
    for name in cluster.names:
        simulation.crash(name)
        simulation.restart(name)
        simulation.run_for(2.0)
    assert all(cluster.client(name)(["SCRIPT", "EXISTS", *shas]) == [0, 1] for name in cluster.names)


def test_restarted_node_keeps_the_order_in_which_scripts_are_evicted() -> None:
    cluster = started()
    simulation, (first, second, *_) = cluster.simulation, cluster.names
    cluster.client(first)("EVAL return(1) 0", "EVAL return(2) 0")
    simulation.crash(second)
    simulation.restart(second)
    simulation.run_for(2.0)
    latest = simulation.nodes[second].front.scripts.scripts.latest()
    assert [source for _, source in latest] == [b"return(1)", b"return(2)"]


def test_skipped_script_is_kept() -> None:
    cluster = started([1, 1, 1])
    for name in cluster.names[1:]:
        cluster.simulation.crash(name)
    cluster.simulation.run_for(3.0)
    client, source = cluster.client(cluster.names[0], QUORUM), "redis.call('RPUSH', KEYS[1], 1)"
    assert client("SET $a 1", ["EVAL", source, "1", "$b"]).startswith("SKIPPED")
    assert client(["SCRIPT", "EXISTS", sha1(source.encode()).hexdigest()]) == [1]


@pytest.mark.parametrize("more", [[], ["PING"]])
def test_script_of_a_watching_transaction_is_kept_only_if_it_runs(more: list[str]) -> None:
    cluster = started()
    for run, name in enumerate(cluster.names, 1):
        client, source = cluster.client(name), f"return redis.call('INCR', KEYS[1]) -- {name}"
        sha = sha1(source.encode()).hexdigest()
        pipeline = ("MULTI", ["EVAL", source, "1", "$a"], *more, "EXEC", f"EVALSHA {sha} 1 $b")
        *_, aborted, missed = client.all("WATCH $c", "INCR $c", *pipeline)
        assert (aborted, missed[:8]) == (None, "NOSCRIPT")
        *_, ran, found = client.all("WATCH $c", *pipeline)
        assert (ran[0], found) == (run, run)


FIRST = [("MSETNX $a 1 $b 1", True), ("BLPOP $a $b 0", False), ("WAIT 9 0", False)]
"""Requests, and whether their replies have a deadline."""


@pytest.mark.parametrize("is_one_piece", [True, False])
@pytest.mark.parametrize(("first", "runs"), FIRST)
def test_commands_run_after_their_client_has_left_unless_it_is_blocked(
    first: str, runs: bool, is_one_piece: bool
) -> None:
    cluster = started()
    socket = Connection.open(cluster.simulation.nodes[cluster.borrower], ONE)
    for piece in [(first, "INCR $c")] if is_one_piece else [(first,), ("INCR $c",)]:
        Client(cluster, socket, []).send(*piece)
    cluster.simulation.run_for(0.0001)
    socket.leave()
    cluster.simulation.run_for(0.1)
    assert cluster.client()("GET $c") == (b"1" if runs else None)
    assert socket.session.id not in socket.node.front.sessions


def test_client_that_has_left_takes_nothing_by_a_later_blocking_command() -> None:
    cluster = started()
    gone, other = cluster.client(), cluster.client()
    gone.send(*["SET $b 1", "RPUSH $c x"] * 3, "BLPOP $a 0", "DEL $c")
    gone.connection.leave()
    cluster.simulation.run_for(0.1)

    assert other.all("RPUSH $a x", "LLEN $a", "LLEN $c") == [1, 1, 3]


@pytest.mark.parametrize(("request_", "is_answered"), FIRST)
def test_client_that_sends_no_more_gets_the_replies_that_are_due(request_: str, is_answered: bool) -> None:
    cluster = started()
    client = cluster.client()
    client.send(request_)
    if not is_answered:
        cluster.simulation.run_for(0.1)

    assert client.connection.session.answers_first() is is_answered
    cluster.simulation.run_for(0.1)
    assert client.connection.is_open is not is_answered


@pytest.mark.parametrize("request_", ["BLPOP $a 0", "BLPOP $b $a 0", "BLMOVE $a $b LEFT LEFT 0"])
@pytest.mark.parametrize("has_element", [True, False])
def test_client_that_sends_no_more_gets_an_element_that_is_there(
    request_: str, has_element: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = started()
    client, held = cluster.client(cluster.borrower), list[bool]()
    if has_element:
        client("RPUSH $a x")
    replies = client.send(request_)
    monkeypatch.setattr(Connection, "hold", lambda _, is_held: held.append(is_held))

    assert client.connection.session.answers_first()
    cluster.simulation.run_for(0.1)
    assert len(replies) == has_element
    assert held == [True, False]  # so the node sees the end of the input again
    assert not client.connection.session.answers_first()


def test_half_closed_client_gets_replies_of_delayed_commands() -> None:
    cluster = started()
    client, simulation = cluster.client(cluster.borrower), cluster.simulation
    session, blocking = client.connection.session, client.connection.node.engine.blocking
    replies = client.send("BLPOP $b 0.5", "RPUSH $a x", "BLPOP $a 0", "PING")
    simulation.run_for(0.49)
    while not (replies and blocking.has(session)):
        simulation.run_for(0.00005)
    assert session.answers_first()  # the second pop has only just begun

    simulation.run_for(0.1)
    assert len(replies) == 4


@pytest.mark.parametrize("crashed", [0, 1, 2])
def test_read_goes_back_with_the_write_before_it_that_has_waited_for_a_loan(crashed: int) -> None:
    cluster = started([1, 1, 1])
    gone = cluster.names[crashed]
    keys = [f"k{number}" for number in range(12)]
    clients = [cluster.client(name, QUORUM) for name in cluster.names if name != gone for _ in keys[::2]]
    clients[0]("MULTI", *[f"SET {key} old" for key in keys], "EXEC")
    cluster.simulation.crash(gone)
    replies = [client.send(f"SET {key} new", f"GET {key}") for client, key in zip(clients, keys, strict=True)]
    cluster.run_until(lambda: all(len(pair) == 2 for pair in replies))

    assert {read for written, read in replies if written == b"OK"} == {b"new"}


def test_read_goes_back_with_the_write_before_it_that_has_waited_for_a_server() -> None:
    cluster = started([1, 1, 1], prepare=lambda it: (it.give_servers(), without_core(it)))
    simulation = cluster.simulation
    names = simulation.nodes[cluster.names[0]].engine.table.of_key(b"k").local_names
    primary, stand_in = (simulation.nodes[name] for name in names[:2])
    primary.turn(partial(primary.engine.set_state, NodeState.STANDBY))
    simulation.run_for(1.0)
    client = cluster.client(names[2], ONE)
    stand_in.server.pause(1.0)
    written = client.send("APPEND k new")
    simulation.run_for(0.03)
    read = client.send("GET k")
    simulation.run_for(0.03)
    primary.turn(partial(primary.engine.set_state, NodeState.NORMAL))
    cluster.run_until(lambda: bool(read))

    assert (written, read) == ([3], [b"new"])


def test_write_waits_for_an_earlier_one_with_its_hash_tag_whose_key_is_fetched() -> None:
    cluster = started([1], prepare=lambda it: (it.give_servers(), without_core(it)))
    client, other = cluster.client(level=ONE), cluster.client(level=ONE)
    client("APPEND {t}flag 0")
    cluster.simulation.nodes[cluster.names[0]].server.pause(0.5)
    replies = client.send("APPEND {t}data new", "APPEND {t}flag 1")
    cluster.simulation.run_for(0.1)
    seen = other.send("GET {t}flag")
    cluster.run_until(lambda: bool(seen) and len(replies) == 2)

    assert (replies, seen) == ([3, 2], [b"0"])


def test_reads_with_one_hash_tag_keep_their_order_and_are_fetched_together() -> None:
    cluster = started([1], prepare=lambda it: (it.give_servers(), without_core(it)))
    client, other = cluster.client(level=ONE), cluster.client(level=ONE)
    client("SET {t}flag old")
    node = cluster.simulation.nodes[cluster.names[0]]
    node.server.pause(0.5)
    fetched = node.engine.store.fetched
    replies = client.send(*[f"PTTL {{t}}{number}" for number in range(20)], "GET {t}flag")
    cluster.simulation.run_for(0.1)
    assert node.engine.store.fetched == fetched + 20
    other.send("SET {t}flag new")
    cluster.run_until(lambda: len(replies) == 21)

    assert replies[-1] == b"new"


def test_half_closed_client_gets_replies_behind_a_finished_pop() -> None:
    cluster = started()
    client = cluster.client()
    session, blocking = client.connection.session, client.connection.node.engine.blocking
    replies = client.send("BLPOP $a 0", "PING")
    cluster.simulation.run_for(0.1)

    def end_both() -> None:
        blocking.unblock(session, as_error=False)
        assert session.answers_first()

    client.connection.node.turn(end_both)
    cluster.simulation.run_for(0.1)
    assert len(replies) == 2


def test_transaction_sees_the_uses_that_the_lender_has_tracked() -> None:
    cluster = started()
    client = cluster.client()
    for name in cluster.names:
        cluster.client(name)("CONFIG SET maxmemory-policy allkeys-lfu lfu-log-factor 0")
    client("SET $a 1", *["GET $a"] * 20)
    counter = client("OBJECT FREQ $a")
    assert client("MULTI", "OBJECT FREQ $a", "SET $b 1", "OBJECT FREQ $b", "EXEC") == [counter, b"OK", 5]
    assert counter > 20

    for name in cluster.names:
        cluster.client(name)("CONFIG SET maxmemory-policy allkeys-lru")
    cluster.simulation.run_for(3.5)
    assert client("GET $a", "MULTI", "OBJECT IDLETIME $a", "OBJECT IDLETIME $b", "EXEC") == [0, 3]


def test_split_read_of_lent_keys_sees_no_later_transaction() -> None:
    cluster = started()
    for name in cluster.names:
        assert cluster.client(name).all("MSET $a 0 $b 0", *BOTH, "MGET $a $b", *BOTH)[5] == [b"1", b"1"]


def test_scripts_with_hash_tags_borrow_nothing() -> None:
    cluster = started()
    script = ["EVAL", "return redis.call('INCR', KEYS[1] .. ':n')", "1", "{t}"]
    for name in cluster.names:
        cluster.client(name).all(*[script] * 5)
    assert (cluster.client()("GET {t}:n"), cluster.count("spanning")) == (b"15", 0)


def test_script_lists_a_key_that_a_transaction_has_just_made() -> None:
    cluster = started()
    listing = ["EVAL", "return redis.call('KEYS', KEYS[1] .. '*')", "1", "{t}"]
    assert cluster.client()(*BOTH, "MSETNX {t}new 1 $c 1 other 1", listing) == [b"{t}new"]


def test_user_and_database_of_a_script_hold_at_the_borrower() -> None:
    cluster = started()
    client, allowed = cluster.client(), cluster.keys["$a"].decode()
    assert client("SELECT 3", TRANSFER, "MGET $a $b") == [b"-1", b"1"]
    assert client("SELECT 0", "MGET $a $b") == [None, None]
    assert (
        client(f"ACL SETUSER u on >pw +@all ~{allowed} ~{cluster.keys['$c'].decode()}", "AUTH u pw") == b"OK"
    )
    denied = client(["EVAL", "redis.call('GET', ARGV[1])", "2", "$a", "$c", "$b"])
    assert "ACL failure in script" in denied
    cluster.client()("ACL SETUSER u -incr")
    cluster.simulation.run_for(0.1)
    denied = client(["EVAL", "redis.call('GET', KEYS[1]) redis.call('INCR', KEYS[1])", "2", "$a", "$c"])
    assert "ACL failure in script" in denied


@pytest.mark.parametrize("prepare", [Simulation.give_disks, Simulation.give_servers])
def test_script_in_a_numbered_database_waits_for_its_keys(prepare: Callable[[Simulation], None]) -> None:
    client = started(prepare=prepare).client()
    script = ["EVAL", "return redis.call('INCR', KEYS[1])", "1", "$a"]

    assert client("SELECT 3", script) == 1
    assert client(*BOTH, script) == 3
    assert client(*BOTH, "MULTI", script, "EXEC") == [5]


def test_hidden_records_never_show() -> None:
    cluster = started()
    client, cache = cluster.client(), cluster.client(cluster.borrower)
    cache("HELLO 3", "CLIENT TRACKING on BCAST", "CONFIG SET notify-keyspace-events KEAn")
    cache.connection.send([[b"PSUBSCRIBE", b"__keyspace*"]], [])
    keys = sorted([cluster.keys["$a"], cluster.keys["$b"]])

    assert sorted(client(*BOTH, "KEYS *")) == sorted(client(*BOTH, "SCAN 0 COUNT 1000")[1]) == keys
    assert client(*BOTH, "DBSIZE") == 2
    assert client(*BOTH, "RANDOMKEY") in keys
    assert b"db0:keys=2," in client(*BOTH, "INFO keyspace")
    assert cluster.has_loans
    assert not any([node.engine.store.is_numbered for node in cluster.simulation.nodes.values()])
    cluster.run_until(lambda: not cluster.has_loans)
    assert {key for message in cache.pushed if message[0] == b"invalidate" for key in message[1]} == {*keys}
    assert {message[2][15:] for message in cache.pushed if message[0] == b"pmessage"} == {*keys}


def test_cached_key_is_invalidated_before_the_transaction_is_answered() -> None:
    cluster = started()
    for name in cluster.names:
        client = cluster.client(name)
        client("HELLO 3", "CLIENT TRACKING on", "GET $a")
        client(*BOTH)
        assert client.pushed == [[b"invalidate", [cluster.keys["$a"]]]]
        cluster.run_until(lambda: not cluster.has_loans)


def hammer(cluster: Cluster, commands: Any, clients: int, replies: list[Any]) -> Callable[[], None]:
    """Let clients repeat commands. Return what stops them."""
    running = [cluster.client(cluster.names[at % len(cluster.names)], QUORUM) for at in range(clients)]

    def go_on(client: Any, got: list[Any]) -> None:
        if len(got) == len(commands):
            replies.append(got[-1])
            got = client.send(*commands) if running else []
        if running:
            cluster.simulation.timeline.after(0.002, lambda: go_on(client, got))

    for client in running:
        go_on(client, client.send(*commands))
    return running.clear


@pytest.mark.parametrize("flush", ["FLUSHALL", "FLUSHDB"])
def test_flush_deletes_keys_that_are_lent_all_the_time(flush: str) -> None:
    cluster, replies = started(), list[Any]()
    client = cluster.client()
    client("MSET $a 1000 $b 1000")
    stop = hammer(cluster, BOTH, 3, replies)
    cluster.simulation.run_for(0.05)

    assert client(flush) == b"OK"
    assert max(client(*BOTH)) < 1000
    stop()
    assert all([isinstance(reply, list) for reply in replies])


@pytest.mark.parametrize(("command", "reply", "left"), [("DBSIZE", 2, 2), ("FLUSHDB", b"OK", 0)])
def test_command_on_all_keys_waits_for_the_next_borrower(command: str, reply: object, left: int) -> None:
    cluster = started()
    client = cluster.client(level=QUORUM)
    client("SELECT 1", "MULTI", "GET $a", "GET $b", "EXEC")
    assert client("MSETNX $a 1 $b 1") == 1
    cluster.simulation.crash(cluster.borrower)
    assert client.all(command, "EXISTS $a $b") == [reply, left]


def test_recalls_starve_no_transaction_in_a_slow_network() -> None:
    cluster, replies = started(), list[Any]()
    network = cluster.simulation.network
    network.delay_min_s, network.delay_max_s = 0.03, 0.04
    add = "redis.call('SET', 'job' .. redis.call('INCR', KEYS[1]), 1) return {redis.call('INCR', KEYS[2])}"
    for commands, clients in [(["INCR $a"], 3), (["INCR $b"], 3), (BOTH, 2)]:
        hammer(cluster, commands, clients, replies)
    hammer(cluster, [["EVAL", add, "2", "$a", "$b"]], 1, replies)
    cluster.simulation.run_for(2.5)

    assert len([reply for reply in replies if isinstance(reply, list)]) > 5
    assert not [reply for reply in replies if isinstance(reply, str)]


def test_hot_keys_starve_no_request() -> None:
    cluster = started()
    kinds: list[Any] = [BOTH, [TRANSFER], ["INCR $a"], ["GET $b"], ("MULTI", "INCR $b", "INCR $c", "EXEC")]
    replies: list[list[Any]] = [[] for _ in kinds]
    for commands, got in zip(kinds, replies, strict=True):
        hammer(cluster, commands, 6, got)
    cluster.simulation.run_for(0.4)

    assert min(map(len, replies)) > 20
    assert not [reply for got in replies for reply in got if isinstance(reply, str)]


@pytest.mark.parametrize("prepare", [Simulation.give_servers, without_core, lambda simulation: None])
def test_pipeline_waits_behind_its_write_to_a_lent_key(prepare: Callable[[Simulation], None]) -> None:
    cluster, seen = started(prepare=prepare), list[Any]()
    hammer(cluster, ("MULTI", "GET {t}x", "INCR $a", "INCR $b", "EXEC"), 2, [])
    hammer(cluster, ("MULTI", "MGET {t}x {t}y", "GET $a", "GET $b", "EXEC"), 1, seen)
    for name in cluster.names:
        client = cluster.client(name)
        for at in range(10):
            cluster.simulation.run_for(at * 0.0003)
            first, second, read = client.all("INCR {t}x", "INCR {t}y", "GET {t}y")
            assert first == second == int(read)

    assert len(seen) > 10
    assert all([int(x or 0) >= int(y or 0) for (x, y), *_ in seen])


@pytest.mark.parametrize("connections", [1, 30])
def test_scripts_that_wait_for_a_hot_key_borrow_their_new_keys_together(connections: int) -> None:
    cluster, took_s = started(), []
    add = "local id = redis.call('INCR', KEYS[1]) redis.call('RPUSH', KEYS[2], id)"
    script = ["EVAL", f"{add} return {{id, redis.call('INCR', 'job' .. id)}}", "2", "$a", "$b"]
    clients = [cluster.client() for _ in range(connections)] * (30 // connections)
    timeline = cluster.simulation.timeline
    clients[0](script)
    for some in (clients[:1], clients):
        start_s, replies = timeline.now_s, [client.send(script) for client in some]
        cluster.run_until(partial(all, replies))
        took_s.append(timeline.now_s - start_s)
    assert sorted(replies) == [[[number, 1]] for number in range(3, 33)]
    assert clients[0]("LRANGE $b 0 -1") == [b"%d" % number for number in range(1, 33)]
    assert took_s[1] < 4 * took_s[0]


def test_pipelined_scripts_run_in_order_at_the_borrower_without_a_common_key() -> None:
    cluster = started()
    client = cluster.client()
    finds = [
        "EVAL",
        "return redis.call('INCR', ARGV[1] .. redis.call('INCR', ARGV[1]))",
        "2",
        "$a",
        "$b",
        "n",
    ]
    reads = ["EVAL", "return redis.call('GET', ARGV[1])", "2", "$c", "other", "n1"]
    assert client.all(finds, reads, "INCR n1", finds, "GET n2") == [1, b"1", 2, 1, b"1"]


@pytest.mark.parametrize(("name", "within_s"), [("ARGV[1]", 0.5), ("math.random(1e9)", 6.0)])
def test_long_pipeline_of_scripts_that_find_their_own_keys_does_not_time_out(
    name: str, within_s: float
) -> None:
    cluster = started()
    client, script = cluster.client(level=QUORUM), ["EVAL", f"return redis.call('INCR', {name})", "0"]
    client([*script, "first"])
    replies = client.send(*[[*script, str(at)] for at in range(130)])
    cluster.run_until(lambda: len(replies) == 130, within_s)
    assert replies == [1] * 130


def test_long_pipeline_on_hot_keys_needs_few_recalls() -> None:
    cluster = started()
    for key in ("{t}x", "{t}y"):
        hammer(cluster, ("MULTI", f"GET {key}", "INCR $a", "INCR $b", "EXEC"), 3, [])
    for name in cluster.names:
        cluster.simulation.run_for(0.01)
        before = cluster.count("loan_waits")
        replies = cluster.client(name).all("SET {t}x 0", "SET {t}y 0", *["INCR {t}x", "INCR {t}y"] * 100)
        assert replies[2:] == sorted([*range(1, 101)] * 2)
        assert cluster.count("loan_waits") - before < 10


def test_blocked_moves_are_served_in_their_order() -> None:
    cluster = started([2, 2, 2])
    waiting = []
    for name in cluster.names:
        waiting.append(cluster.client(name).send("BRPOPLPUSH $a $b 0"))
        cluster.simulation.run_for(0.05)
    client, popper = cluster.client(), cluster.client().send("BLPOP $b 0")
    client("SET $a other", "DEL $a", "LPUSH $a 1 2 3", "RPUSH $c 4", "LMOVE $c $a LEFT LEFT")
    cluster.simulation.run_for(0.2)

    assert waiting == [[b"1"], [b"2"], [b"3"], [b"4"], [], []]
    assert popper[0][1] == b"1"
    assert client("BLMOVE $a $c LEFT LEFT 0.05") is None
    assert client("SET $c text", "BLMOVE $b $c LEFT LEFT 0").startswith("WRONGTYPE")


@pytest.mark.parametrize("database", [0, 1])
def test_blocked_move_hears_the_type_of_its_destination_but_not_of_its_source(database: int) -> None:
    cluster = started()
    for name in cluster.names:
        client, mover, popper = cluster.client(), cluster.client(name), cluster.client()
        for one in (client, mover, popper):
            one(f"SELECT {database}")
        client("SET $b text")
        moved = mover.send("BLMOVE $a $b LEFT LEFT 0")
        cluster.simulation.run_for(0.3)
        popped = popper.send("BLPOP $a 0")
        for write in ("PING", "SET $a text", "DEL $a", "RPUSH $a x"):
            assert (moved, popped) == ([], [])
            client(write)
            cluster.simulation.run_for(0.3)
        assert [reply[:9] for reply in moved] == ["WRONGTYPE"]
        assert popped == [[cluster.keys["$a"], b"x"]]


def test_blocked_move_does_not_pass_an_earlier_pop_while_their_key_is_on_loan() -> None:
    cluster = started()
    client, waiting = cluster.client(), []
    for request in ("BLPOP $a 0", "BLMOVE $a $b LEFT LEFT 0"):
        waiting.append(cluster.client().send(request))
        cluster.simulation.run_for(0.2)
    client("MULTI", "RPUSH $a 1 2", "INCR $c", "EXEC")
    cluster.run_until(lambda: all(waiting), within_s=0.5)

    assert waiting == [[[cluster.keys["$a"], b"1"]], [b"2"]]


@pytest.mark.parametrize("racks", [[1, 1, 1], [3]])
@pytest.mark.parametrize(("write", "read"), [("RPUSH $a", "LLEN $a"), ("SADD $a", "SCARD $a")])
def test_large_value_is_sent_once(racks: list[int], write: str, read: str) -> None:
    cluster = started(racks)
    client = cluster.client(level=QUORUM)
    client([*write.split(), *[f"element{at:040}" for at in range(2000)]])
    client("MULTI", f"{write} first", "INCR $b", "EXEC")
    cluster.run_until(lambda: not cluster.has_loans)
    before = cluster.simulation.network.sent

    for at in range(5):
        assert (
            client(f"{write} x{at}", "MULTI", f"{write} y{at}", read, "INCR $b", "EXEC")[1] == 2003 + 2 * at
        )
    assert cluster.simulation.network.sent - before < 50_000


def test_key_that_is_persisted_at_the_borrower_does_not_expire() -> None:
    cluster = started()
    client = cluster.client()
    client("SADD $a m", "PEXPIRE $a 30", *BOTH, "MULTI", "PERSIST $a", "PEXPIRE $b 30", "EXEC")
    cluster.simulation.run_for(0.5)
    assert client.all("SMEMBERS $a", "GET $b", "DBSIZE") == [[b"m"], None, 1]


def test_reading_script_keeps_its_own_error() -> None:
    client = started().client()
    for error in ("UNKNOWN_USER 7", "UNKNOWN user 7"):
        assert client(["EVAL_RO", "return redis.error_reply(ARGV[1])", "2", "$a", "$b", error]) == error


def test_reading_script_whose_borrower_dies_is_not_called_a_write() -> None:
    cluster = started()
    cluster.simulation.network.slow[cluster.borrower] = 0.2
    replies = cluster.client().send(["EVAL_RO", "return 1", "2", "$a", "$b"])
    cluster.simulation.run_for(0.05)
    cluster.simulation.nodes[cluster.borrower].crash()
    cluster.run_until(lambda: replies)
    assert replies[0].startswith("TIMEOUT")


def test_full_lender_refuses_what_needs_memory() -> None:
    cluster = started()
    client = cluster.client()
    client("SET $a 1", "CONFIG SET maxmemory 1")
    assert client(*BOTH).startswith("EXECABORT")
    assert "OOM" in client(["EVAL", "redis.call('INCR', KEYS[2])", "2", "$a", "$b"])
    assert client("MULTI", "DEL $a", "DEL $b", "EXEC") == [1, 0]


def test_eviction_leaves_lent_keys_and_hidden_records() -> None:
    cluster = started()
    client, lender = cluster.client(), cluster.simulation.nodes[cluster.primary(cluster.keys["$a"])]
    client(*BOTH, "CONFIG SET maxmemory-policy allkeys-random maxmemory 1")
    lender.turn(lender.engine.eviction.tick)
    assert any(map(is_hidden, lender.engine.store.hidden.records))
    assert lender.engine.eviction.evicted == 0


def test_requests_are_refused_until_all_members_know_loans() -> None:
    cluster = started()
    old, client = cluster.simulation.nodes[cluster.borrower].engine.own, cluster.client()
    old.abilities &= ~Ability.LOANS
    cluster.simulation.run_for(0.5)

    for commands in (BOTH, ["RENAME $a $b"], ["BLMOVE $a $b LEFT LEFT 0"]):
        assert client(*commands).startswith("CROSSSLOT")
    assert client(TRANSFER).startswith("ERR Attempted to access a non local key")
    assert client("DBSIZE") == 0
    old.abilities |= Ability.LOANS
    cluster.simulation.run_for(0.5)
    assert client(*BOTH) == [1, 1]


def test_node_without_loans_is_accepted_when_the_last_has_ended() -> None:
    cluster, replies = started(), list[Any]()
    simulation, name = cluster.simulation, cluster.borrower
    others = [node.engine for node in simulation.nodes.values() if node is not simulation.nodes[name]]
    simulation.isolate([name])
    simulation.run_for(1.5)
    client = cluster.client(level=QUORUM)
    simulation.nodes[name].engine.own.abilities &= ~Ability.LOANS
    simulation.network.heal()

    while not any([engine.roster.peers[name].is_open for engine in others]):
        replies.append(client(*BOTH))
        simulation.run_for(0.02)
    assert not any([engine.store.hidden.records for engine in others])
    assert replies[0] == [1, 1]
    assert replies[-1].startswith("CROSSSLOT")


@pytest.mark.parametrize("is_known", [True, False])
def test_node_without_loans_waits_while_a_commit_has_no_majority(is_known: bool) -> None:
    cluster = started()
    simulation, old = cluster.simulation, cluster.borrower
    lender = cluster.primary(cluster.keys["$a"])
    third = next(name for name in cluster.names if name not in (old, lender))
    client = cluster.client(old, QUORUM)
    client(*BOTH)
    simulation.run_for(1)
    if not is_known:
        simulation.isolate([third])
        simulation.run_for(3)
    assert client(*BOTH) == [2, 2]
    simulation.isolate([old])
    simulation.isolate([lender])
    simulation.run_for(3)
    simulation.nodes[old].engine.own.abilities &= ~(Ability.LOANS | Ability.LOANS_IN_USE)
    simulation.network.heal()
    simulation.isolate([lender])

    simulation.run_for(8)
    assert not simulation.nodes[third].engine.roster.peers[old].is_open
    simulation.network.heal()
    cluster.run_until(lambda: simulation.nodes[third].engine.roster.peers[old].is_open, 10)
    assert cluster.client(third, QUORUM)("MGET $a $b") == [b"2", b"2"]


@pytest.mark.parametrize(("racks", "level", "works"), [(2, ONE, True), (2, QUORUM, False), (3, ONE, False)])
def test_last_rack_goes_on_only_if_it_is_one_of_two(racks: int, level: Level, works: bool) -> None:
    cluster = started([1] * racks)
    client = cluster.client(level=level)
    client(*BOTH)
    for name in cluster.names:
        if name != cluster.primary(cluster.keys["$a"]):
            cluster.simulation.crash(name)
    cluster.simulation.run_for(1.5)
    reply = client(*BOTH)
    assert reply == [2, 2] if works else reply.startswith("NOREPLICAS")


def test_datacenters_see_each_others_transactions_at_the_highest_level() -> None:
    cluster = started([1, 1, 1], [1, 1])
    clients = [cluster.client(name, Level.DC_EACH_SAFE_QUORUM) for name in ("d1r1n1", "d2r1n1")]
    for count in range(1, 7):
        assert clients[count % 2](*BOTH) == [count, count]
    assert cluster.client("d1r1n1", QUORUM)(*BOTH) == [7, 7]
    assert clients[1]("GET $a") == b"7"


def test_transaction_of_a_minority_of_five_racks_is_whole_or_absent() -> None:
    cluster = started([1] * 5)
    order = cluster.simulation.nodes["d1r1n1"].engine.table.of_key(b"{t}").local_names
    first, other = cluster.client(order[0], QUORUM), cluster.client(order[2], QUORUM)
    first("MSET {t}a 100 {t}b 100 {t}c 100")
    cluster.simulation.isolate(order[:2])
    assert isinstance(first("MULTI", "SET {t}a 90", "SET {t}b 110", "EXEC"), str)
    cluster.simulation.run_for(1.5)
    assert other("MULTI", "SET {t}a 95", "SET {t}c 105", "EXEC") == [b"OK", b"OK"]
    cluster.simulation.network.heal()
    cluster.simulation.run_for(2.5)
    assert first("MGET {t}a {t}b {t}c") == [b"95", b"100", b"105"]


@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_script_without_declared_keys_lists_a_hash_tag_that_it_has_used(level: Level) -> None:
    cluster = started()
    counts = ["EVAL", "return {redis.call('INCR', '{t}:n'), #redis.call('KEYS', '{t}:*')}", "0"]
    strays = ["EVAL", "redis.call('INCR', '{t}:n') return redis.call('INCR', ARGV[1])", "0", "$a"]
    for database, name in enumerate(cluster.names):
        client = cluster.client(name, level)
        assert client.all(f"SELECT {database}", counts, counts)[1:] == [[1, 1], [2, 1]]
        assert client("MULTI", counts, "EXEC") == [[3, 1]]
        assert client.all(strays, strays, counts) == [1, 2, [6, 1]]


def test_script_lists_its_hash_tag_after_loan_or_undeclared_key() -> None:
    cluster = started()
    client = cluster.client()
    counts = ["EVAL", "return {redis.call('INCR', ARGV[1]), #redis.call('KEYS', '{t}:*')}", "1", "{t}"]
    assert cluster.client()("MULTI", "INCR {t}:n", "INCR $a", "INCR $b", "EXEC") == [1, 1, 1]
    assert client.all(*[[*counts, "{t}:n"]] * 2) == [[2, 1], [3, 1]]
    refused, listed, value = client.all([*counts, "$a"], [*counts, "{t}:n"], "GET $a")
    assert (refused[:30], listed, value) == ("ERR a script that borrows keys", [4, 1], b"1")
    assert client("MULTI", "INCR {t}:m", [*counts, "{t}:n"], "EXEC") == [1, [5, 2]]
    cluster.run_until(lambda: not cluster.has_loans)
