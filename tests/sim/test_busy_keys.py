"""Quorum requests for a large collection that is being written: writes on their way cause no repair."""

from collections.abc import Callable
from typing import Any

import pytest

from trio_dynomite.commands.table import lookup
from trio_dynomite.config.settings import Repair
from trio_dynomite.model import Level, NodeState
from trio_dynomite.testing.client import Client
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

QUORUM = Level.DC_QUORUM
SIZE = 1000
ROUNDS = 200


def start(read_chance: float = 0.0) -> tuple[Simulation, tuple[str, ...]]:
    """A cluster with a large set, and its replicas: the primary first."""
    cluster = Simulation(layout([1, 1, 1], repair=Repair(interval=0, read_chance=read_chance)), 3)
    cluster.start()
    ((_, replicas),) = cluster.nodes["d1r1n1"].engine.table.of_key(b"k").placement.replicas
    cluster.ask(replicas[0], QUORUM, b"SADD", b"k", *[b"%d" % at for at in range(SIZE)])
    cluster.run_for(1.0)
    return cluster, replicas


def while_it_grows(cluster: Simulation, primary: str, act: Callable[[int], None]) -> None:
    """Add members, and call `act` after each with the size that has been acknowledged."""
    added: list[bytes] = []
    for at in range(ROUNDS):
        cluster.call(primary, QUORUM, [b"SADD", b"k", b"new%d" % at], added.append)
        act(SIZE + len(added))
        cluster.run_for(0.0002)
    cluster.run_for(1.0)
    assert added == [b":1\r\n"] * ROUNDS


def repairs(cluster: Simulation) -> int:
    return sum(node.engine.counters.read_repairs for node in cluster.nodes.values())


def add_only_on(cluster: Simulation, names: tuple[str, ...]) -> None:
    """Add a member that the other replicas miss."""
    first, *others = [cluster.nodes[name].engine for name in names]
    args = [b"SADD", b"k", b"missed"]
    first.executor.execute(lookup(args), args, 2)
    for other in others:
        other.replica.merge_records(first.replica.records_of([b"k"]))


@pytest.mark.parametrize("reader", range(3))
def test_reads_on_any_replica_are_current_and_never_go_back(reader: int) -> None:
    cluster, replicas = start()
    seen: list[tuple[int, int]] = []

    def read(acknowledged: int) -> None:
        least = max([acknowledged, *[size for size, _ in seen]])
        cluster.call(
            replicas[reader], QUORUM, [b"SCARD", b"k"], lambda got: seen.append((parsed(got), least))
        )

    while_it_grows(cluster, replicas[0], read)
    assert [size >= least for size, least in seen] == [True] * ROUNDS
    assert repairs(cluster) == 0


def test_reads_do_not_exchange_the_tombstones_of_a_set_that_was_large() -> None:
    cluster, (primary, reader, _) = start()
    cluster.ask(primary, QUORUM, b"SPOP", b"k", b"%d" % (SIZE - 1))
    sizes: list[bytes] = []
    while_it_grows(cluster, primary, lambda _: cluster.call(reader, QUORUM, [b"SCARD", b"k"], sizes.append))
    assert (len(sizes), repairs(cluster)) == (ROUNDS, 0)


@pytest.mark.parametrize("reader", range(3))
def test_background_comparisons_repair_nothing(reader: int) -> None:
    cluster, replicas = start(read_chance=1.0)
    name = replicas[reader]
    while_it_grows(cluster, replicas[0], lambda _: cluster.call(name, Level.DC_ONE, [b"SCARD", b"k"], len))
    sampled = cluster.nodes[name].engine.read_repair
    assert (sampled.compared, sampled.under_way, repairs(cluster)) == (ROUNDS, 0, 0)


def test_a_write_in_every_turn_does_not_starve_a_read(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster, (primary, *_) = start()
    engine = cluster.nodes[primary].engine
    end_turn, members = type(engine).end, iter(range(SIZE, 1 << 30))

    def write_and_end(self) -> None:
        if self is engine:
            args = [b"SADD", b"k", b"%d" % next(members)]
            engine.submit(lookup(args), args, Client(QUORUM, QUORUM, len))
        end_turn(self)

    monkeypatch.setattr(type(engine), "end", write_and_end)
    assert parsed(cluster.ask(primary, QUORUM, b"SCARD", b"k", within_s=0.1)) > SIZE
    assert cluster.ask(primary, QUORUM, b"SADD", b"k", b"0") == b":0\r\n"
    assert repairs(cluster) == 0


@pytest.mark.parametrize("stale", range(3))
@pytest.mark.parametrize("reader", range(3))
def test_a_write_that_one_replica_missed_is_read(stale: int, reader: int) -> None:
    cluster, replicas = start()
    add_only_on(cluster, replicas[:stale] + replicas[stale + 1 :])
    assert parsed(cluster.ask(replicas[reader], QUORUM, b"SCARD", b"k")) == SIZE + 1


def test_a_command_on_keys_of_several_primaries_reads_it_too() -> None:
    cluster, replicas = start()
    add_only_on(cluster, replicas[:2])
    others = [b"other%d" % at for at in range(10)]
    assert b"missed" in parsed(cluster.ask(replicas[2], QUORUM, b"SUNION", b"k", *others))


def test_the_replica_repairs_if_the_primary_dies_with_the_read() -> None:
    cluster, (primary, second, reader) = start()
    add_only_on(cluster, (primary, second))
    replies: list[bytes] = []
    cluster.call(reader, QUORUM, [b"SCARD", b"k"], replies.append)
    while not (replies or cluster.nodes[reader].engine.counters.forwarded):
        cluster.run_for(0.0001)
    assert not replies
    cluster.crash(primary)
    cluster.run_for(2.0)
    assert list(map(parsed, replies)) == [SIZE + 1]


@pytest.mark.parametrize("command", [b"SCARD", b"SUNION"])
@pytest.mark.parametrize(
    ("level", "state"),
    [(QUORUM, NodeState.NORMAL), (QUORUM, NodeState.STANDBY), (Level.DC_ONE, NodeState.STANDBY)],
)
def test_a_reply_that_is_older_than_the_own_copy_is_not_cached(
    level: Level, state: NodeState, command: bytes
) -> None:
    """The own copy has the write already, so it will not change when the other replicas get it."""
    cluster, (*_, reader) = start()
    node = cluster.nodes[reader]
    node.turn(lambda: node.engine.set_state(state))
    add_only_on(cluster, (reader,))
    received: list[Any] = []
    connection = Connection.open(node, level, received.append)
    connection.send([(b"HELLO", b"3"), (b"CLIENT", b"TRACKING", b"ON", b"NOLOOP")], [repr] * 2)
    cluster.run_for(1.0)
    others = [b"other%d" % at for at in range(10) if command == b"SUNION"]
    connection.send([(command, b"k", *others)], [received.append])
    cluster.run_for(1.0)
    reply, *pushes = received
    is_current = reply == SIZE + 1 if command == b"SCARD" else b"missed" in reply
    assert is_current or [b"invalidate", [b"k"]] in pushes
