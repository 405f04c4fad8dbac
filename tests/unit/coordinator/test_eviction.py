"""Eviction: a cluster that is filled beyond maxmemory stays equal, and each policy takes what it may."""

from typing import Any

import pytest

from tests.unit.coordinator.lone_node import lone_node
from trio_dynomite.coordinator.limits.eviction import OOM
from trio_dynomite.data.databases import RESTORING
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

LIMIT = 27_000
"""Room for about 150 keys."""
VALUE = b"v" * 100
QUORUM = Level.DC_QUORUM


def cluster(policy: str, seed: int = 1) -> Simulation:
    made = Simulation(layout([1, 1, 1]), seed)
    made.start()
    for node in made.nodes.values():
        node.coordinator.eviction.configure(limit=LIMIT, policy=policy)
    return made


def live(made: Simulation, name: str) -> dict[bytes, Any]:
    records = made.nodes[name].coordinator.keyspace.store.records
    return {key: record for slot in records for key, record in slot.items() if record[1] is not None}


def all_records(made: Simulation) -> list[list[tuple[bytes, Any]]]:
    stores = [node.coordinator.keyspace.store for node in made.nodes.values()]
    return [sorted([pair for slot in store.records for pair in slot.items()]) for store in stores]


def fill(made: Simulation, count: int, *options: bytes, prefix: bytes = b"k") -> list[bytes]:
    """Set keys through nodes in turn; those whose write was acknowledged."""
    names, written = list(made.nodes), []
    for number in range(count):
        key = prefix + b"%d" % number
        reply = made.ask(names[number % 3], QUORUM, b"SET", key, VALUE, *options)
        if reply == b"+OK\r\n":
            written.append(key)
        else:
            assert reply == f"-{OOM}\r\n".encode()
    return written


@pytest.mark.thorough
@pytest.mark.parametrize("policy", ["allkeys-lru", "allkeys-lfu", "allkeys-random"])
def test_eviction_keeps_replicas_equal_and_within_maxmemory(policy: str) -> None:
    made = cluster(policy)
    assert len(fill(made, 500)) == 500
    made.run_for(1.0)
    first, *others = all_records(made)
    assert all(other == first for other in others)
    for name, node in made.nodes.items():
        assert LIMIT * 0.9 < node.coordinator.eviction.used <= LIMIT
        assert node.coordinator.eviction.evicted > 20
        assert len(live(made, name)) < 250


@pytest.mark.thorough
def test_lru_keeps_new_and_recently_read_keys() -> None:
    made = cluster("allkeys-lru")
    names = list(made.nodes)
    leader = next(name for name in names if made.nodes[name].coordinator.table.of_key(b"k0").is_primary)
    written = []
    for part in range(25):
        written += fill(made, 20, prefix=b"k" if not part else b"p%d-" % part)
        made.run_for(0.01)
        assert made.ask(leader, Level.DC_ONE, b"GET", b"k0") != b"$-1\r\n"
    made.run_for(0.5)
    left = live(made, names[0])
    assert b"k0" in left
    assert set(written[-100:]) <= set(left)
    assert len(set(written[:100]) & set(left)) < 20


@pytest.mark.thorough
@pytest.mark.parametrize("policy", ["allkeys-lru", "allkeys-lfu"])
def test_lru_counts_reads_at_other_replicas(policy: str) -> None:
    made = cluster(policy)
    other = next(
        node.name for node in made.nodes.values() if not node.coordinator.table.of_key(b"k0").is_primary
    )
    for part in range(25):
        fill(made, 20, prefix=b"k" if not part else b"p%d-" % part)
        for _ in range(8):
            made.run_for(0.5)
            assert made.ask(other, Level.DC_ONE, b"GET", b"k0") != b"$-1\r\n"
    assert all(b"k0" in live(made, name) for name in made.nodes)
    assert all(node.coordinator.eviction.evicted > 20 for node in made.nodes.values())


@pytest.mark.thorough
def test_only_keys_that_expire_are_evicted_by_the_volatile_policies() -> None:
    for policy in ("volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"):
        made = cluster(policy)
        kept = fill(made, 60, prefix=b"kept")
        assert len(fill(made, 300, b"EX", b"1000")) == 300
        made.run_for(0.5)
        left = live(made, "d1r1n1")
        assert set(kept) <= set(left), policy
        assert len(left) < 250, policy
        first, *others = all_records(made)
        assert all(other == first for other in others), policy


def test_volatile_ttl_evicts_the_keys_that_expire_first() -> None:
    made = cluster("volatile-ttl")
    soon = fill(made, 100, b"EX", b"100", prefix=b"soon")
    late = fill(made, 100, b"EX", b"9000", prefix=b"late")
    fill(made, 20, prefix=b"kept")
    made.run_for(0.5)
    left = set(live(made, "d1r1n1"))
    # Victims are looked for among a few keys, so a late one goes now and then.
    gone = [len(set(keys) - left) for keys in (soon, late)]
    assert gone[0] > max(50, 5 * gone[1]), gone


@pytest.mark.thorough
def test_writes_that_need_memory_are_refused_if_no_key_can_be_evicted() -> None:
    for policy in ("noeviction", "volatile-lru"):
        made = cluster(policy)
        written = fill(made, 300)
        assert 100 < len(written) < 300, policy
        made.run_for(0.2)
        assert set(live(made, "d1r2n1")) == set(written), policy
        assert made.ask("d1r1n1", QUORUM, b"GET", written[0]) == b"$100\r\n" + VALUE + b"\r\n"
        for key in written[:20]:
            assert made.ask("d1r1n1", QUORUM, b"DEL", key) == b":1\r\n"
        made.run_for(0.2)
        assert made.ask("d1r1n1", QUORUM, b"SET", written[0], VALUE) == b"+OK\r\n"


