"""A virtual machine that stood still, and whose clocks do not know it: its node was replaced meanwhile."""

import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

READ = b"return redis.call('GET', KEYS[1])"
REQUESTS = {
    "GET": [b"GET", b"key"],
    "SET NX": [b"SET", b"key", b"mine", b"NX", b"GET"],
    "script": [b"EVAL", READ, b"1", b"key"],
    "undeclared": [b"EVAL", b"return redis.call('GET', ARGV[1])", b"1", b"{key}other", b"key"],
    "GETEX": [b"GETEX", b"key"],
    "KEYS": [b"KEYS", b"{key}*"],
}


@pytest.mark.parametrize("name", REQUESTS)
@pytest.mark.parametrize("after_ms", [0, 1, 300])
def test_a_resumed_primary_returns_no_replaced_value(name: str, after_ms: int) -> None:
    simulation = Simulation(layout([1, 1, 1]), 1)
    simulation.start()
    primary = next(node for node in simulation.nodes.values() if node.engine.table.of_key(b"key").is_primary)
    other = next(node.name for node in simulation.nodes.values() if node is not primary)
    assert simulation.ask(other, Level.DC_QUORUM, b"SET", b"key", b"old") == b"+OK\r\n"
    simulation.run_for(0.1)

    primary.pause()
    simulation.run_for(5.0)
    assert simulation.ask(other, Level.DC_QUORUM, b"SET", b"key", b"new") == b"+OK\r\n"
    assert simulation.ask(other, Level.DC_QUORUM, b"SET", b"{key}new", b"v") == b"+OK\r\n"
    primary.behind_s = 5.0
    replies: list[bytes] = []

    def ask() -> None:
        simulation.call(primary.name, Level.DC_QUORUM, REQUESTS[name], replies.append)

    if after_ms:
        simulation.timeline.after(after_ms / 1000, ask)
    else:
        # It lies in a socket already, before anything that tells of the change.
        primary._waiting, waiting = [], primary._waiting
        ask()
        primary._waiting += waiting
    primary.resume()
    simulation.run_for(4.0)

    assert replies
    assert all(reply.endswith(b"new\r\n") or reply.startswith(b"-") for reply in replies)
