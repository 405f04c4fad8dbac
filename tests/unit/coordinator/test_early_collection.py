"""Counts survive a partial horizon that comes between two steps of a lock, a round or a failover."""

from random import Random

import pytest
from attrs import evolve

from tests.unit.simulated.spanning import Cluster
from trio_dynomite.cluster.recovery.collector import Collector
from trio_dynomite.config.settings import Limits, Repair
from trio_dynomite.coordinator.limits.garbage import EarlyCollection
from trio_dynomite.coordinator.locks import trails
from trio_dynomite.data.stamp import is_partial
from trio_dynomite.model import Level
from trio_dynomite.storage.memory import NativeStore
from trio_dynomite.storage.store import Store
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.server import SimServer
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.storms.judge import are_alike

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
ONE, QUORUM = Level.DC_ONE, Level.DC_QUORUM
LIMIT = 40_000


def cache(racks: int, policy: str, on_server: str = "", *, uses_core: bool = True) -> Simulation:
    limits = Limits(max_memory=LIMIT, max_memory_policy=policy)
    made = Simulation(evolve(layout([1] * racks, repair=Repair(interval=0.3)), limits=limits), 1)
    made.give_disks()
    for node in made.nodes.values():
        node.uses_core = uses_core
    if on_server:
        made.nodes[on_server].disk, made.nodes[on_server].server = None, SimServer(made.timeline, Random(1))
    made.start()
    return made


def ask(made: Simulation, name: str, request: str, level: Level = QUORUM) -> bytes:
    return made.ask(name, level, *request.encode().split())


