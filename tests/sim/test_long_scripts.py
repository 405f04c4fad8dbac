"""Peers wait for a node that runs a long script, and no longer than that."""

import time
from collections.abc import Callable
from typing import Any

import pytest

from tests.sim.old.spanning import ONE, QUORUM, Cluster, started
from trio_dynomite.cluster.peers.replica import Replica
from trio_dynomite.commands.table import ROWS
from trio_dynomite.coordinator.loans.messages import Post
from trio_dynomite.coordinator.routing.routes import Route
from trio_dynomite.data.databases import journal_of
from trio_dynomite.model import Level
from trio_dynomite.server.script_clock import ScriptClock
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

OTHER = "d1r2n1"
LOOK_S = 0.1
"""The virtual time between two looks of Lua at its clock, which are 2000 instructions apart."""
FOUR_SECONDS = b"for i = 1, 80000 do end return redis.call('INCR', KEYS[1])"
HALF_A_SECOND = "for i = 1, 10000 do end"
ENDLESS = b"redis.call('INCR', KEYS[1]) while true do end"


def start(
    meanwhile: Callable[[Simulation], None] = lambda cluster: None,
    racks: tuple[int, ...] = (1, 1, 1),
    look_s: float = LOOK_S,
) -> tuple[Simulation, str]:
    """Return a cluster in which time passes during scripts, and the primary of `k`."""
    cluster = Simulation(layout(racks), 1)
    cluster.start()
    (node,) = [node for node in cluster.nodes.values() if node.engine.table.of_key(b"k").is_primary]
    assert node.name != OTHER

    def look() -> float:
        node.keep_busy(look_s + 1e-3)
        cluster.run_for(look_s)
        meanwhile(cluster)
        return cluster.timeline.now_s

    node.front.scripts.clock = ScriptClock(node.engine.roster, look, lambda: cluster.timeline.now_s).read
    return cluster, node.name


def send(cluster: Simulation, name: str, level: Level, *requests: list[bytes]) -> list[Any]:
    replies: list[Any] = []
    Connection.open(cluster.nodes[name], level).send(requests, [replies.append] * len(requests))
    return replies


def run_for(cluster: Simulation, seconds: int) -> None:
    for _ in range(10 * seconds):
        cluster.run_for(0.1)


@pytest.mark.parametrize(
    ("level", "is_forwarded"),
    [(Level.DC_ONE, False), (Level.DC_QUORUM, False), *[(one, True) for one in Level]],
)
def test_a_long_script_and_the_writes_behind_it_are_answered(level: Level, is_forwarded: bool) -> None:
    behind: list[list[Any]] = []

    def write(cluster: Simulation) -> None:
        if not behind:
            behind.append(send(cluster, OTHER, level, [b"INCR", b"k"], [b"HSET", b"{k}", b"f", b"v"]))

    cluster, primary = start(write)
    began_s, cluster.notes[:] = cluster.timeline.now_s, []

    replies = send(cluster, OTHER if is_forwarded else primary, level, [b"EVAL", FOUR_SECONDS, b"1", b"k"])
    run_for(cluster, 1)

    assert cluster.timeline.now_s > began_s + 4
    assert (replies, behind) == ([1], [[2, 1]])
    assert [note for note in cluster.notes if "peer." in note] == []


@pytest.mark.parametrize("racks", [(2, 2, 2), (6,)])
def test_requests_through_a_node_without_a_link_wait_for_a_script(racks: tuple[int, ...]) -> None:
    behind: list[list[Any]] = []

    def write(cluster: Simulation) -> None:
        if not behind:
            behind.append(send(cluster, asleep[0], Level.DC_QUORUM, [b"INCR", b"k"], [b"GET", b"k"]))

    cluster, primary = start(write, racks)
    peers = cluster.nodes[primary].engine.roster.peers
    while not (asleep := [name for name, peer in peers.items() if peer.is_asleep]):
        assert cluster.timeline.now_s < 20
        cluster.run_for(0.5)
    cluster.run_for(0.5)
    cluster.notes.clear()

    replies = send(cluster, primary, Level.DC_QUORUM, [b"EVAL", FOUR_SECONDS, b"1", b"k"])
    run_for(cluster, 1)

    assert (replies, behind) == ([1], [[2, b"2"]])
    assert [note for note in cluster.notes if "peer.down" in note] == []


