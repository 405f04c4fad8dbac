"""Repair sends about what a replica has missed, in every way in which the replica can learn of it."""

import os
from collections.abc import Callable

import pytest
from attrs import evolve

from trio_dynomite.cluster.peers import deltas, joint_frames, sync_pages
from trio_dynomite.data import cells, ranges
from trio_dynomite.model import Level
from trio_dynomite.protocol.frames import Kind
from trio_dynomite.storage import patches, rewinds, sizes
from trio_dynomite.testing.contents import contents, record_on
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.network import SimPipe
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.storms.forms import SHORT
from trio_dynomite.testing.storms.judge import are_alike
from trio_dynomite.testing.storms.kinds import STORMS

SEEDS = int(os.environ.get("DELTA_SEEDS", "2"))
SIZE, LONG = 1500, b"-" * 200
NAMES = [b"%d%b" % (at, LONG) for at in range(SIZE)]
LITTLE = SIZE * len(LONG) // 5
"""A fifth of one copy of the data."""
FILL = {
    "list": [[b"RPUSH", b"k", *NAMES]],
    "stream": [[b"XADD", b"k", b"*", b"f", name * 15] for name in NAMES[: SIZE // 15]],
    "hash": [[b"HSET", b"k", *[text for name in NAMES for text in (name, b"1")]]],
    "set": [[b"SADD", b"k", *NAMES]],
    "zset": [[b"ZADD", b"k", *[text for name in NAMES for text in (b"1", name)]]],
}
CHANGE = {
    "list": [b"RPUSH k new", b"LPOP k", b"EXPIRE k 1000", b"LSET k 7 new", b"PERSIST k"],
    "stream": [b"XADD k * f new", b"XGROUP CREATE k g 0", b"XREADGROUP GROUP g c COUNT 2 STREAMS k >"],
    "hash": [b"HSET k new 1", b"HDEL k " + NAMES[3], b"HINCRBY k n 7", b"EXPIRE k 1000"],
    "set": [b"SADD k new", b"SREM k " + NAMES[3]],
    "zset": [b"ZADD k 5 new", b"ZREM k " + NAMES[3]],
}
NEXT = {
    "list": b"RPUSH k next",
    "stream": b"XADD k * f next",
    "hash": b"HINCRBY k new 1",
    "zset": b"ZINCRBY k 1 new",
}
"""A write that builds on one of `CHANGE`."""


class Cluster:
    """A simulated cluster that counts the bytes between its nodes, except heartbeats."""

    def __init__(self, patch: pytest.MonkeyPatch, *racks: list[int], has_servers: bool = False) -> None:
        self.patch, self.sent = patch, 0
        self.simulation = simulation = Simulation(layout(*racks or [[1, 1, 1]]), 7)
        if has_servers:
            simulation.give_servers()
        simulation.start()
        write = SimPipe.write

        def counted(pipe: SimPipe, data: bytes) -> None:
            self.sent += 0 if data[4:5] in (bytes([Kind.PING]), bytes([Kind.PONG])) else len(data)
            write(pipe, data)

        patch.setattr(SimPipe, "write", counted)
        self.primary = next(
            node for node in simulation.nodes.values() if node.engine.table.of_key(b"k").is_primary
        )
        self.away = [node for node in simulation.nodes.values() if node is not self.primary][-1]

    def write(self, *requests: list[bytes] | bytes) -> None:
        for request in requests:
            args = request.split() if isinstance(request, bytes) else request
            assert self.simulation.ask(self.primary.name, Level.DC_QUORUM, *args)[:1] != b"-"
        self.simulation.run_for(0.3)

    def write_unnoticed(self, *requests: list[bytes] | bytes) -> None:
        """One replica acknowledges the writes, and loses them."""
        replica = type(self.away.engine.replica)
        merge, own = replica.merge_effects, self.away.engine.replica
        with self.patch.context() as patch:
            patch.setattr(replica, "merge_effects", lambda it, *sent: [] if it is own else merge(it, *sent))
            patch.setattr(joint_frames, "missing_base", lambda *effect: None)
            self.write(*requests)
        assert not are_alike(self.simulation)

    def write_apart(self, *requests: list[bytes] | bytes, away: list[str] | None = None) -> None:
        """Write while some nodes are cut off, until they are back."""
        self.simulation.isolate(away or [self.away.name])
        self.simulation.run_for(2.0)
        self.write(*requests)
        self.simulation.network.heal()
        self.simulation.run_for(3.0)

    def cost_of(self, act: Callable[[], object]) -> int:
        """Return the bytes that `act` causes. All replicas must be equal then."""
        before = self.sent
        act()
        self.simulation.run_for(0.3)
        assert are_alike(self.simulation)
        assert not [note for note in self.simulation.notes if "protocol" in note]
        return self.sent - before


def by_hints_and_syncs(cluster: Cluster, kind: str) -> None:
    cluster.write_apart(*CHANGE[kind])


def by_a_sync(cluster: Cluster, kind: str) -> None:
    cluster.write_unnoticed(*CHANGE[kind])
    cluster.write_apart()


def by_its_comparison(cluster: Cluster, kind: str) -> None:
    cluster.write_unnoticed(*CHANGE[kind])
    cluster.away.engine.repair.repair(None)
    cluster.simulation.run_for(3.0)


def by_a_peers_comparison(cluster: Cluster, kind: str) -> None:
    cluster.write_unnoticed(*CHANGE[kind])
    cluster.primary.engine.repair.repair(None)
    cluster.simulation.run_for(3.0)


def by_a_read(cluster: Cluster, kind: str) -> None:
    cluster.write_unnoticed(*CHANGE[kind])
    for node in cluster.simulation.nodes.values():
        if node not in (cluster.primary, cluster.away):
            cluster.simulation.isolate([node.name])
    assert cluster.simulation.ask(cluster.primary.name, Level.DC_QUORUM, b"EXISTS", b"k") == b":1\r\n"


def by_a_gap(cluster: Cluster, kind: str) -> None:
    cluster.write_unnoticed(*CHANGE[kind])
    cluster.write(NEXT[kind])


def by_a_transactions_gap(cluster: Cluster, kind: str) -> None:
    cluster.write_unnoticed(*CHANGE[kind])
    commands = [NEXT[kind].split(), [b"INCR", b"{k}n"]]
    cluster.simulation.transact(cluster.primary.name, Level.DC_QUORUM, commands, lambda reply: None)


def by_a_doubt(cluster: Cluster, kind: str) -> None:
    simulation = cluster.simulation
    simulation.isolate([cluster.primary.name])
    commands = [request.split() for request in CHANGE[kind]]
    simulation.transact(cluster.primary.name, Level.DC_QUORUM, commands, lambda reply: None)
    simulation.run_for(2.0)
    for node in simulation.nodes.values():  # so that the write does not arrive late
        simulation.reset_connections(cluster.primary.name, node.name)
    simulation.network.heal()
    simulation.run_for(3.0)
    assert any(" doubt.kept " in note for note in simulation.notes)


WAYS = [by_hints_and_syncs, by_a_sync, by_its_comparison, by_a_peers_comparison, by_a_read, by_a_doubt]
CASES = [(kind, way) for kind in FILL for way in WAYS]
CASES += [(kind, way) for kind in NEXT for way in (by_a_gap, by_a_transactions_gap)]


@pytest.mark.parametrize(("kind", "way"), CASES)
def test_a_large_collection_costs_what_was_missed(
    kind: str, way: Callable[[Cluster, str], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cluster(monkeypatch, has_servers=kind in ("stream", "set"))
    cluster.write(*FILL[kind])
    assert cluster.cost_of(lambda: way(cluster, kind)) < LITTLE


@pytest.mark.parametrize(("kind", "racks"), [*[(kind, 3) for kind in NEXT], ("list", 5)])
def test_a_primary_that_was_killed_after_a_write_fetches_only_the_later_ones(
    kind: str, racks: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cluster(monkeypatch, [1] * racks, has_servers=True)
    cluster.write(*FILL[kind])
    simulation, name = cluster.simulation, cluster.primary.name

    def kill_and_restart() -> None:
        simulation.network.cut(name, cluster.away.name)
        simulation.ask(name, Level.DC_QUORUM, *CHANGE[kind][0].split())
        simulation.crash(name)
        simulation.run_for(2.0)
        simulation.network.heal()
        assert simulation.ask(cluster.away.name, Level.DC_QUORUM, *NEXT[kind].split())[:1] != b"-"
        simulation.run_for(0.5)
        for other in simulation.nodes.keys() - {cluster.away.name}:  # the one that missed it answers first
            simulation.network.distances[other, name] = 0.03
        simulation.restart(name)
        simulation.run_for(3.0)

    assert cluster.cost_of(kill_and_restart) < LITTLE
    assert any(" doubt.kept " in note for note in simulation.notes)


WITHDRAWN = {
    "list": [
        b"RPUSH k a",
        b"LPOP k 2",
        b"RPOP k 3",
        b"LSET k 7 a",
        b"LTRIM k 1 -3",
        b"LREM k 1 " + NAMES[20],
    ],
    "stream": [
        b"XADD k MAXLEN 95 * f a",
        b"XREADGROUP GROUP g d COUNT 2 STREAMS k >",
        b"XGROUP DELCONSUMER k g c",
    ],
    "hash": [b"HSET k a 1 new 5", b"HDEL k " + NAMES[4], b"HINCRBY k n 7"],
    "set": [b"SADD k a", b"SREM k " + NAMES[4]],
    "zset": [b"ZADD k 5 a", b"ZPOPMIN k", b"ZINCRBY k 3 new"],
}


@pytest.mark.parametrize("is_killed", [False, True], ids=["cut off", "killed"])
@pytest.mark.parametrize(("kind", "later"), [*NEXT.items(), *[(kind, b"SET {k}other 1") for kind in FILL]])
def test_a_withdrawal_costs_what_differs(kind: str, later: bytes, is_killed: bool, monkeypatch) -> None:
    cluster = Cluster(monkeypatch, has_servers=is_killed)
    cluster.write(*FILL[kind], *CHANGE[kind])
    simulation, name, away = cluster.simulation, cluster.primary.name, cluster.away.name
    simulation.isolate([name])
    commands = [request.split() for request in [*WITHDRAWN[kind], b"EXPIRE k 50", b"INCR {k}n"]]
    simulation.transact(name, Level.DC_QUORUM, commands, lambda reply: None)
    simulation.run_for(0.05)
    if is_killed:
        simulation.crash(name)
    simulation.run_for(3.0)
    assert simulation.ask(away, Level.DC_QUORUM, *later.split())[:1] != b"-"

    def seen(node: str) -> object:
        look = record_on(simulation.nodes[node].engine)
        *head, body = record = look(b"k")
        return head, contents(record, 0), getattr(body, "groups", None), contents(look(b"{k}n"), 0)

    def come_back() -> None:
        simulation.network.heal()
        if is_killed:
            simulation.restart(name)
        simulation.run_for(3.0)

    expected = seen(away)
    assert cluster.cost_of(come_back) < LITTLE
    assert any(" doubt.withdrawn " in note for note in simulation.notes)
    assert seen(name) == seen(away) == expected
    assert not simulation.nodes[name].engine.store.rewinds.steps


@pytest.mark.parametrize("racks", [2, 3])
def test_inverses_are_kept_from_the_start_if_writes_can_be_withdrawn(racks: int) -> None:
    settings = layout([1] * racks)
    simulation = Simulation(
        evolve(settings, consistency=evolve(settings.consistency, write=Level.DC_QUORUM)), 1
    )
    simulation.start()
    assert {node.engine.store.rewinds.is_on for node in simulation.nodes.values()} == {racks == 3}


def test_a_primary_that_was_cut_off_waits_for_the_replica_with_its_write(monkeypatch) -> None:
    cluster = Cluster(monkeypatch)
    cluster.write(*FILL["list"])
    simulation, name, away = cluster.simulation, cluster.primary.name, cluster.away.name
    (keeper,) = simulation.nodes.keys() - {name, away}

    def cut_and_heal() -> None:
        simulation.network.cut(name, away)
        simulation.network.cut(keeper, name)
        simulation.call(name, Level.DC_QUORUM, CHANGE["list"][0].split(), lambda reply: None)
        simulation.run_for(0.05)
        simulation.isolate([name])
        simulation.run_for(3.0)
        assert simulation.ask(away, Level.DC_QUORUM, *NEXT["list"].split())[:1] != b"-"
        simulation.run_for(0.5)
        simulation.network.distances[keeper, name] = 0.03
        simulation.network.heal()
        simulation.run_for(3.0)

    assert cluster.cost_of(cut_and_heal) < LITTLE


@pytest.mark.parametrize("is_back", [False, True])
@pytest.mark.parametrize("level", [Level.DC_ONE, Level.DC_QUORUM])
def test_a_borrowed_list_is_replicated_whole_only_if_a_late_write_may_replace_it(
    level: Level, is_back: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cluster(monkeypatch)
    simulation, table = cluster.simulation, cluster.primary.engine.table
    simulation.ask(cluster.primary.name, level, *FILL["list"][0])
    simulation.run_for(1.0)
    simulation.isolate([cluster.primary.name])
    simulation.run_for(3.0)
    if is_back:
        simulation.network.heal()
        simulation.run_for(3.0)
    other, before = next(key for key in NAMES if table.of_key(key) is not table.of_key(b"k")), cluster.sent

    assert NAMES[-1] in simulation.ask(cluster.away.name, level, b"RPOPLPUSH", b"k", other)
    simulation.run_for(0.5)

    copies = (cluster.sent - before) // (SIZE * len(LONG))
    assert (copies > 1) == (level is Level.DC_ONE and not is_back)  # the borrower may need one


@pytest.mark.parametrize("way", [by_a_sync, by_its_comparison, by_a_read])
def test_a_collection_whose_deletion_was_missed_is_not_sent(
    way: Callable[[Cluster, str], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(CHANGE, "list", [b"DEL k", b"RPUSH k new"])
    cluster = Cluster(monkeypatch)
    cluster.write(*FILL["list"])
    assert cluster.cost_of(lambda: way(cluster, "list")) < LITTLE


@pytest.mark.parametrize("kind", ["list", "zset"])
def test_another_datacenter_catches_up_through_its_gateway(
    kind: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cluster(monkeypatch, [1, 1], [1, 1])
    cluster.write(*FILL[kind])
    with monkeypatch.context() as patch:
        patch.setattr(cluster.primary.engine.table.of_key(b"k"), "remote", {})
        cluster.write(*CHANGE[kind])
    assert not are_alike(cluster.simulation)
    assert cluster.cost_of(lambda: cluster.write(NEXT[kind])) < LITTLE


@pytest.mark.parametrize("later", [[], [NEXT["list"]]])
def test_a_script_that_is_undone_leaves_the_missed_patches(later: list[bytes], monkeypatch) -> None:
    cluster = Cluster(monkeypatch)
    cluster.write(*FILL["list"])
    cluster.write_unnoticed(*CHANGE["list"])
    script = b"redis.call('RPUSH', KEYS[1], 'undone') pcall(error, 'not enough memory', 0)"
    cluster.simulation.isolate([cluster.away.name])
    assert (
        cluster.simulation.ask(cluster.primary.name, Level.DC_QUORUM, b"EVAL", script, b"1", b"k")[:1] == b"-"
    )

    assert cluster.cost_of(lambda: cluster.write_apart(*later)) < LITTLE
    assert b"undone" not in contents(record_on(cluster.away.engine)(b"k"), 0)


def test_a_list_is_sent_whole_if_its_patches_are_gone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(patches, "KEY_BYTES", 1300)
    cluster = Cluster(monkeypatch)
    cluster.write(*FILL["list"])
    assert cluster.cost_of(lambda: cluster.write_apart(*[b"RPUSH k new"] * 10)) > 5 * LITTLE


@pytest.mark.parametrize("kind", ["list", "zset"])
def test_an_older_node_gets_whole_records(kind: str, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(monkeypatch)
    for node in cluster.simulation.nodes.values():
        node.engine.own.abilities = 0
    cluster.write(*FILL[kind])
    assert cluster.cost_of(lambda: by_a_gap(cluster, kind)) > 5 * LITTLE


@pytest.mark.parametrize("has_servers", [False, True])
@pytest.mark.parametrize("name", [b"{k}%d", b"{k%d}"], ids=["one slot", "all slots"])
def test_a_sync_sends_the_keys_that_differ(
    name: bytes, has_servers: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cluster(monkeypatch, has_servers=has_servers)
    cluster.write([b"MSET", *[text for at in range(SIZE) for text in (name % at, LONG * 4)]])
    store, missed = cluster.away.engine.store, [name % at for at in range(0, SIZE, 100)]

    def lose() -> None:
        if store.when_here(missed, lose):
            for key in missed:
                store.forget(store.slot_of(key), key)

    cluster.away.turn(lose)
    assert cluster.cost_of(cluster.write_apart) < 2 * LITTLE


@pytest.mark.parametrize(
    "kind", STORMS if SEEDS > 2 else ["storm", "parted", "collecting", "served", "transacting"]
)
@pytest.mark.parametrize("seed", range(SEEDS))
def test_storms_find_nothing_if_every_collection_and_slot_is_large(
    kind: str, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module, limits in {
        sizes: {"LARGE_BYTES": 0},
        patches: {"LARGE_BYTES": 0, "_ELEMENTS_MIN": 0, "_TRAIL_BYTES": 0},
        rewinds: {"_LONG": 0},
        sync_pages: {"_TINY": 0, "_GROUPS_FROM": 1, "_KEYS_A_GROUP": 1},
        deltas: {"CELLS_A_STEP": 40, "PATCHES_A_STEP": 2},
        cells: {"PARTS_FROM": 2 + seed % 2 * 100},
        ranges: {"PARTS_FROM": 2 + seed % 2 * 100, "_FEW": 1},
    }.items():
        for name, value in limits.items():
            monkeypatch.setattr(module, name, value)
    assert not STORMS[kind](seed, SHORT).run()


def test_a_conflict_at_the_very_start_of_a_cut_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(monkeypatch, [1], [1])
    simulation, nodes = cluster.simulation, (cluster.primary, cluster.away)
    simulation.isolate([cluster.away.name])
    for node in nodes:
        simulation.call(node.name, Level.DC_ONE, [b"RPUSH", b"new", node.name.encode()], lambda reply: None)
        simulation.run_for(0.002)
    simulation.run_for(5.0)
    simulation.network.heal()
    simulation.run_for(3.0)
    assert any(node.engine.roster.conflicts.count for node in nodes)


def test_a_large_list_that_both_sides_wrote_is_replaced_and_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = Cluster(monkeypatch, [1], [1])
    simulation = cluster.simulation
    cluster.write(*FILL["list"])
    simulation.isolate([cluster.away.name])
    simulation.run_for(2.0)
    for node in (cluster.primary, cluster.away):
        simulation.ask(node.name, Level.DC_ONE, b"RPUSH", b"k", node.name.encode())
        simulation.run_for(0.1)
    simulation.network.heal()
    cluster.cost_of(lambda: simulation.run_for(3.0))
    assert cluster.away.name.encode() in simulation.ask(
        cluster.primary.name, Level.DC_ONE, b"LINDEX", b"k", b"-1"
    )
    assert cluster.primary.engine.roster.conflicts.count
