"""A node that cannot write is not primary while another replica can."""

from collections.abc import Iterable
from typing import Any

import msgspec
import pytest

from tests.sim.old.joining import Writer, diverged
from trio_dynomite.cluster.peers.replica import Replica
from trio_dynomite.commands.long_replies import LONG
from trio_dynomite.coordinator.loans.journal import Journal
from trio_dynomite.data.databases import journal_of
from trio_dynomite.data.record import VALUE
from trio_dynomite.model import Level
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.testing.connection import LOST, Connection
from trio_dynomite.testing.contents import contents, record_on
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.space import Space

NAMES = A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
STATES = {
    "healthy": (None, None, False),
    "short": (None, "its memory is nearly full", False),
    "full": ("fewer than storage.reserve", None, False),
    "failing": ("No space left on device", None, True),
}


def started(seed: int = 1) -> Simulation:
    simulation = Simulation(layout([1, 1, 1]), seed)
    simulation.start()
    return simulation


def become(simulation: Simulation, state: str, names: Iterable[str], then_s: float = 2.5) -> None:
    for name in names:
        store = simulation.nodes[name].engine.store
        store.failure, store.shortage, store.has_unstored = STATES[state]
    simulation.run_for(then_s)


def outcomes(simulation: Simulation, level: Level = Level.DC_QUORUM) -> set[bytes]:
    """The first words of the replies to writes on all ranges, through all nodes."""
    replies = [simulation.ask(name, level, b"SET", b"k%d" % at, b"v") for name in NAMES for at in range(8)]
    return {reply.split()[0] for reply in replies}


def primaries(simulation: Simulation) -> set[str]:
    return {name for node in simulation.nodes.values() for name in node.engine.own.primaries}


@pytest.mark.parametrize("state", ["short", "full", "failing"])
def test_other_replicas_take_over_until_the_node_has_room(state: str) -> None:
    simulation = started()
    become(simulation, state, [A])
    assert (primaries(simulation), outcomes(simulation)) == ({B, C}, {b"+OK"})
    assert simulation.ask(A, Level.DC_ONE, b"GET", b"k1") == b"$1\r\nv\r\n"
    become(simulation, "healthy", [A])
    assert (primaries(simulation), outcomes(simulation)) == ({A, B, C}, {b"+OK"})


def limit_memory(simulation: Simulation, names: Iterable[str], limit: int, policy: str) -> None:
    for name in names:
        simulation.nodes[name].engine.eviction.configure(limit=limit, policy=policy)
    for _ in range(2):
        outcomes(simulation)  # only a write shows that nothing can be evicted
        simulation.run_for(1.0)


@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru"])
@pytest.mark.parametrize("full", [[A], [A, B]])
def test_replicas_with_room_take_over_from_those_above_their_limits(policy: str, full: list[str]) -> None:
    simulation = started()
    limit_memory(simulation, full, 1, policy)
    assert (primaries(simulation), outcomes(simulation)) == (set(NAMES) - set(full), {b"+OK"})
    assert not simulation.nodes[A].front.scripts.is_full()
    limit_memory(simulation, full, 1 << 20, policy)
    assert (primaries(simulation), outcomes(simulation)) == ({A, B, C}, {b"+OK"})


@pytest.mark.parametrize("policy", ["noeviction", "volatile-lru"])
def test_primaries_stay_if_all_replicas_are_above_their_limits(policy: str) -> None:
    simulation = started()
    views = [node.engine.own.view_number for node in simulation.nodes.values()]
    limit_memory(simulation, NAMES, 1, policy)
    assert outcomes(simulation) == {b"-OOM"}
    assert [node.engine.own.view_number for node in simulation.nodes.values()] == views


def test_primary_gives_way_although_pops_keep_it_just_below_its_limit() -> None:
    simulation, refused = started(), []
    (engine,) = [one.engine for one in simulation.nodes.values() if one.engine.table.of_key(b"q").is_primary]
    engine.eviction.configure(limit=50_000)

    for _ in range(200):
        replies = [simulation.ask(A, Level.DC_QUORUM, b"RPUSH", b"q", b"x" * 1000) for _ in range(2)]
        refused.append(replies[1].startswith(b"-OOM"))
        simulation.ask(A, Level.DC_QUORUM, b"LPOP", b"q")
        simulation.run_for(0.03)

    assert any(refused)
    assert not any(refused[100:])


