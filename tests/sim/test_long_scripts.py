"""Peers wait for a node that runs a long script, and no longer than that.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

from itertools import product
from typing import Any

import pytest

from trio_dynomite.testing.sim_client import Command
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
SIX = "a1 a2 b1 b2 c1 c2"
TXN_COORDINATOR = "b1"
LOOK_S = 0.1
"""The time of 2000 instructions of Lua."""
FOUR_SECONDS = ["EVAL", "for i = 1, 80000 do end return redis.call('INCR', KEYS[1])", "1", "k"]
HALF_A_SECOND = "for i = 1, 10000 do end"


def with_slow_scripts(
    nodes: str = "a1 b1 c1", key: str = "k", look_s: float = LOOK_S, **options: Any
) -> tuple[SimCluster, str]:
    """Return a cluster, and the primary of a key, on which scripts take time. Of three nodes, a1 has `k`."""
    cluster = SimCluster.started(nodes, **options)
    cluster.wait(3.0 if len(cluster.nodes) > 3 else 1.0)  # links between nodes without common slots close
    primary = cluster.replicas("a1", key)[0]
    cluster.set_script_speed(primary, look_s)
    cluster.log.clear()
    return cluster, primary


def meanwhile(
    cluster: SimCluster, node: str, *commands: Command, level: str = QUORUM, after_s: float = 0.15
) -> list[Any]:
    """Send a pipeline when the next script has begun. The list gets the replies."""
    replies: list[Any] = []
    cluster.after(after_s, lambda: cluster.connect(node, level).send(*commands, then=replies.extend))
    return replies


def run(cluster: SimCluster, node: str, script: Command, level: str = QUORUM) -> Any:
    """Return the reply to a script, a second after it has come."""
    reply = cluster.ask(node, script, level=level)
    cluster.wait(1.0)
    return reply


def lines_with(cluster: SimCluster, *words: str) -> list[str]:
    return [line for line in cluster.log if any(word in line for word in words)]


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("level", "node"),
    [(ONE, "a1"), (QUORUM, "a1"), *product((ONE, QUORUM, "DC_SAFE_QUORUM", "DC_EACH_SAFE_QUORUM"), ["b1"])],
)
def test_a_long_script_and_the_writes_behind_it_are_answered(level: str, node: str) -> None:
    cluster, _ = with_slow_scripts()
    began_s, behind = cluster.now_s, meanwhile(cluster, "b1", "INCR k", "HSET {k} f v", level=level)

    assert (run(cluster, node, FOUR_SECONDS, level), behind) == (1, [2, 1])
    assert cluster.now_s > began_s + 4.9
    assert lines_with(cluster, "peer.") == []


@pytest.mark.thorough
@pytest.mark.parametrize("nodes", [SIX, "a1 a2 a3 a4 a5 a6"])
def test_requests_through_nodes_without_a_link_wait_for_a_script(nodes: str) -> None:
    cluster, primary = with_slow_scripts(nodes)
    behind = [
        meanwhile(cluster, name, f"INCR {{k}}{name}", "GET k") for name in cluster.nodes if name != primary
    ]

    assert (run(cluster, primary, FOUR_SECONDS), behind) == (1, [[1, "1"]] * 5)
    assert lines_with(cluster, "peer.down") == []


def test_a_long_script_that_is_the_first_request_on_a_link_is_answered() -> None:
    cluster, far = with_slow_scripts(SIX)[0], "a2"
    assert far not in cluster.replicas("a1", "k")

    assert run(cluster, far, FOUR_SECONDS, ONE) == 1
    assert lines_with(cluster, "peer.down") == []


def test_a_write_is_answered_at_any_point_of_a_script() -> None:
    cluster, primary = with_slow_scripts()
    sent = [meanwhile(cluster, "b1", "INCR k", level=ONE, after_s=LOOK_S * at) for at in range(1, 41)]

    run(cluster, primary, FOUR_SECONDS, ONE)

    assert sorted(sent, key=str) == sorted([[2 + number] for number in range(40)], key=str)


@pytest.mark.parametrize("node", ["b1", "c1"], ids=["transaction coordinator", "other"])
def test_requests_on_several_primaries_wait_for_a_script(node: str) -> None:
    cluster, primary = with_slow_scripts()
    behind = [
        meanwhile(cluster, node, "MSETNX {k}1 v cocoa v"),
        meanwhile(cluster, node, "SELECT 1", "FLUSHDB"),
    ]

    run(cluster, primary, FOUR_SECONDS)

    assert behind == [[1], ["OK", "OK"]]


@pytest.mark.thorough
def test_cross_shard_write_succeeds_behind_the_longest_script_on_one_of_its_primaries() -> None:
    # It has no slot in common with the transaction coordinator.
    cluster, participant = with_slow_scripts(SIX)[0], "a2"
    cluster.set_script_speed(participant, LOOK_S)
    own, others = cluster.key_of(participant), [name for name in cluster.nodes if name != participant]
    behind = [
        meanwhile(cluster, name, f"MSETNX {{{own}}}{name} v {{cocoa}}{name} v", after_s=LOOK_S)
        for name in others
    ]

    run(cluster, participant, ["EVAL", "for i = 1, 96000 do end", "1", own], ONE)

    assert behind == [[1]] * 5


@pytest.mark.sampled
@pytest.mark.parametrize("nodes", ["a1 b1 c1", SIX])
def test_a_blocking_command_does_not_take_the_keys_of_a_busy_node_for_empty(nodes: str) -> None:
    cluster, primary = with_slow_scripts(nodes)
    low, fars = cluster.key_of("b1"), ["a2", "b2", "c2"] if nodes == SIX else ["b1"]
    cluster.ask(primary, "RPUSH {k}high" + " job" * 6, f"RPUSH {low} job", "XADD {k}log 1-1 f v")
    cluster.wait(2.0)
    expected = {
        f"BLPOP {{k}}high {low} 0.1": ["{k}high", "job"],
        f"BLPOP {{k}}high {low} 0": ["{k}high", "job"],
        "XREAD BLOCK 100 STREAMS {k}log 0": [["{k}log", [["1-1", ["f", "v"]]]]],
    }
    behind = [meanwhile(cluster, far, command) for far in fars for command in expected]

    run(cluster, primary, FOUR_SECONDS)

    assert behind == [[reply] for reply in expected.values()] * len(fars)


def test_a_write_that_was_passed_on_to_a_busy_node_does_not_start_after_its_error() -> None:
    cluster, primary = with_slow_scripts()
    last = cluster.replicas(primary, "k")[-1]
    cluster.forbid_tunnels()
    cluster.cut(primary, last, is_one_way=True)
    cluster.wait(6.0)
    behind = meanwhile(cluster, last, "SET {k}late v")

    run(cluster, primary, ["EVAL", "for i = 1, 60000 do end return redis.call('INCR', KEYS[1])", "1", "k"])
    cluster.wait(1.0)

    assert behind[0].startswith(("UNKNOWN", "NOREPLICAS"))
    assert cluster.ask(primary, "EXISTS {k}late") == 0


def test_an_endless_script_is_stopped_at_the_limit_and_undone() -> None:
    cluster, _ = with_slow_scripts()
    began_s = cluster.now_s

    reply = cluster.ask("b1", ["EVAL", "redis.call('INCR', KEYS[1]) while true do end", "1", "k"])

    assert reply.startswith("ERR Script ran for too long")
    assert 5 < cluster.now_s - began_s < 6
    assert cluster.ask("b1", "EXISTS k") == 0


@pytest.mark.parametrize("level", [QUORUM, "DC_SAFE_QUORUM"])
def test_a_node_that_is_cut_off_during_a_script_is_replaced(level: str) -> None:
    cluster, primary = with_slow_scripts()
    leaders: list[str] = []
    cluster.after(1.0, lambda: cluster.isolate(primary))
    for after_s in (0.9, 2.5):  # a node is down after one second
        cluster.after(after_s, lambda: leaders.append(cluster.where("b1", "k")["leader"]))

    assert run(cluster, primary, FOUR_SECONDS, level).startswith("UNKNOWN")
    assert leaders == ["a1", "b1"]


@pytest.mark.sampled
@pytest.mark.parametrize("uses_core", [True, False])
@pytest.mark.parametrize("is_forwarded", [True, False])
@pytest.mark.parametrize("keys", [["1", "cocoa"], ["2", "cocoa", "almond"]])
def test_expiry_clock_advances_after_a_long_script_but_not_within_its_transaction(
    uses_core: bool, is_forwarded: bool, keys: list[str]
) -> None:
    cluster, _ = with_slow_scripts(key="cocoa", uses_core=uses_core)
    client = cluster.connect("a1" if is_forwarded else TXN_COORDINATOR, ONE)
    slow = ["EVAL", HALF_A_SECOND, *keys]
    lock = ["EVAL", "return redis.call('SET', KEYS[1], 'mine', 'NX', 'PX', 300)", *keys]

    for take in ("SET cocoa mine NX PX 300", lock):
        client.ask("SET cocoa old PX 200")
        assert client.ask(slow, take) == "OK"
        assert client.ask("GET cocoa") == "mine"

    client.ask("SET cocoa old PX 200")
    assert client.pipeline("MULTI", slow, "GET cocoa", "EXEC", "GET cocoa")[-2:] == [[None, "old"], None]


@pytest.mark.parametrize("wait", ["BLPOP cocoa 0.4", "WAIT 3 400"])
def test_blocking_command_after_a_long_script_gets_its_full_timeout(wait: str) -> None:
    cluster, primary = with_slow_scripts(key="cocoa")
    began_s = cluster.now_s

    cluster.ask(primary, ["EVAL", HALF_A_SECOND, "1", "cocoa"], wait, level=ONE)

    assert 0.89 < cluster.now_s - began_s < 1.2


def test_script_does_not_loop_on_keys_that_are_not_locked_yet() -> None:
    cluster, _ = with_slow_scripts(key="cocoa", look_s=0.01)
    cluster.ask("a1", "MSET almond beet beet cocoa cocoa end", level=ONE)
    walk = "local k, n = KEYS[1], 0 while k ~= 'end' do k, n = redis.call('GET', k) or k, n + 1 end return n"
    began_s = cluster.now_s

    assert cluster.ask("a1", ["EVAL", walk, "1", "almond"], level=ONE) == 3
    assert cluster.now_s - began_s < 0.5


def test_long_script_with_undeclared_keys_runs_to_its_end_only_once() -> None:
    cluster, _ = with_slow_scripts(key="cocoa", look_s=0.01)
    source, rest = "return redis.call('INCR', ARGV[1])", ["2", "almond", "beet", "cocoa"]
    first, long = ["EVAL", source, *rest], ["EVAL", f"for i = 1, 400000 do end {source}", *rest]
    began_s = cluster.now_s

    assert cluster.connect("a1", ONE).pipeline(first, long) == [1, 2]
    assert 2 <= cluster.now_s - began_s < 2.5


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("look_s", "loops", "events"),
    [(0.75, 8000, ("gossip.died", "peer.down")), (LOOK_S, 80000, ("gossip.",))],
    ids=["slow commands", "quick commands"],
)
def test_gossip_does_not_give_up_the_node_of_a_long_script(
    look_s: float, loops: int, events: tuple[str, ...]
) -> None:
    cluster, primary = with_slow_scripts(SIX, look_s=look_s)

    assert run(cluster, primary, ["EVAL", f"for i = 1, {loops} do end return 1", "1", "k"], ONE) == 1
    assert lines_with(cluster, *events) == []


@pytest.mark.parametrize("is_under_way", [False, True])
@pytest.mark.parametrize("listing", ["KEYS {k}*", "EVAL_RO return(redis.call('KEYS','{k}*')) 1 k"])
def test_a_listing_at_a_quorum_outlasts_a_long_script(listing: str, is_under_way: bool) -> None:
    cluster, primary = with_slow_scripts()
    assert cluster.ask(primary, "SET {k}a v") == "OK"
    listed = cluster.connect(primary).send(listing) if is_under_way else meanwhile(cluster, "b1", listing)

    run(cluster, primary, FOUR_SECONDS)
    cluster.wait_until(lambda: listed, 2.0)

    assert listed == [["{k}a"]]


@pytest.mark.parametrize("node", ["a1", "b1"], ids=["here", "forwarded"])
def test_a_long_read_only_script_that_lists_runs_once_at_its_primary(node: str) -> None:
    cluster, primary = with_slow_scripts()
    assert cluster.ask(primary, "SET {k}a v") == "OK"
    cluster.set_script_speed("b1", 0)
    script = "redis.log(redis.LOG_WARNING, 'run') for i = 1, 60000 do end return redis.call('KEYS', '{k}*')"

    assert run(cluster, node, ["EVAL_RO", script, "1", "k"]) == ["{k}a"]
    assert len(cluster.logged("script.log", primary)) == 1
