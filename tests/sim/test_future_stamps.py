"""A timestamp from the far future poisons no key: the next write or delete is newer, whoever does it."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

TEN_YEARS_S = 10 * 365 * 86_400
TYPES = {
    "string": ("SET {} old", "SET {} new", "GET {}", "new"),
    "counter": ("INCRBY {} 5", "INCRBY {} 2", "GET {}", "7"),
    "hash": ("HSET {} f old", "HSET {} f new", "HGET {} f", "new"),
    "field": ("HINCRBY {} f 5", "HDEL {} f", "HGET {} f", None),
    "set": ("SADD {} m", "SREM {} m", "SCARD {}", 0),
    "zset": ("ZADD {} 1 m", "ZADD {} 2 m", "ZSCORE {} m", "2"),
    "list": ("RPUSH {} a b", "LPOP {}", "LRANGE {} 0 -1", ["b"]),
    "stream": ("XADD {} 1-1 f v", "XDEL {} 1-1", "XLEN {}", 0),
    "type": ("SADD {} m", "SET {} new", "GET {}", "new"),
}
"""By key: how it is made, changed, and read, and what is read then."""


def ask(cluster: SimCluster, command: str, key: str = "") -> Any:
    reply = cluster.ask(cluster.running[0], command.format(key))
    assert not isinstance(reply, ErrorReply), (command, key, reply)
    return reply


@pytest.fixture
def cluster() -> SimCluster:
    """Its keys were written while all clocks were ten years ahead. The clocks are right again."""
    made = SimCluster.started("a1 b1 c1 x1 y1", storage="disk", settings={"timeouts.max_clock_drift": 1.0})
    for node in made.nodes:
        made.set_clock(node, TEN_YEARS_S)
    made.wait(1)
    for key, (make, _, _, _) in TYPES.items():
        ask(made, make, key)
    ask(made, "SET dated v PX 600000")
    for node in made.nodes:
        made.set_clock(node, 0)
    made.wait(1)
    info = made.info("a1")
    assert int(info["master_repl_offset"]) / 1e3 - int(info["server_time_usec"]) / 1e6 > TEN_YEARS_S - 10
    return made


def check_all(cluster: SimCluster) -> None:
    """Each key can be changed, deleted, made anew, expired and flushed, and every node sees that."""
    for key, (make, change, read, reply) in TYPES.items():
        ask(cluster, change, key)
        assert ask(cluster, read, key) == reply, key
        cluster.ask(cluster.running[0], make.format(key))
        assert [ask(cluster, command, key) for command in ("DEL {}", "EXISTS {}")] == [1, 0], key
        ask(cluster, make, key)
        assert ask(cluster, "PEXPIRE {} 50", key) == 1
        cluster.wait(0.1)
        assert ask(cluster, "EXISTS {}", key) == 0, key
        ask(cluster, make, key)
    assert ask(cluster, "PERSIST dated") == 1
    assert ask(cluster, "FLUSHALL") == "OK"
    assert ask(cluster, f"EXISTS dated {' '.join(TYPES)}") == 0
    assert ask(cluster, "SET string new") == "OK"
    cluster.start()
    cluster.wait(3)
    assert cluster.differences() == []
    assert [cluster.ask(node, "GET string", level="DC_ONE") for node in cluster.nodes] == ["new"] * 5


def test_keys_with_future_timestamps_can_be_changed(cluster: SimCluster) -> None:
    check_all(cluster)


@pytest.mark.thorough
def test_keys_with_future_timestamps_can_be_changed_after_a_failover(cluster: SimCluster) -> None:
    cluster.kill("a1", power=True)
    cluster.wait(3)
    check_all(cluster)


@pytest.mark.thorough
def test_keys_with_future_timestamps_can_be_changed_after_a_restart_of_all_nodes(cluster: SimCluster) -> None:
    cluster.kill()
    cluster.start()
    cluster.wait_settled()
    check_all(cluster)


@pytest.mark.thorough
@pytest.mark.parametrize("keeper", ["a1", "y1"])
def test_keys_with_future_timestamps_can_be_changed_by_nodes_that_have_only_copied_them(
    cluster: SimCluster, keeper: str
) -> None:
    cluster.kill()
    cluster.wipe(" ".join([node for node in cluster.nodes if node != keeper]), storage="memory")
    cluster.start()
    cluster.wait_settled()
    check_all(cluster)
