"""What the tests of peers share: two real coordinators and their connections, delivered when told."""

from collections.abc import Callable
from random import Random
from typing import Any

from attrs import define, field

from tests.serving import serve_at_once
from tests.unit.coordinator.alone import build_alone
from trio_dynomite.cluster.connections.incoming import Incoming
from trio_dynomite.cluster.connections.outgoing import Outgoing
from trio_dynomite.cluster.links.link import Link
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.commands.table import lookup
from trio_dynomite.config.settings import Settings
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.model import Level
from trio_dynomite.protocol.frames import FrameReader
from trio_dynomite.testing.client import Client
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_node import EPOCH_MS

A, B = "d1r1n1", "d1r2n1"


@define(eq=False)
class Pipe:
    """One end of a connection; what is written stays until it is delivered to the other end."""

    handler: Any = None
    far: Pipe | None = None
    out: bytes = b""
    said: bytes = b""
    """All that was ever written."""
    closed_for: str | None = None
    unsent: int = 0
    room_made: int = 0

    def write(self, data: bytes) -> None:
        if self.closed_for is None:
            self.out += data
            self.said += data

    def close(self, reason: str = "closed here") -> None:
        if self.closed_for is None:
            self.closed_for = reason
            self.handler.closed(reason)

    abort = close

    def close_when_sent(self) -> None:
        self.deliver()
        self.close("all was sent")

    def hold(self, held: bool) -> None:
        """Nobody reads ahead here."""

    def deliver(self) -> bool:
        """Hand over what was written, and the end when there is one; was there anything?"""
        far = self.far
        assert far is not None
        data, self.out = self.out, b""
        if far.closed_for is not None:
            return False
        if data:
            far.handler.received(data)
        if self.closed_for is not None and far.closed_for is None:
            far.close("closed by the other side")
        return bool(data)


@define(eq=False)
class Wire:
    """A connection that A opened to B, or B to A."""

    near: Pipe
    """The opener's end."""
    far: Pipe
    link: Link
    incoming: Incoming


@define(eq=False)
class Pair:
    """Nodes A and B of a cluster of racks, and their connections."""

    coordinators: dict[str, Coordinator]
    notes: list[tuple[str, dict[str, object]]] = field(factory=list)
    wires: list[Wire] = field(factory=list)
    now_s: float = 100.0

    def turn(self, name: str, act: Callable[[], None] = lambda: None) -> None:
        """A turn of one node."""
        coordinator = self.coordinators[name]
        coordinator.begin(EPOCH_MS + int(self.now_s * 1000), self.now_s)
        act()
        coordinator.end()

    def connect(self, opener: str, other: str, settle: bool = True) -> Wire:
        """One node opens a connection to the other."""
        near, far = Pipe(), Pipe()
        near.far, far.far = far, near
        incoming = far.handler = self.coordinators[other].cluster.callers.accept(far)
        coordinator = self.coordinators[opener]
        link = near.handler = coordinator.cluster.dialer.open_link(coordinator.roster.peers[other], near)
        wire = Wire(near, far, link, incoming)
        self.wires.append(wire)
        if settle:
            self.settle()
        return wire

    def settle(self) -> None:
        """Turns and deliveries until nothing more is said."""
        for _ in range(200):
            for name in self.coordinators:
                self.turn(name)
            said = [end.deliver() for wire in self.wires for end in (wire.near, wire.far)]
            if not any(said) and not any(
                coordinator.turn.has_more for coordinator in self.coordinators.values()
            ):
                return
        raise AssertionError("they never stop talking")

    def call(self, name: str, level: Level, *args: bytes) -> list[bytes]:
        """Where the reply to a command will be, once it is there."""
        found: list[bytes] = []
        client = Client(level, level, found.append)

        def submit() -> None:
            reply = self.coordinators[name].router.submit(lookup(list(args)), list(args), client)
            if reply is not None:
                found.append(reply)

        self.turn(name, submit)
        return found

    def key_led_by(self, name: str) -> bytes:
        """A key whose primary is this node."""
        coordinator = self.coordinators[name]
        keys = [b"key:%d" % at for at in range(100)]
        return next(
            key for key in keys if coordinator.own.primaries[coordinator.table.of_key(key).number] == name
        )

    def record(self, name: str, key: bytes) -> tuple[object, ...]:
        """What a node knows of a key."""
        store = self.coordinators[name].keyspace.store
        return store.get(store.slot_of(key), key)


def make_pair(settings: Settings | None = None, other: Settings | None = None) -> Pair:
    """Two nodes that have not met; the second may have been configured otherwise."""
    settings = settings or layout([1, 1])
    notes: list[tuple[str, dict[str, object]]] = []

    def log(event: str, **facts: object) -> None:
        notes.append((event, facts))

    pair = Pair(
        {
            A: build_alone(settings, A, EPOCH_MS, log, Random(1)),
            B: build_alone(other or settings, B, EPOCH_MS, log, Random(2)),
        },
        notes,
    )
    for name, coordinator in pair.coordinators.items():
        pair.turn(name, lambda coordinator=coordinator: serve_at_once(coordinator))  # type: ignore[misc]
    return pair


def acquainted() -> tuple[Pair, Wire, Wire]:
    """Two nodes that are connected both ways and serve."""
    pair = make_pair()
    there, back = pair.connect(A, B), pair.connect(B, A)
    for _ in range(3):
        for name, coordinator in pair.coordinators.items():
            pair.turn(name, coordinator.tick)
        pair.settle()
    assert all(
        replica_set.is_ready
        for coordinator in pair.coordinators.values()
        for replica_set in coordinator.table.replica_sets
        if replica_set.is_primary
    )
    return pair, there, back


def said_to(data: bytes) -> tuple[Pair, list[tuple[int, list[object]]], str | None]:
    """What B answers to somebody who says this, and why it closed the connection."""
    pair = make_pair()
    wire = pair.connect(A, B, settle=False)
    wire.incoming.received(data)
    return pair, FrameReader().feed(wire.far.said), wire.far.closed_for


def open_link(coordinator: Coordinator, peer: Peer, pipe: Any) -> Link:
    """A link that is open without a handshake."""
    roster = coordinator.roster
    owner = Outgoing(coordinator.cluster.dialer, roster, peer)
    here = roster.turn, roster.store, roster.replica.digest_of, roster.unflushed_links
    owner.link = Link(owner, peer.node, pipe, *here, peer.clock, is_open=True, heard_s=roster.turn.mono_s)
    return owner.link
