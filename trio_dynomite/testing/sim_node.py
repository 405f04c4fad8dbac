"""A simulated node: it drives the `RawNode` of a real one in virtual time."""

import random
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import count
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.connections.question import Question
from trio_dynomite.cluster.identity import Recorded
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.map.seeds import Address
from trio_dynomite.config.settings import Settings
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.coordinator.ticker import TICK_S
from trio_dynomite.model import NodeState
from trio_dynomite.node.coordinator_factory import in_memory
from trio_dynomite.node.raw import RawNode, assemble
from trio_dynomite.node.reload import apply
from trio_dynomite.protocol.messages import View
from trio_dynomite.server.connection.connection import Connection as NodeEnd
from trio_dynomite.server.script_clock import ScriptClock
from trio_dynomite.server.server import Server
from trio_dynomite.storage.gate import Gate, Kept
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.storage.remote.store import RemoteStore
from trio_dynomite.storage.start import FIRST_NOTE_S, NOTE_S
from trio_dynomite.storage.store import Store
from trio_dynomite.testing.alarm import SimAlarm
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.disk import SimDirectory, SimDisk
from trio_dynomite.testing.index_checks import IndexChecks
from trio_dynomite.testing.invariants import Invariants
from trio_dynomite.testing.network import Nobody, by_connection
from trio_dynomite.testing.server import SimServer
from trio_dynomite.topology.changes import MapError
from trio_dynomite.topology.partitioner import Partitioner
from trio_dynomite.turn import FLUSHES_MAX, end_turn

if TYPE_CHECKING:
    from trio_dynomite.testing.simulation import Simulation

EPOCH_MS = 1_700_000_000_000
_TURN_S = 0.0001
_RETRY_S = 0.1
_CONNECT_TIMEOUT_S = 0.5
_ASK_S = 0.3
_ROUNDED_S = 1e-6
"""Added to alarms, since rounding could make them ring too early."""
_SCRIPT_LOOK_S = 10.0
"""Seconds that pass between two checks of a script's time."""
_PAUSE_MAX_S, _TURNS_MAX_S = 0.9, 0.06
_RECORDED = "cluster.id shows that a cluster exists"
PEER_PORT = 1
"""The peer port of every node. Their hosts are their names, unless `Simulation.move` gives them others."""
Turn = Callable[[Callable[[], None]], None]
_Reply = tuple[Callable[[], None], Callable[[], None]]
"""What sends a reply, and what happens if it is dropped."""


@define(eq=False)
class ReplyGate:
    """The replies of one run of a node."""

    gate: Gate | None = None
    may_refuse: bool = False
    """Whether storage can refuse writes. Then no reply leaves before its turn has ended."""
    refusals: int = 0
    """How often the node has closed the connections with open requests, because storage refused a write."""
    _replies: list[_Reply] = field(factory=list)
    """Replies of this turn."""
    _kept: Kept[list[_Reply]] = field(factory=deque)

    def guard(
        self, on_reply: Callable[[bytes], None], on_dropped: Callable[[], None] = lambda: None
    ) -> Callable[[bytes], None]:
        """Wrap `on_reply`: it is called once the gate allows the reply. Otherwise, `on_dropped` is."""
        if not self.may_refuse:
            return on_reply
        return lambda reply: self._replies.append((lambda: on_reply(reply), on_dropped))

    def guard_call(self, on_reply: Callable[[bytes], None]) -> Callable[[bytes], None]:
        """As `guard`, for a call without a connection. It gets b"" where its connection would be closed."""
        refusals = self.refusals
        return self.guard(
            lambda reply: on_reply(reply if self.refusals == refusals else b""), partial(on_reply, b"")
        )

    def end_turn(self) -> None:
        """End a turn, after its writes were committed."""
        replies, self._replies = self._replies, []
        if replies and (self.gate is None or not self.gate.holds(self, self._kept, replies)):
            self._send(replies)

    def release(self, gate: Gate) -> None:
        """As in `Held`."""
        gate.let_out(self, self._kept, self._send)

    def _send(self, replies: list[_Reply]) -> None:
        for send, _ in replies:
            send()

    def refuse(self, number: int) -> None:
        """Drop the replies since the commit `number`, which could not be stored."""
        while self._kept and self._kept[-1][0] >= number:
            for _, on_dropped in self._kept.pop()[1]:
                on_dropped()


