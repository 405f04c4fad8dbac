"""Storage that refuses a write between two steps of a request."""

from collections.abc import Iterable
from typing import Any

import msgspec
import pytest

from trio_dynomite.cluster.replication.replica import Replica
from trio_dynomite.coordinator.locks.commit_log import CommitLog
from trio_dynomite.data.databases import commit_log_of
from trio_dynomite.data.record import VALUE
from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.contents import record_on
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.space import Space

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

NAMES = A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
STATES = {
    "full": ("fewer than storage.reserve", None, False),
    "failing": ("No space left on device", None, True),
}


def started(seed: int = 1) -> Simulation:
    simulation = Simulation(layout([1, 1, 1]), seed)
    simulation.start()
    return simulation


def become(simulation: Simulation, state: str, names: Iterable[str], then_s: float = 2.5) -> None:
    for name in names:
        store = simulation.nodes[name].coordinator.store
        store.health.failure, store.health.shortage, store.health.has_unstored = STATES[state]
    simulation.run_for(then_s)


def outcomes(simulation: Simulation, level: Level = Level.DC_QUORUM) -> set[bytes]:
    """The first words of the replies to writes on all ranges, through all nodes."""
    replies = [simulation.ask(name, level, b"SET", b"k%d" % at, b"v") for name in NAMES for at in range(8)]
    return {reply.split()[0] for reply in replies}


def keys_by_primary(simulation: Simulation, name: str) -> tuple[bytes, bytes]:
    """A key of which a node is primary, and one of another node."""
    table = simulation.nodes[name].coordinator.table
    keys = {table.of_key(key).is_primary: key for key in [b"k%d" % at for at in range(20)]}
    return keys[True], keys[False]


def space_of(simulation: Simulation, name: str) -> Space:
    node = simulation.nodes[name]
    return (node.server or node.disk).space


def with_storage(racks: list[int], *, has_servers: bool) -> Simulation:
    simulation = Simulation(layout(racks), 1)
    if has_servers:
        simulation.give_servers()
    else:
        simulation.give_slow_disks()
    simulation.start()
    return simulation


def rack_of_two(*, has_servers: bool, racks: int = 1) -> tuple[Simulation, str, bytes, bytes]:
    """Also return the second node's name, a key of its own, and a key of the first. Other racks are down."""
    simulation = with_storage([2] * racks, has_servers=has_servers)
    for name in list(simulation.nodes)[2:]:
        simulation.crash(name)
        simulation.run_for(2.5)
    other = next(name for name in simulation.nodes if name != A)
    return simulation, other, *keys_by_primary(simulation, other)


def test_a_refused_blocking_pop_is_not_acknowledged_after_its_comparison() -> None:
    simulation = Simulation(layout([1], [1]), 1)
    simulation.start()
    node, replies = simulation.nodes[A], list[Any]()
    Connection.open(node, Level.DC_EACH_SAFE_QUORUM).send([[b"BLPOP", b"k", b"0"]], [replies.append])
    simulation.run_for(0.5)

    simulation.call(A, Level.DC_ONE, [b"RPUSH", b"k", b"job"], lambda reply: None)
    node.coordinator.store.health.failure, node.coordinator.store.health.has_unstored = (
        "No space left on device",
        True,
    )
    simulation.run_for(1.0)

    assert [str(reply).split()[0] for reply in replies] == ["UNKNOWN"]


@pytest.mark.parametrize("full", [A, B, C])
def test_a_full_replica_is_not_compared_while_another_can_take_a_repair(full: str) -> None:
    simulation = started()
    become(simulation, "failing", [full])
    for name in set(NAMES) - {full}:
        for replica_set in simulation.nodes[name].coordinator.table.replica_sets:
            assert full not in [peer.name for peer in replica_set.compared(Level.DC_QUORUM)]


@pytest.mark.sampled
@pytest.mark.parametrize("racks", [1, 2])
@pytest.mark.parametrize("has_servers", [False, True])
def test_no_part_of_a_transaction_is_sent_while_its_only_transaction_log_is_not_stored(
    has_servers: bool, racks: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation, other, *keys = rack_of_two(has_servers=has_servers, racks=racks)
    commit_log = commit_log_of("d1")
    txn_coordinator, participant = sorted(
        [simulation.nodes[A], simulation.nodes[other]],
        key=lambda node: not node.coordinator.table.of_key(commit_log).is_primary,
    )
    store, commit = txn_coordinator.coordinator.store, CommitLog.commit

    def writing(*args: Any) -> None:
        commit(*args)
        space_of(simulation, txn_coordinator.name).fill()
        if has_servers:
            txn_coordinator.server.pause(0.3)  # so that the refusal comes after the next wave

    monkeypatch.setattr(CommitLog, "commit", writing)
    Connection.open(txn_coordinator, Level.DC_ONE).send(
        [[b"MSETNX", keys[0], b"v", keys[1], b"v"]], [lambda _: None]
    )
    simulation.run_for(5.0)

    assert store.health.has_unstored
    (key,) = [key for key in keys if participant.coordinator.table.of_key(key).is_primary]
    assert record_on(participant.coordinator)(key)[VALUE] is None


def test_only_transaction_log_keeps_the_part_that_its_own_storage_server_refuses(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A server that is nearly full refuses a large write, and takes the next small one."""
    simulation, other, *keys = rack_of_two(has_servers=True)
    is_first = simulation.nodes[A].coordinator.table.of_key(commit_log_of("d1")).is_primary
    name, (own, foreign) = (A, keys[::-1]) if is_first else (other, keys)
    server, replies = simulation.nodes[name].server, list[bytes]()
    answer, apply = type(server)._answer, Replica.merge_effects

    def answering(self: Any, data: bytes) -> Any:
        what, *words = msgspec.msgpack.decode(data)
        if what == b"bundle" and own in [key for key, *_ in words[0]]:
            self.space.fill()
        reply = answer(self, data)
        self.space.free()
        return reply

    def write(tag: bytes) -> None:
        request = [b"MSETNX", b"{%b}%b" % (own, tag), b"v", b"{%b}%b" % (foreign, tag), b"v"]
        simulation.call(name, Level.DC_ONE, request, lambda _: None)

    def applying(self: Any, *args: Any) -> Any:
        if self.node.name == name and own in list(args[1]):
            server.pause(0.05)
            simulation.timeline.after(0.02, lambda: write(b"x"))
        return apply(self, *args)

    simulation.call(name, Level.DC_ONE, [b"SET", b"{%b}x" % own, b"v"], lambda _: None)
    simulation.run_for(0.1)
    monkeypatch.setattr(type(server), "_answer", answering)
    monkeypatch.setattr(Replica, "merge_effects", applying)
    script = b"redis.call('set', KEYS[3], 'v') return redis.call('set', KEYS[4], 'v')"
    request = [b"EVAL", script, b"4", b"{%b}x" % own, b"{%b}x" % foreign, own, foreign]
    simulation.call(name, Level.DC_ONE, request, replies.append)
    simulation.run_for(1.0)
    simulation.crash(name)
    monkeypatch.undo()
    simulation.restart(name)
    simulation.run_for(5.0)

    assert replies == [b"+OK\r\n"]
    assert [simulation.ask(name, Level.DC_ONE, b"EXISTS", key) for key in keys] == [b":1\r\n"] * 2