def test_node_that_has_given_way_returns_with_a_policy_that_lets_it_evict() -> None:
    simulation = started()
    limit_memory(simulation, [A], 20_000, "noeviction")
    for at in range(300):
        simulation.ask(A, Level.DC_QUORUM, b"SET", b"e%d" % at, b"v" * 100, b"EX", b"100")
    simulation.run_for(2.0)
    assert primaries(simulation) == {B, C}

    simulation.nodes[A].engine.eviction.configure(policy="volatile-lru")
    simulation.run_for(2.0)

    assert simulation.nodes[A].engine.eviction.evicted > 0


def test_primary_says_why_if_no_replica_can_write() -> None:
    simulation = started()
    become(simulation, "full", NAMES)
    assert outcomes(simulation) == {b"-MISCONF"}
    become(simulation, "short", [B])
    assert outcomes(simulation) == {b"-OOM"}
    assert simulation.ask(A, Level.DC_QUORUM, b"DEL", b"k1") == b":0\r\n"


@pytest.mark.parametrize(("state", "level"), [("full", Level.DC_QUORUM), ("failing", Level.DC_ONE)])
def test_transaction_that_only_reads_needs_no_room(state: str, level: Level) -> None:
    simulation, replies = started(), list[bytes]()
    become(simulation, state, NAMES)

    for name in NAMES:
        simulation.transact(name, level, [[b"GET", b"k"], [b"STRLEN", b"k"]], replies.append)
    simulation.run_for(0.5)

    assert replies == [b"*2\r\n$-1\r\n:0\r\n"] * 3


def test_flush_is_refused_if_it_cannot_be_stored() -> None:
    simulation = started()
    become(simulation, "failing", NAMES)
    assert simulation.ask(A, Level.DC_ONE, b"FLUSHALL").startswith(b"-MISCONF")
    become(simulation, "full", NAMES)
    assert simulation.ask(A, Level.DC_ONE, b"FLUSHALL") == b"+OK\r\n"


def test_quorum_write_is_refused_early_if_replicas_cannot_write() -> None:
    simulation = started()
    become(simulation, "failing", [A, B])
    assert outcomes(simulation) == {b"-NOREPLICAS"}
    assert b"storage is full or fails" in simulation.ask(C, Level.DC_QUORUM, b"SET", b"k", b"v")
    assert outcomes(simulation, Level.DC_ONE) == {b"+OK"}


def test_doubt_that_full_replicas_cannot_end_stops_no_write_at_dc_one() -> None:
    simulation = started()
    become(simulation, "failing", [A])
    simulation.network.distances[B, C] = 0.1  # so that the writes begin before its report arrives
    become(simulation, "failing", [B], 0.0)
    for at in range(40):
        simulation.call(C, Level.DC_QUORUM, [b"SET", b"k%d" % at, b"v"], lambda reply: None)
    simulation.run_for(5.0)
    key, *_ = simulation.nodes[C].engine.doubts.open[0].keys
    assert simulation.ask(A, Level.DC_ONE, b"SET", b"{%b}other" % key, b"v") == b"+OK\r\n"


def test_node_that_cannot_write_does_not_count_itself() -> None:
    simulation = started()
    become(simulation, "failing", [A])
    simulation.crash(C)
    simulation.run_for(2.5)
    assert all(route.write_shortfall[Level.DC_QUORUM] for route in simulation.nodes[A].engine.table.routes)


def test_replica_restarts_under_quorum_writes_while_another_cannot_write() -> None:
    simulation = started()
    become(simulation, "failing", [A])
    simulation.crash(C)
    simulation.run_for(2.5)
    simulation.network.slow[C], replies = 0.02, []
    simulation.restart(C)
    for at in range(200):
        simulation.call(B, Level.DC_QUORUM, [b"SET", b"k%d" % at, b"v"], replies.append)
        simulation.run_for(0.02)
    assert {reply.split()[0] for reply in replies} == {b"-NOREPLICAS", b"+OK"}
    assert outcomes(simulation) == {b"+OK"}


def test_full_node_stays_primary_beside_an_older_version() -> None:
    simulation = started()
    simulation.nodes[C].engine.own.abilities &= ~int(Ability.PASSES_OVER)
    become(simulation, "full", [A])
    assert outcomes(simulation) == {b"+OK", b"-MISCONF"}
    simulation.crash(C)
    simulation.run_for(2.5)
    assert set(simulation.nodes[B].engine.own.primaries) == {B}


