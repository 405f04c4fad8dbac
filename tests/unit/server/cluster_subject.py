"""Clients of a cluster in one process and in virtual time: sessions over the coordinators of a simulation."""

from typing import Any

import hiredis
from attrs import define, field

from tests.unit.server.answers_subject import Wire, decoded
from trio_dynomite.config import Settings
from trio_dynomite.model import Level
from trio_dynomite.server.connection.connection import Connection
from trio_dynomite.server.server import Server
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation


@define(eq=False)
class ClusterClient:
    """A client of one node: calling it sends a command and gives the decoded reply."""

    cluster: Cluster
    name: str
    connection: Connection
    wire: Wire

    def raw(self, *words: str | bytes) -> bytes:
        """What the client is sent until a moment after a command."""
        self.wire.sent.clear()
        self.send(*words)
        self.cluster.pass_time(0.05)
        return b"".join(self.wire.sent)

    def send(self, *words: str | bytes) -> None:
        """Send a command, and let no time pass."""
        data: bytes = hiredis.pack_command(words)  # type: ignore[arg-type,assignment]
        self.cluster.turn(self.name, lambda: self.connection.received(data))

    def __call__(self, *words: str | bytes) -> Any:
        return decoded(self.raw(*words))

    def heard(self) -> bytes:
        """What it was sent since its last command."""
        self.cluster.pass_time(0.05)
        said = b"".join(self.wire.sent)
        self.wire.sent.clear()
        return said


@define(eq=False)
class Cluster:
    """Three nodes in a rack each, d1r1n1 to d1r3n1, and a server on each."""

    seed: int = 1
    settings: Settings = field(factory=lambda: layout([1, 1, 1]))
    simulation: Simulation = field(init=False)
    servers: dict[str, Server] = field(factory=dict)

    def __attrs_post_init__(self) -> None:
        self.simulation = Simulation(self.settings, self.seed)
        self.simulation.start()
        for name in self.simulation.nodes:
            self._serve(name)

    def _serve(self, name: str) -> None:
        self.servers[name] = self.simulation.nodes[name].front

    def crash(self, name: str) -> None:
        """A node is gone, with all that it had in memory."""
        self.simulation.crash(name)
        del self.servers[name]

    def restart(self, name: str) -> None:
        """It is started again."""
        self.simulation.restart(name)
        self._serve(name)
        self.pass_time(3)

    @property
    def names(self) -> list[str]:
        return list(self.servers)

    def client(self, name: str, level: Level = Level.DC_ONE) -> ClusterClient:
        """Somebody connects to a node."""
        wire = Wire()
        session = self.servers[name].open_session(wire, "10.0.0.9:5000", "127.0.0.1:7001")
        session.read_level = session.write_level = level
        wire.connection = session
        return ClusterClient(self, name, session, wire)

    def turn(self, name: str, act: Any) -> None:
        """Do something in a turn of a node, and what follows from it."""
        self.simulation.nodes[name].turn(act)

    def pass_time(self, seconds: float) -> None:
        """Let virtual time pass."""
        self.simulation.run_for(seconds)

    def key_led_by(self, name: str, number: int = 0) -> str:
        """A key whose primary is this node."""
        coordinator = self.servers[name].coordinator
        found = [
            key
            for key in map("key:{}".format, range(200))
            if coordinator.own.primaries[coordinator.table.of_key(key.encode()).number] == name
        ]
        return found[number]