def key_of(cluster: Simulation, primary: str) -> bytes:
    table = cluster.nodes[primary].engine.table
    return next(key for number in range(100) if table.of_key(key := b"%d" % number).is_primary)


def test_a_long_script_that_is_the_first_request_on_a_link_is_answered() -> None:
    cluster, primary = start(racks=(2, 2, 2))
    run_for(cluster, 2)
    peers = cluster.nodes[primary].engine.roster.peers
    far = next(name for name, peer in peers.items() if peer.is_asleep)
    cluster.notes[:] = []

    replies = send(cluster, far, Level.DC_ONE, [b"EVAL", FOUR_SECONDS, b"1", b"k"])
    run_for(cluster, 1)

    assert replies == [1]
    assert [note for note in cluster.notes if "peer.down" in note] == []


def test_write_is_answered_at_any_point_of_a_script() -> None:
    sent: list[list[Any]] = []
    cluster, primary = start(lambda cluster: sent.append(send(cluster, OTHER, Level.DC_ONE, [b"INCR", b"k"])))

    send(cluster, primary, Level.DC_ONE, [b"EVAL", FOUR_SECONDS, b"1", b"k"])
    run_for(cluster, 1)

    assert sorted(sent, key=str) == sorted([[2 + number] for number in range(len(sent))], key=str)


@pytest.mark.parametrize("name", ["d1r2n1", "d1r3n1"])
def test_requests_on_several_primaries_wait_for_a_script(name: str) -> None:
    behind: list[list[Any]] = []

    def write(cluster: Simulation) -> None:
        if not behind:
            both = [b"MSETNX", b"{k}1", b"v", key_of(cluster, OTHER), b"v"]
            behind.append(send(cluster, name, Level.DC_QUORUM, both))
            behind.append(send(cluster, name, Level.DC_QUORUM, [b"SELECT", b"1"], [b"FLUSHDB"]))

    cluster, primary = start(write)
    assert not cluster.nodes[primary].engine.table.of_key(journal_of("dc1")).is_primary

    send(cluster, primary, Level.DC_QUORUM, [b"EVAL", FOUR_SECONDS, b"1", b"k"])
    run_for(cluster, 1)

    assert behind == [[1], [b"OK", b"OK"]]


def test_a_transaction_through_any_node_outlasts_the_longest_script_of_a_lender() -> None:
    cluster = started([2, 2, 2])
    simulation, replies = cluster.simulation, list[list[Any]]()
    run_for(simulation, 2)
    peers = simulation.nodes[cluster.borrower].engine.roster.peers
    node = simulation.nodes[min(name for name, peer in peers.items() if peer.is_asleep)]
    own, other = [key_of(simulation, name).decode() for name in (node.name, cluster.borrower)]

    def look() -> float:
        node.keep_busy(LOOK_S + 1e-3)
        simulation.run_for(LOOK_S)
        for name in () if replies else node.engine.roster.peers:
            replies.append(cluster.client(name, QUORUM).send(f"MSETNX {{{own}}}{name} v {{{other}}}{name} v"))
        return simulation.timeline.now_s

    node.front.scripts.clock = ScriptClock(node.engine.roster, look, lambda: simulation.timeline.now_s).read
    cluster.client(node.name).send(["EVAL", "for i = 1, 96000 do end", "1", own])
    run_for(simulation, 1)

    assert replies == [[1]] * 5


@pytest.mark.parametrize(
    ("command", "reply"),
    [
        (b"BLPOP {k}high low 0.1", [b"{k}high", b"job"]),
        (b"BLPOP {k}high low 0", [b"{k}high", b"job"]),
        (b"XREAD BLOCK 100 STREAMS {k}log 0", [[b"{k}log", [[b"1-1", [b"f", b"v"]]]]]),
    ],
)
@pytest.mark.parametrize("racks", [(1, 1, 1), (2, 2, 2)])
def test_a_blocking_command_does_not_take_the_keys_of_a_scripts_node_for_empty(
    racks: tuple[int, ...], command: bytes, reply: list[Any]
) -> None:
    behind: list[list[Any]] = []

    def block(cluster: Simulation) -> None:
        if not behind:
            behind.append(send(cluster, far, Level.DC_QUORUM, command.replace(b"low", low).split()))

    cluster, primary = start(block, racks)
    low, peers = key_of(cluster, OTHER), cluster.nodes[primary].engine.roster.peers
    for write in (b"RPUSH {k}high job", b"RPUSH %b job" % low, b"XADD {k}log 1-1 f v"):
        cluster.ask(primary, Level.DC_QUORUM, *write.split())
    run_for(cluster, 2)
    far = next((name for name, peer in peers.items() if peer.is_asleep), OTHER)
    assert (far == OTHER) == (max(racks) == 1)

    send(cluster, primary, Level.DC_QUORUM, [b"EVAL", FOUR_SECONDS, b"1", b"k"])
    run_for(cluster, 1)

    assert behind == [[reply]]


