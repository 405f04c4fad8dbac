"""Loans in a cluster with a node of a version that does not know them."""

from typing import Any

import pytest

from tests.unit.simulated.spanning import QUORUM, started
from trio_dynomite.protocol.frames import Ability

pytestmark = pytest.mark.usefixtures("few_slots")
BOTH = ("MULTI", "INCR $a", "INCR $b", "EXEC")


TRANSFER = ["EVAL", "redis.call('DECR', KEYS[1]) return redis.call('INCR', ARGV[1])", "1", "$a", "$b"]


def test_cross_shard_requests_are_refused_until_all_members_support_them() -> None:
    cluster = started()
    old, client = cluster.simulation.nodes[cluster.borrower].engine.own, cluster.client()
    old.abilities &= ~Ability.LOANS
    cluster.simulation.run_for(0.5)

    for commands in (BOTH, ["RENAME $a $b"], ["BLMOVE $a $b LEFT LEFT 0"]):
        assert client(*commands).startswith("CROSSSLOT")
    assert client(TRANSFER).startswith("ERR Attempted to access a non local key")
    assert client("DBSIZE") == 0
    old.abilities |= Ability.LOANS
    cluster.simulation.run_for(0.5)
    assert client(*BOTH) == [1, 1]


def test_node_without_cross_shard_support_is_accepted_once_no_key_is_locked() -> None:
    cluster, replies = started(), list[Any]()
    simulation, name = cluster.simulation, cluster.borrower
    others = [node.engine for node in simulation.nodes.values() if node is not simulation.nodes[name]]
    simulation.isolate([name])
    simulation.run_for(1.5)
    client = cluster.client(level=QUORUM)
    simulation.nodes[name].engine.own.abilities &= ~Ability.LOANS
    simulation.network.heal()

    while not any([engine.roster.peers[name].is_open for engine in others]):
        replies.append(client(*BOTH))
        simulation.run_for(0.02)
    assert not any([engine.store.hidden.records for engine in others])
    assert replies[0] == [1, 1]
    assert replies[-1].startswith("CROSSSLOT")


@pytest.mark.slow
@pytest.mark.parametrize("is_known", [True, False])
def test_node_without_cross_shard_support_waits_while_a_commit_has_no_majority(is_known: bool) -> None:
    cluster = started()
    simulation, old = cluster.simulation, cluster.borrower
    lender = cluster.primary(cluster.keys["$a"])
    third = next(name for name in cluster.names if name not in (old, lender))
    client = cluster.client(old, QUORUM)
    client(*BOTH)
    simulation.run_for(1)
    if not is_known:
        simulation.isolate([third])
        simulation.run_for(3)
    assert client(*BOTH) == [2, 2]
    simulation.isolate([old])
    simulation.isolate([lender])
    simulation.run_for(3)
    simulation.nodes[old].engine.own.abilities &= ~(Ability.LOANS | Ability.LOANS_IN_USE)
    simulation.network.heal()
    simulation.isolate([lender])

    simulation.run_for(8)
    assert not simulation.nodes[third].engine.roster.peers[old].is_open
    simulation.network.heal()
    cluster.run_until(lambda: simulation.nodes[third].engine.roster.peers[old].is_open, 10)
    assert cluster.client(third, QUORUM)("MGET $a $b") == [b"2", b"2"]
