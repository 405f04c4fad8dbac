"""Scripts whose trials find one key after the other."""

import pytest

from tests.sim.old.spanning import QUORUM, Client, Cluster, started
from trio_dynomite.coordinator.loans import borrower, copies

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


def far_client(cluster: Cluster) -> Client:
    return cluster.client(next(name for name in cluster.names if name != cluster.borrower), QUORUM)


@pytest.mark.parametrize("name", SUMS)
def test_script_that_uses_each_value_needs_few_trials(name: str) -> None:
    cluster, ids = started([2, 2, 2]), [str(at) for at in range(1, 201)]
    client = far_client(cluster)
    for node in cluster.simulation.nodes.values():
        node.front.scripts.clock = lambda: 0.0
    client(["SADD", "ids", *ids], *[f'MSET job:{at} {{"n":1,"user":{at}}} job:{at}:n 1' for at in ids])
    client(*[f"HSET user:{at} n 1" for at in ids])
    script = f"local sum = 0 {SUMS[name]} return redis.call('INCRBY', 'total', sum)"

    assert client.all(["EVAL", script, "1", "ids"], "GET total") == [200, b"200"]
    assert cluster.count("trials") < 12
    assert cluster.count("borrowed") < 1000


@pytest.mark.parametrize("first", [1200, 2300, 3100])
def test_search_for_the_first_existing_key_fails_only_beyond_the_limit(
    first: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in (borrower, copies):
        monkeypatch.setattr(module, "KEYS_MAX", 3000)
    cluster = started()
    client = far_client(cluster)
    for node in cluster.simulation.nodes.values():
        node.front.scripts.clock = lambda: 0.0
    script = """local at = 1
    while redis.call('EXISTS', 'id:' .. at) == 0 do at = at + 1 end
    return redis.call('INCRBY', 'found', at)"""

    reply = client(f"SET id:{first} 1", ["EVAL", script, "0"])
    assert reply == first if first < 3000 else "can borrow" in reply
    assert client("GET found") == (b"%d" % first if first < 3000 else None)
    assert cluster.count("trials") < 20


def with_chain(delay_s: float) -> tuple[Cluster, Client]:
    cluster = started()
    client, network = far_client(cluster), cluster.simulation.network
    client("SET $a 0", ["MSET", *[word for at in range(2000) for word in (f"n{at}", str(at + 1))]])
    network.delay_min_s = network.delay_max_s = delay_s
    return cluster, client


def test_script_follows_a_chain_for_longer_than_a_request_may_take() -> None:
    cluster, client = with_chain(0.02)
    began_s, replies = cluster.simulation.timeline.now_s, client.send(["EVAL", CHAIN, "1", "$a", "70"])
    cluster.run_until(lambda: replies, 10)
    assert (replies, cluster.count("borrowed") < 100) == ([b"70"], True)
    assert cluster.simulation.timeline.now_s > began_s + 4


@pytest.mark.parametrize(("steps", "ends"), [(30, True), (90, False)])
def test_chain_from_a_hot_key_starves_no_writer_and_ends_or_gives_advice(steps: int, ends: bool) -> None:
    cluster, client = with_chain(0.003 if ends else 0.006)
    replies, writer = client.send(["EVAL", CHAIN, "1", "$a", str(steps)]), cluster.client(level=QUORUM)
    for start in range(100, 2000, 100):
        assert replies or writer(f"SET $a {start}") == b"OK"
    assert int(replies[0]) % 100 == steps if ends else "pass the keys in KEYS" in replies[0], replies


def test_script_in_a_numbered_database_borrows_no_keys_of_the_first() -> None:
    cluster = started()
    script = ["EVAL", "return redis.call('MSET', KEYS[1], 1, KEYS[2], 1)", "2", "$a", "$b"]
    assert far_client(cluster).all("SELECT 1", script) == [b"OK", b"OK"]
    assert (cluster.count("borrowed"), cluster.count("trials")) == (2, 0)


def test_function_remembers_nothing_from_its_trials() -> None:
    cluster = started()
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
    client, ids = far_client(cluster), [str(at) for at in range(30)]
    client(["FUNCTION", "LOAD", library], ["RPUSH", "ids", *ids], *[f"SET price:{at} {at}" for at in ids])
    assert client("FCALL total 1 ids") == sum(range(30))


def test_wrong_stand_in_leads_to_few_loans() -> None:
    cluster = started()
    client = far_client(cluster)
    for node in cluster.simulation.nodes.values():
        node.front.scripts.clock = lambda: 0.0
    client(["SADD", "ids", *[f"m{at}" for at in range(600)]], "MSET current d d:version 1700000000")
    client("SET d:1700000000:chunks 2")
    script = """for _, key in ipairs(redis.call('SMEMBERS', KEYS[1])) do redis.call('EXISTS', key) end
    local name = redis.call('GET', redis.call('GET', 'current') .. ':version')
    local count = redis.call('GET', 'd:' .. name .. ':chunks')
    for at = 1, count do redis.call('GET', 'chunk:' .. at) end
    return count"""
    assert client(["EVAL", script, "2", "ids", "$a"]) == b"2"
    assert cluster.count("borrowed") < 5000
