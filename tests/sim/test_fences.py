"""A flush is ordered with the requests on several keys."""

from collections.abc import Callable
from typing import Any

import pytest

from tests.sim.spanning import QUORUM, Cluster, Command, started
from tests.sim.test_loans import BOTH, hammer, without_core
from tests.sim.test_undeclared_keys import with_one_route
from trio_dynomite.coordinator.all_keys import survey, walk
from trio_dynomite.testing.simulation import Simulation

LISTS = [f"list{at}" for at in range(6)]
MOVES: dict[str, Callable[[str, str], list[Command]]] = {
    "command": lambda one, other: [f"RPOPLPUSH {one} {other}"],
    "blocking": lambda one, other: [f"BRPOPLPUSH {one} {other} 0.01"],
    "transaction": lambda one, other: ["MULTI", f"RPOPLPUSH {one} {other}", "EXEC"],
    "script": lambda one, other: [
        ["EVAL", "return redis.call('RPOPLPUSH', KEYS[1], ARGV[1])", "1", one, other]
    ],
}


@pytest.fixture(autouse=True)
def short_stretches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(walk, "KEYS_A_FLUSH", 1)


def left_by_flush(cluster: Cluster, move: str, flush: str, lists: list[str] = LISTS) -> int:
    """Flush while elements go round some lists. Return how many of these still exist."""
    client, replies = cluster.client(cluster.names[-1], QUORUM), list[Any]()
    client(*[f"RPUSH {name} 1 2 3 4" for name in lists])
    pairs = zip(lists, [*lists[1:], lists[0]], strict=True)
    stops = [hammer(cluster, MOVES[move](*pair), 3, replies) for pair in pairs]
    cluster.simulation.run_for(0.03)
    assert client(flush) == b"OK"
    for stop in stops:
        stop()
    cluster.simulation.run_for(0.05)
    assert not [reply for reply in replies if isinstance(reply, str)]
    assert not [node for node in cluster.simulation.nodes.values() if node.engine.fences.standing]
    return int(client(["EXISTS", *lists]))


@pytest.mark.parametrize(("move", "flush"), [("command", "FLUSHALL"), ("script", "FLUSHDB")])
def test_nothing_escapes_a_flush_to_another_primary(move: str, flush: str) -> None:
    cluster = started([2, 2, 2])
    assert left_by_flush(cluster, move, flush, list(cluster.keys)) == 0


@pytest.mark.parametrize("move", MOVES)
def test_nothing_escapes_a_flush_within_one_primary(move: str) -> None:
    assert left_by_flush(with_one_route(3), move, "FLUSHALL") == 0


@pytest.mark.parametrize("prepare", [without_core, Simulation.give_servers])
def test_nothing_escapes_within_a_slot_that_is_emptied_key_by_key(
    prepare: Callable[[Simulation], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(survey, "_A_TURN", 1)
    cluster = started(prepare=prepare)
    cluster.client(level=QUORUM)("SELECT 1", "MSET $a 1 $b 1 $c 1")
    assert left_by_flush(cluster, "command", "FLUSHDB", ["{t}" + name for name in LISTS]) == 0


def with_fence(database: int | None) -> tuple[Cluster, str]:
    """Return a cluster with a flush that never ends, and the node of that."""
    cluster = started([2, 2, 2])
    name = max(set(cluster.names) - {cluster.borrower, *map(cluster.primary, cluster.keys.values())})
    node = cluster.simulation.nodes[name]
    node.turn(lambda: node.engine.fences.put_up(database, lambda: None))
    cluster.simulation.run_for(0.05)
    return cluster, name


def test_transaction_outlasts_a_long_flush_and_the_death_of_its_node() -> None:
    cluster, name = with_fence(None)
    replies = cluster.client().send(*BOTH)
    assert cluster.client().all("SET {t}a 1", "RENAME {t}a {t}b") == [b"OK", b"OK"]
    cluster.simulation.run_for(3)
    assert [1, 1] not in replies

    cluster.simulation.crash(name)
    cluster.run_until(lambda: [1, 1] in replies)


def test_flush_of_a_database_holds_only_its_own_requests() -> None:
    cluster, name = with_fence(1)
    replies = [cluster.client(one).send("SELECT 1", "RENAME {t}a {t}b") for one in cluster.names]
    assert cluster.client()(*BOTH) == [1, 1]
    cluster.simulation.run_for(4.5)
    assert max(map(len, replies)) == 1

    node = cluster.simulation.nodes[name]
    node.turn(lambda: node.engine.fences.lift(1))
    cluster.simulation.run_for(0.05)
    assert replies == [[b"OK", "ERR no such key"]] * 6


def test_write_that_meets_a_long_flush_at_its_primary_is_known_to_have_failed() -> None:
    cluster, _ = with_fence(1)
    client = cluster.client(next(name for name in cluster.names if name != cluster.primary(b"{t}")))
    client.connection.node.engine.fences.standing.clear()  # as if the fence were still on its way
    assert "a flush of its keys is still running" in client("SELECT 1", "RENAME {t}a {t}b")