@pytest.mark.parametrize(
    ("owner", "step", "count"), [(EarlyCollection, "_step", 300), (Collector, "_go_on", 1100)]
)
def test_early_tombstone_collection_keeps_increments_of_a_key_that_is_locked_meanwhile(
    owner: type, step: str, count: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cluster(made := cache(3, "allkeys-lru"))
    client, key = cluster.client(level=QUORUM), cluster.keys["$a"]
    coordinator, held = made.nodes[cluster.primary(key)].coordinator, list[object]()
    made.crash(cluster.primary(cluster.keys["$b"]))
    made.run_for(3.0)
    fields = [f"{number:020}" for number in range(count)]
    with monkeypatch.context() as patch:
        patch.setattr(EarlyCollection, "tick", lambda self: None)
        client("MULTI", ["HSET", "$a", "kept", "1", *sorted(2 * fields)], ["HDEL", "$a", *fields], "EXEC")
        made.run_for(0.5)  # so that the GC horizon is after these tombstones
    with monkeypatch.context() as patch:
        patch.setattr(owner, step, lambda self: held.append(self))
        cluster.run_until(lambda: held)
    replies = client.send("MULTI", f"HINCRBY $a {fields[0]} 1", "SET $b 1", "SET $c 1", "EXEC")
    cluster.run_until(lambda: key in coordinator.store.hidden.locks)
    coordinator.turn.soon(getattr(held[0], step))
    made.run_for(1.0)
    assert replies[-1][0] == 1
    assert client(f"HMGET $a kept {fields[0]}") == [b"1", b"1"]


@pytest.mark.parametrize("uses_core", [True, False])
def test_replica_that_collects_tombstones_first_keeps_new_increments(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Store, "is_huge", lambda self, slot: True)
    monkeypatch.setattr(NativeStore, "collect_plain", Store.collect_plain)
    cluster = Cluster(made := cache(3, "allkeys-lru", uses_core=uses_core))
    first, second, third = made.nodes[A].coordinator.table.of_key(b"{t}").local_names
    client, replica = cluster.client(first, QUORUM), made.nodes[second].coordinator
    made.crash(third)
    made.run_for(3.0)
    names = [f"{{t}}{number:020}" for number in range(1100)]
    with monkeypatch.context() as patch:
        patch.setattr(EarlyCollection, "tick", lambda self: None)
        client("MULTI", ["HSET", "{t}", "kept", "1", *sorted(2 * names)], ["HDEL", "{t}", *names], "EXEC")
        client("SET {t}gone 1", "DEL {t}gone")
        made.run_for(0.5)  # so that the GC horizon is after these tombstones
    work, slow = Collector.work, made.nodes[first].coordinator.cluster.horizons.collector
    monkeypatch.setattr(Collector, "work", lambda self: self is slow or work(self))
    monkeypatch.setattr(Collector, "_hurry", lambda self: None)
    cluster.run_until(lambda: replica.repair.horizons.collector.collected >= len(names))
    assert client.all(f"HINCRBY {{t}} {names[0]} 1", "INCR {t}gone") == [1, 1]
    made.crash(first)
    made.run_for(3.0)
    assert cluster.client(second).all(f"HGET {{t}} {names[0]}", "GET {t}gone") == [b"1", b"1"]


@pytest.mark.parametrize("uses_core", [True, False])
def test_early_tombstone_collection_in_another_datacenter_deletes_no_new_increment(
    uses_core: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    limits = Limits(max_memory=LIMIT, max_memory_policy="allkeys-lru")
    made = Simulation(evolve(layout([1, 1, 1], [1]), limits=limits), 1)
    for node in made.nodes.values():
        node.uses_core = uses_core
    made.start()
    cluster = Cluster(made)
    first, _, third = made.nodes[A].coordinator.table.of_key(b"{t}").local_names
    near, far, held = cluster.client(first, QUORUM), cluster.client("d2r1n1"), list[EarlyCollection]()
    made.crash(third)
    made.run_for(3.0)
    names = [f"{{t}}{number:0600}" for number in range(100)]
    with monkeypatch.context() as patch:
        patch.setattr(EarlyCollection, "tick", lambda self: None)
        near("HSET {t} kept 1", *[f"{verb} {name} 1" for name in names for verb in ("SADD", "SREM")])
        made.run_for(0.5)  # so that the GC horizon is after these tombstones
        patch.setattr(EarlyCollection, "_step", lambda self: held.append(self))
        made.nodes["d2r1n1"].coordinator.eviction.garbage._begin(may_leave_out=True)
        cluster.run_until(lambda: held)
    monkeypatch.setattr(EarlyCollection, "tick", lambda self: None)
    replies = near.send("HINCRBY {t} new 1", "INCR {t}new")
    made.nodes["d2r1n1"].coordinator.turn.soon(held[0]._step)
    made.run_for(0.5)
    store = made.nodes[first].coordinator.store
    assert is_partial(store.horizons[store.slot_of(b"{t}")])
    assert replies == [1, 1]
    assert far.all("HINCRBY {t} new 1", "INCR {t}new") == [2, 2]


def test_changes_kept_for_large_values_after_transactions_take_bounded_memory(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(trails, "_NODE_BYTES", 100_000)
    made = Simulation(layout([1, 1, 1]), 1)
    made.start()
    cluster = Cluster(made)
    client, key = cluster.client(level=QUORUM), cluster.keys["$a"]
    writes = [f"SET {{{key.decode()}}}{number} {'v' * 17_000}" for number in range(4)]
    client("MULTI", *writes, "SET $b 1", "EXEC")
    cluster.run_until(lambda: not cluster.has_locks)
    client.all(*3 * writes)
    kept = made.nodes[cluster.primary(key)].coordinator.router.locks.participant.trails.of_key.values()
    assert 50_000 < sum([len(body) for trail in kept for body in trail.bodies]) <= 100_000


@pytest.mark.thorough
@pytest.mark.parametrize("successor", ["native", "python", "on a server", "locking"])
def test_tombstone_collection_by_an_isolated_primary_deletes_no_new_counter(
    successor: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    made = cache(3, "volatile-lru", uses_core=successor != "python")
    first, second, third = made.nodes[A].coordinator.table.of_key(b"{t}").local_names
    if successor == "on a server":
        made = cache(3, "volatile-lru", on_server=second)
    store, adopt_all = made.nodes[first].coordinator.store, Collector.collect

    def cut_off(self: Collector, slots: list[int], horizon: int) -> None:
        made.isolate([first])
        adopt_all(self, slots, horizon)

    for request in ("HSET {t}old kept 1", "SET {t}deleted 5"):
        ask(made, first, request)
    made.crash(third)
    made.run_for(3.0)
    ask(made, first, "DEL {t}deleted")
    monkeypatch.setattr(Collector, "collect", cut_off)
    for number in range(400):
        made.call(first, ONE, [b"SET", b"{t}%d" % number, b"v", b"PX", b"20"], lambda reply: None)
    made.run_for(3.0)
    monkeypatch.setattr(Collector, "collect", adopt_all)
    slot = store.slot_of(b"{t}")
    assert is_partial(store.horizons[slot])
    assert not made.nodes[second].coordinator.store.horizons[slot]

    monkeypatch.setattr(EarlyCollection, "tick", lambda self: None)  # as with slightly fewer tombstones
    made.restart(third)
    made.isolate([first])
    made.run_for(4.0)
    counts = ("INCRBY {t}new", "INCRBY {t}deleted", "HINCRBY {t}hash field", "HINCRBY {t}old field")
    requests = [*(f"{count} 1" for count in counts), "ZINCRBY {t}scores 1 member"]
    if successor == "locking":
        requests = [f"EVAL return(redis.call(unpack(ARGV))) 6 a b c d e f {one}" for one in requests]
    connection, replies = Connection.open(made.nodes[second], QUORUM), list[object]()

    def count() -> None:
        connection.send([request.encode().split() for request in requests], [replies.append] * 5)
        made.run_for(0.5)

    count()
    count()
    made.network.heal()
    made.run_for(4.0)
    assert are_alike(made)
    count()
    assert replies == [reply for total in (1, 2, 3) for reply in (*[total] * 4, b"%d" % total)]
    assert not any([node.coordinator.store.may_lack_horizons for node in made.nodes.values()])


def test_evictions_leave_no_expiry_times_behind_and_keep_the_core_on() -> None:
    made = cache(3, "allkeys-lru")
    connection = Connection.open(made.nodes[A], QUORUM)
    for first in range(0, 1000, 25):
        writes = [[b"SET", b"%d" % at, b"v" * 200, b"EX", b"9000"] for at in range(first, first + 25)]
        connection.send(writes, [lambda reply: None] * 25)
        made.run_for(0.05)
    made.run_for(0.5)

    for node in made.nodes.values():
        assert 100 < len(node.coordinator.store.expiry_index) < 350
        assert node.raw.native is None or node.raw.native.core.is_on
