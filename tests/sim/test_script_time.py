"""The time and the random numbers of scripts, also of those that the transaction coordinator runs many times.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

from typing import Any

from trio_dynomite.testing.sim_cluster import SimCluster

ONE = "DC_ONE"
TXN_COORDINATOR = "b1"
STEPS = 30
NOW_MS = "local time = redis.call('TIME') local now = time[1] * 1000 + math.floor(time[2] / 1000) "


def walking(cluster: SimCluster, first: str, last: str) -> list[Any]:
    """Start a script that finds the key `end` after many steps. The list gets its reply."""
    client = cluster.connect("a1")
    client.pipeline(*[f"SET step{at} step{at + 1}" for at in range(STEPS)], f"SET step{STEPS} end")
    walk = f"local key = KEYS[1] for _ = 0, {STEPS} do key = redis.call('GET', key) or error() end "
    return client.send(["EVAL", first + walk + last, "1", "step0"])


def test_time_differs_between_pipelined_requests_and_is_constant_within_a_script() -> None:
    script = ["EVAL", "return {redis.call('TIME'), redis.call('TIME')}", "1", "almond"]
    replies = SimCluster.started().connect("a1", ONE).pipeline(*[script] * 5, *["TIME"] * 5)
    assert all(first == second for first, second in replies[:5])
    assert len({tuple(time) for time in [pair[0] for pair in replies[:5]] + replies[5:]}) == 10


def test_script_that_locks_keys_in_many_rounds_sees_the_time_of_its_last_run() -> None:
    cluster = SimCluster.started()
    replies = walking(cluster, NOW_MS, "redis.call('SET', key, 1, 'PX', 1000) return now")
    cluster.wait_until(lambda: cluster.total("keys_borrowed") >= STEPS, every_s=0.001)
    seconds, micros = cluster.ask(TXN_COORDINATOR, "TIME")
    late_ms = 1000 * int(seconds) + int(micros) // 1000
    assert replies == []
    cluster.wait_until(lambda: replies)
    assert replies[0] >= late_ms
    assert cluster.ask("a1", "PEXPIRETIME end") == replies[0] + 1000


def test_script_whose_keys_depend_on_the_time_revives_no_expired_key() -> None:
    cluster = SimCluster.started()
    other = cluster.connect("a1")
    other.ask("SET end 1 PX 100")
    first = NOW_MS + "redis.call('MGET', 'end', now) "
    replies = walking(cluster, first, "return redis.call('PERSIST', key)")
    cluster.wait_until(lambda: replies)
    assert (replies, other.ask("GET end")) == ([0], None)


def test_scripts_get_new_random_numbers_while_another_script_locks_its_keys() -> None:
    cluster = SimCluster.started()
    other, numbers = cluster.connect("a1"), []
    replies = walking(cluster, "", "return 1")
    while not replies:
        numbers.append(other.ask(["EVAL", "return math.random(1e9)", "2", "almond", "beet"]))
    assert len(set(numbers)) == len(numbers) > 5