@pytest.mark.parametrize("seed", range(3))
def test_disks_that_fill_and_heal_lose_no_acknowledged_write(seed: int) -> None:
    simulation = started(seed)
    writers = [Writer(simulation, name) for name in NAMES]
    for writer in writers:
        writer.begin()
    rng = simulation.rng
    for _ in range(12):
        become(simulation, rng.choice(["healthy", *STATES]), [rng.choice(NAMES)], rng.uniform(0.02, 0.2))
    for writer in writers:
        writer.is_running = False
    become(simulation, "healthy", NAMES)
    for writer in writers:
        assert writer.pushed
        writer.check(A)
    assert diverged(simulation) == []


def keys_by_primary(simulation: Simulation, name: str) -> tuple[bytes, bytes]:
    """A key of which a node is primary, and one of another node."""
    table = simulation.nodes[name].engine.table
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


@pytest.mark.parametrize("case", ["behind a late reply", "MSET", "FLUSHALL", "FUNCTION LOAD"])
def test_write_that_storage_refuses_here_is_not_acknowledged_when_another_node_answers(case: str) -> None:
    simulation, name, own, foreign = rack_of_two(has_servers=True)
    node, slow, replies = simulation.nodes[name], simulation.nodes[A].server, list[Any]()
    node.server.space.fill()
    slow.pause(0.3)
    if case == "FUNCTION LOAD":  # one copy of it is enough
        slow.space.fill()
    library = b"#!lua name=l\nredis.register_function('f', function() return 1 end)"
    requests = {
        "behind a late reply": [[b"GET", foreign], [b"SET", own, b"v"]],
        "MSET": [[b"MSET", own, b"v", foreign, b"v"]],
        "FLUSHALL": [[b"FLUSHALL"]],
        "FUNCTION LOAD": [[b"FUNCTION", b"LOAD", library]],
    }[case]

    Connection.open(node, Level.DC_ONE).send(requests, [replies.append] * len(requests))
    simulation.run_for(5.0)

    assert replies == [LOST] * len(requests)


def test_flush_of_one_database_is_unknown_if_another_node_cannot_store_it() -> None:
    simulation, name, own, _ = rack_of_two(has_servers=False)
    connection, replies = Connection.open(simulation.nodes[A], Level.DC_ONE), list[Any]()
    connection.send([[b"SELECT", b"1"], [b"SET", own, b"v"]], [replies.append] * 2)
    simulation.run_for(0.1)
    space_of(simulation, name).fill()

    connection.send([[b"FLUSHDB"]], [replies.append])
    simulation.run_for(5.0)

    assert str(replies[2]).startswith("UNKNOWN")


@pytest.mark.parametrize("is_forwarded", [False, True])
def test_refused_write_is_not_acknowledged_with_the_rest_of_its_pipeline(is_forwarded: bool) -> None:
    simulation, name, own, foreign = rack_of_two(has_servers=False)
    node, long, replies = simulation.nodes[A if is_forwarded else name], b"{%b}long" % own, list[Any]()
    simulation.call(name, Level.DC_ONE, [b"RPUSH", long, *[b"e"] * (2 * LONG)], lambda reply: None)
    simulation.run_for(0.1)
    space_of(simulation, name).fill()

    requests = [[b"SET", foreign, b"v"], [b"SET", own, b"v"], [b"LRANGE", long, b"0", b"-1"]]
    Connection.open(node, Level.DC_ONE).send(requests, [replies.append] * 3)
    simulation.run_for(5.0)

    assert simulation.nodes[name].engine.store.has_unstored
    assert replies[1] is LOST or str(replies[1]).startswith("UNKNOWN")


def test_refused_blocking_pop_is_not_acknowledged_after_its_comparison() -> None:
    simulation = Simulation(layout([1], [1]), 1)
    simulation.start()
    node, replies = simulation.nodes[A], list[Any]()
    Connection.open(node, Level.DC_EACH_SAFE_QUORUM).send([[b"BLPOP", b"k", b"0"]], [replies.append])
    simulation.run_for(0.5)

    simulation.call(A, Level.DC_ONE, [b"RPUSH", b"k", b"job"], lambda reply: None)
    node.engine.store.failure, node.engine.store.has_unstored = "No space left on device", True
    simulation.run_for(1.0)

    assert [str(reply).split()[0] for reply in replies] == ["UNKNOWN"]


