"""A large collection costs a replica that comes back what it has missed, and not the collection."""

import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

SIZE = 3000
FILL = {
    "hash": [b"HSET", b"k", *[text for at in range(SIZE) for text in (b"f%d" % at, b"value")]],
    "set": [b"SADD", b"k", *[b"f%d" % at for at in range(SIZE)]],
    "zset": [b"ZADD", b"k", *[text for at in range(SIZE) for text in (b"%d" % at, b"f%d" % at)]],
}
SHOW = {
    "hash": [b"HGETALL", b"k"],
    "set": [b"SMEMBERS", b"k"],
    "zset": [b"ZRANGE", b"k", b"0", b"-1", b"WITHSCORES"],
}
CHANGE = {
    "hash": [[b"HSET", b"k", b"f1", b"new"], [b"HDEL", b"k", b"f2"], [b"HINCRBY", b"k", b"n", b"7"]],
    "set": [[b"SADD", b"k", b"new"], [b"SREM", b"k", b"f2"]],
    "zset": [[b"ZADD", b"k", b"0.5", b"f9"], [b"ZREM", b"k", b"f2"], [b"ZINCRBY", b"k", b"7", b"f3"]],
}
AWAY, ASKED = "d1r3n1", "d1r1n1"


def a_cluster(kind: str) -> Simulation:
    simulation = Simulation(layout([1, 1, 1]), 7)
    simulation.start()
    simulation.ask(ASKED, Level.DC_QUORUM, *FILL[kind])
    simulation.run_for(1.0)
    return simulation


def told(simulation: Simulation) -> int:
    return sum(node.engine.roster.delivery.sent_bytes for node in simulation.nodes.values())


def assert_alike(simulation: Simulation, kind: str) -> None:
    """Everybody has the same, as each node's own copy tells."""
    digests = {node.engine.replica.digest_of(b"k") for node in simulation.nodes.values()}
    assert len(digests) == 1
    seen = [
        sorted(simulation.ask(name, Level.DC_ONE, *SHOW[kind]).split(b"\r\n")) for name in simulation.nodes
    ]
    assert seen[0] == seen[1] == seen[2]


@pytest.mark.parametrize("kind", FILL)
def test_a_returning_replica_is_sent_the_elements_that_it_missed(kind: str) -> None:
    simulation = a_cluster(kind)
    simulation.isolate([AWAY])
    simulation.run_for(2.0)
    for request in CHANGE[kind]:
        assert simulation.ask(ASKED, Level.DC_QUORUM, *request)[:1] != b"-"
    simulation.network.heal()
    simulation.run_for(3.0)
    assert 0 < told(simulation) < 2000
    assert_alike(simulation, kind)


@pytest.mark.parametrize("change", [[b"PERSIST", b"k"], [b"EXPIRE", b"k", b"100"]])
def test_a_replica_where_it_has_expired_is_sent_the_whole(change: list[bytes]) -> None:
    simulation = a_cluster("hash")
    simulation.ask(ASKED, Level.DC_QUORUM, b"EXPIRE", b"k", b"3")
    simulation.isolate([AWAY])
    simulation.run_for(2.0)
    simulation.ask(ASKED, Level.DC_QUORUM, *CHANGE["hash"][0])
    simulation.ask(ASKED, Level.DC_QUORUM, *change)
    simulation.run_for(3.0)
    simulation.ask(ASKED, Level.DC_QUORUM, *CHANGE["hash"][1])
    simulation.network.heal()
    simulation.run_for(3.0)
    assert simulation.ask(AWAY, Level.DC_ONE, b"HLEN", b"k") == b":%d\r\n" % (SIZE - 1)
    assert_alike(simulation, "hash")
