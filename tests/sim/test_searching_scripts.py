"""Scripts that find one undeclared key after the other need few trials and lock few keys.

The keys `almond`, `beet` and `cocoa` have different primaries: with three racks of one node a1, c1 and b1.
The primary of `cocoa` is the transaction coordinator, which runs the requests on keys of several primaries.
"""

import pytest

from trio_dynomite.testing.sim_client import SimClient
from trio_dynomite.testing.sim_cluster import SimCluster

SIX = "a1 a2 b1 b2 c1 c2"
SUMS = {
    "index": """for _, id in ipairs(redis.call('SMEMBERS', KEYS[1])) do
        sum = sum + cjson.decode(redis.call('GET', 'job:' .. id)).n
    end""",
    "two kinds of values": """for id = 1, redis.call('SCARD', KEYS[1]) do
        sum = sum + cjson.decode(redis.call('GET', 'job:' .. id)).n * redis.call('GET', 'job:' .. id .. ':n')
    end""",
    "values that name keys": """for id = 1, redis.call('SCARD', KEYS[1]) do
        sum = sum + redis.call('HGET', 'user:' .. cjson.decode(redis.call('GET', 'job:' .. id)).user, 'n')
    end""",
    "until one is absent": "while redis.call('EXISTS', 'job:' .. sum + 1) == 1 do sum = sum + 1 end",
}
CHAIN = """local at = redis.call('GET', KEYS[1])
for _ = 1, ARGV[1] do at = redis.call('GET', 'n' .. at) end
return at"""


@pytest.mark.sampled
@pytest.mark.parametrize("name", SUMS)
def test_script_that_uses_each_value_needs_few_trial_runs(name: str) -> None:
    cluster, ids = SimCluster.started(SIX), [str(at) for at in range(1, 201)]
    client = cluster.connect("a2")
    cluster.set_script_speed("", 0)
    client.ask(["SADD", "ids", *ids], *[f'SET job:{at} {{"n":1,"user":{at}}}' for at in ids])
    client.ask(*[f"SET job:{at}:n 1" for at in ids])
    client.ask(*[f"HSET user:{at} n 1" for at in ids])
    script = f"local sum = 0 {SUMS[name]} return redis.call('INCRBY', 'total', sum)"

    assert client.pipeline(["EVAL", script, "1", "ids"], "GET total") == [200, "200"]
    assert cluster.total("spanning_trials") < 12
    assert cluster.total("keys_borrowed") < 1000


def with_chain(delay_s: float) -> tuple[SimCluster, SimClient]:
    cluster = SimCluster.started()
    client = cluster.connect("a1")
    client.ask("SET almond 0", *[f"SET n{at} {at + 1}" for at in range(2000)])
    cluster.delay("a1 b1 c1", "a1 b1 c1", delay_s - 0.0016)  # the network adds so much on average
    return cluster, client


def test_script_follows_a_chain_for_longer_than_a_request_may_take() -> None:
    cluster, client = with_chain(0.02)
    began_s, replies = cluster.now_s, client.send(["EVAL", CHAIN, "1", "almond", "70"])
    cluster.wait_until(lambda: replies, 10)
    assert (replies, cluster.total("keys_borrowed") < 100) == (["70"], True)
    assert cluster.now_s > began_s + 4


@pytest.mark.sampled
@pytest.mark.parametrize(("steps", "ends"), [(30, True), (90, False)])
def test_script_that_follows_keys_from_a_hot_key_starves_no_writer_and_ends_or_gives_advice(
    steps: int, ends: bool
) -> None:
    cluster, client = with_chain(0.003 if ends else 0.006)
    replies, writer = client.send(["EVAL", CHAIN, "1", "almond", str(steps)]), cluster.connect("a1")
    for start in [*range(100, 2000, 100)] * 2:
        assert replies or writer.ask(f"SET almond {start}") == "OK"
    assert int(replies[0]) % 100 == steps if ends else "pass the keys in KEYS" in replies[0], replies


def test_script_in_a_numbered_database_locks_no_keys_of_database_0() -> None:
    cluster = SimCluster.started()
    script = ["EVAL", "return redis.call('MSET', KEYS[1], 1, KEYS[2], 1)", "2", "almond", "beet"]
    assert cluster.connect("a1").pipeline("SELECT 1", script) == ["OK", "OK"]
    assert (cluster.total("keys_borrowed"), cluster.total("spanning_trials")) == (2, 0)


def test_function_keeps_no_state_from_its_trial_runs() -> None:
    cluster = SimCluster.started()
    library = """#!lua name=memo
    local prices = {}
    redis.register_function('total', function(keys)
        local sum = 0
        for _, id in ipairs(redis.call('LRANGE', keys[1], 0, -1)) do
            prices[id] = prices[id] or redis.call('GET', 'price:' .. id) or 0
            sum = sum + prices[id]
        end
        return sum
    end)"""
    client, ids = cluster.connect("a1"), [str(at) for at in range(30)]
    client.ask(["FUNCTION", "LOAD", library], ["RPUSH", "ids", *ids], *[f"SET price:{at} {at}" for at in ids])
    assert client.ask("FCALL total 1 ids") == sum(range(30))


def test_wrongly_guessed_value_in_a_trial_run_locks_few_keys() -> None:
    cluster = SimCluster.started()
    client = cluster.connect("a1")
    cluster.set_script_speed("", 0)
    client.ask(["SADD", "ids", *[f"m{at}" for at in range(600)]], "MSET current d d:version 1700000000")
    client.ask("SET d:1700000000:chunks 2")
    script = """for _, key in ipairs(redis.call('SMEMBERS', KEYS[1])) do redis.call('EXISTS', key) end
    local name = redis.call('GET', redis.call('GET', 'current') .. ':version')
    local count = redis.call('GET', 'd:' .. name .. ':chunks')
    for at = 1, count do redis.call('GET', 'chunk:' .. at) end
    return count"""
    assert client.ask(["EVAL", script, "2", "ids", "almond"]) == "2"
    assert cluster.total("keys_borrowed") < 5000
