"""A cache at its limit collects tombstones early, and a replica that was left out brings no key back."""

from random import Random

import pytest
from attrs import evolve

from tests.sim.old.spanning import Cluster
from trio_dynomite.cluster.repair.tombstones import TombstoneCollection
from trio_dynomite.config.settings import Limits, Repair
from trio_dynomite.coordinator.limits.garbage import EarlyCollection
from trio_dynomite.coordinator.loans import trails
from trio_dynomite.data.record import COUNTS
from trio_dynomite.data.stamp import is_partial
from trio_dynomite.model import Level
from trio_dynomite.storage.memory import NativeStore
from trio_dynomite.storage.store import Store
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.server import SimServer
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.storms.judge import are_alike

pytestmark = pytest.mark.usefixtures("few_slots")

A, B, C = "d1r1n1", "d1r2n1", "d1r3n1"
ONE, QUORUM = Level.DC_ONE, Level.DC_QUORUM
LIMIT, FEW = 40_000, 350
"""The limit, and the tombstones that a quarter of it holds, with those of a round."""
MANY = 750
"""The tombstones that the limit and a quarter hold."""
WRITES = ("SET string 1", "INCR counter", "HINCRBY hash gone 1", "HSET hash kept 1", "RPUSH list 1")
DELETES = ("DEL string", "DEL counter", "HDEL hash gone", "DEL list")


def cache(racks: int, policy: str, on_server: str = "") -> Simulation:
    limits = Limits(max_memory=LIMIT, max_memory_policy=policy)
    made = Simulation(evolve(layout([1] * racks, repair=Repair(interval=0.3)), limits=limits), 1)
    made.give_disks()
    if on_server:
        made.nodes[on_server].disk, made.nodes[on_server].server = None, SimServer(made.timeline, Random(1))
    made.start()
    return made


def ask(made: Simulation, name: str, request: str, level: Level = QUORUM) -> bytes:
    return made.ask(name, level, *request.encode().split())


def churn(made: Simulation, name: str, *forms: str, level: Level = QUORUM) -> int:
    """Run these requests for 1000 new keys. Return the most tombstones that the node had meanwhile."""
    connection, replies, most = Connection.open(made.nodes[name], level), list[object](), 0
    for first in range(0, 1000, 25):
        keys = [f"{name}:{number}" for number in range(first, first + 25)]
        requests = [form.format(key).encode().split() for key in keys for form in forms]
        connection.send(requests, [replies.append] * len(requests))
        made.run_for(0.05)
        most = max(most, sum(made.nodes[name].engine.store.dead[:]))
    assert replies == [b"OK" if form.startswith("SET") else 1 for form in forms] * 1000
    return most


FILL = "SET {} " + "v" * 200 + " EX 9000"
SET_AND_DELETE = ("SET {} v", "DEL {}")


@pytest.mark.parametrize("racks", [1, 3])
def test_evicted_keys_leave_nothing_behind(racks: int) -> None:
    made = cache(racks, "allkeys-lru")
    assert churn(made, A, FILL) < FEW
    made.run_for(0.5)
    assert are_alike(made)
    for node in made.nodes.values():
        assert 0.9 * LIMIT < node.engine.eviction.used <= LIMIT
        assert len(node.engine.store.expiry_index) < FEW
        assert node.front.native is None or node.front.native.core.is_on
    assert sum([node.engine.eviction.evicted for node in made.nodes.values()]) > 800


def test_emptied_collections_do_not_stay_until_they_expire() -> None:
    made = cache(3, "allkeys-lru")
    made.crash(C)
    made.run_for(3.0)
    assert churn(made, A, "SADD {} v", "EXPIRE {} 9000", "SREM {} v") < FEW


def test_the_slot_of_a_key_that_is_always_lent_is_collected() -> None:
    cluster = Cluster(cache(3, "noeviction"))
    client, key = cluster.client(level=QUORUM), cluster.keys["$a"]
    store = cluster.simulation.nodes[cluster.primary(key)].engine.store
    for number in range(130):
        members = " ".join([f"{number}:{one}" for one in range(5)])
        replies = client("MULTI", f"SADD $a kept {members}", f"SREM $a {members}", "HINCRBY $b f 1", "EXEC")
        assert replies[1:] == [5, number + 1]
        cluster.simulation.run_for(0.05)
    assert store.records[store.slot_of(key)][key][COUNTS].dead < 400
    assert client.all("SMEMBERS $a", "HGET $b f") == [[b"kept"], b"130"]
    cluster.simulation.run_for(0.5)
    assert are_alike(cluster.simulation)