@pytest.mark.thorough
def test_background_eviction_reaches_a_lowered_maxmemory_without_overshoot() -> None:
    made = cluster("allkeys-random")
    for node in made.nodes.values():
        node.coordinator.eviction.configure(limit=10 * LIMIT)
    fill(made, 400)
    for node in made.nodes.values():
        node.coordinator.eviction.configure(limit=LIMIT)
    made.run_for(3.0)
    for node in made.nodes.values():
        assert LIMIT * 0.9 < node.coordinator.eviction.used <= LIMIT
        assert node.coordinator.eviction.evicted > 30


def test_used_memory_includes_keys_written_before_maxmemory_was_set() -> None:
    lone = lone_node()
    for number in range(300):
        lone.ask(b"SET", b"%d" % number, VALUE)
    eviction = lone.coordinator.eviction
    eviction.configure(limit=1 << 30)
    counted = eviction.used
    assert 1.9 * LIMIT < counted < 2.1 * LIMIT
    lone.ask(b"SET", b"0", VALUE + VALUE)
    assert eviction.used == pytest.approx(counted + len(VALUE), abs=16)
    eviction.configure(limit=0)
    assert (eviction.used, lone.coordinator.eviction.is_limited, lone.coordinator.keyspace.store.usage) == (
        0,
        False,
        None,
    )


def test_transactions_and_scripts_that_need_memory_are_refused() -> None:
    made = cluster("noeviction")
    fill(made, 300)
    replies: list[bytes] = []
    leader = next(
        node.name for node in made.nodes.values() if node.coordinator.table.of_key(b"k0").is_primary
    )
    made.transact(leader, QUORUM, [[b"SET", b"k0", b"x"], [b"GET", b"k0"]], replies.append)
    made.run_for(0.1)
    assert replies == [f"-EXECABORT Transaction discarded because of: {OOM}\r\n".encode()]
    made.transact(leader, QUORUM, [[b"DEL", b"k0"]], replies.append)
    made.run_for(0.1)
    assert replies[1] == b"*1\r\n:1\r\n"


def test_volatile_policy_does_not_evict_a_key_whose_expiry_was_removed() -> None:
    lone = lone_node()
    lone.coordinator.eviction.configure(limit=LIMIT, policy="volatile-ttl")
    for number in range(30):
        lone.ask(b"SET", b"%d" % number, VALUE, b"EX", b"%d" % (100 + number))
    lone.coordinator.eviction.configure(limit=lone.coordinator.eviction.used - 1)
    lone.ask(b"SET", b"more", VALUE)
    assert lone.coordinator.eviction.evicted == 1
    for number in range(30):
        lone.ask(b"PERSIST", b"%d" % number)
    evicted = lone.coordinator.eviction.evicted
    lone.ask(b"SET", b"a", VALUE)
    lone.ask(b"SET", b"b", VALUE)
    assert lone.ask(b"SET", b"c", VALUE).args[0] == OOM
    assert lone.coordinator.eviction.evicted == evicted


@pytest.mark.parametrize("policy", ["allkeys-lru", "allkeys-random"])
def test_the_key_of_an_unfinished_restore_is_not_evicted(policy: str) -> None:
    lone = lone_node()
    lone.coordinator.eviction.configure(limit=2000, policy=policy)
    for key in [RESTORING, *[b"%d" % number for number in range(200)]]:
        lone.ask(b"SET", key, VALUE)
    assert (lone.coordinator.eviction.evicted > 150, lone.ask(b"EXISTS", RESTORING)) == (True, 1)


def test_evictions_are_published_to_subscribers() -> None:
    lone = lone_node()
    events: list[tuple[str, bytes]] = []
    keyspace = lone.coordinator.keyspace
    keyspace.wants_events, keyspace.on_event = True, lambda event, key: events.append((event, key))
    lone.ask(b"SET", b"first", VALUE)
    lone.coordinator.eviction.configure(limit=100, policy="allkeys-lru")
    lone.ask(b"SET", b"second", VALUE)
    assert events == [("set", b"first"), ("evicted", b"first"), ("set", b"second")]


def test_expired_keys_make_room_before_anything_is_refused() -> None:
    lone = lone_node()
    lone.ask(b"SET", b"first", VALUE, b"PX", b"1")
    lone.coordinator.eviction.configure(limit=100, policy="volatile-lru")
    lone.now_s += 0.5
    lone.turn()
    assert lone.ask(b"SET", b"second", VALUE) == b"OK"
    assert lone.ask(b"SET", b"third", VALUE).args[0] == OOM


def test_object_freq_works_only_under_an_lfu_policy() -> None:
    lone = lone_node()
    lone.ask(b"SET", b"key", VALUE)
    assert (
        lone.ask(b"OBJECT", b"FREQ", b"key").args[0].startswith("ERR An LFU maxmemory policy is not selected")
    )
    lone.coordinator.eviction.configure(policy="allkeys-lfu")
    assert lone.ask(b"OBJECT", b"FREQ", b"key") == 5
    for _ in range(50):
        lone.ask(b"GET", b"key")
    assert 6 <= lone.ask(b"OBJECT", b"FREQ", b"key") <= 12
    assert (
        lone.ask(b"OBJECT", b"IDLETIME", b"key").args[0].startswith("ERR An LFU maxmemory policy is selected")
    )
    lone.coordinator.eviction.configure(policy="noeviction")
    assert lone.ask(b"OBJECT", b"IDLETIME", b"key") == 0
