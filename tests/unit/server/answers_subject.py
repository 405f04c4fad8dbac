"""What the tests of the answers share: a node of three without sockets, and clients that speak to it."""

from random import Random
from typing import Any

import hiredis
from attrs import define, evolve, field

from tests.serving import serve_at_once
from tests.unit.cluster.peer_subject import open_link
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.presence import Liveness
from trio_dynomite.config import Repair, Timeouts
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.model import NodeState
from trio_dynomite.node.raw import assemble
from trio_dynomite.server.connection.connection import Connection
from trio_dynomite.server.server import Server
from trio_dynomite.server.shared_users import SharedUsers
from trio_dynomite.testing.layouts import layout

NOW_MS = 1_700_000_000_123


@define(eq=False)
class Wire:
    """A connection that ends in a list."""

    sent: list[bytes] = field(factory=list)
    connection: Connection | None = None
    closed_for: str | None = None
    unsent: int = 0

    def write(self, data: bytes) -> None:
        self.sent.append(data)

    def close(self, reason: str = "closed here") -> None:
        if self.closed_for is None:
            self.closed_for = reason
            if self.connection is not None:
                self.connection.closed(reason)

    abort = close

    def close_when_sent(self) -> None:
        self.close("all was sent")

    def hold(self, held: bool) -> None:
        """Nobody reads ahead here."""


@define(eq=False)
class Client:
    """A client: calling it sends a command and gives the decoded reply."""

    connection: Connection
    wire: Wire

    def raw(self, *words: str | bytes) -> bytes:
        """The encoded replies to one command; nothing when it has none."""
        self.wire.sent.clear()
        self.connection.received(hiredis.pack_command(words))  # type: ignore[arg-type]
        return b"".join(self.wire.sent)

    def __call__(self, *words: str | bytes) -> Any:
        return decoded(self.raw(*words))

    def text(self, *words: str | bytes) -> str:
        """A reply that is text."""
        reply: bytes = self(*words)
        return reply.decode()

    def error(self, *words: str | bytes) -> str:
        """A reply that is an error."""
        reply = self(*words)
        assert isinstance(reply, hiredis.ReplyError), reply
        return str(reply)


def decoded(reply: bytes) -> Any:
    """The one reply that these bytes are."""
    reader = hiredis.Reader()
    reader.feed(reply)
    value = reader.gets()
    assert not reader.has_data()
    return value


@define(eq=False)
class Subject:
    """Node n1 of n1 (rack r1), n2 (r2) and n3 (r3), where each leads a third of the slots."""

    server: Server

    @property
    def coordinator(self) -> Coordinator:
        return self.server.coordinator

    def client(self, address: str = "10.0.0.9:5000") -> Client:
        """Somebody connects."""
        wire = Wire()
        wire.connection = self.server.open_session(wire, address, "127.0.0.1:7001")
        return Client(wire.connection, wire)

    def peer(self, name: str) -> Peer:
        return self.coordinator.roster.peers[name]

    def up(self, *names: str) -> None:
        """These peers are connected, serve, and agree with us about who leads."""
        everything = frozenset(replica_set.number for replica_set in self.coordinator.table.replica_sets)
        for name in names:
            peer = self.peer(name)
            peer.presence.liveness, peer.sync.synced = Liveness.UP, True
            peer.reported.take_state(NodeState.NORMAL)
            peer.sync.agreed = everything
            peer.link = open_link(self.coordinator, peer, Wire())
        self.coordinator.failover.replica_sets_changed()

    def down(self, *names: str) -> None:
        """These peers are found dead."""
        for name in names:
            peer = self.peer(name)
            peer.presence.liveness, peer.link = Liveness.DOWN, None
        self.coordinator.failover.replica_sets_changed()


class AnsweredAtOnce(SharedUsers):
    """The peers of a subject never answer."""

    def share(self, names, then=lambda failure: None) -> None:
        then("")


def make_subject(
    partitioner: str = "slots",
    hosts: tuple[str, ...] = ("127.0.0.1",) * 3,
    racks: tuple[str, ...] = ("r1", "r2", "r3"),
) -> Subject:
    """A cluster whose nodes are all up, as its first node sees it."""
    nodes = tuple(
        NodeSettings(
            name=f"n{at}",
            rack=racks[at - 1],
            host=host,
            client_port=7000 + at,
            peer_port=8000 + at,
            admin_port=9000 + at,
        )
        for at, host in enumerate(hosts, 1)
    )
    settings = evolve(layout(partitioner=partitioner), timeouts=Timeouts(), repair=Repair(), nodes=nodes)
    raw = assemble(
        settings,
        "n1",
        (NOW_MS, 100.0),
        read_mono_s=lambda: 0.0,
        run_id="ab" * 20,
        rng=Random(1),
        log=lambda event, **facts: None,
    )
    coordinator, server = raw.coordinator, raw.server
    raw.begin(NOW_MS, 100.0)
    server.started_ms -= 5000
    server.connections.native = None  # these tests look at the queues of the Python code
    server.shared_users = AnsweredAtOnce(server.connections, server.after)
    subject = Subject(server)
    serve_at_once(coordinator)
    subject.up(*coordinator.roster.peers)
    return subject


def pass_time(subject: Subject, seconds: float) -> None:
    """So long, and the turns that belong to it."""
    for step in (seconds, 0, 0):
        subject.coordinator.end()
        subject.coordinator.begin(subject.coordinator.turn.now_ms, subject.coordinator.turn.mono_s + step)
        subject.server.tick()
        subject.server.connections.end()


def resp3(subject: Subject) -> Client:
    client = subject.client()
    client("HELLO", "3")
    return client


def heard(client: Client) -> bytes:
    """What the client was sent since its last command."""
    said = b"".join(client.wire.sent)
    client.wire.sent.clear()
    return said


def facts(client: Client, section: str) -> dict[str, str]:
    lines = client.text("INFO", section).split("\r\n")
    return dict(line.split(":", 1) for line in lines if ":" in line)