@pytest.mark.parametrize(
    ("owner", "step", "count"), [(EarlyCollection, "_step", 300), (TombstoneCollection, "_go_on", 1100)]
)
def test_partial_cutoff_keeps_counts_of_a_key_lent_meanwhile(
    owner: type, step: str, count: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = Cluster(made := cache(3, "allkeys-lru"))
    client, key = cluster.client(level=QUORUM), cluster.keys["$a"]
    engine, held = made.nodes[cluster.primary(key)].engine, list[object]()
    made.crash(cluster.primary(cluster.keys["$b"]))
    made.run_for(3.0)
    fields = [f"{number:020}" for number in range(count)]
    with monkeypatch.context() as patch:
        patch.setattr(EarlyCollection, "tick", lambda self: None)
        client("MULTI", ["HSET", "$a", "kept", "1", *sorted(2 * fields)], ["HDEL", "$a", *fields], "EXEC")
        made.run_for(0.5)  # so that the cutoff is after these tombstones
    with monkeypatch.context() as patch:
        patch.setattr(owner, step, lambda self: held.append(self))
        cluster.run_until(lambda: held)
    replies = client.send("MULTI", f"HINCRBY $a {fields[0]} 1", "SET $b 1", "SET $c 1", "EXEC")
    cluster.run_until(lambda: key in engine.store.hidden.loans)
    engine.turn.soon(getattr(held[0], step))
    made.run_for(1.0)
    assert replies[-1][0] == 1
    assert client(f"HMGET $a kept {fields[0]}") == [b"1", b"1"]


@pytest.mark.parametrize("core", ["1", "0"])
def test_a_replica_that_is_first_to_collect_keeps_new_counts(
    core: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if core == "0":
        monkeypatch.setenv("TRIO_DYNOMITE_NATIVE", "0")
    monkeypatch.setattr(Store, "is_huge", lambda self, slot: True)
    monkeypatch.setattr(NativeStore, "collect_plain", Store.collect_plain)
    cluster = Cluster(made := cache(3, "allkeys-lru"))
    first, second, third = made.nodes[A].engine.table.of_key(b"{t}").local_names
    client, replica = cluster.client(first, QUORUM), made.nodes[second].engine
    made.crash(third)
    made.run_for(3.0)
    names = [f"{{t}}{number:020}" for number in range(1100)]
    with monkeypatch.context() as patch:
        patch.setattr(EarlyCollection, "tick", lambda self: None)
        client("MULTI", ["HSET", "{t}", "kept", "1", *sorted(2 * names)], ["HDEL", "{t}", *names], "EXEC")
        client("SET {t}gone 1", "DEL {t}gone")
        made.run_for(0.5)  # so that the cutoff is after these tombstones
    work, slow = TombstoneCollection._work, made.nodes[first].engine.repair.tombstones
    monkeypatch.setattr(TombstoneCollection, "_work", lambda self: self is slow or work(self))
    monkeypatch.setattr(TombstoneCollection, "_hurry", lambda self: None)
    cluster.run_until(lambda: replica.repair.tombstones.collected >= len(names))
    assert client.all(f"HINCRBY {{t}} {names[0]} 1", "INCR {t}gone") == [1, 1]
    made.crash(first)
    made.run_for(3.0)
    assert cluster.client(second).all(f"HGET {{t}} {names[0]}", "GET {t}gone") == [b"1", b"1"]


@pytest.mark.parametrize("core", ["1", "0"])
def test_large_values_can_be_evicted_as_soon_as_their_loan_ends(
    core: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if core == "0":
        monkeypatch.setenv("TRIO_DYNOMITE_NATIVE", "0")
    cluster = Cluster(made := cache(3, "volatile-ttl"))
    client, tag = cluster.client(level=QUORUM), cluster.keys["$a"].decode()
    client(f"SET {{{tag}}}last v EX 99000")
    for number in range(6):
        write = f"SET {{{tag}}}{number} {'v' * 17_000} EX 9000"
        assert client("MULTI", write, "SET $b 1", "EXEC") == [b"OK", b"OK"]
        made.run_for(0.5)
    assert all([node.engine.eviction.used < LIMIT for node in made.nodes.values()])
    client(f"SET {{{tag}}}more {'v' * 10_000} EX 99000", "SET $a 1")
    assert client(f"EXISTS {{{tag}}}last {{{tag}}}more") == 2


@pytest.mark.parametrize("core", ["1", "0"])
def test_a_partial_cutoff_of_another_datacenter_deletes_no_new_count(
    core: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if core == "0":
        monkeypatch.setenv("TRIO_DYNOMITE_NATIVE", "0")
    limits = Limits(max_memory=LIMIT, max_memory_policy="allkeys-lru")
    made = Simulation(evolve(layout([1, 1, 1], [1]), limits=limits), 1)
    made.start()
    cluster = Cluster(made)
    first, _, third = made.nodes[A].engine.table.of_key(b"{t}").local_names
    near, far, held = cluster.client(first, QUORUM), cluster.client("d2r1n1"), list[EarlyCollection]()
    made.crash(third)
    made.run_for(3.0)
    names = [f"{{t}}{number:0600}" for number in range(100)]
    with monkeypatch.context() as patch:
        patch.setattr(EarlyCollection, "tick", lambda self: None)
        near("HSET {t} kept 1", *[f"{verb} {name} 1" for name in names for verb in ("SADD", "SREM")])
        made.run_for(0.5)  # so that the cutoff is after these tombstones
        patch.setattr(EarlyCollection, "_step", lambda self: held.append(self))
        made.nodes["d2r1n1"].engine.eviction.garbage._begin(may_leave_out=True)
        cluster.run_until(lambda: held)
    monkeypatch.setattr(EarlyCollection, "tick", lambda self: None)
    replies = near.send("HINCRBY {t} new 1", "INCR {t}new")
    made.nodes["d2r1n1"].engine.turn.soon(held[0]._step)
    made.run_for(0.5)
    store = made.nodes[first].engine.store
    assert is_partial(store.cutoffs[store.slot_of(b"{t}")])
    assert replies == [1, 1]
    assert far.all("HINCRBY {t} new 1", "INCR {t}new") == [2, 2]


def test_the_changes_of_large_values_after_their_loans_take_little_memory(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(trails, "_NODE_BYTES", 100_000)
    made = Simulation(layout([1, 1, 1]), 1)
    made.start()
    cluster = Cluster(made)
    client, key = cluster.client(level=QUORUM), cluster.keys["$a"]
    writes = [f"SET {{{key.decode()}}}{number} {'v' * 17_000}" for number in range(4)]
    client("MULTI", *writes, "SET $b 1", "EXEC")
    cluster.run_until(lambda: not cluster.has_loans)
    client.all(*3 * writes)
    kept = made.nodes[cluster.primary(key)].engine.lender.trails.of_key.values()
    assert 50_000 < sum([len(body) for trail in kept for body in trail.bodies]) <= 100_000


def test_keys_on_loan_cause_no_refusal() -> None:
    limits = Limits(max_memory=LIMIT, max_memory_policy="allkeys-lru")
    made = Simulation(evolve(layout([3]), limits=limits), 1)
    made.start()
    client = Cluster(made).client()
    for _ in range(5):
        assert client("MULTI", f"SET $a {'v' * LIMIT}", "SET $b 1", "EXEC") == [b"OK", b"OK"]
        made.run_for(0.02)


def test_a_primary_without_keys_that_expire_lets_the_others_evict() -> None:
    cluster = Cluster(made := cache(3, "volatile-lru"))
    client, tag = cluster.client(level=QUORUM), cluster.keys["$a"].decode()
    client.all(*[f"SET lasting{number} v" for number in range(60)])
    for number in range(60):
        assert client.all(f"SET {{{tag}}}{number} {'v' * 900} EX 9000") == [b"OK"]
        assert client("SET $b 1") == b"OK"
    replies = client.all(*[f"SET {{{cluster.keys['$b'].decode()}}}{one} {'v' * 900}" for one in range(60)])
    assert "OOM" in replies[-1]
    made.run_for(1.0)
    assert all([node.engine.eviction.used < 1.3 * LIMIT for node in made.nodes.values()])


def test_noeviction_collects_early_and_waits_without_refusing() -> None:
    made = cache(3, "noeviction")
    assert churn(made, A, *SET_AND_DELETE) < FEW
    made.crash(C)
    made.run_for(1.5)
    assert churn(made, B, *SET_AND_DELETE) >= 1000


@pytest.mark.parametrize("fault", ["crash", "isolate"])
def test_a_replica_that_was_left_out_copies_afresh(fault: str) -> None:
    made = cache(3, "volatile-lru")
    for request in WRITES:
        ask(made, A, request)
    made.run_for(0.1)
    made.crash(C) if fault == "crash" else made.isolate([C])
    made.run_for(3.0)
    for request in (*DELETES, "INCR new"):
        assert ask(made, A, request) == b":1\r\n"
    for name in (A, B):
        made.nodes[name].engine.roster.peers[C].hints.clear()
    assert churn(made, A, FILL) < FEW
    store = made.nodes[A].engine.store
    assert b"counter" not in store.records[store.slot_of(b"counter")]
    assert is_partial(store.cutoffs[store.slot_of(b"counter")])
    made.restart(C) if fault == "crash" else made.network.heal()
    made.run_for(4.0)
    assert are_alike(made)
    for name in made.nodes:
        assert ask(made, name, "EXISTS string counter list", ONE) == b":0\r\n"
        assert ask(made, name, "HKEYS hash", ONE) == b"*1\r\n$4\r\nkept\r\n"
        assert ask(made, name, "GET new", ONE) == b"$1\r\n1\r\n"
    assert churn(made, C, FILL) < FEW


@pytest.mark.parametrize("successor", ["native", "python", "on a server", "lending"])
def test_cutoff_of_an_isolated_primary_deletes_no_new_counter(
    successor: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if successor == "python":
        monkeypatch.setenv("TRIO_DYNOMITE_NATIVE", "0")
    made = cache(3, "volatile-lru")
    first, second, third = made.nodes[A].engine.table.of_key(b"{t}").local_names
    if successor == "on a server":
        made = cache(3, "volatile-lru", on_server=second)
    store, adopt_all = made.nodes[first].engine.store, TombstoneCollection.adopt_all

    def cut_off(self: TombstoneCollection, slots: list[int], cutoff: int) -> None:
        made.isolate([first])
        adopt_all(self, slots, cutoff)

    for request in ("HSET {t}old kept 1", "SET {t}deleted 5"):
        ask(made, first, request)
    made.crash(third)
    made.run_for(3.0)
    ask(made, first, "DEL {t}deleted")
    monkeypatch.setattr(TombstoneCollection, "adopt_all", cut_off)
    for number in range(400):
        made.call(first, ONE, [b"SET", b"{t}%d" % number, b"v", b"PX", b"20"], lambda reply: None)
    made.run_for(3.0)
    monkeypatch.setattr(TombstoneCollection, "adopt_all", adopt_all)
    slot = store.slot_of(b"{t}")
    assert is_partial(store.cutoffs[slot])
    assert not made.nodes[second].engine.store.cutoffs[slot]

    monkeypatch.setattr(EarlyCollection, "tick", lambda self: None)  # as with slightly fewer tombstones
    made.restart(third)
    made.isolate([first])
    made.run_for(4.0)
    counts = ("INCRBY {t}new", "INCRBY {t}deleted", "HINCRBY {t}hash field", "HINCRBY {t}old field")
    requests = [*(f"{count} 1" for count in counts), "ZINCRBY {t}scores 1 member"]
    if successor == "lending":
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
    assert not any([node.engine.store.may_lack_cutoffs for node in made.nodes.values()])


def test_a_stopped_node_with_another_list_is_left_out() -> None:
    made = cache(3, "volatile-lru")
    for request in WRITES:
        ask(made, A, request)
    made.crash(C)
    settings = made.nodes[C].settings
    made.nodes[C].settings = evolve(settings, nodes=layout([1, 1, 2]).nodes)
    made.restart(C)
    made.run_for(1.0)
    made.crash(C)
    made.run_for(3.0)
    assert made.nodes[A].engine.repair.tombstones.with_other_list == [C]
    for request in DELETES:
        assert ask(made, A, request) == b":1\r\n"

    assert churn(made, A, FILL) < FEW

    made.nodes[C].settings = settings
    made.restart(C)
    made.run_for(4.0)
    assert are_alike(made)
    assert ask(made, C, "EXISTS string counter list", ONE) == b":0\r\n"


@pytest.mark.parametrize("deleter", [A, B])
def test_no_key_returns_when_both_sides_of_a_cut_have_collected(deleter: str) -> None:
    made = cache(2, "allkeys-lfu")
    for request in WRITES:
        ask(made, A, request)
    made.isolate([A])
    made.run_for(3.0)
    for request in DELETES:
        assert ask(made, deleter, request, ONE) == b":1\r\n"
    for name, other in ((A, B), (B, A)):
        assert churn(made, name, *SET_AND_DELETE, level=ONE) < MANY
        made.nodes[name].engine.roster.peers[other].hints.clear()
    made.network.heal()
    made.run_for(4.0)
    assert are_alike(made)
    for name in made.nodes:
        assert ask(made, name, "EXISTS string counter list", ONE) == b":0\r\n"
        assert ask(made, name, "HEXISTS hash gone", ONE) == b":0\r\n"


def test_a_minority_whose_keys_only_expire_evicts_no_quorum_write() -> None:
    made = cache(3, "allkeys-lru")
    for number in range(200):
        made.call(A, QUORUM, [b"SET", b"{t}%d" % number, b"v", b"PX", b"6000"], lambda reply: None)
    made.run_for(0.5)
    made.isolate([C])
    made.run_for(4.0)
    assert ask(made, A, "SET {t}lock mine") == b"+OK\r\n"
    made.run_for(5.0)
    made.network.heal()
    made.run_for(5.0)
    assert are_alike(made)
    assert ask(made, A, "GET {t}lock") == b"$4\r\nmine\r\n"
    assert not sum(made.nodes[C].engine.store.dead[:])


def test_a_cutoff_of_a_minority_leaves_no_part_of_a_collection() -> None:
    made = cache(3, "allkeys-lru")
    ask(made, A, "HSET {t}old first 1")
    made.run_for(0.1)
    made.isolate([C])
    made.run_for(4.0)
    for request in ("HSET {t}old second 1", "SADD {t}new first"):
        assert ask(made, A, request) == b":1\r\n"
    made.run_for(0.5)
    store = made.nodes[C].engine.store
    for number in range(1000):
        if not store.cutoffs[store.slot_of(b"{t}")]:
            made.call(C, ONE, [b"SET", b"{t}%d" % number, b"v", b"PX", b"20"], lambda reply: None)
            made.run_for(0.002)
    made.run_for(3.0)
    assert is_partial(store.cutoffs[store.slot_of(b"{t}")])
    assert ask(made, C, "HLEN {t}old", ONE) == b":1\r\n"
    for request in ("SADD {t}new second", "SADD {t}later first"):
        assert ask(made, A, request) == b":1\r\n"
    made.network.heal()
    made.run_for(5.0)
    assert are_alike(made)
    assert ask(made, A, "EXISTS {t}old {t}new") == b":0\r\n"
    assert ask(made, A, "SCARD {t}later") == b":1\r\n"


def test_expiry_goes_on_until_nothing_is_due() -> None:
    made = Simulation(layout([1]), 1)
    made.start()
    engine = made.nodes[A].engine
    for number in range(20_000):
        engine.keyspace.put(b"%d" % number, b"v", engine.keyspace.now_ms + 1)
    made.nodes[A].turn(lambda: None)
    made.run_for(0.2)
    assert engine.expiry.expired == 20_000


def test_the_core_evicts_any_type_and_publishes_it() -> None:
    made, pushes, replies = cache(1, "allkeys-lru"), list[list[bytes]](), list[object]()
    listener, writer = Connection.open(made.nodes[A], ONE, pushes.append), Connection.open(made.nodes[A], ONE)
    setup = ("HELLO 3", "CONFIG SET notify-keyspace-events Ee maxmemory-samples 64", "HSET hash field 1")
    listener.send([request.encode().split() for request in setup], [replies.append] * 3)
    listener.send([[b"SUBSCRIBE", b"__keyevent@0__:evicted"]], [])
    for key in (b"first", b"second"):
        made.run_for(0.005)
        writer.send([[b"SET", key, b"v" * LIMIT]], [replies.append])
    made.run_for(0.005)
    assert replies[-2:] == [b"OK", b"OK"]
    assert [push[2] for push in pushes if push[0] == b"message"][:2] == [b"hash", b"first"]
