"""The keyspace that tests of commands run over: the real one, in memory, native where it can be."""

from collections.abc import Callable
from random import Random
from typing import Any

from trio_dynomite.data.effect import FIELDS, PATCH
from trio_dynomite.data.stamp import HybridClock
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.memory import MemoryStore, NativeStore
from trio_dynomite.storage.native_keyspace import keyspace_class
from trio_dynomite.topology.partitioner import redis_slot

NOW_MS = 1_000_000_000_000
Run = Callable[..., bytes]
"""Runs a request: one line in shell quoting, then arguments as bytes."""
Events = list[tuple[str, bytes]]
"""What happened, and to which key."""


def memory_keyspace(now_ms: int = NOW_MS, *, is_python: bool = False, **options: Any) -> StoreKeyspace:
    """An empty keyspace; `options` are its fields."""
    clock = HybridClock(1)
    clock.advance(now_ms)
    store = (MemoryStore if is_python else NativeStore)(redis_slot)
    return keyspace_class(store)(store, clock, clock.next(), rng=Random(1), may_block=True, **options)


def listen(ks: StoreKeyspace) -> Events:
    """Collect the events of `ks` from now on."""
    events: Events = []
    ks.wants_events, ks.on_event = True, lambda name, key: events.append((name, key))
    return events


def patches(ks: StoreKeyspace) -> list[tuple[Any, ...]]:
    """The changes to strings, lists and streams that replicas were told, without what they build on."""
    flat = ks.effects or []
    return [tuple(flat[at + 4][1:]) for at in range(0, len(flat), FIELDS) if flat[at] == PATCH]


def replica_of(ks: StoreKeyspace) -> StoreKeyspace:
    """The keyspace of another node, which was told every effect of `ks`."""
    replica = memory_keyspace(ks.now_ms)
    assert replica.store.apply(ks.clock.node, ks.effects or []) == []
    return replica
