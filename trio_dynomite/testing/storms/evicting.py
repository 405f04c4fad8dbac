"""Storms on a full cache, which collects tombstones early, also without the replicas that are down."""

from collections.abc import Callable
from typing import Any, ClassVar

from attrs import define, evolve, field

from trio_dynomite.config.settings import Limits, Repair, Settings
from trio_dynomite.testing.connection import LOST, Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.storms.programs import Program
from trio_dynomite.testing.storms.storm import Storm

_LIMIT = 24_000
_TOMBSTONES_MAX = 60
"""About an eighth of that limit holds 45 in the native core."""
_TYPES = (
    (b"SET %b 7", b"GET %b"),
    (b"INCRBY %b 7", b"GET %b"),
    (b"HINCRBY %b field 7", b"HVALS %b"),
    (b"SADD %b 7", b"SMEMBERS %b"),
    (b"ZADD %b 1 7", b"ZRANGE %b 0 -1"),
    (b"RPUSH %b 7", b"LRANGE %b 0 -1"),
    (b"XADD %b * field 7", b"XRANGE %b - +"),
)
"""The write and the read of each type of key."""


def _cache(*racks: list[int], policy: str) -> Settings:
    limits = Limits(max_memory=_LIMIT, max_memory_policy=policy)
    return evolve(layout(*racks, repair=Repair(interval=0.3)), limits=limits)


@define(eq=False)
class Filler(Program):
    """Writes new keys that may be evicted. Some expire soon."""

    _written: int = 0

    def act(self, connection: Connection) -> None:
        """Write a few keys."""
        rng, first = self.workload.rng, self._written
        self._written += 6
        requests = [
            (
                b"SET",
                b"%b:%d" % (self.nodes[0].encode(), number),
                b"v" * 150,
                b"PX",
                rng.choice((b"50", b"900000", b"900000")),
            )
            for number in range(first, self._written)
        ]
        self.workload.requests += 1
        self.leave_after(connection, 3.0)
        connection.send(requests, [*[lambda reply: None] * 5, lambda reply: self.go_on()])


@define(eq=False)
class Deleter(Program):
    """Writes a key of any type once, may delete it, and reads it later. A deleted key must stay so."""

    name: bytes = b""
    may_vanish: bool = True
    """Whether keys without an expiry time may be evicted."""
    _known: list[tuple[bytes, int, bool]] = field(factory=list)
    """Each key whose last write was acknowledged, its type, and whether it exists."""
    _written: int = 0

    def act(self, connection: Connection) -> None:
        """Write a new key, or delete or read an old one."""
        rng, known = self.workload.rng, self._known
        self.workload.requests += 1
        self.leave_after(connection, 3.0)
        live = [one for one in known if one[2]]
        if known and rng.random() < 0.4:
            self._read(connection, *rng.choice(known))
        elif len(live) > 5:
            known.remove(one := rng.choice(live))
            self._write(connection, [b"DEL", one[0]], (one[0], one[1], False))
        else:
            self._written += 1
            key, kind = b"%b:%d" % (self.name, self._written), rng.randrange(len(_TYPES))
            self._write(connection, (_TYPES[kind][0] % key).split(), (key, kind, True))

    def _write(self, connection: Connection, request: list[bytes], one: tuple[bytes, int, bool]) -> None:
        def written(reply: Any) -> None:
            if reply is not LOST and not isinstance(reply, Exception):
                self._known.append(one)
            self.go_on()

        connection.send([request], [written])

    def _read(self, connection: Connection, key: bytes, kind: int, exists: bool) -> None:
        def was_read(reply: Any) -> None:
            if reply is not LOST and not isinstance(reply, Exception):
                self._check(key, exists, bool(reply))
            self.go_on()

        connection.send([(_TYPES[kind][1] % key).split()], [was_read])

    def _check(self, key: bytes, exists: bool, is_found: bool) -> None:
        if is_found and not exists:
            self.workload.fault(f"the deleted key {key!r} has returned")
        elif exists and not is_found and not self.may_vanish:
            self.workload.fault(f"{key!r} is lost, although it must not be evicted")

    def judge(self) -> None:
        """Check all keys on all their replicas."""
        for node in self.workload.simulation.nodes.values():
            for key, _, exists in self._known:
                if node.coordinator.table.of_key(key).is_replica:
                    self._check(key, exists, node.coordinator.keyspace.kind(key) is not None)


@define(eq=False)
class EvictingStorm(Storm):
    """A full cache collects tombstones without its down replicas.

    Deleted keys must not return, keys that may not be evicted must stay, and tombstones must go."""

    kind: ClassVar[str] = "evicting"
    few: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: _cache([1, 1, 1], policy="allkeys-lru"),
        lambda: _cache([1, 1, 1], policy="volatile-lfu"),
        lambda: _cache([1, 1], policy="allkeys-random"),
    )
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        *few,
        lambda: _cache([1, 1], [1, 1], policy="allkeys-lfu"),
        lambda: _cache([1, 1, 1, 1, 1], policy="volatile-ttl"),
    )
    _deleters: list[Deleter] = field(factory=list)

    def _start(self) -> None:
        if self.rng.random() < 0.5:
            self.simulation.give_disks()
        super()._start()

    def _begin(self) -> None:
        workload, home = self.workload, self.workload.home()
        may_vanish = self.simulation.settings.limits.max_memory_policy.startswith("allkeys")
        self._deleters = [Deleter(workload, home, b"key%d" % number, may_vanish) for number in range(2)]
        for program in (*self._deleters, *[Filler(workload, [name]) for name in self.simulation.nodes]):
            program.begin()
        if may_vanish:
            workload.anything_goes()

    def _calm(self) -> None:
        super()._calm()
        for deleter in self._deleters:
            deleter.judge()
        for node in self.simulation.nodes.values():
            used, tombstones = node.coordinator.eviction.used, node.coordinator.store.dead_count
            if used > 1.1 * _LIMIT or tombstones > _TOMBSTONES_MAX:
                self.workload.fault(f"{node.name} ends with {used} bytes and {tombstones} tombstones")