def test_a_write_that_was_passed_on_does_not_start_after_its_error() -> None:
    behind: list[list[Any]] = []

    def write(cluster: Simulation) -> None:
        if not behind:
            behind.append(send(cluster, last, Level.DC_QUORUM, [b"SET", b"{k}late", b"v"]))

    cluster, primary = start(write)
    last = cluster.nodes[primary].engine.table.of_key(b"k").local_names[-1]
    cluster.network.cut(primary, last)
    run_for(cluster, 6)

    send(cluster, primary, Level.DC_QUORUM, [b"EVAL", FOUR_SECONDS.replace(b"8", b"6"), b"1", b"k"])
    run_for(cluster, 2)

    assert str(behind[0][0]).startswith(("UNKNOWN", "NOREPLICAS"))
    assert cluster.ask(primary, Level.DC_QUORUM, b"EXISTS", b"{k}late") == b":0\r\n"


def test_an_endless_script_is_stopped_at_the_limit() -> None:
    cluster, _ = start()
    began_s = cluster.timeline.now_s

    replies = send(cluster, OTHER, Level.DC_QUORUM, [b"EVAL", ENDLESS, b"1", b"k"])
    run_for(cluster, 1)

    assert str(replies[0]).startswith("ERR Script ran for too long")
    assert 5 < cluster.timeline.now_s - began_s < 7
    assert cluster.ask(OTHER, Level.DC_QUORUM, b"EXISTS", b"k") == b":0\r\n"


@pytest.mark.parametrize("level", [Level.DC_QUORUM, Level.DC_SAFE_QUORUM])
def test_a_node_that_is_cut_off_during_a_script_is_replaced(level: Level) -> None:
    down_s: list[float] = []

    def cut_off(cluster: Simulation) -> None:
        if cluster.timeline.now_s > 2 and not cluster.network.cuts:
            cluster.isolate([primary])
        if cluster.nodes[OTHER].engine.table.of_key(b"k").primary_name != primary:
            down_s.append(cluster.timeline.now_s)

    cluster, primary = start(cut_off)

    replies = send(cluster, primary, level, [b"EVAL", FOUR_SECONDS, b"1", b"k"])
    run_for(cluster, 3)

    assert down_s[0] < 2 + 1.5 * cluster.settings.timeouts.down_after
    assert str(replies[0]).startswith("UNKNOWN")


def borrower_with_clock() -> tuple[Cluster, list[float]]:
    """Return a cluster, and the seconds that each look of its borrower's scripts at their clock has taken."""
    cluster, looks = started(), list[float]()

    def look() -> float:
        looks.append(0.01)
        return sum(looks)

    cluster.simulation.nodes[cluster.borrower].front.scripts.clock = look
    return cluster, looks


def with_slow_scripts(*, has_core: bool) -> Cluster:
    """Return a cluster in which time passes during the scripts of its borrower, the primary of `$c`."""

    def prepare(simulation: Simulation) -> None:
        for node in simulation.nodes.values():
            node.has_core = has_core

    cluster = started(prepare=prepare)
    simulation, node = cluster.simulation, cluster.simulation.nodes[cluster.borrower]

    def look() -> float:
        node.keep_busy(LOOK_S + 1e-3)
        simulation.run_for(LOOK_S)
        return simulation.timeline.now_s

    node.front.scripts.clock = ScriptClock(node.engine.roster, look, lambda: simulation.timeline.now_s).read
    return cluster