def test_safe_quorum_counts_no_replica_that_has_the_write_only_in_memory() -> None:
    simulation, replies = started(), list[bytes]()
    key, _ = keys_by_primary(simulation, A)
    for name in (B, C):
        simulation.nodes[name].engine.store.has_unstored = True

    simulation.call(A, Level.DC_SAFE_QUORUM, [b"SET", key, b"v"], replies.append)
    simulation.run_for(5.0)

    assert [reply.split()[0] for reply in replies] == [b"-UNKNOWN"]


@pytest.mark.parametrize("full", [A, B, C])
def test_full_replica_is_not_compared_while_another_can_take_a_repair(full: str) -> None:
    simulation = started()
    become(simulation, "failing", [full])
    for name in set(NAMES) - {full}:
        for route in simulation.nodes[name].engine.table.routes:
            assert full not in [peer.name for peer in route.compared(Level.DC_QUORUM)]


def test_flush_in_each_datacenter_does_not_wait_for_a_full_replica() -> None:
    simulation = started()
    become(simulation, "failing", [B])
    assert simulation.ask(A, Level.DC_EACH_SAFE_QUORUM, b"FLUSHALL") == b"+OK\r\n"


@pytest.mark.parametrize("full", [B, "d2r1n1"])
@pytest.mark.parametrize("is_joint", [False, True])
def test_each_datacenter_must_have_stored_the_write(full: str, is_joint: bool) -> None:
    simulation, replies = Simulation(layout([1, 1], [1]), 1), list[bytes]()
    simulation.start()
    own, foreign = keys_by_primary(simulation, A)
    request = [b"MSETNX", own, b"v", foreign, b"v"] if is_joint else [b"SET", own, b"v"]
    simulation.nodes[full].engine.store.has_unstored = True

    simulation.call(A, Level.DC_EACH_SAFE_QUORUM, request, replies.append)
    simulation.run_for(10.0)

    assert [reply[:1] for reply in replies] == [b"-"]


def test_refused_read_of_a_group_is_not_acknowledged_with_its_other_streams() -> None:
    simulation, name, own, foreign = rack_of_two(has_servers=True)
    node, replies = simulation.nodes[name], list[Any]()
    for key in (own, foreign):
        simulation.ask(name, Level.DC_ONE, b"XADD", key, b"*", b"f", b"v")
        simulation.ask(name, Level.DC_ONE, b"XGROUP", b"CREATE", key, b"g", b"0")
    simulation.run_for(0.1)
    node.server.space.fill()

    request = [b"XREADGROUP", b"GROUP", b"g", b"c", b"STREAMS", own, foreign, b">", b">"]
    Connection.open(node, Level.DC_ONE).send([request], [replies.append])
    simulation.run_for(5.0)

    assert replies == [LOST]


