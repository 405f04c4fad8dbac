"""A pipeline keeps its order while its commands wait for locked keys or a storage server.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

import pytest

from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
SIX = "a1 a2 b1 b2 c1 c2"
TXN_COORDINATOR = "b1"
TRANSFER = ["EVAL", "redis.call('DECR', KEYS[1]) return redis.call('INCR', ARGV[1])", "1", "almond", "beet"]


def test_pipeline_keeps_its_order_around_a_script_with_an_undeclared_key() -> None:
    cluster = SimCluster.started(SIX)
    for name in cluster.nodes:
        replies = cluster.connect(name, ONE).pipeline(
            "SET beet 10", TRANSFER, "INCR beet", TRANSFER, TRANSFER, "GET beet"
        )
        assert replies == ["OK", 11, 12, 13, 14, "14"]


@pytest.mark.sampled
@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_pipeline_keeps_order_at_a_scripts_first_undeclared_key(level: str) -> None:
    cluster = SimCluster.started(SIX)
    for name in cluster.nodes:
        client = cluster.connect(name, level)
        source = f"return {{redis.call('INCR', KEYS[1]), redis.call('INCR', ARGV[1])}} -- {name}"
        stays, strays, other = (
            ["EVAL", source, "1", *keys.split()] for keys in ("almond almond", "almond beet", "beet beet")
        )
        declared = ["EVAL", "return redis.call('INCR', KEYS[1])", "1", "almond"]
        client.pipeline(stays, "MSET almond 0 beet 0")
        replies = client.pipeline(
            "INCR beet", stays, strays, stays, declared, other, "INCR almond", "GET beet"
        )
        assert replies == [1, [1, 2], [3, 2], [4, 5], 6, [3, 4], 7, "4"]


def test_scripts_on_one_primary_do_not_wait_for_each_other() -> None:
    cluster = SimCluster.started()
    client = cluster.connect(TXN_COORDINATOR, ONE)
    script, took_s = ["EVAL", "return redis.call('INCR', ARGV[1])", "1", "almond", "almond"], []
    for length in (1, 100):
        start_s = cluster.now_s
        last = client.ask(*[script] * length)
        took_s.append(cluster.now_s - start_s)
    assert last == 101
    assert took_s[1] < 10 * took_s[0]


@pytest.mark.parametrize("crashed", [0, 1, 2])
def test_a_read_sees_the_write_before_it_that_a_failover_has_delayed(crashed: int) -> None:
    cluster = SimCluster.started()
    gone = cluster.nodes[crashed]
    keys = [f"k{number}" for number in range(12)]
    clients = [cluster.connect(name) for name in cluster.nodes if name != gone for _ in keys[::2]]
    clients[0].ask("MULTI", *[f"SET {key} old" for key in keys], "EXEC")
    cluster.kill(gone)
    replies = [client.send(f"SET {key} new", f"GET {key}") for client, key in zip(clients, keys, strict=True)]
    cluster.wait_until(lambda: all(len(pair) == 2 for pair in replies))

    assert {read for written, read in replies if written == "OK"} == {"new"}


def test_a_read_sees_the_write_before_it_when_the_primary_returns_during_a_fetch() -> None:
    cluster = SimCluster.started(storage="redis", uses_core=False)
    primary, stand_in, third = cluster.replicas("a1", "k")
    assert "error" not in cluster.admin(primary, "/api/state", state="STANDBY")
    cluster.wait(1.0)
    client = cluster.connect(third, ONE)
    cluster.pause_storage(stand_in, 1.0)
    written = client.send("APPEND k new")
    cluster.wait(0.03)
    read = client.send("GET k")
    cluster.wait(0.03)
    assert written == []

    cluster.admin(primary, "/api/state", state="NORMAL")
    cluster.wait_until(lambda: read)

    assert (written, read) == ([3], ["new"])


def test_write_waits_for_an_earlier_one_with_its_hash_tag_whose_key_is_fetched() -> None:
    cluster = SimCluster.started("a1", storage="redis", uses_core=False)
    client, other = cluster.connect("a1", ONE), cluster.connect("a1", ONE)
    client.ask("APPEND {t}flag 0")
    cluster.pause_storage("a1", 0.5)
    replies = client.send("APPEND {t}data new", "APPEND {t}flag 1")
    cluster.wait(0.1)
    seen = other.send("GET {t}flag")
    cluster.wait_until(lambda: bool(seen) and len(replies) == 2)

    assert (replies, seen) == ([3, 2], ["0"])


def test_reads_with_one_hash_tag_keep_their_order_while_keys_are_fetched() -> None:
    cluster = SimCluster.started("a1", storage="redis", uses_core=False)
    client, other = cluster.connect("a1", ONE), cluster.connect("a1", ONE)
    client.ask("SET {t}flag old")
    cluster.pause_storage("a1", 0.5)
    replies = client.send(*[f"PTTL {{t}}{number}" for number in range(20)], "GET {t}flag")
    cluster.wait(0.1)
    assert replies == []
    other.send("SET {t}flag new")
    cluster.wait_until(lambda: len(replies) == 21)

    assert replies[-1] == "new"


def test_pipelined_cross_shard_scripts_run_in_order_without_a_common_key() -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1", ONE)
    finds = [
        "EVAL",
        "return redis.call('INCR', ARGV[1] .. redis.call('INCR', ARGV[1]))",
        "2",
        "almond",
        "beet",
        "n",
    ]
    reads = ["EVAL", "return redis.call('GET', ARGV[1])", "2", "cocoa", "other", "n1"]
    assert client.pipeline(finds, reads, "INCR n1", finds, "GET n2") == [1, "1", 2, 1, "1"]


@pytest.mark.sampled
@pytest.mark.parametrize(("name", "within_s"), [("ARGV[1]", 0.5), ("math.random(1e9)", 6.0)])
def test_long_pipeline_of_scripts_that_find_their_own_keys_does_not_time_out(
    name: str, within_s: float
) -> None:
    cluster = SimCluster.started()
    client, script = cluster.connect("a1"), ["EVAL", f"return redis.call('INCR', {name})", "0"]
    client.ask([*script, "first"])
    replies = client.send(*[[*script, str(at)] for at in range(130)])
    cluster.wait_until(lambda: len(replies) == 130, within_s)
    assert replies == [1] * 130


def with_slow_links(**settings: float) -> SimCluster:
    cluster = SimCluster.started(settings=settings)
    cluster.delay("a1 b1 c1", "a1 b1 c1", 0.01)
    cluster.wait(1)
    return cluster


def test_scripts_share_their_rounds_again_after_the_transaction_coordinator_has_died() -> None:
    cluster = with_slow_links()
    client, script = cluster.connect("a1"), [*TRANSFER[:2], "2", "almond", "beet", "beet"]
    assert client.ask(script) == 1
    cluster.cut(TXN_COORDINATOR, "a1", is_one_way=True)
    survived = client.send(script)
    cluster.wait(0.05)
    cluster.kill(TXN_COORDINATOR, power=True)
    cluster.heal()

    behind = client.send(*[script] * 50)
    cluster.wait_until(lambda: survived)
    cluster.wait(0.5)

    assert survived + behind == list(range(2, 53))


@pytest.mark.thorough
def test_a_backlog_that_advances_fails_no_request() -> None:
    cluster = with_slow_links()
    cluster.ask("a1", *[f"SET link{number} link{number + 1}" for number in range(80)], "SET beet link0")
    follow = "return redis.call('SET', KEYS[2], redis.call('GET', redis.call('GET', KEYS[2])) or 'none')"
    start_s = cluster.now_s

    replies = cluster.ask_each("a1", [["EVAL", follow, "2", "almond", "beet"]] * 80)

    assert cluster.now_s - start_s > 3
    assert replies == ["OK"] * 80
    assert cluster.ask("a1", "GET beet") == "link80"