@pytest.mark.parametrize("has_core", [True, False])
@pytest.mark.parametrize("is_forwarded", [True, False])
@pytest.mark.parametrize("keys", [["1", "$c"], ["2", "$c", "$a"]])
def test_time_goes_on_behind_a_long_script_but_not_in_its_transaction(
    has_core: bool, is_forwarded: bool, keys: list[str]
) -> None:
    cluster = with_slow_scripts(has_core=has_core)
    client = cluster.client("" if is_forwarded else cluster.borrower)
    slow = ["EVAL", HALF_A_SECOND, *keys]
    lock = ["EVAL", "return redis.call('SET', KEYS[1], 'mine', 'NX', 'PX', 300)", *keys]

    for take in ("SET $c mine NX PX 300", lock):
        client("SET $c old PX 200")
        assert client(slow, take) == b"OK"
        assert client("GET $c") == b"mine"

    client("SET $c old PX 200")
    assert client.all("MULTI", slow, "GET $c", "EXEC", "GET $c")[-2:] == [[None, b"old"], None]


def slowly(cluster: Cluster, work: Callable[..., Any]) -> Callable[..., Any]:
    """Return a function that keeps the borrower busy for half a second."""

    def slow(*args: Any) -> Any:
        cluster.simulation.nodes[cluster.borrower].keep_busy(0.501)
        cluster.simulation.run_for(0.5)
        time.sleep(0.011)  # the core asks for the time only after 10 ms by its own clock
        return work(*args)

    return slow