@pytest.mark.parametrize("racks", [1, 2])
@pytest.mark.parametrize("has_servers", [False, True])
def test_no_part_of_a_transaction_leaves_while_its_only_journal_is_not_stored(
    has_servers: bool, racks: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    simulation, other, *keys = rack_of_two(has_servers=has_servers, racks=racks)
    journal = journal_of("d1")
    borrower, lender = sorted(
        [simulation.nodes[A], simulation.nodes[other]],
        key=lambda node: not node.engine.table.of_key(journal).is_primary,
    )
    store, commit = borrower.engine.store, Journal.commit

    def writing(*args: Any) -> None:
        commit(*args)
        space_of(simulation, borrower.name).fill()
        if has_servers:
            borrower.server.pause(0.3)  # so that the refusal comes after the next wave

    monkeypatch.setattr(Journal, "commit", writing)
    Connection.open(borrower, Level.DC_ONE).send(
        [[b"MSETNX", keys[0], b"v", keys[1], b"v"]], [lambda _: None]
    )
    simulation.run_for(5.0)

    assert store.has_unstored
    (key,) = [key for key in keys if lender.engine.table.of_key(key).is_primary]
    assert record_on(lender.engine)(key)[VALUE] is None


def test_only_journal_keeps_the_part_that_its_own_server_refuses(monkeypatch: pytest.MonkeyPatch) -> None:
    """A server that is nearly full refuses a large write, and takes the next small one."""
    simulation, other, *keys = rack_of_two(has_servers=True)
    is_first = simulation.nodes[A].engine.table.of_key(journal_of("d1")).is_primary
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


def with_unstored_write(racks: int, full: Iterable[str], *, has_servers: bool) -> tuple[Simulation, bytes]:
    """A key of the first node with the value 1, and the value 2 that the storage of some has refused."""
    simulation = with_storage([1] * racks, has_servers=has_servers)
    key = keys_by_primary(simulation, A)[0] if racks > 1 else b"k"
    for name in (key, b"other"):
        simulation.ask(A, Level.DC_QUORUM, b"SET", name, b"1")
    simulation.run_for(0.2)
    for name in full:
        space_of(simulation, name).fill()
    simulation.call(A, Level.DC_ONE, [b"SET", key, b"2"], lambda reply: None)
    simulation.run_for(2.5)
    return simulation, key


@pytest.mark.parametrize("has_servers", [False, True])
@pytest.mark.parametrize(("racks", "full"), [(1, [A]), (3, [B, C]), (3, [A, B]), (3, NAMES)])
def test_quorum_read_shows_no_value_that_a_crash_can_take_back(
    racks: int, full: list[str], has_servers: bool
) -> None:
    simulation, key = with_unstored_write(racks, full, has_servers=has_servers)

    for name in simulation.nodes:
        assert simulation.ask(name, Level.DC_QUORUM, b"GET", key).startswith(b"-TIMEOUT")
        assert simulation.ask(name, Level.DC_QUORUM, b"GET", b"other") == b"$1\r\n1\r\n"
    replies = list[bytes]()
    simulation.transact(A, Level.DC_QUORUM, [[b"GET", key]], replies.append)
    simulation.run_for(3.0)
    assert [reply.split()[0] for reply in replies] == [b"-MISCONF" if len(full) == racks else b"-NOREPLICAS"]


@pytest.mark.parametrize("has_servers", [False, True])
def test_two_replicas_answer_for_the_one_that_has_a_value_only_in_memory(has_servers: bool) -> None:
    simulation, key = with_unstored_write(3, [B], has_servers=has_servers)

    assert {simulation.ask(name, Level.DC_QUORUM, b"GET", key) for name in NAMES} == {b"$1\r\n2\r\n"}


def test_crash_leaves_no_part_of_a_command_on_the_server() -> None:
    for waited_s in (0.0, 0.001, 0.002, 0.003):
        simulation = with_storage([1], has_servers=True)
        for request in ([b"RPUSH", b"todo", b"first"], [b"RPUSH", b"done", b"second"]):
            simulation.ask(A, Level.DC_ONE, *request)
        for request in ([b"RPUSH", b"done", b"third"], [b"LMOVE", b"todo", b"done", b"LEFT", b"LEFT"]):
            simulation.call(A, Level.DC_ONE, request, lambda reply: None)
        simulation.run_for(waited_s)
        simulation.crash(A)
        simulation.run_for(0.1)
        simulation.restart(A)
        simulation.run_for(0.5)

        lists = [contents(record_on(simulation.nodes[A].engine)(key), 0) or () for key in (b"todo", b"done")]
        assert sum(lists, ()).count(b"first") == 1


@pytest.mark.parametrize("is_connected", [False, True], ids=["Python", "core"])
@pytest.mark.parametrize(
    ("racks", "level"), [(1, Level.DC_QUORUM), (2, Level.DC_QUORUM), (3, Level.DC_QUORUM), (3, Level.DC_ONE)]
)
def test_servers_never_have_a_part_of_a_large_command(racks: int, level: Level, is_connected: bool) -> None:
    simulation = with_storage([1] * racks, has_servers=True)
    keys, counts = {b"{t}%d" % at for at in range(12)}, set()
    request = [b"MSET", *[word for key in sorted(keys) for word in (key, b"v")]]
    primary = simulation.nodes[A].engine.table.of_key(b"{t}").local_names[0]

    if is_connected:
        Connection.open(simulation.nodes[primary], level).send([request], [lambda reply: None])
    else:
        simulation.call(primary, level, request, lambda reply: None)
    for _ in range(1000):
        simulation.run_for(0.0001)
        counts |= {len(keys & node.server.held.keys()) for node in simulation.nodes.values()}

    assert counts == {0, len(keys)}
