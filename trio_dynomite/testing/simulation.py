"""Simulate a whole cluster in one process and in virtual time, with the coordinators of real nodes.

Only the surroundings of a coordinator are simulated: the wall clock (with skew and jumps), the network, and
the task that connects to peers. All random choices come from one seed.
"""

import random
from collections.abc import Callable, Iterable, Mapping

from attrs import define, evolve, field

from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.table import lookup
from trio_dynomite.config.nodes import NodeSettings
from trio_dynomite.config.settings import Settings
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.coordinator.multi_key.atomic import submit_transaction, versions
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.errors import CommandError
from trio_dynomite.membership.seeds import ListedSeeds
from trio_dynomite.model import Level, NodeState
from trio_dynomite.protocol.pipe import Lost
from trio_dynomite.protocol.replies import error
from trio_dynomite.testing.client import Client, OnReply
from trio_dynomite.testing.disk import SimDisk
from trio_dynomite.testing.network import VOID, Firewall, Network, SimPipe, Timeline
from trio_dynomite.testing.server import SimServer
from trio_dynomite.testing.sim_node import SimNode


@define(eq=False, repr=False)
class Simulation:
    """A simulated cluster."""

    settings: Settings
    seed: int
    rng: random.Random = field(init=False)
    timeline: Timeline = field(init=False)
    network: Network = field(init=False)
    nodes: dict[str, SimNode] = field(factory=dict)
    hosts: dict[str, str] = field(factory=dict)
    """Host → the node that has it. Calls to other hosts reach the node that they are meant for."""
    crashes: int = 0
    """The number of crashes."""
    notes: list[str] = field(factory=list)
    """The logs of all nodes, with the time."""
    on_note: Callable[[str, str, Mapping[str, object]], None] = lambda name, event, pairs: None
    """Called with the node, the event and the fields of each line that is logged."""

    def __attrs_post_init__(self) -> None:
        self.rng = random.Random(self.seed)
        self.timeline = Timeline(self.rng)
        self.network = Network(self.timeline)
        for node in self.settings.nodes:
            self.nodes[node.name] = SimNode(self, node.name, self.settings)

    def add(self, node: NodeSettings, seeds: list[str], *, name: str = "") -> SimNode:
        """Add a node that knows only its seeds. The caller starts it.

        `name` tells it from a node of another cluster that has the same name."""
        cluster = evolve(self.settings.cluster, seeds=ListedSeeds(()))
        settings = evolve(self.settings, cluster=cluster, nodes=(node,))
        made = SimNode(self, name or node.name, settings, seeds, alias=node.name)
        self.nodes[made.name] = made
        return made

    def give_disks(self) -> None:
        """Give each node a disk, if it has none. Call this before it starts."""
        for node in self.nodes.values():
            node.disk = node.disk or SimDisk(random.Random(f"disk of {node.name} {self.seed}"))

    def give_slow_disks(self, *, is_synced: bool = False) -> None:
        """Give each node a RocksDB whose reads take time. Call this before `start`."""
        from trio_dynomite.testing.slow_disk import SlowDisk  # it needs rocksdict

        for node in self.nodes.values():
            rng = random.Random(f"disk of {node.name} {self.seed}")
            node.disk = SlowDisk(rng, node=node, timeline=self.timeline, is_synced=is_synced)

    def give_servers(self) -> None:
        """Give each node a storage server that survives it. Call this before `start`."""
        for node in self.nodes.values():
            rng = random.Random(f"server of {node.name} {self.seed}")
            node.server = SimServer(self.timeline, rng)

    def start(self) -> None:
        """Start every node, and wait until all serve."""
        for node in self.nodes.values():
            node.start()
        self.run_for(1.0)
        assert all(node.coordinator.own.state is NodeState.NORMAL for node in self.nodes.values())

    def note(self, name: str) -> Callable[..., None]:
        """A log for node `name`."""

        def log(event: str, **pairs: object) -> None:
            self.notes.append(f"{self.timeline.now_s:9.4f} {name} {event} {pairs}")
            self.on_note(name, event, pairs)

        return log

    def run_for(self, seconds: float) -> None:
        """Advance virtual time."""
        self.timeline.run_until(self.timeline.now_s + seconds)

    def call(
        self, name: str, level: Level, args: list[bytes], on_reply: OnReply, lanes: Lanes | None = None
    ) -> Client:
        """Send a command to node `name`. `on_reply` gets the reply, unless the node crashes first.

        `lanes` belong to the connection of the command; by default all such calls share one."""
        return self._submit(
            name,
            level,
            on_reply,
            lambda coordinator, client: coordinator.router.submit(lookup(args), args, client),
            lanes,
        )

    def transact(
        self,
        name: str,
        level: Level,
        requests: list[list[bytes]],
        on_reply: OnReply,
        watched: list[tuple[bytes, int]] | None = None,
        lanes: Lanes | None = None,
    ) -> Client:
        """As `call`, for a transaction. It is refused if a watched key has another version."""
        commands: list[tuple[CommandSpec | None, list[bytes] | bytes]] = [
            (lookup(args), args) for args in requests
        ]
        return self._submit(
            name,
            level,
            on_reply,
            lambda coordinator, client: submit_transaction(
                coordinator.router, commands, watched or [], client
            ),
            lanes,
        )

    def versions(
        self, name: str, level: Level, keys: list[bytes], on_reply: OnReply, lanes: Lanes | None = None
    ) -> Client:
        """As `call`, for the versions of keys, as WATCH reads them."""
        return self._submit(
            name,
            level,
            on_reply,
            lambda coordinator, client: versions(coordinator.router, keys, client),
            lanes,
        )

    def _submit(
        self,
        name: str,
        level: Level,
        on_reply: OnReply,
        act: Callable[[Coordinator, Client], bytes | None],
        lanes: Lanes | None = None,
    ) -> Client:
        node = self.nodes[name]
        client = Client(
            level, level, node.reply_gate.guard_call(on_reply), node.lanes if lanes is None else lanes
        )

        def submit() -> None:
            try:
                reply = act(node.coordinator, client)
            except CommandError as refusal:
                reply = error(str(refusal))
            if reply is not None:
                client.done(reply)

        node.turn(submit)
        return client

    def ask(self, name: str, level: Level, *args: bytes, within_s: float = 5.0) -> bytes:
        """Send a command, and advance time until the reply arrives."""
        found: list[bytes] = []
        self.call(name, level, list(args), found.append)
        end = self.timeline.now_s + within_s
        while not found and self.timeline.now_s < end:
            self.run_for(0.002)
        assert found, f"no reply to {args!r} from {name} within {within_s} virtual seconds"
        return found[0]

    # Faults

    def crash(self, name: str, *, power: bool = False) -> None:
        """Crash a node, as with kill -9 or a power failure."""
        self.crashes += 1
        self.nodes[name].crash(power=power)

    def restart(self, name: str) -> None:
        """Restart a crashed node with empty memory."""
        self.nodes[name].start()

    def move(self, name: str, host: str, *, leaves_void: bool = False) -> None:
        """Give a stopped node another host. Its former one refuses connections, or is silent with
        `leaves_void`, unless another node has taken it."""
        node = self.nodes[name]
        own = node.settings.node(node.alias or name)
        if self.hosts.get(own.host, name) == name:
            self.hosts[own.host] = VOID if leaves_void else ""
        self.hosts[host] = name
        nodes = [evolve(one, host=host) if one is own else one for one in node.settings.nodes]
        node.settings = evolve(node.settings, nodes=tuple(nodes))

    def forbid_tunnels(self) -> None:
        """As in `SimCluster`."""
        for node in self.nodes.values():
            if node.is_up:
                node.coordinator.cluster.tunnels.is_on = False

    def isolate(self, names: Iterable[str]) -> None:
        """Cut these nodes off from all others, in both directions."""
        inside = set(names)
        for a in inside:
            for b in set(self.nodes) - inside:
                self.network.cut(a, b)
                self.network.cut(b, a)

    def reset_connections(self, a: str, b: str) -> None:
        """Break all connections between two nodes."""
        for pipe in list(self.network.pipes):
            if {pipe.owner, pipe.other} == {a, b} and not pipe.is_closed:
                self._reset(pipe)
                self._reset(pipe.far)

    def bar_calls(self, source: str, target: str, firewall: Firewall) -> None:
        """As in `SimCluster`."""
        self.network.barred[source, target] = firewall
        for pipe in list(self.network.pipes) if firewall == "reject" else ():
            if pipe.call == (source, target):
                self._reset(pipe)

    def reject(self, name: str) -> None:
        """Break the others' ends of a node's connections, and refuse their new ones."""
        self.network.barred |= {(other, name): "reject" for other in self.nodes}
        for pipe in [pipe for pipe in self.network.pipes if pipe.other == name]:
            self._reset(pipe)

    def _reset(self, pipe: SimPipe) -> None:
        pipe.turn(lambda: pipe.lose(Lost("connection reset")))