@pytest.mark.parametrize("is_forwarded", [True, False])
@pytest.mark.parametrize("slow", [["SPOP $c"], ["MULTI", "SPOP $c", "EXEC"]])
def test_time_goes_on_behind_a_slow_write(
    is_forwarded: bool, slow: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = started()
    client, row = cluster.client("" if is_forwarded else cluster.borrower), ROWS[b"spop"]
    assert row.handler is not None
    monkeypatch.setattr(row, "handler", slowly(cluster, row.handler))

    assert client(*slow, "SET $c mine NX PX 300") == b"OK"
    assert client("GET $c") == b"mine"


@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_time_goes_on_behind_a_slow_read(level: Level, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = started([2])
    client, row = cluster.client(level=level), ROWS[b"bitcount"]
    assert row.handler is not None
    monkeypatch.setattr(row, "handler", slowly(cluster, row.handler))
    client("SET $b old PX 200")

    assert client("BITCOUNT $b", "GET $b") is None


def test_time_goes_on_behind_the_large_effects_of_a_peer(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = started()
    simulation, client = cluster.simulation, cluster.client()
    node, merge = simulation.nodes[cluster.borrower], Replica.merge_effects

    def merge_effects(replica: Replica, *args: Any) -> Any:
        return (slowly(cluster, merge) if replica is node.engine.roster.replica else merge)(replica, *args)

    monkeypatch.setattr(Replica, "merge_effects", merge_effects)
    node.keep_busy(0.1)  # so it gets both frames in one turn
    client("SADD $a 1")
    simulation.run_for(0.05)

    assert client("SET $c mine NX PX 300") == b"OK"
    assert client("GET $c") == b"mine"


@pytest.mark.parametrize("wait", ["BLPOP $c 0.4", "WAIT 3 400"])
def test_a_wait_behind_a_long_script_gets_all_its_time(wait: str) -> None:
    cluster = with_slow_scripts(has_core=True)
    client, timeline = cluster.client(cluster.borrower), cluster.simulation.timeline
    began_s = timeline.now_s

    client(["EVAL", HALF_A_SECOND, "1", "$c"], wait)

    assert 0.89 < timeline.now_s - began_s < 1.2


def test_a_script_does_not_loop_on_keys_that_are_not_borrowed_yet() -> None:
    cluster, looks = borrower_with_clock()
    client = cluster.client()
    client("MSET $a $b $b $c $c end")
    walk = "local k, n = KEYS[1], 0 while k ~= 'end' do k, n = redis.call('GET', k) or k, n + 1 end return n"

    assert client(["EVAL", walk, "1", "$a"]) == 3
    assert sum(looks) < 0.5


def test_a_long_script_behind_a_trial_runs_to_its_end_only_once() -> None:
    cluster, looks = borrower_with_clock()
    first = ["EVAL", "return redis.call('INCR', ARGV[1])", "2", "$a", "$b", "$c"]
    long = ["EVAL", "for i = 1, 400000 do end return redis.call('INCR', ARGV[1])", "2", "$a", "$b", "$c"]

    assert cluster.client().all(first, long) == [1, 2]
    assert 2 <= sum(looks) < 2.5


def test_a_long_script_whose_keys_cannot_be_borrowed_in_time_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = started()
    simulation, node = cluster.simulation, cluster.simulation.nodes[cluster.borrower]

    def look() -> float:
        node.keep_busy(LOOK_S + 1e-3)
        simulation.run_for(LOOK_S)
        return simulation.timeline.now_s

    def call(post: Post, route: Route, call: Any, answer: Callable[[Any], None]) -> None:
        if cluster.keys["$c"] in call.keys:
            post.roster.turn.soon(lambda: answer(None))
        else:
            send_call(post, route, call, answer)

    send_call = Post.call
    monkeypatch.setattr(Post, "call", call)
    node.front.scripts.clock = ScriptClock(node.engine.roster, look, lambda: simulation.timeline.now_s).read
    client = cluster.client(next(name for name in cluster.names if name != node.name))
    # A node on a busy machine waits longer, and so gets the borrower's error.
    client.connection.node.engine.spanning.borrower.post.deadlines.request_timeout_s += 0.5
    script = "for i = 1, 30000 do end return redis.call('INCR', ARGV[1])"

    replies = client.send(["EVAL", script, "2", "$a", "$b", "$c"])
    run_for(simulation, 10)

    assert [reply.split()[0] for reply in replies] == ["NOREPLICAS"]


def test_the_first_look_sends_a_heartbeat_if_the_turn_was_long() -> None:
    cluster, primary = start()
    roster = cluster.nodes[primary].engine.roster
    now_s = roster.turn.mono_s + 1.5

    cluster.nodes[primary].turn(ScriptClock(roster, mono_s=lambda: now_s).read)

    assert roster.busy_s == now_s


def test_gossip_waits_for_a_script_of_slow_commands() -> None:
    cluster, primary = start(racks=(2, 2, 2), look_s=0.75)
    run_for(cluster, 1)
    cluster.notes.clear()

    replies = send(cluster, primary, Level.DC_ONE, [b"EVAL", b"for i = 1, 8000 do end return 1", b"1", b"k"])

    run_for(cluster, 1)
    assert replies == [1]
    assert [note for note in cluster.notes if "gossip.died" in note or "peer.down" in note] == []


def test_gossip_does_not_suspect_the_node_of_a_long_script() -> None:
    cluster, primary = start(racks=(2, 2, 2))
    run_for(cluster, 3)
    cluster.notes.clear()

    replies = send(cluster, primary, Level.DC_ONE, [b"EVAL", FOUR_SECONDS, b"1", b"k"])

    run_for(cluster, 1)
    assert replies == [1]
    assert [note for note in cluster.notes if "gossip." in note] == []


@pytest.mark.parametrize("is_under_way", [False, True])
@pytest.mark.parametrize(
    "listing", [[b"KEYS", b"{k}*"], [b"EVAL_RO", b"return redis.call('KEYS', '{k}*')", b"1", b"k"]]
)
def test_quorum_list_outlasts_a_long_script(listing: list[bytes], is_under_way: bool) -> None:
    lists: list[list[Any]] = []

    def ask(cluster: Simulation) -> None:
        if not lists:
            lists.append(send(cluster, primary if is_under_way else OTHER, QUORUM, listing))

    cluster, primary = start(ask)
    assert cluster.ask(primary, QUORUM, b"SET", b"{k}a", b"v") == b"+OK\r\n"
    if is_under_way:
        ask(cluster)

    send(cluster, primary, QUORUM, [b"EVAL", FOUR_SECONDS, b"1", b"k"])
    run_for(cluster, 3)

    assert lists == [[[b"{k}a"]]]


@pytest.mark.parametrize("is_forwarded", [False, True])
def test_long_read_only_script_that_lists_runs_once_at_its_primary(is_forwarded: bool) -> None:
    cluster, primary = start()
    assert cluster.ask(primary, QUORUM, b"SET", b"{k}a", b"v") == b"+OK\r\n"
    cluster.nodes[OTHER].front.scripts.clock = lambda: 0.0
    script = b"redis.log(redis.LOG_WARNING, 'run') for i = 1, 60000 do end return redis.call('KEYS', '{k}*')"

    replies = send(cluster, OTHER if is_forwarded else primary, QUORUM, [b"EVAL_RO", script, b"1", b"k"])
    run_for(cluster, 1)

    assert replies == [[b"{k}a"]]
    assert len([note for note in cluster.notes if "script.log" in note and primary in note]) == 1
