"""Each error that a client gets is counted once, whatever way its request took."""

from collections import Counter

import pytest

from tests.sim.old.spanning import started
from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

REQUESTS = (
    "SET a 1",
    "SET a 1;GET b;SET c 1;INCR d;PING",
    "MULTI;SET a 1;EXEC",
    "EVAL return(redis.call('incr',KEYS[1])) 1 a",
    "MSET a 1 b 2 c 3 d 4",
    "MGET a b c d",
    "RENAME a b",
    "BLPOP list 1",
    "FLUSHALL",
    "FUNCTION FLUSH",
    "FCALL f 0",
)


@pytest.mark.parametrize("has_core", [False, True])
@pytest.mark.parametrize("is_noticed", [False, True])
def test_failures_are_counted_as_the_clients_get_them(is_noticed: bool, has_core: bool) -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    node = simulation.nodes[min(simulation.nodes)]
    node.has_core = has_core
    simulation.start()
    simulation.isolate([node.name])
    simulation.run_for(5.0 if is_noticed else 0.0)
    replies: list[object] = []

    for asked in REQUESTS:
        requests = [one.encode().split() for one in asked.split(";")]
        Connection.open(node, Level.DC_QUORUM).send(requests, [replies.append] * len(requests))
    simulation.run_for(10.0)

    node.front.catch_up()
    words = Counter([str(reply).split()[0] for reply in replies])
    failures = {word: words[word] for word in ("NOREPLICAS", "UNKNOWN", "TIMEOUT") if word in words}
    tallies = node.front.statistics.tallies
    assert {word: count for word, count in tallies.errors.items() if word != "ERR"} == failures
    assert tallies.failures == sum(failures.values()) > 10


def test_errors_of_commands_are_counted_once_in_wrappers_and_repeated_runs() -> None:
    cluster = started()
    client, unknown = cluster.client(), "a" * 40
    strays = "EVAL return(redis.pcall('incr',ARGV[1]).err) 1 $a $b"  # its own error is no reply
    client("MSET $a text $b text")

    client(f"EVALSHA {unknown} 1 $b")
    client("MULTI", "INCR $b", "EXEC")
    client("MULTI", "INCR $a", strays, "EXEC")
    client("SELECT 1", f"EVALSHA {unknown} 0")

    errors: Counter[str] = Counter()
    for node in cluster.simulation.nodes.values():
        errors.update(node.front.statistics.tallies.errors)
    assert errors == {"NOSCRIPT": 2, "ERR": 2}