@define(eq=False, repr=False)
class SimNode:
    """A node: a coordinator, its clock, and its state."""

    simulation: Simulation
    name: str
    settings: Settings
    """The settings of the cluster. If members join at run time, those that this node starts with."""
    seeds: list[str] = field(factory=list)
    """The hosts of its seeds."""
    is_list_empty: bool = False
    """Its seeds come from a registry, which has dropped them all."""
    alias: str = ""
    """Its name in its cluster, by default `name`. Nodes of two clusters can have the same."""
    silent: set[Address] = field(factory=set)
    """The seeds that were cut off or paused when it last asked them."""
    skew_ms: int = 0
    behind_s: float = 0.0
    """Seconds for which the whole machine was paused, which its clocks do not count."""
    is_up: bool = False
    is_open: bool = False
    """The storage was read, and the node may connect to peers."""
    run_number: int = 0
    """The number of starts. Events from earlier runs are ignored."""
    uses_core: bool = True
    """Whether the native core runs requests. If not, all take the route through Python."""
    view: View | None = None
    """With which a proxy starts."""
    changed: tuple[str, ...] = ()
    """The settings in which a proxy does not follow the nodes."""
    raw: RawNode = field(init=False)
    _read: Settings = field(init=False)
    """The settings as it has read them last."""
    coordinator: Coordinator = field(init=False)
    front: Server = field(init=False)
    """Serves clients with a connection."""
    connections: dict[Connection, None] = field(factory=dict)
    """The connections of these clients."""
    disk: SimDisk | None = None
    """Its disk, which survives the process; None for none."""
    server: SimServer | None = None
    """Its storage server, if the records are not in the node."""
    directory: SimDirectory | None = None
    """Its notes on that disk or server; None if it starts as from the directory of an older version."""
    remembered: bytes = b""
    """Its file of members, which matters while it has no disk but other nodes have one."""
    users: bytes = b""
    """Its file of users."""
    recorded: Recorded | None = None
    """What the file `cluster.id` beside its configuration says."""
    reply_gate: ReplyGate = field(factory=ReplyGate)
    """Sends replies to clients."""
    lanes: Lanes = field(factory=Lanes)
    """The lanes of calls without a connection of their own."""
    _sleeping: set[Peer] = field(factory=set)
    """The peers that it does not call until they are needed."""
    _has_turn_ahead: bool = False
    is_paused: bool = False
    _busy: int = 0
    _invariants: Invariants = field(init=False)
    _flushes: int = 0
    _waiting: list[Callable[[], None]] = field(factory=list)

    @property
    def is_serving(self) -> bool:
        """Whether it accepts clients, as a real node does when it is ready."""
        return self.is_open and self.coordinator.roster.has_served and not self.coordinator.moves.awaits_rack

    def start(self) -> None:
        """Start the node. Only its disk and its server keep data from earlier runs."""
        simulation = self.simulation
        self.run_number += 1
        self.is_up = True
        self.lanes = Lanes()
        run_id = f"{random.Random(f'{self.name} {self.run_number} {simulation.seed}').getrandbits(160):040x}"
        self.raw = raw = assemble(
            self.settings,
            self.alias or self.name,
            self._now(),
            read_mono_s=lambda: self._now()[1],
            run_id=run_id,
            rng=random.Random(simulation.rng.random()),
            log=simulation.note(self.name),
            make_store=self._store_maker(),
            view=self.view,
            keeps=self.changed,
        )
        if raw.native is not None:
            raw.native.declines_all = not self.uses_core
        self.coordinator, self.front, self._read = raw.coordinator, raw.server, self.settings
        if self.view is None:
            self.front.shared_users.open(self.users, partial(setattr, self, "users"), uses_files=True)
        # The settings name no engine here, so they cannot tell whose data outlives a crash.
        self.coordinator.cluster.identity.durable_nodes = (
            self.settings.durable_nodes | self._listed_with_storage()
        )
        self.front.scripts.clock = count(step=_SCRIPT_LOOK_S).__next__
        self.front.scripts.quick_clock = lambda: 0.0  # commands take no time here
        self.connections, self._invariants = {}, Invariants(self.coordinator, IndexChecks(self.front.indexes))
        alarm = SimAlarm(simulation.timeline, self.run_turn())
        raw.ticker.set_alarm = lambda when_s: alarm.set(
            when_s + self.behind_s + _ROUNDED_S * (self.behind_s > 0)
        )
        self.reply_gate = ReplyGate(
            self.coordinator.store.gate, not isinstance(self.coordinator.store, MemoryStore)
        )
        self.coordinator.disk.on_unstored = self._withhold
        if self.server is not None:
            self.server.turn, self.server.now_ms = self.run_turn(), self.wall_ms
            self.server.on_closed = self._begin_next_run
        if self.disk is not None:
            raw.keeper = self.disk.attach(self.coordinator, simulation.note(self.name))
            self.coordinator.cluster.unsaved.sync = self.coordinator.store.sync
        self._watch_cluster()
        store = self.coordinator.store
        if isinstance(store, RemoteStore):
            self.turn(lambda: store.begin(self._open))
        else:
            self.turn(self._open)

    def _watch_cluster(self) -> None:
        """Do for a new run what the tasks of a process do, and its file `cluster.id`."""
        cluster, log = self.coordinator.cluster, self.simulation.note(self.name)
        cluster.detector.on_down, cluster.roster.on_called = self._on_down, self._on_called
        cluster.recognition.on_taken = lambda reason: log("node.name_taken", reason=reason)
        cluster.creation.record, cluster.creation.recorded = partial(setattr, self, "recorded"), self.recorded
        cluster.creation.why_only_by_command = lambda: _RECORDED if self.recorded else ""
        self._sleeping = set()
        cluster.members.discovery.seeds.silent = self.silent = set()
        cluster.members.on_joined = lambda peer: self._connect_later(peer, 0.001)

    def _listed_with_storage(self) -> set[str]:
        """The nodes of its file that have a disk or a Redis. Of others, a real node knows nothing."""
        if not self.coordinator.roster.settings.copies:
            return set()
        stored = {one.alias or one.name for one in self.simulation.nodes.values() if one.disk or one.server}
        return stored.intersection([one.name for one in self.settings.nodes])

    def _withhold(self) -> None:
        self.reply_gate.refusals += 1
        self.front.withhold()

    def _open(self) -> None:
        """Join the cluster, after the storage was read."""
        simulation, members = self.simulation, self.coordinator.cluster.members
        self.is_open = True
        self._note_run()
        self.coordinator.keyspace.clock.observe(self.coordinator.store.newest)
        self.coordinator.failover.set_state(NodeState.JOINING)
        if self.disk is not None:
            self.disk.note_run()
        self.raw.gossip.send = self._send_datagram if self.view is None else None
        self.coordinator.cluster.tick()  # as in a process, before the first call
        run_number = self.run_number
        begin_ticks = partial(self.run_turn(), self.raw.ticker.begin)
        simulation.timeline.after(simulation.rng.uniform(0, TICK_S), begin_ticks)
        for peer in self.coordinator.roster.peers.values():
            self._connect_later(peer, simulation.rng.uniform(0, 0.02))
        if members.table.has_seeds:
            simulation.timeline.after(simulation.rng.uniform(0, 0.02), lambda: self._ask_seeds(run_number))

    def _store_maker(self) -> Callable[[Partitioner], Store]:
        make: Callable[[Partitioner], Store] = in_memory
        if self.server is not None:
            make = self.server.open_store
        elif self.disk is not None:
            make = partial(self.disk.open_store, make)
        make = partial(self._remembering, make)
        return make if self.directory is None else partial(self.directory.open_store, make)

    def _remembering(self, make: Callable[[Partitioner], Store], partitioner: Partitioner) -> Store:
        store = make(partitioner)
        store.metadata.on_members = partial(setattr, self, "remembered")
        store.start = store.start.remembering(self.remembered)
        return store

    @property
    def _write_counter(self) -> int:
        return 0 if self.server is None else self.coordinator.store.write_counter

    def _note_run(self) -> None:
        """Note the run in the directory, and keep its write counter recent."""
        if self.directory is None:
            return
        self.directory.note_run(self._write_counter)
        if self.server is not None:
            delay_s = NOTE_S if self._write_counter else FIRST_NOTE_S
            self.simulation.timeline.after(delay_s, partial(self.run_turn(), self._note_run))

    def stop(self) -> None:
        """End the process with the note of an orderly stop. It does not drain."""
        if self.directory is not None and self.raw.has_stored_all(has_opened=self.is_open):
            self.directory.note_run(self._write_counter, has_stopped=True)
        self.crash()

    def replace_server(self, dump: bytes | None) -> None:
        """Restart the server of a running node with other data."""
        assert self.server is not None
        self.server.restart(dump)
        self._begin_next_run()

    def _begin_next_run(self) -> None:
        """Begin a new run in the same process, since the connection to the server has ended."""
        old, has_caught_up = self.coordinator.store, self.coordinator.own.data.has_recovered
        self.crash()
        self.start()
        self.coordinator.store.start = old.start.next_run(
            old.write_counter, old.metadata.members, has_caught_up=has_caught_up
        )

    def crash(self, *, power: bool = False) -> None:
        """Stop immediately. Memory is lost, and peers see their connections end when the network allows it.

        With `power`, data in transit is lost, too."""
        self.is_up = self.is_open = False
        self.resume()
        for pipe in list(self.simulation.network.pipes):
            if pipe.owner == self.name and not pipe.is_closed:
                pipe.is_dead = power
                pipe.handler = Nobody()
                pipe.close("the node crashed")
        for connection in list(self.connections):
            connection.lose()
        if self.disk is not None:
            self.disk.crash()

    def pause(self) -> None:
        """Pause, as with SIGSTOP. Events wait."""
        self.is_paused = True

    def resume(self) -> None:
        """Resume."""
        self.is_paused = False
        self._catch_up()

    @property
    def is_stalled(self) -> bool:
        """Whether its turns wait, because it is paused or busy."""
        return self.is_paused or bool(self._busy)

    def keep_busy(self, seconds: float, *, shuffles: bool = False) -> None:
        """Let events wait for a moment, as a long turn does."""

        def go_on() -> None:
            self._busy -= 1
            if shuffles:
                self._waiting = by_connection(self._waiting, self.simulation.timeline.rng)
            self._catch_up()

        self._busy += 1
        self.simulation.timeline.after(seconds, go_on)

    def work(self, seconds: float) -> None:
        """Let events wait while this run computes for so long. Its beacon tells the peers."""
        timeline = self.simulation.timeline
        beacon = self.coordinator.roster.busy.beacon
        run_number = self.run_number
        data, addresses = self.raw.gossip.gossip.busy_datagram()

        def look() -> None:
            runs = self.is_up and self.run_number == run_number and not self.is_paused
            if runs and beacon.speaks(self._now()[1], beacon.look_s):
                for host, port in addresses:
                    self._send_datagram(host, port, data)

        for number in range(min(int(seconds / beacon.look_s), beacon.most)):
            timeline.after((number + 1) * beacon.look_s, look)
        self.keep_busy(seconds, shuffles=True)

    def set_script_speed(self, look_s: float) -> None:
        """Let this time pass for the other nodes whenever Lua looks at its clock, until the run ends."""
        timeline = self.simulation.timeline

        def look() -> float:
            self.keep_busy(look_s + 1e-3)
            self.simulation.run_for(look_s)
            return timeline.now_s

        clock = ScriptClock(self.coordinator.roster, look, lambda: self._now()[1])
        self.front.scripts.clock = clock.read if look_s else lambda: 0.0

    def reload(self) -> None:
        """Put in force what has changed in its settings, as after SIGHUP."""
        settings = self.settings

        def act() -> None:
            with suppress(MapError):  # a process only reports it
                self._read, _ = apply(self.front, self._read, settings)

        self.turn(act)

    def _catch_up(self) -> None:
        """Handle the events that have waited in one turn, as a real node does."""
        waiting, self._waiting = self._waiting, []

        def act() -> None:
            for one in waiting:
                one()

        if waiting:
            self.turn(act)

    def wall_ms(self) -> int:
        """The time of its wall clock."""
        return EPOCH_MS + int((self.simulation.timeline.now_s - self.behind_s) * 1000) + self.skew_ms

    def _now(self) -> tuple[int, float]:
        return self.wall_ms(), self.simulation.timeline.now_s - self.behind_s

    def receive(self, connection: NodeEnd, data: bytes) -> None:
        """Handle bytes from a client. As in the loop around the native core, a free client's requests run
        before the turn begins."""
        native, client = self.raw.native, connection.client
        if (
            self.is_up
            and not self.is_stalled
            and native is not None
            and client is not None
            and native.core.may_serve(client)
        ):
            while not native.core.serve(client, data, *self._now()):
                self.coordinator.set_time(*self._now())
            self.turn(lambda: None)
        else:
            self.turn(lambda: None if connection.is_closing else connection.received(data))

    def turn(self, act: Callable[[], None]) -> None:
        """Run `act` in a turn, and schedule further turns for the remaining work."""
        if not self.is_up:
            return
        if self.is_stalled:
            self._waiting.append(act)
            return
        raw = self.raw
        raw.begin(*self._now())
        act()
        self._flushes = 0
        end_turn(raw.end, self._flush)
        self.reply_gate.end_turn()
        raw.flushed()
        self._invariants.check()
        raw.ticker.look()
        if raw.has_more() and not self._has_turn_ahead:
            self._has_turn_ahead = True
            self.simulation.timeline.after(_TURN_S, self._turn_ahead)

    def _flush(self) -> bool:
        """Send what the turn has written. Return whether it must be ended once more."""
        self._flushes += 1
        assert self._flushes < FLUSHES_MAX, f"a turn of {self.name} does not end"
        if self.raw.native is not None:
            self.raw.native.core.deliver()
        if self.disk is not None:
            self.disk.work(self.coordinator.turn.mono_s)
        has_requests = self.server is not None and self.server.flush()
        return (self.simulation.network.flush() and self.raw.is_unfinished()) or has_requests

    def _turn_ahead(self) -> None:
        self._has_turn_ahead = False
        self.turn(lambda: None)

    def _send_datagram(self, host: str, port: int, data: bytes) -> None:
        source = self.coordinator.node.host, self.coordinator.node.peer_port
        for other in self.simulation.nodes.values():
            if other.is_open and (other.coordinator.node.host, other.coordinator.node.peer_port) == (
                host,
                port,
            ):
                receive = partial(other.run_turn(), partial(other.raw.gossip.receive, data, source))
                self.simulation.network.send_datagram(self.name, other.name, receive)

    def _on_down(self, peer: Peer) -> None:
        if peer.link is not None and not peer.link.via:
            peer.link.close("closed by this node")

    # The supervisor's part

    def _on_called(self, peer: Peer) -> None:
        if peer in self._sleeping:
            self._sleeping.remove(peer)
            self._connect_later(peer, _TURN_S)

    def _connect_later(self, peer: Peer, delay_s: float) -> None:
        run_number = self.run_number
        self.simulation.timeline.after(delay_s, lambda: self._connect(peer, run_number))

    def _connect(self, peer: Peer, run_number: int) -> None:
        if (
            not self.is_up
            or self.run_number != run_number
            or self.coordinator.roster.peers.get(peer.name) is not peer
        ):
            return
        simulation = self.simulation
        callee = simulation.hosts.get(peer.node.host, peer.name)
        if peer.is_asleep:
            self._sleeping.add(peer)
        elif peer.link is not None and not peer.link.via:
            self._connect_later(peer, _RETRY_S)
        elif self.coordinator.cluster.members.admission.is_displaced(peer):
            self._failed(peer, run_number, refused=True)
        elif simulation.network.is_apart(self.name, callee):
            simulation.timeline.after(
                _CONNECT_TIMEOUT_S, lambda: self._failed(peer, run_number, refused=False)
            )
        elif self._dial(peer, callee):
            self._connect_later(peer, _RETRY_S)
        else:
            simulation.timeline.after(0.001, lambda: self._failed(peer, run_number, refused=True))

    def _ask_seeds(self, run_number: int) -> None:
        if self.is_up and self.run_number == run_number:
            self.turn(lambda: ask_seeds(self, self.run_turn()))
            self.simulation.timeline.after(_ASK_S, lambda: self._ask_seeds(run_number))

    def _failed(self, peer: Peer, run_number: int, *, refused: bool) -> None:
        if self.is_up and self.run_number == run_number:
            self.turn(
                lambda: self.coordinator.cluster.detector.connect_failed(peer, "not reached", refused=refused)
            )
            self._connect_later(peer, _RETRY_S)

    def _dial(self, peer: Peer, callee: str) -> bool:
        """Open a link to the node at a peer's address. False: the connection is refused."""
        other = self.simulation.nodes.get(callee)
        if other is None or not other.is_open or (self.name, callee) in self.simulation.network.barred:
            return False
        near, far = self.simulation.network.pair(self.name, other.name, self.run_turn(), other.run_turn())

        def accept() -> None:
            far.gate = other.coordinator.store.peer_gate
            far.handler = other.coordinator.cluster.callers.accept(far)

        def open_link() -> None:
            near.handler = self.coordinator.cluster.dialer.connected(peer, near)

        other.turn(accept)
        self.turn(open_link)
        return True

    def run_turn(self) -> Turn:
        """A `turn` that does nothing after this run has ended."""
        run_number = self.run_number

        def turn(act: Callable[[], None]) -> None:
            if self.run_number == run_number:
                self.turn(act)

        return turn


