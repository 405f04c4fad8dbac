"""A cluster in this process and in virtual time, with the servers and coordinators of real nodes."""

from collections.abc import Callable, Sequence

from attrs import define, evolve, field

from trio_dynomite.client.topology import Address
from trio_dynomite.config.settings import Settings
from trio_dynomite.server.connection.connection import Connection as NodeEnd
from trio_dynomite.server.server import Server
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

_TICK_S = 0.05


@define(eq=False)
class SimulatedConnection:
    """A client's connection. `on_data` gets the bytes from the node, and None at the end."""

    cluster: SimulatedCluster
    name: str
    on_data: Callable[[bytes | None], None]
    at_node: NodeEnd = field(init=False)
    unsent: int = 0
    is_closed: bool = False
    loses: bool = False
    """The replies of the node are lost."""

    def send(self, data: bytes) -> None:
        """Pass bytes from the client to the node."""
        fault = self.cluster.faults.get(self.name)
        if fault is not None and fault.word in data.upper() and fault.left:
            fault.left -= 1
            self.loses = True
        self.cluster.turn(self.name, lambda: None if self.is_closed else self.at_node.received(data))
        if self.loses and fault is not None and fault.cuts:
            self.cluster.simulation.timeline.after(_TICK_S, self.cut)

    def write(self, data: bytes) -> None:
        """Pass bytes from the node to the client."""
        if not self.is_closed and not self.loses:
            self.on_data(data)

    def close(self, reason: str = "closed here") -> None:
        """Close the connection from the node's side."""
        if not self.is_closed:
            self.is_closed = True
            self.at_node.closed(reason)
            self.on_data(None)

    abort = close

    def close_when_sent(self) -> None:
        """Close the connection: all output was delivered."""
        self.close("all was sent")

    def cut(self) -> None:
        """Close the connection from the client's side, or break it."""
        if not self.is_closed:
            self.cluster.turn(self.name, lambda: self.close("the client is gone"))

    def hold(self, held: bool) -> None:
        """Do nothing: no data is read in advance here."""


@define
class Fault:
    """Loses the replies to the next `left` requests that contain this word."""

    word: bytes
    left: int
    cuts: bool
    """Whether the connection ends afterwards. Otherwise it stays silent."""


@define(eq=False)
class SimulatedCluster:
    """Nodes with one address each. They can be killed, paused and restarted."""

    addresses: Sequence[Address]
    seed: int = 1
    epoch_ms: int | None = None
    """The wall clock at the start; None for a fixed day in the past."""
    partitioner: str = "slots"
    simulation: Simulation = field(init=False)
    servers: dict[str, Server] = field(factory=dict)
    connections: dict[str, set[SimulatedConnection]] = field(factory=dict)
    faults: dict[str, Fault] = field(factory=dict)
    _settings: Settings = field(init=False)

    def __attrs_post_init__(self) -> None:
        """Start all nodes, each in its own rack."""
        plain = layout([1] * len(self.addresses), partitioner=self.partitioner)
        nodes = [
            evolve(node, name=f"node{number}", host=host, client_port=port, peer_port=number)
            for number, (node, (host, port)) in enumerate(zip(plain.nodes, self.addresses, strict=True), 1)
        ]
        self._settings = evolve(plain, nodes=tuple(nodes))
        self.simulation = Simulation(self._settings, self.seed)
        if self.epoch_ms is not None:
            for node in self.simulation.nodes.values():
                node.skew_ms = self.epoch_ms - node.wall_ms()
        self.simulation.start()
        for name in self.simulation.nodes:
            self._serve(name)

    @property
    def names(self) -> list[str]:
        """The names of the nodes, in the order of their addresses."""
        return list(self.simulation.nodes)

    def _serve(self, name: str) -> None:
        self.connections[name] = set()
        self.servers[name] = self.simulation.nodes[name].front

    def connect(self, name: str, on_data: Callable[[bytes | None], None]) -> SimulatedConnection | None:
        """Connect a client to a node. Returns None when the node does not accept clients."""
        node = self.simulation.nodes[name]
        if not node.is_up:
            return None
        if self.servers[name].coordinator is not node.coordinator:
            if not node.coordinator.own.fitness.may_serve:
                return None
            self._serve(name)
        connection = SimulatedConnection(self, name, on_data)
        connection.at_node = self.servers[name].open_session(connection, "127.0.0.1:1", "127.0.0.1:2")
        self.connections[name].add(connection)
        return connection

    def turn(self, name: str, act: Callable[[], None]) -> None:
        """Run `act` in a turn of a node."""
        node = self.simulation.nodes[name]
        if node.is_up and self.servers[name].coordinator is node.coordinator:
            node.turn(act)

    def run_for(self, seconds: float) -> None:
        """Advance virtual time."""
        self.simulation.run_for(seconds)

    def kill(self, name: str) -> None:
        """Kill a node as kill -9 does: its connections break."""
        self.simulation.crash(name)
        for connection in self.connections[name]:
            if not connection.is_closed:
                connection.is_closed = True
                connection.on_data(None)
        self.connections[name].clear()

    def restart(self, name: str) -> None:
        """Restart a killed node with empty memory. It copies the data of the others before it serves."""
        self.simulation.restart(name)

    def pause(self, name: str) -> None:
        """Pause a node: its connections stay open, but it does not answer."""
        self.simulation.nodes[name].pause()

    def resume(self, name: str) -> None:
        """Resume a paused node."""
        self.simulation.nodes[name].resume()

    def lose_answers(self, name: str, word: str = "", count: int = 1, *, cut: bool = True) -> None:
        """Execute the next `count` requests that contain this word, and lose the replies."""
        self.faults[name] = Fault(word.upper().encode(), count, cut)
