"""Searches and walks whose replies grow over many turns take turns, and are refused if they grow too long."""

import pytest

from tests.items import CREATE, SHARDED
from trio_dynomite.commands.repeats import TOO_LONG
from trio_dynomite.coordinator.limits import room
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.slow
ITEMS, SIZE = 200, 5000
KEYS, SEARCH = "KEYS *", f"FT.SEARCH items * LIMIT 0 {ITEMS}"


def with_long_items(nodes: str) -> SimCluster:
    cluster = SimCluster.started(nodes)
    cluster.start_proxies("p1")
    cluster.ask("a1", CREATE)
    cluster.ask_each(
        "a1", [["HSET", f"item:{number:0{SIZE}}", "text", "x" * SIZE] for number in range(ITEMS)]
    )
    return cluster


@pytest.mark.parametrize("node", ["a1", "p1"])
@pytest.mark.parametrize(("command", "length"), [(KEYS, ITEMS), (SEARCH, 1 + 2 * ITEMS)])
def test_many_long_replies_are_gathered_one_after_the_other(node, command, length, monkeypatch) -> None:
    cluster, most, add = with_long_items("a1 b1 c1"), [0], room.Room.add
    monkeypatch.setattr(room, "_BYTES_MAX", 10 * SIZE)

    def measured(self, request, size):
        most[0] = max(most[0], self._held + size)
        return add(self, request, size)

    monkeypatch.setattr(room.Room, "add", measured)
    replies = [cluster.connect(node).send(command) for _ in range(12)]
    assert cluster.ask(node, "DBSIZE", within_s=0.1) == ITEMS
    cluster.wait(4)

    assert [len(reply) for (reply,) in replies] == [length] * 12
    assert ITEMS * SIZE < most[0] < 6 * ITEMS * SIZE


@pytest.mark.parametrize("node", ["a1", "p1"])
def test_only_a_reply_that_is_too_long_is_refused(node) -> None:
    cluster = with_long_items(SHARDED)
    for name in (*cluster.nodes, "p1"):
        cluster._node(name).coordinator.keyspace.reply_max = ITEMS * SIZE * 9 // 10

    assert [cluster.ask(node, command) for command in (KEYS, SEARCH)] == [TOO_LONG] * 2
    # The best rows of all ranges together are too long, but not those of the page.
    assert len(cluster.ask(node, "FT.SEARCH items * LIMIT 0 20")) == 1 + 2 * 20
    assert not cluster._node(node).coordinator.walker.room._requests
