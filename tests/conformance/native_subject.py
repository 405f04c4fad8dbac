"""A node as it is, with its hub and sockets, in this process and without tasks: with the native core, or
without."""

import socket
from contextlib import suppress
from random import Random
from typing import Any

from attrs import define, evolve, field

from tests.engines import rocks_store
from tests.serving import serve_at_once
from trio_dynomite.cluster.hints.queue import HintQueue
from trio_dynomite.config import Repair, Timeouts
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Cluster, Limits
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.effect import FIELDS
from trio_dynomite.network.hub.channel import Channel
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.node.raw import assemble
from trio_dynomite.node.sockets import make_hub, open_client
from trio_dynomite.server.memcached.service import Memcached
from trio_dynomite.server.server import Server
from trio_dynomite.storage.memory import MemoryStore, NativeStore
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.storms.soundness import plain

NOW_MS = 1_700_000_000_123
ITEM_MAX = 400


@define
class Hints:
    """A queue of hints that keeps the effects."""

    queue: HintQueue
    effects: list[list[Any]] = field(factory=list)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.queue, name)

    def __len__(self) -> int:
        return 0

    def append(self, origin: int, effects: Any) -> None:
        self.effects += [effects[at : at + FIELDS] for at in range(0, len(effects), FIELDS)]


@define(eq=False)
class NativeSubject:
    """Node n1, the primary of all keys. The replica of another rack is down. Time passes only on request."""

    is_native: bool
    partitioner: str = "slots"
    limits: Limits = field(factory=Limits)
    is_queue: bool = False
    """Whether it has one replica set and RocksDB, as after `init --for queue`."""
    passed_ms: int = 0
    hub: Hub = field(init=False)
    server: Server = field(init=False)
    memcached: Memcached = field(init=False)
    wires: list[socket.socket] = field(factory=list)
    _hints: Hints = field(init=False)

    def __attrs_post_init__(self) -> None:
        nodes = tuple(
            NodeSettings(name=f"n{at}", rack=f"r{at}", client_port=at, peer_port=10 + at, admin_port=20 + at)
            for at in (1, 2)
        )
        in_memory = NativeStore if self.is_native else MemoryStore
        make_store = rocks_store if self.is_queue else in_memory
        cluster = Cluster(partitioner=self.partitioner, primaries="one rack" if self.is_queue else "spread")
        own = {"limits": self.limits, "nodes": nodes}
        raw = assemble(
            evolve(layout(), cluster=cluster, timeouts=Timeouts(), repair=Repair(), **own),
            "n1",
            self._read_clocks(),
            read_mono_s=lambda: 0.0,
            run_id="ab" * 20,
            rng=Random(1),
            log=lambda event, **facts: None,
            make_store=lambda partitioner: make_store(partitioner.slot),
        )
        self.server, self.hub = raw.server, make_hub(raw, self._fail, self._read_clocks)
        self.memcached = Memcached(self.server, ITEM_MAX)
        assert (raw.native is not None) is (self.is_native or self.is_queue)
        if raw.native is not None:
            raw.native.declines_all = not self.is_native
        self.hub.turn(lambda: serve_at_once(raw.coordinator))
        peer = raw.coordinator.roster.peers["n2"]
        peer.hints = self._hints = Hints(peer.hints)

    @property
    def effects(self) -> list[list[Any]]:
        """What its replica would have been sent, in order for each slot."""
        return sorted(self._hints.effects, key=lambda effect: effect[1])

    def _read_clocks(self) -> tuple[int, float]:
        return NOW_MS + self.passed_ms, 100 + self.passed_ms / 1000

    def _fail(self, error: Exception) -> None:
        raise error

    def connect(self, *, of_memcached: bool = False) -> socket.socket:
        """A client."""
        ours, theirs = socket.socketpair()
        theirs.settimeout(10)
        channel = Channel(self.hub, ours)
        if of_memcached:
            open_client(self.hub, self.memcached.open_session(channel, "test:1", "test:2"), channel, channel)
        else:
            open_client(self.hub, self.server.open_session(channel, "test:1", "test:2"), channel, channel)
        self.wires.append(theirs)
        return theirs

    def turns(self) -> None:
        """Turns until nothing is left to do."""
        while self.hub.turn() or self.hub.has_more():
            pass

    def records(self) -> dict[bytes, Any]:
        """Every key and its record."""
        return {
            key: plain(one) for slot in self.server.coordinator.store.records for key, one in slot.items()
        }

    def numbers(self) -> list[tuple[int, int]]:
        """The digest sum of each slot that has one, and its dead."""
        store = self.server.coordinator.keyspace.store
        return [(at, total & SUM_MASK, store.dead[at]) for at, total in enumerate(store.sums) if total]

    def counts(self) -> tuple[int, int, int, int]:
        """Keys that were read and found, and that were not there; keys that expire; commands."""
        self.server.catch_up()
        keyspace = self.server.coordinator.keyspace
        expiring = keyspace.store.expiring([(0, len(keyspace.store.records) - 1)], NOW_MS)[0]
        return keyspace.hits, keyspace.misses, expiring, self.server.statistics.commands

    def joint_digest(self) -> int:
        """Of all keys that are known, and one that is not."""
        return self.server.coordinator.keyspace.store.digests_of([[*sorted(self.records()), b"unknown"]])[0]

    def close(self) -> None:
        for wire in self.wires:
            wire.close()
        self.hub.close()


def encoded(request: tuple[bytes, ...]) -> bytes:
    return b"*%d\r\n" % len(request) + b"".join(b"$%d\r\n%b\r\n" % (len(part), part) for part in request)


def replies(subject: NativeSubject, wire: socket.socket, pieces: list[bytes]) -> bytes:
    """What a client is answered that sends one piece after the other."""
    for piece in pieces:
        with suppress(BrokenPipeError):  # the node has hung up
            wire.sendall(piece)
        subject.turns()
    return heard(wire)


def heard(wire: socket.socket) -> bytes:
    """What a client was sent since the last call."""
    said = b""
    wire.setblocking(False)
    try:
        while piece := wire.recv(1 << 20):
            said += piece
    except BlockingIOError, ConnectionResetError:
        pass
    wire.settimeout(10)
    return said


def asked(subject: NativeSubject, wire: socket.socket, *requests: str) -> bytes:
    """The replies to requests of words, each in its own piece."""
    return replies(subject, wire, [encoded(tuple(request.encode().split())) for request in requests])


def together(subject: NativeSubject, wire: socket.socket, *requests: str) -> bytes:
    """The replies to requests of words that arrive in one piece."""
    return replies(subject, wire, [b"".join([encoded(tuple(one.encode().split())) for one in requests])])