def ask_seeds(node: SimNode, turn: Turn) -> None:
    """Ask every seed that is reachable, in a turn of `node`."""
    simulation, network = node.simulation, node.simulation.network
    members = node.coordinator.cluster.members
    listed = [] if node.is_list_empty else [(host, PEER_PORT) for host in node.seeds]
    to_ask = members.discovery.to_ask(
        None if node.is_list_empty and not members.discovery.needs_no_seeds else listed
    )
    node.silent.intersection_update(to_ask)
    for address in to_ask:
        callee = simulation.hosts.get(address[0], address[0])
        other = simulation.nodes.get(callee)
        if network.is_apart(node.name, callee):
            node.silent.add(address)
        elif other is None or not other.is_open:
            node.silent.discard(address)
        else:
            _ask(node, turn, address, other)


def _ask(node: SimNode, turn: Turn, address: tuple[str, int], other: SimNode) -> None:
    near, far = node.simulation.network.pair(node.name, other.name, turn, other.run_turn())
    near.handler = question = Question(node.coordinator.cluster.handshake, address, near)
    silent = node.silent
    question.on_closed = lambda: silent.discard(address) if question.is_answered else None
    if other.is_paused:
        silent.add(address)

    def accept() -> None:
        far.handler = other.coordinator.cluster.callers.accept(far)

    other.turn(accept)
    question.start()


def starve(node: SimNode, rng: random.Random, seconds: float) -> None:
    """Pause the node for most of the next seconds."""
    timeline = node.simulation.timeline
    end_s = timeline.now_s + seconds

    def stop() -> None:
        if timeline.now_s < end_s:
            node.pause()
            timeline.after(rng.uniform(0.02, _PAUSE_MAX_S), go_on)

    def go_on() -> None:
        node.resume()
        timeline.after(rng.uniform(0.0, _TURNS_MAX_S), stop)

    stop()
